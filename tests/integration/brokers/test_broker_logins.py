"""A login that the built-in broker refuses leaves no trace, and disturbs no other client."""

import asyncio
import gc
import socket
import tracemalloc

import aiomqtt
import pytest

from tangleway.runtime import BrokerSettings, embedded_broker
from tests.support.patience import PATIENCE_S

NOT_AUTHORIZED = b"\x20\x02\x00\x05"

BYTES_PER_REFUSAL_MAX = 500
"""That is 5 MB for 10,000 refusals."""


def connect_packet(name, password, *, is_clean=True):
    texts = b"".join(bytes([0, len(it)]) + it.encode() for it in (name, "site", password))
    body = b"\0\x04MQTT\x04" + (b"\xc2" if is_clean else b"\xc0") + b"\0\x3c" + texts
    return bytes([0x10, len(body)]) + body


def answer_to(url, packet):
    """Return all that the broker sends until it closes the connection."""
    place = BrokerSettings(url=url)
    with socket.create_connection((place.host, place.port), PATIENCE_S) as connection:
        connection.sendall(packet)
        connection.shutdown(socket.SHUT_WR)
        with connection.makefile("rb") as answer:
            return answer.read()


@pytest.mark.parametrize("count", [300, pytest.param(10_000, marks=pytest.mark.slow)])
async def test_refused_logins_keep_no_memory(count):
    def growth_bytes(url):
        answer_to(url, connect_packet("", "old"))
        tracemalloc.start()
        try:
            for _ in range(count):
                assert answer_to(url, connect_packet("", "old")) == NOT_AUTHORIZED
            gc.collect()
            return tracemalloc.get_traced_memory()[0]
        finally:
            tracemalloc.stop()

    async with embedded_broker(password="right") as url:
        assert await asyncio.to_thread(growth_bytes, url) < count * BYTES_PER_REFUSAL_MAX


@pytest.mark.parametrize("is_clean", [True, False])
async def test_refused_login_does_not_cut_off_the_client_with_its_name(is_clean):
    async with embedded_broker(password="right") as url, asyncio.timeout(PATIENCE_S):
        place = BrokerSettings(url=url)
        login = {"username": "site", "password": "right", "clean_session": is_clean}
        async with aiomqtt.Client(place.host, place.port, identifier="relay", **login) as relay:
            await relay.subscribe("open")
            packet = connect_packet("relay", "old", is_clean=is_clean)
            assert await asyncio.to_thread(answer_to, url, packet) == NOT_AUTHORIZED
            await relay.publish("open", b"1")
            assert (await anext(relay.messages)).payload == b"1"


async def test_incomplete_or_foreign_login_is_closed_without_admission_or_traceback(caplog):
    right = connect_packet("relay", "right")
    packets = [*(right[:end] for end in range(len(right))), b"\xc0\x00", b"\xff" * 5]
    async with embedded_broker(password="right") as url:
        answers = {await asyncio.to_thread(answer_to, url, each) for each in packets}
    assert answers == {b"", NOT_AUTHORIZED}
    assert not caplog.records
