"""`doctor`: what is in the way is shown with what to do, and the exit code says how bad it is."""

import json
import os
import re
import resource
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tangleway.cli.doctor import (
    commands as doctor,
    environment_checks as place_checks,
    machine_checks,
)
from tangleway.cli.doctor.machine_checks import CheckStatus, MachineFinding
from tangleway.dashboard import RunCard, write_card
from tangleway.supervision.port_holders import port_holder

Output = pytest.CaptureFixture[str]

FINE = MachineFinding("all there", name="versions")
WARNED = MachineFinding("nobody sets it", "set it", CheckStatus.WARNING, name="clock")
OFFLINE = MachineFinding("it is away", "start it", CheckStatus.AWAY, name="broker")
FAILED = MachineFinding("it is full", "empty it", CheckStatus.FAILED, name="disk")


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the folder in which this user's runs and wallet are."""
    for name in ("XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    return tmp_path / "tangleway"


@pytest.mark.parametrize(
    ("found", "code", "last"),
    [
        ((FINE, FINE), 0, "Ready: 2 checks passed (-v shows them)."),
        ((FINE, WARNED), 0, "Ready: 1 warning, 1 check passed (-v shows them)."),
        ((OFFLINE, WARNED), 3, "Not ready: 1 problem, 1 warning."),
        ((OFFLINE, FAILED, FINE), 6, "Not ready: 2 problems, 1 check passed (-v shows them)."),
    ],
)
def test_summary_line_and_exit_code_reflect_problems_and_warnings(
    found: tuple[MachineFinding, ...],
    code: int,
    last: str,
    capsys: Output,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Only problems and warnings are listed above the summary. The JSON has all checks."""
    monkeypatch.setattr(doctor, "findings", lambda _broker: iter(found))
    assert run_command(["doctor"]) == code
    lines = capsys.readouterr().out.splitlines()
    assert lines[-1] == last
    assert len(lines) == 1 + 2 * sum(each is not FINE for each in found)
    assert run_command(["doctor", "-v"]) == code
    assert f"ok       {FINE.name}" in capsys.readouterr().out or FINE not in found
    assert run_command(["doctor", "--json"]) == code
    document = json.loads(capsys.readouterr().out)
    assert (document["schema"], document["noun"]) == ("tangleway.doctor/1", "machine")
    assert document["ok"] is (code == 0)
    assert [check["standing"] for check in document["checks"]] == [each.standing for each in found]


def test_signature_engine_is_shown_even_when_its_check_passes(
    capsys: Output, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A slow engine passes the check, but its user should learn of the faster one."""
    engine = MachineFinding("signatures are verified by libsodium", name="processor")
    monkeypatch.setattr(doctor, "findings", lambda _broker: iter([FINE, engine]))
    assert run_command(["doctor"]) == 0
    assert engine.text in capsys.readouterr().out


@pytest.mark.heavy
def test_real_checks_pass_on_this_machine_and_create_no_files(state: Path, capsys: Output) -> None:
    assert run_command(["doctor", "--json"]) == 0
    checks = {check["name"]: check for check in json.loads(capsys.readouterr().out)["checks"]}
    assert "the built-in broker works" in checks["broker"]["text"]
    verifies = "libsodium verifies signatures|verified by (the vector engine|libsodium)"
    assert re.search(verifies, checks["processor"]["text"])
    assert "GB free in" in checks["disk"]["text"]
    assert not state.exists()


def test_unreachable_or_invalid_broker_is_reported_without_its_password(
    capsys: Output, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = place_checks.check_broker("mqtt://me:secret@127.0.0.1:1")
    assert found.standing is CheckStatus.AWAY
    assert "the broker at 127.0.0.1:1 delivers no messages:" in found.text
    assert "secret" not in repr(found)
    monkeypatch.setenv(doctor.BROKER, "http://me:secret@host")
    assert run_command(["doctor"]) == 2
    said = capsys.readouterr().err
    assert "mqtt://host:port" in said
    assert "secret" not in said


def test_unwritable_state_folder_fails_the_check_naming_the_folder(
    state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:

    def refuse(**_: object) -> None:
        raise PermissionError(13, "Permission denied")

    monkeypatch.setattr("tangleway.cli.doctor.environment_checks.tempfile.TemporaryFile", refuse)
    found = place_checks.check_folder(state)
    assert found.standing is CheckStatus.FAILED
    assert (
        f"cannot write to {state.parent} (Permission denied), so no run can be saved there"
        in found.text
    )


def test_world_readable_key_file_fails_the_check_with_chmod_advice(state: Path) -> None:
    """The file's content is never shown."""
    wallet, key = state / "wallet.json", state / "runs" / "one" / "anna.key"
    key.parent.mkdir(parents=True)
    for file in (wallet, key):
        file.write_text("secret")
        file.chmod(0o600)
    assert place_checks.check_secrets(state, wallet).standing is CheckStatus.OK
    key.chmod(0o644)
    found = place_checks.check_secrets(state, wallet)
    assert found.standing is CheckStatus.FAILED
    assert f"chmod 600 {key}" in found.advice
    assert "secret" not in repr(found)


@pytest.mark.parametrize(("free", "standing"), [(10**7, CheckStatus.FAILED), (10**8, "warning")])
def test_low_disk_space_is_a_warning_and_almost_none_a_failure(
    state: Path, free: int, standing: CheckStatus, monkeypatch: pytest.MonkeyPatch
) -> None:
    usage = type("Usage", (), {"free": free})
    monkeypatch.setattr(
        "tangleway.cli.doctor.environment_checks.shutil.disk_usage", lambda _: usage
    )
    assert place_checks.check_disk(state).standing == standing


@pytest.fixture
def taken_port() -> Iterator[int]:
    """Return a port at which this process listens."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server.getsockname()[1]


def test_port_in_use_is_reported_with_the_process_that_holds_it(
    taken_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    holder = port_holder(taken_port)
    assert holder is not None
    assert f"(process {os.getpid()})" in holder
    monkeypatch.setattr(place_checks, "USUAL_PORTS", {taken_port: "where stations call"})
    found = place_checks.check_ports()
    assert found.standing is CheckStatus.WARNING
    assert found.text == f"port {taken_port}, where stations call, is used by {holder}"
    monkeypatch.setattr(place_checks, "OWN", holder)
    assert place_checks.check_ports().standing is CheckStatus.OK
    assert port_holder(0) is None


def test_port_held_by_tangleways_own_charger_is_recognised_as_its_own(taken_port, tmp_path):
    (tmp_path / "net").symlink_to("/proc/net")
    process = tmp_path / "7"
    process.mkdir()
    (process / "fd").mkdir()
    for entry in Path("/proc/self/fd").iterdir():
        if entry.is_socket():
            (process / "fd" / entry.name).symlink_to(entry.readlink())
    (process / "cmdline").write_bytes(b"python3\0-m\0charger_agent\0--config\0charger.toml\0")
    assert port_holder(taken_port, system=tmp_path).startswith(place_checks.OWN)


def test_orphaned_processes_of_a_dead_run_are_reported_with_a_kill_command(
    state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They count only if they belong to that run, because process ids are reused."""
    run = state / "runs" / "one"
    run.mkdir(parents=True)
    card = RunCard(
        story="one", network="n", ledger="l", publish="p", node_key="k", broker="b", runner=2**30,
        began_us=1,
    )  # fmt: skip
    write_card(run, card)
    rows = [{"role": "node", "name": "node", "pid": os.getpid(), "earlier_pids": []}]
    (run / "processes.json").write_text(json.dumps(rows))
    found = place_checks.check_runs(state)
    assert (found.standing, found.text.partition(" MB")[0]) == (
        CheckStatus.OK,
        f"0 runs in progress; 1 saved in {run.parent}, 0",
    )
    monkeypatch.setattr(place_checks, "_is_part_of_run", lambda *_: True)
    found = place_checks.check_runs(state)
    assert (found.standing, found.advice) == (CheckStatus.WARNING, f"`kill {os.getpid()}`")


def test_low_file_descriptor_limit_warns_with_a_ulimit_command(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (256, 1024))
    found = machine_checks.check_descriptors()
    assert (found.standing, "ulimit -n 1024" in found.advice) == (CheckStatus.WARNING, True)


@pytest.mark.parametrize(
    ("environment", "size", "advice"),
    [
        ({"TERM": "dumb"}, (80, 24), "set TERM"),
        ({"TERM": "xterm-256color"}, (60, 20), "enlarge it to 80x24"),
        ({"TERM": "xterm", "NO_COLOR": "1"}, (120, 40), ""),
    ],
)
def test_dumb_or_small_terminal_gets_advice_and_a_good_one_passes(
    environment: dict[str, str],
    size: tuple[int, int],
    advice: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("tangleway.cli.doctor.machine_checks.sys.stderr.isatty", lambda: True)
    monkeypatch.setattr(
        "tangleway.cli.doctor.machine_checks.shutil.get_terminal_size",
        lambda **_: os.terminal_size(size),  # pytest asks too, with a fallback
    )
    monkeypatch.setattr(
        "tangleway.cli.doctor.machine_checks.locale.getpreferredencoding", lambda **_: "UTF-8"
    )
    found = machine_checks.check_terminal(environment)
    assert found.advice.startswith(advice)
    assert (found.standing is CheckStatus.OK) == (not advice)
    assert found.text.startswith(f"{size[0]}x{size[1]}, ")
