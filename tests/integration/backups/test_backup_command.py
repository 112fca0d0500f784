"""`backup`, `restore` and `key` on a network of its own: what they refuse, and what they keep."""

import asyncio
import dataclasses
import json
import re
import shutil
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from ledger_core import TOKEN, KeyPair, data
from tangleway.buying import read_card
from tangleway.cli import key as key_verbs
from tangleway.node import LedgerClient, read_policy, write_policy
from tangleway.node.client import successor_channel
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.operations.folders.program_files import SHARED_MEMORY
from tangleway.runtime import (
    AgentSettings,
    MissingFileError,
    SqlJournal,
    SystemClock,
    embedded_broker,
    open_runtime,
)
from tangleway.scripting.checkout import folder_of
from tangleway.settings import load, read_key, write_key
from tangleway.wallet import encode_address
from tangleway.wallet.funding import Grant, fund
from tests.support.processes.owners_business import Shop, new_shop
from tests.support.processes.postgres_server import PostgresServer, store_of
from tests.support.processes.servers import free_port, two_ports
from tests.support.project import ROOT

START_NODE = "tangleway node street/node/node.toml"

EVERY = 256
"""Records between two snapshots of the node that prunes."""

SELLER = """
name = "square"
network = "street"
key_file = "{folder}/square.key"
broker = {{ url = "mqtt://127.0.0.1:{port}" }}
drivers = {{ relay = {{ broker = "mqtt://me@127.0.0.1:{port}?password_file={folder}/secret" }} }}
"""


@pytest.fixture
def street(tmp_path: Path) -> Iterator[Shop]:
    """Return a folder with a stopped network `street`, and a seller `square.toml` that has run."""
    with new_shop(tmp_path / "owner") as shop:
        folder = shop.folder
        (folder / "site.toml").unlink()
        shop.do(f"tangleway ledger new street --port {two_ports()}")
        node = folder / "street/node/node.toml"
        node.write_text(node.read_text().replace('engine = "auto"', 'engine = "sodium"'))

        ledger = (folder / "street/agents.toml").read_text().replace('"policy', '"street/policy')
        (folder / "square.toml").write_text(SELLER.format(folder=folder, port=free_port()) + ledger)
        (folder / "secret").write_text("sesame")
        write_key(folder / "square.key", KeyPair.generate())
        asyncio.run(start_journal(folder / "journal.db"))
        yield shop


async def start_journal(file: Path) -> None:
    journal = await SqlJournal.open(file)
    await journal.boot_number()
    await journal.close()


async def start_seller(file: Path) -> None:
    async with open_runtime(load(file, AgentSettings, is_part=True), role="car_park"):
        pass


def address_of(key: bytes) -> str:
    return encode_address(key, network="street")


def refusal(shop: Shop, command: str, code: int) -> str:
    done = shop.attempt(command)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stderr


def contents(folder: Path) -> dict[Path, bytes]:
    return {file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}


def test_backup_of_a_folder_succeeds_although_its_car_has_no_journal(street: Shop) -> None:
    (street.folder / "car.toml").write_text('card = "anna.toml"\nsellers = []\nto_percent = 80\n')
    assert "not included: the journal of the car" in street.do("tangleway backup . -o ../b")
    assert "anna.toml" in refusal(street, "tangleway backup car.toml -o ../c", 2)


