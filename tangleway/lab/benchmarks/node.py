"""The node's benchmark: durable transfers a second, and the latency of one transfer.

A real node runs in a temporary folder. Records are signed beforehand and sent over its encrypted
socket; a transfer counts when its durable verdict has arrived. The load generator runs on the same
cores. References take turns with the node: PyNaCl's rate on one core for the rate, and the
disk's `fdatasync` for the latency.

A payment costs more if each car sends its own than if a site sends many together, so both cases are
measured. The first case is also compared with PostgreSQL.
"""

import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from tangleway.basics.private_files import public_files
from tangleway.lab.benchmarks.building_blocks import (
    DISK,
    PEER,
    percentiles_ms,
    sync_ms,
    verify_rate,
)
from tangleway.lab.benchmarks.connections import ManyConnections
from tangleway.lab.benchmarks.load import LoadGenerator
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.rounds import Rounds
from tangleway.lab.benchmarks.running import running_node
from tangleway.lab.benchmarks.traffic import Traffic

if TYPE_CHECKING:
    from tangleway.lab.benchmarks.peers import Paying

TRANSFERS = 40_960
"""Number of transfers in each measurement of the rate. They take about a second, and are many more
than can be queued."""

TRANSFERS_QUICK = 10_240
"""Number of transfers in each measurement of the rate, in a quick run."""

VERIFIED_SHARE = 6
"""PyNaCl verifies one in so many of those transfers. It then runs about as long as the node, and
short disturbances weigh the same on both."""

SINGLY = 10_240
"""Number of transfers in measurements in which each of many cars sends a single transfer."""

SINGLY_QUICK = 2_048
"""For quick runs: number of transfers in each measurement where every transfer comes from a
different car."""

DATABASE_S = 2.0
"""How long payments are made with PostgreSQL in each run, for comparison. [s]"""

ONE_AT_A_TIME = 500
"""Number of transfers in each run that are sent one after the other: enough for a 99th
percentile."""

OFFERED = 10_000
"""Number of transfers that each run sends at a steady rate."""

OFFERED_QUICK = 2_000
"""Number of transfers that a quick run sends at a steady rate."""

FIXED_RATE = 10_000
"""The rate of `node.offered10k`. A slow machine cannot take it, so the page shows
`node.half_load` instead. [1/s]"""

DATABASE = "PostgreSQL with signatures"
"""Name of the reference for transfers that are sent singly."""


@dataclass(frozen=True, slots=True)
class TransferTimes:
    """Latencies of one run: median and 99th percentile. [ms]"""

    sync_ms: float
    """Time to write one page to disk."""
    alone_ms: tuple[float, float]
    """Median and 99th percentile of the time that a transfer takes, if each is only sent after the
    previous one was answered. [ms]"""
    half_load_ms: tuple[float, float]
    """The same, at half of the rate that the node has just taken. [ms]"""
    offered_ms: tuple[float, float]
    """The same, at `FIXED_RATE`. [ms]"""


