"""The limits that two outlets get as their cars come, charge, rest and leave."""

import asyncio
import math

import pytest
from msgspec.structs import replace

from charger_agent.settings import BookingSettings
from charger_agent.station_outlet import OutletLoad
from charger_agent.visit import CarIdentity, OffReason, Stage
from tangleway.capacity import CapacitySource
from tangleway.runtime import end_tasks, pass_turns
from tests.support.dialogues.cast import TERMS
from tests.unit.charger_agent.power.bench import (
    CHARGING,
    CONNECTED,
    METER,
    A,
    PowerBench,
    Station,
    Wallbox,
)


@pytest.mark.parametrize(("site_a", "limits_a"), [(64, [32, 32]), (32, [16, 16]), (10, [10, 0])])
@pytest.mark.parametrize("how", ["leaves", "asks for nothing", "waits"])
async def test_two_cars_share_site_power_until_one_needs_none(site_a, limits_a, how):
    bench = PowerBench(site_a)
    first, _ = await bench.come("a"), await bench.come("b")
    assert (bench.limits_a, bench.power.can_be_short) == (limits_a, site_a < 64)

    if how == "leaves":
        bench.power.release(first)
    elif how == "waits":
        bench.power.defer_charging(frozenset("a"))
    else:
        bench.power.request(first.outlet, 0)
    await pass_turns()
    await bench.power.renew("b")
    assert bench.limits_a == [0, min(32, site_a)]


async def test_minimum_limit_that_a_station_reports_late_is_respected():
    bench = PowerBench(14)
    await bench.clock.advance(1)
    first, _ = await bench.come("a"), await bench.come("b")
    bench.b.least_limit_w = 8 * A
    await bench.read(6, 6, after_s=(0, 5))
    assert bench.limits_a == [6, 8]
    bench.a.least_limit_w = 10 * A
    bench.power.request(first.outlet, 32 * A)
    await bench.read(6, 0, after_s=(0, 5))
    assert bench.limits_a == [14, 0]


@pytest.mark.parametrize(("takes_a", "limits_a"), [(16, [16, 16]), (8, [11, 21]), (0, [0, 32])])
async def test_car_gets_the_power_that_the_other_car_does_not_use(takes_a, limits_a):
    bench = PowerBench()
    await bench.come("a")
    await bench.come("b")
    await bench.read(takes_a, 16, after_s=(1, 270, 5))
    assert bench.limits_a == limits_a


@pytest.mark.parametrize(("got_wh", "turn_s"), [(999, 900), (1_000, 3_600)])
async def test_power_rotates_to_the_waiting_car_when_the_turn_expires(got_wh, turn_s):
    bench = PowerBench(10)
    first, second = await bench.come("a"), await bench.come("b")
    second.meter.add(got_wh)
    await bench.read(10, 0, after_s=(1, turn_s - 6))
    assert (bench.limits_a, first.power.site_pause.is_running) == ([10, 0], False)
    await bench.read(10, 0, after_s=(5,))
    await bench.read(0, 0, after_s=(5,))
    assert (bench.limits_a, first.power.site_pause.is_running) == ([0, 10], True)


@pytest.mark.parametrize("site_a", [32, 64])
async def test_car_that_charged_and_then_draws_nothing_counts_as_full_until_it_draws_or_leaves(
    site_a,
):
    bench = PowerBench(site_a)
    car = await bench.come("a")
    await bench.read(0, after_s=(1, 270))
    assert (bench.site.resting, bench.power.is_full(car)) == ({"a"}, False)
    car.meter.add(1)
    assert bench.power.is_full(car)
    await bench.read(16)
    assert not bench.power.is_full(car)
    await bench.read(0, after_s=(1, 270))
    bench.power.release(car)
    await pass_turns()
    assert not bench.site.resting


@pytest.mark.parametrize(
    ("car", "status", "rests"),
    [
        ({"power_w": 99}, CONNECTED, True),
        ({"power_w": 100}, CONNECTED, False),
        ({}, CHARGING, False),
        ({"stage": Stage.OFF}, CONNECTED, False),
        ({"car": CarIdentity.AWAITED}, CONNECTED, False),
        ({"demand_w": 0}, CONNECTED, False),
    ],
)
async def test_only_a_car_that_refuses_offered_power_counts_as_idle(car, status, rests):
    bench = PowerBench()
    visit = await bench.come("a", **car)
    for _ in range(2):
        await bench.clock.advance(270)
        bench.power.observe(visit, status)
    assert bool(bench.site.resting) is rests


