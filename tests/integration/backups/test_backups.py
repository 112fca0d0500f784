"""A backup of a ledger at work is whole, is carried on, and gives a node its ledger back."""

import asyncio
import json
import signal
from pathlib import Path

from ledger_core import Verdict
from tangleway.node.audit import audit
from tangleway.node.exports import back_up
from tests.support.patience import until
from tests.support.processes.node_process import ANN, BEN, NodeSite, running_node
from tests.support.processes.postgres_server import PostgresServer, store_of
from tests.support.processes.running_command import run_here


async def reported(*words: object, code: int = 0) -> dict[str, object]:
    """Run a command and return its document, of a failed one what it complained of."""
    words = (*words, "--json")[: None if not code else -1]
    done = await asyncio.to_thread(run_here, *map(str, words))
    assert done.returncode == code, done.stderr
    return {"complaint": done.stderr} if code else json.loads(done.stdout)


async def pay(site: NodeSite, count: int, *, first: int = 0) -> None:
    """Pay Ben so often."""
    async with site.client() as client:
        records = [site.pay(ANN, BEN, sequence=first + number) for number in range(count)]
        assert {one.verdict for one in await client.submit(records)} == {Verdict.ACCEPTED}


async def test_backup_taken_under_load_is_complete_and_passes_the_audit(tmp_path: Path) -> None:
    """Each one has all transactions that were accepted when it began."""
    async with running_node(tmp_path) as site:
        paid, kept = 0, tmp_path / "kept"

        async def pay_on() -> None:
            nonlocal paid
            while True:
                await pay(site, 20, first=paid)
                paid += 20

        paying = asyncio.create_task(pay_on())
        await until(lambda: paid > 0, "a payment")
        for _ in range(3):
            before = paid
            copying = back_up(site.folder / "data", kept, progress=lambda _done, _all: None)
            found = await asyncio.to_thread(asyncio.run, copying)
            assert found.size > before
            result = await asyncio.to_thread(audit, kept)
            assert (result.ok, result.size) == (True, found.size), result
        paying.cancel()
        await asyncio.gather(paying, return_exceptions=True)


async def test_node_accepts_payments_again_after_its_lost_ledger_is_restored_from_a_backup(
    tmp_path: Path,
) -> None:
    """A repeated backup adds nothing."""
    kept = tmp_path / "kept"
    async with running_node(tmp_path) as site:
        await pay(site, 3)
        assert (await reported("ledger", "backup", site.folder, "-o", kept))["new"] == 4
        assert (await reported("ledger", "backup", site.folder, "-o", kept))["new"] == 0
        await asyncio.to_thread(site.end, signal.SIGTERM)
        (tmp_path / "data").rename(tmp_path / "lost")
        found = await reported("ledger", "restore", kept, "--config", tmp_path / "node.toml")
        assert (found["records"], found["place"]) == (4, str(tmp_path / "data"))
        await asyncio.to_thread(site.start)
        assert "This ledger is a copy: later payments may be missing" in site.log
        await pay(site, 1, first=3)


async def test_older_data_cannot_overwrite_a_newer_ledger_or_backup(tmp_path: Path) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    async with running_node(tmp_path) as site:
        await reported("ledger", "backup", site.folder, "-o", old)
        await pay(site, 3)
        await reported("ledger", "backup", site.folder, "-o", new)
        await asyncio.to_thread(site.end, signal.SIGTERM)
    said = await reported("ledger", "restore", old, "--data", tmp_path / "data", code=2)
    assert "ends at 1 transactions" in str(said["complaint"])
    assert "already has 4" in str(said["complaint"])
    said = await reported("ledger", "backup", old, "-o", new, code=2)
    assert "start the node on the backup" in str(said["complaint"])
    said = await reported(
        "ledger", "restore", tmp_path / "none", "--data", tmp_path / "other", code=2
    )
    assert "has no backup" in str(said["complaint"])


async def test_ledger_moves_to_postgresql_and_back_through_backups(
    tmp_path: Path, postgres_server: PostgresServer
) -> None:
    """Balances stay the same."""
    async with running_node(tmp_path) as site:
        await pay(site, 3)
        await asyncio.to_thread(site.end, signal.SIGTERM)
        await reported("ledger", "backup", site.folder, "-o", tmp_path / "files")
        site.configure(data="there", store=store_of(postgres_server))
        await reported("ledger", "restore", tmp_path / "files", "--config", tmp_path / "node.toml")
        await asyncio.to_thread(site.start)
        await pay(site, 3, first=3)
        await reported("ledger", "backup", tmp_path / "there", "-o", tmp_path / "server")
        await asyncio.to_thread(site.end, signal.SIGTERM)
        site.configure(data="back")
        await reported("ledger", "restore", tmp_path / "server", "--config", tmp_path / "node.toml")
        await asyncio.to_thread(site.start)
        async with site.client() as client:
            assert (await client.account(BEN.public_key)).balance == 6
