"""The dashboard on a terminal: however it ends, the terminal is as before, and a code says how."""

import os
import pty
import re
import shutil
import signal
import subprocess
import sys
import termios
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tangleway.dashboard import RECORDING_FILE, RunCard, write_card
from tangleway.dashboard.model import take
from tangleway.dashboard.recording import Recorder
from tests.integration.support.terminal import Typist, on_a_screen
from tests.support.dashboard.observed_town import NOW_S, town
from tests.support.dashboard.received import metrics
from tests.support.processes.running_command import COMMAND, END_S

LEFT = ("\x1b[?1049l", "\x1b[?25h", "\x1b[?1000l", "\x1b[?2004l")
"""Takes back the screen, the hidden cursor, the mouse and the pastes."""

SECRET = "correct horse battery staple"
"""Stands in a variable when the dashboard fails."""

FAULT = f"""
from textual._xterm_parser import XTermParser
from tangleway.dashboard.replaying import ReplayViewer
from tangleway.cli.command import main

def tick(self):
    seed = {SECRET!r}
    raise LookupError(len(seed))

ReplayViewer.tick = tick
main()
"""
"""A dashboard with a fault of its own."""

DEAF = """
from textual.drivers._writer_thread import WriterThread
from tangleway.cli.command import main

write = WriterThread.write

def fill(self, text):
    write(self, text)
    if "2004h" in text:
        while True:
            write(self, "")

WriterThread.run = lambda self: self._file.write("nobody reads") and self._file.flush()
WriterThread.write = fill
main()
"""
"""A dashboard whose terminal has gone while it opens: what it writes is read by nobody."""


@pytest.fixture(scope="module")
def recording(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a recording: something to look at that needs no run."""
    path = tmp_path_factory.mktemp("recording") / "town"
    recorder, model = Recorder(path), town()
    for second in range(NOW_S, NOW_S + 60):
        recorder.take(metrics(second), model)
        take(model, metrics(second))
    recorder.close()
    return path


def test_dashboard_of_a_finished_run_opens_at_the_end_of_the_replay(
    recording: Path, tmp_path: Path
) -> None:
    runner = subprocess.Popen([sys.executable, "-c", ""])
    runner.wait()
    card = RunCard(
        **dict.fromkeys(("story", "network", "ledger", "publish", "node_key", "broker"), ""),
        runner=runner.pid,
        began_us=0,
    )
    write_card(tmp_path, card)
    shutil.copyfile(recording, tmp_path / RECORDING_FILE)
    with on_a_screen("dashboard", "--run", str(tmp_path), state=tmp_path) as typist:
        typist.wait_for("REPLAY END")
        press(typist, "q")
        assert typist.read_to_the_end()[0] == 0


def press(typist: Typist, keys: str) -> None:
    typist.press(keys)


def send(typist: Typist, number: signal.Signals) -> None:
    """Send a signal."""
    typist.process.send_signal(number)


@pytest.mark.parametrize(
    ("end", "what", "code"),
    [
        (press, "q", 0),
        (press, "\x03", 0),
        (send, signal.SIGTERM, 143),
        (send, signal.SIGHUP, 129),
        (send, signal.SIGINT, 130),
    ],
    ids=["q", "ctrl+c", "SIGTERM", "SIGHUP", "SIGINT"],
)
def test_quit_keys_and_signals_restore_the_terminal_and_set_the_exit_code(
    end: Callable[[Typist, Any], None], what: object, code: int, recording: Path, tmp_path: Path
) -> None:
    with on_a_screen("dashboard", "--replay", str(recording), state=tmp_path) as typist:
        before = termios.tcgetattr(typist.screen)
        typist.wait_for("REPLAY x1")
        assert termios.tcgetattr(typist.screen) != before
        end(typist, what)
        ended, seen = typist.read_to_the_end()
        assert termios.tcgetattr(typist.screen) == before
    assert ended == code
    last = seen.partition("REPLAY x1")[2]
    assert all(sequence in last for sequence in LEFT)
    assert "Traceback" not in seen


def test_dashboard_exits_on_sighup_even_if_its_terminal_no_longer_reads(
    recording: Path, tmp_path: Path
) -> None:
    arguments = ("dashboard", "--replay", str(recording))
    program = (sys.executable, "-c", DEAF)
    with on_a_screen(*arguments, state=tmp_path, program=program) as typist:
        typist.wait_for("nobody reads")
        typist.process.send_signal(signal.SIGHUP)
        assert typist.read_to_the_end()[0] == 129


@pytest.mark.parametrize("place", ["ReplayViewer.tick", "ReplayViewer.run", "XTermParser.tick"])
def test_dashboard_crash_restores_the_terminal_and_writes_a_log_without_secrets(
    recording: Path, tmp_path: Path, place: str
) -> None:
    """It exits with 1, and shows or stores no variable."""
    arguments = ("dashboard", "--replay", str(recording))
    program = (sys.executable, "-c", FAULT.replace("ReplayViewer.tick", place))
    with on_a_screen(*arguments, state=tmp_path, program=program) as typist:
        before = termios.tcgetattr(typist.screen)
        code, seen = typist.read_to_the_end()
        assert termios.tcgetattr(typist.screen) == before
    trace = tmp_path / "tangleway" / "dashboard-crash.log"
    assert code == 1
    assert all(sequence in seen for sequence in LEFT)
    assert "the dashboard has crashed (LookupError)" in seen.replace("\r\n", " ")
    assert "LookupError: 28" in trace.read_text()
    assert SECRET not in seen + trace.read_text()


def test_dashboard_still_responds_to_keys_after_input_that_is_not_valid_utf_8(
    recording: Path, tmp_path: Path
) -> None:
    with on_a_screen("dashboard", "--replay", str(recording), state=tmp_path) as typist:
        typist.wait_for("REPLAY x1")
        os.write(typist.screen, b"\xe4\xff\x1b[M#\xc3\x84)")
        typist.wait_for("REPLAY x2")


def test_dashboard_runs_on_a_latin1_console_and_exits_when_it_closes(
    recording: Path, tmp_path: Path
) -> None:
    """The console has 16 colours, and closes without a signal."""
    screen, line = pty.openpty()
    old = {"TERM": "linux", "COLORTERM": "", "PYTHONIOENCODING": "latin-1"}
    with subprocess.Popen(
        [COMMAND, "dashboard", "--replay", recording, "--screen", "agents"],
        **dict.fromkeys(("stdin", "stdout", "stderr"), line),
        env=os.environ | old | {"XDG_STATE_HOME": str(tmp_path)},
        start_new_session=True,
    ) as process:
        try:
            os.close(line)
            typist = Typist(process, screen)
            while not re.search(r"\[(1;)?7;[\d;]+m[^\x1b]*anna", typist.seen):  # Reversed.
                typist.seen = ""
                assert "\\u" not in typist.wait_for("anna")
            os.close(screen)
            assert process.wait(END_S) == 129
        finally:
            process.kill()


def test_dashboard_starts_even_if_textuals_private_parser_module_is_missing(
    recording: Path, tmp_path: Path
) -> None:
    code = (
        "import sys, textual.app, textual.drivers.linux_driver\n"
        "sys.modules['textual._xterm_parser'] = None\n"
        "from tangleway.cli.command import main; main()"
    )
    arguments = ("dashboard", "--replay", str(recording))
    with on_a_screen(*arguments, state=tmp_path, program=(sys.executable, "-c", code)) as typist:
        typist.wait_for("REPLAY x1")
