"""One process of a scenario: its command, its log, its word, its end."""

import asyncio
import json
import os
import signal
import sys
from pathlib import Path

import pytest

from tangleway.basics.own_code import look_for_module
from tangleway.supervision.child import (
    Child,
    Part,
    child_environment,
    describe_exit,
    last_line,
    shorten_log,
)
from tests.support.patience import PATIENCE_S
from tests.support.processes.process_watch import watch_process

READY = 'print(\'{"event": "ready", "name": "anna"}\')'
"""Python that gives one agent's word."""

FOR_EVER = "import signal; signal.pause()"
"""Python that never ends by itself."""


def part(folder: Path, program: str, *, agents: tuple[str, ...] = ("anna",)) -> Part:
    """Return a part whose process runs a program written for the test."""
    (folder / "program.py").write_text(program)
    return Part(name="anna", role="vehicle", agents=agents, module="program", configurations=())


async def started(folder: Path, program: str, **more: tuple[str, ...]) -> Child:
    """Return a started child whose log is `log`."""
    return await Child.start(part(folder, program, **more), log_path=folder / "log", folder=folder)


async def test_process_is_ready_once_all_its_agents_have_reported_ready(tmp_path: Path) -> None:
    second = READY.replace("anna", "ben")
    child = await started(tmp_path, f"{READY}\n{second}\n{FOR_EVER}", agents=("anna", "ben"))
    await child.ready()
    assert child.has_said_ready
    child.stop()
    assert await child.ended() == -signal.SIGTERM


async def test_process_that_exits_before_reporting_ready_does_not_block_the_wait(
    tmp_path: Path,
) -> None:
    child = await started(tmp_path, "import sys; sys.exit(3)")
    await child.ready()
    assert not child.has_said_ready
    assert await child.ended() == 3


async def test_child_imports_modules_beside_the_scenario_without_shadowing_the_standard_library(
    tmp_path, monkeypatch
):
    (beside := tmp_path / "beside the scenario").mkdir()
    (beside / "own_rules.py").write_text("CODE = 7")
    (beside / "token.py").write_text("PASSWORD = 'example'")
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setenv("PYTHONPATH", os.environ.get("PYTHONPATH", ""))
    look_for_module("own_rules:choose", [beside])
    child = await started(tmp_path, "import own_rules, tokenize; exit(own_rules.CODE)")
    assert await child.ended() == 7


async def test_output_and_errors_go_to_the_log(tmp_path: Path) -> None:
    """Both streams are kept in the log, which a second start appends to."""
    # An unbuffered `print` writes the line's end separately, and the other line could come between.
    program = r"import sys; print('one'); sys.stderr.write('two\n')"
    for _ in range(2):
        child = await started(tmp_path, program)
        assert await child.ended() == 0
    assert sorted((tmp_path / "log").read_text().split()) == ["one", "one", "two", "two"]


async def test_overlong_output_line_is_skipped_and_later_lines_are_read(tmp_path: Path) -> None:
    child = await started(tmp_path, f"print('x' * 1_000_000)\n{READY}")
    await child.ready()
    assert child.has_said_ready
    assert await child.ended() == 0
    assert b"left out" in (tmp_path / "log").read_bytes()


async def test_process_that_ignores_sigterm_can_be_killed(tmp_path: Path) -> None:
    deaf = f"import signal; signal.signal(signal.SIGTERM, signal.SIG_IGN)\n{READY}\n{FOR_EVER}"
    child = await started(tmp_path, deaf)
    await child.ready()
    child.stop()
    child.kill()
    assert await child.ended() == -signal.SIGKILL
    child.kill()  # one that is gone is left alone


