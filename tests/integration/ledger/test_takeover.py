"""A second node goes on where the first has ended, and never beside it."""

import asyncio
import signal
from collections.abc import Callable
from pathlib import Path

import pytest

from ledger_core import Verdict
from scenarios.run.database_pair import DatabasePair
from tests.integration.support.takeovers import Pair, promote, take_over
from tests.support.patience import until
from tests.support.processes.node_process import ANN, BEN, NodeSite
from tests.support.processes.postgres_server import PostgresServer, store_of


async def test_standby_takes_over_from_a_killed_node_without_losing_or_doubling_payments(
    tmp_path: Path, postgres_server: PostgresServer
) -> None:
    """Under load, there and back: no payment is lost or doubled, no size has two roots."""
    found = await take_over(tmp_path, store_of(postgres_server), rounds=2)
    assert len(found.waits_s) == 2
    assert found.is_good, found


async def test_nodes_continue_on_the_promoted_replica_without_losing_payments(
    tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    with DatabasePair(server_program("postgres").resolve().parent) as servers:
        found = await promote(tmp_path, servers, "street", rounds=2)
    assert len(found.waits_s) == 2
    assert found.is_good, found


@pytest.mark.slow
async def test_standby_takes_over_from_a_killed_node_within_five_seconds(
    tmp_path: Path, postgres_server: PostgresServer
) -> None:
    """The next payment is durable within five seconds."""
    found = await take_over(tmp_path, store_of(postgres_server), rounds=20)
    assert max(found.waits_s) < 5
    assert found.is_good, found


async def test_frozen_node_is_replaced_and_exits_when_it_wakes_up(
    tmp_path: Path, postgres_server: PostgresServer
) -> None:
    pair = Pair(tmp_path, store_of(postgres_server))
    slept = pair.sites[0]
    try:
        await asyncio.to_thread(pair.spawn, 0)
        async with pair.client() as client:
            (first,) = await client.submit(slept.pay(ANN, BEN, sequence=0))
            assert first.verdict is Verdict.ACCEPTED
            await asyncio.to_thread(pair.spawn, 1)
            await until(lambda: pair.is_waiting(1), "the standby")
            assert slept.process is not None
            slept.process.send_signal(signal.SIGSTOP)
            (second,) = await client.submit(slept.pay(ANN, BEN, sequence=1))
            assert (second.verdict, second.position) == (Verdict.ACCEPTED, 2)
            assert await asyncio.to_thread(slept.end, signal.SIGCONT) == 3
            assert "is offline" in slept.log
            assert (await client.account(BEN.public_key)).balance == 2
    finally:
        await asyncio.to_thread(pair.end)


async def test_standby_without_a_database_store_exits_with_2(tmp_path: Path) -> None:
    site = NodeSite(tmp_path)
    site.prepare(standby=True)
    code, said = await asyncio.to_thread(site.fail)
    assert (code, said) == (2, "A standby needs a ledger on a server: name it as `store`.")
