"""A register is believed as far as physics goes."""

from itertools import pairwise

import pytest
from hypothesis import given, strategies as st

from charger_agent.drivers.plausibility import COARSE_WH, PlausibleRegister, metered_w_max
from charger_agent.errors import DriverImplausibleError

RATED_W = 22_000
METERED_W = metered_w_max(RATED_W)


def register() -> PlausibleRegister:
    """Return a register whose session began at 5,000 Wh, at 100 s."""
    new = PlausibleRegister(RATED_W)
    new.begin(5_000, at_s=100.0)
    return new


@pytest.mark.parametrize(
    "raw_wh", [4_999, 0, 5_000 + METERED_W * 10 // 3_600 + COARSE_WH + 1, 9_334_000]
)
def test_falling_or_impossibly_high_register_value_is_refused(raw_wh: int) -> None:
    """The reported energy does not change."""
    shown = register()
    with pytest.raises(DriverImplausibleError):
        shown.take(raw_wh, at_s=110.0)
    assert shown.energy_wh == 0
    shown.take(5_010, at_s=110.0)
    assert shown.energy_wh == 10


def test_jump_of_a_coarse_meter_is_reported_no_faster_than_rated_power() -> None:
    shown = register()
    seen = []
    for second in range(1, 41):
        raw_wh = 5_000 + 100 * (second // 20)
        shown.take(raw_wh, at_s=100.0 + second)
        seen.append(shown.energy_wh)
    steps = [late - early for early, late in pairwise(seen)]
    assert max(steps) <= METERED_W // 3_600 + 1
    assert 100 < seen[-1] <= 200


def test_frequent_readings_cannot_raise_the_energy_faster_than_rated_power() -> None:
    """Buyers check the sum."""
    shown = register()
    for hundredth in range(1, 101):
        shown.take(5_100, at_s=100.0 + hundredth / 100)
    assert shown.energy_wh <= METERED_W // 3_600 + 1


def test_queued_readings_are_accepted_by_the_stations_own_elapsed_time() -> None:
    shown = register()
    shown.take(5_000, at_s=400.0)
    for _ in range(5):
        shown.take(shown_raw(shown) + 300, at_s=400.1, elapsed_s=60.0)
    shown.take(6_500, at_s=460.0)
    assert shown.energy_wh > 300


def shown_raw(shown: PlausibleRegister) -> float:
    """Return what the device showed last. [Wh]"""
    assert shown._raw_wh is not None
    return shown._raw_wh


def test_total_continues_if_the_meter_starts_each_session_at_zero() -> None:
    shown = register()
    shown.take(5_100, at_s=200.0)
    shown.begin(0, at_s=300.0)
    shown.take(50, at_s=310.0)
    assert shown.energy_wh == 150


def test_counting_continues_after_a_known_meter_reset_but_jumps_are_still_refused() -> None:
    shown = register()
    assert shown.take(5_100, at_s=200.0) == 100
    assert shown.take(30, at_s=260.0, has_restarted=True) == 130
    assert shown.take(40, at_s=320.0, has_restarted=True) == 140
    with pytest.raises(DriverImplausibleError, match="the meter jumped by 36860 Wh"):
        shown.take(36_900, at_s=500.0, has_restarted=True)


def test_parts_of_a_watt_hour_add_up() -> None:
    """Some meters count finer than what is shown."""
    shown = register()
    seen = [shown.take(5_000 + 0.4 * second, at_s=100.0 + second) for second in range(1, 11)]
    assert seen == [0, 0, 1, 1, 2, 2, 2, 3, 3, 4]


def test_energy_metered_while_switched_off_is_counted_later_and_no_faster_than_rated_power() -> (
    None
):
    shown = register()
    shown.take(5_020, at_s=110.0, counts=False)
    assert shown.energy_wh == 0
    shown.take(5_020, at_s=111.0)
    assert 0 < shown.energy_wh <= METERED_W // 3_600 + 1


def test_counted_energy_catches_up_no_faster_than_rated_power_after_a_pause() -> None:
    shown = register()
    shown.take(5_030, at_s=102.0)
    before_wh = shown.energy_wh
    assert before_wh < 30
    shown.go_on(at_s=130.0)
    shown.take(5_036, at_s=131.0)
    assert shown.energy_wh <= before_wh + METERED_W // 3_600 + 1


def test_energy_that_flowed_just_before_a_pause_is_reported_after_it() -> None:
    """Sixty pauses, each two seconds after the last value, lose no energy."""
    shown, at_s, raw_wh = register(), 100.0, 5_000.0
    for _ in range(60):
        at_s, raw_wh = at_s + 10, raw_wh + METERED_W * 10 / 3_600
        shown.take(raw_wh, at_s=at_s)
        raw_wh += METERED_W * 2 / 3_600
        shown.pause(at_s=at_s + 2)
        at_s += 7
        shown.go_on(at_s=at_s)
    assert shown.take(raw_wh, at_s=at_s + 1) == pytest.approx(raw_wh - 5_000, abs=2)


@pytest.mark.heavy
@given(st.lists(st.tuples(st.floats(0, 200), st.floats(0.1, 60)), max_size=30))
def test_reported_energy_never_falls_or_exceeds_the_meter_or_rated_power(
    steps: list[tuple[int, float]],
) -> None:
    shown, raw_wh, at_s, before_wh = register(), 5_000.0, 100.0, 0
    for step_wh, wait_s in steps:
        at_s += wait_s
        try:
            shown.take(raw_wh + step_wh, at_s=at_s)
        except DriverImplausibleError:
            continue
        raw_wh += step_wh
        assert before_wh <= shown.energy_wh <= raw_wh - 5_000
        before_wh = shown.energy_wh
    assert before_wh <= METERED_W * (at_s - 100) / 3_600 + len(steps) + 1
