"""The owner of a car gets his money back: by command, from a real till and a real node."""

import asyncio
import json
import signal
from pathlib import Path

import pytest

from ledger_core import TOKEN
from tangleway.cli.command import run_command
from tangleway.extras.till import TokenStore
from tangleway.node import LedgerClient
from tangleway.runtime import SystemClock, embedded_broker, open_runtime
from tangleway.settings import load
from tangleway.wallet.funding import Grant, fund
from tests.integration.support.funded_agents import CAR, settings
from tests.support.processes.forked_process import template
from tests.support.processes.servers import PATIENCE_S, live_node
from vehicle_agent import VehicleSettings


async def test_cash_in_returns_all_e_cash_to_the_cars_account(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with live_node(tmp_path / "node") as node, (tmp_path / "errors").open("w") as errors:
        async with embedded_broker() as broker:
            till = settings(tmp_path, "till", 'value = "0.05"\n', node=node, broker=broker)
            car = settings(tmp_path, "car", CAR, node=node, broker=broker)
            running = template().fork("tangleway.extras.till", "--config", str(till), errors=errors)
            try:
                async with open_runtime(load(car, VehicleSettings), role="vehicle") as runtime:
                    async with LedgerClient(node.endpoint, node_key=node.node_key) as client:
                        grants = [Grant(runtime.wallet.public_key, 10 * TOKEN)]
                        await fund(client, node.treasury, grants, now_us=SystemClock().now_us())
                    await TokenStore(runtime, "till").buy(runtime.wallet, 30)
                    assert await runtime.wallet.balance() == 10 * TOKEN - 30 * 50_000
                capsys.readouterr()
                verb = ["wallet", "cash-in", "--config", str(car), "--json"]
                assert await asyncio.to_thread(run_command, verb) == 0
                assert json.loads(capsys.readouterr().out) == {
                    "balance": 10 * TOKEN,
                    "held": 0,
                    "held_until_us": None,
                }
            finally:
                running.send_signal(signal.SIGTERM)
                await asyncio.to_thread(running.communicate, PATIENCE_S)
