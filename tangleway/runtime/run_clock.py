"""The clock of a scenario with real processes, which stands still until all agents are ready.

The runner writes `clock.json` into the run's folder twice: before the first agent starts, and when
the last one is ready. An agent that starts later finds the clock running.
"""

from pathlib import Path

import msgspec

from ledger_core import InputError
from ledger_core.units import US_PER_S
from tangleway.basics.private_files import write_private
from tangleway.runtime.clock import SystemClock
from tangleway.runtime.settings import ClockSettings

CLOCK_FILE = "clock.json"

POLL_INTERVAL_S = 0.1
"""How often a waiting agent reads the file. [real s]"""


class ClockStart(msgspec.Struct, frozen=True, kw_only=True):
    """The content of the clock's file."""

    waits_at_s: float
    """The time that the clock shows until it starts. [simulated s]"""
    epoch_us: int = 0
    """The real time of the scenario's first midnight; 0 until it is known. [µs since 1970]"""

    def save(self, folder: Path) -> None:
        """Write the file into a run's folder."""
        write_private(folder / CLOCK_FILE, msgspec.json.encode(self))


def read_clock_start(folder: Path) -> ClockStart:
    """Return the content of the clock's file in a run's folder.

    Raises:
        InputError: The file is missing or damaged.
    """
    path = folder / CLOCK_FILE
    try:
        return msgspec.json.decode(path.read_bytes(), type=ClockStart)
    except (OSError, ValueError) as error:
        raise InputError(
            f"the run's clock cannot be read from {path} ({error}): delete run_folder in [clock] to"
            " start this agent without its run"
        ) from error


class RunClock(SystemClock):
    """The clock of one agent of a run. It stands still until `wait_for_start` has returned."""

    def __init__(self, settings: ClockSettings) -> None:
        super().__init__(speed=settings.speed)
        self._folder = Path(settings.run_folder)
        self._start = read_clock_start(self._folder)
        self.start_listeners = []
        if self._wait_s() <= 0:
            self._begin()

    def story_s(self) -> float:
        """Return simulated time, which never decreases. [simulated s]"""
        if self.start_listeners is not None:
            return self._start.waits_at_s
        return max(self._start.waits_at_s, super().story_s())

    async def wait_for_start(self) -> None:
        """Return when the clock runs."""
        while (wait_s := self._wait_s()) > 0:
            await self.sleep(wait_s)
            self._start = read_clock_start(self._folder)
        self._begin()

    def _wait_s(self) -> float:
        start = self._start
        if not start.epoch_us:
            return POLL_INTERVAL_S
        return start.waits_at_s / self.speed - (self.now_us() - start.epoch_us) / US_PER_S

    def _begin(self) -> None:
        if (listeners := self.start_listeners) is not None:
            self._set_epoch(self._start.epoch_us)
            self.start_listeners = None
            for listener in listeners:
                listener()


def new_system_clock(settings: ClockSettings) -> SystemClock:
    """Return the clock that an agent's settings describe.

    Raises:
        InputError: They name a run whose clock cannot be read.
    """
    if settings.run_folder:
        return RunClock(settings)
    return SystemClock(speed=settings.speed, epoch_us=settings.epoch_us)
