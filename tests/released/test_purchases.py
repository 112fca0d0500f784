"""A released site keeps a purchase that waits for its cable, and its suspicions about a cable."""

import pytest

from tests.released.purchases import forecourt
from tests.released.releases import recorded
from tests.released.sampling import sampled
from tests.released.stations import SITE_W, in_virtual_time
from tests.released.stored_town import town_of
from tests.support.town.shops import ENERGY_PRICE
from tests.support.town.town import GRANT

LEFT = recorded("purchases")
"""Recorded by `purchases.py` with each release."""


async def upgraded(name):
    court = forecourt(name.rpartition(" at ")[0])
    await town_of(LEFT[name], court.town, outage_s=10)
    court.put_stations_back(LEFT[name]["stations"])
    return court


@pytest.mark.parametrize("name", sampled(name for name in LEFT if "waits" in name))
def test_purchase_waiting_for_a_plug_in_charges_after_an_upgrade(name):
    async def plug_in_after_the_upgrade():
        court = await upgraded(name)
        town, station = court.town, court.left
        station.request = LEFT[name]["request"]
        async with court.open() as at:
            await town.clock.sleep(20)
            await station.plug_in()
            await town.clock.sleep(200)
            assert station.plug.power_w(station.now_s, 0) == SITE_W

            live = at.kiosk.live("first")
            live.stop()
            await live.is_over.wait()
            price = station.plug.delivered_wh * ENERGY_PRICE / 1000
            assert live.sale.paid == town.balance("mill") - GRANT == pytest.approx(price, rel=0.02)

    in_virtual_time(plug_in_after_the_upgrade())


@pytest.mark.parametrize("name", sampled(name for name in LEFT if "suspected" in name))
def test_station_that_ignored_its_limits_stays_off_after_an_upgrade(name):
    async def wait_after_the_upgrade():
        court = await upgraded(name)
        before_wh = court.left.plug.delivered_wh
        async with court.open():
            await court.town.clock.sleep(200)  # After five minutes, the station is tried again.
            court.left.run()
            assert court.left.plug.delivered_wh == before_wh
            assert "drew more than the site had" in court.seller.overview.faults["left"]

    in_virtual_time(wait_after_the_upgrade())
