"""The fairness benchmark: how a flood from one issuer affects the latency of another issuer.

On a real node, a *victim* submits transfers at a steady rate. The latency of a transfer counts from
when it was due until its durable verdict. It is measured first without a flood, then during a flood
that sends a hundred times as many records over several connections. This is repeated for each kind
of flood. The node's largest resident memory is reported too.
"""

import multiprocessing
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import quantiles

from tangleway.lab.benchmarks.flood import FloodKind, FloodOrder, flood
from tangleway.lab.benchmarks.load import LoadGenerator
from tangleway.lab.benchmarks.machine import memory_bytes
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.sites import LedgerSite
from tangleway.lab.benchmarks.traffic import Traffic

ALONE = "the same victim alone, p99"
"""Name of the reference: the victim's latency without a flood."""

BEFORE = "before the floods"
"""Label of the node's memory before the floods, which later values are compared with."""

VICTIM_RATE = 100.0
"""Rate at which the victim submits transfers, the same as for a busy toll gate. [1/s]"""

TIMES = 100
"""Ratio of the flood's rate to the victim's."""

MEASURE_S = 3.0
"""Duration of each measurement. In this time 300 transfers are made, so the slowest hundredth
consists of three. [s]"""

LEAD_S = 1.0
"""How long a flood runs before the measurement. [s]"""

QUICK_S = 1.0
"""Length of a measurement in a quick run. [s]"""

QUICK_KINDS = (FloodKind.VALID, FloodKind.FORGED, FloodKind.ORPHANS, FloodKind.LOG_READERS)
"""Kinds of flood in a quick run."""

SIGNED_S = 60.0
"""How long signing a flood may take. [s]"""

_MS = 1_000.0
_MIB = 1_024**2


@dataclass(frozen=True, slots=True)
class _Figures:
    """Results of one flood: times in [ms], memory in [MiB]."""

    alone_ms: float
    flooded_ms: float
    sent: int
    resident_mib: float


def run(options: Options) -> list[Result]:
    """Measure what floods do to a victim.

    Args:
        options: How to run it. A quick run tries four kinds of floods, for a second each.

    Returns:
        For each kind of flood: ``fairness.KIND.p99_ms`` (compared with the victim's latency without
        a flood), ``fairness.KIND.offered`` and ``fairness.KIND.resident_mib``.

    Raises:
        UnexpectedVerdictError: The node refused a transfer of the victim.
    """
    kinds = QUICK_KINDS if options.is_quick else tuple(FloodKind)
    seconds = QUICK_S if options.is_quick else MEASURE_S
    traffic = Traffic()
    found: dict[FloodKind, list[_Figures]] = {kind: [] for kind in kinds}

    with (
        tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name,
        LedgerSite(Path(name), traffic.genesis) as site,
        LoadGenerator(site.endpoint, node_key=site.node_key) as victim,
    ):
        victim.send_all(traffic.funding(), in_flight=1)
        before_mib = memory_bytes(site.node.pid, "VmHWM") / _MIB
        bench = _Bench(site, traffic, victim, seconds)
        total = options.runs * len(kinds)
        for done in range(total):
            kind = kinds[done % len(kinds)]
            options.progress(done, total, kind.value)
            found[kind].append(bench.try_flood(kind))
        options.progress(total, total, "done")

    return [
        result
        for kind, figures in found.items()
        for result in _summarize_floods(kind, figures, seconds=seconds, before_mib=before_mib)
    ]


@dataclass(slots=True)
class _Bench:
    """Runs floods against a node, each from its own account."""

    site: LedgerSite
    traffic: Traffic
    victim: LoadGenerator
    seconds: float
    flooders: int = 0

    def try_flood(self, kind: FloodKind) -> _Figures:
        """Time the victim alone, then under a flood."""
        with _flood_process(self._next_order(kind)) as pipe:
            alone_ms = self._victim_p99_ms()
            _reset_peak_memory(self.site.node.pid)
            pipe.send("go")
            time.sleep(LEAD_S)
            flooded_ms = self._victim_p99_ms()
            pipe.send("stop")
            sent = pipe.recv()
        largest_mib = memory_bytes(self.site.node.pid, "VmHWM") / _MIB
        # The node must still serve after the flood.
        self.victim.one_at_a_time(self.traffic.payments_of_one(1))
        return _Figures(alone_ms, flooded_ms, sent, largest_mib)

    def _victim_p99_ms(self) -> float:
        """Return the 99th percentile of the times that the victim's payments take. [ms]"""
        payments = self.traffic.payments_of_one(int(self.seconds * VICTIM_RATE))
        return quantiles(self.victim.offered(payments, rate=VICTIM_RATE), n=100)[98] * _MS

    def _next_order(self, kind: FloodKind) -> FloodOrder:
        self.flooders += 1
        return FloodOrder(
            kind=kind,
            endpoint=self.site.endpoint,
            node_key=self.site.node_key,
            seed=self.traffic.seed(-self.flooders),
            parents=self.traffic.parents,
            rate=VICTIM_RATE * TIMES,
            seconds=LEAD_S + 2 * self.seconds,
        )


@contextmanager
def _flood_process(order: FloodOrder) -> "Iterator[multiprocessing.connection.Connection]":
    """Start a flood's process; yield its pipe once everything is signed."""
    context = multiprocessing.get_context("spawn")
    ours, theirs = context.Pipe()
    process = context.Process(target=flood, args=(order, theirs), daemon=True)
    process.start()
    try:
        assert ours.poll(SIGNED_S), "a flood is signed in time"
        ours.recv()
        yield ours
    finally:
        process.join(1.0)
        process.kill()
        process.join()
        ours.close()


def _summarize_floods(
    kind: FloodKind, figures: list[_Figures], *, seconds: float, before_mib: float
) -> list[Result]:
    name = f"fairness.{kind.value}"
    return [
        summarize(
            f"{name}.p99_ms",
            [run_.flooded_ms for run_ in figures],
            unit="ms",
            peer_name=ALONE,
            peer_figures=[run_.alone_ms for run_ in figures],
        ),
        summarize(
            f"{name}.offered",
            [run_.sent / (LEAD_S + seconds) for run_ in figures],
            unit="1/s",
            peer_name="the victim",
            peer_figures=[VICTIM_RATE for _ in figures],
        ),
        summarize(
            f"{name}.resident_mib",
            [run_.resident_mib for run_ in figures],
            unit="MiB",
            peer_name=BEFORE,
            peer_figures=[before_mib for _ in figures],
        ),
    ]


def _reset_peak_memory(pid: int) -> None:
    """Reset the system's record of a process's highest memory use."""
    Path(f"/proc/{pid}/clear_refs").write_text("5", "ascii")
