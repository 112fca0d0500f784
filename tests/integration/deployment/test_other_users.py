"""A site that belongs to a service's user stays usable, whoever runs a command on it."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

import pytest

from tests.integration.support.terminal import on_a_screen
from tests.integration.support.whole_site import owner_in
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, RUN_S, run_here
from tests.support.project import ROOT

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as other users")

SERVICE = 65534

AS_SERVICE = {"user": SERVICE, "group": SERVICE, "extra_groups": []}

SWITCHING = f"""
import os, sys
from tangleway.cli.command import main
os.setgroups([]); os.setgid({SERVICE}); os.setuid({SERVICE})
main()
"""
"""The command after `sudo -u`, as a fork that has its modules already."""

DRIVER = """
import os, pathlib
from charger_agent.drivers.ocpp.v16.charge_point import Ocpp16Charger as Own
status = pathlib.Path("/proc/self/status").read_text()
pathlib.Path(__file__).with_name("loaded.txt").write_text(status)
"""


def slow(*cases):
    return [pytest.param(each, marks=pytest.mark.slow) for each in cases]


def environment(home):
    """Return the few variables that sudo leaves."""
    return {"PATH": os.defpath, "HOME": str(home), "TERM": "xterm"}


def as_root(*words, cwd, code=0, **options):
    words = [COMMAND, *map(str, words)]
    done = forked_process.run(words, cwd=cwd, env=environment(cwd), timeout=RUN_S, **options)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def as_service(*words, cwd, stdout=subprocess.DEVNULL):
    process = forked_process.start(
        [sys.executable, "-P", "-c", SWITCHING, *map(str, words)],
        cwd=cwd,
        env=environment("/home/tangleway"),
        stdout=stdout,
        stderr=subprocess.PIPE,
        text=True,
    )
    complaint = process.communicate(timeout=RUN_S)[1]
    return process.returncode, complaint


def foreign_files(folder):
    return [each for each in folder.rglob("*") if each.lstat().st_uid != SERVICE]


@pytest.fixture(scope="module")
def needs_readable_installation():
    try:
        subprocess.run([COMMAND, "--help"], capture_output=True, check=True, **AS_SERVICE)
    except (OSError, subprocess.CalledProcessError):
        pytest.skip("other users cannot read Python or this checkout")


@pytest.fixture(scope="module")
def installed():
    """Yield the owner of a stopped site that has run, and was moved as the manual says."""
    with tempfile.TemporaryDirectory() as name, owner_in(Path(name)) as owner:
        machine = Path(name)
        machine.chmod(0o755)
        owner.create()
        owner.start()
        owner.charge()
        owner.stop()

        (machine / "lib").mkdir(mode=0o700)
        owner.folder = owner.folder.rename(machine / "lib/mill")
        subprocess.run(["chown", "-R", f"{SERVICE}:{SERVICE}", machine / "lib"], check=True)
        yield owner


@pytest.fixture
def owner(installed):
    yield installed
    installed.stop()
    assert not foreign_files(installed.folder.parent)


@pytest.fixture
def home(tmp_path):
    """Return the working folder, which the service's user cannot enter."""
    tmp_path.chmod(0o700)
    return tmp_path


def test_site_that_root_runs_belongs_to_its_owner_and_warns_of_no_copy(owner, home):
    owner.start(env=environment(home))

    status = Path(f"/proc/{owner.process.pid}/status").read_text()
    assert re.search(rf"^Uid:(\t{SERVICE}){{4}}$", status, re.MULTILINE)
    assert "is a copy" not in (owner.folder / "data/logs/node.log").read_text()


@pytest.mark.slow
@pytest.mark.usefixtures("needs_readable_installation")
def test_commands_on_the_page_on_services_work_also_after_root_has_run_them(owner, home):
    page = (ROOT / "docs/operating/service.md").read_text()
    page = page.replace("/var/lib/tangleway", str(owner.folder.parent))
    commands = re.findall(
        r"^sudo -u tangleway tangleway ([^>\n]*)(?:> (\S+))?$", page, re.MULTILINE
    )
    assert len(commands) == page.count("sudo -u tangleway")
    owner.start(env=environment("/home/tangleway"), **AS_SERVICE)

    for command, file in commands:
        words = shlex.split(command)
        if words[0] == "dashboard":
            for program in ([COMMAND], [sys.executable, "-P", "-c", SWITCHING]):
                sudo = ("/usr/bin/env", "-i", "-C", home, "TERM=xterm", "HOME=/home/tangleway")
                with on_a_screen(*words, state=home, program=(*sudo, *program)) as typist:
                    typist.wait_for("mill")
                    typist.press("q")
                    assert typist.read_to_the_end()[0] == 0
            continue
        as_root(*(f"root-{file}" if each == "/dev/stdout" else each for each in words), cwd=home)
        with (home / (file or "said")).open("wb") as output:
            code, complaint = as_service(*words, cwd=home, stdout=output)
        assert code == 0, f"{command}\n{complaint}{(home / (file or 'said')).read_bytes()}"

    for name in ("diagnostics.zip", "root-diagnostics.zip", "sales.xlsx", "root-sales.xlsx"):
        with zipfile.ZipFile(home / name) as archive:
            assert archive.testzip() is None
        assert (home / name).read_bytes()[-22:-18] == b"PK\x05\x06", "nothing follows its end"
    assert (home / "stickers.html").read_text().endswith("</a>\n")
    assert len((home / "sales.csv").read_text().splitlines()) == 2


