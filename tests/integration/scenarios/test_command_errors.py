"""Bad input through the real command: one sentence, an exit code, nothing half-written."""

import os
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from scenarios import find_scenario
from tests.support.processes.running_command import COMMAND, run_here

ONE_CHARGE = find_scenario("one_charge").read_text("utf-8")


@pytest.fixture
def taken_port() -> Iterator[int]:
    """Return a port that somebody else has."""
    with socket.socket() as other:
        other.bind(("127.0.0.1", 0))
        other.listen()
        yield other.getsockname()[1]


def complaint(*arguments: str, code: int) -> str:
    """Run a command that has to be refused, and return its one sentence."""
    done = run_here(*arguments)
    assert done.returncode == code, done.stdout + done.stderr
    assert done.stdout == ""
    [line] = done.stderr.splitlines()
    return line


def test_unknown_scenario_key_exits_with_2_and_suggests_the_right_one(tmp_path: Path) -> None:
    """The sentence names the file, the key and what is allowed; no folder is made."""
    scenario = tmp_path / "mine.toml"
    scenario.write_text(ONE_CHARGE.replace("seed = 1", "sed = 1"))
    line = complaint("run", str(scenario), "--data", str(tmp_path / "run"), code=2)
    assert line.startswith(f"tangleway: {scenario}: sed is unknown here; allowed: title, about")
    assert line.endswith("(did you mean seed?)")
    assert not (tmp_path / "run").exists()


def test_unknown_scenario_name_gets_a_suggestion() -> None:
    line = complaint("run", "one_charg", code=2)
    assert "did you mean one_charge?" in line


def test_port_in_use_exits_with_3_before_creating_the_data_folder(
    tmp_path: Path, taken_port: int
) -> None:
    scenario = tmp_path / "mine.toml"
    network = f'name = "one-charge"\nledger_port = {taken_port}'
    scenario.write_text(ONE_CHARGE.replace('name = "one-charge"', network))
    line = complaint("run", str(scenario), "--data", str(tmp_path / "run"), code=3)
    assert f"port {taken_port} of 127.0.0.1 is in use" in line
    assert not (tmp_path / "run").exists()


def test_unreachable_broker_exits_with_3_before_anything_is_written(tmp_path: Path) -> None:
    target, folder = tmp_path / "result.json", tmp_path / "run"
    line = complaint(
        *("run", "one_charge", "--headless", "--broker", "mqtt://127.0.0.1:1"),
        *("--json", str(target), "--data", str(folder)),
        code=3,
    )
    assert "there is no MQTT broker at 127.0.0.1:1" in line
    assert not target.exists()
    assert not folder.exists()


@pytest.mark.parametrize("url", ["http://127.0.0.1:1", "mqtt://"])
def test_invalid_broker_url_exits_with_2_and_shows_the_format(url: str) -> None:
    assert "mqtt://host:port" in complaint("run", "one_charge", "--broker", url, code=2)


def test_non_empty_data_folder_is_refused_and_left_untouched(tmp_path: Path) -> None:
    (tmp_path / "precious").write_text("")
    line = complaint("run", "one_charge", "--data", str(tmp_path), code=2)
    assert "is not empty" in line
    assert [path.name for path in tmp_path.iterdir()] == ["precious"]


def test_unwritable_result_path_is_reported_before_the_run_starts(tmp_path: Path) -> None:
    target = tmp_path / "none" / "result.json"
    line = complaint("run", "one_charge", "--json", str(target), code=2)
    assert f"{target.parent} is not a folder, so result.json can" in line


@pytest.mark.parametrize("scenario", ["real_people", "two_nodes"])
def test_simulate_refuses_a_scenario_that_needs_real_processes(scenario: str) -> None:
    """It is refused before the first seed."""
    assert "use tangleway run SCENARIO" in complaint("simulate", scenario, code=2)


@pytest.mark.parametrize("verb", ["vehicle", "charger", "parking", "toll", "node"])
def test_missing_settings_file_exits_with_2_and_names_the_file(verb: str, tmp_path: Path) -> None:
    done = run_here(verb, "--config", str(tmp_path / "none.toml"))
    assert done.returncode == 2
    last_line = done.stderr.splitlines()[-1]
    assert f"{tmp_path / 'none.toml'}: this file does not exist" in last_line


@pytest.mark.parametrize(
    ("arguments", "verb"),
    [
        ("runn", ""),
        ("run", "run "),
        ("run one_charge --sed 1", "run "),
        ("run a --seed x", "run "),
        ("node", "node "),
        ("wallet sent", "wallet "),
        ("doctor charger --confg x", "doctor charger "),
    ],
)
def test_usage_error_exits_with_2_and_points_to_the_help(arguments: str, verb: str) -> None:
    assert complaint(*arguments.split(), code=2).endswith(f"; see tangleway {verb}--help")


SHELL = {
    "a reader that has enough": ("tangleway stories | true; exit ${PIPESTATUS[0]}", 0, ""),
    "nobody reads": ("tangleway stories --json >&-", 0, ""),
    "a full disk": ("tangleway stories > /dev/full", 3, "No space left on device: free some space"),
    "nobody hears": ("tangleway run none >&- 2>&-", 2, ""),
}
"""What shells do with standard output and standard error, the exit code, and what is said."""


@pytest.mark.parametrize("case", SHELL)
def test_closed_or_full_standard_streams_cause_no_traceback(case: str) -> None:
    line, code, said = SHELL[case]
    path = f"{Path(COMMAND).parent}{os.pathsep}{os.environ['PATH']}"
    done = subprocess.run(
        ["bash", "-c", line],
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "PATH": path},
    )
    assert done.returncode == code, done.stderr
    assert done.stderr.startswith(f"tangleway: {said}" if said else "")
    assert len(done.stderr.splitlines()) == bool(said)
