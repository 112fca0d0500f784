"""What every way to a broker promises: with our own broker, with mosquitto, and in memory."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack
from pathlib import Path

import aiomqtt
import pytest
import structlog

from tangleway.runtime.errors import BrokerUnavailableError
from tangleway.runtime.links.broker import embedded_broker
from tangleway.runtime.links.link import Link
from tangleway.runtime.links.memory_link import MemoryBroker, MemoryLink
from tangleway.runtime.settings import BrokerSettings
from tests.integration.brokers.broker_links import Ear, cut, link_to
from tests.support.patience import until
from tests.support.processes.servers import PATIENCE_S, free_port, mosquitto


@pytest.fixture(params=["memory", "amqtt", "mosquitto"])
async def new_link(
    request: pytest.FixtureRequest, tmp_path: Path, server_program: Callable[[str], Path]
) -> AsyncIterator[Callable[[], Link]]:
    """Return what makes ways to one broker of each kind."""
    async with AsyncExitStack() as stack:
        if request.param == "memory":
            broker = MemoryBroker()
            yield lambda: MemoryLink(broker)
        else:
            running = (
                embedded_broker()
                if request.param == "amqtt"
                else mosquitto(server_program("mosquitto"), tmp_path, free_port())
            )
            url = await stack.enter_async_context(running)
            yield lambda: link_to(url)


async def test_published_message_reaches_only_matching_subscribers(
    new_link: Callable[[], Link],
) -> None:
    one, other = Ear(), Ear()
    async with new_link() as listener, new_link() as speaker:
        listener.listen("a/+/c", one)
        listener.listen("a/b", other)
        listener.listen("ready", one)
        listener.retain("ready", b"yes")
        await one.until("ready", b"yes")
        speaker.publish("a/b/d", b"not for one")
        speaker.publish("a/x/c", b"\x00\xff")
        await one.until("a/x/c", b"\x00\xff")
    assert ("a/b/d", b"not for one") not in one.heard + other.heard
    assert other.heard == []


async def test_late_subscriber_gets_the_latest_retained_message_until_it_is_cleared(
    new_link: Callable[[], Link],
) -> None:
    early, late, last = Ear(), Ear(), Ear()
    async with new_link() as speaker:
        speaker.listen("kept/+", early)
        speaker.retain("kept/a", b"old")
        speaker.retain("kept/a", b"new")
        speaker.retain("kept/b", b"other")
        await early.until("kept/b", b"other")
        async with new_link() as listener:
            listener.listen("kept/+", late)
            await late.until("kept/a", b"new")
            await late.until("kept/b", b"other")
            speaker.retain("kept/a", b"")
            await late.until("kept/a", b"")
    assert ("kept/a", b"old") not in late.heard
    async with new_link() as listener:
        listener.listen("kept/+", last)
        await last.until("kept/b", b"other")
    assert {topic for topic, _ in last.heard} == {"kept/b"}


async def test_unsubscribed_callback_receives_no_more_messages(
    new_link: Callable[[], Link],
) -> None:
    """Another callback on the same topic still does, and the first can subscribe again."""
    ended, other = Ear(), Ear()
    async with new_link() as listener:
        for ear in (ended, other):
            listener.listen("a/+", ear)
        listener.retain("a/b", b"1")
        for ear in (ended, other):
            await ear.until("a/b", b"1")
        listener.stop_listening("a/+", ended)
        listener.retain("a/b", b"2")
        await other.until("a/b", b"2")
        listener.stop_listening("a/+", other)
        listener.listen("done", ended)
        listener.retain("a/b", b"3")
        listener.retain("done", b"yes")
        await ended.until("done", b"yes")
        assert ("a/b", b"2") not in ended.heard
        assert ("a/b", b"3") not in other.heard
        listener.listen("a/+", ended)
        await ended.until("a/b", b"3")


async def test_clean_disconnect_flushes_retained_messages_and_sends_no_last_will(
    new_link: Callable[[], Link],
) -> None:
    ear = Ear()
    async with new_link() as listener:
        listener.listen("+", ear)
        listener.retain("ready", b"yes")
        await ear.until("ready", b"yes")
        leaving = new_link()
        leaving.leave_will("state", b"vanished")
        async with leaving:
            leaving.retain("hello", b"there")
            await ear.until("hello", b"there")
            leaving.retain("state", b"left")
        await ear.until("state", b"left")
        listener.retain("ready", b"again")
        await ear.until("ready", b"again")
    assert ("state", b"vanished") not in ear.heard


async def test_link_resubscribes_and_republishes_when_the_broker_starts_or_restarts() -> None:
    port, ear = free_port(), Ear()
    async with link_to(f"mqtt://127.0.0.1:{port}") as link:
        link.listen("+", ear)
        link.retain("kept", b"for ever")
        assert not link.is_up
        for _ in range(2):
            ear.heard.clear()
            async with embedded_broker(port):
                await ear.until("kept", b"for ever")
                assert link.is_up


async def test_broken_connection_makes_the_broker_publish_and_retain_the_last_will(
    tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    ear, late = Ear(), Ear()
    async with mosquitto(server_program("mosquitto"), tmp_path, free_port()) as url:
        async with link_to(url) as listener:
            listener.listen("+", ear)
            vanishing = link_to(url)
            vanishing.leave_will("state", b"vanished")
            async with vanishing:
                vanishing.retain("hello", b"there")
                await ear.until("hello", b"there")
                cut(vanishing)
                await ear.until("state", b"vanished")
        async with link_to(url) as listener:
            listener.listen("+", late)
            await late.until("state", b"vanished")


async def test_publishing_does_not_block_while_the_broker_is_offline() -> None:
    async with link_to(f"mqtt://127.0.0.1:{free_port()}") as link:
        for number in range(100_000):
            link.publish("news", number.to_bytes(4, "big"))
            link.retain("state", number.to_bytes(4, "big"))
        assert not link.is_up


async def test_broker_disconnect_and_reconnect_are_each_logged_once_without_the_password() -> None:
    port, ear = free_port(), Ear()
    with structlog.testing.capture_logs() as lines:
        async with link_to(f"mqtt://ada:secret@127.0.0.1:{port}") as link:
            link.listen("+", ear)
            link.retain("kept", b"x")
            await until(lambda: bool(lines))
            async with embedded_broker(port):
                await ear.until("kept", b"x")
    assert [line["event"] for line in lines] == [
        "lost the MQTT broker; reconnecting",
        "connected to the MQTT broker",
    ] + ["lost the MQTT broker; reconnecting"] * (len(lines) - 2)
    assert len(lines) <= 3
    assert "secret" not in str(lines)
    assert {line["broker"] for line in lines} == {f"127.0.0.1:{port}"}


async def test_embedded_broker_on_a_used_port_raises_a_clear_error() -> None:
    """The first broker keeps working."""
    ear = Ear()
    async with embedded_broker() as url:
        port = int(url.rsplit(":", 1)[1])
        with pytest.raises(
            BrokerUnavailableError, match=f"cannot listen at 127.0.0.1:{port}, because"
        ):
            async with embedded_broker(port):
                pass
        async with link_to(url) as link:
            link.listen("+", ear)
            link.retain("kept", b"x")
            await ear.until("kept", b"x")


async def test_embedded_broker_sends_a_retained_message_once_and_only_to_its_subscribers() -> None:
    async with embedded_broker() as url, asyncio.timeout(PATIENCE_S):
        place = BrokerSettings(url=url)
        async with aiomqtt.Client(place.host, place.port) as first:
            await first.subscribe("gate/+", qos=1)
            await first.publish("gate/a", b"kept", qos=1, retain=True)
            for topics, expected in (("gate/a", ["kept", "end"]), ("other/#", ["end"])):
                async with aiomqtt.Client(place.host, place.port) as late:
                    await late.subscribe(topics, qos=1)
                    await first.publish(topics.replace("#", "a"), b"end", qos=1)
                    received: list[str] = []
                    async for message in late.messages:
                        assert isinstance(message.payload, bytes)
                        received.append(message.payload.decode())
                        if received[-1] == "end":
                            break
                    assert received == expected
