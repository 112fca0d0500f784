"""Released programs may use `PowerSharing` and `LimitWatch` without a `SitePower`."""

import pytest
from charger_agent.power_sharing import FOLLOW_TIMEOUT_S, LimitWatch, PowerSharing

from tangleway.runtime import ManualClock, pass_turns
from tests.support.bench_clock import BenchClock
from tests.unit.charger_agent.power.bench import A, Wallbox


@pytest.mark.parametrize("share_a", [0, 9])
async def test_outlets_power_is_lowered_to_leave_room_for_what_another_may_draw_when_offline(
    share_a,
):
    drivers = {"a": Wallbox(), "b": Wallbox()}
    sharing = PowerSharing(
        drivers, clock=ManualClock(), site_power_w=32 * A, valid_for_s=90, fallbacks_w={"a": 10 * A}
    )
    for site_a in (32, 16):
        sharing.plan({"a": share_a * A, "b": 22 * A}, site_power_w=site_a * A)
        await pass_turns(100)
    await sharing.close()
    assert drivers["b"].reported_a == [22, 6]


@pytest.mark.parametrize(("is_alone", "reported_a"), [(True, [16, 12, 8]), (False, [16, 12])])
async def test_others_get_less_power_if_an_outlet_stops_answering_unless_a_callback_handles_it(
    is_alone, reported_a
):
    drivers, clock, reports = {"a": Wallbox(), "b": Wallbox()}, ManualClock(), []
    on_stuck = None if is_alone else lambda: reports.append(sharing.stuck_w)
    sharing = PowerSharing(
        drivers, clock=clock, site_power_w=32 * A, valid_for_s=90, on_stuck=on_stuck
    )
    sharing.plan({"a": 16 * A, "b": 16 * A})
    await pass_turns(100)

    drivers["a"].answers.clear()
    sharing.plan({"a": 12 * A, "b": 12 * A}, site_power_w=24 * A)
    await pass_turns(100)
    await clock.advance(FOLLOW_TIMEOUT_S + 1)
    await pass_turns(100)

    assert drivers["b"].reported_a == reported_a
    assert reports == ([] if is_alone else [{"a": 16 * A}])
    assert (sharing.room_w("b", {}), sharing.faults) == ((8 - reported_a[-1]) * A, {})
    await sharing.close()


def test_outlet_that_ignores_its_power_limit_is_controlled_by_switching_it_on_and_off():
    clock = BenchClock()
    watch = LimitWatch({"a": object()}, {"a": 22_000}, clock=clock)
    for _ in range(19):
        at_s = clock.story_s()
        watch.check_power("a", 21_600, limit_w=5_000, energy_wh=int(6 * at_s), at_s=at_s)
        clock.advance(5)
    assert (watch.switched, watch.unconfirmed_w("a")) == ({"a": True}, 22_080)
    assert not watch.may_be_on("a", 5_000)
