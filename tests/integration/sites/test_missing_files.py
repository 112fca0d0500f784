"""A seller stops if a key, its ledger or its journal is missing, and creates nothing instead."""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from ledger_core import KeyPair
from tangleway.node import NodeSettings
from tangleway.node.errors import NoLedgerError
from tangleway.node.store import check_place, note_place
from tangleway.operations.folders.site_folder import site_folder
from tangleway.operations.sites import local_ledger
from tangleway.runtime import MissingFileError, is_journal_missing, require_journal
from tangleway.settings import KeyFileError, load, read_key, write_key
from tests.integration.support.example_site import config
from tests.support.processes.running_command import run_here


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the settings of a site whose start ends where it would start its node."""

    class Started(Exception):  # noqa: N818
        pass

    def stop(_: Path) -> None:
        raise Started

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(local_ledger, "running_node", stop)
    monkeypatch.setattr(local_ledger, "set_up_logging", lambda: None)
    monkeypatch.setattr(local_ledger, "report_failure", lambda error, _: report(error, Started))
    file = config(tmp_path)
    assert start(file) == ""
    (tmp_path / "data/ledger").mkdir()
    (tmp_path / "data/ledger/log.sqlite").touch()
    with closing(sqlite3.connect(tmp_path / "data/journal.db")) as journal:
        journal.execute("CREATE TABLE note (name)")
    return file


def report(error: Exception, expected: type[Exception]) -> int:
    if not isinstance(error, expected):
        raise error
    return 0


def start(file: Path) -> str:
    """Start a site, and return why it stops; empty if it would run."""
    done = run_here("charger", file, "--with-ledger", "--data", file.parent / "data")
    assert done.returncode == (2 if done.stderr else 0)
    return done.stderr


@pytest.mark.parametrize(
    "name", ["charger.key", "node.key", "treasury.key", "genesis.bin", "ledger"]
)
def test_missing_key_or_ledger_stops_the_start_and_is_not_recreated(site: Path, name: str) -> None:
    lost = site.parent / "data" / name
    shutil.move(lost, site.parent / "away")

    said = start(site)

    assert f"{lost} is missing" in said
    assert "tangleway restore" in said
    assert not lost.exists()
    shutil.move(site.parent / "away", lost)
    assert start(site) == ""


def test_site_starts_without_the_treasury_key_if_a_marker_file_says_it_was_removed(
    site: Path,
) -> None:
    treasury = site.parent / "data/treasury.key"
    treasury.rename(treasury.with_name("treasury.key.gone"))
    assert [start(site), start(site)] == ["", ""]
    assert not treasury.exists()


def test_marker_file_for_a_removed_key_lets_the_site_create_a_new_key_only_once(site: Path) -> None:
    key = site.parent / "data/charger.key"
    key.rename(key.with_name("charger.key.gone"))
    assert start(site) == ""
    key.unlink()
    assert "is missing" in start(site)


def test_configured_key_that_differs_from_the_sites_key_is_reported_at_startup(site: Path) -> None:
    write_key(site.parent / "charger.key", KeyPair.generate())
    assert f"tangleway key site {site} --new-key {site.parent}/charger.key" in start(site)


def test_owners_edits_of_the_node_settings_survive_a_restart(site: Path) -> None:
    """They stay even if the site's own settings change."""
    node = site.parent / "data/node.toml"
    node.write_text(node.read_text().split("[")[0] + '[prune]\nage_s = "2 h"\n')
    site.write_text(site.read_text().replace("publish =", "# publish ="))

    assert start(site) == ""

    settings = load(node, NodeSettings)
    assert (settings.prune.age_s, settings.publish) == (7_200, local_ledger.EVENTS)


def test_start_without_the_data_option_uses_the_previous_folder(site: Path) -> None:
    assert run_here("charger", site, "--with-ledger").returncode == 0
    assert not (site.parent / "state").exists()
    assert site_folder(site) == site.parent / "data"


def test_journal_copied_without_its_wal_file_counts_as_missing(tmp_path: Path) -> None:
    """A running program has its tables in `journal.db-wal`, which `cp journal.db` leaves behind."""
    journal, copy = tmp_path / "journal.db", tmp_path / "copy.db"
    with closing(sqlite3.connect(journal)) as running:
        running.execute("PRAGMA journal_mode = WAL")
        running.execute("CREATE TABLE note (name)")
        shutil.copy(journal, copy)
        assert not is_journal_missing(journal)
    assert not is_journal_missing(journal)

    with pytest.raises(MissingFileError, match=r"copied without copy.db-wal.*touch .*copy.db.gone"):
        require_journal(copy, although="it had sales")


def test_node_refuses_to_create_a_new_ledger_if_its_old_one_is_missing(tmp_path: Path) -> None:
    note_place(tmp_path / "data", tmp_path / "node.key")
    with pytest.raises(NoLedgerError, match="although this node has had one: bring it back"):
        check_place(tmp_path / "data", tmp_path / "node.key")


def test_missing_key_error_advises_a_restore_not_a_new_key_if_data_exists(tmp_path: Path) -> None:
    with pytest.raises(KeyFileError, match="bring it back from your backup") as caught:
        read_key(tmp_path / "site.key", needed_by=tmp_path)
    assert "openssl" not in str(caught.value)


def test_data_folder_of_an_earlier_release_is_found_without_marker_files(site: Path) -> None:
    """It has no marker files. A car park beside it shares its node, and has lost its key."""
    folder, park = site.parent / "data", site.with_name("park.toml")
    for file in (folder / "started.toml", site.with_name("charger.toml.data")):
        file.unlink()
    park.write_text('name = "park"\nkey_file = "park.key"\n' + (folder / "agents.toml").read_text())
    (site.parent / "journal.db").touch()

    assert (site_folder(site), site_folder(park)) == (folder, None)


def test_upgraded_site_starts_without_the_treasury_key(site: Path) -> None:
    for name in ("treasury.key", "started.toml"):
        (site.parent / "data" / name).unlink()
    assert [start(site), start(site)] == ["", ""]
    assert not (site.parent / "data/treasury.key").exists()


def test_first_start_with_an_own_ledger_accepts_an_existing_journal(site: Path) -> None:
    folder = site.parent / "data"
    (folder / "journal.db").rename(site.parent / "kept.db")
    shutil.rmtree(folder)
    (folder / "receipts").mkdir(parents=True)
    (site.parent / "kept.db").rename(folder / "journal.db")
    assert start(site) == ""


def test_charger_can_start_for_the_first_time_in_a_car_parks_data_folder(site: Path) -> None:
    folder = site.parent / "data"
    (folder / "started.toml").unlink()
    (folder / "charger.key").rename(folder / "car_park.key")
    assert start(site) == ""
