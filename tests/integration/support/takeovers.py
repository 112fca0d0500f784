"""Two nodes on one ledger in PostgreSQL; the one that serves is killed, or the database's primary.

Cars pay all the while; their clients know both endpoints. Both nodes know both database servers, of
which the second is a synchronous replica, and come back when they have ended, as under a service
manager. Each ten kills have a ledger of their own, which is checked at their end.

    nice python -m tests.integration.support.takeovers --results kills.jsonl
    nice python -m tests.integration.support.takeovers --kill database --rounds 10

Who is interrupted goes on where the results end. The last line says whether anything was lost.
"""

import argparse
import asyncio
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from enum import StrEnum
from functools import partial
from pathlib import Path

import msgspec

from ledger_core import Checkpoint, KeyPair, Note, Verdict, record_ids
from scenarios.run.database_pair import DatabasePair, postgres_programs
from tangleway.lab.benchmarks.report import Document, encode, summarize, this_machine
from tangleway.node import LedgerClient
from tangleway.runtime import SystemClock
from tests.support.patience import LOOK_S, until
from tests.support.processes.node_process import ANN, BEN, END_S, NODE_PAIR, SUPPLY, NodeSite
from tests.support.processes.servers import free_port

ROUNDS = 100
"""How often a figure to be quoted is taken."""

STINT = 10
"""Kills with one ledger: what is lost when the program itself is interrupted."""

PAYERS = [KeyPair.from_seed(bytes([20 + number]) * 32) for number in range(4)]
"""Who pays all the while."""


class Part(StrEnum):
    """Say what is killed."""

    NODE = "node"
    DATABASE = "database"


class Stint(msgspec.Struct, kw_only=True):
    """Say what came of some kills."""

    part: Part
    """What was killed."""
    waits_s: list[float] = msgspec.field(default_factory=list)
    """From each kill to the first payment that was accepted behind it. [s]"""
    payments: int = 0
    """How many payments were accepted in all."""
    lost: int = 0
    """How many of them are not where they were promised."""
    doubled: int = 0
    """How many stand there twice."""
    forks: int = 0
    """How many sizes of the ledger had two roots."""

    @property
    def is_good(self) -> bool:
        """Whether every payment is there once, in one tree."""
        return not (self.lost or self.doubled or self.forks)


@dataclass
class Seen:
    """What payers and onlookers were told."""

    promised: dict[bytes, int] = field(default_factory=dict)
    """Position of each accepted payment, by its id."""
    roots: dict[int, set[bytes]] = field(default_factory=dict)
    """Roots of the checkpoints that were seen, by their size."""


class Pair:
    """Two nodes with one key and one ledger.

    Args:
        folder: Where they keep what they have.
        store: The ledger.
    """

    def __init__(self, folder: Path, store: str) -> None:
        self._store = store
        self.sites = [NodeSite(folder / name) for name in ("one", "other")]
        self._ports = [(free_port(), free_port()) for _ in self.sites]
        for site in self.sites:
            site.folder.mkdir()
        self.sites[0].prepare()
        for name in ("node.key", "genesis"):
            shutil.copy(self.sites[0].folder / name, self.sites[1].folder / name)
        self.sites[1].origin = self.sites[0].origin

    @property
    def endpoint(self) -> str:
        """Where either of them takes requests."""
        return ",".join(f"tcp://127.0.0.1:{port}" for port, _ in self._ports)

    def client(self) -> LedgerClient:
        """Return a client that knows both."""
        return LedgerClient(
            self.endpoint, node_key=NODE_PAIR.public_key, timeout_s=END_S, key_pair=NODE_PAIR
        )

    def spawn(self, number: int) -> None:
        """Start a node, which serves or waits."""
        site, (port, events) = self.sites[number], self._ports[number]
        bound = {"bind": f"tcp://127.0.0.1:{port}", "publish": f"tcp://127.0.0.1:{events}"}
        site.configure(store=self._store, standby=True, **bound)
        (site.folder / "node.log").unlink(missing_ok=True)
        site.spawn()

    def is_waiting(self, number: int) -> bool:
        """Tell whether a node follows the other one."""
        return '"standby"' in self.sites[number].log and not self.is_serving(number)

    def is_serving(self, number: int) -> bool:
        """Tell whether a node has the ledger."""
        return '"serving"' in self.sites[number].log

    def is_whole(self) -> bool:
        """Tell whether one node serves, and the other follows."""
        return any(self.is_serving(number) and self.is_waiting(1 - number) for number in (0, 1))

    async def keep_up(self) -> None:
        """Start each node again that has ended by itself, until cancelled."""
        while True:
            for number, site in enumerate(self.sites):
                if site.process is not None and site.process.poll() is not None:
                    assert await asyncio.to_thread(site.end, signal.SIGKILL) == 3, site.log
                    await asyncio.to_thread(self.spawn, number)
            await SystemClock().sleep(LOOK_S)

    def end(self) -> None:
        """End both."""
        for site in self.sites:
            if site.process is not None:
                site.end(signal.SIGKILL)


