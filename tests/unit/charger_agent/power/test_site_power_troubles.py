"""Outlets that ignore limits, do not answer, or deliver without a sale."""

import pytest
from msgspec.structs import replace
from structlog.testing import capture_logs

from charger_agent.station_outlet import OutletLoad
from tangleway.runtime import DriverFaultedError, DriverRefusedError, DriverSilentError, pass_turns
from tests.unit.charger_agent.power.bench import (
    CHARGING,
    CONNECTED,
    METER,
    NEVER_EXPIRES,
    A,
    PowerBench,
    Station,
    Wallbox,
)


async def two_cars(*arguments, **options):
    bench = PowerBench(*arguments, **options)
    await bench.come("a")
    await bench.come("b")
    return bench


@pytest.mark.parametrize(
    ("site_a", "draws_a", "limits_a"),
    [(32, (20, 12), [16, 12]), (64, (35, 32), [32, 32]), (64, (40, 24), [32, 24])],
)
async def test_excess_draw_without_overload_only_lowers_the_other_outlets_limit(
    site_a, draws_a, limits_a
):
    bench = await two_cars(site_a)
    await bench.read(*draws_a, after_s=(1, 50, 5))
    bench.power.cut_power_if_distrusted("a")
    assert (bench.limits_a, bench.a.is_enabled, bench.power.alerts) == (limits_a, True, {})


async def test_outlet_over_its_limit_that_starves_another_only_raises_an_alert():
    bench = await two_cars()
    await bench.read(30, 0, after_s=(1, 75))
    await bench.read(30.1, 0, after_s=(5,))
    bench.power.share()
    await pass_turns()
    assert bench.a.is_enabled
    assert list(bench.power.alerts) == ["a"]


@pytest.mark.parametrize(("draws_a", "worst"), [((20, 28), "b"), ((28, 20), "a")])
async def test_overload_stops_the_outlet_furthest_over_its_limit_and_alerts_until_its_retry(
    draws_a, worst
):
    bench = await two_cars()
    await bench.read(*draws_a, after_s=(1, 75))
    assert not bench.power.alerts
    with capture_logs() as logs:
        await bench.read(*(each and each + 0.1 for each in draws_a), after_s=(5,))
        bench.power.share()
    await pass_turns()

    assert [name for name, each in bench.drivers.items() if not each.is_enabled] == [worst]
    assert [each["outlet"] for each in logs] == [worst]
    assert (bench.power.limit_w(worst), bench.power.may_stay_on(worst)) == (0, False)
    await bench.clock.advance(299)
    assert list(bench.power.alerts) == [worst]
    await bench.clock.advance(1)
    assert not bench.power.alerts


@pytest.mark.alerts("limit-refused")
async def test_outlet_over_its_limit_raises_an_alert_if_an_offline_outlet_may_also_draw_power():
    bench = await two_cars()
    await bench.read(16, 0)
    bench.b.answers.clear()
    bench.b.unconfirmed_w = 16 * A
    bench.power.record_silence("b")
    await bench.read(20, None, after_s=(1, 95))
    await bench.power.close()
    assert list(bench.power.alerts) == ["a"]


async def test_a_silent_outlet_keeps_its_share_until_it_answers():
    bench = await two_cars()
    bench.power.record_silence("a")
    bench.a.error = DriverSilentError("offline")
    bench.a.unconfirmed_w = 16 * A
    bench.power.share(site_power_w=24 * A)
    await bench.clock.advance(5)
    assert (bench.limits_a[1], bench.power.is_silent("a")) == (8, True)

    bench.a.error, bench.a.unconfirmed_w = None, 0
    bench.power.record_answer("a")
    await bench.read(12, 8)
    assert (bench.limits_a, bench.power.is_silent("a")) == ([12, 12], False)


async def test_silent_outlet_gets_no_higher_limit_until_it_answers():
    bench = await two_cars(24, Wallbox())
    bench.power.record_silence("a")
    bench.power.release(bench.visits[1])
    await pass_turns()
    assert bench.limits_a == [12, 0]
    bench.power.record_answer("a")
    await pass_turns()
    assert bench.limits_a == [24, 0]


async def test_refused_limit_is_only_recorded_but_an_unanswered_one_raises_after_ten_seconds():
    refusing, silent = (
        Wallbox(error=DriverRefusedError("no")),
        Wallbox(error=DriverSilentError("away")),
    )
    bench = PowerBench(64, refusing, b=silent, speed=2)
    await bench.clock.advance(100)
    await bench.come("a")
    assert bench.power.faults == {"a": "no"}
    await bench.come("b")
    await bench.read(None, 0, after_s=(9,))
    with pytest.raises(DriverFaultedError, match="away"):
        await bench.read(None, 0, after_s=(1,))
    assert [bench.power.is_silent(name) for name in bench.power.faults] == [False, True]


