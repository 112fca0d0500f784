"""The built-in broker ends clients that say nothing, or too much, and serves the others."""

import asyncio

import aiomqtt
import pytest

from tangleway.runtime import BrokerSettings, embedded_broker
from tangleway.runtime.links import broker as broker_module
from tests.support.patience import PATIENCE_S

CONNECT = b"\x10\x10\x00\x04MQTT\x04\x02\x00\x3c\x00\x04loud"
"""The client `loud` says who it is."""


async def test_clients_that_never_send_connect_are_dropped_to_free_their_slots(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(broker_module, "CONNECT_S", 0.5)
    monkeypatch.setattr(broker_module, "CONNECTIONS_MAX", 3)
    async with embedded_broker() as url:
        place = BrokerSettings(url=url)
        silent = [await asyncio.open_connection(place.host, place.port) for _ in range(3)]
        ends = await asyncio.gather(
            *(reader.read() for reader, _ in silent), return_exceptions=True
        )
        assert all(end == b"" or isinstance(end, OSError) for end in ends)
        async with aiomqtt.Client(place.host, place.port) as client:
            await client.publish("tangleway/1/town", b"here")
        for _, writer in silent:
            writer.close()


async def test_client_announcing_an_oversized_packet_is_disconnected() -> None:
    """It is cut off before it sends the 50 MB; other clients are not affected."""
    async with embedded_broker() as url:
        place = BrokerSettings(url=url)
        async with aiomqtt.Client(place.host, place.port) as other:
            reader, writer = await asyncio.open_connection(place.host, place.port)
            writer.write(CONNECT)
            assert (await reader.readexactly(4))[0] == 0x20
            writer.write(b"\x30" + bytes([0x80, 0xE1, 0xEB, 0x17]) + b"\x00\x01a")
            with pytest.raises((asyncio.IncompleteReadError, ConnectionError)):
                await asyncio.wait_for(reader.readexactly(1), PATIENCE_S)
            writer.close()
            await other.publish("tangleway/1/town", b"x" * 100_000, qos=1)
