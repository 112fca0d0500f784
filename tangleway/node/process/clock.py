"""The ledger's clock: the machine's time, checked against a second clock.

If a node's clock were an hour ahead, even briefly, all holds of that hour would end, and then all
records would be refused until the hour is over. So the time of day is never used alone. It is
compared with a clock that cannot be set and that continues while the machine is suspended. If the
two differ, the ledger temporarily uses the second clock. If the time of day stays wrong, the node
ends. The latest values of both clocks are saved with the data, so that a restart does not hide the
error.

The second clock only shows jumps. It cannot show that the time of day was wrong from the start, so
the time must also be *confirmed*: by the saved values (`ClockNote`), the validators, a time server
or the operator. After a long time without records, the ledger waits for that (`LongGap`).
"""

import asyncio
import ctypes
import time
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any, TypeVar

import structlog

from ledger_core import CLOCK_SKEW_MAX_US
from ledger_core.units import US_PER_S
from tangleway.basics.commands import command_line
from tangleway.node.boot import boot_id
from tangleway.node.errors import LogWriteError, WrongClockError

STEP_MAX_US = 10 * US_PER_S
"""Largest accepted difference between the time of day and the machine's other clock, which cannot
be set. The corrections of a time server are smaller, and payments tolerate a minute. [µs]"""

ANCHOR_US = 100 * US_PER_S
"""How long one comparison of the time of day with the machine's other clock lasts. Then it starts
again from zero, so that slow drift does not add up to a step. [µs]"""

PATIENCE_US = 60 * US_PER_S
"""How long correcting a wrong clock may take before the node ends. [µs]"""

LOOK_EVERY_S = 1.0
"""Interval for checking whether a wrong clock was corrected. [s]"""

# Files in a data directory: that of the `ClockNote`, and one that exists while `LongGap` waits.
NOTE_FILE = "clock"
CLOCK_WARNING_FILE = "clock.unsure"

_Result = TypeVar("_Result")

UPTIME = Path("/proc/uptime")
"""The file in which Linux shows the seconds since the machine's start, including suspended time."""


def now_us() -> int:
    """Return the time of day. [µs since 1970]"""
    return time.time_ns() // 1_000


def uptime_us() -> int:
    """Return the time since the machine's start, or since another fixed point in time. [µs]"""
    try:
        return round(float(UPTIME.read_text("ascii").split()[0]) * US_PER_S)
    except (OSError, ValueError, IndexError):
        return time.monotonic_ns() // 1_000


_TIMEX_SIZE = 512
"""Size of the buffer for the kernel's `struct timex`, which is smaller. [bytes]"""

_TIME_ERROR = 5
"""The result of `adjtimex` if the clock is not synchronised."""


def is_synchronised() -> bool:
    """Return whether the system's clock is synchronised with a time server."""
    adjtimex = getattr(ctypes.CDLL(None), "adjtimex", None)
    # Zeros ask for the state and change nothing.
    return adjtimex is not None and 0 <= adjtimex(ctypes.create_string_buffer(_TIMEX_SIZE)) < (
        _TIME_ERROR
    )


def _boottime_us() -> int:
    """Return the time since the machine's start, faster than `uptime_us`. [µs]"""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000


def _choose_uptime_clock() -> Callable[[], int]:
    """Return `_boottime_us` if it agrees with `uptime_us`, otherwise the slower `uptime_us`."""
    if hasattr(time, "CLOCK_BOOTTIME") and abs(_boottime_us() - uptime_us()) < US_PER_S:
        return _boottime_us
    return uptime_us


