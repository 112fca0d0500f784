"""Counts the files that a reader must open to follow one flow through the running product.

`python -m tests.architecture.walks` runs three flows and counts the project's files whose
functions ran meanwhile (`--files` names them; name flows to run only those):

- a payment record, from the node's socket to its durable verdict;
- a negotiation, from the call for offers to the second counted voucher;
- a value of a station's meter, from its frame to the bill.
"""

import asyncio
import json
import os
import signal
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stdout
from contextvars import ContextVar
from pathlib import Path
from types import CodeType
from typing import TypeVar

from charger_agent.sale.outlet_watch import OutletWatch
from ledger_core import Verdict
from scenarios.simulation.telemetry import unlogged
from tangleway.negotiation import Service
from tangleway.node.server import Node, run_node
from tangleway.runtime.journal.journal import Entry
from tangleway.runtime.sessions.seller_status import SellerStatus
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.ocpp_site import AT_SITE, Bench, play
from tests.support.processes.node_process import ANN, BEN, NodeSite
from tests.support.project import ROOT
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town

CARRIERS = (
    "tangleway/runtime/clock.py",
    "tangleway/runtime/discovery/",
    "tangleway/runtime/links/",
    "tangleway/node/",
    "ledger_core/validator.py",
    "ledger_core/engines/",
    "ledger_core/engine_choice.py",
)
"""The transport and the ledger, which a negotiation uses but does not count."""

PAYMENTS = 300
"""The number of payments to trace. The shortest trace counts, because others include requests from
other clients."""

COUNTED = 2
"""The trace of a negotiation ends when the seller has counted this many vouchers."""

WARM_WH = 100
"""The energy that a car has received when its meter value is traced. [Wh]"""

LOOK_S = 0.05
"""Interval between checks whether a flow has ended. [s]"""


_GivenT = TypeVar("_GivenT")
_ResultT = TypeVar("_ResultT")


class Walk:
    """The files whose functions ran during a trace.

    Args:
        without: Paths that are not counted.
        only: Returns whether to trace a task; None traces all.
        beside: What runs for other reasons or after the end; what that calls is not counted.
    """

    def __init__(
        self,
        *,
        without: tuple[str, ...] = (),
        only: ContextVar[bool] | None = None,
        beside: tuple[CodeType, ...] = (),
    ) -> None:
        self.functions: dict[CodeType, str] = {}
        """The functions that ran with their files, in the order of their first calls."""
        self.is_watched = False
        self._without, self._only, self._beside = without, only, beside
        self._known: dict[str, str | None] = {}

    def note(self, frame, event, _argument) -> None:
        """Record a call; Python's profiler calls this."""
        if self.is_watched and event == "call" and (self._only is None or self._only.get()):
            name = frame.f_code.co_filename
            if name not in self._known:
                self._known[name] = self._own(Path(name))
            own = self._known[name]
            if own and frame.f_code not in self.functions and not self._is_beside(frame):
                self.functions[frame.f_code] = own

    @property
    def files(self) -> set[str]:
        """The files whose functions ran."""
        return set(self.functions.values())

    def _is_beside(self, frame) -> bool:
        while self._beside and frame is not None:
            if frame.f_code in self._beside:
                return True
            frame = frame.f_back
        return False

    def _own(self, path: Path) -> str | None:
        if not path.is_relative_to(ROOT) or "site-packages" in path.parts:
            return None
        own = path.relative_to(ROOT)
        is_left_out = own.parts[0] in {"tests", "scenarios"} or own.name == "__init__.py"
        return None if is_left_out or str(own).startswith(self._without) else str(own)

    def apart(self, work: Callable[[_GivenT], _ResultT]) -> Callable[[_GivenT], _ResultT]:
        """Wrap a function so that it is not traced, because it belongs to another process."""

        def work_apart(given: _GivenT) -> _ResultT:
            was_watched, self.is_watched = self.is_watched, False
            try:
                return work(given)
            finally:
                self.is_watched = was_watched

        return work_apart

    @contextmanager
    def noted(self) -> Iterator[None]:
        """Record this thread's calls in a `with` block, while `is_watched` returns true."""
        sys.setprofile(self.note)
        try:
            yield
        finally:
            sys.setprofile(None)


