"""What holds vouchers, passwords or movements is its owner's alone, wherever it lies."""

import os
import subprocess
import sys

import pytest

from tangleway.basics.private_files import is_exposed, narrow, private_files, public_files
from tangleway.runtime.journal.sql_journal import SqlJournal


@pytest.fixture(autouse=True)
def _usual_mask():
    """Let new files be everybody's to read, as on most machines."""
    before = os.umask(0o022)
    yield
    os.umask(before)


def mode(path):
    """Return what a file or folder allows."""
    return path.stat().st_mode & 0o777


async def test_new_journal_and_its_sqlite_side_files_are_owner_only(tmp_path):
    """Anyone who reads its vouchers can have them paid."""
    tmp_path.chmod(0o755)
    journal = await SqlJournal.open(tmp_path / "journal.db")
    await journal.boot_number()
    assert {path.name: mode(path) for path in tmp_path.iterdir()} == {
        "journal.db": 0o600,
        "journal.db-wal": 0o600,
        "journal.db-shm": 0o600,
    }
    await journal.close()


async def test_world_readable_journal_is_made_owner_only_when_opened(tmp_path):
    """An older version may have created it."""
    path = tmp_path / "journal.db"
    journal = await SqlJournal.open(path)
    first = await journal.boot_number()
    await journal.close()
    path.chmod(0o644)
    journal = await SqlJournal.open(path)
    assert (await journal.boot_number(), mode(path)) == (first + 1, 0o600)
    await journal.close()


def test_group_read_permission_is_kept_but_world_readable_files_are_restricted(tmp_path):
    """A backup may run as a member of the file's group."""
    shared, bare = tmp_path / "shared", tmp_path / "bare"
    for path, allowed in ((shared, 0o640), (bare, 0o644)):
        path.write_text("")
        path.chmod(allowed)
    assert not is_exposed(shared)
    assert is_exposed(bare)
    assert narrow(shared)
    assert narrow(bare)
    assert (mode(shared), mode(bare)) == (0o640, 0o600)


def test_published_files_are_world_readable_while_others_stay_private(tmp_path):
    """A web server must read exported tiles."""
    with private_files():
        (tmp_path / "report").write_text("")
        with public_files():
            (tmp_path / "tile").write_text("")
        (tmp_path / "folder").mkdir()
    (tmp_path / "after").write_text("")
    modes = [mode(tmp_path / name) for name in ("report", "tile", "folder", "after")]
    assert modes == [0o600, 0o644, 0o700, 0o644]


@pytest.mark.heavy
def test_all_files_written_by_the_cli_are_owner_only(tmp_path):
    """Even in a world-readable folder."""
    tmp_path.chmod(0o755)
    command = (sys.executable, "-m", "tangleway", "ledger", "new", "street")
    subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)
    made = [path for path in (tmp_path / "street").rglob("*") if path.is_file()]
    assert made
    assert {mode(path) for path in made} == {0o600}
