"""Runs all feeds of a viewer; each one reconnects to its source forever, independently."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Self

from tangleway.dashboard.feeds.agent_feed import AgentFeed, BrokerTarget
from tangleway.dashboard.feeds.ledger_feed import LedgerFeed, LedgerTarget
from tangleway.dashboard.feeds.local_feed import ReportReaders, follow_reports
from tangleway.dashboard.feeds.run_feed import RunFeed
from tangleway.dashboard.model import BROKER, LEDGER, RUN, Owner
from tangleway.dashboard.observed import Observation
from tangleway.dashboard.run_files import RunCard, read_card
from tangleway.node.operators import NetworkFollower
from tangleway.runtime import BrokerSettings, Clock, end_tasks

Reporter = Callable[[Observation], None]
"""Receives an observation, and must return at once."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Targets:
    """The sources to observe."""

    ledger: LedgerTarget | None = None
    """The node."""
    broker: BrokerTarget | None = None
    run: tuple[Path, RunCard] | None = None
    """A run's folder, and the addresses of its node and broker."""
    owner: Owner | None = None
    """Whose earnings are shown; None for those of all sellers."""
    reports: ReportReaders = field(default_factory=dict)
    """The owner's agents on this machine."""

    @property
    def places(self) -> dict[str, str]:
        """The addresses of the sources, by name, without any password."""
        places = {}
        if self.run is not None:
            places[RUN] = str(self.run[0])
        if self.ledger is not None:
            places[LEDGER] = self.ledger.endpoint
        if self.broker is not None:
            places[BROKER] = BrokerSettings(url=self.broker.url).place
        return places


def targets_of(folder: Path) -> Targets:
    """Return the addresses of all data sources of a run: ledger, broker and the run's own files.

    Raises:
        RunFolderError: The folder does not contain a run.
    """
    card = read_card(folder)
    ledger = LedgerTarget(
        endpoint=card.ledger,
        publish=card.publish,
        node_key=bytes.fromhex(card.node_key),
        network=card.network,
        policy_file=folder / card.policy_file if card.policy_file else None,
    )
    broker = BrokerTarget(url=card.broker, network=card.network)
    return Targets(ledger=ledger, broker=broker, run=(folder, card))


class Feeds:
    """Observes all sources during an `async with` block."""

    def __init__(self, targets: Targets, *, report: Reporter, clock: Clock) -> None:
        self._targets = targets
        self._report = report
        self._clock = clock
        self._ledger: LedgerFeed | None = None
        self._tasks: list[asyncio.Task[None]] = []

    async def __aenter__(self) -> Self:
        """Connect to the sources.

        Raises:
            InputError: The policy is invalid.
        """
        targets = self._targets
        report = self._report
        clock = self._clock
        runs = []
        policy_file = targets.ledger.policy_file if targets.ledger else None
        follower = NetworkFollower(policy_file) if policy_file else None
        if targets.ledger is not None:
            self._ledger = LedgerFeed(targets.ledger, report=report, clock=clock, follower=follower)
            runs.append(self._ledger.run)
        if targets.broker is not None:
            agents = AgentFeed(
                targets.broker, report=report, clock=clock, follower=follower, owner=targets.owner
            )
            runs.append(agents.run)
        if targets.run is not None:
            runs.append(RunFeed(*targets.run, report=report, clock=clock).run)
        if targets.reports:
            runs.append(partial(follow_reports, targets.reports, emit=report, clock=clock))
        self._tasks = [asyncio.create_task(run()) for run in runs]
        return self

    async def __aexit__(self, *_: object) -> None:
        """Disconnect."""
        await end_tasks(*self._tasks)

    async def failed(self) -> None:
        """Wait until a feed fails, and raise its error.

        Raises:
            InputError: A key, an address or a file is invalid.
        """
        for task in asyncio.as_completed(self._tasks):
            try:
                await task
            except ExceptionGroup as errors:
                raise errors.exceptions[0] from errors
        await asyncio.Event().wait()

    async def ask_account(self, key: str) -> None:
        """Ask the node for the state of an account; the answer is an observation."""
        if self._ledger is not None:
            await self._ledger.ask_account(key)