def payment() -> set[str]:
    """Follow a transfer through a node, up to the answer: libsodium, NumPy, SQLite."""
    return set(payment_functions().values())


def payment_functions() -> dict[CodeType, str]:
    """Return the functions that run for a transfer, with their files, in their order."""
    walk = Walk(beside=(Node.finish_batch.__code__,))
    walks: list[dict[CodeType, str]] = []

    async def pay(site: NodeSite) -> None:
        async with site.client() as client:
            for sequence in range(PAYMENTS):
                record = site.pay(ANN, BEN, sequence=sequence).reshape(1)
                walk.functions, walk.is_watched = {}, True
                (answer,) = await client.submit(record)
                walk.is_watched = False
                assert answer.verdict is Verdict.ACCEPTED, answer
                walks.append(walk.functions)

    ends = os.pipe()
    with (
        os.fdopen(ends[0]) as receiving,
        os.fdopen(ends[1], "w") as saying,
        tempfile.TemporaryDirectory() as folder,
        redirect_stdout(saying),
    ):
        site = NodeSite(Path(folder))
        site.prepare()

        def run() -> None:
            try:
                site.ready = json.loads(receiving.readline())
                asyncio.run(pay(site))
            finally:
                os.kill(os.getpid(), signal.SIGTERM)

        thread = threading.Thread(target=run)
        thread.start()
        threading.setprofile(walk.note)  # The log is written beside.
        with unlogged(), walk.noted():
            run_node(site.folder / "node.toml")
        threading.setprofile(None)
        thread.join()
    # What the node does each second is not on the way.
    return min(walks, key=lambda functions: len(set(functions.values())))


def bargain() -> set[str]:
    """Follow both sides from the call for offers to the second counted voucher."""
    walk = Walk(without=CARRIERS)

    async def scenario(town: Town) -> None:
        async with open_shop(town, charger()) as shop, shopper(town) as anna:
            adverts = await anna.runtime.discovery.find("charger", within_s=5)
            walk.is_watched = True
            ((_, session),) = await anna.desk.call(Service.CHARGE, CHARGE, adverts)
            assert await session.accept()
            assert await session.begin(22_000)
            while session.memory.vouched < COUNTED + 1:
                await town.clock.sleep(LOOK_S)
            walk.is_watched = False
            await session.result()
            await town.until_idle(shop.desk)

    async def play_it() -> None:
        town = Town()
        for name in ("anna", "mill"):
            await town.grant(name)
        town.ledger._judge = walk.apart(town.ledger._judge)  # The node's part.
        await town.play(scenario(town))

    with unlogged(), walk.noted():
        asyncio.run(play_it())
    return walk.files


def metering() -> set[str]:
    """Follow a station's meter value from its frame to the bill."""
    upkeep = (SellerStatus.report, OutletWatch.run, OutletWatch._watch_outlet)
    walk = Walk(without=CARRIERS, only=AT_SITE, beside=tuple(each.__code__ for each in upkeep))

    async def watch(bench: Bench) -> None:
        journal = bench.site.journal
        keep, is_billed = journal.save, asyncio.Event()

        async def save(entry: Entry, **said) -> None:
            await keep(entry, **said)
            if entry.billed > before:  # What the car answers is a walk of its own.
                walk.is_watched = False
                is_billed.set()

        await bench.until(lambda: bench.plug.delivered_wh > WARM_WH)
        before = sum(each.billed for each in await journal.sessions())
        journal.save = save
        walk.is_watched = True
        await bench.station.report_meter(bench.plug, "Sample.Periodic")
        await is_billed.wait()

    with walk.noted():
        play(ChargePoint, watch)
    return walk.files


WALKS: dict[str, tuple[Callable[[], set[str]], int]] = {
    "payment": (payment, 24),
    "bargain": (bargain, 40),
    "metering": (metering, 30),
}
"""The flows, each with its maximum number of files."""


if __name__ == "__main__":
    asked = [name for name in WALKS if name in sys.argv] or list(WALKS)
    are_short = True
    for name in asked:
        follow, most = WALKS[name]
        files = sorted(follow())
        are_short = are_short and len(files) <= most
        sys.stdout.write(f"{name}: {len(files)} files, {most} at most\n")
        if "--files" in sys.argv:
            sys.stdout.write("".join(f"  {each}\n" for each in files))
    sys.exit(0 if are_short else 1)
