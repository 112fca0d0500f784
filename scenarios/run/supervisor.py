"""Starts, observes, restarts and stops the processes of a run, with a `Keeper` for each."""

import asyncio
import os
from collections.abc import Iterable
from pathlib import Path

import msgspec

from scenarios.checks.result import ProcessRow
from scenarios.run.events import Reporter
from tangleway.supervision.child import (
    Part,
)
from tangleway.supervision.errors import ProcessFailedError
from tangleway.supervision.forking import ForkServer
from tangleway.supervision.keeper import STOP_GRACE_S, Keeper

PROCESSES_FILE = "processes.json"
"""Name of a file in the run's folder that lists all processes, for users who want to inspect or end
a process."""

STARTING_AT_ONCE = max(2, os.cpu_count() or 1)
"""Maximum number of processes that start at the same time: each needs a core while it imports
modules."""


def load_per_core() -> float:
    """Return the average number of running processes for each core in the last minute."""
    return os.getloadavg()[0] / (os.cpu_count() or 1)


class Supervisor:
    """Controls all processes of a run.

    Args:
        folder: The run's folder.
        report: Called with each event about the processes.
        server: The server that forks the processes. Without it, they are started normally.
    """

    def __init__(self, *, folder: Path, report: Reporter, server: ForkServer | None = None) -> None:
        self._server = server
        self._folder = folder
        self._report = report
        self._keepers: dict[str, Keeper] = {}
        self._starting = asyncio.Semaphore(STARTING_AT_ONCE)
        self._failed = False

    @property
    def keepers(self) -> tuple[Keeper, ...]:
        """The keepers in the order of their start."""
        return tuple(self._keepers.values())

    async def start(self, parts: Iterable[Part]) -> None:
        """Start processes, a few at a time. Return when all of them are ready.

        Raises:
            ProcessFailedError: A process did not start; others may be running.
        """
        outcomes = await asyncio.gather(*(self._start(part) for part in parts))
        for failure in filter(None, outcomes):
            raise failure

    async def add(self, part: Part) -> None:
        """Start a process in a running town, whose other processes do not depend on it.

        Raises:
            ProcessFailedError: It did not start.
        """
        async with self._starting:
            await self._new_keeper(part).start()

    async def finished(self, parts: Iterable[Part]) -> None:
        """Wait until each of these processes has finished its work or failed permanently."""
        for part in parts:
            await self._keepers[part.name].finished()

    async def stop(self, parts: Iterable[Part], grace_s: float = STOP_GRACE_S) -> None:
        """Ask these processes to end at the same time; kill those that take too long."""
        wanted = [self._keepers[part.name] for part in parts if part.name in self._keepers]
        await asyncio.gather(*(keeper.stop(grace_s) for keeper in wanted))

    def strike(self, name: str, away_s: float) -> None:
        """Kill a process for a scenario, and restart it later.

        Args:
            name: The process.
            away_s: How long it stays offline. [s]
        """
        if name in self._keepers:
            self._keepers[name].strike(away_s)

    def end_outage(self, name: str) -> None:
        """Restart a process earlier than `strike` has planned."""
        self._keepers[name].end_outage()

    def serving(self, parts: Iterable[Part]) -> Part | None:
        """Return the process that is active now, or None if none of them is."""
        return next((part for part in parts if self._keepers[part.name].serves), None)

    def kill(self) -> None:
        """Kill every process."""
        for keeper in self._keepers.values():
            keeper.kill()

    async def _start(self, part: Part) -> ProcessFailedError | None:
        """Start a process when it is its turn, unless another process has failed.

        Return the error, if any.
        """
        async with self._starting:
            if self._failed:
                return None
            try:
                await self._new_keeper(part).start()
            except ProcessFailedError as failure:
                self._failed = True
                return failure
            return None

    def _new_keeper(self, part: Part) -> Keeper:
        keeper = Keeper(part, folder=self._folder, tell=self._report, server=self._server)
        self._keepers[part.name] = keeper
        return keeper


def process_rows(keepers: Iterable[Keeper]) -> tuple[ProcessRow, ...]:
    """Return one row for each agent, with its current or last process."""
    return tuple(
        ProcessRow(
            role=keeper.part.role,
            name=agent,
            pid=keeper.process_ids[-1],
            earlier_pids=tuple(keeper.process_ids[:-1]),
        )
        for keeper in keepers
        if keeper.process_ids
        for agent in keeper.part.agents
    )


def write_process_list(folder: Path, keepers: Iterable[Keeper]) -> None:
    """Write the list of processes to a file; readers see either the old list or the new one.

    Args:
        folder: The run's folder.
        keepers: The keepers of the processes.
    """
    rows = process_rows(keepers)
    draft = folder / f".{PROCESSES_FILE}.{os.getpid()}"
    draft.write_bytes(msgspec.json.format(msgspec.json.encode(rows)))
    draft.replace(folder / PROCESSES_FILE)
