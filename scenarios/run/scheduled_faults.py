"""The planned faults of a scenario: processes are killed and validators lie at certain times."""

import asyncio
import time
from collections.abc import Callable
from functools import partial

from ledger_core.units import US_PER_S
from scenarios.run.cast import Cast
from scenarios.run.database_pair import DatabasePair
from scenarios.run.events import (
    DatabaseFaultInjected,
    DatabaseFollowed,
    LieBegan,
    ProcessFaultInjected,
    Reporter,
)
from scenarios.run.operators import Operator
from scenarios.run.supervisor import Supervisor
from scenarios.run.takeover import ScenarioTakeover
from scenarios.schema.node_names import NODE
from scenarios.schema.roster import planned_faults
from scenarios.schema.trust_tables import FaultTable


class ScheduledFaults:
    """Carries out the faults of a scenario.

    Args:
        cast: The run's agents.
        supervisor: Controls their processes.
        report: Receives an event for each fault.
        database: The database that two nodes share.
        takeover: Replaces a lost operator.
    """

    def __init__(
        self,
        cast: Cast,
        supervisor: Supervisor,
        report: Reporter,
        *,
        database: DatabasePair | None = None,
        takeover: ScenarioTakeover | None = None,
    ) -> None:
        self._takeover = takeover
        self._scenario = cast.scenario
        self._operators = cast.operators
        self._nodes = cast.nodes
        self._database = database
        self._replacing: set[asyncio.Task[None]] = set()
        self._supervisor = supervisor
        self._report = report

    async def strike(self, epoch_us: int) -> None:
        """Carry out all faults in order, each at its time.

        If a busy machine delays a fault, all further ones are delayed by the same time, so that
        they never happen at once.

        Args:
            epoch_us: Real time of the scenario's midnight. [µs]
        """
        late_s = 0.0
        for at_s, act in self.timed_faults():
            due_s = epoch_us / US_PER_S + (self._scenario.begins_s + at_s) / self._scenario.speed
            wait_s = due_s + late_s - time.time()
            late_s -= min(0.0, wait_s)
            await asyncio.sleep(max(0.0, wait_s))
            act()
        await asyncio.gather(*self._replacing)

    def timed_faults(self) -> list[tuple[float, Callable[[], None]]]:
        """Return all faults in order, with their times since the beginning. [simulated s]"""
        faults = planned_faults(self._scenario)
        kills = [(fault.at_s, partial(self._kill, fault)) for fault in faults if fault.kill]
        kills += [
            (fault.at_s, partial(self._schedule_database_loss, fault))
            for fault in faults
            if fault.database
        ]
        kills += [
            (fault.at_s, partial(self._takeover.begin, fault.away_s / self._scenario.speed))
            for fault in faults
            if fault.operator and self._takeover is not None
        ]
        lies = [
            (operator.table.lies_from_s, partial(self._begin_lie, operator))
            for operator in self._operators
            if operator.table.lies
        ]
        return sorted([*kills, *lies], key=lambda act: act[0])

    def _kill(self, fault: FaultTable) -> None:
        """Kill a process, and restart it later."""
        offline_s = fault.away_s / self._scenario.speed
        whom = fault.whom
        if whom == NODE and len(self._nodes) > 1:
            serving = self._supervisor.serving(self._nodes)
            whom = whom if serving is None else serving.name
        self._report(ProcessFaultInjected(whom, offline_s))
        self._supervisor.strike(whom, offline_s)

    def _schedule_database_loss(self, fault: FaultTable) -> None:
        """Stop the database's primary, let its replica take over, and add a new replica later."""
        task = asyncio.create_task(self._replace_database(fault.away_s / self._scenario.speed))
        self._replacing.add(task)

    async def _replace_database(self, offline_s: float) -> None:
        assert self._database is not None, "a scenario with this fault has two nodes"
        self._report(DatabaseFaultInjected(offline_s))
        await asyncio.to_thread(self._database.replace_primary)
        await asyncio.sleep(offline_s)
        await asyncio.to_thread(self._database.repair)
        self._report(DatabaseFollowed())

    def _begin_lie(self, operator: Operator) -> None:
        """Make a validator start to lie."""
        operator.begin_to_lie()
        self._report(LieBegan(operator.name))