class LedgerClock:
    """The clock from which a node takes the ledger's time.

    Args:
        wall: Returns the time of day, which can be set by anybody. [µs]
        steady: Returns the time of a clock that cannot be set; None for the machine's. [µs]
        note: The values of both clocks, saved by the last run.
        is_confirmed: Whether to trust the time of day, even if no saved values confirm it.

    Raises:
        WrongClockError: The time of day was changed since the last run.
    """

    def __init__(
        self,
        wall: Callable[[], int] = now_us,
        steady: Callable[[], int] | None = None,
        *,
        note: "ClockNote | None" = None,
        is_confirmed: bool = True,
    ) -> None:
        is_noted_time_right = note is not None and note.check(wall())
        self.is_confirmed = is_confirmed or is_noted_time_right
        """Whether the time was confirmed in this run; other objects set this. A later jump does not
        reset it, because `now_us` ignores the jump."""
        self._note = note
        self._wall = wall
        self._steady = steady or _choose_uptime_clock()
        self._anchor = (wall(), self._steady())
        """Both clocks at a moment when they agreed; the expected time counts from there. [µs]"""
        self._saved_anchor: tuple[int, int] | None = None
        self._wrong_since_us: int | None = None

    def now_us(self) -> int:
        """Return the ledger's time. [µs since 1970]"""
        wall_us = self._wall()
        steady_us = self._steady()
        anchor_wall_us, anchor_steady_us = self._anchor
        expected_us = anchor_wall_us + steady_us - anchor_steady_us
        if abs(wall_us - expected_us) > STEP_MAX_US:
            if self._wrong_since_us is None:
                self._wrong_since_us = steady_us
                structlog.get_logger().critical(
                    "clock", message=_describe_jump(wall_us - expected_us) + " Set the clock right."
                )
            return expected_us
        self._wrong_since_us = None
        if steady_us - anchor_steady_us > ANCHOR_US:
            self._anchor = (wall_us, steady_us)
        return wall_us

    def has_jumped(self) -> bool:
        """Return whether the time of day was set, so that it is not the ledger's time."""
        self.now_us()
        return self._wrong_since_us is not None

    def is_sure(self) -> bool:
        """Return `is_confirmed`, for callers that need a function."""
        return self.is_confirmed

    def check(self) -> None:
        """Check that a wrong clock was corrected, and save a confirmed time; call this each second.

        Raises:
            WrongClockError: The clock is still wrong. End the process, before the wrong time does
                any harm.
        """
        self.now_us()
        since_us = self._wrong_since_us
        if since_us is not None and self._steady() - since_us > PATIENCE_US:
            anchor_wall_us, anchor_steady_us = self._anchor
            ahead_us = self._wall() - (anchor_wall_us + self._steady() - anchor_steady_us)
            raise WrongClockError(
                f"{_describe_jump(ahead_us)} Set the clock, then start the node again."
            )
        if self.is_confirmed and self._note is not None and self._saved_anchor != self._anchor:
            # Saving once for each anchor is enough: the expected time follows from it.
            self._note.save(self)
            self._saved_anchor = self._anchor

    async def watch(self, work: Coroutine[Any, Any, _Result]) -> _Result:
        """Run a task, and end it if the clock is wrong and stays wrong.

        Args:
            work: The task, which uses this clock.

        Raises:
            WrongClockError: See `check`.
        """
        doing = asyncio.ensure_future(work)
        try:
            while not (await asyncio.wait({doing}, timeout=LOOK_EVERY_S))[0]:
                self.check()
            return doing.result()
        finally:
            doing.cancel()
            await asyncio.gather(doing, return_exceptions=True)


class ClockNote:
    """The time of day and the time since the machine's start, saved for the node's next start.

    Args:
        steady: Returns the time since the machine's start. [µs]
        boot: Returns the id of this start of the machine.
        synchronised: Returns whether the system synchronises its clock.
    """

    def __init__(
        self,
        file: Path,
        *,
        steady: Callable[[], int] = uptime_us,
        boot: Callable[[], str] = boot_id,
        synchronised: Callable[[], bool] = is_synchronised,
    ) -> None:
        self._file = file
        self._steady = steady
        self._boot = boot
        self._synchronised = synchronised

    def save(self, clock: LedgerClock) -> None:
        """Save the ledger's time. Write errors are ignored: the log reports a full disk."""
        try:
            self._file.write_text(f"{self._boot()} {self._steady()} {clock.now_us()}\n", "ascii")
        except OSError:
            return

    def check(self, wall_us: int) -> bool:
        """Compare the time of day with the time expected from the values that were saved last.

        A difference is an error only if no time server sets the clock. With a time server, the
        saved values may be wrong: a machine whose clock has no battery starts with an old time, and
        the last run may have saved it.

        Args:
            wall_us: The current time of day. [µs since 1970]

        Returns:
            Whether the saved values confirm the time of day; False if none are usable.

        Raises:
            WrongClockError: The time of day was changed while no node was running here.
        """
        try:
            boot, saved_steady_us, saved_wall_us = self._file.read_text("ascii").split()
            expected_us = int(saved_wall_us) + self._steady() - int(saved_steady_us)
        except (OSError, ValueError):
            return False
        if boot != self._boot() or not boot:
            return False  # The second clock begins again at each start of the machine.
        # The limit is above STEP_MAX_US: the clocks of machines that are paused for copying are
        # corrected afterwards, by a few seconds.
        if abs(wall_us - expected_us) > CLOCK_SKEW_MAX_US:
            if self._synchronised():
                return False
            raise WrongClockError(
                f"{_describe_jump(wall_us - expected_us)} Set the clock; if it is correct already,"
                f" run {_confirm_command(self._file.parent)}, and start again."
            )
        return True