async def pay_on(pair: Pair, payer: KeyPair, seen: Seen) -> None:
    """Pay one token after the other until cancelled."""
    async with pair.client() as client:
        sequence = 0
        while True:
            record = pair.sites[0].pay(payer, BEN, sequence=sequence)
            (answer,) = await client.submit(record)
            assert answer.verdict in (Verdict.ACCEPTED, Verdict.ALREADY_ACCEPTED), answer
            assert answer.position is not None
            seen.promised[record_ids(record).tobytes()] = answer.position
            sequence += 1


async def look_on(pair: Pair, seen: Seen) -> None:
    """Note all checkpoints that can be seen until cancelled."""
    async with pair.client() as client:
        while True:
            checkpoint = Checkpoint.parse(Note.parse((await client.checkpoint()).note).text)
            seen.roots.setdefault(checkpoint.size, set()).add(checkpoint.root)
            await SystemClock().sleep(LOOK_S)


@dataclass
class Load:
    """Nodes at work, and who pays there."""

    pair: Pair
    seen: Seen
    tasks: list[asyncio.Task[None]]

    def has_paid(self, count: int) -> bool:
        """Tell whether more payments than so many were accepted; fail if somebody pays no more."""
        for task in self.tasks:
            assert not task.done(), task.exception()
        return len(self.seen.promised) > count

    async def wait_behind(self, kill: Callable[[], None]) -> float:
        """Kill something, and return how long payments waited. [s]"""
        began_s = time.monotonic()
        await asyncio.to_thread(kill)
        enough = len(self.seen.promised) + len(PAYERS)  # some were on their way
        await until(partial(self.has_paid, enough), "a payment")
        return time.monotonic() - began_s


