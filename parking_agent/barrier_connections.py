"""Connects to barriers, and keeps trying while one is offline or faulty.

After a power cut, a relay may start later than the agent, and a new one may be set up wrongly.
Neither keeps the other lanes, or the rest of a site, from opening.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from ledger_core import TanglewayError
from parking_agent.drivers import GateDriver, outage_of, trouble_of
from tangleway.alerts.free_text import cause_and_remedy
from tangleway.alerts.kinds.barriers import BARRIER_FAULT
from tangleway.alerts.problem import Problem
from tangleway.runtime import Clock, DevicePorts, DriverError, DriverSilentError, end_tasks

RETRY_DELAY_S = 2.0
"""Interval between attempts to reach or open a gate that does not work. [real s]"""

START_WAIT_S = 10.0
"""How long a start waits for the first answers of its barriers. [real s]"""

CONNECT_TIMEOUT_S = 60.0
"""Time limit for one attempt to connect, in case a driver never returns. [real s]"""

UNANSWERED = "it has not answered yet"
"""The fault of a barrier that has neither answered nor failed so far."""


async def error_of_call(
    call: Callable[[], Awaitable[object]], *, clock: Clock, within_s: float
) -> TanglewayError | None:
    """Call a driver, and return why that has failed; None if it has succeeded."""
    try:
        async with clock.timeout(within_s):
            await call()
    except TimeoutError:
        return DriverSilentError("its driver does not answer")
    except OSError as error:
        return DriverSilentError(str(error) or repr(error))
    except TanglewayError as error:
        return error if str(error) else DriverError(repr(error))
    except Exception as error:  # noqa: BLE001  (a pilot's own driver may raise anything)
        return DriverError(f"its driver has failed: {error!r}")
    return None


class BarrierConnections:
    """The connections to a site's barriers.

    Args:
        ports: The agent's connections, journal and clock for its drivers.
    """

    def __init__(self, ports: DevicePorts) -> None:
        self._ports = ports
        self._faults: dict[GateDriver, str] = {}
        """Each barrier's fault after its first attempt; empty if it is connected."""
        self._connecting: dict[GateDriver, asyncio.Task[None]] = {}
        self._has_answer = asyncio.Event()
        self.lanes: set[GateDriver] = set()
        """The barriers that are one of several lanes. Their faults have their own log event."""

    async def open(self, *gates: GateDriver) -> None:
        """Try each barrier once; those that fail are retried in the background."""
        for gate in gates:
            if gate not in self._connecting:
                self._connecting[gate] = asyncio.create_task(self._keep_connecting(gate))
        with contextlib.suppress(TimeoutError):
            async with self._ports.clock.timeout(START_WAIT_S):
                while any(gate not in self._faults for gate in gates):
                    self._has_answer.clear()
                    await self._has_answer.wait()
        for gate in gates:
            self._faults.setdefault(gate, UNANSWERED)

    def fault(self, gate: GateDriver) -> str:
        """Return why a barrier is not connected, and what to do; empty if it is connected."""
        return self._faults.get(gate, "")

    def trouble(self, gate: GateDriver) -> Problem | None:
        """Return a barrier's most urgent problem, if it has one."""
        return BARRIER_FAULT.quoting_any(self.fault(gate) or trouble_of(gate))

    def outage(self, gate: GateDriver) -> str:
        """Return why a barrier cannot open now, without the remedy; empty if it can."""
        fault = self.fault(gate)
        return cause_and_remedy(fault)[0] if fault else outage_of(gate)

    async def close(self) -> None:
        """Stop all attempts to connect."""
        await end_tasks(*self._connecting.values())
        self._connecting.clear()
        self._faults.clear()

    async def _keep_connecting(self, gate: GateDriver) -> None:
        clock = self._ports.clock
        while True:
            error = await error_of_call(gate.open, clock=clock, within_s=CONNECT_TIMEOUT_S)
            fault = str(error or "")
            is_news = fault != self.fault(gate)
            if is_news and isinstance(error, DriverSilentError):
                self._ports.log.warning("a gate is offline; reconnecting", reason=fault)
            elif is_news and fault and gate in self.lanes:
                self._ports.log.error("a lane is out of order", reason=fault)
            elif is_news and fault:
                self._ports.log.warning("a gate does not work", reason=fault)
            self._faults[gate] = fault
            self._has_answer.set()
            if not fault:
                return
            await clock.sleep(RETRY_DELAY_S)
