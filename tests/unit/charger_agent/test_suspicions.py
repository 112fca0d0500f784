"""When a suspicion about an outlet is tested again, and what ends it."""

from types import SimpleNamespace

import pytest

from charger_agent.drivers import MemoryNotes
from charger_agent.drivers.electrical_faults import names_electrical_fault
from charger_agent.suspicions import Suspicions, TroubleKind


@pytest.fixture
def clock():
    clock = SimpleNamespace(now_s=1_000, speed=1, story_s=lambda: clock.now_s, began_s=10**9)
    clock.now_us = lambda: (clock.began_s + clock.now_s) * 10**6
    return clock


def test_outlet_retry_back_off_grows_to_five_minutes_and_resets_after_a_good_sale(clock):
    suspicions, waits_s = Suspicions(clock), []
    for attempt in range(6):
        if attempt == 5:
            suspicions.record_good_sale("a")
        for _ in range(3):  # The same failure is reported several times.
            suspicions.suspect("a", TroubleKind.START, "refused")
        waits_s.append(suspicions.get("a").retry_at_s - clock.now_s)
        clock.now_s += waits_s[-1]
    assert waits_s == [60, 120, 240, 300, 300, 60]


@pytest.mark.parametrize(
    ("after_s", "alert"),
    [pytest.param(59, "refused", marks=pytest.mark.alerts("charge-not-started")), (60, "")],
)
def test_failed_start_alert_clears_only_when_energy_flows_after_the_retry_delay(
    clock, after_s, alert
):
    suspicions = Suspicions(clock)
    suspicions.suspect("a", TroubleKind.START, "refused")
    clock.now_s += after_s
    suspicions.record_energy("a")
    assert str(suspicions.alert("a") or "") == alert


async def test_outlets_retry_delay_after_an_overload_survives_a_restart_until_it_is_cleared(clock):
    before, notes = Suspicions(clock), MemoryNotes()
    for _ in range(2):
        before.record_overload("a")
    before.test_now("a")
    await before.save(notes)

    clock.began_s += clock.now_s + 600
    clock.now_s, after = 0, Suspicions(clock)
    await after.restore(notes)
    assert after.get("a").retry_at_s == 3_000
    after.forget("a")
    await after.save(notes)
    assert (after.needs_rating("a"), await notes.notes("")) == (False, {})


def test_outlet_stopped_for_an_overload_is_retried_after_five_minutes_then_after_an_hour(clock):
    suspicions = Suspicions(clock)
    for wait_s in (300, 3_600):
        suspicions.record_overload("a")
        assert suspicions.get("a").retry_at_s == clock.now_s + wait_s
        clock.now_s += wait_s


@pytest.mark.parametrize(
    ("faults", "is_blocked"),
    [
        (["GroundFailure", "GroundFailure", "a fault", "GroundFailure"], False),
        (["GroundFailure", "", "background task failed"], False),
        (["evse_board_support/MREC2GroundFailure", "", "DC_RCD_TRIPPED"], True),
        (["GroundFailure", "", "a fault", "OverCurrentFailure", ""], True),
    ],
)
def test_second_separate_electrical_fault_with_the_same_car_blocks_further_charging(
    clock, faults, is_blocked
):
    suspicions = Suspicions(clock)
    for fault in faults:
        suspicions.record_status("a", fault, is_electrical=names_electrical_fault(fault))
    clock.now_s += 86_400
    assert (suspicions.awaiting_test("a") is TroubleKind.ELECTRICAL) is is_blocked
