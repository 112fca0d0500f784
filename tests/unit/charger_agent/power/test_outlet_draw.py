"""What an outlet counts for, by what its meter can show."""

import pytest

from charger_agent.drivers.contract import DeviceBudget
from charger_agent.power.outlet_draw import OutletDraw
from charger_agent.station_outlet import OutletLoad
from tests.support.bench_clock import BenchClock
from tests.unit.charger_agent.power.bench import A, Wallbox


def watched(**traits):
    clock = BenchClock(1_000)
    return OutletDraw(Wallbox(**traits), OutletLoad(1_000), rated_w=22_000, clock=clock), clock


@pytest.mark.parametrize(
    ("phases", "power_w", "current_a", "load_w"),
    [
        (3, 2_300, None, 10 * A),
        (3, 4_048, None, 16 * A),
        (3, 4_600, None, 16 * A),
        (3, 5_060, None, 11 * A),
        (3, 9_000, None, 9_000),
        (3, 2_300, 4, 4 * A),
        (1, 2_000, 10, 2_300),
        (0, 2_300, 6, 2_300),
    ],
)
def test_current_is_estimated_from_power_on_as_few_phases_as_the_16_a_limit_allows(
    phases, power_w, current_a, load_w
):
    draw, _ = watched(phases=phases)
    assert not draw.add(OutletLoad(1_000, power_w, 0, current_a), 16 * A)
    assert draw.load_w == load_w


@pytest.mark.parametrize(
    ("limit_w", "load", "exceeding_a"),
    [
        pytest.param(None, OutletLoad(1_000, 500, 0, 3), 0, id="standby"),
        pytest.param(None, OutletLoad(1_000, 501), 1, id="more than standby"),
        pytest.param(None, OutletLoad(1_000, 99_000), 32, id="more than rated"),
        pytest.param(10_000, OutletLoad(1_036, 11_500, 200), 0, id="high voltage"),
        pytest.param(10_000, OutletLoad(1_036, 11_501, 117), 17, id="the register agrees"),
        pytest.param(10_000, OutletLoad(1_036, 20_000, 116), 0, id="it does not"),
        pytest.param(10_000, OutletLoad(1_004, 20_000, 200), 0, id="too early to tell"),
        pytest.param(10_000, OutletLoad(1_005, 20_000, 200), 29, id="late enough"),
    ],
)
def test_draw_above_the_limit_is_reported_once_and_only_if_the_energy_meter_confirms_it(
    limit_w, load, exceeding_a
):
    draw, _ = watched()
    assert [draw.add(load, limit_w) for _ in range(2)] == [exceeding_a > 0, False]
    assert draw.exceeding_w == exceeding_a * A


@pytest.mark.parametrize(("step_w", "exceeds"), [(A, True), (0, False)])
def test_draw_10_percent_too_high_violates_a_limit_in_amperes_but_not_one_in_watts(step_w, exceeds):
    draw, _ = watched(budget=DeviceBudget(power_step_w=step_w))
    assert draw.add(OutletLoad(1_000, 11 * A, 0, 11), 10 * A) is exceeds


@pytest.mark.parametrize(("after_s", "fading_a"), [(4, 32), (5, 20), (179, 20), (180, 0)])
def test_cars_last_measured_power_stays_reserved_for_3_minutes_after_its_limit_is_lowered(
    after_s, fading_a
):
    draw, clock = watched()
    draw.add(OutletLoad(1_000, 20 * A, 0, 20), 32 * A)
    draw.record_limit(16 * A)
    draw.record_limit(10 * A)
    clock.advance(after_s)
    assert draw.fading_w == fading_a * A


@pytest.mark.parametrize(("voltage_v", "trim_a"), [(240, 0), (253, 2)])
def test_excess_explained_by_high_voltage_lowers_the_limit_but_never_stops_the_car(
    voltage_v, trim_a
):
    draw, clock = watched()
    for at_s in range(1_000, 1_200, 10):
        draw.add(OutletLoad(at_s, 3 * 16 * voltage_v, 3 * at_s), 16 * A)
        clock.advance(10)
    assert (draw.trim_w, draw.is_offender, draw.is_overdue) == (trim_a * A, False, False)


@pytest.mark.parametrize(("first_w", "trim_a"), [(4_140, 2), (16 * A, 0)])
def test_power_of_18_a_on_one_phase_lowers_a_16_a_limit_unless_the_car_has_shown_more_phases(
    first_w, trim_a
):
    draw, clock = watched()
    draw.add(OutletLoad(1_000, first_w), 16 * A)
    for at_s in range(1_000, 1_200, 10):
        draw.add(OutletLoad(at_s, 18 * 230, at_s - 1_000), 16 * A)
        clock.advance(10)
    assert (draw.trim_w, draw.is_offender, draw.is_overdue) == (trim_a * A, False, False)
