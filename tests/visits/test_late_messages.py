"""Messages that a station sends late, or stops sending, harm no sale."""

from unittest.mock import patch

import pytest
from msgspec.structs import replace

from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait

VERSIONS = ("ocpp16", "ocpp201")


@pytest.mark.parametrize("has_tag", [True, False])
@visit(usual=4, drivers=VERSIONS)
async def test_stop_message_without_a_transaction_id_does_not_end_the_charge_at_another_outlet(
    site, has_tag
):
    await site.charger(outlets=2, site_kw=22)
    station = site.station
    station.options = replace(station.options, starts_offline=True, stray_number=-1)
    first, second = await site.driver(1, kw=22), await site.driver(2, kw=22)
    await first.start()
    await wait(5)

    station.link.cut()
    await wait(2)
    station.plug_in(2, 22_000)
    station.tap(2, "55CC66DD")
    await wait(10)
    transaction = station.connectors[2].transaction
    transaction.key, transaction.id_tag = "", transaction.id_tag * has_tag
    station.unplug(2)
    station.link.restore()
    await wait(MINUTE)

    await second.start()
    await wait(30)
    assert (first.outlet.power_w, second.outlet.power_w) == (11_040, 11_040)
    await first.leave()


@visit(usual=4, drivers=VERSIONS)
async def test_idle_car_whose_meter_values_stop_at_0_w_raises_no_fault_and_charges_again(site):
    await site.charger(answers=False)
    driver = await site.driver()
    await driver.start()
    await wait(25)
    await driver.draw(0, 8)
    site.station.set_sample_interval(0)
    for _ in range(7):
        await wait(MINUTE)
        assert not site.agent.trade.overview.faults
    site.station.set_sample_interval(10)
    await driver.draw(11, MINUTE)
    await driver.leave()


@visit(usual=4, drivers=VERSIONS)
async def test_bill_ends_at_an_offline_unplug_and_the_next_cars_energy_is_listed_as_unsold(site):
    await site.charger(kw=11)
    station, driver = site.station, await site.driver()
    station.options = replace(station.options, starts_offline=True, stray_number=-1)
    with patch.object(site.agent.trade, "arrived", wraps=site.agent.trade.arrived) as arrived:
        await driver.start()
    [sale] = arrived.call_args.args
    await wait(MINUTE)
    station.link.cut()
    await wait(2 * MINUTE)
    driver.unplug()
    left_us, sold_wh = site.clock.now_us(), driver.got_wh

    station.lose_limits(1)
    station.plug_in(1, 11_000, needs_wh=400)
    station.tap(1, "55CC66DD")
    await wait(5 * MINUTE)
    station.unplug(1)
    station.link.restore()
    await driver.check_price(sold_wh / 1000 * driver.price)

    [unsold] = site.agent.trade.drivers["1"].unsold_energy
    assert unsold.energy_wh == pytest.approx(400, abs=1)
    assert sale.bill.chunks[-1].end.at_us == pytest.approx(left_us, abs=3e6)