async def test_child_dies_with_its_parent(tmp_path: Path) -> None:
    """A child ends when the process that started it is killed and can clean nothing.

    The grandchild holds the write end of a pipe; the pipe's end of file tells its death.
    """
    part(tmp_path, f"import os\nprint(os.getpid(), flush=True)\n{FOR_EVER}")
    starter = (
        "import asyncio, os, signal, sys\n"
        "from pathlib import Path\n"
        "from tangleway.supervision.child import Child, Part\n"
        "async def main():\n"
        "    part = Part(name='p', role='r', agents=('p',), module='program', configurations=())\n"
        "    await Child.start(part, log_path=Path('log'), folder=Path('.'))\n"
        "    print('started', flush=True)\n"
        "    await asyncio.sleep(60)\n"
        "asyncio.run(main())\n"
    )
    parent = await asyncio.create_subprocess_exec(
        sys.executable, "-c", starter, cwd=tmp_path, stdout=asyncio.subprocess.PIPE
    )
    assert parent.stdout is not None
    assert await parent.stdout.readline() == b"started\n"
    child_id = int(Path(f"/proc/{parent.pid}/task/{parent.pid}/children").read_text())
    watch = watch_process(child_id)
    parent.kill()
    await parent.wait()
    gone = asyncio.Event()
    asyncio.get_running_loop().add_reader(watch, gone.set)
    async with asyncio.timeout(PATIENCE_S):
        await gone.wait()
    asyncio.get_running_loop().remove_reader(watch)
    os.close(watch)


def test_command_line_has_one_config_option_per_agent() -> None:
    shared = Part(
        name="cars",
        role="vehicle",
        agents=("anna", "ben"),
        module="vehicle_agent",
        configurations=(Path("a.toml"), Path("b.toml")),
    )
    assert shared.command()[-6:] == [
        "-m",
        "vehicle_agent",
        "--config",
        "a.toml",
        "--config",
        "b.toml",
    ]


def test_child_does_not_inherit_environment_variables_that_override_settings() -> None:
    """A variable that overrides one agent's settings must not reach all of a scenario's."""
    inherited = child_environment({"PATH": "/bin", "TANGLEWAY_CLOCK_SPEED": "9"})
    assert inherited == {"PATH": "/bin", "PYTHONUNBUFFERED": "1"}


@pytest.mark.parametrize(
    ("code", "words"), [(0, "exit code 0"), (3, "exit code 3"), (-9, "signal SIGKILL")]
)
def test_exit_status_is_described_as_code_or_signal_name(code: int, words: str) -> None:
    assert describe_exit(code) == words


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", ""),
        ("one\ntwo\n\n", "two"),
        (json.dumps({"event": "stopped", "error": "no broker"}), "stopped: no broker"),
        (json.dumps({"event": "stopped"}), "stopped"),
        ("[1, 2]", "[1, 2]"),
    ],
)
def test_last_line_returns_the_last_non_empty_log_line_as_plain_text(
    tmp_path: Path, text: str, said: str
) -> None:
    (tmp_path / "log").write_text(text)
    assert last_line(tmp_path / "log") == said


def test_last_line_of_a_missing_log_is_empty(tmp_path: Path) -> None:
    assert last_line(tmp_path / "log") == ""


async def test_json_events_other_than_ready_are_passed_to_the_parent(tmp_path: Path) -> None:
    received: list[dict[str, object]] = []
    alarm = {"event": "alarm", "position": 7}
    program = f"{READY}\nprint('{json.dumps(alarm)}')\nprint('{{}}')\nprint('no JSON')"
    child = await Child.start(
        part(tmp_path, program), log_path=tmp_path / "log", folder=tmp_path, receive=received.append
    )
    await child.ready()
    assert await child.ended() == 0
    assert received == [alarm]


async def test_oversized_log_is_rotated_while_the_process_keeps_writing(tmp_path: Path) -> None:
    """The old log is kept until the next rotation."""
    log, go = tmp_path / "log", tmp_path / "go"
    wait = f"import pathlib, time\nwhile not pathlib.Path({str(go)!r}).exists(): time.sleep(0.01)"
    say = "import sys; print('{}', file=sys.stderr, flush=True)"
    child = await started(
        tmp_path, "\n".join((say.format("before"), READY, wait, say.format("behind")))
    )
    await child.ready()
    shorten_log(log)
    assert "before" in log.read_text()
    shorten_log(log, size_max=1)
    assert (log.read_text(), "before" in (tmp_path / "log.1").read_text()) == ("", True)
    go.touch()
    assert await child.ended() == 0
    assert log.read_text() == "behind\n"