def test_treasury_folder_and_car_journal_are_restored_on_another_machine(
    street, tmp_path, monkeypatch
):
    desk, cars = street.folder / "desk", street.folder / "cars"
    for folder in (desk, cars):
        folder.mkdir()
    for name in ("invitation.toml", "treasury.key"):
        shutil.copy(street.folder / "street" / name, desk)
    street.start(START_NODE)
    street.do("tangleway ledger card desk 20 -o cars/anna.toml --name Anna")
    (cars / "van.toml").write_text('card = "anna.toml"\noutlets = {}\ndata.source = "gpsd"\n')
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    folder_of(card := read_card(cars / "anna.toml")).mkdir(parents=True)
    asyncio.run(start_journal(folder_of(card) / "journal.db"))
    for _ in range(2):
        assert "not included" not in street.do("tangleway backup desk cars -o ../b")

    (desk / "names.db").unlink()
    street.do("tangleway ledger card desk 20 -o ../ben.toml --name Ben")
    assert "none of the names" in refusal(street, "tangleway backup desk cars -o ../b", 4)

    (desk / "names.db").unlink()
    street.do(refusal(street, "tangleway backup desk cars -o ../b", 6).partition(", run ")[2])
    assert (desk / "names.db").exists()

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "new-state"))
    said = street.do("tangleway restore ../b --to ../new")
    assert f"tangleway vehicle {tmp_path}/new/cars/van.toml" in said
    assert (folder_of(card) / "journal.db").exists()
    street.do("tangleway ledger credit ../new/desk Anna 1")
    street.do("tangleway backup ../new -o ../b")


def test_backup_of_a_multi_machine_networks_setup_folder_includes_the_treasury_key(street):
    hosts = " ".join(f"--host 127.0.0.{number}" for number in (1, 2, 3))
    street.do(f"tangleway ledger new town {hosts}")
    street.do("tangleway backup town -o ../b")
    street.do("tangleway restore ../b --to ../new")

    key = (street.folder / "town/treasury.key").read_bytes()
    assert (street.folder.parent / "new/treasury.key").read_bytes() == key


def test_password_file_on_another_file_system_is_backed_up_and_restored(street: Shop) -> None:
    settings, new = street.folder / "square.toml", street.folder.parent / "new"
    street.do("tangleway backup square.toml -o ../b")
    with tempfile.TemporaryDirectory(dir=SHARED_MEMORY) as memory:
        secret = Path(shutil.move(street.folder / "secret", memory))
        settings.write_text(settings.read_text().replace(f"{street.folder}/secret", str(secret)))
        street.do("tangleway backup square.toml -o ../b")
        secret.unlink()
        street.do("tangleway restore ../b")
        assert secret.read_text() == "sesame"

    street.do("tangleway restore ../b --to ../new")
    (moved,) = re.findall('password_file=(.*)"', (new / "square.toml").read_text())
    assert Path(moved).read_text() == "sesame"


def test_suggested_backup_command_includes_a_kiosk_whose_settings_lack_an_address(
    street: Shop,
) -> None:
    (street.folder / "kiosk.toml").write_text('card = "secret"\nsellers = ["square"]\n')
    (data := street.folder / "kiosk-data").mkdir()
    write_key(data / "kiosk.key", KeyPair.generate())
    asyncio.run(start_journal(data / "journal.db"))

    (command,) = re.findall(", run (.*)", street.do("tangleway backup square.toml -o '../my b'"))

    assert "copied   kiosk-data/journal.db" in street.do(command)


def test_restore_to_a_new_folder_rewrites_only_the_paths_in_settings_files(street: Shop) -> None:
    old, new = street.folder, street.folder.parent / "Tom's"
    text = 'a = "{0}/a"  # was "{1}"\nb = ["{1}2", "mqtt://b?password_file={0}/b"]\n'
    (old / "notes.toml").write_text(text.format(old, old))
    (old / "broken.toml").write_bytes(b"a = \r\n")
    street.do("tangleway backup . -o ../b")

    street.do(f'tangleway restore ../b --to "{new}"')

    assert (new / "notes.toml").read_text() == text.format(new, old)
    assert (new / "broken.toml").read_bytes() == b"a = \r\n"


def test_backup_reports_missing_files_and_keeps_their_earlier_copies(street: Shop) -> None:
    """The lost key can be restored from there."""
    key = street.key("square.key")
    assert "not included: the ledger at tcp://" in street.do("tangleway backup square.toml -o ../b")
    (street.folder / "square.key").unlink()

    done = street.attempt("tangleway backup square.toml -o ../b")

    assert done.returncode == 6
    assert "MISSING  square.key: the backup keeps its earlier copy" in done.stdout
    assert "restored square.key" in street.do("tangleway restore ../b")
    assert street.key("square.key") == key
    assert "has all files" in refusal(street, "tangleway restore ../b", 4)


