"""The benchmark of latency: from sending a transfer to its durable verdict, and to finality.

All processes are real and share the machine's cores: the node, four validators that check every
record, and the load generator. A transfer is final when the node publishes that a quorum has signed
its position; the time counts from when the transfer was due.
"""

import tempfile
import threading
import time
from pathlib import Path
from types import TracebackType
from typing import Self

import msgspec
import zmq

from ledger_core import KeyPair
from tangleway.lab.benchmarks import node
from tangleway.lab.benchmarks.building_blocks import percentiles_ms
from tangleway.lab.benchmarks.connections import ManyConnections
from tangleway.lab.benchmarks.load import LoadGenerator, TimedSubmission, UnexpectedVerdictError
from tangleway.lab.benchmarks.node import (
    FIXED_RATE,
    OFFERED,
    TransferTimes,
    durable_results,
    single_rate,
    timed_transfers,
    times_of,
)
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result
from tangleway.lab.benchmarks.running import running_node
from tangleway.lab.benchmarks.sites import LedgerSite
from tangleway.lab.benchmarks.traffic import Traffic
from tangleway.node.protocol import client_socket

VALIDATORS = ("city", "operator", "toll", "auditor")
"""Four validators, of which three make a record final: one may be dishonest."""

FINAL_S = 120.0
"""How long the slowest record may take to be final. [s]"""

FIRST = 64
"""Number of transfers that are made final before the measurement, to check that every validator
works."""

FINALITY_TIMEOUT_S = 0.5
"""How long to wait for finality before sending more records. [s]"""

_POLL_MS = 100


class FinalWatch:
    """Records the times at which the node reports records as final; use it as a context manager."""

    def __init__(self, publish: str, *, node: KeyPair) -> None:
        self._context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self._socket = client_socket(
            self._context, zmq.SUB, node_key=node.public_key, key_pair=node
        )
        self._socket.setsockopt(zmq.SUBSCRIBE, b"final")
        self._socket.connect(publish)
        self._found: list[tuple[int, float]] = []
        self._changed = threading.Condition()
        self._is_over = False
        self._thread = threading.Thread(target=self._record_events)

    def becomes_final(self, timeout_s: float) -> bool:
        """Return whether any record became final before the time limit.

        Args:
            timeout_s: The time limit. [s]
        """
        with self._changed:
            return self._changed.wait_for(lambda: bool(self._found), timeout_s)

    def times(self, offered: list[TimedSubmission]) -> list[float]:
        """Wait until all submissions are final, and return how long each took. [s]

        Args:
            offered: The answered submissions.

        Raises:
            UnexpectedVerdictError: Finality took too long.
        """
        last = max(submission.position for submission in offered)
        with self._changed:
            if not self._changed.wait_for(lambda: self._final_size() > last, FINAL_S):
                raise UnexpectedVerdictError(
                    f"Position {last} was not final within {FINAL_S:.0f} s: only the first"
                    f" {self._final_size()} transactions are."
                )
            found = list(self._found)
        return [
            _final_at_s(found, submission.position) - submission.due_s for submission in offered
        ]

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._is_over = True
        self._thread.join()
        self._socket.close(linger=0)
        self._context.term()

    def _final_size(self) -> int:
        return self._found[-1][0] if self._found else 0

    def _record_events(self) -> None:
        while not self._is_over:
            if not self._socket.poll(_POLL_MS):
                continue
            frames = self._socket.recv_multipart()
            now_s = time.perf_counter()
            size: int = msgspec.msgpack.decode(frames[1])["size"]
            with self._changed:
                if size > self._final_size():
                    self._found.append((size, now_s))
                self._changed.notify_all()


def run(options: Options) -> list[Result]:
    """Measure the latency of transfers.

    Returns:
        The delays that the benchmark `node` has too, and ``node.final_…``: until final under 3 of
        4 validators, at half of the load that the node takes beside them.

    Raises:
        UnexpectedVerdictError: The node refused a transfer.
    """
    alone = _measure_without_validators(options)
    finals = _measure_finality(options)
    options.progress(options.runs, options.runs, "done")
    return [*durable_results(alone), *times_of("node.final", finals)]


def _measure_without_validators(options: Options) -> list[TransferTimes]:
    """Measure a node without validators."""
    traffic = Traffic()
    found = []
    with (
        tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name,
        running_node(Path(name), traffic, engine=options.engine) as load,
        ManyConnections(load.endpoint, node_key=load.node_key) as cars,
    ):
        load.send_all(traffic.funding(), in_flight=1)
        for done in range(options.runs):
            options.progress(done, options.runs, "one at a time, and offered singly")
            rate = single_rate(cars, traffic, is_quick=options.is_quick)
            found.append(
                timed_transfers(
                    load, traffic, Path(name), full_rate=rate, is_quick=options.is_quick
                )
            )
    return found


def _measure_finality(options: Options) -> list[tuple[float, float]]:
    """Measure how long transfers take until validators have made them final.

    Returns:
        Median and 99th percentile of each run. [ms]
    """
    traffic = Traffic()
    count = node.OFFERED_QUICK if options.is_quick else OFFERED
    found = []
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        place = Path(name)

        site = LedgerSite(
            place, traffic.genesis, validators=VALIDATORS, quorum=3, engine=options.engine
        )
        with (
            site,
            LoadGenerator(site.endpoint, node_key=site.node_key) as load,
            FinalWatch(site.publish, node=site.node_key_pair) as watch,
            ManyConnections(site.endpoint, node_key=site.node_key) as cars,
        ):
            site.wait_for_engines()
            load.send_all(traffic.funding(), in_flight=1)
            while not watch.becomes_final(
                FINALITY_TIMEOUT_S
            ):  # events before the subscription are lost
                load.one_at_a_time(traffic.single_payments(1))
            watch.times(load.offered_each(traffic.single_payments(FIRST), rate=FIXED_RATE))

            for done in range(options.runs):
                options.progress(done, options.runs, "offered singly, until final")
                rate = single_rate(cars, traffic, is_quick=options.is_quick) / 2
                # Let the validators catch up with those transfers.
                watch.times(load.offered_each(traffic.single_payments(1), rate=rate))
                offered = load.offered_each(traffic.single_payments(count), rate=rate)
                found.append(percentiles_ms(watch.times(offered)))
    return found


def _final_at_s(found: list[tuple[int, float]], position: int) -> float:
    return next(at_s for size, at_s in found if size > position)
