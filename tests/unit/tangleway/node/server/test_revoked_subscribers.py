"""A subscriber whose key loses its role gets no further events of a private ledger."""

import asyncio
import tempfile
from contextlib import closing

import pytest
import structlog
import zmq

from ledger_core import data
from tangleway.node.protocol import Topic, client_socket, connect, successor_channel
from tangleway.node.server import server
from tests.support.node.street import ANN, BEN, CLEO, NODE_PAIR, SUPPLY, pay, signed
from tests.support.node.street_server import receive, serving
from tests.support.patience import PATIENCE_S

pytestmark = pytest.mark.heavy

HANDOVER = pay(ANN, CLEO, amount=SUPPLY - 100)
SUCCESSOR = signed(
    data, ANN, sequence=1, digest=CLEO.public_key, target=successor_channel(ANN.public_key)
)

CHANGES = {
    "the treasury names its successor": (ANN, SUCCESSOR, pay(CLEO, BEN)),
    "an account loses its majority": (
        CLEO,
        pay(CLEO, ANN, amount=SUPPLY // 2),
        pay(CLEO, BEN, sequence=1),
    ),
}
"""The reader, the transaction that ends its role, and a later payment."""


@pytest.fixture(params=["tcp://127.0.0.1:*", "ipc://{}/events"])
def publish(request, monkeypatch):
    monkeypatch.setattr(server, "METRICS_EVERY_S", 0.05)
    with tempfile.TemporaryDirectory() as folder:  # A socket's path must be short.
        yield request.param.format(folder)


def subscriber(context, served, key_pair):
    socket = client_socket(context, zmq.SUB, node_key=NODE_PAIR.public_key, key_pair=key_pair)
    socket.subscribe(b"")
    connect(socket, served.publish)
    return closing(socket)


def accepted_records(socket):
    """Return the records in all events that have arrived."""
    records = b""
    while socket.poll(0):
        topic, _, body = socket.recv_multipart()
        records += body if topic.decode() == Topic.ACCEPTED else b""
    return records


async def until_subscribed(socket):
    """Wait for an event that is published from now on."""
    accepted_records(socket)
    for _ in range(3):  # Two may have been on their way.
        await receive(socket)


@pytest.mark.parametrize(("reader", "change", "payment"), CHANGES.values(), ids=CHANGES)
async def test_open_connection_ends_with_the_role_and_other_auditors_go_on(
    tmp_path, publish, reader, change, payment
):
    async with (
        asyncio.timeout(PATIENCE_S),
        serving(tmp_path, publish=publish, is_public=False) as served,
        served.client() as client,
    ):
        await client.submit([HANDOVER])
        with (
            zmq.Context() as context,
            subscriber(context, served, reader) as revoked,
            subscriber(context, served, NODE_PAIR) as operator,
            structlog.testing.capture_logs() as lines,
        ):
            await receive(revoked)
            await receive(operator)

            assert (await client.submit([change]))[0].is_accepted
            await until_subscribed(operator)
            assert (await client.submit([payment]))[0].is_accepted

            while payment.tobytes() not in (await receive(operator))[2]:
                pass
            await until_subscribed(operator)
            leaked = accepted_records(revoked)
    assert change.tobytes() not in leaked
    assert payment.tobytes() not in leaked
    assert [it["account"] for it in lines if "role" in it["event"]] == [reader.public_key.hex()[:8]]
