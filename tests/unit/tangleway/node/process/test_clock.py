"""The ledger's clock: no step of the machine's clock moves it, and none is taken for right."""

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest

from tangleway.node.errors import WrongClockError
from tangleway.node.process import (
    ClockNote,
    LedgerClock,
    LongGap,
    check_time,
    clock_warning,
    confirm_clock,
    now_us,
)
from tangleway.node.process.clock import LONG_GAP_US, is_synchronised

SECOND_US = 1_000_000
HOUR_S = 3_600


class Machine:
    """A machine with a clock that anybody may set, and one that nobody can."""

    def __init__(self) -> None:
        self.wall_us = 1_800_000_000 * SECOND_US
        self.steady_us = 77 * SECOND_US
        self.clock = LedgerClock(lambda: self.wall_us, lambda: self.steady_us)

    def live(self, seconds: float) -> None:
        """Let time pass."""
        self.wall_us += round(seconds * SECOND_US)
        self.steady_us += round(seconds * SECOND_US)


@pytest.mark.parametrize("step_s", [HOUR_S, -HOUR_S, 400 * 86_400, -400 * 86_400])
def test_clock_jump_is_ignored_for_a_minute_and_then_raises(step_s: int) -> None:
    machine = Machine()
    right_us = machine.wall_us
    machine.wall_us += step_s * SECOND_US
    machine.clock.check()
    machine.live(50)
    assert machine.clock.now_us() == right_us + 50 * SECOND_US
    machine.live(11)
    way = "ahead" if step_s > 0 else "back"
    with pytest.raises(WrongClockError, match=rf"was set {way} by {abs(step_s):,} s.*Set the cl"):
        machine.clock.check()


@pytest.mark.heavy
async def test_running_task_is_aborted_if_a_system_clock_jump_lasts_over_a_minute() -> None:
    """A task that ends by itself returns its result."""
    machine = Machine()

    async def step() -> str:
        machine.wall_us += HOUR_S * SECOND_US
        machine.clock.now_us()
        machine.live(61)
        await asyncio.Event().wait()
        return "never"

    async def read() -> str:
        return "done"

    assert await machine.clock.watch(read()) == "done"
    with pytest.raises(WrongClockError, match="was set ahead by 3,600 s"):
        await machine.clock.watch(step())


def test_system_clock_is_trusted_again_after_a_brief_jump() -> None:
    machine = Machine()
    machine.wall_us += HOUR_S * SECOND_US
    assert machine.clock.now_us() < machine.wall_us
    machine.wall_us -= HOUR_S * SECOND_US
    machine.live(200)
    machine.clock.check()
    assert machine.clock.now_us() == machine.wall_us


def test_system_suspend_is_not_mistaken_for_a_clock_jump() -> None:
    """Both clocks count on while the machine sleeps."""
    machine = Machine()
    machine.live(9 * HOUR_S)
    machine.clock.check()
    assert machine.clock.now_us() == machine.wall_us


def test_gradual_clock_correction_is_followed() -> None:
    machine = Machine()
    for _ in range(300):
        machine.live(1)
        machine.wall_us += SECOND_US // 20
        assert machine.clock.now_us() == machine.wall_us


@pytest.mark.parametrize("step_s", [HOUR_S, -HOUR_S])
def test_clock_change_between_two_starts_is_detected(tmp_path: Path, step_s: int) -> None:
    note = ClockNote(tmp_path / "clock", synchronised=lambda: False)
    note.check(now_us())
    note.save(LedgerClock())
    note.check(now_us())
    with pytest.raises(WrongClockError, match=r"it is correct already, run .*confirm-clock"):
        note.check(now_us() + step_s * SECOND_US)


@pytest.mark.parametrize("step_s", [HOUR_S, -HOUR_S])
def test_clock_jump_by_a_time_server_is_no_error_but_leaves_the_clock_untrusted(
    tmp_path: Path, step_s: int
) -> None:
    """The machine had started with an old time."""
    note = ClockNote(tmp_path / "clock", synchronised=lambda: True)
    note.save(LedgerClock())
    assert note.check(now_us())
    assert not note.check(now_us() + step_s * SECOND_US)


def test_saved_clock_state_from_another_boot_or_truncated_is_ignored(tmp_path: Path) -> None:
    for content in ("another-boot 5 7\n", "cut", ""):
        (tmp_path / "clock").write_text(content)
        ClockNote(tmp_path / "clock").check(now_us())


def test_clock_over_a_minute_behind_the_last_transaction_is_refused() -> None:
    """Payments tolerate a minute of clock skew."""
    check_time(60 * SECOND_US, now_us=0)
    with pytest.raises(
        WrongClockError, match="clock is 3,600 s behind the ledger's last transaction"
    ):
        check_time(HOUR_S * SECOND_US, now_us=0)


@pytest.mark.parametrize(
    ("gap_us", "has_validators", "is_synchronised", "goes_on"),
    [
        (LONG_GAP_US - 1, False, False, True),
        (LONG_GAP_US + 1, False, False, False),
        (LONG_GAP_US + 1, False, True, True),
        (LONG_GAP_US + 1, True, True, False),
    ],
)
def test_clock_must_be_confirmed_after_days_of_downtime(
    tmp_path: Path, *, gap_us: int, has_validators: bool, is_synchronised: bool, goes_on: bool
) -> None:
    """Validators confirm it, or else the system; without both, the operator deletes a file."""
    clock = LedgerClock(lambda: gap_us, lambda: 0, is_confirmed=False)
    file = tmp_path / "clock.unsure"
    gap = LongGap(
        clock,
        ledger_us=0,
        has_validators=has_validators,
        file=file,
        synchronised=lambda: is_synchronised,
    )
    assert gap.is_over() == goes_on
    if not goes_on:
        file.unlink()
        assert gap.is_over()
        assert clock.is_confirmed


def test_clock_synchronisation_query_returns_a_boolean() -> None:
    assert is_synchronised() in (True, False)


def gap_on(machine, folder):
    clock = LedgerClock(lambda: machine.now_us, lambda: 0, is_confirmed=False)
    file, synchronised = folder / "clock.unsure", lambda: machine.is_synchronised
    return LongGap(clock, ledger_us=0, has_validators=False, file=file, synchronised=synchronised)


def test_late_time_synchronisation_ends_the_wait_for_clock_confirmation(tmp_path):
    machine = SimpleNamespace(now_us=2 * LONG_GAP_US, is_synchronised=False)
    gap = gap_on(machine, tmp_path)
    gap.check()
    assert f"confirm-clock {tmp_path}" in clock_warning(tmp_path)

    machine.is_synchronised = True
    gap.check()

    assert not clock_warning(tmp_path)
    assert gap.is_over()


def test_clock_corrected_by_a_time_server_is_confirmed_only_after_a_restart(tmp_path):
    machine = SimpleNamespace(now_us=900 * LONG_GAP_US, is_synchronised=False)
    gap = gap_on(machine, tmp_path)

    machine.now_us, machine.is_synchronised = 1, True

    assert not gap.is_over()
    with pytest.raises(WrongClockError, match="has been set"):
        gap.check()
    assert gap_on(machine, tmp_path).is_over()
    assert not clock_warning(tmp_path)


@pytest.mark.skipif(not Path("/proc/uptime").exists(), reason="only Linux numbers its starts")
def test_the_clock_can_be_confirmed_before_the_start(tmp_path):
    confirm_clock(tmp_path)

    assert LedgerClock(note=ClockNote(tmp_path / "clock"), is_confirmed=False).is_confirmed
