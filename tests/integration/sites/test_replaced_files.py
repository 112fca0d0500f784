"""A running site confirms nothing into a file that has left its path, and loses no sale."""

import re
import shutil
import subprocess
from decimal import Decimal

import pytest

from tests.integration.support.whole_site import owner_in, wait_for
from tests.sites.gate_site import create, pay_toll
from tests.support.processes.running_command import END_S
from tests.support.shares import slow_after

JOURNAL = "data/toll_gate/journal.db"
BOOK = "data/kiosk/receipts/issued.db"


@pytest.fixture
def owner(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with owner_in(tmp_path) as owner:
        create(owner, ["toll"])
        owner.start()
        pay_toll(owner)
        wait_for(lambda: owner.until_sales(1)[0]["number"], "the receipt")
        yield owner


def refusal(owner):
    done = owner.attempt("site run")
    assert done.returncode == 2, done.stderr
    return " ".join(done.stderr.split())


def continue_with_saved_copies(owner):
    """Do what each refusal says, and start the site."""
    while True:
        owner.launch()
        wait_for(lambda: "is open" in owner.said or owner.process.poll() is not None, "the start")
        if owner.process.poll() is None:
            return owner.restart()
        command = re.search(r"to continue with that, run (.*);", owner.said)
        assert command, owner.said
        subprocess.run(["sh", "-c", command[1]], check=True)


def check_second_toll(owner):
    pay_toll(owner)
    wait_for(lambda: [each["number"] for each in owner.sales()] == ["1", "2"], "both receipts")
    assert sum(Decimal(each["EUR"]) for each in owner.sales()) == 5
    owner.until_books_agree()


def test_site_stops_if_its_data_is_replaced_with_a_copy_and_loses_no_sale(owner):
    data = owner.folder / "data"
    copy = owner.folder.with_name("copy")
    subprocess.run(["cp", "-a", data, copy], check=False)  # A temporary file may vanish meanwhile.
    old = data.rename(owner.folder.with_name("old"))
    copy.rename(data)
    shutil.rmtree(old, ignore_errors=True)  # The site may be closing its files already.

    assert owner.process.wait(END_S) == 3
    assert re.search(r"was (replaced|deleted or moved) while this program used it", owner.said)
    continue_with_saved_copies(owner)
    check_second_toll(owner)


@pytest.mark.parametrize(
    "name",
    slow_after(
        1,
        [
            "data/ledger/log.sqlite",
            JOURNAL,
            "data/kiosk/journal.db",
            BOOK,
        ],
    ),
)
def test_deleted_file_is_saved_and_the_site_continues_with_that_copy(owner, name):
    for each in owner.folder.glob(f"{name}*"):
        each.unlink()

    owner.until_said("a restart would not help.* was deleted or replaced while it was in use")
    assert "process-stopped" in owner.attempt("site show --json").stdout
    owner.stop()
    assert f"{name}.saved has its data" in refusal(owner)
    continue_with_saved_copies(owner)
    check_second_toll(owner)


def test_stopped_site_does_not_start_on_an_older_journal_in_silence(owner):
    journal = owner.folder / JOURNAL
    owner.stop()
    older = journal.read_bytes()
    owner.start()
    check_second_toll(owner)
    owner.stop()
    journal.write_bytes(older)

    owner.launch()

    assert owner.process.wait(END_S) == 2
    assert f"{journal.name} is an older copy" in owner.said
    subprocess.run(["sh", "-c", re.search(r"run (rm \S+latest)", owner.said)[1]], check=True)
    owner.start()
