"""The options of `tangleway toll`, and a gantry's list for its staff."""

import json
import time
import zipfile
from pathlib import Path

import pytest

from ledger_core import TOKEN
from parking_agent import TollSettings
from parking_agent.gantries.unpaid_crossings import SeenCrossing, UnpaidCrossings
from parking_agent.settings import OfflineSettings
from tangleway.operations.networks.toll_settings import TollOptions, join_as_toll_gate
from tangleway.settings import load
from tests.support.processes.running_command import run_here

pytestmark = pytest.mark.heavy

INVITATION = Path("street/invitation.toml")
UNPAID = ("gate", "unpaid", "--config", "ring")


@pytest.fixture(autouse=True)
def _street(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert run_here("ledger", "new", "street", "--currency", "EUR").returncode == 0


def joined(**options):
    return load(join_as_toll_gate("ring", INVITATION, TollOptions(**options)), TollSettings)


def test_enabling_offline_tolls_writes_credit_limits_to_the_settings():
    gate = joined(price="2.50", offline="50")
    assert gate.offline == OfflineSettings(
        max_total=50 * TOKEN, max_account=10 * TOKEN, known_only=True, within_s=86_400
    )
    smaller = joined(offline="5 €")
    assert (smaller.listen, smaller.offline.max_account) == (gate.listen, 2.5 * TOKEN)
    assert joined(offline="0").offline == OfflineSettings()


def test_invalid_options_are_refused_and_create_no_files():
    for options, words in {
        "--gantry --location 48,11": "add --location and --heading",
        "--gantry --heading 0": "add --location and --heading",
        "--gantry --location 48,11 --heading 400": "heading",
        "--gantry --location 48,11 --heading nan": "heading",
        "--gantry --location 48,11 --heading 0 --offline 50": "leave out offline",
        "--offline 1": "less than one toll",
    }.items():
        done = run_here(*f"toll --name ring --price 2 --join {INVITATION} {options}".split())
        assert (done.returncode, words in done.stderr) == (2, True), done.stderr
        assert not Path("ring").exists()


def test_staff_list_and_export_the_unpaid_crossings():
    joined(price="1")
    assert "is not a gantry" in run_here(*UNPAID).stderr
    joined(is_gantry=True, location="48,11", heading=0)
    Path("ring/journal.db").touch()
    assert "never run with a camera" in run_here(*UNPAID).stderr

    now_us = time.time_ns() // 1_000
    seen = [SeenCrossing(now_us, "=F-RE 1"), SeenCrossing(1, "MÜ-X 2")]  # Reading deletes nothing.
    UnpaidCrossings(Path("ring/ring.plates")).update(seen, [])
    lines = run_here(*UNPAID).stdout.splitlines()
    assert [each[21:].strip() for each in lines] == ["plate", "MÜ-X 2", "=F-RE 1"]
    assert json.loads(run_here(*UNPAID, "--json").stdout)["passages"][0]["plate"] == "MÜ-X 2"
    assert run_here(*UNPAID, "--format", "csv").stdout.endswith(",'=F-RE 1\n")
    assert run_here(*UNPAID, "-o", "list.xlsx").stdout == "unpaid crossings in list.xlsx: 2\n"
    with zipfile.ZipFile("list.xlsx") as workbook:
        assert "MÜ-X 2" in workbook.read("xl/sharedStrings.xml").decode()
