"""The broker that a run starts by itself: mosquitto if it is installed, else the built-in one."""

import asyncio
import contextlib
import socket
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import aiomqtt
import pytest

from tangleway.runtime import BrokerSettings, SystemClock, broker_limit, local_broker
from tangleway.runtime.errors import BrokerUnavailableError
from tangleway.runtime.links import broker_choice
from tests.support.patience import LOOK_S, PATIENCE_S
from tests.support.processes.servers import free_port


@pytest.fixture(params=["mosquitto", "built-in"])
def is_installed(
    request: pytest.FixtureRequest,
    monkeypatch: pytest.MonkeyPatch,
    server_program: Callable[[str], Path],
) -> bool:
    """Serve with mosquitto, then as on a machine without it."""
    found = str(server_program("mosquitto")) if request.param == "mosquitto" else None
    monkeypatch.setattr(broker_choice, "_mosquitto_path", lambda: found)
    return found is not None


async def test_broker_serves_inside_its_context_and_frees_its_port_afterwards(
    is_installed: bool,
) -> None:
    port = free_port()
    async with local_broker(port) as url:
        place = BrokerSettings(url=url)
        async with aiomqtt.Client(place.host, place.port) as client:
            await client.subscribe("town")
            await client.publish("town", b"hello", qos=1)
            assert (await anext(client.messages)).payload == b"hello"
    with socket.socket() as free:
        free.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        free.bind(("127.0.0.1", port))
    assert (broker_limit() is None) is is_installed


async def test_broker_stops_when_its_parent_process_is_killed(is_installed: bool) -> None:
    """Otherwise the next start finds its port in use."""
    port = free_port()
    program = (
        "import asyncio, sys\n"
        "from tangleway.runtime import local_broker\n"
        "async def serve():\n"
        "    async with local_broker(int(sys.argv[1])):\n"
        "        print('ready', flush=True)\n"
        "        await asyncio.Event().wait()\n"
        "asyncio.run(serve())"
    )
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-c", program, str(port), stdout=asyncio.subprocess.PIPE
    )
    assert process.stdout is not None
    assert await process.stdout.readline() == b"ready\n"
    process.kill()
    await process.wait()
    async with asyncio.timeout(PATIENCE_S):
        while True:
            with contextlib.suppress(BrokerUnavailableError):
                async with local_broker(port):
                    return
            await SystemClock().sleep(LOOK_S)


async def test_mosquitto_is_restarted_if_it_ends(
    server_program: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A site that has started it goes on selling."""
    program, start, started = str(server_program("mosquitto")), asyncio.create_subprocess_exec, []

    async def noted(*command: str, **options: Any) -> asyncio.subprocess.Process:
        started.append(await start(*command, **options))
        return started[-1]

    monkeypatch.setattr(broker_choice, "_mosquitto_path", lambda: program)
    monkeypatch.setattr(broker_choice, "RESTART_S", 0.0)
    monkeypatch.setattr(asyncio, "create_subprocess_exec", noted)
    async with local_broker(free_port()) as url:
        place = BrokerSettings(url=url)
        started[0].kill()
        await started[0].wait()
        async with asyncio.timeout(PATIENCE_S):
            while True:
                with contextlib.suppress(aiomqtt.MqttError):
                    async with aiomqtt.Client(place.host, place.port):
                        break
                await SystemClock().sleep(LOOK_S)
    assert len(started) == 2
    assert started[1].returncode is not None, "it ends with the block"


async def test_a_port_in_use_is_refused(is_installed: bool) -> None:
    """Otherwise agents would talk to whatever listens there."""
    with (
        socket.create_server(("127.0.0.1", 0)) as other,
        pytest.raises(BrokerUnavailableError, match="because another program does"),
    ):
        async with local_broker(other.getsockname()[1]):
            pass


def test_built_in_broker_warns_about_its_capacity_only_for_many_cars(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(broker_choice, "_mosquitto_path", lambda: None)
    assert broker_limit(cars=3) is None
    assert broker_limit(cars=200) == (
        "the built-in broker carries about 50 cars: install mosquitto for more"
    )


@pytest.mark.parametrize("is_built_in", [True, False])
async def test_broker_with_a_password_rejects_anonymous_and_wrong_logins(
    is_built_in, server_program, monkeypatch
):
    program = None if is_built_in else str(server_program("mosquitto"))
    monkeypatch.setattr("tangleway.runtime.links.broker_choice._mosquitto_path", lambda: program)
    port = free_port()

    async def connect(**login):
        async with aiomqtt.Client("127.0.0.1", port, timeout=2, **login):
            pass

    async with local_broker(port, login=("street", "secret")):
        await connect(username="street", password="secret")
        for login in ({}, {"username": "street", "password": "other"}):
            with pytest.raises(aiomqtt.MqttError):
                await connect(**login)


@pytest.fixture
def confined_mosquitto(server_program, tmp_path, monkeypatch):
    """Install a mosquitto that cannot open its settings, as under Ubuntu's AppArmor profile."""
    program = tmp_path / "mosquitto"
    program.write_text(f"#!/bin/sh\nexec {server_program('mosquitto')} -c {tmp_path}/denied\n")
    program.chmod(0o700)
    monkeypatch.setattr(broker_choice, "_mosquitto_path", lambda: str(program))


async def test_the_built_in_broker_replaces_a_mosquitto_that_cannot_start(confined_mosquitto):
    port = free_port()
    async with local_broker(port), aiomqtt.Client("127.0.0.1", port) as client:
        await client.subscribe("town")
        await client.publish("town", b"hello", qos=1)
        assert (await anext(client.messages)).payload == b"hello"


async def test_shared_broker_that_cannot_start_reports_mosquittos_error_and_the_remedy(
    confined_mosquitto,
):
    with pytest.raises(BrokerUnavailableError, match=r"Unable to open config.*AppArmor.*--broker"):
        async with local_broker(free_port(), is_shared=True):
            pass