@pytest.mark.parametrize(
    ("device", "capacity_a", "is_sold", "is_on"),
    [
        ({"keeps_limits": False}, 32, True, True),
        ({"keeps_limits": False}, 31, False, False),
        ({"least_limit_w": 8 * A}, 8, True, True),
        ({"least_limit_w": 8 * A}, 7, True, False),
        ({"least_limit_w": 8 * A, "error": DriverSilentError("away")}, 8, True, False),
    ],
)
async def test_outlet_is_switched_on_only_with_a_limit_that_it_can_enforce(
    device, capacity_a, is_sold, is_on
):
    bench = PowerBench(32, Wallbox(**device))
    bench.power.share(site_power_w=capacity_a * A)
    assert bench.power.can_supply("a") is is_sold
    assert await bench.power.send_first_limit(await bench.come("a")) is is_on
    bench.power.share(site_power_w=0)
    assert not bench.power.may_switch_on("a")
    await bench.power.close()


def test_outlet_is_unusable_at_a_weak_site_only_if_it_cannot_be_throttled():
    bench = PowerBench(7, Wallbox(keeps_limits=False), b=Wallbox(least_limit_w=8 * A))
    assert [bench.power.never_fits(name) for name in "ab"] == [True, False]


@pytest.mark.parametrize("is_sold", [False, True])
async def test_on_off_outlet_reserves_its_rated_power_as_soon_as_it_is_on(is_sold):
    bench = PowerBench(40, Wallbox(keeps_limits=False))
    await bench.come("b")
    bench.a.unconfirmed_w = 32 * A
    if is_sold:
        await bench.power.keep_supplying(bench.visit("a"))
    else:
        bench.power.record_answer("a")
    await pass_turns()
    assert bench.limits_a == [0, 8]


@pytest.mark.parametrize(
    ("power_w", "after_s", "phases"), [(8_096, 16, 1), (8_097, 15, 1), (8_097, 16, 3)]
)
async def test_car_drawing_too_much_for_one_phase_is_treated_as_three_phase(
    power_w, after_s, phases
):
    bench = PowerBench()
    await bench.clock.advance(100)
    bench.site.outlets["a"].expect_car(phases=1, power_w=0)
    car = await bench.come("a", power_w=power_w)
    await bench.power.keep_supplying(car)
    await bench.clock.advance(after_s)
    with capture_logs() as logs:
        await bench.power.keep_supplying(car)
    assert (car.outlet.wiring.used, bool(logs)) == (phases, phases == 3)


@pytest.mark.parametrize(
    ("status", "fault", "left_a"), [(CONNECTED, "", 32), (CHARGING, "", 8), (CONNECTED, "dead", 8)]
)
async def test_after_a_restart_an_outlet_whose_limit_never_expires_reserves_power_until_idle(
    status, fault, left_a
):
    bench = PowerBench(40, Wallbox(fail_safe=NEVER_EXPIRES, reported=status))
    if fault:
        bench.site.outlets["a"].break_down(fault)
    assert await bench.power.restore_limits() == ["a"]
    await bench.power.forget_old_limit_if_online("a")
    with capture_logs() as logs:
        await bench.come("b")
    assert (bench.limits_a, len(logs)) == ([0, left_a], left_a < 32)

    await bench.clock.advance(20)
    bench.power.record_answer("a")
    await pass_turns()
    assert bench.limits_a == [0, 32]


async def watch(bench, amperes, *, energy_wh=0, after_s=(0, 5)):
    """Watch the unsold station `a`, while the car at `b` takes what it may."""
    for seconds in after_s:
        await bench.clock.advance(seconds)
        bench.a.load = OutletLoad(bench.clock.story_s(), amperes * A, energy_wh, amperes)
        await bench.power.watch_unsold("a", CHARGING)
        await pass_turns()
        await bench.power.renew("b")


@pytest.mark.parametrize(("site", "valid_s"), [({}, 86_400), ({"meter": METER}, 60)])
async def test_car_charging_without_a_sale_gets_a_normal_share_until_it_leaves(site, valid_s):
    bench = PowerBench(32, Station(has_guest=True), **site)
    await bench.come("b")
    await watch(bench, 0)
    await watch(bench, 16, after_s=(50, 50))
    assert (bench.limits_a, bench.a.valid_for_s) == ([16, 16], valid_s)
    bench.a.has_guest = False
    await watch(bench, 0)
    assert bench.limits_a == [0, 32]


