"""Servers that tests start for themselves: a broker, a node; all on loopback, all ended by id."""

import asyncio
import json
import os
import signal
import socket
from collections import deque
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from ledger_core import TOKEN, KeyPair, genesis
from tangleway.node import write_genesis
from tangleway.runtime import SystemClock
from tangleway.runtime.clock import pass_turns
from tangleway.settings import write_key
from tangleway.supervision.ports import choose_ports
from tests.support.patience import PATIENCE_S
from tests.support.processes.forked_process import template

NETWORK = "test"
"""Name of the network of `live_node`."""

KEPT_MAX = 300
"""Each kept port takes a file descriptor, and `select` cannot use those above 1,023."""

_kept: deque[ExitStack] = deque()


def keep_ports(bound: ExitStack) -> None:
    """Keep the latest ports of this process's tests from those that run beside it."""
    _kept.append(bound)
    if len(_kept) > KEPT_MAX:
        _kept.popleft().close()


def free_port() -> int:
    """Return a port at which nothing listens now, and which nobody else chooses meanwhile."""
    [port] = choose_ports(0, kept_until=(bound := ExitStack()))
    keep_ports(bound)
    return port


async def answering(port: int) -> None:
    """Wait until something takes connections at a port."""
    async with asyncio.timeout(PATIENCE_S):
        while True:
            try:
                _, writer = await asyncio.open_connection("127.0.0.1", port)
            except OSError:
                await pass_turns(1)
            else:
                writer.close()
                await writer.wait_closed()
                return


@asynccontextmanager
async def mosquitto(program: Path, folder: Path, port: int) -> AsyncIterator[str]:
    """Run mosquitto for the length of a block; yield its address."""
    config = folder / "mosquitto.conf"
    _write(config, f"listener {port} 127.0.0.1\nallow_anonymous true\n")
    process = await asyncio.create_subprocess_exec(
        program, "-c", config, stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.DEVNULL
    )
    try:
        await answering(port)
        yield f"mqtt://127.0.0.1:{port}"
    finally:
        process.terminate()
        await process.wait()


@dataclass(frozen=True)
class LiveNode:
    """A node that serves."""

    endpoint: str
    """Where it takes requests."""
    node_key: bytes
    """Its identity."""
    treasury: KeyPair
    """Who has the whole supply."""
    pid: int = 0


@contextmanager
def live_node(folder: Path, *, settings: str = "") -> Iterator[LiveNode]:
    """Run a ledger node of network 7 for the length of a block; `settings` are more TOML lines."""
    treasury = KeyPair.from_seed(bytes([7] * 32))
    config = str(_node_config(folder, treasury, settings))
    with Path(os.devnull).open("w") as errors:
        process = template().fork("tangleway.node", "--config", config, errors=errors)
    try:
        ready = json.loads(process.stdout.readline())
        yield LiveNode(ready["endpoint"], bytes.fromhex(ready["node_key"]), treasury, process.pid)
    finally:
        process.send_signal(signal.SIGTERM)
        process.communicate(PATIENCE_S)


def _node_config(folder: Path, treasury: KeyPair, settings: str = "") -> Path:
    """Write all that a node needs, where it is not there yet; return its settings file."""
    folder.mkdir(exist_ok=True)
    config = folder / "node.toml"
    if not config.exists():
        write_key(folder / "node.key", KeyPair.generate())
        first = genesis(
            KeyPair.generate(),
            network=7,
            target=treasury.public_key,
            amount=1_000_000 * TOKEN,
            issued_at=SystemClock().now_us(),
        )
        write_genesis(folder / "genesis.bin", first)
        _write(
            config,
            f'network = "{NETWORK}"\nkey_file = "node.key"\nengine = "sodium"\n'
            f'genesis_file = "genesis.bin"\ndata = "data"\n{settings}',
        )
    return config


def _write(path: Path, text: str) -> None:
    path.write_text(text, encoding="utf-8")


def four_ports():
    """Return the first of four free ports in a row, for an operator of a network."""
    while True:
        port = free_port()
        with suppress(OSError), ExitStack() as probes:
            for neighbour in range(port + 1, port + 4):
                probe = probes.enter_context(socket.socket())
                probe.bind(("127.0.0.1", neighbour))
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            keep_ports(probes.pop_all())
            return port


def two_ports():
    """Return a free port whose neighbour is free as well."""
    while True:
        port = free_port()
        with socket.socket() as neighbour, suppress(OSError):
            neighbour.bind(("127.0.0.1", port + 1))
            return port