@pytest.mark.parametrize(
    ("car", "state", "waits", "is_in_queue"),
    [
        ({}, "", True, True),
        ({"car": CarIdentity.PAUSED}, "", True, True),
        ({"car": CarIdentity.AWAITED}, "", True, False),
        ({"off_reasons": {OffReason.VOUCHER}}, "", True, False),
        ({"demand_w": 0}, "", False, False),
        ({}, "resting", False, False),
        ({}, "waiting", True, False),
        ({"demand_w": 0}, "waiting", True, False),
    ],
)
async def test_the_reason_why_a_second_car_gets_no_power_is_reported(
    car, state, waits, is_in_queue
):
    bench = PowerBench(10)
    visits = await bench.come("a"), await bench.come("b")
    visits[1].meter.add(1)
    for field, value in car.items():
        setattr(visits[1], field, value)
    if state:
        setattr(bench.site, state, {"b"})
    assert [*map(bench.power.has_to_wait, visits)] == [False, waits]
    assert [*map(bench.power.waits_for_turn, visits)] == [False, is_in_queue]


@pytest.mark.parametrize(
    ("demand_a", "awaits_voucher", "is_sites"),
    [(32, False, True), (0, False, False), (32, True, False)],
)
async def test_pause_is_attributed_to_the_site_only_if_the_buyer_requests_power(
    demand_a, awaits_voucher, is_sites
):
    bench = PowerBench()
    car = await bench.come("a")
    await bench.read(32)
    car.demand_w = demand_a * A
    car.off_reasons = {OffReason.VOUCHER} if awaits_voucher else set()
    bench.power.share(site_power_w=7 * A)
    await bench.read(0)
    assert car.power.site_pause.is_running is is_sites


@pytest.mark.parametrize(
    ("is_car_resting", "is_read_first", "is_own_stop"),
    [(True, True, True), (True, False, False), (False, True, False)],
)
async def test_reported_stop_is_the_cars_own_only_if_the_site_saw_it_before_lowering_the_limit(
    is_car_resting, is_read_first, is_own_stop
):
    bench = PowerBench()
    car = await bench.come("a")
    await bench.read(32)
    bench.a.load = OutletLoad(bench.clock.story_s())
    bench.a.is_car_resting = is_car_resting
    if is_read_first:
        bench.power.observe(car, CONNECTED)

    bench.power.share(site_power_w=0)
    assert bench.power.has_stopped_by_itself(car) is is_own_stop
    await bench.read(0)
    assert car.power.site_pause.is_running is not is_own_stop


@pytest.mark.parametrize(
    ("got_wh", "waiting", "is_paused"), [(1, "a", True), (0, "a", False), (1, "b", False)]
)
async def test_deferring_a_car_counts_as_a_pause_by_the_site_only_if_it_already_got_energy(
    got_wh, waiting, is_paused
):
    bench = PowerBench()
    car = await bench.come("a")
    car.meter.add(got_wh)
    bench.power.defer_charging(frozenset(waiting))
    await bench.read(0)
    assert car.power.site_pause.is_running is is_paused


@pytest.mark.parametrize(
    ("site_a", "device", "steady_s"), [(32, Wallbox, 98), (10, Wallbox, 4), (10, Station, 98)]
)
async def test_wallbox_is_polled_sooner_when_cars_must_take_turns_at_scarce_power(
    site_a, device, steady_s
):
    bench = PowerBench(site_a, device(), limit_valid_s=100)
    await bench.come("a")
    await bench.come("b")
    await bench.clock.advance(2)
    assert bench.power.steady_s("a") == steady_s


@pytest.mark.parametrize(
    ("slice_wh", "site", "valid_s"),
    [
        (400, {}, 30),
        (8_000, {}, 120),
        (8_000, {"limit_valid_s": 200}, 200),
        (8_000, {"speed": 600}, 300),
    ],
)
async def test_power_limit_lasts_a_quarter_of_the_time_between_payments_within_bounds(
    slice_wh, site, valid_s
):
    bench = PowerBench(32, Wallbox(), **site)
    bench.power.set_limit_duration(replace(TERMS, place="a", slice_amount=400 * slice_wh))
    bench.power.lengthen_limits(bench.visit("a"), order_wh=50_000)  # That is only for stations.
    await bench.come("a")
    assert bench.a.valid_for_s == valid_s


