"""A node and a validator as processes, with everything that they keep on a PostgreSQL server."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from ledger_core import KeyPair, Records, Verdict, verify_receipt
from tangleway.node import LedgerClient, NodeSettings
from tangleway.node.audit import audit, find_ledger, stored_receipt
from tangleway.node.errors import DataInUseError
from tangleway.node.store import DataDirectory, open_stores
from tangleway.settings import load
from tests.integration.ledger.command_results import checked, tangleway
from tests.integration.support.validator_processes import policy_of, put_policy, validators
from tests.support.node.street import id_of
from tests.support.patience import until
from tests.support.processes.node_process import ANN, BEN, END_S, SUPPLY, NodeSite, running_node
from tests.support.processes.postgres_server import PASSWORD, PostgresServer, store_of
from tests.support.shares import slow_after


async def test_killing_node_and_validator_loses_nothing_and_the_audit_passes(
    tmp_path: Path, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Node and validator are killed, come back with all they had, and each ledger is sound."""
    store, other = store_of(postgres_server), store_of(postgres_server)
    policy = put_policy(tmp_path, policy_of(["city"], quorum=1))
    async with running_node(tmp_path, store=store, policy_file=policy) as site:
        monkeypatch.setenv("TANGLEWAY_STORE", other)  # for the validator
        async with validators(site, ["city"]) as operators, site.client() as client:
            monkeypatch.delenv("TANGLEWAY_STORE")
            paid = [site.pay(ANN, BEN, sequence=number) for number in range(5)]
            answers = await client.submit(paid)
            assert [answer.position for answer in answers] == [1, 2, 3, 4, 5]
            await client.final(5, timeout_s=END_S)
            await asyncio.to_thread(operators["city"].end, signal.SIGKILL)
            await asyncio.to_thread(site.end, signal.SIGKILL)
            site.configure(bind=site.ready["endpoint"], store=store, policy_file=policy)
            await asyncio.to_thread(site.start)
            assert [answer.position for answer in await client.submit(paid)] == [1, 2, 3, 4, 5]
            await client.submit(site.pay(ANN, BEN, sequence=5))
            assert (await client.info()).balances == SUPPLY
            monkeypatch.setenv("TANGLEWAY_STORE", other)
            await asyncio.to_thread(operators["city"].start)
            assert operators["city"].ready["size"] == 6
            await client.final(6, timeout_s=END_S)
            found = await asyncio.to_thread(checked, "ledger", "verify", site.folder / "data")
            assert (found[0], found[1]["ok"]) == (0, True), found
        assert await asyncio.to_thread(site.end, signal.SIGTERM) == 0
    assert_nothing_in_files(tmp_path / "data", tmp_path / "city" / "data")
    assert audit(tmp_path / "city" / "data").ok
    receipt = stored_receipt(find_ledger(tmp_path), id_of(paid[2]))
    proved = verify_receipt(receipt.encode(), policy_of(["city"], quorum=1))
    assert (proved.position, list(proved.cosigned.signed_at_s)) == (3, ["city"])


def assert_nothing_in_files(*folders: Path) -> None:
    """Data directories have no database beside the note that says where they are."""
    for folder in folders:
        assert list(folder.glob("*.sqlite*")) == []
        assert (folder / "store.url").is_file()


async def submit_all(
    client: LedgerClient, records: Sequence[Records], promised: dict[bytes, int]
) -> None:
    """Hand records in one by one, and note where the accepted ones stand."""
    for record in records:
        (answer,) = await client.submit(record)
        if answer.verdict is Verdict.ACCEPTED and answer.position is not None:
            promised[id_of(record)] = answer.position


async def test_database_crash_stops_the_node_and_loses_no_acknowledged_transaction(
    tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    """The server dies under load, as in a power cut."""
    with PostgresServer(server_program("postgres").resolve().parent) as server:
        store = store_of(server)
        async with running_node(tmp_path, store=store) as site:
            payers = [KeyPair.from_seed(bytes([20 + number]) * 32) for number in range(4)]
            promised: dict[bytes, int] = {}
            async with site.client() as client:
                await client.submit(
                    [site.pay(ANN, payer, sequence=n, amount=500) for n, payer in enumerate(payers)]
                )
                lists = [[site.pay(p, BEN, sequence=n) for n in range(150)] for p in payers]
                tasks = [asyncio.create_task(submit_all(client, some, promised)) for some in lists]
                await until(lambda: len(promised) >= 60, "the load")
                await asyncio.to_thread(server.stop)
                assert await asyncio.to_thread(ended, site) == 3
                assert not any(task.done() for task in tasks)
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)
            assert "PostgreSQL at" in site.log
            assert "is offline" in site.log
            await asyncio.to_thread(server.start)
            site.configure(store=store)
            await asyncio.to_thread(site.start)
            async with site.client() as client:
                info = await client.info()
                assert info.balances == SUPPLY
                assert info.size >= 5 + len(promised)
                known = [one for some in lists for one in some if id_of(one) in promised]
                again = await client.submit(known)
                assert {answer.verdict for answer in again} == {Verdict.ALREADY_ACCEPTED}
                assert [answer.position for answer in again] == [
                    promised[id_of(one)] for one in known
                ]


