"""The remedies for a station that withholds power, exceeds its limits, loses them or takes none."""

from unittest.mock import patch

import pytest
from msgspec.structs import replace

from tangleway.lab.fakes.ocpp_habits import Habit
from tangleway.lab.fakes.ocpp_profiles import MAXIMUM, Profile
from tests.ordinary.sites.plan import AMPERE_W
from tests.ordinary.sites.stations import HABITS, emulated
from tests.remedies.virtual_site import NEIGHBOUR, TROUBLED, play, with_outlet
from tests.support.shares import slow_after
from tests.visits.virtual_time import MINUTE, wait

SITE_A = 22
"""15 kW: enough for two cars that share, but not for two outlets' whole ratings."""

LOWER_RATING = "limit the current in the device"

FIRST_TURN_MIN = 16
"""A station without a default limit waits for the end of its neighbour's turn."""


@pytest.fixture(autouse=True)
def more_habits():
    more = {
        "no default": emulated("no_default", resumes="true", forgets_tx="true"),
        "exceeds": emulated("", ignores_limits="true"),
    }
    with patch.dict(HABITS, more):
        yield


async def check_that_both_cars_charge(site):
    await wait(3 * MINUTE)
    powers_w = [site.power_w(), site.power_w(NEIGHBOUR)]
    assert min(powers_w) > 0, await site.alerts()
    assert sum(powers_w) <= SITE_A * AMPERE_W


async def lower_rating(site, amperes):
    """Limit the current in the idle device, lower `power_w_max`, and restart the site."""
    site.bays[TROUBLED].cable.rated_w = amperes * AMPERE_W
    await site.restart_with(with_outlet(power_w_max=amperes * AMPERE_W))


def with_ratings_that_fit(settings):
    first, *others = settings.outlets
    others = (replace(each, power_w_max=6 * AMPERE_W) for each in others)
    return replace(settings, outlets=(first, *others))


async def update_firmware(site):
    """Install a firmware without the fault in the idle station, which then restarts."""
    station = site.bays[TROUBLED].station
    station.power_off()
    station.habits -= {Habit.NO_PROFILES, Habit.NO_DEFAULT}
    station.options = replace(station.options, ignores_limits=False)
    await wait(MINUTE)
    station.power_on()
    await wait(2 * MINUTE)


@pytest.mark.cures("outlet-too-large")
def test_outlet_that_was_too_large_sells_once_its_rating_is_lowered():
    async def steps(site):
        first = await site.arrive()
        await wait(FIRST_TURN_MIN * MINUTE)
        await site.leave(first)
        assert LOWER_RATING in await site.until_alert("outlet-too-large")

        await lower_rating(site, 10)
        await site.arrive()
        await check_that_both_cars_charge(site)
        assert list(await site.alerts()) == ["station-without-limits"]

    play(steps, habits=("no limits",), outlet_a=32, site_a=SITE_A)


@pytest.mark.cures("fuse-at-risk", "station-loses-limits")
def test_fuse_is_safe_in_a_power_cut_once_the_rating_of_a_forgetful_station_is_lowered():
    async def steps(site):
        first = await site.arrive()
        assert LOWER_RATING in await site.until_alert("fuse-at-risk", within_min=FIRST_TURN_MIN)
        await site.leave(first)
        assert LOWER_RATING in await site.until_alert("station-loses-limits")

        await lower_rating(site, 10)
        await site.arrive()
        await check_that_both_cars_charge(site)
        assert list(await site.alerts()) == ["station-loses-limits"]
        station = site.bays[TROUBLED].station
        station.power_off()
        await wait(10)
        with patch.object(station.link, "restore"):  # Its network comes back later.
            station.power_on()
        await check_that_both_cars_charge(site)
        station.link.restore()
        await wait(2 * MINUTE)

        await site.restart_with(with_ratings_that_fit)
        assert await site.alerts() == {}

    play(steps, habits=("no default",), outlet_a=32, site_a=SITE_A)


@pytest.mark.cures("station-withholds-power")
@pytest.mark.parametrize("outlet_a", slow_after(1, [32, 16]))
def test_waiting_car_charges_once_the_stations_own_schedule_is_switched_off(outlet_a):
    async def steps(site):
        station = site.bays[TROUBLED].station
        schedule = Profile(number=99, connector=0, level=0, word=MAXIMUM, periods=((0, 0),))
        station.profiles.append(schedule)
        await site.arrive()
        alert = await site.until_alert("station-withholds-power", within_min=17)
        assert alert.endswith("switch off its own schedule and load management")
        assert site.power_w() == 0

        station.profiles.remove(schedule)
        station.refresh()
        await check_that_both_cars_charge(site)
        assert await site.alerts() == {}

    play(steps, outlet_a=outlet_a, site_a=SITE_A)


FIRMWARES = [
    ("no limits", 16, "station-without-limits"),
    ("exceeds", 32, "car-held-up"),
    ("no default", 32, "fuse-at-risk"),
    ("no limits", 32, "station-without-limits"),
    ("exceeds", 16, "station-without-limits"),
]


@pytest.mark.parametrize(("habit", "outlet_a", "kind"), slow_after(1, FIRMWARES))
def test_cars_share_the_power_once_the_stations_firmware_is_updated(habit, outlet_a, kind):
    async def steps(site):
        await site.leave(site.neighbour)  # Only the first car has a limit to exceed.
        first = await site.arrive()
        site.neighbour = await site.arrive(NEIGHBOUR)
        assert "firmware" in await site.until_alert(kind, within_min=6)
        await site.leave(first)

        await update_firmware(site)
        await site.arrive()
        await check_that_both_cars_charge(site)
        assert (site.power_w(), await site.alerts()) == (site.power_w(NEIGHBOUR), {})

    play(steps, habits=(habit,), outlet_a=outlet_a, site_a=SITE_A)