def run(options: Options) -> list[Result]:
    """Measure a node.

    Returns:
        ``node.throughput``, ``node.singly`` (many connections with one transfer each),
        ``node.singly_postgresql`` (the same work by PostgreSQL, if it is installed),
        ``node.durable_p50_ms`` and ``node.durable_p99_ms`` (one transfer at a time),
        ``node.half_load_…`` (transfers sent one by one, at half the rate of ``node.singly``) and
        ``node.offered10k_…`` (the same at 10,000 a second).

    Raises:
        UnexpectedVerdictError: The node refused a transfer.
    """
    transfers, singles = (
        (TRANSFERS_QUICK, SINGLY_QUICK) if options.is_quick else (TRANSFERS, SINGLY)
    )
    options.progress(0, options.runs, "starting a node")
    traffic = Traffic()
    batched = Rounds[float]()
    singly = Rounds[float]()
    times = []

    with (
        tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name,
        running_node(Path(name), traffic, engine=options.engine) as load,
        ManyConnections(load.endpoint, node_key=load.node_key) as cars,
        _running_postgresql(options) as database,
    ):
        load.send_all(traffic.funding(), in_flight=1)
        for done in range(options.runs):
            options.progress(done, options.runs, "throughput")
            together = traffic.combined_payments(transfers)
            batched.measure(
                partial(_rate, transfers, load.send_all, together),
                partial(verify_rate, together, count=transfers // VERIFIED_SHARE),
            )
            options.progress(done, options.runs, "one each, over many connections")
            singly.measure(
                partial(_rate, singles, cars.pay, traffic.single_payments(singles)),
                None if database is None else partial(database, DATABASE_S),
            )
            options.progress(done, options.runs, "one at a time, and offered singly")
            times.append(
                timed_transfers(
                    load, traffic, Path(name), full_rate=singly.own[-1], is_quick=options.is_quick
                )
            )

    options.progress(options.runs, options.runs, "done")
    return [*_rate_results(batched, singly), *durable_results(times)]


def _rate(count: int, send: Callable[[list[bytes]], float], submissions: list[bytes]) -> float:
    """Send submissions with `count` transfers in all, and return their rate. [1/s]"""
    return count / send(submissions)


def _rate_results(batched: Rounds[float], singly: Rounds[float]) -> Iterator[Result]:
    unit = "transfers/s"
    yield batched.result("node.throughput", unit=unit, peer_name=PEER)
    yield singly.result("node.singly", unit=unit, peer_name=DATABASE)
    if singly.reference:
        name = "node.singly_postgresql"
        yield summarize(
            name, singly.reference, unit=unit, peer_name=PEER, peer_figures=batched.reference
        )


def single_rate(cars: ManyConnections, traffic: Traffic, *, is_quick: bool) -> float:
    """Measure how many transfers a node takes if each is sent by itself. [1/s]"""
    count = SINGLY_QUICK if is_quick else SINGLY
    return count / cars.pay(traffic.single_payments(count))


@contextmanager
def _running_postgresql(options: Options) -> Iterator["Paying | None"]:
    """Run PostgreSQL with signature checks during a `with` block.

    Yields:
        A function that makes payments; None if PostgreSQL is not installed.
    """
    from tangleway.lab.benchmarks.peers import AbsentError, SignedPostgresql

    with ExitStack() as stack, public_files():  # the server may belong to another user
        folder = tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-")
        place = Path(stack.enter_context(folder))
        try:
            database = stack.enter_context(SignedPostgresql().running(place))
        except AbsentError as error:
            options.progress(0, options.runs, f"PostgreSQL is left out: {error}")
            database = None
        yield database


def timed_transfers(
    load: LoadGenerator, traffic: Traffic, place: Path, *, full_rate: float, is_quick: bool
) -> TransferTimes:
    """Measure how long the disk takes to write, then how long transfers take to be durable.

    Args:
        load: A generator connected to the node.
        traffic: Signs the transfers.
        place: A folder on the node's disk.
        full_rate: The `single_rate` of this run. [1/s]
        is_quick: Whether to send fewer transfers.
    """
    disk_ms = sync_ms(place)
    alone_ms = percentiles_ms(load.one_at_a_time(traffic.single_payments(ONE_AT_A_TIME)))
    count = OFFERED_QUICK if is_quick else OFFERED
    half_load_ms, offered_ms = (
        percentiles_ms(load.offered(traffic.single_payments(count), rate=rate))
        for rate in (full_rate / 2, FIXED_RATE)
    )
    return TransferTimes(disk_ms, alone_ms, half_load_ms, offered_ms)


def durable_results(found: list[TransferTimes]) -> list[Result]:
    """Summarize the runs of `timed_transfers`."""
    disk_ms = [times.sync_ms for times in found]
    return [
        *times_of("node.durable", [times.alone_ms for times in found], disk_ms),
        *times_of("node.half_load", [times.half_load_ms for times in found]),
        *times_of("node.offered10k", [times.offered_ms for times in found]),
    ]


def times_of(
    name: str, found: list[tuple[float, float]], syncs_ms: Sequence[float] = ()
) -> list[Result]:
    """Summarize median and 99th percentile.

    Args:
        name: Beginning of the figures' names.
        found: Median and 99th percentile of each run. [ms]
        syncs_ms: The disk's median in each run, if it is a fair reference for the median. [ms]
    """
    medians, tails = zip(*found, strict=True)
    disk = DISK if syncs_ms else None
    return [
        summarize(f"{name}_p50_ms", medians, unit="ms", peer_name=disk, peer_figures=syncs_ms),
        summarize(f"{name}_p99_ms", tails, unit="ms"),
    ]
