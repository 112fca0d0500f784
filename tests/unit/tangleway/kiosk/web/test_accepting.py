"""A kiosk accepts a crowd in groups with either event loop, so that it waits in the lanes."""

import asyncio
import socket
from collections import Counter
from contextlib import ExitStack

import pytest
import uvloop

from tangleway.kiosk.web.server import ACCEPTED_AT_ONCE, accept_connections
from tangleway.runtime.clock import pass_turns
from tests.support.processes.servers import free_port

pytestmark = pytest.mark.heavy


class Closing(asyncio.Protocol):
    def connection_made(self, transport):
        transport.close()


async def accepted_in_each_round(port, crowd):
    accepted, rounds = Counter(), 0

    def new_connection():
        accepted[rounds] += 1
        return Closing()

    async with accept_connections(f"127.0.0.1:{port}", new_connection):
        with ExitStack() as phones:
            for _ in range(crowd):
                phones.enter_context(socket.create_connection(("127.0.0.1", port)))
            while accepted.total() < crowd:
                rounds += 1
                await asyncio.sleep(0)
            await pass_turns(5)  # The last connections are closed in later rounds.
    return list(accepted.values())


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
def test_connections_are_accepted_in_batches_and_the_port_is_freed_afterwards(new_loop):
    port = free_port()
    with asyncio.Runner(loop_factory=new_loop) as runner:
        for _ in range(2):
            groups = runner.run(accepted_in_each_round(port, 3 * ACCEPTED_AT_ONCE))
            assert groups == [ACCEPTED_AT_ONCE] * 3
