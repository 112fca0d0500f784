"""An owner's terminal in the folder of a site: commands, edits, and `site run`."""

import asyncio
import csv
import inspect
import json
import os
import re
import shlex
import signal
import subprocess
import time

from tangleway.runtime import SystemClock
from tests.support.patience import PATIENCE_S
from tests.support.processes import forked_process
from tests.support.processes.forked_process import COMMAND
from tests.support.processes.running_command import all_gone

POLL_S = 0.3
"""The pause between two looks at a page or a meter. [s]"""

COMMAND_POLL_S = 1.0
"""The pause between two looks that need a command, which costs more. [s]"""


class Terminal:
    def __init__(self, root):
        self.root = root
        self.folder = root / "mill"
        self.process = None
        self.patience_s = PATIENCE_S
        self.transcript = []
        """Each command of `do` and `attempt`, and each run of the site, with its output."""
        self.environment = os.environ | {
            f"XDG_{kind}_HOME": str(root / "home") for kind in ("STATE", "DATA")
        }
        self._log = root / "site.log"

    async def until(self, holds, *, every_s=POLL_S):
        """Return the first true value of a function, or a false one when patience has run out."""
        end_s = time.monotonic() + self.patience_s
        while True:
            value = holds()
            value = await value if inspect.isawaitable(value) else value
            if value or time.monotonic() > end_s:
                return value
            await SystemClock().sleep(every_s)

    async def _run(self, line, *, cwd=None, typed=""):
        def run():
            words = [COMMAND, *shlex.split(line.removeprefix("tangleway "))]
            pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
            process = forked_process.start(
                words, cwd=cwd or self.folder, env=self.environment, text=True, **pipes
            )
            try:
                output, errors = process.communicate(typed, timeout=2 * PATIENCE_S)
            finally:
                process.kill()
            return subprocess.CompletedProcess(words, process.returncode, output, errors)

        return await asyncio.to_thread(run)

    async def attempt(self, line, **options):
        """Run a command, with or without the word `tangleway`, and return the finished process.

        Args:
            options: `cwd`, and `typed` for its standard input.
        """
        done = await self._run(line, **options)
        self.transcript.append(f"$ {line} -> {done.returncode}\n{done.stdout}{done.stderr}")
        return done

    async def do(self, line, *, exit_code=0, **options):
        """Run a command that must end with an exit code, and return all its output."""
        done = await self.attempt(line, **options)
        assert done.returncode == exit_code, self.transcript[-1]
        return done.stdout + done.stderr

    async def ask(self, line):
        """Return a command's JSON; empty if it has none."""
        done = await self._run(f"{line} --json")
        return json.loads(done.stdout) if done.stdout.startswith("{") else {}

    async def export(self, options=""):
        done = await self._run(f"sessions export {options}")
        return list(csv.DictReader(done.stdout.splitlines()))

    async def alerts(self):
        """Return the texts of the open alerts, by kind."""
        found = {}
        for each in (await self.ask("status")).get("alerts", ()):
            found.setdefault(each["kind"], []).append(each["text"])
        return found

    async def until_alert(self, kind):
        """Wait for an alert, and return the texts of its kind."""

        async def look():
            return (await self.alerts()).get(kind)

        texts = await self.until(look, every_s=COMMAND_POLL_S)
        assert texts, f"no alert {kind}, only {await self.alerts()}"
        return texts

    def edit(self, pattern, replacement, file="site.toml"):
        path = self.folder / file
        text, count = re.subn(pattern, replacement, path.read_text(), flags=re.MULTILINE)
        assert count, pattern
        path.write_text(text)

    def append(self, text):
        self.edit(r"\Z", f"\n{text}\n")

    def drop_tables(self, name):
        self.edit(rf"^\[{name}[.\]].*\n(?:[^\[\n].*\n|\n)*", "")

    @property
    def said(self):
        """The output of the latest `site run`."""
        return self._log.read_text()

    async def start(self):
        with self._log.open("w") as log:
            self.process = forked_process.start(
                [COMMAND, "site", "run"],
                cwd=self.folder,
                env=self.environment,
                stdout=log,
                stderr=log,
            )
        async with asyncio.timeout(PATIENCE_S):
            while " is open" not in self.said:
                assert self.process.poll() is None, self.said
                await SystemClock().sleep(POLL_S)

    async def stop(self):
        process, self.process = self.process, None
        if process is not None:
            process.terminate()
            await asyncio.to_thread(process.wait, PATIENCE_S)
            self.transcript.append(f"$ site run -> {process.returncode}\n{self.said}")

    async def crash(self):
        """End all the site's processes at once, as a power cut does."""
        parts = [int(each) for each in re.findall(r"runs \(process (\d+)\)", self.said)]
        process, self.process = self.process, None

        def kill():
            with all_gone(parts):
                for each in (*parts, process.pid):
                    os.kill(each, signal.SIGKILL)
            process.wait(PATIENCE_S)

        await asyncio.to_thread(kill)

    async def apply_edits(self):
        """Do what the manual says after an edit, and return the doctor's findings on the site."""
        checks = (await self.ask("doctor"))["checks"]
        findings = "\n".join(each["text"] for each in checks if each["name"] == "site")
        self.transcript.append(f"$ doctor\n{findings}")
        await self.stop()
        await self.start()
        return findings
