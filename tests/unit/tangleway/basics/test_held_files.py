"""A program whose database or lock leaves its path stops, and its data is not lost."""

import asyncio
import re
import shutil
import sqlite3
import subprocess
from contextlib import closing

import pytest

from tangleway.basics.held_files import FileReplacedError, HeldFiles
from tangleway.basics.saved_copies import SavedCopyError, accept_database


def rows_in(path):
    with closing(sqlite3.connect(path)) as database:
        return [number for (number,) in database.execute("SELECT * FROM sale")]


@pytest.fixture
def path(tmp_path):
    (tmp_path / "data").mkdir()
    return tmp_path / "data/journal.db"


@pytest.fixture
def files():
    with closing(HeldFiles()) as files:
        yield files


@pytest.fixture
def writer(path, files):
    """Return the connection of a program with two sales, and keep a copy that has only one."""
    with closing(sqlite3.connect(path, isolation_level=None)) as writer:
        writer.executescript("PRAGMA journal_mode = WAL; CREATE TABLE sale (number)")
        files.add_database(path)
        writer.execute("INSERT INTO sale VALUES (1)")
        writer.execute("VACUUM INTO ?", [str(path.parent.with_name("older.db"))])
        writer.execute("INSERT INTO sale VALUES (2)")
        yield writer


async def run_until_stopped(files):
    with pytest.raises(FileReplacedError) as stop:
        async with files.watching(lambda _: asyncio.sleep(0)):
            await asyncio.Event().wait()
    assert not asyncio.current_task().cancelling()
    return str(stop.value)


def follow_remedy(error):
    subprocess.run(["sh", "-c", re.search("run (.*);", str(error))[1]], check=True)


def put_older_copy(path):
    for each in path.parent.iterdir():
        each.unlink()
    path.parent.with_name("older.db").rename(path)


LOSSES = {
    "deleted": lambda path: path.unlink(),
    "older copy": put_older_copy,
    "folder deleted": lambda path: shutil.rmtree(path.parent),
}


@pytest.mark.parametrize("loss", LOSSES)
async def test_lost_database_is_saved_and_the_next_start_says_how_to_continue(
    path, files, writer, loss
):
    LOSSES[loss](path)

    reason = await run_until_stopped(files)
    files.close()
    writer.close()

    assert re.match(rf"{path} was (replaced|deleted or moved) .* is saved in \S+\.saved$", reason)
    assert path.parent.exists() is (loss != "folder deleted")
    with pytest.raises(SavedCopyError) as refusal:
        accept_database(path)
    path.parent.mkdir(exist_ok=True)
    follow_remedy(refusal.value)
    accept_database(path)
    assert rows_in(path) == [1, 2]


async def test_start_goes_on_by_itself_if_the_new_file_has_all_data(path, files, writer):
    old = path.parent.rename(path.parent.with_name("old"))
    shutil.copytree(old, path.parent)
    shutil.rmtree(old)

    assert "was replaced" in await run_until_stopped(files)
    files.close()
    writer.close()

    accept_database(path)
    assert rows_in(path) == [1, 2]
    assert [each.name for each in path.parent.iterdir() if "saved" in each.name] == []


def test_database_that_is_lost_just_before_the_end_is_saved_too(path, files, writer):
    path.unlink()
    files.close()
    assert rows_in(f"{path}.saved") == [1, 2]


async def test_deleted_lock_stops_the_program(path, files):
    with path.open("w"):
        files.add_lock(path)
        path.unlink()
        assert (await run_until_stopped(files)).startswith(f"{path} was deleted")


async def test_vacuum_checkpoint_and_other_errors_are_no_loss(path, files, writer):
    writer.executescript("VACUUM; PRAGMA wal_checkpoint(TRUNCATE)")
    writer.close()
    assert rows_in(path) == [1, 2]

    with pytest.raises(KeyError):
        async with files.watching(asyncio.sleep):
            raise KeyError
