"""Observes a run from outside: the agents' telemetry, and the node's events.

The final checks need this data: every record that the node has announced as accepted must be in its
log. If the scenario has validators, the time until records become final is also measured here. The
run continues if the broker or the node is temporarily offline.
"""

import asyncio
from typing import Self

from ledger_core import UnavailableError, record_ids
from ledger_core.units import US_PER_MS
from scenarios.checks.finality import FinalityWatch
from scenarios.run.cast import Cast
from scenarios.run.events import AgentSaid, FinalityMoved, LedgerMoved, Reporter
from scenarios.schema.node_names import NODE
from tangleway.node import (
    AcceptedEvent,
    AlarmEvent,
    Event,
    FinalEvent,
    LedgerClient,
    RefusedEvent,
)
from tangleway.node.operators import NetworkFollower
from tangleway.runtime import News, end_tasks, watch_network
from tangleway.supervision.events import LieFound

LISTEN_AGAIN_S = 1.0
"""Delay before reconnecting to a silent node. [s]"""


class Listening:
    """Receives telemetry and events during its `async with` block.

    Args:
        cast: The run's agents.
        client: The node's client.
        report: Receives the events.
    """

    def __init__(self, cast: Cast, client: LedgerClient, report: Reporter) -> None:
        self.accepted: dict[str, int] = {}
        """The position of each announced record, by its id."""
        self._follower = NetworkFollower(cast.policy_file)
        self._follower.on_change.append(self._adopt_policy)
        self.finality = FinalityWatch(self._follower.policy) if cast.operators else None
        self._cast = cast
        self._client = client
        self._report = report
        self._size = 0
        self._refused = 0
        self._tasks: list[asyncio.Task[None]] = []

    async def __aenter__(self) -> Self:
        """Connect."""
        listeners = (self._follow_agents(), self._follow_node())
        self._tasks = [asyncio.create_task(listener) for listener in listeners]
        return self

    async def __aexit__(self, *_: object) -> None:
        """Disconnect."""
        await end_tasks(*self._tasks)

    async def _follow_agents(self) -> None:
        """Pass on the agents' telemetry forever."""
        url = self._cast.addresses.broker
        network = self._cast.scenario.network.name
        async for message in watch_network(url, network=network, follower=self._follower):
            if isinstance(message, News):
                self._report(AgentSaid(message.role, message.agent, message.kind, message.fields))

    async def _follow_node(self) -> None:
        """Pass on the node's events forever."""
        async with self._follower.leading(self._client):
            while True:
                try:
                    async for event in self._client.events():
                        self._handle_event(event)
                except UnavailableError:
                    await asyncio.sleep(LISTEN_AGAIN_S)

    def _adopt_policy(self) -> None:
        """Trust the node that has taken over. It only has to keep the records that were final."""
        if (finality := self.finality) is not None:
            finality.policy = self._follower.policy
            self.accepted = {key: at for key, at in self.accepted.items() if at < finality.size}

    def _handle_event(self, event: Event) -> None:
        """Process an event about records."""
        match event:
            case AcceptedEvent():
                for position, row in enumerate(record_ids(event.records), event.first):
                    self.accepted[row.tobytes().hex()] = position
                self._size = max(self._size, event.first + len(event.records))
                if self.finality is not None:
                    self.finality.accepted(event.first, len(event.records), event.at_us)
            case RefusedEvent():
                self._refused += len(event.verdicts)
            case FinalEvent():
                self._handle_final_records(event)
                return
            case AlarmEvent():
                self._report(LieFound(NODE, event.names or NODE, event.size, event.reason))
                return
            case _:
                return
        self._report(LedgerMoved(self._size, self._refused))

    def _handle_final_records(self, event: FinalEvent) -> None:
        """Process an event that records have become final.

        Without validators, this never happens.
        """
        if self.finality is None:
            return
        wait = self.finality.final(event.note, event.at_us)
        wait_ms = None if wait is None else wait.wait_us / US_PER_MS
        final = self.finality
        self._report(FinalityMoved(final.size, final.signers, wait_ms, final.root))
