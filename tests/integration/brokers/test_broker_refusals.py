"""What a broker forbids is named with user and topic, and the other topics go on."""

import asyncio
import contextlib
import random
from collections.abc import AsyncIterator

import aiomqtt
import pytest
from structlog.testing import capture_logs

from tangleway.runtime import DeviceUnansweredError, LinkDownError, embedded_broker, stay_connected
from tangleway.runtime.links.broker import _BrokerThread
from tangleway.runtime.links.broker_dialing import client_of, lacks_mqtt5
from tangleway.runtime.settings import BrokerSettings
from tests.integration.brokers.broker_links import Ear, link_to
from tests.integration.brokers.device_links import link_to as device_link_to
from tests.support.patience import until
from tests.support.processes.servers import PATIENCE_S, answering, free_port

PUBLISH, SUBSCRIBE = 3, 8
"""The types of MQTT's packets."""


@contextlib.asynccontextmanager
async def closing_broker(forbidden: bytes) -> AsyncIterator[str]:
    """Run a broker that closes the connection for a forbidden topic, as VerneMQ does."""

    async def copy(reader, writer):
        while data := await reader.read(4096):
            writer.write(data)

    async def serve(reader, writer):
        answers, requests = await asyncio.open_connection("127.0.0.1", int(url.split(":")[-1]))
        copying = asyncio.create_task(copy(answers, writer))
        with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                head = await reader.readexactly(2)  # All packets here are shorter than 128 bytes.
                body = await reader.readexactly(head[1])
                if head[0] >> 4 in (PUBLISH, SUBSCRIBE) and forbidden in body:
                    break
                requests.write(head + body)
        copying.cancel()
        writer.close()
        requests.close()

    async with (
        embedded_broker() as url,
        await asyncio.start_server(serve, "127.0.0.1", 0) as server,
    ):
        yield f"mqtt://anna@127.0.0.1:{server.sockets[0].getsockname()[1]}"


@pytest.fixture
async def strict_mosquitto(tmp_path, server_program) -> AsyncIterator[str]:
    """Run a mosquitto that lets the user anna use only topics below `open`."""
    port, rules, config = free_port(), tmp_path / "rules", tmp_path / "mosquitto.conf"
    rules.write_text("user anna\ntopic readwrite open/#\n")
    config.write_text(
        f"user root\nlistener {port} 127.0.0.1\nallow_anonymous true\nacl_file {rules}"
    )
    quiet = {"stdout": asyncio.subprocess.DEVNULL, "stderr": asyncio.subprocess.DEVNULL}
    process = await asyncio.create_subprocess_exec(
        server_program("mosquitto"), "-c", config, **quiet
    )
    try:
        await answering(port)
        yield f"mqtt://anna@127.0.0.1:{port}"
    finally:
        process.terminate()
        await process.wait()


def refusals(lines) -> list[tuple[str, str]]:
    return [(line["user"], line["topic"]) for line in lines if "refuses" in line["event"]]


@pytest.mark.parametrize("request_", ["retain", "publish", "listen"])
async def test_topic_that_makes_the_broker_disconnect_is_logged_and_skipped(request_: str) -> None:
    with capture_logs() as lines:
        async with closing_broker(b"homeassistant/") as url, link_to(url) as link:
            ear = Ear()
            if request_ != "publish":
                getattr(link, request_)("homeassistant/x", ear if request_ == "listen" else b"1")

            def is_named():
                if request_ == "publish":
                    link.publish("homeassistant/x", b"1")
                return refusals(lines)

            await until(is_named)
            link.listen("tangleway/advert", ear)
            link.retain("tangleway/advert", b"for sale")
            await ear.until("tangleway/advert", b"for sale")
    assert refusals(lines) == [("anna", "homeassistant/x")]
    assert sum("lost" in line["event"] for line in lines) <= 4


async def test_message_denied_by_mosquitto_is_logged_with_user_and_topic(
    strict_mosquitto: str,
) -> None:
    with capture_logs() as lines:
        async with link_to(strict_mosquitto) as link:
            link.retain("open/a", b"1")
            link.retain("tangleway/advert", b"1")
            await until(lambda: refusals(lines))
    assert refusals(lines) == [("anna", "tangleway/advert")]


async def test_device_link_error_names_the_denied_user_and_topic(strict_mosquitto: str) -> None:
    link = device_link_to(strict_mosquitto)
    link.listen("box/state")
    async with link:
        await link.wait_up(PATIENCE_S)
        with pytest.raises(DeviceUnansweredError, match=r"user 'anna' may read .* 'box/state'"):
            await link.receive(lambda _: True, timeout_s=0.01)
        with pytest.raises(LinkDownError, match="does not let user 'anna' publish 'box/do'"):
            await link.send("box/do", "on")


async def test_device_subscription_that_makes_the_broker_disconnect_is_reported() -> None:
    with capture_logs() as lines:
        async with closing_broker(b"box/") as url:
            link = device_link_to(url)
            link.listen("box/state")
            async with link:
                await until(lambda: refusals(lines))
                with pytest.raises(LinkDownError, match="'anna' subscribe to 'box/state'"):
                    await link.wait_up(0.01)


async def test_reconnect_backoff_grows_while_connections_fail_immediately() -> None:
    pauses_s = []

    class Clock:
        async def sleep(self, real_s):
            pauses_s.append(real_s)
            if len(pauses_s) == 10:
                raise EOFError

    class Client(contextlib.nullcontext):
        _disconnected = asyncio.get_running_loop().create_future()

    async def serve(_client):
        raise ConnectionResetError

    with pytest.raises(EOFError):
        await stay_connected(Client, serve, lambda _: None, clock=Clock(), chance=random.Random(1))
    assert sum(pauses_s) > 10


def test_broker_thread_stopped_before_it_starts_terminates() -> None:
    thread = _BrokerThread(0)
    thread.stop()
    thread.start()
    thread.join(PATIENCE_S)
    assert not thread.is_alive()


@pytest.mark.parametrize("password", ["secret", "long" * 50], ids=["short", "long"])
async def test_the_embedded_broker_refuses_mqtt5_at_once(password: str) -> None:
    async with embedded_broker() as open_url:
        url = open_url.replace("//", f"//anna:{password}@")
        with pytest.raises(aiomqtt.MqttError) as refusal:
            async with client_of(BrokerSettings(url=url), protocol=aiomqtt.ProtocolVersion.V5):
                pass
        assert lacks_mqtt5(refusal.value)

        async with link_to(url) as link, device_link_to(url) as device_link:
            await device_link.wait_up(PATIENCE_S)
            await until(lambda: link.is_up)


@pytest.mark.parametrize(("error", "version"), [("timed out", 5), ("Operation timed out", 4)])
async def test_link_falls_back_from_mqtt5_only_if_the_broker_was_reachable(
    error: str, version: int
) -> None:
    """After a power cut, an agent may start before the broker's computer."""
    link = link_to("mqtt://127.0.0.1:1")  # It is never opened.
    link._record_disconnected(aiomqtt.MqttError(error))
    assert link._protocol == version
