"""Measure what a trip over a till costs.

    python -m tests.integration.benchmarks.trip_tokens --trips 40

A car in this process has a real till, node and broker. Each trip gets back what the last one has
left, hands tokens in, and pays for something. What that payment costs is left out.
"""

import argparse
import asyncio
import os
import signal
import time
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from ledger_core import TOKEN
from tangleway.buying import TripAccounts
from tangleway.node import LedgerClient
from tangleway.runtime import Runtime, SystemClock, Wallet, embedded_broker, open_runtime
from tangleway.settings import load
from tangleway.wallet.funding import Grant, fund
from tests.integration.support.funded_agents import CAR, settings
from tests.support.processes.forked_process import template
from tests.support.processes.servers import PATIENCE_S, LiveNode, live_node
from vehicle_agent import VehicleSettings

TILL = 'value = "0.25"\npack = 20\n'
"""As in the scenario `quiet_streets`."""

WANTED, SPENT = 3_600_000, 1_000_000
"""What a trip's account must have, and what a trip costs. [base units]"""


class Trips:
    """The trips of one car.

    Args:
        runtime: The car's ports.
        shop: Who is paid on each trip.
    """

    def __init__(self, runtime: Runtime, shop: bytes) -> None:
        self._runtime = runtime
        self._shop = shop
        self._accounts = TripAccounts(runtime, till="till")

    async def begin(self) -> None:
        """Buy the first tokens."""
        await self._accounts.load()

    async def take(self, number: int) -> float:
        """Take one, and return its processor time without the payment. [s]"""
        began_s = time.process_time()
        account = await self._accounts.begin()
        await self._accounts.balance(
            1_000 * TOKEN
        )  # So much that the last trip gives back its rest.
        await self._accounts.fund(WANTED)
        used_s = time.process_time() - began_s
        await self._pay(account, SPENT + 7 * number)
        return used_s

    async def _pay(self, account: Wallet, amount: int) -> None:
        until_us = self._runtime.clock.now_us() + 10_000_000
        await account.pay(self._shop, amount, digest=bytes(32), deadline_us=until_us)


async def measure(folder: Path, node: LiveNode, *, trips: int) -> tuple[list[float], float]:
    """Return the processor time of each trip in the car, and of all in the till. [s]"""
    async with embedded_broker() as broker:
        till = settings(folder, "till", TILL, node=node, broker=broker)
        car = settings(folder, "car", CAR, node=node, broker=broker)
        with (folder / "errors").open("w") as errors:
            running = template().fork("tangleway.extras.till", "--config", str(till), errors=errors)
        try:
            async with open_runtime(load(car, VehicleSettings), role="vehicle") as runtime:
                async with LedgerClient(node.endpoint, node_key=node.node_key) as client:
                    grants = [Grant(runtime.wallet.public_key, 1_000 * TOKEN)]
                    await fund(client, node.treasury, grants, now_us=SystemClock().now_us())
                journey = Trips(runtime, node.treasury.public_key)
                await journey.begin()
                began_s = _used_s(running.pid)
                found = [await journey.take(number) for number in range(trips)]
                return found, _used_s(running.pid) - began_s
        finally:
            running.send_signal(signal.SIGTERM)
            await asyncio.to_thread(running.communicate, PATIENCE_S)


def _used_s(pid: int) -> float:
    """Return how much processor time a process has used. [s]"""
    fields = Path(f"/proc/{pid}/stat").read_text("utf-8").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def main() -> None:
    """Measure, and print the figures."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trips", type=int, default=40)
    trips = parser.parse_args().trips
    with TemporaryDirectory() as folder, live_node(Path(folder) / "node") as node:
        car_s, till_s = asyncio.run(measure(Path(folder), node, trips=trips))
    print(  # noqa: T201
        f"{trips} trips: {median(car_s) * 1e3:.0f} ms of the car's core each (median),"
        f" {till_s / trips * 1e3:.0f} ms of the till's (mean)"
    )


if __name__ == "__main__":
    main()
