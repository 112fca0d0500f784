"""Stations that start only once for each cable, as EVerest does: a second payer takes over."""

from functools import partial

import pytest

from tests.support.chargers.virtual_site import PRICE, site_scenario
from tests.support.ocpp import ocpp_site as site
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.ocpp_site import WANTED_WH, play

SECOND_PAYER_S = 150
"""When the second payer comes: long after the first one's sale has ended. [s]"""


@pytest.fixture(autouse=True)
def two_payers(monkeypatch):
    """Let two accounts buy at the same outlet, one after the other."""

    def with_second_payer(outlets, cars, **more):
        return site_scenario(outlets, [*cars, ("second", WANTED_WH, SECOND_PAYER_S)], **more)

    monkeypatch.setattr(site, "site_scenario", with_second_payer)


def starts_of(bench):
    starts = {"RemoteStartTransaction", "RequestStartTransaction"}
    return sum(each.action in starts for each in bench.station.asked)


@pytest.mark.parametrize("kind", [ChargePoint, ChargingStation])
@pytest.mark.parametrize("restart", ["never", "between them", "in the second"])
def test_two_payers_in_a_row_for_one_plugged_in_car_share_one_ocpp_transaction(kind, restart):
    """Nothing flows between them, and the transaction outlasts a restart of the agent."""

    async def scenario(bench):
        await bench.clock.sleep(SECOND_PAYER_S - 60)
        bench.station.run()
        first_wh = bench.plug.delivered_wh
        if restart == "between them":
            await bench.restart(after_s=0)
        await bench.clock.sleep(55)
        bench.station.run()
        assert bench.plug.delivered_wh == first_wh > 0
        if restart == "in the second":
            await bench.until(lambda: bench.plug.delivered_wh > first_wh + WANTED_WH / 3)
            await bench.restart(after_s=5)

    bench = play(kind, scenario, starts_once=True)
    bench.check(wanted_wh=2 * WANTED_WH)
    assert (len(bench.sold["odd"].ends), starts_of(bench)) == (2, 1)


@pytest.mark.parametrize("kind", [ChargePoint, ChargingStation])
def test_the_next_car_gets_its_own_transaction(kind):
    async def scenario(bench):
        await bench.clock.sleep(SECOND_PAYER_S - 60)
        reason = ("EVDisconnected",) if kind is ChargePoint else ("EVDisconnected", "EVDeparted")
        await bench.station.stop(bench.plug, *reason)
        await bench.clock.sleep(15)
        assert not bench.backend.drivers["odd"]._connector.token

    bench = play(kind, scenario, starts_once=True)
    bench.check(wanted_wh=2 * WANTED_WH)
    assert starts_of(bench) == 2


@pytest.mark.parametrize("kind", [ChargePoint, ChargingStation])
def test_second_payer_continues_the_ocpp_transaction_while_the_first_is_paying_idle_fees(
    kind, monkeypatch
):
    """The first payer's order is complete, and its sale idles until the second takes over."""
    monkeypatch.setattr("charger_agent.sale.delivery.PAUSED_MAX_S", 0)
    elements = [{"kind": "energy", "price": PRICE}, {"kind": "parking_time", "price": 1}]
    pricing = {"tariff": {"elements": elements}, "load_percent": 0}
    monkeypatch.setattr(site, "site_scenario", partial(site.site_scenario, pricing=pricing))

    bench = play(kind, starts_once=True)
    assert bench.plug.delivered_wh >= 2 * WANTED_WH, bench.told()
    assert (len(bench.sold["odd"].ends), starts_of(bench)) == (2, 1)
