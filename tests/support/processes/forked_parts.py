"""Lets runners fork their parts from a template, where the product starts new programs.

These are `ledger run`, `--with-ledger`, and runners inside a test's own process.
"""

import asyncio
import os
import sys
from asyncio import create_subprocess_exec
from unittest.mock import patch

from tangleway.supervision.forking import PARENT_DEATH
from tests.support.processes.forked_process import needs_new_python

TIED_PYTHON = (str(PARENT_DEATH), sys.executable)
"""The fourth and sixth word of the command with which a runner starts a part."""

ENGINE = "TANGLEWAY_ENGINE"
"""A runner keeps such variables from its parts. Tests set this one for the node of `ledger run`,
which would spend half a second on the self-test of the vector engine."""


class ForkedPart:
    """A forked process, as `asyncio.subprocess` would show it."""

    def __init__(self, process):
        self.pid, self.kill, self.terminate = process.pid, process.kill, process.terminate
        self._process, self.stdout = process, asyncio.StreamReader()

    @property
    def returncode(self):
        return self._process.returncode

    async def wait(self):
        return await asyncio.wrap_future(self._process.end)

    async def communicate(self):
        output = await self.stdout.read()
        await self.wait()
        return output, None


def forking_parts(template):
    """Return the patch; `template` is a function that returns the template."""

    async def start(*words, **options):
        if words[3:6:2] != TIED_PYTHON or needs_new_python(options):
            return await create_subprocess_exec(*words, **options)

        options.pop("process_group", None)  # Each fork has its own.
        if channels := options.pop("pass_fds", ()):
            [options["stdin"]] = channels
        if ENGINE in os.environ and options.get("env"):
            options["env"] = options["env"] | {ENGINE: os.environ[ENGINE]}
        process = template().start(words[5:], **options)
        part = ForkedPart(process)
        if process.stdout:
            protocol = asyncio.StreamReaderProtocol(part.stdout)
            await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, process.stdout)
        return part

    return patch("asyncio.create_subprocess_exec", start)
