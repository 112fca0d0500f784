"""The doctor fails wherever the start would, and says the same."""

import shutil
import sqlite3
from contextlib import closing

import pytest

from tangleway.runtime.accounts import BOOK_FILE
from tangleway.runtime.disk_reserve import RESERVE_FILE
from tests.integration.support.whole_site import owner_in
from tests.support.processes.running_command import END_S
from tests.support.shares import slow_after


def overwrite_pages(file):
    with file.open("r+b") as opened:
        opened.seek(2_048)
        opened.write(bytes(20 * 1_024))


def overwrite(file):
    file.write_bytes(b"nonsense" * 1_000)


def delete(file):
    file.unlink()


def make_newer(file):
    with closing(sqlite3.connect(file)) as journal:
        journal.execute("PRAGMA user_version = 999")


JOURNALS = ("data/journal.db", "data/kiosk/journal.db", "data/car_park/journal.db")
KEYS = ("data/charger.key", "data/node.key", "data/kiosk/kiosk.key", "data/car_park/car_park.key")

FAULTS = [
    *((file, harm) for file in JOURNALS for harm in (overwrite_pages, overwrite, make_newer)),
    *((file, harm) for file in KEYS for harm in (overwrite, delete)),
    ("data/journal.db", delete),
    ("data/kiosk/journal.db", delete),
    (f"data/*/receipts/{BOOK_FILE}", overwrite),
    ("data/ledger/log.sqlite", overwrite),
    ("data/genesis.bin", delete),
]


@pytest.fixture(scope="module")
def used_site(tmp_path_factory):
    """Return the folder of a stopped site that has sold a charge."""
    folder = tmp_path_factory.mktemp("used")
    with pytest.MonkeyPatch.context() as patch, owner_in(folder) as owner:
        patch.setenv("XDG_STATE_HOME", str(folder / "state"))
        owner.create()
        owner.edit(r"^# (\[car_park]|bays|pricing\.)", r"\1")
        owner.start()
        owner.charge()
    return owner.folder


@pytest.fixture
def owner(used_site, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    shutil.copytree(used_site, tmp_path / "mill", ignore=shutil.ignore_patterns(RESERVE_FILE))
    with owner_in(tmp_path) as owner:
        yield owner


def harm_file(owner, pattern, harm):
    (file,) = owner.folder.glob(pattern)
    for log in file.parent.glob(f"{file.name}-*"):
        log.unlink()
    harm(file)
    return file


def test_doctor_passes_sound_data(owner):
    assert "can be read" in owner.do("doctor . -v")


@pytest.mark.parametrize(("pattern", "harm"), FAULTS)
def test_doctor_names_the_damaged_or_missing_file(owner, pattern, harm):
    file = harm_file(owner, pattern, harm)
    done = owner.attempt("doctor .")
    assert done.returncode == 6, done.stdout + done.stderr
    assert (file.parent.name if "ledger" in pattern else file.name) in done.stdout


@pytest.mark.parametrize(("pattern", "harm"), slow_after(1, FAULTS))
def test_start_fails_where_the_doctor_does(owner, pattern, harm):
    harm_file(owner, pattern, harm)
    owner.launch()
    assert owner.process.wait(END_S) in {2, 3, 5}, owner.said
    assert "Traceback" not in owner.said


def test_site_starts_after_its_damaged_journal_is_restored(owner):
    owner.do("backup . -o ../copy")
    journal = harm_file(owner, "data/journal.db", overwrite_pages)
    assert owner.attempt("sessions list").returncode == 5
    assert "the journal is damaged" in owner.attempt("doctor .").stdout

    journal.rename(owner.folder.parent / "damaged.db")
    assert "cards" not in owner.do("restore ../copy --to .")
    owner.do("doctor .")