def ended(site: NodeSite) -> int:
    """Wait for a node that ends by itself, and return its exit code."""
    assert site.process is not None
    site.process.communicate(timeout=END_S)
    code, site.process = site.process.returncode, None
    return code


async def test_a_second_node_in_the_schema_is_refused(
    tmp_path: Path, postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Another directory does not help: the sentence names the process that works there."""
    store = store_of(postgres_server)
    monkeypatch.setattr("tangleway.node.store.postgres_database.LOCK_WAIT", "50ms")
    async with running_node(tmp_path, store=store) as site, site.client() as client:
        assert site.process is not None
        with (
            DataDirectory(tmp_path / "other") as other,
            pytest.raises(DataInUseError, match=f"process {site.process.pid} on"),
        ):
            open_stores(other, store)
        assert not (tmp_path / "other" / "store.url").exists()
        (answer,) = await client.submit(site.pay(ANN, BEN, sequence=0))
        assert answer.verdict is Verdict.ACCEPTED


async def test_idle_node_exits_when_it_loses_its_database_lock(
    tmp_path: Path, postgres_server: PostgresServer
) -> None:
    """Another node may hold the lock by now."""
    async with running_node(tmp_path, store=store_of(postgres_server)) as site:
        with postgres_server.connect("public") as connection:
            connection.execute(
                "SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory'"
            )
        assert await asyncio.to_thread(ended, site) == 3
        assert "is offline" in site.log


async def test_database_password_appears_in_no_log_file_or_error(
    tmp_path: Path, postgres_server: PostgresServer
) -> None:
    """A wrong password is reported as such."""
    schema = postgres_server.schema().replace(" ", "%20").replace('"', "%22")
    store = postgres_server.tcp_url.replace("@", f":{PASSWORD}@") + f"?schema={schema}"
    async with running_node(tmp_path, store=store) as site:
        note = (tmp_path / "data" / "store.url").read_text()
        assert PASSWORD not in site.log + note
        assert await asyncio.to_thread(site.end, signal.SIGTERM) == 0
        site.configure(store=store.replace(PASSWORD, "an0ther-one"))
        code, message = await asyncio.to_thread(site.fail)
        assert (code, "password authentication failed" in message) == (3, True)
        assert "an0ther-one" not in message
        site.configure(store=postgres_server.tcp_url + f"?schema={schema}")
        done = await asyncio.to_thread(started_briefly, site, {"PGPASSWORD": PASSWORD})
        assert done == 0


@pytest.mark.parametrize("form", slow_after(1, ["records", "jsonl", "tiles"]))
async def test_postgresql_ledger_can_be_exported_and_continued_in_sqlite_files(
    tmp_path: Path, postgres_server: PostgresServer, form: str
) -> None:
    """It is exported while its node runs, and the balances stay the same."""
    out, stored = tmp_path / "out", tmp_path / "files"
    async with running_node(tmp_path, store=store_of(postgres_server)) as site:
        async with site.client() as client:
            paid = [site.pay(ANN, BEN, sequence=number, amount=5) for number in range(3)]
            await client.submit(paid[:2])
            await client.final(2, timeout_s=END_S)
            await client.submit(paid[2])
            await client.final(3, timeout_s=END_S)
            words = ("ledger", "export", tmp_path / "data", "-o", out, "--format", form)
            code, _, complaint = await asyncio.to_thread(tangleway, *words)
            assert code == 0, complaint
        assert await asyncio.to_thread(site.end, signal.SIGTERM) == 0
        words = ("ledger", "import", out, "--data", stored, "--genesis", tmp_path / "genesis")
        code, _, complaint = await asyncio.to_thread(tangleway, *words)
        assert code == 0, complaint
        site.configure(data="files")
        await asyncio.to_thread(site.start)
        async with site.client() as client:
            assert (await client.account(BEN.public_key)).balance >= 10, (
                "tiles end with what is final"
            )
            again = await client.submit([*paid, site.pay(ANN, BEN, sequence=3)])
            assert [answer.position for answer in again] == [1, 2, 3, 4]
            assert (await client.account(BEN.public_key)).balance == 16
    assert (stored / "log.sqlite").is_file()


def started_briefly(site: NodeSite, variables: dict[str, str]) -> int:
    """Start a node with variables around it, end it, and return its exit code."""
    assert load(site.folder / "node.toml", NodeSettings).store is not None
    with subprocess.Popen(
        [sys.executable, *site.command[1:]],
        env={**os.environ, **variables},
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
    ) as process:
        assert process.stdout is not None
        assert b"ready" in process.stdout.readline()
        assert PASSWORD.encode() not in Path(f"/proc/{process.pid}/cmdline").read_bytes()
        process.terminate()
        return process.wait(20)
