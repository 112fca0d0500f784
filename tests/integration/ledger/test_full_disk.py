"""A real node on a real, small disk: payloads stop in time, and a full disk can be pruned.

The disk is a tmpfs that only the test's own process can see, so this module runs as a program.
"""

import asyncio
import os
import shutil
import signal
import subprocess
import sys
from hashlib import sha256
from itertools import count
from pathlib import Path

import numpy as np
import pytest

from ledger_core import Policy, Verdict, data, log_key
from tangleway.cli.command import run_command
from tangleway.node import write_policy
from tangleway.node.client import LedgerClient
from tangleway.node.protocol import PAYLOAD_SIZE_MAX
from tests.integration.support.full_disk import fill
from tests.support.manual_pages import ROOT
from tests.support.processes.forked_process import template
from tests.support.processes.node_process import ANN, BEN, NETWORK, NODE_PAIR, NodeSite, now_us

AT_ONCE = 32
FREE_SHARE = 4
"""The flood ends at the first refusal after less than this part of the disk is free."""

EXIT_S = 240
"""How long the node may take to use up its write-ahead log, on a busy machine."""


async def flood(site: NodeSite, client: LedgerClient, disk: Path) -> int:
    """Submit payloads until the disk has no room, and return Ann's next sequence number."""
    payload = b"x" * PAYLOAD_SIZE_MAX
    fields = {"network": NETWORK, "parents": (site.origin,) * 2, "digest": sha256(payload).digest()}
    sequence = 0
    while True:
        records = [
            data(ANN, sequence=sequence + number, issued_at=now_us(), valid_for=300, **fields)
            for number in range(AT_ONCE)
        ]
        first, *_ = await client.submit(np.stack(records), dict.fromkeys(range(AT_ONCE), payload))
        if first.is_accepted:
            sequence += AT_ONCE
            continue
        assert first.verdict == Verdict.BUSY
        usage = shutil.disk_usage(disk)
        if usage.free < usage.total // FREE_SHARE:
            return sequence


async def pay_forever(site: NodeSite, client: LedgerClient, disk: Path, *, first: int) -> None:
    """Submit payments to a node whose disk is full.

    Each has its own commit. Batches could reach the limit on a full disk's payments before they
    have used up the write-ahead log.
    """
    for sequence in count(first):
        fill(disk)
        await client.submit(site.pay(ANN, BEN, sequence=sequence))


async def fill_and_prune(disk: Path) -> None:
    site = NodeSite(disk)
    write_policy(disk / "policy.toml", Policy(log_key("street", NODE_PAIR.public_key)))
    site.prepare(policy_file="policy.toml")
    await asyncio.to_thread(site.start)
    try:
        async with site.client(timeout_s=10) as client:
            sequence = await flood(site, client, disk)
            assert shutil.disk_usage(disk).free > shutil.disk_usage(disk).total // 8
            assert (await client.submit(site.pay(ANN, BEN, sequence=sequence)))[0].is_accepted

            # Payments are limited on a full disk, so they would take long to use up the log's room.
            write_ahead = disk / "data" / "log.sqlite-wal"
            os.truncate(write_ahead, write_ahead.stat().st_size)
            paying = asyncio.create_task(pay_forever(site, client, disk, first=sequence + 1))
            assert await asyncio.to_thread(site.process.wait, EXIT_S) == 3
            paying.cancel()

        fill(disk)
        command = ["ledger", "prune", str(disk / "data"), "--budget", "20MB"]
        assert await asyncio.to_thread(run_command, command) == 0
        site.process = None
        await asyncio.to_thread(site.start)
        assert (disk / "data" / "reserve").exists()
        async with site.client() as client:
            assert (await client.account(ANN.public_key)).next_sequence > sequence
    finally:
        if site.process is not None and site.process.poll() is None:
            site.end(signal.SIGKILL)


def test_payloads_cannot_fill_the_disk_and_a_full_disk_can_be_pruned(tmp_path: Path) -> None:
    mounted = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=64m tmpfs "$0" && exec "$@"']
    mounted.append(str(tmp_path))
    if not shutil.which("unshare") or subprocess.run([*mounted, "true"], check=False).returncode:
        pytest.skip("this machine lets no user mount a small disk: allow user namespaces")

    program = [sys.executable, "-m", "tests.integration.ledger.test_full_disk", str(tmp_path)]
    done = subprocess.run(
        [*mounted, *program], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert "only payloads were deleted" in done.stdout


if __name__ == "__main__":
    try:
        asyncio.run(fill_and_prune(Path(sys.argv[1])))
    finally:
        template().close()