@asynccontextmanager
async def load(folder: Path, store: str, stint: Stint) -> AsyncIterator[Load]:
    """Run two nodes and their payers for the length of a block; then count what was lost."""
    pair, seen = Pair(folder, store), Seen()
    try:
        await asyncio.to_thread(pair.spawn, 0)
        async with pair.client() as client:
            funding = [
                pair.sites[0].pay(ANN, payer, sequence=n, amount=SUPPLY // 8)
                for n, payer in enumerate(PAYERS)
            ]
            assert {one.verdict for one in await client.submit(funding)} == {Verdict.ACCEPTED}
            await asyncio.to_thread(pair.spawn, 1)
            tasks = [asyncio.create_task(pay_on(pair, payer, seen)) for payer in PAYERS]
            tasks.append(asyncio.create_task(look_on(pair, seen)))
            if stint.part is Part.DATABASE:  # who kills nodes starts them again as well
                tasks.append(asyncio.create_task(pair.keep_up()))
            yield Load(pair, seen, tasks)
            for task in tasks:
                task.cancel()
            with suppress(asyncio.CancelledError):
                await asyncio.gather(*tasks)
            await count(client, seen, stint)
    finally:
        await asyncio.to_thread(pair.end)


async def take_over(
    folder: Path, store: str, *, rounds: int, number: signal.Signals = signal.SIGKILL
) -> Stint:
    """Kill the node that serves, so many times, and see whether anything was lost or doubled.

    Args:
        folder: An empty folder.
        store: The ledger, which is not there yet.
        rounds: How often.
        number: With which signal.
    """
    stint = Stint(part=Part.NODE)
    async with load(folder, store, stint) as found:
        pair = found.pair
        for _ in range(rounds):
            await until(pair.is_whole, "the standby")
            active = 0 if pair.is_serving(0) else 1
            stint.waits_s.append(await found.wait_behind(partial(pair.sites[active].end, number)))
            sys.stderr.write(f"{stint.waits_s[-1]:.2f} s\n")
            await asyncio.to_thread(pair.spawn, active)
    return stint


async def promote(folder: Path, servers: DatabasePair, schema: str, *, rounds: int) -> Stint:
    """Kill the database's primary, so many times, and promote its replica.

    Args:
        folder: An empty folder.
        servers: The primary and its replica.
        schema: The ledger's, which is not there yet.
        rounds: How often.
    """
    stint = Stint(part=Part.DATABASE)
    async with load(folder, servers.store(schema), stint) as found:
        for _ in range(rounds):
            await until(found.pair.is_whole, "the standby")
            stint.waits_s.append(await found.wait_behind(servers.replace_primary))
            sys.stderr.write(f"{stint.waits_s[-1]:.2f} s\n")
            await asyncio.to_thread(servers.repair)
    return stint


async def count(client: LedgerClient, seen: Seen, stint: Stint) -> None:
    """Count which payments do not stand where they were promised, once, in one tree."""
    while True:
        info, paid = await client.info(), (await client.account(BEN.public_key)).balance
        if info.size == (await client.info()).size:
            break  # what was on its way has arrived
    assert info.balances == SUPPLY
    stint.payments = len(seen.promised)
    under_way = info.size - 1 - len(PAYERS) - stint.payments
    places = len(set(seen.promised.values()))
    stint.doubled = max(under_way - len(PAYERS), paid - stint.payments - under_way, 0)
    stint.doubled += stint.payments - places
    for each, position in seen.promised.items():
        transaction = await client.transaction(each)
        stint.lost += transaction is None or transaction.position != position
    stint.forks = sum(len(roots) > 1 for roots in seen.roots.values())
    assert len(seen.roots) > len(stint.waits_s)


async def one_stint(programs: Path, part: Part, rounds: int) -> Stint:
    """Kill so many times with servers and a ledger of their own."""
    with tempfile.TemporaryDirectory() as folder, DatabasePair(programs) as servers:
        if part is Part.DATABASE:
            return await promote(Path(folder), servers, "takeovers", rounds=rounds)
        return await take_over(Path(folder), servers.store("takeovers"), rounds=rounds)


def earlier(results: Path | None, part: Part) -> list[Stint]:
    """Return what was done before."""
    if results is None or not results.exists():
        return []
    lines = results.read_bytes().splitlines()
    return [
        one for one in (msgspec.json.decode(line, type=Stint) for line in lines) if one.part is part
    ]


def main() -> int:
    """Kill as often as was asked, write down how long payments waited, and judge."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--kill", type=Part, choices=list(Part), default=Part.NODE)
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    parser.add_argument("--results", type=Path, help="goes on where this file ends")
    asked = parser.parse_args()
    machine = this_machine(is_quick=asked.rounds < ROUNDS)
    programs = postgres_programs()
    stints = earlier(asked.results, asked.kill)
    while (left := asked.rounds - sum(len(one.waits_s) for one in stints)) > 0:
        stints.append(asyncio.run(one_stint(programs, asked.kill, min(left, STINT))))
        if asked.results is not None:
            with asked.results.open("ab") as file:
                file.write(msgspec.json.encode(stints[-1]) + b"\n")
    waits_s = sorted(wait for one in stints for wait in one.waits_s)
    results = [summarize(f"takeover.{asked.kill}.seconds", waits_s, unit="s")]
    sys.stdout.write(encode(Document(machine=machine, results=results)).decode())
    latest_s = waits_s[-(-len(waits_s) * 99 // 100) - 1]
    sys.stderr.write(
        f"{len(waits_s)} kills, next payment after {latest_s:.2f} s (p99); of"
        f" {sum(one.payments for one in stints)} payments "
        f"{sum(one.lost for one in stints)} lost, {sum(one.doubled for one in stints)} doubled; "
        f"{sum(one.forks for one in stints)} sizes with two roots\n"
    )
    return 0 if all(one.is_good for one in stints) else 1


if __name__ == "__main__":
    sys.exit(main())
