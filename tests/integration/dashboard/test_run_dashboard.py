"""A run on a terminal: the dashboard opens by itself, and leaving it does not stop the run."""

import os
import signal
from pathlib import Path

from tests.integration.support.terminal import on_a_screen
from tests.support.patience import until
from tests.support.processes.running_command import COMMAND, all_gone, processes

DRAWN, LEFT = "\x1b[?1049h", "\x1b[?1049l"
"""What a terminal is told when a picture begins, and when it is as before."""


async def test_scenario_keeps_running_after_its_dashboard_is_closed(tmp_path: Path) -> None:
    """Ctrl+C then stops every process."""
    folder = tmp_path / "run"
    with on_a_screen("run", "one_charge", "--data", str(folder), state=tmp_path) as typist:
        before = typist.wait_for(DRAWN)
        assert "q closes it, Ctrl+C stops the run" in before
        typist.wait_for("The Tangle")
        typist.press("q")
        typist.wait_for("the run continues; Ctrl+C stops it")
        await until((folder / "processes.json").exists, "the start of the processes")
        with all_gone(list(processes(folder).values())):
            typist.press("\x03")
            code, seen = typist.read_to_the_end()
    assert code == 130
    assert LEFT in seen
    assert f"stopped; data and logs: {folder}" in seen


async def test_finished_run_writes_its_html_report_while_the_dashboard_is_still_open(
    tmp_path: Path, monkeypatch
) -> None:
    """So the report exists even if the terminal is closed then.

    The shell does not find `tangleway`, so the report names it by its path.
    """
    folder = tmp_path / "run"
    monkeypatch.setenv("PATH", os.defpath)
    monkeypatch.chdir(Path(COMMAND).parents[1])
    with on_a_screen("run", "one_charge", "--data", str(folder), state=tmp_path) as typist:
        typist.wait_for("replays the run")
        page = folder / "report.html"
        await until(page.exists, "the run's page")
        typist.process.send_signal(signal.SIGHUP)
        typist.read_to_the_end()
    assert "checks hold" in page.read_text()
    assert "<code>bin/tangleway receipt verify" in page.read_text()


def test_run_still_succeeds_after_the_dashboards_kill_key_kills_a_process(tmp_path: Path) -> None:
    """The charger's process ends in the middle of a charge; the last screen names it."""
    folder = tmp_path / "run"
    with on_a_screen("run", "one_charge", "--data", str(folder), state=tmp_path) as typist:
        typist.wait_for("signed for")
        typist.press("x")
        typist.wait_for("is back, and goes on")
        typist.wait_for("although")
        typist.press("r")
        typist.wait_for("REPLAY x1")
        typist.press("q")
        code, _ = typist.read_to_the_end()
    assert code == 0
