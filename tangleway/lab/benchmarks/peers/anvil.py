"""The peer `anvil`: a development blockchain that signs and executes transfers, in memory only.

It is included because people ask how a blockchain compares, but it does less than the other peers.
Nothing is durable, and no record of 256 bytes is stored. It signs the transfers itself instead of
verifying signatures; both take about the same time. It answers when the transfers are in a block.
"""

import http.client
import json
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from tangleway.lab.benchmarks.peers.contract import STOP_S, AbsentError, Paying, end, program

TOGETHER = 256
"""Number of transfers in one request."""

GAS = hex(21_000)
"""Fee limit of a plain transfer. [gas]"""

QUIET = ("--silent", "--no-mining", "--transaction-block-keeper", "1", "--gas-limit", "60000000")


class Anvil:
    """Pays on a development chain."""

    name = "anvil"
    """Name of this peer's benchmark result."""

    @contextmanager
    def running(self, place: Path) -> Iterator[Paying]:
        """Run anvil during a `with` block, see `PeerSystem`."""
        port = _free_port()
        process = subprocess.Popen(  # noqa: S603 (a program of this machine)
            [program("anvil"), *QUIET, "--port", str(port)],
            cwd=place,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        try:
            _wait_until_open(process, port)
            with closing(http.client.HTTPConnection("127.0.0.1", port)) as link:
                yield _Paying(link).pay
        finally:
            end(process)


class _Paying:
    """Submits transfers to Anvil, which puts them into a block, and checks that none is missing."""

    def __init__(self, link: http.client.HTTPConnection) -> None:
        self._link = link
        [self._accounts] = self._call_methods([("eth_accounts", [])])
        self._next = 0

    def pay(self, seconds: float, /) -> float:
        done = 0
        begin_s = time.perf_counter()
        while (spent_s := time.perf_counter() - begin_s) < seconds:
            transfers = [self._next_transfer() for _ in range(TOGETHER)]
            self._call_methods([("eth_sendTransaction", [transfer]) for transfer in transfers])
            self._call_methods([("evm_mine", [])])
            [block] = self._call_methods([("eth_getBlockByNumber", ["latest", False])])
            done += len(block["transactions"])
        return done / spent_s

    def _next_transfer(self) -> dict[str, str]:
        """Return the next transfer. The accounts take turns in paying."""
        nonce, payer = divmod(self._next, len(self._accounts))
        self._next += 1
        return {
            "from": self._accounts[payer],
            "to": self._accounts[(payer + 1) % len(self._accounts)],
            "value": "0x1",
            "gas": GAS,
            "nonce": hex(nonce),
        }

    def _call_methods(self, calls: list[tuple[str, list[Any]]]) -> list[Any]:
        body = [
            {"jsonrpc": "2.0", "id": number, "method": method, "params": values}
            for number, (method, values) in enumerate(calls)
        ]
        self._link.request("POST", "/", json.dumps(body), {"Content-Type": "application/json"})
        answers: list[dict[str, Any]] = json.loads(self._link.getresponse().read())
        return [answer["result"] for answer in answers]


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def _wait_until_open(process: "subprocess.Popen[bytes]", port: int) -> None:
    """Wait until anvil accepts connections."""
    deadline_s = time.monotonic() + STOP_S
    while True:
        try:
            socket.create_connection(("127.0.0.1", port)).close()
        except OSError:
            if process.poll() is not None or time.monotonic() > deadline_s:
                raise AbsentError("anvil did not start") from None
            time.sleep(0.02)
        else:
            return
