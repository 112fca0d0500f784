"""A validator's maintenance: its signatures reach a node that has lost them."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tangleway.node.client import LedgerClient
from tangleway.node.settings import PruneSettings
from tangleway.node.validator.upkeep import ValidatorUpkeep
from tests.support.node.small_street import EVERY, POLICY, signed_by, small_street, snapshots_of
from tests.support.node.street import BEN, payments

pytestmark = pytest.mark.heavy


async def test_snapshot_signatures_are_resubmitted_until_a_restarted_node_accepts_them(
    tmp_path: Path,
) -> None:
    """After a start, saving it may take longer than the validator needs to submit them."""
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        state, at_us = street.state, street.clock.now_us
        own = snapshots_of(tmp_path / "city", POLICY, key_pair=BEN, name="city")
        own.take(state.ledger, state.tree, at_us=at_us)
        own.store()
        assert own.latest is not None
        street.snapshots.receive(signed_by(own.latest, "auditor"))
        own.receive(street.snapshots.receive(own.latest))
        assert own.final is not None

        restarted = snapshots_of(tmp_path / "restarted", POLICY)
        client = AsyncMock(spec=LedgerClient)
        client.cosign_snapshot.side_effect = restarted.receive
        upkeep = ValidatorUpkeep(own, street.pruner, PruneSettings())
        await upkeep.step(client)
        restarted.take(state.ledger, state.tree, at_us=at_us)
        restarted.store()
        for _ in range(2):
            upkeep._next_s = 0.0
            await upkeep.step(client)
    assert restarted.final is not None
    assert client.cosign_snapshot.await_count == 2, "it submits them until they are accepted"