@pytest.mark.parametrize(
    ("mishap", "code", "words"),
    [("key", 4, "is not the key"), ("older", 4, "is older"), ("damage", 5, "is damaged")],
)
def test_backup_is_not_overwritten_by_a_different_key_or_an_older_or_damaged_journal(
    street: Shop, mishap: str, code: int, words: str
) -> None:
    journal, backup = street.folder / "journal.db", street.folder.parent / "b"
    street.do("tangleway backup square.toml -o ../b")
    before = contents(backup / "files")

    if mishap == "key":
        (street.folder / "square.key").write_text("ab" * 32)
    elif mishap == "older":
        with closing(sqlite3.connect(journal)) as file, file:
            file.execute("DELETE FROM boot")
    else:
        journal.write_bytes(journal.read_bytes()[:4096].ljust(journal.stat().st_size, b"x"))

    assert words in refusal(street, "tangleway backup square.toml -o ../b", code)
    assert contents(backup / "files") == before


def test_restore_refuses_path_traversal_and_backup_refuses_an_unrelated_folder(
    street: Shop,
) -> None:
    street.do("tangleway backup square.toml -o ../b")
    manifest = street.folder.parent / "b/backup.json"
    written = json.loads(manifest.read_text())
    written["items"][0]["path"] = f"{written['root']}/../elsewhere"
    manifest.write_text(json.dumps(written))

    assert "is damaged" in refusal(street, "tangleway restore ../b --to ../new", 5)
    assert "has other files" in refusal(street, "tangleway backup square.toml -o street", 2)


def test_systemd_backup_is_complete_and_restore_refuses_to_discard_a_newer_ledger(
    street: Shop,
) -> None:
    unit = (ROOT / "deployment/tangleway-backup.service").read_text()
    (command,) = re.findall(r"ExecStart=/opt/tangleway/bin/(.*)", unit)
    command = command.replace("/var/lib/tangleway", ".").replace("/var/backups/tangleway", "..")
    street.start(START_NODE)
    assert "not included" not in street.do(command)
    street.do(f"tangleway ledger credit street {address_of(street.key('square.key'))} 5")
    restore, new = "tangleway restore ../all --to ../new", street.folder.parent / "new"

    (street.folder / "street/node/data/lock").unlink()  # Another machine cannot see it.
    assert "its node answers" in refusal(street, restore, 4)
    street.stop()
    assert "later transactions in its ledger: 1" in refusal(street, restore, 4)
    assert not new.exists()

    assert f"tangleway ledger run {new}/street\n" in street.do(f"{restore} --older")
    street.folder = new
    assert (new / "square.toml").read_text().count(f"{new}/") == 2
    assert (new / "secret").read_text() == "sesame"
    street.start(START_NODE)
    assert street.ask("tangleway ledger supply street")["circulating"] == 0


async def test_restore_is_refused_if_the_seller_is_online_or_has_paid_since_the_backup(
    street: Shop,
) -> None:
    settings = load(street.folder / "square.toml", AgentSettings, is_part=True)
    await asyncio.to_thread(street.start, START_NODE)
    credit = f"tangleway ledger credit street {address_of(street.key('square.key'))} 5"
    for command in ("tangleway backup square.toml -o ../b", credit):
        await asyncio.to_thread(street.do, command)
    restore = "tangleway restore ../b --to ../new"

    async with (
        embedded_broker(settings.broker.port),
        open_runtime(settings, role="car_park") as runtime,
    ):
        (street.folder / "journal.db.seller.lock").unlink()
        await runtime.discovery.advertise(
            endpoint="tcp://127.0.0.1:9", services=("park",), position_m=(0, 0), details={}
        )
        assert "online on its broker" in await asyncio.to_thread(refusal, street, restore, 4)
        deadline_us = runtime.clock.now_us() + 60_000_000
        await runtime.wallet.pay(
            KeyPair.generate().public_key, 1, digest=bytes(32), deadline_us=deadline_us
        )

    assert "later payments on the ledger: 1" in await asyncio.to_thread(refusal, street, restore, 4)