@pytest.mark.parametrize(
    ("car", "site", "left_h", "valid_s"),
    [
        ({}, {}, 2, 60),
        ({"deliver_calls": 2}, {}, 2, 600),
        ({"deliver_calls": 2}, {}, 0.1, 360),
        ({"is_for_visitor": True}, {}, 2, 7_200),
        ({"is_for_visitor": True}, {}, 0, 30),
        ({"is_for_visitor": True}, {"meter": METER}, 2, 60),
        ({"is_for_visitor": True, "goes_on": False}, {}, 2, 60),
        ({"is_for_visitor": True, "power_w": 16 * A}, {}, 2, 7_150),
        ({"is_for_visitor": True, "power_w": 16 * A, "stage": Stage.OFF}, {}, 2, 7_200),
    ],
)
async def test_station_limit_expires_when_the_billable_energy_is_used_up(
    car, site, left_h, valid_s
):
    bench = PowerBench(**site)
    await bench.clock.advance(50)
    visit = bench.visit("a", **car)
    visit.meter.add(500)
    await bench.clock.advance(100)
    bench.power.lengthen_limits(visit, order_wh=500 + left_h * 32 * A)
    await bench.come("a")
    assert bench.a.valid_for_s == pytest.approx(valid_s)


async def test_idle_cars_power_limit_keeps_its_full_duration_although_its_order_is_nearly_filled():
    bench = PowerBench()
    bench.site.resting = {"a"}
    bench.power.lengthen_limits(bench.visit("a", is_for_visitor=True), order_wh=1)
    await bench.come("a")
    assert bench.a.valid_for_s == 600


@pytest.mark.parametrize(("got_wh", "limits"), [(9_999, 2), (10_000, 1)])
async def test_power_limit_is_renewed_until_the_ordered_energy_is_delivered(got_wh, limits):
    bench = PowerBench(limit_valid_s=60)
    (await bench.come("a")).meter.add(got_wh)
    await bench.read(32, after_s=(30,))
    assert len(bench.a.reported_a) == limits


async def test_limits_fall_ten_seconds_before_booked_capacity_ends():
    bench = PowerBench(64, booking=BookingSettings(feeder="street", minimum_w=0))
    bench.power.capacity.set(CapacitySource.BOOKED, 20 * A, valid_for_s=100, guaranteed_w=8 * A)
    running = asyncio.create_task(bench.power.run())
    await pass_turns()
    await bench.come("a")
    await bench.clock.advance(89)
    assert (bench.power.can_be_short, bench.limits_a, bench.a.valid_for_s) == (True, [20, 0], 100)
    await bench.clock.advance(1)
    assert bench.limits_a == [8, 0]
    await end_tasks(running)
    await bench.power.close()
    assert not bench.clock.sleepers


async def test_site_with_ample_capacity_still_obeys_a_lowered_total_limit():
    bench = PowerBench(64)
    await bench.come("a")
    bench.power.share(site_power_w=10 * A)
    await bench.clock.advance(5)
    assert bench.limits_a == [10, 0]


@pytest.mark.parametrize(
    ("metered", "car_phases", "sure_w"),
    [(0, 1, 9_000), (1, 1, 3_000), (1, 2, 6_000), (3, 1, 9_000)],
)
def test_lower_bound_of_the_outlets_power_counts_only_phases_known_to_be_in_use(
    metered, car_phases, sure_w
):
    bench = PowerBench(32, Station(metered_phases=metered, load=OutletLoad(0, 1)))
    bench.visit("a", power_w=9_000).outlet.expect_car(phases=car_phases, power_w=0)
    bench.b.load = OutletLoad(0, 500)
    assert bench.power.least_drawn_w == sure_w + 500
    bench.power.record_silence("b")
    assert bench.power.powers_w == {"a": 9_000, "b": 0}


async def test_each_car_is_listed_with_its_remaining_energy():
    bench = PowerBench()
    for name, demand_w, got_wh in (("a", 5_000, 4_000), ("b", math.inf, 10_001)):
        bench.visit(name, demand_w=demand_w).meter.add(got_wh)
        bench.site.outlets[name].stays_until_s = 100
    await bench.clock.advance(30)
    assert bench.power.cars == [(5_000, 6_000, 70, "a"), (32 * A, 0, 70, "b")]