def test_root_backs_up_restores_and_changes_a_key_with_folders_of_its_own(owner, home):
    as_root("key", "site", owner.folder, cwd=home)
    as_root("ledger", "confirm-clock", owner.folder, cwd=home)
    as_root("site", "stickers", owner.folder, cwd=home)
    as_root("backup", owner.folder.parent, "-o", "backups/all", cwd=home)
    assert not foreign_files(home / "backups")

    key = (file := owner.folder / "data/node.key").read_bytes()
    file.unlink()
    as_root("restore", "backups/all", cwd=home)
    assert file.read_bytes() == key


def test_ledger_that_root_restores_from_its_own_backup_belongs_to_the_nodes_user(owner, home):
    assert not run_here(
        "ledger", "backup", owner.folder / "data/ledger", "-o", home / "b"
    ).returncode

    as_root("ledger", "restore", "b", "--data", second := owner.folder / "second", cwd=home)

    assert (second / "log.sqlite").stat().st_uid == SERVICE
    shutil.rmtree(second)


def test_roots_own_backup_of_another_users_site_stays_roots(owner, home):
    assert run_here("backup", owner.folder, "-o", home / "backup").returncode == 0

    as_root("backup", owner.folder, "-o", "backup", cwd=home)

    assert {each.stat().st_uid for each in (home / "backup").rglob("*")} == {0}


def test_site_that_root_adds_to_the_services_folder_belongs_to_the_service(owner, home):
    harbour = owner.folder.with_name("harbour")
    as_root("site", "new", harbour, "--emulated", "--yes", cwd=home)

    assert (harbour / "site.toml").stat().st_uid == SERVICE
    shutil.rmtree(harbour)


@pytest.mark.usefixtures("needs_readable_installation")
def test_a_sites_own_code_gets_none_of_roots_rights(owner, home):
    copy = Path(shutil.copytree(owner.folder, owner.folder.with_name("copy")))
    (copy / "own.py").write_text(DRIVER)
    settings = copy / "site.toml"
    settings.write_text(settings.read_text().replace('"ocpp16"', '"own:Own"', 1))
    subprocess.run(["chown", "-R", f"{SERVICE}:{SERVICE}", copy], check=True)

    forked_process.run([COMMAND, "doctor", copy], cwd=home, env=environment(home), timeout=RUN_S)

    status = (copy / "loaded.txt").read_text()
    assert re.search(rf"^Uid:(\t{SERVICE}){{4}}$", status, re.MULTILINE)
    assert re.search(r"^CapPrm:\t0+$", status, re.MULTILINE)

    (copy / "loaded.txt").unlink()
    copy.chmod(0o300)  # Its owner can do that, and must not gain a capability by it.
    as_root("doctor", copy, cwd=home, code=2)
    assert not (copy / "loaded.txt").exists()
    shutil.rmtree(copy)


@pytest.mark.parametrize(
    ("verbs", "code"), [("doctor", "driver"), ("site run", "driver"), ("site run", "function")]
)
def test_custom_code_is_not_loaded_with_roots_rights_to_other_users_files(home, verbs, code):
    with owner_in(home) as owner:
        owner.create()
        (owner.folder / "own.py").write_text(DRIVER + "share = lambda site: {}")
        if code == "driver":
            owner.edit('"ocpp16"', '"own:Own"')
            owner.edit(r"drivers\.ocpp16", 'drivers."own:Own"')
        else:
            owner.edit(r"^(site_voltage_v .*)$", r'\1\ncontrol = "own:share"')
        subprocess.run(["chown", "-R", f"{SERVICE}:{SERVICE}", owner.folder], check=True)

        words = [COMMAND, *verbs.split(), owner.folder]
        done = forked_process.run(words, cwd=owner.folder, env=environment(home), timeout=RUN_S)

    assert done.returncode
    assert "root's rights to other users' files" in " ".join((done.stdout + done.stderr).split())
    assert not (owner.folder / "loaded.txt").exists()


def test_root_runs_a_users_site_below_a_folder_that_only_root_can_enter(home):
    with owner_in(home) as owner:
        owner.create()
        subprocess.run(["chown", "-R", f"{SERVICE}:{SERVICE}", owner.folder], check=True)
        owner.start(env=environment(home))
        owner.stop()

    assert not foreign_files(owner.folder)


def test_site_that_root_has_always_run_in_a_users_folder_stays_roots(home):
    with owner_in(home) as owner:
        owner.create()
        owner.start()
        owner.stop()
        for path in (owner.folder, owner.folder / "site.toml"):
            os.chown(path, SERVICE, SERVICE)

        owner.start(env=environment(home))

        assert Path(f"/proc/{owner.process.pid}").stat().st_uid == 0


@pytest.mark.usefixtures("needs_readable_installation")
@pytest.mark.parametrize("name", ["journal.db", *slow("agents.toml", "charger.key", ".run/lock")])
def test_file_that_root_has_left_is_named_with_its_owner_and_a_remedy_that_works(owner, home, name):
    file = owner.folder / "data" / name
    os.chown(file, 0, 0)

    code, complaint = as_service("site", "run", owner.folder, cwd=home)

    assert code != 0
    assert f"{file} belongs to root: run sudo chown" in complaint
    subprocess.run(shlex.split(complaint.rpartition("run sudo ")[2]), check=True)


@pytest.mark.usefixtures("needs_readable_installation")
@pytest.mark.parametrize("verbs", ["status", *slow("site show", "sessions export", "site run")])
def test_user_who_cannot_enter_a_site_is_told_whose_it_is(home, verbs):
    with tempfile.TemporaryDirectory() as folder:
        os.chown(folder, 4711, 4711)
        code, complaint = as_service(*verbs.split(), f"{folder}/mill", cwd="/")

    assert code == 2
    assert f"{folder} belongs to 4711: put sudo -u '#4711' before the command" in complaint


@pytest.mark.usefixtures("needs_readable_installation")
def test_doctor_passes_without_a_home_folder(home):
    assert as_service("doctor", cwd=home) == (0, "")
