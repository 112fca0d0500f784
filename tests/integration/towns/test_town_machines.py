"""A town on three machines pays again after the loss of one, and keeps what it knows."""

import asyncio
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path

import pytest

import tangleway as tw
from ledger_core import KeyPair
from tangleway.node import LedgerClient, read_policy, write_policy
from tangleway.node.operators import Invitation
from tangleway.node.snapshots import SnapshotFolder
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.operations.machines.database_servers import DatabaseServers
from tangleway.operations.machines.machine import TownMachine
from tangleway.operations.networks.known_sellers import KnownSellers
from tangleway.settings import read_key, read_table
from tangleway.wallet import Teller
from tests.integration.support.town_machines import Machines, accepts
from tests.integration.support.town_payments import Payer
from tests.support.patience import PATIENCE_S, beside, until
from tests.support.processes.postgres_server import AS_NOBODY, store_of
from tests.support.processes.running_command import (
    COMMAND,
    read_until,
    run_command,
    running_command,
)

pytestmark = pytest.mark.timeout(600)

SHOP = KeyPair.from_seed(bytes([9]) * 32).public_key

RESUMED_MAX_S = 60

RECOVERED_MAX_S = 120
"""After two losses in a row, one of which Patroni judges wrongly. [s]"""


@pytest.fixture
def machines(monkeypatch, server_program):
    server_program("mosquitto")
    monkeypatch.setenv("TANGLEWAY_ENGINE", "sodium")
    with tempfile.TemporaryDirectory() as name:  # PostgreSQL's user cannot enter `tmp_path`.
        Path(name).chmod(0o755)
        monkeypatch.chdir(name)
        monkeypatch.setenv("XDG_STATE_HOME", f"{name}/state")
        with Machines(Path(name, "street"), engine="sodium") as found:
            yield found
            with suppress(OSError):
                print(found.said())  # noqa: T201 (shown if the test fails)


@pytest.fixture
def start(machines):
    """Return a function that starts a command, which ends with the test."""
    with ExitStack() as stack:
        yield lambda line: stack.enter_context(running_command(*line.split()))


async def do(line, *more, code=0):
    done = await asyncio.to_thread(run_command, *line.split(), *more)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


async def pays_toll(card):
    """Return whether a car that starts now pays."""
    done = await asyncio.to_thread(run_command, "buy", "bridge", "--yes", "--card", card)
    return done.returncode == 0


def client_of(folder="street"):
    node, policy = KnownNetwork.read(Path(folder)).node, read_policy(f"{folder}/policy.toml")
    treasury = read_key(f"{folder}/treasury.key")
    return LedgerClient(
        node.endpoint, node_key=node.key, policy=policy, timeout_s=PATIENCE_S, key_pair=treasury
    )


async def pay(client, folder="street"):
    return await Teller(client, network="street").pay(read_key(f"{folder}/treasury.key"), SHOP, 1)


def start_gate(start, town="street"):
    gate = start(f"toll --name bridge --price 0.01 --location 48.1,11.5 --join {town}")
    read_until(gate, '"ready"')
    return gate


