"""A command forks its server only while that is safe, and each child has its own randomness."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.heavy

COMMAND = """
import asyncio, sys
from pathlib import Path
from tangleway.supervision import early_fork, fork_server

if request := early_fork.fork_early(["shared"]):
    fork_server.run(request)
    sys.exit()

from tangleway.supervision.child import Child, Part
from tangleway.supervision.forking import ForkServer

async def main():
    if (server := ForkServer.of_command()) is None:
        return
    for name in ("anna", "ben"):
        part = Part(name=name, role="", agents=(), module="dice", configurations=())
        child = await Child.start(part, log_path=Path("log"), folder=Path(), server=server)
        assert await child.ended() == 0
    await server.close()

asyncio.run(main())
"""

DICE = """
import os, random, shared
print(shared.loaded_by != os.getpid(), random.random(), shared.numpy.random.random())
"""


def run(folder, shared):
    """Return the lines of the children of a command that loads some code before it forks."""
    (folder / "shared.py").write_text(shared)
    (folder / "dice.py").write_text(DICE)
    (folder / "log").touch()
    done = subprocess.run(
        [sys.executable, "-W", "error", "-c", COMMAND], cwd=folder, capture_output=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, b"")
    return [line.split() for line in (folder / "log").read_text().splitlines()]


def test_children_share_modules_but_not_random_numbers(tmp_path):
    anna, ben = run(tmp_path, "import os, random, numpy.random\nloaded_by = os.getpid()")
    assert anna[0] == ben[0] == "True"
    assert len({*anna[1:], *ben[1:]}) == 4


@pytest.mark.parametrize(
    "code",
    [
        "import threading; threading.Thread(target=threading.Event().wait, daemon=True).start()",
        "import os; kept = os.open('log', os.O_RDONLY)",
    ],
    ids=["thread", "file"],
)
def test_fork_server_is_not_started_if_a_module_has_a_thread_or_an_open_file(tmp_path, code):
    assert run(tmp_path, code) == []
