"""The commands for buyers and owners work without Unix, against a site that runs on Linux.

`make windows` runs them in a Python from which Unix is taken away, and under Wine, in the command
that `WINDOWS_PYTHON` names.
"""

import json
import os
import pty
import select
import shlex
import subprocess
import sys
import termios
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from tangleway.basics.process_lock import LockHeldError, ProcessLock
from tangleway.cli.command import run_command
from tests.support.processes.forked_process import ForkedProcess, start
from tests.support.processes.running_command import COMMAND, END_S, RUN_S, run_here
from tests.support.processes.servers import free_port

ROOT = Path(__file__).parents[3]

WINDOWS_PYTHON = shlex.split(os.environ.get("WINDOWS_PYTHON", ""))

SYSTEMS = [
    pytest.param(
        [sys.executable, "-m", "tests.integration.buyers.without_unix"],
        id="without Unix",
    ),
    pytest.param(
        [*WINDOWS_PYTHON, "-m", "tangleway"],
        id="Windows",
        marks=[
            pytest.mark.skipif(
                not WINDOWS_PYTHON, reason="set WINDOWS_PYTHON: see this file's docstring"
            ),
        ],
    ),
]


def output(command: list[str], *words: object) -> str:
    """Run a command that must succeed, and return what it has printed."""
    done = subprocess.run(
        [*command, *map(str, words)],
        input=b"",
        capture_output=True,
        timeout=RUN_S,
        cwd=ROOT,
        check=False,
    )
    assert done.returncode == 0, done.stderr.decode(errors="replace")
    assert b"\r\r" not in done.stdout
    return done.stdout.decode()


def show_dashboard(command: list[str], data: Path) -> int:
    """Run the dashboard in a terminal until it shows the site, press q, return the exit code."""
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (40, 120))
    streams = {"stdin": theirs, "stdout": theirs, "stderr": theirs}
    words, variables = [*command, "dashboard", "--config", data], os.environ | {"TERM": "xterm"}
    with (
        os.fdopen(ours, "r+b", buffering=0) as terminal,
        subprocess.Popen(words, cwd=ROOT, env=variables, **streams) as dashboard,
    ):
        os.close(theirs)
        shown, is_quit, until_s = b"", False, time.monotonic() + RUN_S / 2
        try:
            while time.monotonic() < until_s:
                if select.select([terminal], [], [], 1)[0]:
                    shown += terminal.read(65_536)
                if not is_quit and b"mill" in shown:
                    is_quit = bool(terminal.write(b"q"))
        except OSError:  # The terminal is closed.
            dashboard.wait(RUN_S)
        finally:
            dashboard.kill()
    assert is_quit, shown.decode(errors="replace")[-3_000:]
    return dashboard.returncode


SITE = """
name = "mill"
network = "pilot"
key_file = "site.key"
position_m = [0, 0]
site_power_w = "88 kW"
ledger = {{ endpoint = "tcp://127.0.0.1:{ports[0]}", node_key = "{no_key}" }}
broker = {{ url = "mqtt://127.0.0.1:{ports[1]}" }}
outlets = [{{ name = "0" }}, {{ name = "1" }}, {{ name = "2" }}, {{ name = "3" }}]

[pricing]
published = true
tariff.elements = [{{ kind = "energy", price = "0.40" }}, {{ kind = "time", price = "0.10" }}]
"""


@contextmanager
def running_site(folder: Path) -> Iterator[ForkedProcess]:
    """Run the site in a folder with its own ledger, from the moment at which it is ready."""
    file = folder / "site.toml"
    if not file.exists():
        ports = [free_port() for _ in range(2)]
        file.write_text(SITE.format(ports=ports, no_key="0" * 64), "utf-8")
    words = ["charger", str(file), "--with-ledger", "--data", str(folder / "data")]
    site = start([COMMAND, *words], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    try:
        assert site.stdout is not None
        assert any('"ready"' in line for line in site.stdout), "the site has not started"
        yield site
    finally:
        site.terminate()
        site.communicate(timeout=END_S)


@pytest.mark.slow
@pytest.mark.parametrize("command", SYSTEMS)
def test_buyer_and_owner_commands_work_without_unix_apis(command, tmp_path, monkeypatch):
    folder = tmp_path / "Müller's 充电"
    folder.mkdir()
    data, card = folder / "data", folder / "card.toml"
    monkeypatch.setenv("XDG_STATE_HOME", str(folder / "state"))

    with running_site(folder):
        assert run_here("ledger", "card", data, "10", "-o", card).returncode == 0
        order = ("mill", "--outlet", "1", "--energy", "5 Wh", "--yes", "--card", card)
        assert "at mill, outlet 1" in output(command, "buy", *order)

        (site,) = json.loads(output(command, "status", "--config", data, "--json"))["agents"]
        assert site["sales_today"] == 1
        if sys.executable in command:  # Wine shows no console in a pseudo-terminal.
            assert show_dashboard(command, data) == 0

        (receipt,) = (data / "receipts").glob("*.json")
        verify = ("receipt", "verify", receipt, "--policy", data / "policy.toml", "--data", data)
        assert output(command, *verify).startswith("valid: ")
        export = ("sessions", "export", "--data", data, "--format", "csv")
        assert output(command, *export).splitlines() == run_here(*export).stdout.splitlines()

        password = folder / "password"
        password.touch(0o600)
        password.write_text("correct horse battery staple\n", "utf-8")
        wallet = ("--wallet", folder / "wallet.json")
        locked = (*wallet, "--password-file", password)
        output(
            command, "wallet", "new", *locked, "--network", "pilot", "--words-file", folder / "w"
        )
        address = json.loads(output(command, "wallet", "address", *locked, "--json"))["address"]
        (folder / "wallet.json").chmod(0o600)  # Windows has no modes, and Linux checks them.
        assert address in run_here("wallet", "address", *locked).stdout, "Linux opens it, too"
        output(command, "wallet", "send", address, "1", "--card", card)
        assert address in output(command, "wallet", "history", "--card", card, "--json")


@pytest.mark.parametrize(
    ("system", "verb"), [("win32", "node"), ("win32", "charger"), ("darwin", "bench")]
)
def test_linux_only_command_exits_with_an_explanation_on_other_systems(
    system, verb, monkeypatch, capsys
):
    monkeypatch.setattr(sys, "platform", system)
    assert run_command([verb]) == 2
    assert capsys.readouterr().err.startswith(f"tangleway: `tangleway {verb}` needs Linux: run it")


def test_a_lock_works_without_flock(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "fcntl", None)
    with closing(ProcessLock(tmp_path / "lock")), pytest.raises(LockHeldError) as held:
        ProcessLock(tmp_path / "lock")
    assert held.value.process_id == str(os.getpid())
    ProcessLock(tmp_path / "lock").close()