async def test_payments_resume_after_the_database_primarys_machine_is_killed(
    machines, start, server_program
):
    for program in ("etcd", "patroni", "postgres"):
        server_program(program)
    validators = " ".join(f"--validator v{number}" for number in machines.numbers)
    await do(f"ledger new street --currency EUR {machines.options} {validators}")
    machines.start(*machines.numbers)
    signing = {n: start(f"validator --config street/v{n}/validator.toml") for n in machines.numbers}
    await until(lambda: "is open" in machines.said())
    start_gate(start)
    await do("ledger card street 5 -o anna.toml")
    await do("ledger card street 5 -o ben.toml")
    await until(machines.has_replicas)

    bridge = f"bridge@{read_key('bridge/toll.key').public_key.hex()}"
    async with client_of() as client, tw.Vehicle.open(card="anna.toml", sellers=[bridge]) as car:
        assert (await car.toll(bridge)).paid
        payments = [await pay(client) for _ in range(20)]
        lost = machines.primary()
        machines.kill(lost)
        signing[lost].kill()
        lost_s = time.monotonic()

        payments.append(await pay(client))
        await until(lambda: pays_toll("ben.toml"))
        assert (await car.toll(bridge)).paid
        assert time.monotonic() - lost_s < RESUMED_MAX_S
        for each in payments:
            assert (await client.transaction(each.id)).position == each.position
        assert (await client.account(SHOP)).balance == len(payments)

    missing = f"ledger run: machine {lost} (127.0.0.1): its node and its replica are missing"
    await until(lambda: f"alert: {missing}" in machines.said())
    machines.start(lost)
    start(f"validator --config street/v{lost}/validator.toml")  # A restore needs all of them.
    await until(machines.has_replicas)
    await until(lambda: f"alert is over: ledger run: machine {lost}" in machines.said())
    assert len(machines.brokers()) == 1
    assert machines.said().count("alert: ledger run") == 1
    assert not any(each in machines.said() for each in ("silent", "keeps dying", "take-over"))
    await do(f"ledger verify {machines.folder(lost)}")  # It finds the database's password.

    # All machines are lost after a backup, and only a validator has the last payment.
    await do(f"backup {machines.folder(1)} -o backup")
    async with client_of() as client:
        payments.append(await pay(client))
        await client.final(payments[-1].position, timeout_s=PATIENCE_S)
    said = await restore_town(machines, 1, "backup")
    assert re.search(r"transactions, from \S+/v\d/data", said)
    async with client_of() as client:
        await client.final((await pay(client)).position, timeout_s=PATIENCE_S)
        assert (await client.account(SHOP)).balance == len(payments) + 1


async def restore_town(machines, number, backup, *, store=""):
    """Lose all machines, do what `restore` prints, and return what its command has said."""
    for each in machines.running:
        machines.kill(each)
    for each in machines.numbers:
        shutil.rmtree(machines.folder(each))
    steps = await do(f"restore {backup} --to {machines.folder(number)}")
    [command] = re.findall("make the new folders: tangleway (.*)", steps)
    assert command in await do(f"ledger run {machines.folder(number)}", code=2)

    said = await do("", *(store if word == "URL" else word for word in shlex.split(command)))
    assert "later payments may be missing" in said
    assert "old folder away first" in said
    shutil.rmtree(machines.folder(number))
    for each, folder in enumerate(re.findall(r"copy (\S+) to .* ledger run", said), 1):
        shutil.move(folder, machines.folder(each))
    machines.start(*machines.numbers)
    return said


async def test_town_opens_although_its_user_cannot_enter_the_home_folder(
    machines, server_program, monkeypatch
):
    """That is how `ProtectHome=yes` in the units of 0.11.0 looks to a service."""
    for program in ("etcd", "patroni", "postgres"):
        server_program(program)
    if subprocess.run([*AS_NOBODY, COMMAND, "--help"], capture_output=True, check=False).returncode:  # noqa: ASYNC221
        pytest.skip("other users cannot read Python or this checkout")
    await do(f"ledger new street --currency EUR {machines.options}")
    Path("home").mkdir(mode=0)
    monkeypatch.setenv("HOME", str(Path("home/tangleway").absolute()))
    monkeypatch.delenv("XDG_STATE_HOME")
    monkeypatch.setattr(machines, "launcher", lambda _: AS_NOBODY)

    machines.start(*machines.numbers)

    await until(lambda: "is open" in machines.said() or "Permission denied" in machines.said())
    assert "Permission denied" not in machines.said()


async def test_failing_database_connection_is_logged_once_with_its_cause(machines, capsys):
    await do(f"ledger new street --currency EUR {machines.options}")
    folder = machines.folder(1)
    servers = DatabaseServers(folder, TownMachine.in_folder(folder))

    assert [servers.state("machine-2") for _ in range(3)] == [None] * 3

    [line] = capsys.readouterr().out.splitlines()
    assert re.search("could not connect to the database of machine-2: .*Connection refused", line)
    assert servers.superuser.password not in line


