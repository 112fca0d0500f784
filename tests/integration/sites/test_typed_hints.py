"""Commands in messages work when they are typed as printed, in the same folder.

All folders and files have a space in their names, and the user is not in the site's folder.
"""

import re
import shlex
import subprocess
from contextlib import chdir, contextmanager
from pathlib import Path

import pytest

from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, END_S, run_here
from tests.support.processes.servers import free_port

HINT = r"(?:[^`;,:()\n]|,(?=\S))*"


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TZ", "UTC")  # Commands adopt the site's time zone.
    for kind in ("STATE", "DATA"):
        monkeypatch.setenv(f"XDG_{kind}_HOME", str(tmp_path / "home"))


def said_by(line):
    with chdir("."):  # Some commands change into the site's folder.
        done = run_here(*shlex.split(line))
    return done.stdout + done.stderr


def hint_in(text, verbs):
    """Return the words of the command with these verbs, up to the next punctuation."""
    found = re.search(rf"tangleway ({verbs}\b{HINT})", text)
    assert found, text
    return shlex.split(re.split(r" (?:and|or) ", found[1])[0])


def follow(line, verbs, *more):
    done = run_here(*hint_in(said_by(line), verbs), *more)
    assert done.returncode == 0, f"{done.args}\n{done.stdout}{done.stderr}"
    return done.stdout


@contextmanager
def running(words, ready=" is open"):
    log = Path(f"{words[0]}.log")
    with log.open("w") as file:
        process = forked_process.start([COMMAND, *words], stdout=file, stderr=subprocess.STDOUT)
    try:
        wait_for(lambda: ready in log.read_text() or process.poll() is not None, ready)
        assert process.poll() is None, log.read_text()
        yield log
    finally:
        process.terminate()
        process.wait(END_S)


def test_hints_for_a_site_that_does_not_run_name_its_folder():
    page = f"--address http://127.0.0.1:{free_port()}"
    created = said_by(f"site new park --emulated --yes --bays 5 {page}")
    assert hint_in(created, "site run") == ["site", "run", "park"]
    Path("park").rename("car park")
    start = ["site", "run", "car park"]

    assert hint_in(said_by("status 'car park'"), "site run") == start
    assert hint_in(said_by("kiosk run 'car park'"), "site run") == start
    gate_check = hint_in(said_by("doctor charger 'car park'"), "doctor gate")
    assert gate_check == ["doctor", "gate", "car park"]
    with running(start):
        assert '"alerts"' in follow("dashboard 'car park'", "status")


def test_hints_beside_a_running_site_and_after_a_loss_work_as_printed(tmp_path):
    with owner_in(tmp_path) as owner:
        owner.create()
        owner.folder = owner.folder.rename(tmp_path / "old mill")
        with running(["site", "run", "old mill"]) as log:
            wait_for(lambda: "To plug in" in log.read_text(), "the greeting")
            owner.until_outlet("1", "free")
            assert run_here(*hint_in(log.read_text(), "site plug")).returncode == 0
            owner.do("site tap 1 04A1B2C3")
            owner.until_charged("1")
            receipt = owner.ask("site show")["outlets"][0]["receipt"]
            stopped = follow(
                f"site refund 'old mill' {receipt} --reason x", "site stop", "--reason", "x"
            )
            assert "outlet 1: stopped" in stopped

            assert "a charge" in follow("ledger card 'old mill' 20 -o 'Flat 7.toml'", "buy")
            first = hint_in(said_by("vehicle 'Flat 7.toml'"), "vehicle")
            first[1] = "my car.toml"
            written = said_by(shlex.join([*first, "--seller", "mill", "--source", "mqtt"]))
            assert hint_in(written, "vehicle") == ["vehicle", "my car.toml"]
            assert hint_in(said_by("status 'my car.toml'"), "vehicle") == ["vehicle", "my car.toml"]
            assert run_here("backup", "old mill", "-o", "my backups").returncode == 0

        key = owner.folder / "data/node.key"
        key.unlink()
        lost = forked_process.run([COMMAND, "site", "run", "old mill"], timeout=END_S).stderr
        restored = run_here(*hint_in(lost, "restore"))
        assert (restored.returncode, key.exists()) == (0, True), restored.stderr

        key.unlink()
        assert run_here(*hint_in(lost, "ledger change")).returncode == 0
        with running(hint_in(said_by("restore 'my backups' --to 'new mill'"), "site run")):
            pass


def test_hints_of_a_town_work_as_printed():
    created = said_by(f"ledger new street --folder 'my town' --currency EUR --port {free_port()}")
    assert run_here("site", "new", "mill", "--yes", "--emulated", "--price", "0.4").returncode == 0
    settings = Path("mill/site.toml")
    settings.write_text(re.sub(r"(?m)^\[broker\]\n.*\n", "", settings.read_text()))

    with running(hint_in(created, "ledger run")):
        assert "alerts" in follow("ledger forget 'my town' nobody", "status")
        joined = said_by("site join mill 'my town/invitation.toml'")
        assert hint_in(joined, "site run") == ["site", "run", "mill"]
        assert run_here("ledger", "card", "my town", "20", "-o", "ben.toml").returncode == 0

        changed = said_by("ledger password 'my town'")
        with chdir("mill"):  # The message says so.
            assert "new invitation" in run_here(*hint_in(changed, "site join")).stdout
        *renewing, placeholder = hint_in(changed, "ledger renew")
        assert (placeholder, run_here(*renewing, "ben.toml").returncode) == ("CARD", 0)
