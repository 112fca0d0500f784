"""One backup of a folder of sites goes on while sites come, move and go."""

import shutil
from pathlib import Path

import pytest

from tests.integration.support.whole_site import owner_in
from tests.support.processes.running_command import run_here


@pytest.fixture(scope="module")
def stopped_sites(tmp_path_factory):
    """Return a folder with the sites `mill` and `harbour`, which have both run."""
    folder = tmp_path_factory.mktemp("sites")
    for name in ("mill", "harbour"):
        with owner_in(folder, name) as owner:
            owner.create()
            owner.start()
    return folder


@pytest.fixture
def add(stopped_sites, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return lambda name: shutil.copytree(stopped_sites / name, tmp_path / "all" / name)


def do(*words, code=0):
    done = run_here(*words)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def back_up(folder="all", code=0):
    return do("backup", folder, "-o", "backup", code=code)


def keys_in(folder):
    return {key.relative_to(folder): key.read_bytes() for key in Path(folder).rglob("*.key")}


def test_backup_goes_on_after_a_second_site_is_added_and_both_start_from_its_restore(add, tmp_path):
    add("mill")
    back_up()
    add("harbour")
    back_up()
    back_up()

    do("restore", "backup", "--to", "new")

    assert keys_in("new") == keys_in("all") == keys_in("backup/files")
    for name in ("mill", "harbour"):
        with owner_in(tmp_path / "new", name) as owner:
            owner.start()


def test_backup_goes_on_beside_a_new_site_that_has_not_run_yet(add):
    add("mill")
    back_up()
    do("site", "new", "all/harbour", "--emulated", "--yes")

    back_up()

    assert Path("backup/files/harbour/site.toml").exists()
    do("restore", "backup", "--to", "new")
    assert keys_in("new") == keys_in("all")


def test_site_that_has_lost_its_data_does_not_pass_for_a_new_one(add):
    mill = add("mill")
    add("harbour")
    back_up()
    before = keys_in("backup/files")
    shutil.rmtree(mill / "data")

    done = run_here("backup", "all", "-o", "backup")

    assert done.returncode
    assert f"{mill}/data" in done.stderr
    assert keys_in("backup/files") == before


def test_backup_goes_on_after_its_site_has_moved_into_a_folder_with_another(add):
    add("mill").rename("mill")
    back_up("mill")
    Path("mill").rename("all/mill")
    add("harbour")

    back_up()

    assert keys_in("backup/files") == keys_in("all")


def test_backup_goes_on_after_settings_name_a_file_outside_the_site(add, tmp_path):
    settings = add("mill") / "site.toml"
    back_up()
    (tmp_path / "logo.svg").write_text("<svg/>")
    logo = f'[kiosk]\nlogo = "{tmp_path}/logo.svg"'
    settings.write_text(settings.read_text().replace("[kiosk]", logo))

    back_up()

    assert Path("backup/files/logo.svg").exists()
    assert keys_in("backup/files/all") == keys_in("all")


@pytest.mark.parametrize("was_alone", [pytest.param(False, marks=pytest.mark.slow), True])
def test_vanished_site_keeps_its_backup_until_and_after_its_removal_is_confirmed(add, was_alone):
    mill = add("mill")
    if was_alone:
        back_up()
    add("harbour")
    if not was_alone:
        back_up()
    keys, before = keys_in(mill), keys_in("backup/files")
    shutil.rmtree(mill)

    assert f"run touch {mill}.gone\n" in back_up(code=4)
    assert keys_in("backup/files") == before

    Path(f"{mill}.gone").touch()
    back_up()
    back_up()
    do("restore", "backup", "--to", "new")
    assert keys_in("new") == keys_in("all")

    (kept,) = Path("backup/gone").iterdir()
    do("restore", kept)
    assert keys_in(mill) == keys


def test_backup_goes_on_while_a_network_is_added_and_removed_before_it_has_run(add, tmp_path):
    add("mill")
    back_up()
    do("ledger", "new", "street", "--folder", "all/street")
    back_up()
    assert keys_in("backup/files") == keys_in("all")

    shutil.rmtree("all/street")
    assert f"run touch {tmp_path}/all/street.gone\n" in back_up(code=6)
    Path("all/street.gone").touch()
    back_up()

    assert keys_in("backup/files") == keys_in("all")
    assert list(Path("backup/gone").rglob("treasury.key"))


@pytest.mark.parametrize("renames", [0, 1, 2])
def test_backup_can_be_restored_after_a_crash_while_its_files_get_new_places(
    add, monkeypatch, renames
):
    mill = add("mill")
    back_up()
    add("harbour")
    rename = Path.rename
    left = [None] * renames

    def crashing(source, target):
        if not left:
            raise KeyboardInterrupt
        rename(source, target)
        left.pop()
        if not left:
            raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(Path, "rename", crashing)
        back_up(code=130)

    do("restore", "backup", "--to", "new")
    assert keys_in("new/mill") == keys_in(mill)
    back_up()
