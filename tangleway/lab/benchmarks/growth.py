"""The benchmark of growth: does a ledger of five million records cost more than a small one?

A node receives transfers over its socket while other processes sign more. Its rate and memory are
measured around 100,000 records and again at the end, with records signed beforehand; its disk space
is measured at even steps in between.
"""

import tempfile
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from ledger_core import RECORD_SIZE
from tangleway.lab.benchmarks.load import LoadGenerator
from tangleway.lab.benchmarks.machine import memory_bytes
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.sites import LedgerSite
from tangleway.lab.benchmarks.traffic import CHUNK, TOGETHER, Traffic

YOUNG = 100_000
"""Size of the small ledger. [records]"""

RECORDS = 5_000_000
"""Size of the large ledger: a month of a busy site. [records]"""

RECORDS_QUICK = 250_000
"""Size of the large ledger in a quick run, which makes the same measurements. [records]"""

MEASURED = 65_536
"""Number of transfers in each measurement of the rate. They take a third of a second, in which the
index writes four files; in one of four measurements, it also merges files."""

SPACE_STEPS = 5
"""Number of times that disk space is measured while the ledger grows from the small to the large
size."""

_MB = 1_000_000


def run(options: Options, *, young: int = YOUNG, grown: int | None = None) -> list[Result]:
    """Measure a node that grows.

    Args:
        options: How to run it; each figure is taken several times at both sizes.
        young: Size of the small ledger. [records]
        grown: Size of the large one; None: five million, or fewer in a quick run. [records]

    Returns:
        ``growth.rate_ratio``, ``growth.resident_mb`` (memory added between the two sizes) and
        ``growth.disk_bytes`` (of all files, for each transfer).

    Raises:
        UnexpectedVerdictError: The node refused a transfer.
    """
    grown = grown or (RECORDS_QUICK if options.is_quick else RECORDS)
    traffic = Traffic()

    with (
        tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name,
        LedgerSite(Path(name), traffic.genesis, engine=options.engine) as site,
        LoadGenerator(site.endpoint, node_key=site.node_key) as load,
    ):
        site.wait_for_engines()
        growing = _Growing(site, load, traffic, options)
        load.send_all(traffic.funding())
        growing.feed_until(young, of=grown)
        young_rates, young_mb = growing.measure_rates()
        for step in range(1, SPACE_STEPS + 1):
            growing.feed_until(young + (grown - young) * step // SPACE_STEPS, of=grown)
            growing.measure_space()
        rates, resident_mb = growing.measure_rates()
    options.progress(grown, grown, "done")

    ratios = [rate / young_rate for rate, young_rate in zip(rates, young_rates, strict=True)]
    return [
        summarize("growth.rate_ratio", ratios, unit="ratio"),
        summarize(
            "growth.resident_mb",
            [after - before for after, before in zip(resident_mb, young_mb, strict=True)],
            unit="MB",
        ),
        summarize(
            "growth.disk_bytes",
            growing.space,
            unit="bytes/transfer",
            peer_name="the record itself",
            peer_figures=[float(RECORD_SIZE)] * len(growing.space),
        ),
    ]


class _Growing:
    """Feeds a node and measures it."""

    def __init__(
        self, site: LedgerSite, load: LoadGenerator, traffic: Traffic, options: Options
    ) -> None:
        self.space: list[float] = []
        self._site = site
        self._load = load
        self._traffic = traffic
        self._options = options

    def feed_until(self, size: int, *, of: int) -> None:
        """Submit transfers until the ledger has about `size` records."""
        missing = size - self._load.ask_size()
        if missing < CHUNK:
            return
        stream = self._with_progress(
            self._traffic.stream(missing // CHUNK * CHUNK), size - missing, of
        )
        self._load.send_all(stream)

    def measure_rates(self) -> tuple[list[float], list[float]]:
        """Measure the node's rate [1/s] and its resident memory [MB] several times."""
        rates = []
        resident = []
        for _ in range(self._options.runs):
            submissions = self._traffic.combined_payments(MEASURED)
            rates.append(MEASURED / self._load.send_all(submissions))
            resident.append(memory_bytes(self._site.node.pid, "VmRSS") / _MB)
        return rates, resident

    def measure_space(self) -> None:
        """Measure the disk space that each record takes, in all files together."""
        files = [path for path in self._site.node.data.rglob("*") if path.is_file()]
        self.space.append(sum(path.stat().st_size for path in files) / self._load.ask_size())

    def _with_progress(
        self, submissions: Iterator[bytes], size: int, total: int
    ) -> Iterator[bytes]:
        """Pass submissions on, and report the progress."""
        while part := list(islice(submissions, CHUNK // TOGETHER)):
            self._options.progress(size, total, "sending transactions to the node")
            yield from part
            size += CHUNK
