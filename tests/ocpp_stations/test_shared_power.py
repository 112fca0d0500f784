"""Stations that keep no limits, or do not answer them, behind a connection that is too small."""

import asyncio

import pytest

from charger_agent.drivers.ocpp.transactions.transaction_control import PAUSE_S
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.habits import CoreAlone
from tests.support.ocpp.ocpp_site import play

SITE_W = 22_000
"""The connection carries one outlet at full power, and two are there. [W]"""

LEAST_A = 6

TOLERANCE_W = 1_100
"""Cars take whole amperes, and each follows its limit by itself. [W]"""

OVER_S = 5.0
"""How long too much may flow when a station shows that it keeps no limits: a car has so long to
follow a new current (IEC 61851). [virtual s]"""

LOOK_S = 0.25
"""How often the power of all stations is added up. [virtual s]"""


class RefusesAll(ChargePoint):
    """It offers charging profiles, and refuses each."""

    def set_profile(self, payload):
        return "Rejected"


class NeverStops(ChargePoint):
    """It takes no profile with less than 6 A, the least with which a car charges."""

    async def answer(self, action, payload):
        profile = payload.get("csChargingProfiles") or payload.get("chargingProfile")
        schedule = profile["chargingSchedule"]["chargingSchedulePeriod"] if profile else []
        if any(each["limit"] < LEAST_A for each in schedule):
            return {"status": "Rejected"}
        return await super().answer(action, payload)


class GoesOn(CoreAlone):
    """It takes no limits, and refuses to end a transaction."""

    async def answer(self, action, payload):
        if action == "RemoteStopTransaction":
            return {"status": "Rejected"}
        return await super().answer(action, payload)


class FallsDeaf(ChargePoint):
    """From some moment on it neither obeys nor answers a limit, and charges on."""

    is_deaf = False

    async def answer(self, action, payload):
        if action == "SetChargingProfile" and self.is_deaf:
            return None
        return await super().answer(action, payload)


def watched(script=None, *, site_w=SITE_W):
    """Return a scenario that notes how long too much flows together, beside another one."""

    async def watch(bench):
        bench.over_s, bench.had_power = 0.0, set()

        async def look():
            while True:
                flows_w = {}
                for name, station in bench.stations.items():
                    station.run()
                    plug = bench.plugs[name]
                    is_on = plug.transaction is not None
                    flows_w[name] = plug.power_w(station.now_s, station.ahead_s) if is_on else 0
                bench.had_power |= {name for name, flow_w in flows_w.items() if flow_w}
                if sum(flows_w.values()) > site_w + TOLERANCE_W:
                    bench.over_s += LOOK_S
                await bench.clock.sleep(LOOK_S)

        bench.looking = asyncio.create_task(look())
        if script is not None:
            await script(bench)

    return watch


@pytest.mark.parametrize("kind", [CoreAlone, RefusesAll])
def test_station_that_cannot_limit_its_power_waits_until_its_full_rating_is_available(kind):
    """It counts with its full rating while it is on, so two cars charge one after the other."""

    async def plug_in(bench):
        await bench.until(lambda: bench.backend.site.outlets["odd"].dialogue)
        await bench.station.report_state(bench.plug, "Preparing")

    bench = play(
        kind, watched(plug_in), neighbour=ChargePoint, neighbour_wh=400, site_w=SITE_W, limit_s=300
    )
    assert bench.over_s <= OVER_S
    assert bench.had_power == {"odd", "plain"}
    assert bench.cars_done, bench.told()
    assert bench.sold["odd"].wh > 0


def test_station_that_cannot_go_below_6_a_waits_until_that_power_is_available():
    """A limit of 0 W leaves 6 A there, so it is switched off while that is not free."""
    site_w = 6_000
    bench = play(
        NeverStops,
        watched(site_w=site_w),
        neighbour=NeverStops,
        slice_wh=400,
        neighbour_wh=600,
        site_w=site_w,
        limit_s=600,
    )
    assert bench.over_s <= OVER_S + PAUSE_S  # The first car there shows it.
    assert bench.cars_done, bench.told()
    assert not bench.backend.status["faults"]


def test_station_that_keeps_charging_after_its_sale_still_counts_against_the_site_limit():
    """Its car charges on unpaid, so there is no room for another one."""
    bench = play(
        ChargePoint, watched(), neighbour=GoesOn, neighbour_wh=50, leaves_s=40, site_w=SITE_W
    )
    assert bench.over_s <= OVER_S
    assert bench.had_power == {"plain"}


def test_unanswered_limit_does_not_free_the_stations_share_of_power():
    """A station keeps its share until the old limit has expired, and only then others get it."""

    async def fall_deaf(bench):
        await bench.until(lambda: bench.plugs["plain"].transaction)
        await bench.until(lambda: bench.world.process("car-odd").is_running)
        await bench.clock.sleep(4)
        bench.stations["plain"].is_deaf = True

    bench = play(
        ChargePoint,
        watched(fall_deaf),
        neighbour=FallsDeaf,
        slice_wh=2_000,
        wanted_wh=600,
        neighbour_wh=1_500,
        site_w=SITE_W,
    )
    assert bench.over_s <= OVER_S
    assert "odd" in bench.had_power
