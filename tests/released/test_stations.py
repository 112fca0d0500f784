"""A released site keeps its running charge, its stations' faults and their forms of limit."""

import json

import pytest

from tests.released.releases import recorded
from tests.released.sampling import sampled
from tests.released.stations import SITE_W, Forecourt, charging, in_virtual_time
from tests.released.stored_town import town_of
from tests.support.town.shops import ENERGY_PRICE
from tests.support.town.town import GRANT

LEFT = recorded("stations")
"""Recorded by `stations.py` with each release."""


async def powers_w(station, for_s):
    """Return what flows in each of the next seconds."""
    found = []
    for _ in range(for_s):
        await station.clock.sleep(1)
        found.append(station.plug.power_w(station.now_s, 0))
    return found


async def upgrade(name):
    court = Forecourt(name.rpartition(" at ")[0])
    town, plug = await town_of(LEFT[name], court.town, outage_s=10), court.left.plug
    court.put_stations_back(LEFT[name]["stations"])
    transaction = plug.transaction
    async with court.open() as at:
        assert set((await powers_w(court.left, 120))[10:]) == {SITE_W}
        assert plug.transaction is transaction
        assert set(court.seller.overview.faults) == {"right"}

        live = at.kiosk.live("first")
        live.stop()
        await live.is_over.wait()
        assert live.sale.paid == town.balance("mill") - GRANT
        assert live.sale.paid == pytest.approx(plug.delivered_wh * ENERGY_PRICE / 1000, rel=0.02)

        await town.clock.sleep(30)
        await court.charge(at, "second", live.sale.payer)
        assert set((await powers_w(court.left, 60))[5:]) == {SITE_W}  # No form is tried again.


@pytest.mark.parametrize("name", sampled(LEFT))
def test_running_charge_and_saved_station_state_survive_an_upgrade(name):
    in_virtual_time(upgrade(name))


def test_relative_charging_profile_still_expires_in_time_after_a_restart():
    """Such a limit counts from the transaction's start, which today's version saves."""
    case = "1.6, only relative"
    left = json.loads(json.dumps(in_virtual_time(charging(case))))

    async def restart():
        court = Forecourt(case)
        await town_of(left, court.town, outage_s=10)
        court.put_stations_back(left["stations"])
        async with court.open():
            assert (await powers_w(court.left, 20))[-1] == SITE_W
            assert court.left.plug.power_w(court.left.now_s + 900, 0) == 0

    in_virtual_time(restart())
