"""Agents that share a process have enough sockets, and a process that runs out of them ends."""

import errno
import subprocess
import sys

import pytest
import zmq

from ledger_core import KeyPair
from tangleway.basics.connections import SOCKETS_PER_AGENT, allow_many_files, allowed_files
from tangleway.runtime.links import ZmqTransport
from tests.support.processes.servers import PATIENCE_S

SELLER = KeyPair.from_seed(bytes([1] * 32))

GREEDY_AGENTS = """
import asyncio, contextlib, resource, sys, types
import structlog
from ledger_core import KeyPair
from tangleway.runtime import main

files, listeners = map(int, sys.argv[1:])
resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))

async def asks_everybody(settings, kind, transport):
    seller = KeyPair.generate()
    ends = [transport.listen("tcp://127.0.0.1:*", seller).endpoint for _ in range(listeners)]
    while True:
        transport.connect(ends[0], seller.public_key)

main._run_agent = asks_everybody
main.set_up_logging()
agent = types.SimpleNamespace(ledger=types.SimpleNamespace(currency=None))
try:
    asyncio.run(main.run_all([agent], None))
except Exception as error:
    sys.exit(main.report_failure(error, "vehicle"))
"""


@pytest.fixture(autouse=True)
def many_files():
    allow_many_files()
    if allowed_files() < 8 * SOCKETS_PER_AGENT:
        pytest.skip("the hard limit of open files is too low")


def connect(transport, count):
    """Open connections without letting their handshakes end, so that each has three sockets."""
    listener = transport.listen("tcp://127.0.0.1:*", SELLER)
    return [transport.connect(listener.endpoint, SELLER.public_key) for _ in range(count)]


async def test_socket_limit_grows_with_the_number_of_agents_in_the_process():
    async with ZmqTransport() as transport:
        with pytest.raises(zmq.ZMQError) as raised:
            connect(transport, 400)
    assert raised.value.errno == errno.EMFILE

    async with ZmqTransport(agents=2) as transport:
        for connection in connect(transport, 400):
            await connection.ready(PATIENCE_S)


@pytest.mark.parametrize(("files", "listeners"), [(8_000, 1), (300, 1), (300, 200)])
def test_process_that_runs_out_of_sockets_exits_with_3_and_a_clear_message(files, listeners):
    command = [sys.executable, "-c", GREEDY_AGENTS, str(files), str(listeners)]
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=3 * PATIENCE_S, check=False
    )

    assert done.returncode == 3, done.stderr
    assert "has run out of sockets or open files" in done.stderr
    assert "Traceback" not in done.stderr
