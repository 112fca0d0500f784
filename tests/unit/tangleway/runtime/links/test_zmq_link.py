"""One says and many hear, without a broker, over real sockets of this machine."""

import asyncio

import pytest

from ledger_core import KeyPair
from tangleway.runtime import EndpointError, EndpointInUseError, ZmqPublisher, ZmqSubscriber
from tests.support.patience import until

SENSOR, OTHER = (KeyPair.from_seed(bytes([number]) * 32) for number in (1, 2))

ANY = "tcp://127.0.0.1:*"


def ear(link: ZmqSubscriber, topics: str) -> list[tuple[str, bytes]]:
    """Return what is heard there."""
    received: list[tuple[str, bytes]] = []
    link.listen(topics, lambda topic, payload: received.append((topic, payload)))
    return received


async def test_new_subscriber_receives_the_latest_retained_message() -> None:
    """Earlier subscribers do not receive it again."""
    async with ZmqPublisher(ANY, SENSOR) as speaker:
        speaker.retain("a/one/keys", b"old")
        speaker.retain("a/one/keys", b"new")
        speaker.retain("a/one/gone", b"x")
        speaker.retain("a/one/gone", b"")
        async with (
            ZmqSubscriber(speaker.endpoint, SENSOR.public_key) as first,
            ZmqSubscriber(speaker.endpoint, SENSOR.public_key) as second,
        ):
            early = ear(first, "a/one/keys")
            await until(lambda: early, "what is kept")
            assert first.is_up
            late = ear(second, "a/+/keys")
            await until(lambda: late, "the same")
            speaker.publish("a/one/message", b"for others")
            speaker.publish("a/one/keys", b"newer")
            await until(lambda: early[-1][1] == late[-1][1] == b"newer", "what is told")
        assert early == [("a/one/keys", b"new"), ("a/one/keys", b"newer")]
        assert set(late) == set(early)


async def test_subscriber_reconnects_to_a_restarted_publisher() -> None:
    async with ZmqPublisher(ANY, SENSOR) as speaker:
        endpoint = speaker.endpoint
        hearer = ZmqSubscriber(endpoint, SENSOR.public_key)
        await hearer.__aenter__()
        received = ear(hearer, "topic")
        await until(lambda: hearer.is_up, "the link")
    try:
        await until(lambda: not hearer.is_up, "the loss")
        async with ZmqPublisher(endpoint, SENSOR) as speaker:
            speaker.retain("topic", b"again")
            await until(lambda: received, "what is kept")
        assert received == [("topic", b"again")]
    finally:
        await hearer.__aexit__()


async def test_subscriber_receives_nothing_from_a_publisher_with_the_wrong_key() -> None:
    async with ZmqPublisher(ANY, OTHER) as impostor, ZmqPublisher(ANY, SENSOR) as genuine:
        impostor.retain("topic", b"false")
        genuine.retain("topic", b"true")
        async with (
            ZmqSubscriber(impostor.endpoint, SENSOR.public_key) as deceived,
            ZmqSubscriber(genuine.endpoint, SENSOR.public_key) as hearer,
        ):
            received, nothing = ear(hearer, "topic"), ear(deceived, "topic")
            await until(lambda: received, "the genuine one")
            assert not deceived.is_up
    assert (received, nothing) == ([("topic", b"true")], [])


async def test_burst_of_1000_messages_arrives_in_order() -> None:
    """The last ones are still sent when the publisher closes."""
    async with ZmqPublisher(ANY, SENSOR) as speaker:
        speaker.retain("topic", b"first")
        hearer = ZmqSubscriber(speaker.endpoint, SENSOR.public_key)
        await hearer.__aenter__()
        received = ear(hearer, "topic")
        await until(lambda: received, "the first")
        for number in range(1_000):
            speaker.publish("topic", b"%d" % number)
    try:
        await until(lambda: len(received) >= 1_001, "the flood")
        assert [payload for _, payload in received][-1_000:] == [
            b"%d" % one for one in range(1_000)
        ]
    finally:
        await hearer.__aexit__()


async def test_invalid_or_occupied_endpoint_raises_an_error() -> None:
    with pytest.raises(EndpointError):
        ZmqPublisher("ipc://nowhere", SENSOR)
    with pytest.raises(EndpointError):
        ZmqSubscriber("tcp://127.0.0.1:*", SENSOR.public_key)
    async with ZmqPublisher(ANY, SENSOR) as speaker:
        with pytest.raises(EndpointInUseError):
            ZmqPublisher(speaker.endpoint, SENSOR)
        await asyncio.sleep(0)
