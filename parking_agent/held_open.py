"""Holds barriers open on an operator's command, for example during a fire.

A driver can only open a barrier for a limited time, so that it closes by itself if the agent fails.
To stay open, the barrier is opened again each time before it would close, and at once if it may
have closed early, as it does when its relay reboots.
"""

import asyncio
import contextlib
from collections.abc import Mapping
from functools import partial

from structlog.typing import FilteringBoundLogger

from parking_agent.barrier_connections import UNANSWERED, error_of_call
from parking_agent.drivers import PULSE_S_MAX, GateDriver, outage_of
from parking_agent.drivers.contract import may_be_closed, reports_open
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.barriers import BARRIER_FAULT
from tangleway.runtime import Clock, end_tasks, run_until_first_done

REOPEN_INTERVAL_S = PULSE_S_MAX * 3 / 4
"""Interval at which the agent repeats the command to open a barrier that is held open. Each command
keeps it open for a third longer than this. This leaves time for several attempts if a relay does
not answer. [simulated s]"""

OPENING_TIMEOUT_S = 8.0
"""Time limit for opening a barrier that is held open, in case its device driver never returns.
[real s]"""

WATCH_INTERVAL_S = 0.5
"""Interval for checking that a barrier is still open, and for attempts to open it. [real s]"""

EARLY_CLOSINGS_MAX = 3
"""The number of pulses in a row that end early, at which a barrier is reported."""

CLOSES_AGAIN = "it closes although it is held open: go there, and check what else switches it"


class HeldOpen:
    """Holds barriers open. A barrier that does not answer does not affect the others.

    Args:
        clock: The clock for pauses.
        log: Logs when a barrier does not open, and when it works again.
    """

    def __init__(self, *, clock: Clock, log: FilteringBoundLogger) -> None:
        self._clock = clock
        self._log = log
        self._holding: dict[str, asyncio.Task[None]] = {}
        self._faults: dict[str, str | None] = {}
        """Each barrier's fault: empty if it is open, None before its first answer."""
        self._has_answer = asyncio.Event()

    @property
    def is_on(self) -> bool:
        """Whether barriers are held open."""
        return bool(self._holding)

    @property
    def faults(self) -> Faults:
        """The fault of each barrier that should be open but is not, by the barrier's name."""
        faults = {
            name: UNANSWERED if fault is None else fault for name, fault in self._faults.items()
        }
        return Faults({name: BARRIER_FAULT.quoting_any(fault) for name, fault in faults.items()})

    def begin(self, gates: Mapping[str, GateDriver]) -> None:
        """Open barriers and hold them open, in the background.

        Args:
            gates: The barriers by name.
        """
        for name, gate in gates.items():
            if name not in self._holding:
                self._faults[name] = None
                self._holding[name] = asyncio.create_task(self._keep_open(name, gate))

    async def first_answers(self, *, within_s: float) -> Faults:
        """Wait until each barrier has opened or failed; return the faults.

        Args:
            within_s: The longest wait. [real s]

        Returns:
            The fault of each barrier that is not open, by the barrier's name.
        """
        with contextlib.suppress(TimeoutError):
            async with self._clock.timeout(within_s):
                while None in self._faults.values():
                    self._has_answer.clear()
                    await self._has_answer.wait()
        return self.faults

    async def end(self) -> None:
        """Stop holding barriers open. Each barrier then closes by itself."""
        await end_tasks(*self._holding.values())
        self._holding.clear()
        self._faults.clear()

    async def _keep_open(self, name: str, gate: GateDriver) -> None:
        early_closings = 0
        while True:
            pulse = partial(gate.pulse_open, PULSE_S_MAX)
            if error := await error_of_call(pulse, clock=self._clock, within_s=OPENING_TIMEOUT_S):
                self._record(name, str(error))
                early_closings = 0
                await self._clock.sleep(WATCH_INTERVAL_S)
                continue
            self._record(name, CLOSES_AGAIN if early_closings >= EARLY_CLOSINGS_MAX else "")
            early_closings = 0 if await self._stays_open(gate) else early_closings + 1

    def _record(self, name: str, fault: str) -> None:
        if fault != (self._faults[name] or ""):
            log = self._log.error if fault else self._log.info
            log("a gate does not open" if fault else "a gate is open", gate=name, reason=fault)
        self._faults[name] = fault
        self._has_answer.set()

    async def _stays_open(self, gate: GateDriver) -> bool:
        """Wait until the next pulse is due; return False at once if the barrier may have closed."""
        has_closed = False

        async def watch() -> None:
            nonlocal has_closed
            while not has_closed:
                await self._clock.sleep(WATCH_INTERVAL_S)
                has_closed = may_be_closed(gate) or await _reports_closed(gate)

        await run_until_first_done(self._clock.sleep_story(REOPEN_INTERVAL_S), watch())
        return not has_closed


async def _reports_closed(gate: GateDriver) -> bool:
    with contextlib.suppress(Exception):  # A pilot's own driver may raise anything.
        return bool(outage_of(gate)) or await reports_open(gate) is False
    return False