@pytest.mark.slow
async def test_outdated_primary_waking_after_its_successor_died_erases_no_payment(
    machines, server_program
):
    for program in ("etcd", "patroni", "postgres"):
        server_program(program)
    await do(f"ledger new street {machines.options}")
    machines.start(*machines.numbers)
    await until(lambda: "is open" in machines.said())
    await until(machines.has_replicas)

    payer = Payer(machines)
    async with beside(payer.keep_paying()):
        await payer.has_paid()
        first = machines.primary()
        machines.pause(first)
        await payer.has_paid()
        second = machines.primary(among=set(machines.numbers) - {first})
        [third] = set(machines.numbers) - {first, second}

        # The third machine's Patroni is late, so that the outdated primary gets the leader's key.
        machines.kill(second)
        os.kill(machines.patroni_of(third), signal.SIGSTOP)
        machines.resume(first)
        woken_s = time.monotonic()
        await until(lambda: machines.leader(third) in {"", f"machine-{first}"})
        os.kill(machines.patroni_of(third), signal.SIGCONT)
        await payer.has_paid()
        assert time.monotonic() - woken_s < RECOVERED_MAX_S

    await payer.check(among=(first, third))
    assert machines.ask(third, "SHOW is_superuser") == [("off",)]


FAILING_PG_CTL = """#!/bin/sh
if [ "$1" = promote ]; then
    [ -s {note} ] || echo "$HOME" > {note}
    [ "$(cat {note})" = "$HOME" ] && exit 1
fi
exec {real} "$@"
"""
"""Never promotes the first machine that tries; Patroni's home is in the machine's folder."""


def break_first_promotion(folder, postgres):
    """Fill a folder with PostgreSQL's programs; return the file that names the failed machine."""
    folder.mkdir()
    (note := folder / "failed").touch()
    note.chmod(0o666)
    for real in Path(postgres).resolve().parent.iterdir():
        script = FAILING_PG_CTL if real.name == "pg_ctl" else '#!/bin/sh\nexec {real} "$@"\n'
        (folder / real.name).write_text(script.format(real=real, note=note))
        (folder / real.name).chmod(0o755)
    return note


@pytest.mark.slow
@pytest.mark.timeout(600)
async def test_a_leader_whose_promotion_fails_is_replaced(machines, server_program, monkeypatch):
    for program in ("etcd", "patroni"):
        server_program(program)
    note = break_first_promotion(Path("programs").absolute(), server_program("postgres"))
    monkeypatch.setenv("PATH", str(note.parent), prepend=os.pathsep)
    await do(f"ledger new street {machines.options}")
    machines.start(*machines.numbers)
    await until(lambda: "is open" in machines.said())
    await until(machines.has_replicas)

    payer = Payer(machines)
    async with beside(payer.keep_paying()):
        await payer.has_paid()
        others = set(machines.numbers) - {first := machines.primary()}
        machines.pause(first)  # Unlike a killed machine, it lets each question time out.
        await until(note.read_text, "the first attempt to promote")
        await until(lambda: "takes over" in machines.said(*others), "the next leader")
        await payer.has_paid()

    assert f"machine-{machines.primary(among=others)}" not in note.read_text()
    await payer.check(among=[machines.primary(among=others)])


