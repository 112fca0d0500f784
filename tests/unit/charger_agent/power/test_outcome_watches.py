"""Which waits and loads count as bad outcomes, and when a warning becomes an alert."""

import asyncio
import math

import pytest

from charger_agent import OutletSettings
from charger_agent.power.binding_limit import LimitKind
from charger_agent.power.lasting_facts import with_consequences
from charger_agent.power.no_power import NoPowerWatch
from charger_agent.power.overload import OverloadWatch
from charger_agent.settings import CircuitSettings
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.outcomes import TAKES_NO_LIMITS
from tangleway.capacity import CapacitySource
from tangleway.runtime import pass_turns
from tests.unit.charger_agent.power.bench import A, PowerBench, Station


def a_first(car):
    return car.outlet != "a"


async def overdue_after(bench, minutes, *, takes="ab"):
    """Let the cars in `takes` draw their limits; return the minute at which each was overdue."""
    watch, overdue = NoPowerWatch(bench.power), {}
    for minute in range(minutes):
        names = [each.outlet.name for each in bench.visits]
        amperes = [bench.power.limit_w(name) / A * (name in takes) for name in names]
        await bench.read(*amperes, after_s=(60,))
        watch.check(bench.clock.story_s())
        overdue = dict.fromkeys(watch.overdue(), minute) | overdue
    return overdue


async def come(bench, name, **changes):
    """Let a car come, which may have to wait for another one to follow its lower limit."""
    coming = asyncio.create_task(bench.come(name, **changes))
    await pass_turns()
    await bench.clock.advance(10)
    return await coming


async def with_two_cars(bench, **second):
    await come(bench, "a")
    await bench.read(bench.power.limit_w("a") / A)
    await come(bench, "b", **second)
    return bench


async def test_fair_turns_of_an_hour_are_no_bad_outcome():
    bench = await with_two_cars(PowerBench(8))
    for visit in bench.visits:
        visit.meter.add(2_000)

    assert await overdue_after(bench, 130) == {}


async def test_car_with_a_timer_beside_a_charging_car_is_no_bad_outcome():
    assert await overdue_after(await with_two_cars(PowerBench(8)), 130, takes="a") == {}


@pytest.mark.parametrize(("leaves_in_s", "overdue"), [(math.inf, {"b": 15}), (36_000, {})])
async def test_wait_behind_a_higher_rank_is_planned_only_for_a_car_with_a_departure_time(
    leaves_in_s, overdue, monkeypatch
):
    monkeypatch.setattr("charger_agent.power.ranks.WAIT_S", 30)
    bench = PowerBench(8, sharing=f"{__name__}:a_first")
    await with_two_cars(bench, leaves_at_s=bench.clock.story_s() + leaves_in_s)

    assert await overdue_after(bench, 90) == overdue


async def test_turn_behind_a_station_without_limits_never_comes():
    bench = await with_two_cars(PowerBench(33, Station(keeps_limits=False, unconfirmed_w=32 * A)))

    assert await overdue_after(bench, 20) == {"b": 15}


async def test_station_that_withholds_power_is_a_bad_outcome():
    bench = PowerBench(32, Station(withholds_power=True))
    await bench.come("a")

    assert await overdue_after(bench, 20, takes="") == {"a": 15}


@pytest.mark.parametrize(("late_wh", "overdue"), [(2_000, []), (5, ["a"])])
async def test_wait_begins_anew_if_a_late_reading_shows_that_the_car_has_charged(late_wh, overdue):
    bench = PowerBench(32, Station(withholds_power=True))
    visit, watch = await bench.come("a"), NoPowerWatch(bench.power)
    watch.check(0)
    watch.check(5_400)
    assert watch.overdue() == ["a"]

    visit.meter.add(late_wh)
    watch.check(5_405)
    assert watch.overdue() == overdue

    watch.check(6_305)
    assert watch.overdue() == ["a"]


async def overload_after(bench, *amperes, minutes):
    watch = OverloadWatch(bench.power)
    for _ in range(minutes * 2 + 1):
        await bench.read(*amperes, after_s=(30,))
        watch.check(bench.clock.story_s())
    return watch.lasting


@pytest.mark.parametrize(
    ("amperes", "minutes", "kind"), [(20, 5, LimitKind.SITE), (20, 4, None), (17, 9, None)]
)
async def test_overload_counts_after_five_minutes_and_beyond_a_high_voltage(amperes, minutes, kind):
    bench = await with_two_cars(PowerBench(32))
    overload = await overload_after(bench, amperes, amperes, minutes=minutes)

    assert (overload and overload.kind) == kind


async def test_overload_of_a_circuit_names_it_and_its_outlets():
    outlets = tuple(OutletSettings(name=it, power_w_max=32 * A, circuit="row") for it in "ab")
    row = CircuitSettings(name="row", power_w_max=16 * A)
    bench = await with_two_cars(PowerBench(63, outlets=outlets, circuits=(row,)))

    overload = await overload_after(bench, 12, 12, minutes=5)
    assert (overload.circuit, sorted(overload.outlets)) == ("row", ["a", "b"])


async def test_power_above_the_grid_operators_limit_is_an_overload():
    bench = await with_two_cars(PowerBench(63))
    bench.power.capacity.set(CapacitySource.OPERATOR, 12 * A)

    assert (await overload_after(bench, 12, 12, minutes=5)).kind is LimitKind.OPERATOR


@pytest.mark.alerts("car-held-up")
async def test_station_without_limits_is_a_warning_except_while_a_neighbour_waits_for_long():
    fact = TAKES_NO_LIMITS(station="CP1")
    bench = PowerBench(33, Station(keeps_limits=False, unconfirmed_w=32 * A, station_alert=fact))
    await bench.come("a")
    await bench.read(32)
    assert with_consequences(Faults({"CP1": fact}), bench.power).of("CP1") == (fact,)

    second = await come(bench, "b")
    assert with_consequences(Faults({"CP1": fact}), bench.power).of("CP1") == (fact,)
    [alert] = with_consequences(Faults({"CP1": fact}), bench.power, long_waits=["b"]).of("CP1")
    assert (alert.kind, str(alert)) == ("car-held-up", f"a paid car is waiting, because {fact}")

    bench.visits.remove(second)
    bench.power.release(second)
    assert with_consequences(Faults({"CP1": fact}), bench.power).of("CP1") == (fact,)
