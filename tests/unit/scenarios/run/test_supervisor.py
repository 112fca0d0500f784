"""The processes of a run: started in turn, restarted when they die, stopped when it is over."""

import asyncio
import json
import os
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from scenarios.run.events import RunEvent
from scenarios.run.supervisor import Supervisor
from tangleway.supervision import keeper as module
from tangleway.supervision.child import Part
from tangleway.supervision.errors import ProcessFailedError
from tangleway.supervision.events import (
    LieFound,
    ProcessDied,
    ProcessEnded,
    ProcessReady,
    ProcessRestarts,
)
from tests.support.patience import PATIENCE_S

SAYS_READY = 'import signal, sys\nprint(\'{"event": "ready"}\', flush=True)\n'
"""Python that is ready at once."""

SERVES = SAYS_READY + "signal.pause()\n"
"""Python that serves until it is told to stop."""


class Reported:
    """Collects what a run tells, and lets a test wait for it."""

    def __init__(self) -> None:
        self.happenings: list[RunEvent] = []
        self._news = asyncio.Condition()
        self._tasks: set[asyncio.Task[None]] = set()

    def __call__(self, happening: RunEvent) -> None:
        self.happenings.append(happening)
        task = asyncio.create_task(self._wake())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def count(self, kind: type, number: int) -> list[RunEvent]:
        """Wait until a kind of happening was told so often, and return those."""
        async with asyncio.timeout(PATIENCE_S), self._news:
            await self._news.wait_for(lambda: len(self.of(kind)) >= number)
        return self.of(kind)

    def of(self, kind: type) -> list[RunEvent]:
        """Return all happenings of one kind."""
        return [happening for happening in self.happenings if isinstance(happening, kind)]

    async def _wake(self) -> None:
        async with self._news:
            self._news.notify_all()


@pytest.fixture
def reported() -> Reported:
    """Return an empty collection of happenings."""
    return Reported()


@pytest.fixture
async def kept(tmp_path: Path, reported: Reported) -> AsyncIterator[Supervisor]:
    """Return a supervisor whose processes are stopped after the test."""
    (tmp_path / "logs").mkdir()
    supervisor = Supervisor(folder=tmp_path, report=reported)
    yield supervisor
    supervisor.kill()
    await supervisor.stop([keeper.part for keeper in supervisor.keepers])


def part(folder: Path, name: str, program: str, *, ends_by_itself: bool = False) -> Part:
    """Return a part whose process runs a program written for the test."""
    (folder / f"{name}.py").write_text(program)
    return Part(
        name=name,
        role="vehicle",
        agents=(name,),
        module=name,
        configurations=(),
        ends_by_itself=ends_by_itself,
    )


async def test_processes_start_and_stop_without_being_reported_as_crashed(
    tmp_path: Path, kept: Supervisor, reported: Reported
) -> None:
    parts = [part(tmp_path, name, SERVES) for name in ("one", "two", "three")]
    await kept.start(parts)
    assert len(reported.of(ProcessReady)) == 3
    await kept.stop(parts)
    assert len(reported.of(ProcessEnded)) == 3
    assert reported.of(ProcessDied) == []


async def test_startup_failure_error_names_the_process_and_its_last_output(
    tmp_path: Path, kept: Supervisor
) -> None:
    failing = part(tmp_path, "broken", "import sys\nsys.exit('no key file')")
    with pytest.raises(ProcessFailedError, match=r"broken did not start .*no key file") as caught:
        await kept.start([failing])
    assert (caught.value.exit_code, caught.value.code) == (3, 1)
    mute = part(tmp_path, "mute", "import sys\nsys.exit(4)")
    with pytest.raises(ProcessFailedError, match=r"exit code 4.*, without a message"):
        await Supervisor(folder=tmp_path, report=lambda _: None).start([mute])


@pytest.mark.heavy
async def test_idle_process_that_never_reports_ready_fails_after_a_timeout(
    tmp_path: Path, kept: Supervisor, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "IDLE_S", 2.0)
    with pytest.raises(ProcessFailedError, match="it has been idle for 2 s"):
        await kept.start([part(tmp_path, "mute", "import signal\nsignal.pause()")])


@pytest.mark.heavy
async def test_startup_waits_for_a_busy_process_until_it_exceeds_a_cpu_time_limit(
    tmp_path: Path, kept: Supervisor, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "IDLE_S", 1.0)
    at_work = "import time\nwhile time.process_time() < 2:\n    pass\n"
    await kept.start([part(tmp_path, "late", at_work + SERVES)])
    monkeypatch.setattr(module, "STARTING_WORK_S", 1.0)
    with pytest.raises(ProcessFailedError, match="it has worked for 1 s and is not ready yet"):
        await Supervisor(folder=tmp_path, report=lambda _: None).start(
            [part(tmp_path, "endless", "while True:\n    pass")]
        )


