"""Carries out the changes of a run with real processes, from its file or from a dashboard."""

import asyncio
import math
import time
from bisect import insort
from collections.abc import Coroutine
from contextlib import suppress
from operator import attrgetter

from ledger_core import UnavailableError
from ledger_core.units import NS_PER_US, US_PER_S
from scenarios.run.cast import Cast
from scenarios.run.change_rules import (
    FUNDING_RETRY_S,
    Treasury,
    are_holds_outlasted,
    time_limit_after,
)
from scenarios.run.events import ChangeBegan, ChangeFailed, ProcessFaultInjected, Reporter
from scenarios.run.supervisor import Supervisor
from scenarios.schema.change_checks import seller_change
from scenarios.schema.change_table import ChangeTable
from scenarios.schema.document import NETWORK_SLACK_S
from scenarios.schema.node_names import NODE
from scenarios.schema.roster import Agent
from tangleway.basics.python_versions import time_limit
from tangleway.node import LedgerClient
from tangleway.runtime.change_inbox import send_change
from tangleway.supervision.child import Part
from tangleway.supervision.errors import ProcessFailedError

POLL_INTERVAL_S = 0.1
"""How often a failure checks its process, and the end of the run checks for new cars. [real s]"""

RETURN_TIMEOUT_S = 30.0
"""How long the end of a run waits for a failed process to start again. [real s]"""

_TIME = attrgetter("at_s")


class LiveChanges:
    """The changes of one run, whose clock has started.

    Args:
        report: Receives an event for each change.
        client: The node's client, for the funds of added cars.
    """

    def __init__(
        self, cast: Cast, supervisor: Supervisor, report: Reporter, *, client: LedgerClient
    ) -> None:
        self._cast = cast
        self._supervisor = supervisor
        self._report = report
        self._client = client
        self._treasury = Treasury(cast)
        self._coming: list[ChangeTable] = []
        self._was_planned = asyncio.Event()
        self._running: dict[asyncio.Task[None], ChangeTable] = {}
        self._cars = list(cast.vehicles)
        self._begun = 0

        self.is_open = True
        """Whether further changes may be planned."""
        self.time_limit_s = cast.scenario.time_limit_s
        """The run's time limit, which changes extend. [real s]"""
        self.absent: set[str] = set()
        """The sellers whose holds may have expired during a failure."""
        for change in cast.scenario.change:
            self.plan(change)

    @property
    def now_s(self) -> float:
        """The time since the scenario's beginning; negative before it. [simulated s]"""
        scenario = self._cast.scenario
        return (_now_us() - self._cast.epoch_us) / US_PER_S * scenario.speed - scenario.begins_s

    def plan(self, change: ChangeTable) -> None:
        """Add a checked change, after all others of its time."""
        scenario = self._cast.scenario
        begins_s = change.at_s / scenario.speed + NETWORK_SLACK_S
        self.time_limit_s = max(self.time_limit_s, begins_s, time_limit_after(change, scenario))
        insort(self._coming, change, key=_TIME)
        self._was_planned.set()

    async def run(self) -> None:
        """Begin each change at its time, until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                change = await self._next_change()
                if (work := self._begin(change)) is not None:
                    task = group.create_task(work)
                    self._running[task] = change
                    task.add_done_callback(self._running.pop)

    async def finished(self) -> None:
        """Wait until all cars are done, and no change is left that could matter to a car."""
        while True:
            count = len(self._cars)
            await self._supervisor.finished(self._cars[:count])
            are_cars_joining = any(change.add for change in self._running.values())
            if not (self._coming or are_cars_joining or count < len(self._cars)):
                self.is_open = False
                return
            await asyncio.sleep(POLL_INTERVAL_S)

    async def close(self) -> None:
        """Allow no further change, and bring the failed processes back for the final checks."""
        self.is_open = False
        self._coming.clear()
        for task, change in self._running.items():
            if change.add is not None:  # The time limit was reached before it had its funds.
                task.cancel()
        if self._running:
            await asyncio.wait(self._running)

    async def _next_change(self) -> ChangeTable:
        while True:
            due_s = self._coming[0].at_s if self._coming else math.inf
            wait_s = (due_s - self.now_s) / self._cast.scenario.speed
            if wait_s <= 0:
                return self._coming.pop(0)
            self._was_planned.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(wait_s if self._coming else None):
                    await self._was_planned.wait()

    def _begin(self, change: ChangeTable) -> Coroutine[None, None, None] | None:
        """Begin a change, and return the rest of its work."""
        cast = self._cast
        cars = cast.add_cars(change)
        self._begun += 1
        try:
            cast.write_files(cars, cast.epoch_us)
            if change.set is not None:
                send_change(cast.folder / change.set, seller_change(change), number=self._begun)
        except OSError as error:
            self._report(ChangeFailed(change, f"its files cannot be written ({error.strerror})"))
            return None

        self._report(ChangeBegan(change, cast.scenario))
        if change.fail is not None:
            return self._fail(change.fail, (change.for_s or 0) / cast.scenario.speed)
        return self._fund_and_start(cars, change) if cars else None

    async def _fund_and_start(self, cars: tuple[Agent, ...], change: ChangeTable) -> None:
        await self._treasury.fund(cars, self._client, balance=self._balance, now_us=_now_us)
        names = {car.name for car in cars}
        parts = [part for part in self._cast.vehicles if names.issuperset(part.agents)]
        await asyncio.gather(*(self._start(part, change) for part in parts))

    async def _start(self, part: Part, change: ChangeTable) -> None:
        """Start the process of added cars, which is only possible while the node is online."""
        while True:
            try:
                await self._supervisor.add(part)
            except ProcessFailedError as error:
                if error.code == UnavailableError.exit_code:
                    await asyncio.sleep(FUNDING_RETRY_S)
                    continue
                self._report(ChangeFailed(change, str(error)))
            else:
                self._cars.append(part)
            return

    async def _balance(self, public_key: bytes) -> int:
        while True:
            with suppress(UnavailableError):
                return (await self._client.account(public_key)).balance
            await asyncio.sleep(FUNDING_RETRY_S)

    async def _fail(self, name: str, lasts_s: float) -> None:
        cast = self._cast
        supervisor = self._supervisor
        ends_s = time.monotonic() + lasts_s
        others = [part for part in (*cast.validators, *cast.sellers) if name in part.agents]
        parts = cast.nodes if name == NODE else others

        async def is_over() -> bool:
            await asyncio.sleep(POLL_INTERVAL_S)
            return not self.is_open or time.monotonic() >= ends_s

        # If something else has stopped the target, the failure takes over when that has ended.
        while (target := supervisor.serving(parts)) is None:
            if await is_over():
                return
        left_s = ends_s - time.monotonic()
        self.absent.update(
            agent.name
            for agent in cast.agents
            if not agent.kind.ends_by_itself
            and are_holds_outlasted(agent, name, lasts_s=left_s, outage_s=cast.longest_outage_s)
        )
        self._report(ProcessFaultInjected(target.name, left_s))
        supervisor.strike(target.name, left_s)

        while not await is_over():
            pass
        if time.monotonic() < ends_s:
            supervisor.end_outage(target.name)
        with suppress(TimeoutError):
            async with time_limit(RETURN_TIMEOUT_S):
                while supervisor.serving(parts) is None:  # noqa: ASYNC110 (no event)
                    await asyncio.sleep(POLL_INTERVAL_S)


def _now_us() -> int:
    return time.time_ns() // NS_PER_US
