"""A register is believed as far as physics goes."""

from itertools import pairwise

import pytest
from hypothesis import given, strategies as st

from charger_agent import DriverImplausibleError
from charger_agent.drivers.plausibility import COARSE_WH, PlausibleRegister, metered_w_max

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
def test_what_can_not_be_is_refused(raw_wh: int) -> None:
    """A fall, and more in ten seconds than rated power makes; nothing is shown of it."""
    shown = register()
    with pytest.raises(DriverImplausibleError):
        shown.take(raw_wh, at_s=110.0)
    assert shown.energy_wh == 0
    shown.take(5_010, at_s=110.0)
    assert shown.energy_wh == 10


def test_a_coarse_meter_is_shown_in_steps() -> None:
    """A hundred watt-hours that come at once are shown as fast as they can have flowed."""
    shown = register()
    seen = []
    for second in range(1, 41):
        raw_wh = 5_000 + 100 * (second // 20)
        shown.take(raw_wh, at_s=100.0 + second)
        seen.append(shown.energy_wh)
    steps = [late - early for early, late in pairwise(seen)]
    assert max(steps) <= METERED_W // 3_600 + 1
    assert 100 < seen[-1] <= 200


def test_a_device_that_is_heard_often_outruns_no_clock() -> None:
    """A hundred values in a second show no more than one: buyers look at the sum."""
    shown = register()
    for hundredth in range(1, 101):
        shown.take(5_100, at_s=100.0 + hundredth / 100)
    assert shown.energy_wh <= METERED_W // 3_600 + 1


def test_what_was_queued_comes_all_at_once() -> None:
    """The station's own clock says how long it took."""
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


def test_a_new_session_may_begin_at_zero() -> None:
    """Some meters count sessions; what is shown goes on."""
    shown = register()
    shown.take(5_100, at_s=200.0)
    shown.begin(0, at_s=300.0)
    shown.take(50, at_s=310.0)
    assert shown.energy_wh == 150


def test_it_counts_on_behind_a_known_restart() -> None:
    """A meter that begins anew goes on from where it stood; a jump stays a jump."""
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


def test_what_flows_while_nothing_should_is_not_shown() -> None:
    """It comes afterwards at most as fast as power can flow."""
    shown = register()
    shown.take(5_020, at_s=110.0, counts=False)
    assert shown.energy_wh == 0
    shown.take(5_020, at_s=111.0)
    assert 0 < shown.energy_wh <= METERED_W // 3_600 + 1


def test_a_pause_gives_no_time_to_catch_up() -> None:
    """What a late value had kept back before a pause does not come at once behind it."""
    shown = register()
    shown.take(5_030, at_s=102.0)
    before_wh = shown.energy_wh
    assert before_wh < 30
    shown.go_on(at_s=130.0)
    shown.take(5_036, at_s=131.0)
    assert shown.energy_wh <= before_wh + METERED_W // 3_600 + 1


def test_what_flowed_before_a_pause_is_shown_behind_it() -> None:
    """Sixty pauses, each two seconds after the last value, cost nothing."""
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
def test_it_never_falls_nor_outruns(steps: list[tuple[int, float]]) -> None:
    """Whatever a meter does, what is shown is possible and never more than the meter shows."""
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
