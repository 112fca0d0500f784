"""The parts of a transfer's time in the node: each step is timed alone, with the node's own code.

This profile shows what each step of a batch costs, in microseconds for each record on one core. The
remaining time is spent between the steps: in sockets and encryption, in the event loop, in waiting.
"""

import asyncio
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from pathlib import Path
from typing import TypeVar

import numpy as np
import numpy.typing as npt

from ledger_core import (
    Ledger,
    Records,
    TipPool,
    parse_records,
    record_ids,
    signed_parts,
    verify_batch,
)
from tangleway.lab.benchmarks.building_blocks import PEER, verify_rate
from tangleway.lab.benchmarks.machine import chosen_engine, one_core
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.traffic import Traffic
from tangleway.node.cosigning import Tree
from tangleway.node.index import Index, Lookups
from tangleway.node.log import LocalLog, LogEntry

BATCH = 1_024
"""Number of records in a batch. A node under full load has batches of about this size."""

BATCHES = 32
"""Number of batches in a run: enough for the index to write two files."""

_US = 1e6

_T = TypeVar("_T")


def run(options: Options) -> list[Result]:
    """Measure the parts of a transfer's time in the node.

    Returns:
        ``parts.…`` in microseconds for each record, the largest first.
    """
    found: dict[str, list[float]] = {}
    beside = []
    for done in range(options.runs):
        options.progress(done, options.runs, "batch by batch")
        traffic = Traffic()
        batches = [traffic.combined_payments(BATCH) for _ in range(BATCHES)]
        beside.append(_US / verify_rate(batches[0]))

        with (
            tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name,
            one_core(),
            chosen_engine(options.engine),
            ExitStack() as stack,
        ):
            parts = _Parts(Path(name), traffic, stack)
            for submissions in batches:
                asyncio.run(parts.process(b"".join(submissions)))
        for part, spent_s in parts.spent_s.items():
            found.setdefault(part, []).append(spent_s / (BATCH * BATCHES) * _US)

    options.progress(options.runs, options.runs, "done")
    return [
        summarize(f"parts.{part}", figures, unit="us/record", peer_name=PEER, peer_figures=beside)
        for part, figures in sorted(found.items(), key=lambda item: -max(item[1]))
    ]


class _Parts:
    """Processes batches as a node does, and times each step."""

    def __init__(self, place: Path, traffic: Traffic, stack: ExitStack) -> None:
        self.spent_s: dict[str, float] = {}
        self._log = LocalLog(place / "log.sqlite")
        stack.callback(self._log.close)
        self._index = Index(place / "index.sqlite")
        stack.callback(self._index.close)
        self._lookups = Lookups(self._log, self._index)
        self._ledger = Ledger(traffic.genesis, archive=self._lookups)
        self._tree = Tree(self._log)
        self._tips = TipPool(self._ledger.genesis_id)
        first = parse_records(traffic.genesis.tobytes() + b"".join(traffic.funding()))
        good = np.ones(len(first) - 1, np.bool_)  # the ledger already has the genesis record
        assert not self._ledger.apply(first[1:], at=_now_us(), verified=good).any()
        asyncio.run(self._log.append(LogEntry(first=0, at_us=_now_us(), records=first.tobytes())))
        ids = record_ids(first)
        self._lookups.add(first, ids, first=0, at_us=_now_us())
        self._tree.append(ids)

    async def process(self, content: bytes) -> None:
        """Process one batch."""
        first = self._log.size
        at_us = _now_us()
        records = self._time_step("decode", lambda: parse_records(content))
        good = self._time_step("signatures", lambda: _verify_signatures(records))
        codes = self._time_step(
            "rules", lambda: self._ledger.apply(records, at=at_us, verified=good)
        )
        assert not codes.any(), "all of them are accepted"
        entry = LogEntry(first=first, at_us=at_us, records=content)
        await self._time_log_step(lambda: self._log.append(entry))
        ids = self._time_step("ids", lambda: record_ids(records))
        self._time_step("tree", lambda: self._tree.append(ids))
        self._time_step("tips", lambda: self._tips.add(records, ids, at=at_us))
        self._time_step(
            "lookups", lambda: self._lookups.add(records, ids, first=first, at_us=at_us)
        )
        self._time_step("index", self._index.fill)

    def _time_step(self, name: str, step: Callable[[], _T]) -> _T:
        begin_s = time.perf_counter()
        found = step()
        self._add_duration(name, time.perf_counter() - begin_s)
        return found

    async def _time_log_step(self, step: Callable[[], Awaitable[None]]) -> None:
        begin_s = time.perf_counter()
        await step()
        self._add_duration("log", time.perf_counter() - begin_s)

    def _add_duration(self, name: str, spent_s: float) -> None:
        self.spent_s[name] = self.spent_s.get(name, 0.0) + spent_s


def _verify_signatures(records: Records) -> npt.NDArray[np.bool_]:
    return verify_batch(records["issuer"], signed_parts(records), records["signature"])


def _now_us() -> int:
    return time.time_ns() // 1_000
