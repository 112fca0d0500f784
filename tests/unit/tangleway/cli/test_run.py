"""`run` ends in order, whatever signal ends it."""

import asyncio
import signal
from pathlib import Path
from typing import NoReturn

import pytest

from scenarios import RunOptions, RunResult, Scenario
from scenarios.errors import ResultFileError
from scenarios.run.events import Reporter
from tangleway.cli.command import run_command
from tests.unit.scenarios.reporting.pictures import picture
from tests.unit.tangleway.cli.run_results import result, session


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_signals_shut_a_run_down_cleanly_with_the_signals_exit_code(
    number: signal.Signals,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ended: list[str] = []

    async def play(_scenario: Scenario, _options: RunOptions, _emit: Reporter) -> NoReturn:
        signal.raise_signal(number)
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            ended.append("in order")
        raise AssertionError("nobody has ended it")

    monkeypatch.setattr("scenarios.run_scenario", play)
    folder = tmp_path / "run"
    assert run_command(["run", "one_charge", "--headless", "--data", str(folder)]) == 128 + number
    assert ended == ["in order"]
    assert f"stopped; data and logs: {folder}" in capsys.readouterr().err


@pytest.fixture
def _full_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a run have ended well, and the disk refuse its page."""

    async def play(_scenario: Scenario, _options: RunOptions, _emit: Reporter) -> RunResult:
        return result(session())

    async def draw(*_given):
        return picture()

    def refuse(*_given: object) -> NoReturn:
        raise ResultFileError("the page can not be written: No space left on device")

    monkeypatch.setattr("scenarios.run_scenario", play)
    monkeypatch.setattr("scenarios.reporting.picture_of_run", draw)
    monkeypatch.setattr("scenarios.reporting.write_report", refuse)


@pytest.mark.usefixtures("_full_disk")
def test_failure_to_write_the_default_html_report_is_only_a_warning(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    command = ["run", "one_charge", "--headless", "--data", str(tmp_path / "run")]
    assert run_command(command) == 0
    reported = capsys.readouterr()
    assert "All is paid" in reported.out
    assert "could not write the page for a browser: the page can not be written" in reported.err


@pytest.mark.usefixtures("_full_disk")
def test_failure_to_write_a_requested_report_fails_after_printing_the_result(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    report = tmp_path / "page.html"
    command = ["run", "one_charge", "--headless", "--report", str(report)]
    assert run_command([*command, "--data", str(tmp_path / "run")]) == ResultFileError.exit_code
    reported = capsys.readouterr()
    assert "All is paid" in reported.out
    assert reported.err.splitlines()[-1] == (
        "tangleway: the page can not be written: No space left on device"
    )
    assert report.with_suffix(".json").exists()


@pytest.mark.usefixtures("_full_disk")
@pytest.mark.parametrize(
    ("command", "has_tables"),
    [("demo", False), ("demo --tables", True), ("run demo", True), ("run demo --summary", False)],
)
def test_passed_checks_are_listed_in_table_output_but_not_in_the_summary(
    command, has_tables, tmp_path, capsys
):
    assert run_command([*command.split(), "--data", str(tmp_path / "run")]) == 0
    assert ("supply_conserved" in capsys.readouterr().out) == has_tables


@pytest.mark.usefixtures("_full_disk")
@pytest.mark.parametrize(("speed", "limit_s"), [(10, 720), (80, 180)])
def test_lower_speed_extends_the_scenarios_time_limit(speed, limit_s, tmp_path, monkeypatch):
    played = []

    async def play(scenario, _options, _emit):
        played.append((scenario.title, scenario.speed, scenario.time_limit_s))
        return result(session())

    monkeypatch.setattr("scenarios.run_scenario", play)
    assert run_command(["demo", "--speed", str(speed), "--data", str(tmp_path / "run")]) == 0
    assert played == [("A morning by the river", speed, limit_s)]


@pytest.mark.parametrize(
    ("scenario", "speed"), [("demo", "0"), ("demo", "nan"), ("demo", "inf"), ("real_people", "5")]
)
def test_invalid_speed_is_refused_before_anything_starts(scenario, speed, tmp_path, capsys):
    assert run_command(["run", scenario, "--speed", speed, "--data", str(tmp_path / "run")]) == 2
    assert "--speed" in capsys.readouterr().err
    assert not (tmp_path / "run").exists()