@pytest.mark.slow
async def test_network_converted_to_three_machines_serves_old_cards_after_a_node_freezes(
    machines, start, postgres_server
):
    await do(
        f"ledger new street --folder old --currency EUR --port {machines.ports[1]} --validator city"
    )
    for file in Path("old").rglob("policy.toml"):
        write_policy(file, replace(read_policy(file), snapshot_every=4))
    alone = start("ledger run old")
    start("validator --config old/city/validator.toml")
    await until(lambda: accepts(machines.ports[1] + 2))
    start_gate(start, "old")
    await do("ledger card old 5 -o anna.toml")
    await do("ledger card old 5 -o ben.toml")
    async with client_of("old") as client:
        payments = [await pay(client, "old") for _ in range(4)]
    snapshots = SnapshotFolder(Path("old/node/data/snapshots"))
    await until(lambda: 4 in snapshots.sizes and len(snapshots.note(4).signatures) > 1)
    await until(lambda: KnownSellers(Path("old")).all() != [])

    converting = f"ledger new street --from old {machines.options} --store"
    store = store_of(postgres_server)
    assert "stop it first" in await do(converting, store, code=3)
    alone.terminate()
    alone.wait(PATIENCE_S)
    assert "from position 4 on" in await do("ledger prune old")
    await do(converting, store)
    assert "was converted" in await do("ledger run old", code=2)

    machines.start(2, 3, 1)
    await until(lambda: machines.said().count("node runs") == 3 and machines.brokers() != [])
    # Neither card has been used since the conversion, and they know only the first machine.
    await freeze_serving_node(machines)
    if machines.brokers() == [1]:
        await freeze_serving_node(machines)
    await until(lambda: pays_toll("anna.toml"))
    assert "," not in read_table(Path("ben.toml"))["node"]
    assert await pays_toll("ben.toml")

    async with client_of() as client:
        await client.final((await pay(client)).position, timeout_s=PATIENCE_S)
        assert (await client.account(SHOP)).balance == len(payments) + 1
    assert "silent" not in machines.said()


async def freeze_serving_node(machines):
    """Wait until the broker has moved, and the frozen node is on standby again."""
    [former] = machines.brokers()
    os.kill(frozen := machines.node_of(former), signal.SIGSTOP)

    def has_moved():
        brokers = machines.brokers()
        # The ports are probed one after the other, so a move may fall between two probes.
        assert len(brokers) <= 1 or len(machines.brokers()) <= 1
        return len(brokers) == 1 and brokers != [former]

    await until(has_moved)
    await until(lambda: machines.node_of(former) != frozen)


@pytest.mark.slow
async def test_settings_changed_on_one_machine_survive_the_loss_of_that_machine(
    machines, start, postgres_server
):
    await do(f"ledger new street {machines.options} --store", store_of(postgres_server))
    machines.start(1)
    await until(lambda: machines.brokers() == [1])
    machines.start(2, 3)
    gate = start_gate(start)
    await until(lambda: machines.said().count("node runs") == 3)
    await until(lambda: KnownSellers(machines.folder(3)).all() != [])
    gate.kill()
    await until(lambda: "alert: bridge" in machines.said(1))
    await until(lambda: KnownSellers(machines.folder(3)).all()[0].silent_since_us > 0)

    machines.kill(3)
    first = machines.folder(1)
    await do(f"ledger currency {first} EUR")
    assert "all machines have the change" in await do(f"ledger change {first} --validator city")
    await do(f"ledger password {first}")
    machines.kill(1)
    machines.kill(2)
    latest = Invitation.read(first / "invitation.toml")
    assert latest.operators[0].broker != Invitation.in_folder(machines.town).operators[0].broker

    machines.start(3)  # It was off during all these changes.
    await until(lambda: "alert: bridge" in machines.said(3))
    third = machines.folder(3)
    assert Invitation.in_folder(third) == latest
    assert read_table(third / "node.toml")["currency"] == "EUR"
    start(f"validator --config {first}/city/validator.toml")
    shutil.copy("street/treasury.key", third)
    async with client_of(third) as client:
        assert [each.name for each in client.policy.validators] == ["city"]
        await client.final((await pay(client)).position, timeout_s=PATIENCE_S)

    machines.start(2)
    await do(f"ledger forget {machines.folder(2)} bridge")
    await until(lambda: KnownSellers(third).all() == [])

    await do(f"ledger new street --folder single --from {third} --port {machines.ports[1]}")
    assert machines.brokers() == []
    assert "was converted" in await do(f"ledger run {third}", code=2)
    await do("ledger verify single")


async def test_printed_restore_steps_work_for_a_machine_with_an_external_database(
    machines, postgres_server
):
    await do(f"ledger new street {machines.options} --store", store_of(postgres_server))
    machines.start(2)
    async with client_of() as client:
        await pay(client)
    await do(f"backup {machines.folder(2)} -o backup")

    await restore_town(machines, 2, "backup", store=store_of(postgres_server))
    async with client_of() as client:
        await pay(client)
        assert (await client.account(SHOP)).balance == 2
