"""Joining from a snapshot, and old parents: nothing is believed that is not signed or proved."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TypeVar, cast

import pytest
from structlog.testing import capture_logs

from ledger_core import Verdict, genesis
from ledger_core.errors import QuorumError
from tangleway.node.client import LedgerClient
from tangleway.node.errors import ForgedRecordError, GenesisFileError, PrunedError
from tangleway.node.log import LogEntry
from tangleway.node.protocol import Refused, Reply, Request
from tangleway.node.settings import PruneSettings
from tangleway.node.validator.joining import join_from_snapshot, prove_old_parents
from tests.support.node.memory_log import MemoryLog
from tests.support.node.small_street import (
    ALONE,
    EVERY,
    POLICY,
    Street,
    signed_by,
    small_street,
    snapshots_of,
)
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    GENESIS,
    NETWORK,
    NETWORK_PAIR,
    NODE_PAIR,
    ORIGIN,
    START_US,
    ask,
    id_of,
    joined,
    pay,
    payments,
)

pytestmark = pytest.mark.heavy

_R = TypeVar("_R", bound=Reply)


class NearClient(LedgerClient):
    """Ask a node's core without any socket; what it answers can be spoiled on the way."""

    def __init__(self, street: Street, spoil: Callable[[list[bytes]], list[bytes]]) -> None:
        super().__init__("tcp://127.0.0.1:9", node_key=NODE_PAIR.public_key)
        self._street = street
        self._spoil = spoil

    async def _ask(
        self, kind: type[_R], make: Callable[[int], Request], frames: Sequence[bytes] = ()
    ) -> tuple[_R, list[bytes]]:
        reply, further = ask(self._street.node, make(1))
        if isinstance(reply, Refused):
            raise PrunedError(first=reply.first)
        assert isinstance(reply, kind)
        return reply, self._spoil(further)


def client_of(
    street: Street, spoil: Callable[[list[bytes]], list[bytes]] = lambda frames: frames
) -> LedgerClient:
    """Return a client of a node's core."""
    return cast("LedgerClient", NearClient(street, spoil))


def flipped(frames: list[bytes]) -> list[bytes]:
    """Change a bit at the end of what the node sent."""
    return [*frames[:-1], frames[-1][:-1] + bytes([frames[-1][-1] ^ 1])]


async def test_new_validator_joins_from_a_snapshot_only_once_a_quorum_signed_it(
    tmp_path: Path,
) -> None:
    """Its log begins after the snapshot, with the snapshot's digest."""
    async with small_street(tmp_path / "node", POLICY) as street:
        await street.take(payments(EVERY))
        note = street.snapshots.latest
        assert note is not None
        log, snapshots = (
            MemoryLog(),
            snapshots_of(tmp_path / "new", POLICY, key_pair=ANN, name="new"),
        )
        client = client_of(street)
        assert await join_from_snapshot(client, log, snapshots, genesis=GENESIS) is None
        assert log.size == 0
        street.snapshots.receive(signed_by(note, "city", "auditor"))
        assert await join_from_snapshot(client, log, snapshots, genesis=GENESIS) == EVERY + 1
        assert (log.first, log.size) == (EVERY + 1, EVERY + 1)
        [snapshot] = snapshots.usable()
        assert log.digest == snapshot.digest()
        assert snapshots.latest is None, "what was not derived here is not signed here"


async def test_new_validator_rejects_a_snapshot_signed_only_by_the_node(tmp_path: Path) -> None:
    async with small_street(tmp_path / "node", ALONE) as street:
        await street.take(payments(EVERY))
        log, snapshots = (
            MemoryLog(),
            snapshots_of(tmp_path / "city", POLICY, key_pair=BEN, name="city"),
        )
        with pytest.raises(QuorumError):
            await join_from_snapshot(client_of(street), log, snapshots, genesis=GENESIS)
        assert (log.size, snapshots.sizes) == (0, [])


