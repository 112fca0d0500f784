"""Run by `test_names.py` where no name server answers; the last line is how long all took. [s]"""

import asyncio
import socket
import sys
import time
from contextlib import AsyncExitStack
from pathlib import Path

from ledger_core import KeyPair
from tangleway.node.client import LedgerClient
from tangleway.runtime.links import ZmqTransport
from tests.support.processes.servers import LiveNode, live_node

KEY = KeyPair.from_seed(bytes(32))


async def ask_beside_silent_names(live: LiveNode) -> float:
    """Return how long a node and a seller take whose neighbours are gone with their names. [s]"""
    async with AsyncExitStack() as open_:
        places = f"tcp://second-node.example:4700,{live.endpoint}"
        node = LedgerClient(places, node_key=live.node_key, timeout_s=60.0)
        await open_.enter_async_context(node)
        transport = await open_.enter_async_context(ZmqTransport())
        listener = transport.listen("tcp://127.0.0.1:*", KEY)
        transport.connect("tcp://seller.example:4800", KEY.public_key)
        known = transport.connect(listener.endpoint, KEY.public_key)
        began_s = time.monotonic()
        await node.info()
        await known.send(b"hello")
        assert (await listener.receive())[1] == b"hello"
        return time.monotonic() - began_s


with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as name_server:
    name_server.bind(("127.0.0.1", 53))
    with live_node(Path(sys.argv[1])) as live:
        sys.stdout.write(f"{asyncio.run(ask_beside_silent_names(live)):.3f}\n")