def test_interrupted_key_rotation_can_be_rerun_and_loses_no_money(
    street: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    street.start(START_NODE)
    old = street.key("square.key")
    street.do(f"tangleway ledger credit street {address_of(old)} 5")

    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    with monkeypatch.context() as patched:
        patched.setattr(key_verbs._KeyChange, "replace_file", interrupt)
        refusal(street, "tangleway key site square.toml", 130)
    with pytest.raises(MissingFileError, match="was interrupted"):
        asyncio.run(start_seller(street.folder / "square.toml"))
    said = street.do("tangleway key site square.toml")

    assert "follow by themselves" in said
    (kept,) = street.folder.glob("square.key.*")
    assert read_key(kept).public_key == old
    assert "has had this key" in refusal(
        street, f"tangleway key site square.toml --new-key {kept}", 2
    )
    street.do(f"tangleway ledger credit street {address_of(old)} 2")
    street.do(re.findall("old key: (.*)", said)[0])
    street.do(f"tangleway ledger name street {address_of(old)} Square")
    street.do("tangleway ledger credit street Square 1")  # A name leads to the new key.
    node = KnownNetwork.read(street.folder / "street").node
    show = f"--network street --node {node.endpoint} --node-key {node.key.hex()}"
    assert street.ask(f"tangleway wallet show --key-file square.key {show}")["balance"] == 8 * TOKEN


def test_ledger_move_recovers_a_network_whose_stolen_treasury_key_was_rotated(street: Shop) -> None:
    """The thief has taken the treasury with the owner's own command, and has paid a friend."""
    street.start(START_NODE)
    honest, friend = address_of(street.key("square.key")), address_of(KeyPair.generate().public_key)
    street.do(f"tangleway ledger credit street {honest} 5")
    shutil.copy(street.folder / "street/treasury.key", street.folder / "stolen.key")
    street.do("tangleway key treasury street --treasury stolen.key")
    street.do(f"tangleway ledger credit street {friend} 900000000 --treasury stolen.key")

    assert "ledger move" in refusal(street, "tangleway key treasury street", 4)
    assert "in circulation: 900000005" in street.do("tangleway ledger verify street")
    assert "is running" in refusal(street, "tangleway ledger move street --to new", 3)
    street.stop()
    assert friend in refusal(street, "tangleway ledger move street --to new", 4)
    assert honest in street.do("tangleway ledger move street --to new --before 4")

    street.start("tangleway node new/node/node.toml")
    supply = street.ask("tangleway ledger supply new")
    assert supply["circulating"] == supply["handed_out"] == 5 * TOKEN
    assert supply["address"] == address_of(street.key("new/treasury.key"))


def test_backup_files_are_owner_only_and_symlinks_are_refused(street: Shop) -> None:
    street.do("tangleway backup square.toml -o ../b")
    street.do("tangleway restore ../b --to ../new")
    backup, new = street.folder.parent / "b", street.folder.parent / "new"
    assert not any(file.stat().st_mode & 0o077 for file in (*backup.rglob("*"), *new.rglob("*")))

    (backup / "files/secret").unlink()
    (backup / "files/secret").symlink_to(street.folder / "street/treasury.key")

    assert "is a link" in refusal(street, "tangleway restore ../b --to ../other", 5)
    assert "is a link" in refusal(street, "tangleway backup square.toml -o ../b", 5)


def test_owner_is_warned_if_a_thief_has_already_rotated_the_stolen_key(street: Shop) -> None:
    """As the treasury's successor he names a customer, whose money the move must not drop."""
    street.start(START_NODE)
    street.do(f"tangleway ledger credit street {address_of(street.key('square.key'))} 5")
    (street.folder / "thief").mkdir()
    for name in ("square.toml", "square.key"):
        text = (street.folder / name).read_text().replace("square.key", "thief/square.key")
        (street.folder / "thief" / name).touch(0o600)
        (street.folder / "thief" / name).write_text(text.replace('"street/', '"../street/'))
    street.do("tangleway key site thief/square.toml")
    thief = street.key("thief/square.key")
    assert thief.hex()[:12] in refusal(street, "tangleway key site square.toml", 6)

    customer = street.key("square.key")
    street.do(f"tangleway ledger credit street {address_of(customer)} 7")
    asyncio.run(announce(street, read_key(street.folder / "street/treasury.key"), customer))
    assert "does not know" in street.attempt("tangleway ledger supply street").stderr

    street.stop()
    moved = street.do(f"tangleway ledger move street --to new --without {address_of(thief)}")
    assert "accounts: 1" in moved
    assert address_of(customer) in moved


async def announce(shop: Shop, key: KeyPair, successor: bytes) -> None:
    node = KnownNetwork.read(shop.folder / "street").node
    async with LedgerClient(node.endpoint, node_key=node.key, key_pair=key) as client:
        record = data(
            key,
            network=(await client.info()).network_number,
            parents=await client.tips(),
            sequence=(await client.account(key.public_key)).next_sequence,
            issued_at=SystemClock().now_us(),
            valid_for=60,
            digest=successor,
            target=successor_channel(key.public_key),
        )
        (answer,) = await client.submit(record)
    assert answer.is_accepted


def test_treasury_key_rotation_and_ledger_move_work_on_a_pruned_node(street: Shop) -> None:
    """After the pruning, the node no longer has the first announcement, but a thief's second."""
    folder, honest = street.folder / "street", address_of(street.key("square.key"))
    for file in (folder / "policy.toml", folder / "node/policy.toml"):
        write_policy(file, dataclasses.replace(read_policy(file), snapshot_every=EVERY))
    stolen = read_key(folder / "treasury.key")
    street.start(START_NODE)
    street.do("tangleway key treasury street")
    asyncio.run(pay_often(street, EVERY + 1))
    street.stop()
    assert street.ask("tangleway ledger prune street")["first"] > 3

    street.start(START_NODE)
    street.do(f"tangleway ledger credit street {honest} 5")
    asyncio.run(announce(street, stolen, KeyPair.generate().public_key))
    supply = street.ask("tangleway ledger supply street")
    assert supply["address"] == address_of(street.key("street/treasury.key"))
    assert supply["circulating"] == 5 * TOKEN + EVERY + 1
    later = street.ask("tangleway ledger statement street --month 2999-01")["total"]
    assert later["opening"] == later["closing"] == supply["circulating"]

    street.stop()
    assert "accounts: 1," in street.do("tangleway ledger move street --to new")


async def pay_often(shop: Shop, count: int) -> None:
    node, treasury = KnownNetwork.read(shop.folder / "street").node, "street/treasury.key"
    grants = [Grant(shop.key("square.key"), 1)] * count
    async with LedgerClient(node.endpoint, node_key=node.key) as client:
        await fund(client, read_key(shop.folder / treasury), grants, now_us=SystemClock().now_us())


def test_postgresql_ledger_is_recovered_by_following_the_restore_instructions(
    street: Shop, postgres_server: PostgresServer
) -> None:
    settings = street.folder / "street/node/node.toml"
    store = f"store = '{store_of(postgres_server)}'\n"
    settings.write_text(store + settings.read_text())
    street.start(START_NODE)
    street.do(f"tangleway ledger credit street {address_of(street.key('square.key'))} 5")
    street.do("tangleway backup street -o ../b")
    street.stop()
    shutil.rmtree(street.folder / "street")

    said = street.do("tangleway restore ../b")

    assert "delete the setting store" in said
    ((files, command),) = re.findall(r"delete (\S+) instead, and run (.*)", said)
    for new_store in ("", f"store = '{store_of(postgres_server)}'\n"):
        settings.write_text(new_store + settings.read_text().removeprefix(store))
        if new_store:
            shutil.rmtree(files)
            street.do(command)
        street.start(START_NODE)
        assert street.ask("tangleway ledger supply street")["circulating"] == 5 * TOKEN
        street.stop()