async def test_new_validator_rejects_a_tampered_snapshot_or_one_of_another_ledger(
    tmp_path: Path,
) -> None:
    other = genesis(
        NETWORK_PAIR, network=NETWORK, target=BEN.public_key, amount=9, issued_at=START_US
    )
    async with small_street(tmp_path / "node", ALONE) as street:
        await street.take(payments(EVERY))
        log, snapshots = (
            MemoryLog(),
            snapshots_of(tmp_path / "city", ALONE, key_pair=BEN, name="city"),
        )
        with pytest.raises(ForgedRecordError, match="a snapshot that differs from the signed one"):
            await join_from_snapshot(client_of(street, flipped), log, snapshots, genesis=GENESIS)
        with pytest.raises(GenesisFileError, match="different genesis transactions"):
            await join_from_snapshot(client_of(street), log, snapshots, genesis=other)
        assert (log.size, snapshots.sizes) == (0, [])


async def late_street(tmp_path: Path, path: Path) -> Sequence[bytes]:
    """Fill a second street with the same records, and prune it without keeping ids."""
    async with small_street(path) as late:
        await late.take(payments(EVERY))
        await late.prune_all()
    for ids in path.glob("snapshots/*.ids"):
        ids.unlink()
    return [id_of(one) for one in payments(EVERY)]


def naming(*parents: bytes) -> list[LogEntry]:
    """Return a batch whose record names old parents."""
    one = pay(ANN, CLEO, sequence=EVERY, parents=(parents[0], parents[1]))
    return [LogEntry(first=EVERY + 1, at_us=START_US, records=joined([one]).tobytes())]


async def test_parents_older_than_the_snapshot_are_accepted_with_an_inclusion_proof(
    tmp_path: Path,
) -> None:
    """A parent that the node does not know stays unknown."""
    ids = await late_street(tmp_path, tmp_path / "late")
    async with small_street(tmp_path / "node") as street, small_street(tmp_path / "late") as late:
        await street.take(payments(EVERY))
        await street.prune_all()
        client = client_of(street)
        await prove_old_parents(client, late.state, naming(ids[2], ids[5]))
        assert late.state.ledger.position(ids[2]) == 3
        assert late.state.ledger.position(ids[5]) == 6
        await prove_old_parents(client, late.state, naming(bytes(32), ORIGIN))
        assert late.state.ledger.position(bytes(32)) is None
        await late.take([pay(ANN, CLEO, sequence=EVERY, parents=(ids[2], ids[5]))])
        assert late.state.ledger.balance(CLEO.public_key) == 1


async def test_forged_inclusion_proof_of_a_parent_is_refused(tmp_path: Path) -> None:
    ids = await late_street(tmp_path, tmp_path / "late")
    async with small_street(tmp_path / "node") as street, small_street(tmp_path / "late") as late:
        await street.take(payments(EVERY))
        with pytest.raises(ForgedRecordError, match="an invalid proof "):
            await prove_old_parents(client_of(street, flipped), late.state, naming(ids[2], ids[5]))
        assert late.state.ledger.position(ids[2]) is None


async def test_validator_accepts_a_payment_whose_pruned_parents_the_node_can_no_longer_prove(
    tmp_path: Path,
) -> None:
    """The node has its id in memory and accepts the payment, so a validator must too."""
    ids = await late_street(tmp_path, tmp_path / "late")
    async with small_street(tmp_path / "node") as street, small_street(tmp_path / "late") as late:
        await street.take(payments(EVERY))
        await street.pruner.prune(PruneSettings(budget_bytes=1))
        one = pay(ANN, CLEO, sequence=EVERY, parents=(ids[2], ids[5]))
        assert (await street.take([one])).verdicts == [Verdict.ACCEPTED]
        entries = list(street.state.log.entries(EVERY + 1))
        with capture_logs() as logs:
            await prove_old_parents(client_of(street), late.state, entries)
        assert [line["event"] for line in logs] == ["parents pruned"]
        assert (await late.take([one])).verdicts == [Verdict.ACCEPTED]
        assert late.state.tree.root() == street.state.tree.root()
