"""An agent's checks of what it depends on: node, broker, disk, debts and its public address."""

from collections.abc import Callable
from contextlib import suppress

from ledger_core import RefusedError, TanglewayError, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.alerts.kinds.network import NO_BROKER, NO_NODE, NO_SITES_BROKER, SELLER_UNREACHABLE
from tangleway.alerts.town_findings import TownFindings, unreachable_alert
from tangleway.basics.heartbeat import has_runner
from tangleway.runtime.disk_watch import DiskSample, disk_problem, saved_samples, unusable_disk
from tangleway.runtime.runtime import Runtime

CHECK_INTERVAL_S = 5.0

NODE_INTERVAL_US = 15 * US_PER_S
"""Interval between two questions to a healthy node. A frozen one keeps its connections. [µs]"""

NODE_TIMEOUT_S = 10.0

SAMPLES_INTERVAL_US = 600 * US_PER_S
"""Interval between two readings of the disk's samples, which get a new one only once a day. [µs]"""


class OwnChecks:
    """Keeps `Runtime.problems` up to date.

    Args:
        endpoint: Returns a seller's advertised address.
    """

    def __init__(self, runtime: Runtime, endpoint: Callable[[], str] | None = None) -> None:
        self._runtime = runtime
        self._endpoint = endpoint
        self._findings = TownFindings()
        self._answered_us: dict[str, int] = {}
        self._lacked_broker: dict[str, bool] = {}
        self._samples: list[DiskSample] = []
        self._samples_read_us = 0
        self._no_broker = NO_BROKER
        if endpoint and runtime.follower is not None and runtime.follower.node:
            runtime.discovery.follow_findings(self._take_findings)
        elif endpoint:  # A seller outside a town has no invitation.
            self._no_broker = NO_SITES_BROKER

    async def run(self) -> None:
        """Check until cancelled."""
        while True:
            await self.check()
            await self._runtime.clock.sleep(CHECK_INTERVAL_S)

    async def check(self) -> None:
        """Check everything that is due."""
        runtime = self._runtime
        runtime.faults.replace("debts", runtime.debts.overdue)
        self._take_findings(self._findings)

        if (folder := runtime.folder) is not None:
            unusable = None if has_runner() else unusable_disk(folder)  # A runner reports that.
            with suppress(OSError, TanglewayError):
                problem = unusable or disk_problem(folder, await self._disk_samples())
                runtime.faults.replace("disk", problem)
        for on in runtime.on_each_ledger:
            whose = "" if on is runtime else "own "
            self._check_broker(f"{whose}broker", on)
            await self._check_node(f"{whose}ledger", on)

    def record_answer(self) -> None:
        """Record that the node has just answered the agent, so that it need not be asked."""
        self._runtime.faults.replace("ledger")
        self._answered_us["ledger"] = self._runtime.clock.now_us()

    async def _disk_samples(self) -> list[DiskSample]:
        now_us = self._runtime.clock.now_us()
        if abs(now_us - self._samples_read_us) >= SAMPLES_INTERVAL_US:
            self._samples = await saved_samples(self._runtime.journal)
            self._samples_read_us = now_us
        return self._samples

    def _check_broker(self, about: str, on: Runtime) -> None:
        """Report a broker that is missing at two checks, so that a start is no fault."""
        is_missing = not on.discovery.has_broker
        was_missing = self._lacked_broker.get(about)
        problem = self._no_broker() if is_missing and was_missing else None
        self._runtime.faults.replace(about, problem)
        self._lacked_broker[about] = is_missing

    async def _check_node(self, about: str, on: Runtime) -> None:
        if abs(on.clock.now_us() - self._answered_us.get(about, 0)) < NODE_INTERVAL_US:
            return
        try:
            with suppress(RefusedError):
                async with on.clock.timeout(NODE_TIMEOUT_S):
                    await on.ledger.tips()
        except (UnavailableError, TimeoutError):
            self._runtime.faults.replace(about, NO_NODE())
        else:
            self._runtime.faults.replace(about)
            self._answered_us[about] = on.clock.now_us()

    def _take_findings(self, findings: TownFindings) -> None:
        """Adopt only the finding about the present address, and never a stranger's words."""
        if self._endpoint is None:
            return
        self._findings = findings
        own = unreachable_alert("", self._endpoint())
        alerts = findings.alerts if findings.is_current(self._runtime.clock.now_us()) else ()
        is_named = any(each.problem == own.problem for each in alerts)
        problem = SELLER_UNREACHABLE(endpoint=self._endpoint()) if is_named else None
        self._runtime.faults.replace(own.about, problem)
