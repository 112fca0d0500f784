"""Processes forked from one that has loaded their modules: the same to whoever started them."""

import asyncio
import os
import signal
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest

from tangleway.supervision.child import Child, Part, child_environment
from tangleway.supervision.events import ProcessReady
from tangleway.supervision.forking import ForkServer
from tangleway.supervision.keeper import Keeper
from tests.costs import children_of
from tests.support.patience import until

PROGRAM = """
import os, signal, sys, driver
if __name__ == "__main__":
    print(driver.VERSION)
    print(os.getcwd(), os.getpgid(0) == os.getpid(), *sys.argv[1:])
    print('{"event": "ready"}')
    print("a complaint", file=sys.stderr)
    if sys.argv[1:]:
        signal.pause()
    sys.exit(3)
"""


def part(*configurations: str) -> Part:
    """Return a part that runs the program; with a settings file it serves until it is stopped."""
    return Part(
        name="actor",
        role="vehicle",
        agents=("actor",),
        module="actor",
        configurations=tuple(map(Path, configurations)),
    )


@pytest.fixture
async def server(tmp_path: Path) -> AsyncIterator[ForkServer]:
    """Return a server that has loaded the program."""
    (tmp_path / "actor.py").write_text(PROGRAM)
    (tmp_path / "driver.py").write_text("VERSION = 'first'")
    server = await ForkServer.start(
        ["actor"], folder=tmp_path, environment=child_environment(os.environ)
    )
    yield server
    await server.close()


async def start(folder: Path, wanted: Part, server: ForkServer) -> Child:
    """Start a part, and wait until it is ready."""
    child = await Child.start(wanted, log_path=folder / "log", folder=folder, server=server)
    await child.ready()
    return child


async def test_forked_process_has_its_own_process_group_working_directory_log_and_exit_code(
    tmp_path: Path, server: ForkServer
) -> None:
    child = await start(tmp_path, part(), server)
    assert child.has_said_ready
    assert await child.ended() == 3
    log = (tmp_path / "log").read_text()
    assert f"{tmp_path} True\n" in log
    assert "a complaint" in log


async def test_forked_process_can_be_stopped_with_sigterm(
    tmp_path: Path, server: ForkServer
) -> None:
    child = await start(tmp_path, part("a.toml"), server)
    child.stop()
    assert await child.ended() == -signal.SIGTERM
    assert f"{tmp_path} True --config a.toml\n" in (tmp_path / "log").read_text()


async def test_fork_server_death_kills_its_children_and_later_starts_still_work(
    tmp_path: Path, server: ForkServer
) -> None:
    child = await start(tmp_path, part("a.toml"), server)
    os.kill(server.process_id, signal.SIGKILL)
    assert await child.ended() == -signal.SIGKILL
    alone = await start(tmp_path, part(), server)
    assert await alone.ended() == 3


@pytest.mark.parametrize("forks_restarts", [True, False])
async def test_restarted_process_loads_changed_code_unless_it_comes_from_the_fork_server(
    tmp_path: Path, server: ForkServer, forks_restarts: bool
) -> None:
    events = asyncio.Queue()
    keeper = Keeper(
        part("a.toml"),
        folder=tmp_path,
        tell=events.put_nowait,
        server=server,
        forks_restarts=forks_restarts,
    )
    keeper.log_path = tmp_path / "log"
    await keeper.start()
    await events.get()

    (tmp_path / "driver.py").write_text("VERSION = 'the second'")
    keeper.strike(0.01)
    while not isinstance(await events.get(), ProcessReady):
        pass
    await keeper.stop()
    assert ("the second" in keeper.log_path.read_text()) != forks_restarts


async def test_fork_server_keeps_working_after_a_process_start_is_cancelled(
    tmp_path: Path, server: ForkServer
) -> None:
    """Ctrl+C may come while the server forks; it must still report the ends of the others."""
    first = await start(tmp_path, part("a.toml"), server)
    os.kill(server.process_id, signal.SIGSTOP)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(start(tmp_path, part("b.toml"), server), 0.05)
    os.kill(server.process_id, signal.SIGCONT)

    assert await (await start(tmp_path, part(), server)).ended() == 3
    first.stop()
    assert await first.ended() == -signal.SIGTERM
    await until(lambda: not children_of(server.process_id), "the end of the unwanted process")


@pytest.mark.parametrize("is_forked", [True, False])
async def test_python_file_in_the_working_directory_does_not_shadow_a_standard_module(
    tmp_path, server, is_forked
):
    for name in ("secrets", "token", "wave"):
        (tmp_path / f"{name}.py").write_text("raise SystemExit(9)")
    (tmp_path / "own.py").write_text("import driver, secrets, tokenize, wave; exit(7)")
    child = await start(tmp_path, replace(part(), module="own"), server if is_forked else None)
    assert await child.ended() == 7
