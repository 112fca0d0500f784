"""The door for the operator: on a real socket, for its owner alone."""

import asyncio
import errno
import os
import socket
import stat
import tempfile
from pathlib import Path

import pytest
import structlog

from tangleway.runtime import EndpointError, EndpointInUseError, PeerUnreachableError, SystemClock
from tangleway.runtime.links.operator_socket import (
    QUESTION_SIZE_MAX,
    ask_agent,
    may_be_listening,
    serve_operator_socket,
)
from tests.support.patience import PATIENCE_S

CLOCK, LOG = SystemClock(), structlog.get_logger()

NOBODY = 65_534


async def echo(question: bytes, user: int) -> bytes:
    """Say who has asked what."""
    return f"{user} {question.decode().strip()}".encode()


async def ask(path: Path, question: bytes) -> bytes:
    """Ask from another thread, as another process would."""
    return await asyncio.to_thread(ask_agent, path, question, within_s=PATIENCE_S)


async def test_socket_answers_its_owner_has_mode_600_and_is_removed_on_exit(tmp_path: Path) -> None:
    path = tmp_path / "square.sock"
    async with serve_operator_socket(path, echo, clock=CLOCK, log=LOG):
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        for word in (b"one", b"two"):
            assert await ask(path, word) == f"{os.getuid()} {word.decode()}\n".encode()
    assert not path.exists()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")
async def test_another_unix_user_is_refused_even_in_a_world_readable_folder() -> None:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        async with serve_operator_socket(Path(folder, "mill.sock"), echo, clock=CLOCK, log=LOG):
            os.seteuid(NOBODY)
            try:
                with pytest.raises(PeerUnreachableError, match="only the account that runs"):
                    ask_agent(Path(folder, "mill.sock"), b"stop", within_s=1)
            finally:
                os.seteuid(0)


async def test_reply_listing_10_000_bays_arrives_complete(tmp_path: Path) -> None:
    inside = b'{"bay":"bay-10000","session":"%032x","since_us":1790000000000000,"owed":6000000},'

    async def answer(question: bytes, user: int) -> bytes:
        return b"".join(inside % number for number in range(10_000))

    path = tmp_path / "square.sock"
    async with serve_operator_socket(path, answer, clock=CLOCK, log=LOG):
        assert (await ask(path, b"show")).count(b"bay-10000") == 10_000


async def test_socket_path_may_exceed_the_systems_length_limit(tmp_path: Path) -> None:
    folder = tmp_path / ("deep" * 20) / ("deeper" * 20)
    folder.mkdir(parents=True)
    async with serve_operator_socket(folder / "square.sock", echo, clock=CLOCK, log=LOG):
        assert (await ask(folder / "square.sock", b"one")).endswith(b" one\n")


async def test_stale_socket_of_a_killed_agent_is_replaced(tmp_path: Path) -> None:
    path = tmp_path / "square.sock"
    program = f"import socket; socket.socket(socket.AF_UNIX).bind({str(path)!r})"
    dead = await asyncio.create_subprocess_exec("python3", "-c", program)
    assert await dead.wait() == 0
    assert path.is_socket()
    with pytest.raises(PeerUnreachableError, match="no running site listens at"):
        await ask(path, b"one")
    async with serve_operator_socket(path, echo, clock=CLOCK, log=LOG):
        assert (await ask(path, b"one")).endswith(b" one\n")


async def test_second_agent_on_the_same_socket_is_refused(tmp_path: Path) -> None:
    """The first one keeps serving."""
    path = tmp_path / "square.sock"
    async with serve_operator_socket(path, echo, clock=CLOCK, log=LOG):
        with pytest.raises(EndpointInUseError, match="another agent uses"):
            await asyncio.to_thread(lambda: asyncio.run(_open(path)))
        assert (await ask(path, b"one")).endswith(b" one\n")


async def _open(path: Path) -> None:
    async with serve_operator_socket(path, echo, clock=CLOCK, log=LOG):
        pass


async def test_regular_file_at_the_socket_path_is_an_error_and_is_not_deleted(
    tmp_path: Path,
) -> None:
    path = tmp_path / "square.sock"
    path.write_text("notes")
    with pytest.raises(EndpointError, match="is not a socket: move it away"):
        async with serve_operator_socket(path, echo, clock=CLOCK, log=LOG):
            pass
    assert path.read_text() == "notes"


async def test_socket_in_a_missing_folder_raises_endpoint_error(tmp_path: Path) -> None:
    with pytest.raises(EndpointError, match="cannot create a socket at"):
        await _open(tmp_path / "missing" / "square.sock")


async def test_socket_keeps_serving_after_a_handler_error_or_an_oversized_request(
    tmp_path: Path,
) -> None:

    async def answer(question: bytes, user: int) -> bytes:
        return b"%d" % (1 // int(question))

    path = tmp_path / "square.sock"
    async with serve_operator_socket(path, answer, clock=CLOCK, log=LOG):
        with pytest.raises(
            PeerUnreachableError, match="the site closed the connection without answering"
        ):
            await ask(path, b"0")
        with pytest.raises(PeerUnreachableError):
            await ask(path, b"1" * QUESTION_SIZE_MAX * 4)
        assert await ask(path, b"1") == b"1\n"


@pytest.mark.parametrize("has_room", [True, False], ids=["link", "full disk"])
async def test_long_path_works_and_leaves_no_temporary_folder(tmp_path, monkeypatch, has_room):
    made = []
    make = tempfile.mkdtemp

    def make_private(*arguments):
        if not has_room:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        made.append(Path(make(*arguments)))
        assert stat.S_IMODE(made[-1].stat().st_mode) == 0o700
        return str(made[-1])

    monkeypatch.setattr(tempfile, "mkdtemp", make_private)
    path = tmp_path / ("x" * 150) / f"{'n' * 64}.sock"
    path.parent.mkdir()
    async with serve_operator_socket(path, echo, clock=CLOCK, log=LOG):
        assert (await ask(path, b"one")).endswith(b" one\n")
        assert may_be_listening(path)
        assert path.is_socket()
    assert bool(made) == has_room
    assert not any(each.exists() for each in made)


def test_socket_that_a_crash_has_left_in_a_long_folder_is_not_listening(tmp_path, monkeypatch):
    folder = tmp_path / ("x" * 150)
    folder.mkdir()
    monkeypatch.chdir(folder)
    with socket.socket(socket.AF_UNIX) as crashed:
        crashed.bind("mill.sock")
    assert not may_be_listening(folder / "mill.sock")
