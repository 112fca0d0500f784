"""The street's node behind real sockets, in the test's own event loop."""

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import zmq

from ledger_core import KeyPair, Policy
from tangleway.node import LedgerClient
from tangleway.node.protocol import Socket, client_socket, connect
from tangleway.node.server import AdmissionQueue, Node
from tangleway.node.server.admission import AdmissionLimits
from tangleway.node.server.server import Server
from tangleway.node.settings import LimitSettings
from tests.support.node.street import NODE_PAIR, HandClock, notary_of, opened
from tests.support.patience import PATIENCE_MS, PATIENCE_S


@dataclass(frozen=True)
class Served:
    """Where a node can be reached."""

    endpoint: str
    publish: str
    node: Node
    server: Server

    def client(
        self, *, timeout_s: float = PATIENCE_S, key_pair: KeyPair | None = None
    ) -> LedgerClient:
        """Return a client of the node."""
        return LedgerClient(
            self.endpoint, node_key=NODE_PAIR.public_key, timeout_s=timeout_s, key_pair=key_pair
        )


@asynccontextmanager
async def serving(
    path: Path,
    *,
    endpoint: str = "tcp://127.0.0.1:*",
    publish: str = "tcp://127.0.0.1:*",
    admission: AdmissionQueue | None = None,
    policy: Policy | None = None,
    limits: LimitSettings | None = None,
    is_public: bool = True,
) -> AsyncIterator[Served]:
    """Serve the street's ledger as long as the block lasts."""
    async with opened(path, HandClock(), window=1_000) as state:
        stack = ExitStack()
        notary = stack.enter_context(notary_of(state, path, policy=policy))
        node = Node(
            state,
            admission=admission or AdmissionQueue(),
            notary=notary,
            clock=HandClock(),
            random=random.Random(1),
            limits=AdmissionLimits(state.ledger, limits) if limits else None,
            is_public=is_public,
        )
        server = Server(node, state.index, key_pair=NODE_PAIR)
        try:
            requests, events = server.bind(endpoint, publish)
            node.answers.network, node.answers.publish = "street", events
            task = asyncio.create_task(server.serve())
            try:
                yield Served(requests, events, node, server)
            finally:  # Closing a server that still runs would hang, and hide the test's failure.
                server.stop()
                await task
        finally:
            server.close()
            stack.close()


@asynccontextmanager
async def raw_socket(endpoint: str, *, node_key: bytes = b"") -> AsyncIterator[Socket]:
    """Give a bare encrypted socket that is connected to a node."""
    context: zmq.Context[Socket] = zmq.Context()
    socket = client_socket(context, zmq.DEALER, node_key=node_key or NODE_PAIR.public_key)
    try:
        connect(socket, endpoint)
        yield socket
    finally:
        socket.close(linger=0)
        context.term()


async def receive(socket: Socket) -> list[bytes]:
    """Wait for a message on a bare socket."""
    loop = asyncio.get_running_loop()
    await loop.run_in_executor(None, socket.poll, PATIENCE_MS)
    return socket.recv_multipart(zmq.NOBLOCK)
