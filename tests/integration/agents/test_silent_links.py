"""Each kind of ZeroMQ client replaces a connection that a tunnel has forgotten."""

import asyncio
from contextlib import aclosing

import pytest

from ledger_core import KeyPair
from tangleway.basics import silence
from tangleway.node import LedgerClient, NodeSilentError
from tangleway.runtime import SystemClock, ZmqPublisher, ZmqSubscriber
from tangleway.runtime.links import ZmqTransport
from tests.support.node.street_server import NODE_PAIR, serving
from tests.support.patience import PATIENCE_S, beside, until
from tests.support.tunnel import Tunnel

KEY = KeyPair.generate()
ANY = "tcp://127.0.0.1:*"


@pytest.fixture(autouse=True)
def _short_limits(monkeypatch):
    """`test_silence.py` checks the real ones."""
    for name, seconds in {"QUIET_S": 1.5, "ANSWER_S": 0.5, "RETRY_S": 4}.items():
        monkeypatch.setattr(silence, name, seconds)


@pytest.mark.parametrize("swallows_handshakes", [False, True])
async def test_pending_request_reaches_the_node_over_a_new_connection(
    tmp_path, swallows_handshakes
):
    async with serving(tmp_path) as served:
        with Tunnel(served.endpoint) as tunnel:
            own = {"node_key": NODE_PAIR.public_key, "timeout_s": PATIENCE_S}
            async with LedgerClient(tunnel.endpoint, **own) as client:
                before = await client.info()
                tunnel.is_silent = swallows_handshakes
                tunnel.forget()
                async with beside(client.info()) as asking:
                    await until(lambda: tunnel.connections > 1)
                    tunnel.is_silent = False
                    assert (await asking).size == before.size
                assert (client.trouble, client.connections > 1) == ("", True)


async def test_client_that_only_listens_reports_a_silent_node_and_gets_its_events_again(tmp_path):
    seen = []

    async def listen():
        async with aclosing(client.events()) as events:
            async for event in events:
                seen.append(event)  # noqa: PERF401

    async with serving(tmp_path) as served:
        with Tunnel(served.endpoint) as requests, Tunnel(served.publish) as events:
            own = {"publish": events.endpoint, "node_key": NODE_PAIR.public_key}
            async with LedgerClient(requests.endpoint, **own) as client, beside(listen()):
                await until(lambda: seen and not client.trouble)
                for tunnel in (requests, events):
                    tunnel.is_silent = True
                    tunnel.forget()
                await until(lambda: client.trouble)
                seen.clear()
                requests.is_silent = events.is_silent = False
                await until(lambda: seen and not client.trouble)


async def test_node_that_is_offline_is_still_named_as_such(tmp_path):
    async with serving(tmp_path) as served:
        endpoint = served.endpoint
    async with LedgerClient(endpoint, node_key=NODE_PAIR.public_key, timeout_s=3) as client:
        with pytest.raises(NodeSilentError, match="no program listens there"):
            await client.info()


async def test_buyers_last_frame_reaches_the_seller_under_the_same_peer_name():
    async with ZmqTransport() as transport, asyncio.timeout(PATIENCE_S):
        seller = transport.listen(ANY, KEY)
        with Tunnel(seller.endpoint) as tunnel:
            car = transport.connect(tunnel.endpoint, KEY.public_key)
            await car.send(b"hello")
            peer, _ = await seller.receive()
            await seller.send(peer, b"welcome")
            assert await car.receive() == b"welcome"

            tunnel.forget()
            async with beside(car.receive()) as answer:
                await car.send(b"let me out")
                while (frame := await seller.receive()) != (peer, b"let me out"):
                    assert frame == (peer, b"hello")
                await seller.send(peer, b"go")
                assert await answer == b"go"


async def test_reader_of_a_quiet_channel_gets_the_retained_message_that_it_has_missed():
    received = []
    async with ZmqPublisher(ANY, KEY) as publisher:
        publisher.retain("annex", b"1")
        with Tunnel(publisher.endpoint) as tunnel:
            async with ZmqSubscriber(tunnel.endpoint, KEY.public_key) as reader:
                reader.listen("annex", lambda _topic, payload: received.append(payload))
                await until(lambda: received)
                await SystemClock().sleep(3 * silence.QUIET_S)
                # Signs of life are not passed on. Only a stalled machine has connected again.
                assert len(received) <= tunnel.connections
                tunnel.forget()
                publisher.retain("annex", b"2")
                await until(lambda: received[-1] == b"2" and reader.is_up)
