"""How long does a node with millions of accounts stand still?

    nice python -m tests.integration.benchmarks.many_accounts --accounts 5000000

A node gets a snapshot of its own ledger with that many more accounts, all empty. Then a client pays
new payees one by one, while the node makes further snapshots. On a busy machine an answer also
waits for other processes. So the node's processor time is measured, too: it has stood still for no
longer than either.
"""

import argparse
import sys
import tempfile
import time
from pathlib import Path

import numpy as np

from ledger_core import KeyPair, Note, Snapshot, SnapshotHead, sign_snapshot, transfer
from ledger_core.proofs.snapshots import ACCOUNT_ROW, rising_order
from tangleway.lab.benchmarks.load import LoadGenerator
from tangleway.lab.benchmarks.sites import OFTEN, LedgerSite
from tangleway.lab.benchmarks.traffic import NETWORK, VALID_FOR_S, Traffic
from tangleway.node.snapshots import SnapshotFolder

PAYMENTS = 3 * OFTEN
"""Enough for three snapshots."""

UNLIMITED = 1 << 50
"""Disk space with which nothing is pruned, but snapshots are made often. [bytes]"""


def with_accounts(site: LedgerSite, count: int) -> None:
    """Add empty accounts to the latest snapshot of a stopped node."""
    folder = SnapshotFolder(site.node.data / "snapshots")
    size = folder.sizes[0]
    old = folder.snapshot(size)
    more = np.zeros(count, ACCOUNT_ROW)
    more["key"] = np.random.default_rng(1).integers(0, 256, (count, 32), np.uint8)
    rows = np.concatenate([old.accounts, more])
    new = Snapshot(
        network=old.network, genesis_id=old.genesis_id, supply=old.supply, at_us=old.at_us,
        tree=old.tree, accounts=rows[rising_order(rows["key"])], holds=old.holds, closed=old.closed,
    )  # fmt: skip
    name = site.policy.log.name
    head = SnapshotHead(name, size, new.root, new.digest())
    note = Note(head.text()).signed_by(sign_snapshot(site.node_key_pair, name, head))
    folder.save(size, new.parts(), tiles=folder.tiles(size), note=note, chain=folder.chain(size))


def times_s(pid: int) -> np.ndarray[tuple[int], np.dtype[np.float64]]:
    """Return how long a process worked, its loop worked, and its loop waited for a core. [s]"""
    reported = {
        int(task.parent.name): np.array(task.read_text("ascii").split()[:2], np.float64)
        for task in Path(f"/proc/{pid}/task").glob("*/schedstat")
    }
    return np.array([sum(one[0] for one in reported.values()), *reported[pid]]) / 1e9


def payment(traffic: Traffic, number: int) -> bytes:
    """Sign a payment to a new payee."""
    return transfer(
        KeyPair.from_seed(traffic.seed(0)),
        network=NETWORK,
        parents=traffic.parents,
        target=KeyPair.generate().public_key,
        amount=1,
        sequence=number,
        issued_at=time.time_ns() // 1_000,
        valid_for=VALID_FOR_S,
    ).tobytes()


def main() -> None:
    """Run a node with many accounts, and print its longest pauses."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--accounts", type=int, default=5_000_000)
    parser.add_argument("--payments", type=int, default=PAYMENTS)
    asked = parser.parse_args()
    traffic = Traffic()
    with (
        tempfile.TemporaryDirectory() as name,
        LedgerSite(Path(name), traffic.genesis, budget_bytes=UNLIMITED, engine="sodium") as site,
    ):
        with LoadGenerator(site.endpoint, node_key=site.node_key) as load:
            load.send_all(traffic.funding(), in_flight=1)
            load.send_all(traffic.combined_payments(OFTEN))
        site.node.stop()
        with_accounts(site, asked.accounts)
        site.node.start()
        site.wait_for_engines()
        with LoadGenerator(site.endpoint, node_key=site.node_key) as load:
            pauses = []
            for number in range(asked.payments):
                signed, before_s = payment(traffic, number), times_s(site.node.pid)
                [took_s] = load.one_at_a_time([signed])
                worked_s, loop_s, waited_s = (times_s(site.node.pid) - before_s).tolist()
                stood_s = min(worked_s, took_s - waited_s)
                pauses.append((stood_s, took_s, worked_s, loop_s, waited_s, number))
        site.node.stop()
        snapshots = len(SnapshotFolder(site.node.data / "snapshots").sizes)
    assert snapshots > 1, "further snapshots were made"
    sys.stdout.write(
        "payment: stood still, took; node worked, its loop worked, waited for a core\n"
    )
    for *spent_s, number in sorted(pauses, reverse=True)[:8]:
        times = ", ".join(f"{1e3 * one_s:.1f} ms" for one_s in spent_s)
        sys.stdout.write(f"{number}: {times}\n")


if __name__ == "__main__":
    main()
