"""A node whose disk or clock is not today's says so and ends, before it pays anybody twice."""

import asyncio
import shutil
import signal
from dataclasses import replace
from pathlib import Path

import pytest

from ledger_core import UnavailableError
from tangleway.node import write_policy
from tangleway.node.audit import audit
from tangleway.node.process import now_us
from tangleway.node.process.clock import is_synchronised, uptime_us
from tests.integration.support.validator_processes import policy_of, validators
from tests.support.patience import until
from tests.support.processes.node_process import ANN, BEN, CLEO, END_S, NodeSite, running_node

HOUR_US = 3_600_000_000


async def test_node_restored_from_an_old_backup_exits_before_allowing_a_double_spend(
    tmp_path: Path,
) -> None:
    """A validator has the transaction that the backup lacks."""
    site = NodeSite(tmp_path)
    write_policy(tmp_path / "policy.toml", policy_of(["city"], quorum=1))
    site.prepare(policy_file="policy.toml")
    site.start()
    site.end(signal.SIGTERM)
    shutil.copytree(tmp_path / "data", tmp_path / "yesterday")
    site.configure(
        policy_file="policy.toml", bind=site.ready["endpoint"], publish=site.ready["publish"]
    )
    site.start()
    async with validators(site, ["city"]):
        async with site.client() as client:
            [answer] = await client.submit(site.pay(ANN, BEN, sequence=0))
            assert answer.position is not None
            await client.final(answer.position, timeout_s=END_S)
        site.end(signal.SIGKILL)
        shutil.rmtree(tmp_path / "data")
        shutil.copytree(tmp_path / "yesterday", tmp_path / "data")
        site.start()
        assert site.process is not None
        async with site.client(timeout_s=1) as client:
            with pytest.raises(UnavailableError):
                await client.submit(site.pay(ANN, CLEO, sequence=0))
        site.process.communicate(timeout=END_S)
        assert site.process.returncode == 5
        assert "is an old copy: it ends at 1 transactions, but this node has signed 2" in site.log


async def test_node_whose_log_is_older_than_its_snapshots_reports_that_it_may_be_outdated(
    tmp_path: Path,
) -> None:
    """As on a database server: the node asks its validators before it accepts anything."""
    site, files = NodeSite(tmp_path), ("log.sqlite", "checkpoints.sqlite")
    policy = replace(policy_of(["city"], quorum=1), snapshot_every=2)
    write_policy(tmp_path / "policy.toml", policy)
    site.prepare(policy_file="policy.toml")
    site.start()
    site.end(signal.SIGTERM)
    for name in files:
        shutil.copy(tmp_path / "data" / name, tmp_path)
    site.start()
    async with site.client() as client:
        await client.submit([site.pay(ANN, BEN, sequence=number) for number in range(3)])
    site.end(signal.SIGTERM)
    for path in (tmp_path / "data").glob("*.sqlite*"):
        path.unlink()
    for name in files:
        shutil.copy(tmp_path / name, tmp_path / "data")
    site.start()
    async with site.client(timeout_s=1) as client:
        assert (await client.info()).is_unsure
    assert "This ledger is a copy" in site.log
    site.end(signal.SIGTERM)


async def test_client_refuses_to_pay_at_a_node_without_validators_that_was_rolled_back(
    tmp_path: Path,
) -> None:
    """The client has paid there before the restore."""
    site = NodeSite(tmp_path)
    site.prepare()
    site.start()
    site.configure(bind=site.ready["endpoint"], publish=site.ready["publish"])
    site.end(signal.SIGTERM)
    shutil.copytree(tmp_path / "data", tmp_path / "yesterday")
    site.start()
    async with site.client(timeout_s=END_S) as client:
        [answer] = await client.submit(site.pay(ANN, BEN, sequence=0))
        assert answer.position == 1
        site.end(signal.SIGKILL)
        shutil.rmtree(tmp_path / "data")
        shutil.copytree(tmp_path / "yesterday", tmp_path / "data")
        site.start()
        await client.info()
        with pytest.raises(UnavailableError, match="runs on an old copy"):
            await client.submit(site.pay(ANN, CLEO, sequence=0))
        assert (await client.info()).size == 1
    site.end(signal.SIGTERM)


def copy_checkpoints_first(data: Path, copy: Path) -> None:
    """Copy a data directory in a fixed order; that of `copytree` depends on the file system."""
    copy.mkdir()
    for file in sorted(data.glob("checkpoints.*")):
        shutil.copy2(file, copy)
    shutil.copytree(data, copy, ignore=shutil.ignore_patterns("checkpoints.*"), dirs_exist_ok=True)


async def test_file_copy_of_a_running_node_passes_the_audit(tmp_path: Path) -> None:
    """It has all that was accepted when the copy began, if no checkpoint is newer than the log."""
    async with running_node(tmp_path) as site, site.client() as client:
        reported = 0

        async def pay() -> None:
            nonlocal reported
            while True:
                await client.submit([site.pay(ANN, BEN, sequence=reported + n) for n in range(20)])
                reported += 20

        paying = asyncio.create_task(pay())
        await until(lambda: reported > 0, "a payment")
        for number in range(3):
            before = reported
            copy = tmp_path / f"copy{number}"
            await asyncio.to_thread(copy_checkpoints_first, tmp_path / "data", copy)
            found = await asyncio.to_thread(audit, copy)
            assert found.ok, found
            assert found.size > before
        paying.cancel()
        await asyncio.gather(paying, return_exceptions=True)


async def test_node_of_an_existing_network_with_no_data_takes_no_payment_until_a_validator_is_up(
    tmp_path: Path,
) -> None:
    """Its disk may not be mounted."""
    site = NodeSite(tmp_path)
    write_policy(tmp_path / "policy.toml", policy_of(["city"], quorum=1))
    site.prepare(policy_file="policy.toml", founded_us=now_us() - 2 * HOUR_US)
    site.start()
    payment = site.pay(ANN, BEN, sequence=0)
    async with site.client(timeout_s=1) as client:
        assert (await client.info()).is_unsure
        with pytest.raises(UnavailableError):
            await client.submit(payment)
    async with validators(site, ["city"]), site.client() as client:
        assert (await client.submit(payment))[0].position == 1
    assert "This ledger is empty, although its network is older" in site.log
    site.end(signal.SIGTERM)


@pytest.mark.parametrize(("ahead_us", "way"), [(HOUR_US, "ahead"), (-HOUR_US, "back")])
def test_node_refuses_to_start_after_its_clock_jumped_by_an_hour(
    tmp_path: Path, ahead_us: int, way: str
) -> None:
    """The machine's uptime contradicts the time."""
    if is_synchronised():
        pytest.skip("a time server keeps this machine's clock right, so the node believes it")
    site = NodeSite(tmp_path)
    site.prepare()
    (tmp_path / "data").mkdir()
    boot = Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip()
    note = tmp_path / "data" / "clock"
    note.write_text(f"{boot} {uptime_us()} {now_us() - ahead_us}\n", "ascii")
    code, message = site.fail()
    assert (code, f"clock was set {way} by 3,6" in message) == (3, True)