@pytest.mark.parametrize(("got_wh", "try_a"), [(999, 10), (1_000, 0)])
async def test_idle_car_without_a_sale_is_soon_offered_power_again_unless_it_already_got_a_kwh(
    got_wh, try_a
):
    bench = PowerBench(32, Station(has_guest=True))
    await bench.come("b")
    await watch(bench, 0, energy_wh=5_000)
    await watch(bench, 0, energy_wh=5_000 + got_wh, after_s=(270, 5))
    assert bench.limits_a == [0, 32]
    await watch(bench, 0, energy_wh=5_000 + got_wh, after_s=(620, 5))
    assert bench.limits_a == [try_a, 32 - try_a]


@pytest.mark.parametrize(("is_online", "limit_a"), [(True, 24), (False, 12)])
async def test_offline_station_charging_without_a_sale_gets_no_higher_limit(is_online, limit_a):
    bench = PowerBench(24, Station(has_guest=True))
    car = await bench.come("b")
    await watch(bench, 0)
    bench.a.is_online = is_online
    bench.power.release(car)
    await pass_turns()
    assert bench.limits_a == [limit_a, 0]


async def test_unthrottled_car_without_a_sale_is_counted_at_its_metered_power():
    bench = PowerBench(32, Station(has_guest=True, limits_guests=False))
    await bench.come("b")
    await watch(bench, 20)
    assert (bench.a.reported_a, bench.limits_a) == ([], [0, 12])


@pytest.mark.parametrize(
    ("status", "power_w", "meter", "left_a"),
    [
        pytest.param(CONNECTED, 16 * A, None, 32, id="idle"),
        pytest.param(CHARGING, 16 * A, None, 24, id="three phases"),
        pytest.param(CHARGING, 16 * 230, None, 24, id="perhaps one phase"),
        pytest.param(CHARGING, 32 * 230, None, 8, id="the most on one phase"),
        pytest.param(CHARGING, 0, None, 8, id="no meter"),
        pytest.param(CHARGING, 0, METER, 32, id="counted with the building"),
        pytest.param(CHARGING, 0, replace(METER, counts_outlets=False), 8, id="not counted there"),
    ],
)
async def test_wallbox_charging_without_a_sale_lowers_the_other_outlets_share(
    status, power_w, meter, left_a
):
    bench = PowerBench(40, Wallbox(power_w=power_w), meter=meter)
    await bench.power.watch_unsold("a", status)
    await bench.come("b")
    assert (bench.limits_a, bench.a.is_enabled) == ([0, left_a], True)


async def test_wallbox_that_overloads_the_site_without_a_sale_is_switched_off():
    bench = PowerBench(20, Wallbox())
    for seconds in (0, 95, 5):
        assert bench.a.is_enabled
        await bench.clock.advance(seconds)
        await bench.power.watch_unsold("a", CHARGING)
    assert (bench.a.is_enabled, bench.a.has_news.is_set()) == (False, True)


@pytest.mark.alerts("outlet-too-large")
async def test_two_outlets_over_their_limits_are_both_stopped_if_each_overloads_the_site():
    bench = await two_cars(20)
    await bench.read(30, 25, after_s=(1,))
    await bench.clock.advance(95)
    bench.power.share()
    await pass_turns()
    assert (list(bench.power.alerts), bench.limits_a) == (["a", "b"], [0, 0])


async def test_next_car_gets_full_three_phase_power_after_a_one_phase_session_lost_its_device():
    bench = await two_cars(24)
    bench.site.outlets["a"].expect_car(phases=1, power_w=0)
    bench.power.record_silence("a")
    for visit in bench.visits:
        bench.power.release(visit)
    await pass_turns()
    car = await bench.come("a")
    assert (bench.limits_a, car.outlet.wiring.used) == ([24, 0], 3)


@pytest.mark.parametrize("how", ["leaves", "falls silent"])
async def test_excess_draw_is_forgotten_when_the_car_leaves_or_its_meter_goes_silent(how):
    bench = await two_cars()
    await bench.read(20, 12, after_s=(1,))
    if how == "leaves":
        bench.power.release(bench.visits[0])
    else:
        bench.power.record_silence("a")
    await bench.read(None, 12, after_s=(5,))
    assert bench.limits_a == ([0, 32] if how == "leaves" else [16, 16])


async def test_overcurrent_on_one_phase_lowers_other_limits_even_with_ample_capacity():
    bench = await two_cars(64)
    bench.a.load = OutletLoad(0, 40 * 230, 0, 40)
    bench.power.record_draw(bench.visits[0], 40 * 230)
    await pass_turns()
    assert bench.limits_a == [32, 24]
