"""A car that pays over a till names itself to nobody by the way: neither broker nor node."""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import pytest

from tangleway.buying import CardBuyer, TripAccounts
from tangleway.node import Account, LedgerClient, Transaction
from tangleway.runtime import embedded_broker, open_runtime, reclaim_lost_holds
from tangleway.runtime.discovery.watching import watch_telemetry
from tangleway.settings import load
from tests.integration.support.charging_street import Bank
from tests.integration.support.funded_agents import CAR, settings
from tests.integration.support.mill import card_of
from tests.support.processes.servers import NETWORK, live_node
from vehicle_agent import VehicleSettings


async def test_e_cash_car_reveals_its_identity_to_neither_broker_nor_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its randomness is its own, it publishes nothing, and no connection asks for both accounts."""
    asked = defaultdict(set)
    account, last_history = LedgerClient.account, LedgerClient.last_history

    async def asking(client: LedgerClient, public_key: bytes) -> Account:
        asked[client].add(public_key)
        return await account(client, public_key)

    async def reading(
        client: LedgerClient, public_key: bytes, **places: int | None
    ) -> Sequence[Transaction]:
        asked[client].add(public_key)
        return await last_history(client, public_key, **places)

    monkeypatch.setattr(LedgerClient, "account", asking)
    monkeypatch.setattr(LedgerClient, "last_history", reading)
    chances, trips = [], set()
    with live_node(tmp_path / "node") as node:
        async with embedded_broker() as broker:
            for folder in (tmp_path / "one", tmp_path / "other"):
                folder.mkdir()
                car = settings(folder, "car", f"telemetry = false\n{CAR}", node=node, broker=broker)
                async with open_runtime(load(car, VehicleSettings), role="vehicle") as runtime:
                    chances.append(runtime.random.random())
                    await runtime.wallet.balance()
                    await reclaim_lost_holds(runtime)
                    trips.add((await TripAccounts(runtime, till="till").begin()).public_key)
            seen = settings(tmp_path, "seen", CAR, node=node, broker=broker)
            async with open_runtime(load(seen, VehicleSettings), role="vehicle"):
                received = await first_received(broker)
    assert chances[0] != chances[1]
    assert received == "seen"
    assert not [keys for keys in asked.values() if keys & trips and keys - trips]
    for client, keys in asked.items():  # Only the connection of its own account uses its key.
        assert (client._key_pair.public_key not in keys) == bool(keys & trips)


async def test_card_buyer_without_e_cash_connects_to_the_node_with_its_own_key(
    tmp_path: Path,
) -> None:
    with live_node(tmp_path / "node") as node:
        async with embedded_broker() as broker:
            card = card_of(await Bank.open(node), broker, tmp_path)
            async with CardBuyer.open(card, folder=tmp_path / "car") as buyer:
                assert buyer.runtime.ledger._key_pair.seed.hex() == card.key


async def first_received(broker: str) -> str:
    """Return whom a reader of the broker hears of first: what is kept comes in order of names."""
    async for news in watch_telemetry(broker, network=NETWORK):
        return news.agent
    raise AssertionError
