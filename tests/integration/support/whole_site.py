"""The terminal of an owner whose site runs with `tangleway site run`, and a visitor's phone."""

import asyncio
import csv
import json
import os
import re
import shlex
import subprocess
import sys
import time
from contextlib import chdir, contextmanager
from decimal import Decimal
from types import SimpleNamespace

import pytest

from tangleway.runtime import SystemClock
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.manual_pages import FENCE, ROOT
from tests.support.patience import until
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, END_S, run_here
from tests.support.processes.servers import free_port

LOOK_S = 0.3
"""Pause between two looks at the site. [s]"""

LOOK_MAX_S = 1.0
"""Most looks run a command, so the pause grows to a tenth of the wait, up to this. [s]"""


def page_commands(page, heading):
    """Return the commands below a heading of a page of the manual."""
    text = (ROOT / "docs" / page).read_text("utf-8").split(f"## {heading}\n")[1].split("\n## ")[0]
    lines = [line for _, block in FENCE.findall(text) for line in block.splitlines()]
    return [line.removeprefix("$ ") for line in lines if line.startswith("$ ")]


def released_sources(commit, folder):
    words = ["git", "archive", commit, ":!tests", ":!docs"]  # Those are two thirds of its size.
    archive = subprocess.run(words, cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this copy of the project has no history back to {commit}")
    folder.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x"], input=archive.stdout, cwd=folder, check=True)
    return folder


def wait_for(holds, what):
    began_s = time.monotonic()

    async def look():
        pause_s = min(max(LOOK_S, (time.monotonic() - began_s) / 10), LOOK_MAX_S)
        return await asyncio.to_thread(holds) or await SystemClock().sleep(pause_s)

    asyncio.run(until(look, what))


class Owner:
    def __init__(self, folder, log):
        self.folder, self._log, self.process = folder, log, None
        self.page = self.card = ""
        self.python = ""
        """Another Python that runs the site, such as an emulated one."""
        self.sources = None
        """The sources of a release, which runs the site and all commands; None for today's."""

    def create(self):
        """Make an emulated site at free ports, whose cars take a cent within a second or two."""
        page = f"http://127.0.0.1:{free_port()}"
        options = ["--emulated", "--yes", "--price", "9", "--time-zone", "UTC", "--address", page]
        assert self._run("site", "new", self.folder, *options).returncode == 0
        self.edit(r"ws://127.0.0.1:\d+/ocpp\"", f'ws://127.0.0.1:{free_port()}/ocpp"\nsample_s = 1')

    def edit(self, pattern, replacement):
        file = self.folder / "site.toml"
        text, count = re.subn(pattern, replacement, file.read_text(), flags=re.MULTILINE)
        assert count, pattern
        file.write_text(text)

    def launch(self, words=("site", "run"), **options):
        start = subprocess.Popen if self.python else forked_process.start
        program = [self.python, "-m", "tangleway"] if self.python else [COMMAND]
        if self.sources:
            options["env"] = os.environ | {"PYTHONPATH": str(self.sources)}
        with self._log.open("w") as log:
            self.process = start(
                [*program, *words], cwd=self.folder, stdout=log, stderr=log, **options
            )

    def start(self, words=("site", "run"), **options):
        self.launch(words, **options)
        self.until_said(r"is open[\s\S]*\n\n")
        self.page = re.findall(r"page +(\S+)", self.said)[0]
        self.card = next(iter(re.findall(r"card +(\S+) \(", self.said)), self.card)

    def stop(self):
        process, self.process = self.process, None
        if process is not None:
            process.terminate()
            return process.wait(END_S)
        return None

    def restart(self):
        assert self.stop() == 0
        self.start()

    @property
    def said(self):
        return self._log.read_text()

    def until_said(self, pattern):
        wait_for(lambda: re.search(pattern, self.said) or self.process.poll() is not None, pattern)
        assert re.search(pattern, self.said), self.said

    def attempt(self, command):
        with chdir(self.folder):
            return self._run(*shlex.split(command))

    def _run(self, *words):
        if self.sources is None:
            return run_here(*words)
        command = [sys.executable, "-P", "-m", "tangleway", *words]
        variables = os.environ | {"PYTHONPATH": str(self.sources)}
        return subprocess.run(command, env=variables, capture_output=True, text=True, timeout=END_S)

    def do(self, command):
        """Run a command that must succeed. A refund just after its sale may have to wait."""
        attempts = [self.attempt(command)]

        def is_answered():
            if is_early := "payment is not final yet" in attempts[-1].stderr:
                attempts.append(self.attempt(command))
            return not is_early

        if not is_answered():
            wait_for(is_answered, "a final payment")
        done = attempts[-1]
        assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout

    def ask(self, command):
        return json.loads(self.do(f"{command} --json"))

    def sales(self):
        return list(csv.DictReader(self.do("sessions export").splitlines()))

    def until_sales(self, count):
        wait_for(lambda: len(self.sales()) == count, f"sale {count}")
        return self.sales()

    def until_outlet(self, name, pattern):
        """Wait until the row of an outlet in `site show` matches a pattern."""
        row = re.compile(rf"^{name} .*{pattern}", re.MULTILINE)
        try:
            wait_for(lambda: row.search(self.attempt("site show").stdout), f"{pattern} at {name}")
        except AssertionError as error:
            error.add_note(self.attempt("site show").stdout + self.said)
            raise

    def until_charged(self, name):
        self.until_outlet(name, r"charging +\S+ +\S+ +\S+ +(?!0\.0[0-2] )\d")

    def on_phone(self, visit):
        async def run():
            async with phone_of(SimpleNamespace(address=self.page, origin=self.page)) as phone:
                return await visit(phone)

        return asyncio.run(run())

    def pay(self, place, card=""):
        """Pay on the page of a place, by default with the card that the site has printed."""

        async def visit(phone):
            await phone.load(f"/at/{place}")
            await phone.until('name="code"')
            await phone.tap(code=card or self.card)

        self.on_phone(visit)

    def begin_long_charge(self, outlet):
        """Start a charge with a card of its own, because a card pays for one charge at a time."""
        self.do(f"site plug {outlet}")
        self.pay(f"mill/{outlet}", self.ask("kiosk card 500")["code"])
        self.until_charged(outlet)

    def charge(self, outlet="1"):
        """Sell one charge, and return all sales."""
        count = len(self.sales())
        self.until_outlet(outlet, "free")
        self.do(f"site plug {outlet}")
        self.pay(f"mill/{outlet}")
        self.until_charged(outlet)
        self.do(f"site unplug {outlet}")
        return self.until_sales(count + 1)

    def until_books_agree(self):
        """Wait until the cards have paid exactly what the export says."""

        def agree():
            book = self.ask("kiosk cards")
            sold = sum(Decimal(each["EUR"]) for each in self.sales())
            return book["sum_holds"] and not book["held"] and book["spent"] == sold * 10**6

        wait_for(agree, "equal books")


@contextmanager
def owner_in(folder, name="mill"):
    zone, owner = os.environ.get("TZ"), Owner(folder / name, folder / "site.log")
    try:
        yield owner
    finally:
        owner.stop()
        os.environ.pop("TZ", None)  # The commands have adopted the site's.
        os.environ.update({"TZ": zone} if zone else {})
