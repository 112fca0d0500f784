"""Benchmarks of a stored ledger: its audit, and the restart of a killed node.

The ledgers are written by a real node that received transfers over its socket.
"""

import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ledger_core import DamagedError
from tangleway.lab.benchmarks.building_blocks import PEER, verify_rate
from tangleway.lab.benchmarks.load import LoadGenerator
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.sites import LedgerSite
from tangleway.lab.benchmarks.traffic import Traffic
from tangleway.node.audit import audit

AUDITED = 400_000
"""Number of records in the ledger that is audited: as many as a node handles in ten seconds at
40,000 records a second."""

AUDITED_QUICK = 50_000
"""Number of records in an audited ledger, in a quick run."""

KILLED_WITH = 1_000_000
"""Number of transfers in the ledger when its node is killed."""

KILLED_WITH_QUICK = 100_000
"""Number of transfers in the ledger when its node is killed, in a quick run."""

IN_HAND = 64 * 64
"""Number of transfers that the node has received but not finished when it is killed."""

EMPTY = "the same with an empty ledger"
"""Name of the reference: a restart with an empty ledger. It shows how long Python, its libraries
and the sockets take."""


def run_verify(options: Options) -> list[Result]:
    """Measure the audit of a whole ledger, as ``tangleway ledger verify`` does it.

    Returns:
        ``verify.rate``.

    Raises:
        DamagedError: The audit found a fault.
    """
    records = AUDITED_QUICK if options.is_quick else AUDITED
    runs = options.runs
    report = options.progress
    traffic = Traffic()
    rates = []
    beside = []
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        with _filled_node(Path(name), traffic, records=records, options=options) as site:
            site.stop()

        sample = traffic.combined_payments(1_024)
        for done in range(runs):
            report(done, runs, f"judging {records:,} transactions")
            beside.append(verify_rate(sample))
            begin_s = time.perf_counter()
            result = audit(site.node.data, policy=site.policy, engine=options.engine)
            rates.append(result.size / (time.perf_counter() - begin_s))
            if not result.ok:
                raise DamagedError(f"The audit found something wrong: {result.reason}")

    report(runs, runs, "done")
    return [summarize("verify.rate", rates, unit="records/s", peer_name=PEER, peer_figures=beside)]


def run_restart(options: Options) -> list[Result]:
    """Measure how soon a node answers again after it was killed under load (SIGKILL).

    Returns:
        ``restart.seconds``: from the start of the process to the first answer.
    """
    records = KILLED_WITH_QUICK if options.is_quick else KILLED_WITH
    runs = options.runs
    report = options.progress
    traffic = Traffic()
    found = []
    beside = []
    with tempfile.TemporaryDirectory(dir=options.folder, prefix="tangleway-bench-") as name:
        for which in ("full", "empty"):
            (Path(name) / which).mkdir()
        with (
            LedgerSite(Path(name) / "empty", traffic.genesis, engine=options.engine) as empty,
            _filled_node(Path(name) / "full", traffic, records=records, options=options) as full,
        ):
            # Each run sends the same transfers: a killed node may have lost some of them, and would
            # refuse later ones, because their accounts' sequence numbers would have gaps.
            in_hand = traffic.combined_payments(IN_HAND)
            for done in range(runs):
                report(done, runs, f"restarting with {records:,} transactions")
                beside.append(_time_restart_s(empty, []))
                found.append(_time_restart_s(full, in_hand))

    report(runs, runs, "done")
    return [summarize("restart.seconds", found, unit="s", peer_name=EMPTY, peer_figures=beside)]


@contextmanager
def _filled_node(
    place: Path, traffic: Traffic, *, records: int, options: Options
) -> Iterator[LedgerSite]:
    """Run a node whose ledger has this many transfers."""
    with (
        LedgerSite(place, traffic.genesis, engine=options.engine) as site,
        LoadGenerator(site.endpoint, node_key=site.node_key) as load,
    ):
        site.wait_for_engines()
        options.progress(0, options.runs, f"sending {records:,} transactions to a node")
        load.send_all(traffic.funding())
        load.send_all(traffic.stream(records))
        yield site


def _time_restart_s(site: LedgerSite, in_hand: list[bytes]) -> float:
    """Kill and restart a node; return the time until its first answer. [s]"""
    with LoadGenerator(site.endpoint, node_key=site.node_key) as load:
        if in_hand:
            load.hand_in(in_hand)
        site.node.kill()
    begin_s = time.perf_counter()
    site.node.start()
    with LoadGenerator(site.endpoint, node_key=site.node_key) as load:
        load.ask_size()
    return time.perf_counter() - begin_s