LONG_GAP_US = 86_400 * US_PER_S
"""If no records arrive for this long, the ledger only continues after its clock was confirmed. The
time is longer than a night without payments. It is shorter than the duration of the holds that
would make an attack on the clock profitable. [µs]"""


class LongGap:
    """Checks whether the ledger may continue after a long time without records.

    Until the clock is confirmed, it may not: a clock that is wrong by days would end all holds, and
    the ledger's time never goes back.

    Args:
        ledger_us: The ledger's time for its last record. [µs]
        has_validators: Whether validators can confirm the clock.
        file: Exists during the wait; `confirm_clock` deletes it.
        synchronised: Returns whether the system synchronises its clock.

    Raises:
        LogWriteError: The file cannot be written.
    """

    def __init__(
        self,
        clock: LedgerClock,
        *,
        ledger_us: int,
        has_validators: bool,
        file: Path,
        synchronised: Callable[[], bool] = is_synchronised,
    ) -> None:
        self._clock = clock
        self._file = file
        self._is_synchronised: Callable[[], bool] = lambda: not has_validators and synchronised()
        self._is_doubted = not clock.is_confirmed and clock.now_us() - ledger_us > LONG_GAP_US
        if self._is_doubted and self._is_synchronised():
            self.confirm()
        if self._is_doubted:
            self._create_warning_file()
            structlog.get_logger().critical("clock", message=clock_warning(file.parent))
        else:
            file.unlink(missing_ok=True)  # An earlier run may have ended while it waited.

    def _create_warning_file(self) -> None:
        try:
            self._file.touch()
        except OSError as error:
            raise LogWriteError(
                f"{self._file} cannot be written ({error.strerror}): free some space, then start"
                " again."
            ) from error

    def confirm(self) -> None:
        """Mark the clock as trusted."""
        self._clock.is_confirmed = True
        self._is_doubted = False
        self._file.unlink(missing_ok=True)

    def is_over(self) -> bool:
        """Return whether the ledger may continue."""
        if not self._is_doubted:
            return True
        is_right = self._clock.is_confirmed or not self._file.exists() or self._is_synchronised()
        if is_right and not self._clock.has_jumped():
            self.confirm()
        return not self._is_doubted

    def check(self) -> None:
        """Ask again whether the clock is confirmed; call this each second.

        Raises:
            WrongClockError: The clock was set during the wait, for example by a time server. The
                node has begun with the wrong time, so it must begin again.
        """
        if not self.is_over() and self._clock.has_jumped():
            raise WrongClockError("This machine's clock has been set: start the node again.")


def clock_warning(directory: Path) -> str:
    """Return what to tell the operator while the node of a data directory waits; otherwise ""."""
    if not (directory / CLOCK_WARNING_FILE).exists():
        return ""
    return (
        "after more than a day without payments, the ledger waits until this machine's clock is"
        f" confirmed: it shows {local_time_text()}; if that is right, run"
        f" {_confirm_command(directory)}, otherwise set the clock"
    )


def confirm_clock(directory: Path) -> None:
    """Tell a data directory's node that the time is right. This holds until the next reboot."""
    ClockNote(directory / NOTE_FILE).save(LedgerClock())
    (directory / CLOCK_WARNING_FILE).unlink(missing_ok=True)


def local_time_text() -> str:
    """Return this machine's date and time, for a person to check."""
    return time.strftime("%A, %Y-%m-%d %H:%M %Z", time.localtime(time.time()))


def _confirm_command(directory: Path) -> str:
    return f"`{command_line('ledger', 'confirm-clock', directory.absolute())}`"


def check_time(ledger_us: int, *, now_us: int) -> None:
    """Check that a ledger's last record is not in the future.

    Args:
        ledger_us: The ledger's time for its last record. [µs]
        now_us: The time of day. [µs]

    Raises:
        WrongClockError: The record is later than the time of day by more than payments allow.
    """
    ahead_us = ledger_us - now_us
    if ahead_us > CLOCK_SKEW_MAX_US:
        raise WrongClockError(
            f"This machine's clock is {ahead_us / US_PER_S:,.0f} s behind the ledger's last"
            " transaction: set the clock. If it is right, the ledger has transactions from the"
            " future: see the manual on importing a ledger."
        )


def _describe_jump(ahead_us: int) -> str:
    """Return a sentence that says how far the clock has jumped, and in which direction."""
    direction = "ahead" if ahead_us > 0 else "back"
    seconds = abs(ahead_us) / US_PER_S
    or_paused = ", or the machine was paused, as virtual machines are" if ahead_us > 0 else ""
    jump = f"was set {direction} by {seconds:,.0f} s since the node's last check"
    return f"This machine's clock {jump}{or_paused}."
