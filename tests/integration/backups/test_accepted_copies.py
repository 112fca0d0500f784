"""What an operator does when a restored node or validator waits."""

import asyncio
import re
import shutil
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest

from ledger_core import KeyPair, UnavailableError
from tangleway.node import LedgerClient, read_policy, write_policy
from tangleway.node.snapshots import SnapshotFolder
from tangleway.node.store import DataDirectory
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.settings import read_key
from tangleway.wallet import Teller
from tests.integration.backups.town_restores import do, printed
from tests.integration.support.town_machines import Machines, machine_ports
from tests.support.patience import PATIENCE_S, until
from tests.support.processes.postgres_server import store_of
from tests.support.processes.running_command import read_until, running_command

SHOP = KeyPair.from_seed(bytes([9]) * 32).public_key


@pytest.fixture
def start(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TANGLEWAY_ENGINE", "sodium")
    with ExitStack() as stack:
        yield lambda *words: stack.enter_context(running_command(*words))


def stop(*processes):
    for each in processes:
        each.terminate()
        each.wait(PATIENCE_S)


async def pay(*, is_final=False, timeout_s=PATIENCE_S):
    """Pay the shop, and return its balance."""
    node, policy = KnownNetwork.read(Path("street")).node, read_policy("street/policy.toml")
    async with LedgerClient(
        node.endpoint, node_key=node.key, policy=policy, timeout_s=timeout_s
    ) as client:
        paid = await Teller(client, network="street").pay(read_key("street/treasury.key"), SHOP, 1)
        if is_final:
            await client.final(paid.position, timeout_s=PATIENCE_S)
        return (await client.account(SHOP)).balance


async def test_ledger_copy_without_a_validator_takes_payments_only_after_an_operator_accepts_it(
    start, postgres_server, server_program
):
    server_program("mosquitto")
    with Machines(Path("street").absolute(), engine="sodium") as machines:
        await do(
            "ledger",
            "new",
            "street",
            "--folder",
            "old",
            "--port",
            machine_ports(),
            "--validator",
            "city",
        )
        node = start("node", "old/node/node.toml")
        await asyncio.to_thread(read_until, node, '"serving"')
        stop(node)
        file = Path("old/node/policy.toml")
        write_policy(file, replace(read_policy(file), snapshot_every=2))
        words = ("--from", "old", *machines.options.split(), "--store", store_of(postgres_server))
        await do("ledger", "new", "street", *words)
        machines.start(1)
        await until(machines.brokers)
        with pytest.raises(UnavailableError):
            await pay(timeout_s=3)

        start("ledger", "run", "street/machine-2", "--accept-copy")
        assert await pay() == 1
        assert machines.brokers() == [1]
        # The standby stores snapshots too, or it would replay the whole log after a failover.
        await until(lambda: SnapshotFolder(machines.folder(2) / "data/snapshots").sizes == [2])


@pytest.mark.slow
async def test_command_in_the_alert_recovers_a_restored_node_from_its_validator(start):
    await do("ledger", "new", "street", "--port", machine_ports(), "--validator", "city")
    validator, node = (
        start("validator", "street/city/validator.toml"),
        start("ledger", "run", "street"),
    )
    await pay(is_final=True)
    await do("backup", "street/node/node.toml", "-o", "backup")
    await pay(is_final=True)
    stop(node, validator)
    shutil.rmtree("street/node/data")
    await do("restore", "backup", "--older")

    start("validator", "street/city/validator.toml")
    with Machines(Path("street").absolute()) as machines:
        machines.folder = lambda _number: machines.town / "node"
        machines.start(1)
        alert = r"alert: .* validator city: .*"
        await until(lambda: bool(re.search(alert, machines.said(1))), "the alert")
        said = await do(*printed(re.search(alert, machines.said(1))[0], "continue from it with"))
    start(*printed(said, "start node and broker:"))
    assert await pay(is_final=True) == 3


async def test_restored_validator_is_marked_as_possibly_outdated_unless_the_operator_accepts_it(
    start,
):
    await do(
        "ledger",
        "new",
        "street",
        "--port",
        machine_ports(),
        "--validator",
        "north",
        "--validator",
        "east",
    )
    validator = start("validator", "street/north/validator.toml")
    await until(Path("street/north/data/home.is").exists)
    stop(validator)
    await do("backup", "street/north/validator.toml", "-o", "backup")

    assert "add --accept-copy" in await do("restore", "backup", "--to", "waits")
    assert "second history" in await do("restore", "backup", "--to", "signs", "--accept-copy")
    with DataDirectory(Path("waits/data")) as waits, DataDirectory(Path("signs/data")) as signs:
        assert (waits.is_copy, signs.is_copy) == (True, False)
