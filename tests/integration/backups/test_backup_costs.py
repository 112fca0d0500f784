"""A backup and a restore wait for the disk a few times, and say only what is true."""

import errno
import os
import shutil
import time
from pathlib import Path

import pytest

from tangleway.operations.backups import many_files
from tangleway.operations.backups.backup_history import read_history
from tests.integration.support.whole_site import owner_in
from tests.support.processes.running_command import run_here

PROOFS = 500


@pytest.fixture(scope="module")
def stopped_site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    with owner_in(folder) as owner:
        owner.create()
        owner.start()
    return folder / "mill"


@pytest.fixture(autouse=True)
def _site_with_proofs(stopped_site, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    shutil.copytree(stopped_site, "mill")
    add_proofs("old")


def add_proofs(name):
    Path("mill/data/receipts").mkdir(exist_ok=True)
    for number in range(PROOFS):
        Path(f"mill/data/receipts/{name}-{number}.json").write_text(str(number))


def proofs_in(site):
    return {each.name: each.read_text() for each in Path(site, "data/receipts").glob("*.json")}


def do(line, code=0):
    done = run_here(*line.split())
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.mark.parametrize("file_system", ["ext4", "fuseblk"])
def test_proofs_are_synced_before_they_get_their_names_and_together_if_that_is_safe(
    monkeypatch, file_system
):
    def settle(folder):
        assert not Path(final, "data/receipts/new-0.json").exists()
        settle_file_system(folder)
        settled.append(len(list(folder.glob("*.json"))))

    do("backup mill -o backup")
    add_proofs("new")
    settled, syncs, settle_file_system = [], [], many_files._settle_file_system
    monkeypatch.setattr(many_files, "_settle_file_system", settle)
    monkeypatch.setattr(many_files, "_file_system_of", lambda _: file_system)
    monkeypatch.setattr(os, "fsync", syncs.append)

    final = "backup/files"
    do("backup mill -o backup")
    final = "new"
    do("restore backup --to new")

    assert settled == [PROOFS, 2 * PROOFS]
    assert len(syncs) < 200 if file_system == "ext4" else len(syncs) > 3 * PROOFS
    assert proofs_in("new") == proofs_in("mill")


def test_file_system_of_a_folder_is_found():
    handle = os.open("/proc", os.O_RDONLY)
    try:
        assert many_files._file_system_of(handle) == "proc"
    finally:
        os.close(handle)


@pytest.mark.parametrize("has_earlier", [True, False])
def test_failed_backup_leaves_the_earlier_one_and_names_it_only_if_there_is_one(
    monkeypatch, has_earlier
):
    def fail(_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    if has_earlier:
        do("backup mill -o backup")
    before = proofs_in("backup/files")
    add_proofs("new")
    monkeypatch.setattr(many_files, "_settle_file_system", fail)

    assert ("still usable" in do("backup mill -o backup", code=3)) is has_earlier
    assert proofs_in("backup/files") == before


@pytest.mark.parametrize(("age_s", "is_copied"), [(60, False), (0, True)])
def test_unchanged_journal_is_copied_again_only_if_its_time_could_hide_a_change(age_s, is_copied):
    def inode():
        do("backup mill -o backup")
        return Path("backup/files/data/journal.db").stat().st_ino

    def write_at(time_s):
        for file in Path("mill/data").glob("journal.db*"):
            os.utime(file, (time_s, time_s))

    write_at(time.time() - (age_s or -3_600))
    first = inode()
    assert ((second := inode()) != first) is is_copied
    write_at(time.time() - 30)
    assert inode() != second


@pytest.mark.parametrize(
    ("lost", "said", "unsaid"),
    [
        ("journal.db", "later sales are missing", "cards"),
        ("kiosk/journal.db", "later cards", "later sales"),
        ("charger.key", "restored data/charger.key", "later"),
    ],
)
def test_restore_names_the_backups_time_and_only_what_its_files_lack(lost, said, unsaid):
    made_at = do("backup mill -o backup").partition("has the backup of ")[2].partition(";")[0]
    Path("mill/data", lost).unlink()

    lines = do("restore backup --to mill")

    assert f"the backup is from {made_at}" in lines
    assert (said in lines, unsaid in lines.replace(str(Path.cwd()), "")) == (True, False)


def test_restored_site_knows_its_last_backup():
    do("backup mill -o backup")
    do("restore backup --to new")
    assert read_history(Path("new/data")).latest_us == read_history(Path("mill/data")).latest_us > 0
