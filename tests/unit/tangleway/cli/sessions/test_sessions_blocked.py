"""`sessions blocked`: a seller's staff lets a blocked buyer buy again."""

import asyncio
import json
import sqlite3
from contextlib import closing

import pytest

from tangleway.basics.process_lock import ProcessLock
from tangleway.cli.command import run_command
from tangleway.operations.sites.layout import whole_site
from tangleway.operations.sites.seller_kinds import SELLER_KINDS
from tangleway.runtime import SqlJournal
from tangleway.runtime.sessions import Blocklist

ANNA, BEN = b"A" * 32, b"B" * 32


async def block_both(folder):
    folder.mkdir(parents=True, exist_ok=True)
    journal = await SqlJournal.open(folder / "journal.db")
    for buyer in (ANNA, BEN):
        await Blocklist(journal).add(buyer, dialogue=bytes(16), amount=1_500_000)
    await journal.close()


@pytest.fixture
def command(tmp_path):
    asyncio.run(block_both(tmp_path))
    return ["sessions", "blocked", "--data", str(tmp_path)]


def test_unblocking_a_buyer_is_persistent_and_a_second_attempt_fails(command, capsys):
    assert run_command([*command, "--remove", ANNA.hex()]) == 0
    assert capsys.readouterr().out == f"{BEN.hex()} owes 1.5 tokens\n"

    assert run_command([*command, "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["buyers"] == [{"key": BEN.hex(), "owed": 1_500_000}]

    assert run_command([*command, "--remove", ANNA.hex()]) == 2
    assert "is not blocked" in capsys.readouterr().err


def test_list_leaves_a_journal_in_its_old_format(command, tmp_path, capsys):
    with closing(sqlite3.connect(tmp_path / "journal.db")) as file:
        file.execute("PRAGMA user_version = 3")

    assert run_command(command) == 0
    assert f"{ANNA.hex()} owes 1.5 tokens" in capsys.readouterr().out
    with closing(sqlite3.connect(tmp_path / "journal.db")) as file:
        assert file.execute("PRAGMA user_version").fetchone() == (3,)


@pytest.mark.heavy
def test_chargers_and_car_park_of_one_site_share_one_blocklist(tmp_path, capsys):
    site = tmp_path / "mill"
    assert run_command(["site", "new", str(site), "--emulated", "--yes"]) == 0
    with (site / "site.toml").open("a") as file:
        file.write("[car_park]\nbays = 2\n")
    for folder in (site / "data", SELLER_KINDS["car_park"].data_in(whole_site(site).data)):
        asyncio.run(block_both(folder))
    capsys.readouterr()

    command = ["sessions", "blocked", "--data", str(site / "site.toml")]
    assert run_command([*command, "--remove", ANNA.hex()]) == 0
    assert capsys.readouterr().out.startswith(f"{BEN.hex()} owes 3")


def test_unblocking_is_refused_while_the_seller_is_running(command, tmp_path, capsys):
    with closing(ProcessLock(tmp_path / "journal.db.seller.lock")):
        assert run_command([*command, "--remove", ANNA.hex()]) != 0
    assert "stop it first" in capsys.readouterr().err
