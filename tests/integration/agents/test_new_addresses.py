"""Sellers and cars whose addresses change, played on loopback."""

import asyncio
import ctypes
import socket
import struct
import sys
from types import SimpleNamespace

import pytest
import structlog

from ledger_core import KeyPair
from tangleway.alerts.faults import Faults
from tangleway.runtime import MemoryJournal, SystemClock
from tangleway.runtime.links import ZmqTransport
from tangleway.runtime.sessions.seller import listening
from tests.support.patience import PATIENCE_S, beside, until

KEY = KeyPair.generate()

SO_ATTACH_FILTER, BPF_RETURN = 26, 0x06

GONE = "192.0.2.1"
"""An address for documentation, which no machine has. A socket only tries to listen there."""


def drop_all_packets(connection):
    """Let a connection acknowledge nothing more, like one whose address has gone."""
    program = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RETURN, 0, 0, 0))
    option = struct.pack("HP", 1, ctypes.addressof(program))
    connection.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, option)


@pytest.mark.skipif(sys.platform != "linux", reason="needs socket filters")
async def test_car_reconnects_quickly_if_its_connection_silently_drops_packets():
    writers = []

    async def copy(reader, writer):
        writers.append(writer)
        while part := await reader.read(65_536):
            writer.write(part)

    async def route(from_car, to_car):
        port = int(seller.endpoint.rpartition(":")[2])
        from_seller, to_seller = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(
            copy(from_seller, to_car), copy(from_car, to_seller), return_exceptions=True
        )

    async def ask_again_and_again():
        while True:
            await car.send(b"let me out")
            await SystemClock().sleep(0.5)

    async with (
        ZmqTransport() as transport,
        await asyncio.start_server(route, "127.0.0.1") as router,
    ):
        seller = transport.listen("tcp://127.0.0.1:*", KEY)
        car = transport.connect(
            f"tcp://127.0.0.1:{router.sockets[0].getsockname()[1]}", KEY.public_key
        )
        await car.ready(PATIENCE_S)
        drop_all_packets(writers[0].get_extra_info("socket"))
        try:
            async with beside(ask_again_and_again()), asyncio.timeout(40):
                assert (await seller.receive())[1] == b"let me out"
        finally:
            for each in writers:
                each.close()


@pytest.mark.parametrize("host", ["0.0.0.0", GONE], ids=["joined now", "joined with 0.3.0"])
async def test_a_seller_advertises_the_address_that_its_machine_has_now(host, monkeypatch):
    present, adverts = [None], []
    monkeypatch.setattr(listening, "ADDRESS_INTERVAL_S", 0.01)
    monkeypatch.setattr(listening, "host_towards", lambda _: present[0])
    monkeypatch.setattr(listening, "is_own_address", lambda each: each in (host, *present))

    async def advertise(_, endpoint):
        adverts.append(endpoint)

    async with ZmqTransport() as transport:
        runtime = SimpleNamespace(
            settings=SimpleNamespace(
                listen=f"tcp://{host}:*", public_endpoint=None, starts_offline=True
            ),
            follower=SimpleNamespace(node="tcp://127.0.0.1:9"),
            own=None,
            faults=Faults(),
            journal=MemoryJournal(),
            transport=transport,
            key_pair=KEY,
            clock=SystemClock(),
            log=structlog.get_logger(),
        )
        sockets = listening.SellerSockets(runtime, advertise)
        await sockets.open()
        async with beside(sockets.follow_address()):
            await until(lambda: "has no route" in runtime.faults.get("listen", ""))
            for address in ("127.0.0.2", "127.0.0.3"):
                present[0] = address
                await until(lambda: bool(adverts) and present[0] in adverts[-1])
                await transport.connect(adverts[-1], KEY.public_key).send(b"hello")
                assert (await sockets.receive())[1] == b"hello"
            assert (len(adverts), runtime.faults.get("listen", "")) == (2, "")
        await sockets.close()
