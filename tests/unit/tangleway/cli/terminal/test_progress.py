"""What is shown while a run goes on: lines with times, or a dashboard in their place."""

import asyncio
import re
import signal
from pathlib import Path

import pytest

from scenarios import ScenarioBegan
from scenarios.run.events import LedgerMoved, ScenarioStepBegan
from tangleway.cli.terminal import progress
from tangleway.cli.terminal.progress import EventLines, Window
from tangleway.dashboard.run_window import STOP_THE_RUN

BEGAN = ScenarioBegan("Test", (), {}, 2, Path("/run"))


def test_each_event_is_a_timestamped_line_on_stderr(capsys: pytest.CaptureFixture[str]) -> None:
    written = EventLines()
    written.take(ScenarioStepBegan("starting the ledger"))
    written.take(LedgerMoved(1, 0))
    out, errors = capsys.readouterr()
    assert out == ""
    assert re.fullmatch(r"[ \d]{4}\.\d s  starting the ledger\n", errors)


@pytest.mark.parametrize(
    ("code", "words", "stops"),
    [
        (0, "the run continues", []),
        (1, "the run continues", []),
        (STOP_THE_RUN, "stopping all processes", [signal.SIGINT]),
    ],
)
async def test_event_lines_pause_during_the_dashboard_and_resume_when_it_closes(
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    code: int,
    words: str,
    stops: list[int],
) -> None:
    """It first explains how to close it. Ctrl+C in the dashboard stops the run."""
    left = asyncio.Event()
    shown: list[Path] = []

    async def dashboard(folder: Path) -> int:
        shown.append(folder)
        await left.wait()
        return code

    monkeypatch.setattr(progress, "_run_dashboard", dashboard)
    stopped: list[int] = []
    monkeypatch.setattr(signal, "raise_signal", stopped.append)
    written = EventLines()
    window = Window(written)
    window.take(BEGAN)
    window.take(ScenarioStepBegan("unseen"))
    await asyncio.sleep(0)
    errors = capsys.readouterr().err
    assert "q closes it" in errors
    assert "unseen" not in errors
    left.set()
    assert window._shown is not None
    await window._shown
    await window.close()
    window.take(ScenarioStepBegan("seen"))
    errors = capsys.readouterr().err
    assert words in errors
    assert "seen" in errors
    assert (shown, stopped) == ([Path("/run")], stops)


async def test_end_of_the_run_closes_the_dashboard(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The terminal is restored, without a message that the run continues."""
    ended = []

    async def dashboard(folder: Path) -> int:
        try:
            await asyncio.Event().wait()
        finally:
            ended.append(folder)
        return 0

    monkeypatch.setattr(progress, "_run_dashboard", dashboard)
    written = EventLines()
    window = Window(written)
    window.take(BEGAN)
    await asyncio.sleep(0)
    await window.close()
    assert (ended, written.is_silent) == ([Path("/run")], False)
    assert "the run continues" not in capsys.readouterr().err


def test_runner_and_dashboard_use_the_same_exit_code_for_ctrl_c() -> None:
    """The runner never imports the dashboard."""
    assert progress.STOP_THE_RUN == STOP_THE_RUN == 128 + signal.SIGINT
