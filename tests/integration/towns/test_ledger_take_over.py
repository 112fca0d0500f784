"""Validators replace a lost node, or restore it, and no final payment is lost."""

import asyncio
import shutil
import signal
from contextlib import AsyncExitStack
from dataclasses import replace
from pathlib import Path

import pytest

from ledger_core import KeyPair
from tangleway.cli.ledger.validator_key import join_as_validator
from tangleway.node import LedgerClient, read_policy, write_policy
from tangleway.node.audit import stored_facts
from tangleway.node.operators import NetworkFollower
from tangleway.node.snapshots import SnapshotFolder
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.settings import read_key
from tangleway.wallet import Teller
from tests.integration.support.town_owners import latest_change
from tests.support.patience import PATIENCE_S, until
from tests.support.processes.forked_process import template
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import four_ports

SHOP = KeyPair.from_seed(bytes([9]) * 32).public_key


class Operators:
    """A node and its validators as forked processes, named by their folders."""

    def __init__(self):
        self.running = {}

    async def found(self, *names):
        for name in names:
            await do(f"ledger key {name} --port {four_ports()}")
        keys = " ".join(f"--validator {name}/{name}.pub" for name in names)
        await do(f"ledger new street --currency EUR --port {four_ports()} {keys}")
        for name in names:
            join_as_validator(name, Path("street"))
        for file in Path().rglob("policy.toml"):
            write_policy(file, replace(read_policy(file), snapshot_every=8))
        self.start("street/node", *names)

    def start(self, *folders):
        for folder in folders:
            kind = "node" if Path(folder, "node.toml").exists() else "validator"
            module = "tangleway.node" + ".validator" * (kind == "validator")
            with Path(folder, "log").open("a") as log:
                process = template().fork(module, "--config", f"{folder}/{kind}.toml", errors=log)
            self.running[folder] = process
            assert "ready" in process.stdout.readline(), Path(folder, "log").read_text()

    def kill(self, *folders):
        for process in map(self.running.pop, folders):
            process.send_signal(signal.SIGKILL)
            process.communicate(PATIENCE_S)


@pytest.fixture
def operators(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TANGLEWAY_ENGINE", "sodium")
    found = Operators()
    yield found
    found.kill(*found.running)


async def do(line, code=0):
    done = await asyncio.to_thread(run_here, *line.split())
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


async def sign(folder, name, code=0):
    """Sign a copy of a change, as on another machine, and send it back."""
    file = shutil.copy(latest_change(folder), "mail.change")
    said = await do(f"ledger sign {file} --config {name}/validator.toml", code)
    if not code:
        shutil.copy(file, f"{folder}/{name}.change")
    return said


def new_client():
    node, policy = KnownNetwork.read(Path("street")).node, read_policy("street/policy.toml")
    treasury = read_key("street/treasury.key")
    return LedgerClient(
        node.endpoint, node_key=node.key, policy=policy, timeout_s=PATIENCE_S, key_pair=treasury
    )


async def pay(client, payer=None, payee=SHOP, amount=1):
    payer = payer or read_key("street/treasury.key")
    return await Teller(client, network="street").pay(payer, payee, amount)


async def pay_finally(client, count=1):
    for _ in range(count):
        payment = await pay(client)
        await client.final(payment.position, timeout_s=PATIENCE_S)
    return payment


async def test_validators_approve_only_one_replacement_node_and_none_with_a_shorter_log(operators):
    await operators.found("city", "energy", "toll")
    follower = NetworkFollower(Path("street/policy.toml"))
    async with new_client() as client, follower.leading(client):
        await pay_finally(client, 9)
        await until(lambda: stored_facts(Path("toll/data"))["records"] == 10)
        snapshots = SnapshotFolder(Path("city/data/snapshots"))
        await until(lambda: snapshots.sizes and len(snapshots.note(8).signatures) > 2)
        operators.kill("toll")
        last = await pay_finally(client, 3)
        Path("old.receipt").write_bytes((await client.receipt(last.id)).encode())

        await do("ledger take-over stale --config toll/validator.toml")
        assert "city is running" in await sign("stale", "city", 3)
        operators.kill("city", "energy")
        await pay(client)  # Only the old node has this one.
        operators.kill("street/node")
        waiting = asyncio.create_task(pay(client))
        assert "city has 13 transactions, and the new node's copy only 10" in await sign(
            "stale", "city", 4
        )
        assert "validator's copy" in await do("ledger change stale --new-key", 4)

        assert "from position 8 on" in await do("ledger prune city/data")
        await do("ledger take-over new --config city/validator.toml")
        await do("ledger take-over rival --config energy/validator.toml")
        await sign("new", "city")
        assert "already signed a successor" in await sign("rival", "city", 4)
        operators.start("new", "city")
        await sign("new", "toll")
        # A device whose old node answers asks for a successor only once a minute.
        await until(lambda: client.node_key == read_policy("new/policy.toml").log.public_key)
        operators.start("toll", "street/node")

        await waiting
        await pay_finally(client)
        assert (await client.account(SHOP)).balance == 15
        assert (await client.info()).currency == "EUR"
    await do("receipt verify old.receipt --policy new/policy.toml")
    await do("ledger verify new")


async def test_a_payment_that_only_the_old_node_has_becomes_final_at_the_new_one(operators):
    await operators.found("city")
    follower = NetworkFollower(Path("street/policy.toml"))
    async with new_client() as client, follower.leading(client):
        await pay_finally(client)
        await until(Path("city/data/network.json").exists)
        operators.kill("city")
        payment = await pay(client)
        operators.kill("street/node")
        await do("ledger take-over new --config city/validator.toml")
        await sign("new", "city")
        operators.start("new", "city")

        await client.final(payment.position, timeout_s=PATIENCE_S)
        assert (await client.transaction(payment.id)).position == payment.position


async def test_connected_clients_resubmit_payments_lost_in_a_node_restore(operators):
    await operators.found("city")
    keys = [KeyPair.generate() for _ in range(5)]
    async with AsyncExitStack() as stack:
        client, *devices = [await stack.enter_async_context(new_client()) for _ in range(6)]
        for key in keys:
            await pay(client, payee=key.public_key, amount=100)
        await pay_finally(client)
        operators.kill("city")
        for device, key in 4 * list(zip(devices, keys, strict=True)):
            await pay(device, key)

        operators.kill("street/node")
        shutil.rmtree("street/node/data")
        await do("ledger restore city/data --config street/node/node.toml")
        operators.start("street/node", "city")
        for device, key in zip(devices[1:], keys[1:], strict=True):  # The first one has left.
            await device.final((await device.info()).size - 1, timeout_s=PATIENCE_S)
            assert (await device.account(key.public_key)).balance == 96