async def test_process_that_converts_its_journal_may_take_longer_than_any_start(
    tmp_path: Path, kept: Supervisor, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in {"IDLE_S": 0.5, "STARTING_WORK_S": 0.4, "LOOK_S": 0.05}.items():
        monkeypatch.setattr(module, name, value)
    converts = f"""import time
for busy in [True] * 16 + [False] * 16:
    print('{{"event": "{module.CONVERTING}"}}', flush=True)
    until_s = time.process_time() + 0.05
    while busy and time.process_time() < until_s:
        pass
    time.sleep(0 if busy else 0.05)
"""
    await kept.start([part(tmp_path, "kiosk", converts + SERVES)])
    assert kept.keepers[0].serves


async def test_killed_process_is_restarted(
    tmp_path: Path, kept: Supervisor, reported: Reported, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The restart is reported."""
    monkeypatch.setattr(module, "RESTART_WAIT_MIN_S", 0.01)
    await kept.start([part(tmp_path, "node", SERVES)])
    [keeper] = kept.keepers
    os.kill(keeper.process_ids[0], signal.SIGKILL)
    await reported.count(ProcessReady, 2)
    assert reported.of(ProcessDied) == [
        ProcessDied("node", "signal SIGKILL", "ready", -9),
    ]
    assert reported.of(ProcessRestarts) == [ProcessRestarts("node", 0.01)]
    assert len(set(keeper.process_ids)) == 2


async def test_failed_restart_is_retried_with_a_doubling_delay(
    tmp_path: Path, kept: Supervisor, reported: Reported, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "RESTART_WAIT_MIN_S", 0.01)
    node = part(tmp_path, "node", SERVES)
    await kept.start([node])
    (tmp_path / "node.py").write_text("import sys\nsys.exit(3)")
    os.kill(kept.keepers[0].process_ids[0], signal.SIGKILL)
    waits = await reported.count(ProcessRestarts, 3)
    assert waits[:3] == [ProcessRestarts("node", 0.01 * 2**i) for i in range(3)]
    (tmp_path / "node.py").write_text(SERVES)
    await reported.count(ProcessReady, 2)


async def test_process_that_exits_for_invalid_input_is_not_restarted(
    tmp_path: Path, kept: Supervisor, reported: Reported
) -> None:
    """It would only fail again."""
    wrong = part(tmp_path, "wrong", SAYS_READY + "sys.exit(2)")
    await kept.start([wrong])
    await kept.finished([wrong])
    assert reported.of(ProcessDied) == [ProcessDied("wrong", "exit code 2", "ready", 2)]
    assert reported.of(ProcessRestarts) == []


async def test_one_shot_process_that_exits_cleanly_is_reported_as_ended(
    tmp_path: Path, kept: Supervisor, reported: Reported
) -> None:
    journey = part(tmp_path, "journey", SAYS_READY, ends_by_itself=True)
    await kept.start([journey])
    await kept.finished([journey])
    assert reported.of(ProcessEnded) == [ProcessEnded("journey")]


async def test_car_that_announces_its_nonzero_exit_is_not_treated_as_crashed(
    tmp_path: Path, kept: Supervisor, reported: Reported
) -> None:
    """For example, it has found no seller."""
    undone = """print('{"event": "ended", "exit_code": 4}', flush=True)\nsys.exit(4)"""
    journey = part(tmp_path, "journey", SAYS_READY + undone, ends_by_itself=True)
    await kept.start([journey])
    await kept.finished([journey])
    assert reported.of(ProcessEnded) == [ProcessEnded("journey")]
    assert reported.of(ProcessDied) == []


async def test_process_that_ignores_sigterm_is_killed_after_the_grace_period(
    tmp_path: Path, kept: Supervisor, reported: Reported
) -> None:
    deaf = "import signal\nsignal.signal(signal.SIGTERM, signal.SIG_IGN)\n" + SERVES
    deaf_part = part(tmp_path, "deaf", deaf)
    await kept.start([deaf_part])
    await kept.stop([deaf_part], grace_s=0.1)
    assert reported.of(ProcessEnded) == [ProcessEnded("deaf")]


async def test_stop_cancels_a_pending_restart(
    tmp_path: Path, kept: Supervisor, reported: Reported
) -> None:
    node = part(tmp_path, "node", SERVES)
    await kept.start([node])
    os.kill(kept.keepers[0].process_ids[0], signal.SIGKILL)
    await reported.count(ProcessRestarts, 1)
    await kept.stop([node])
    assert len(reported.of(ProcessReady)) == 1


async def test_process_killed_by_the_scenario_restarts_after_the_scheduled_downtime(
    tmp_path: Path, kept: Supervisor, reported: Reported
) -> None:
    await kept.start([part(tmp_path, "city", SERVES)])
    kept.strike("city", 0.03)
    kept.strike("nobody", 0.03)
    await reported.count(ProcessReady, 2)
    assert reported.of(ProcessDied) == [ProcessDied("city", "signal SIGKILL", "ready", -9)]
    assert reported.of(ProcessRestarts) == [ProcessRestarts("city", 0.03)]
    os.kill(kept.keepers[0].process_ids[-1], signal.SIGKILL)
    restarts = await reported.count(ProcessRestarts, 2)
    assert restarts[1] == ProcessRestarts("city", module.RESTART_WAIT_MIN_S)


async def test_validators_alarm_is_forwarded_and_its_process_keeps_running(
    tmp_path: Path, kept: Supervisor, reported: Reported
) -> None:
    alarm = {"event": "alarm", "name": "city", "position": 7, "message": "another root"}
    program = SAYS_READY + f"print('{json.dumps(alarm)}', flush=True)\nsignal.pause()\n"
    await kept.start([part(tmp_path, "city", program)])
    [raised] = await reported.count(LieFound, 1)
    assert raised == LieFound(by="city", about="node", position=7, reason="another root")
    assert reported.of(ProcessDied) == []
