"""The owners of a town in one folder, who type commands as the manual has them."""

import json
import re
import shlex
import signal
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from tests.integration.support.whole_site import page_commands, wait_for
from tests.support.patience import PATIENCE_S
from tests.support.processes import forked_process
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import four_ports

READY = re.compile(r'is open|"ready"|ledger\.state')


class TownOwners:
    """Runs commands in the current folder. Those that end with `&` run until `stop`."""

    def __init__(self):
        self._running = {}
        self.released = None
        """The environment in which the commands are those of an earlier release."""

    def follow(self, page, heading):
        """Type the commands below a heading, and return what each has printed."""
        return [self.type(line) for line in page_commands(f"operating/{page}", heading)]

    def type(self, line):
        """Type a command with free ports and the latest change, and return what it has printed."""
        line = re.sub(r"(\S+)/policy-N.change", lambda found: latest_change(found[1]), line)
        words = shlex.split(line.removeprefix("tangleway "))
        if words[:2] in (["ledger", "key"], ["ledger", "new"]):
            words += ["--port", str(four_ports())]
        if words[-1] == "&":
            return self._start(words[:-1])
        done = self.attempt(*words)
        assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
        return done.stdout

    def attempt(self, *words):
        if self.released is None:
            return run_here(*words)
        command = [sys.executable, "-m", "tangleway", *words]
        return subprocess.run(
            command, env=self.released, capture_output=True, text=True, check=False
        )

    def found(self, *validators, options=""):
        """Found and run the network `street`."""
        for name in validators:
            self.type(f"ledger key {name}")
            options += f" --validator {name}/{name}.pub"
        self.type(f"ledger new street --currency EUR {options}")
        self.type("ledger run street &")
        for name in validators:
            self.type(f"validator --name {name} --join street/invitation.toml &")

    def take_over(self):
        """Let the stopped validator `city` go on with the network, in `street-2`."""
        self.follow("takeover.md", "Take over")
        self.follow("takeover.md", "Sign")

    def facts(self, line):
        return json.loads(self.type(f"{line} --json"))

    def stop(self, *names, number=signal.SIGTERM):
        """Stop programs by the names of their folders; without names, stop all."""
        stopped = [self._running.pop(name) for name in names or list(self._running)]
        for process in stopped:
            process.send_signal(number)
        for process in stopped:
            process.wait(PATIENCE_S)

    def send_signal(self, name, number):
        self._running[name].send_signal(number)

    def _start(self, words):
        name = "watch" if words[0] == "watch" else Path(words[2]).parts[0]
        log = Path(f"{name}.log")
        with log.open("w") as output:
            command = [sys.executable, "-m", "tangleway", *words]
            process = self._running[name] = forked_process.start(
                command,
                stdout=output,
                stderr=output,
                **({"env": self.released} if self.released else {}),
            )
        wait_for(lambda: process.poll() is not None or READY.search(log.read_text()), name)
        assert process.poll() is None, log.read_text()
        return log.read_text()


@contextmanager
def owners_in(folder, monkeypatch):
    monkeypatch.chdir(folder)
    monkeypatch.setenv("XDG_STATE_HOME", str(folder / "state"))
    monkeypatch.setenv("TANGLEWAY_ENGINE", "sodium")
    owners = TownOwners()
    try:
        yield owners
    finally:
        owners.stop()


def latest_change(folder):
    return str(max(Path(folder).glob("*.change"), key=_size_and_number))


def _size_and_number(file):
    return list(map(int, re.findall(r"\d+", file.name)))
