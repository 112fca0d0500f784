"""Long runs show a bar in a terminal, and Ctrl+C ends them cleanly."""

import os
import pty
import signal
import subprocess
import sys
from contextlib import suppress

import pytest

from tangleway.cli.example import examples_folder

LONG_STUDY = """
import signal
import tangleway as tw

signal.signal(signal.SIGINT, signal.default_int_handler)  # Background jobs start without it.
town = tw.read_story("town.toml")
town["vehicle"][0]["count"] = 300
try:
    tw.{call}
except KeyboardInterrupt:
    print("interrupted")
"""


@pytest.mark.parametrize(
    ("call", "bar"),
    [("simulate(town)", b"/900 steps"), ("sweep(town, seeds=4, processes=2)", b"/4 cases")],
)
def test_terminal_shows_only_the_progress_bar_and_ctrl_c_ends_all_processes(call, bar):
    screen, terminal = pty.openpty()
    with subprocess.Popen(
        [sys.executable, "-c", LONG_STUDY.format(call=call)],
        cwd=examples_folder() / "scenarios",
        stdout=subprocess.PIPE,
        stderr=terminal,
        process_group=0,
    ) as script:
        os.close(terminal)
        shown = b""
        while bar not in shown:
            shown += os.read(screen, 4096)
        os.killpg(script.pid, signal.SIGINT)
        with suppress(OSError):  # The last process has closed the terminal.
            while more := os.read(screen, 4096):
                shown += more
        os.close(screen)
        assert script.stdout.read() == b"interrupted\n"
    assert [line for line in shown.splitlines() if line.strip() and bar not in line] == []
