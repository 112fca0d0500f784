"""A driver's way to its device: nothing is queued, retained or waited for without an end."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import aiomqtt
import pytest

from tangleway.devices import DeviceMessage
from tangleway.runtime import BrokerSettings, DeviceUnansweredError, LinkDownError, embedded_broker
from tangleway.runtime.clock import pass_turns
from tests.integration.brokers.broker_links import cut
from tests.integration.brokers.device_links import link_to
from tests.support.patience import until
from tests.support.processes.mosquitto_server import MosquittoServer
from tests.support.processes.servers import PATIENCE_S, free_port, mosquitto

SHORT_S = 0.2
"""How long a test waits for what does not come. [s]"""


@asynccontextmanager
async def echoing_device(url: str) -> AsyncIterator[list[aiomqtt.Message]]:
    """Answer each command on `device/do` by the same on `device/done`; yield what was heard."""
    received: list[aiomqtt.Message] = []
    broker = BrokerSettings(url=url)
    async with aiomqtt.Client(broker.host, broker.port) as client:
        await client.subscribe("device/do", qos=1)

        async def answer() -> None:
            async for message in client.messages:
                received.append(message)
                await client.publish("device/done", message.payload, qos=1)

        answering = asyncio.create_task(answer())
        try:
            yield received
        finally:
            answering.cancel()
            await asyncio.wait({answering})


def is_done(message: DeviceMessage) -> bool:
    """Say whether a message is an answer."""
    return message.topic == "device/done"


async def test_command_is_sent_once_unretained_and_its_reply_is_returned(url: str) -> None:
    link = link_to(url)
    link.listen("device/done", lambda message: None)
    async with echoing_device(url) as received, link:
        await link.wait_up(PATIENCE_S)
        answer = await link.ask("device/do", b"x", is_done, timeout_s=PATIENCE_S)
        assert (answer.payload, answer.is_retained) == (b"x", False)
        with pytest.raises(DeviceUnansweredError, match="no answer on 'device/else'"):
            await link.ask("device/else", b"y", is_done, timeout_s=SHORT_S)
    assert [message.payload for message in received] == [b"x"]
    assert not any(message.retain for message in received)


async def test_commands_carry_an_expiry_if_the_broker_supports_it(
    tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    """Otherwise the link's `expires` is false."""
    async with embedded_broker() as url, link_to(url) as link:
        await link.wait_up(PATIENCE_S)
        assert not link.expires
        await link.send("device/do", b"x")
    async with mosquitto(server_program("mosquitto"), tmp_path, free_port()) as url:
        broker = BrokerSettings(url=url)
        device = aiomqtt.Client(broker.host, broker.port, protocol=aiomqtt.ProtocolVersion.V5)
        async with device, link_to(url) as link, asyncio.timeout(PATIENCE_S):
            await device.subscribe("device/+", qos=1)
            await link.wait_up(PATIENCE_S)
            assert link.expires
            await link.send("device/do", b"x", expires_s=600)
            command = await anext(aiter(device.messages))
            assert command.properties is not None
            assert 0 < vars(command.properties)["MessageExpiryInterval"] <= 600


async def test_commands_fail_at_once_and_are_not_queued_while_the_broker_is_offline() -> None:
    port = free_port()
    offline = f"the broker 127.0.0.1:{port} is offline, so the device gets no commands"
    async with link_to(f"mqtt://127.0.0.1:{port}") as link:
        for _ in range(2):
            with pytest.raises(LinkDownError, match=offline):
                await link.send("device/do", b"late")
        with pytest.raises(LinkDownError):
            await link.ask("device/do", b"late", is_done, timeout_s=PATIENCE_S)
        with pytest.raises(LinkDownError):
            await link.receive(is_done, timeout_s=PATIENCE_S)
        with pytest.raises(LinkDownError):
            await link.wait_up(SHORT_S)
        async with embedded_broker(port) as url, echoing_device(url) as received:
            await link.wait_up(PATIENCE_S)
            await link.send("device/do", b"new")
            await until(lambda: bool(received))
    assert [message.payload for message in received] == [b"new"]


async def test_connection_loss_fails_pending_receives_and_reconnect_reruns_the_connect_callback(
    tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    greetings, losses = asyncio.Semaphore(0), list[str]()
    async with mosquitto(server_program("mosquitto"), tmp_path, free_port()) as url:
        link = link_to(url)

        async def greet() -> None:
            greetings.release()

        link.greet, link.lost = greet, lambda: losses.append("lost")
        async with link:
            await link.wait_up(PATIENCE_S)
            await greetings.acquire()
            waiting = asyncio.create_task(link.receive(is_done, timeout_s=10 * PATIENCE_S))
            await asyncio.sleep(0)
            cut(link)
            with pytest.raises(LinkDownError):
                await waiting
            assert losses == ["lost"]
            async with asyncio.timeout(PATIENCE_S):
                await greetings.acquire()
                await link.wait_up(PATIENCE_S)


async def test_retained_messages_are_flagged_as_retained(url: str) -> None:
    received: list[DeviceMessage] = []
    stirred = asyncio.Event()

    def receive(message: DeviceMessage) -> None:
        received.append(message)
        stirred.set()

    broker = BrokerSettings(url=url)
    async with aiomqtt.Client(broker.host, broker.port) as device:
        await device.publish("device/state", b"old", qos=1, retain=True)
        link = link_to(url)
        link.listen("device/+", receive)
        async with link, asyncio.timeout(PATIENCE_S):
            await stirred.wait()
            await device.publish("device/state", b"new", qos=1)
            while received[-1].payload != b"new":
                stirred.clear()
                await stirred.wait()
    assert received[0] == DeviceMessage("device/state", b"old", is_retained=True)
    assert received[-1] == DeviceMessage("device/state", b"new", is_retained=False)


async def test_after_a_failed_send_wait_up_waits_for_the_new_connection(
    server_program: Callable[[str], Path],
) -> None:
    """The command notices the broker's restart before the link does."""
    with MosquittoServer(server_program("mosquitto")) as broker:
        async with link_to(broker.url) as link:
            await link.wait_up(PATIENCE_S)
            lost = link.client
            assert lost is not None
            broker.stop()
            broker.start()
            while lost._client.socket() is not None:  # Then it is known, and not told to all yet.
                await pass_turns(1)
            with pytest.raises(LinkDownError):
                await link.send("device/do", b"1")
            await link.wait_up(PATIENCE_S)
            assert link.client is not lost
            await link.send("device/do", b"2")
