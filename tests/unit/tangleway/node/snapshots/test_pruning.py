"""Pruning: payloads first, then records, never what nobody has signed for, and nothing is lost."""

from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace

import pytest

from ledger_core import Records, Verdict, data, hold, release, settle, verify_receipt
from tangleway.node.audit import stored_receipt
from tangleway.node.errors import LogWriteError, PrunedError
from tangleway.node.exports import back_up
from tangleway.node.protocol import (
    PAYLOAD_SIZE_MAX,
    AskHistory,
    AskHold,
    AskInfo,
    AskLog,
    AskReceipt,
    AskTransaction,
    HoldState,
    Info,
    ReceiptPart,
    Refused,
    TransactionState,
)
from tangleway.node.settings import PruneSettings
from tangleway.node.snapshots import PrunedPrefix, SnapshotFolder
from tests.support.node.small_street import (
    ALONE,
    EVERY,
    EXPIRED_US,
    POLICY,
    Street,
    signed_by,
    small_street,
)
from tests.support.node.street import (
    ANN,
    BEN,
    START_US,
    HandClock,
    ask,
    id_of,
    pay,
    payments,
    request,
    signed,
)

pytestmark = pytest.mark.heavy


async def test_nothing_is_pruned_until_a_quorum_has_signed_a_snapshot(tmp_path: Path) -> None:
    """This holds even if the disk budget is exceeded."""
    async with small_street(tmp_path, POLICY) as street:
        await street.take(payments(EVERY))
        tight = PruneSettings(budget_bytes=1, age_s=0.001)
        assert not street.pruner.is_due(tight)
        done = await street.pruner.prune(tight)
        assert (done.first, done.limit, done.payloads_from) == (0, 0, 0)
        note = street.snapshots.latest
        assert note is not None
        street.snapshots.receive(signed_by(note, "city", "auditor"))
        assert street.pruner.is_due(tight)
        assert (await street.pruner.prune(tight)).first == EVERY + 1


async def test_records_after_the_latest_snapshot_are_kept_and_still_provable(
    tmp_path: Path,
) -> None:
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        await street.take(payments(4, first=EVERY))
        root = street.state.tree.root()
        done = await street.pruner.prune(None)
        assert (done.first, done.limit) == (11, 11)
        assert street.state.tree.root() == root
        assert street.state.tree.inclusion(14, size=15)
        assert [entry.first for entry in street.state.log.entries()] == [11]
        assert not street.pruner.is_due(PruneSettings(age_s=0.001))


async def test_pruning_by_age_deletes_only_batches_older_than_the_limit(tmp_path: Path) -> None:
    async with small_street(tmp_path) as street:
        for number in range(3):
            street.clock.now_us = START_US + number * 10_000_000
            await street.take(payments(EVERY, first=number * EVERY))
        street.clock.now_us += 1
        assert (await street.pruner.prune(PruneSettings(age_s=15.0))).first == 11
        assert (await street.pruner.prune(PruneSettings(age_s=15.0))).first == 11
        assert (await street.pruner.prune(PruneSettings(age_s=5.0))).first == 21
        assert (await street.pruner.prune(None)).first == 31


def noted(sequence: int, payload: bytes) -> Records:
    """Sign a DATA record."""
    return signed(data, ANN, sequence=sequence, digest=sha256(payload).digest())


async def test_disk_budget_prunes_payloads_before_records(tmp_path: Path) -> None:
    """Queries then report the payload as pruned, also after a restart."""
    payloads = {number: bytes([number]) * PAYLOAD_SIZE_MAX for number in range(EVERY)}
    records = [noted(number, payload) for number, payload in payloads.items()]
    async with small_street(tmp_path) as street:
        answer = street.node.receive(request(records, payloads=payloads))
        assert answer is None
        while street.node.has_records:
            await street.node.judge_batch()
            street.node.finish_batch()
        street.snapshots.store()
        question = AskTransaction(request=1, id=id_of(records[3]))
        state, frames = ask(street.node, question)
        assert isinstance(state, TransactionState)
        assert state.has_payload
        assert frames[1] == payloads[3]
        size = street.pruner.disk_bytes
        done = await street.pruner.prune(PruneSettings(budget_bytes=size - 100_000))
        assert (done.first, done.payloads_from) == (0, EVERY + 1)
        assert done.bytes_after < size - 8 * PAYLOAD_SIZE_MAX
        state, _ = ask(street.node, question)
        assert isinstance(state, TransactionState)
        assert (state.position, state.has_payload, state.payload_pruned) == (4, False, True)
    async with small_street(tmp_path) as street:
        state, _ = ask(street.node, question)
        assert isinstance(state, TransactionState)
        assert state.payload_pruned


async def store_payloads(street: Street, count: int) -> list[Records]:
    """Store payloads of the largest size, and return their records."""
    payloads = {number: bytes([number]) * PAYLOAD_SIZE_MAX for number in range(count)}
    records = [noted(number, payload) for number, payload in payloads.items()]
    assert street.node.receive(request(records, payloads=payloads)) is None
    while street.node.has_records:
        await street.node.judge_batch()
        street.node.finish_batch()
    return records


@pytest.mark.parametrize(("total", "kept"), [(10**9, 10**8), (10**12, 5 * 10**8)])
async def test_disk_is_nearly_full_below_the_smaller_of_10_percent_and_500_mb_free(
    tmp_path, monkeypatch, total, kept
) -> None:
    async with small_street(tmp_path, POLICY) as street:
        usage = SimpleNamespace(total=total, free=kept)
        monkeypatch.setattr("shutil.disk_usage", lambda _: usage)
        assert not street.pruner.is_disk_nearly_full()
        usage.free -= 1
        assert street.pruner.is_disk_nearly_full()


async def test_oldest_payloads_are_pruned_to_meet_the_budget_without_a_snapshot(
    tmp_path: Path,
) -> None:
    """A restarted node still reports them as pruned."""
    async with small_street(tmp_path, POLICY) as street:
        records = await store_payloads(street, 8)
        wanted = PruneSettings(budget_bytes=street.pruner.disk_bytes - 1)
        assert street.pruner.spare_bytes(wanted) < 0
        assert street.pruner.is_due(wanted)
        done = await street.pruner.prune(wanted)
        assert (done.first, done.limit, done.payloads_from) == (0, 0, 5)
        assert street.pruner.spare_bytes(wanted) > 0
        assert not street.pruner.is_due(wanted)

    async with small_street(tmp_path, POLICY) as street:
        states = [
            ask(street.node, AskTransaction(request=1, id=id_of(each)))[0] for each in records
        ]
        found = [(state.has_payload, state.payload_pruned) for state in states]
        assert found == [(False, True)] * 4 + [(True, False)] * 4


async def test_payloads_over_the_age_limit_are_pruned_without_a_snapshot(tmp_path: Path) -> None:
    wanted = PruneSettings(age_s=5.0)
    async with small_street(tmp_path, POLICY) as street:
        await store_payloads(street, 2)
        assert not street.pruner.is_due(wanted)
        street.clock.now_us += 6_000_000
        assert street.pruner.is_due(wanted)
        await street.pruner.prune(wanted)
        assert (street.state.log.first, street.state.log.oldest_payload()) == (0, None)


async def with_holds(street: Street) -> tuple[bytes, bytes]:
    """Open two holds and close one of them before the snapshot; return their ids."""
    holds = [
        signed(hold, ANN, target=BEN.public_key, amount=7, sequence=number) for number in range(2)
    ]
    await street.take([*holds, *payments(1, first=2)])
    closing = signed(release, BEN, hold_id=id_of(holds[0]))
    await street.take([closing])
    await street.take(payments(EVERY, first=3))
    return id_of(holds[0]), id_of(holds[1])


@pytest.mark.parametrize("restarted", [False, True])
async def test_open_hold_survives_pruning_and_can_still_be_settled(
    tmp_path: Path, restarted: bool
) -> None:
    """Its receipt includes the HOLD record."""
    async with small_street(tmp_path) as street:
        closed, opened = await with_holds(street)
        await street.prune_all()
        assert street.state.log.first == 15
        if not restarted:
            await settled(street, closed, opened)
    if restarted:
        async with small_street(tmp_path) as street:
            assert street.state.log.first == 15
            await settled(street, closed, opened)


async def settled(street: Street, closed: bytes, opened: bytes) -> None:
    """Look both holds up, settle the open one, and take its receipt."""
    status, frames = ask(street.node, AskHold(request=1, id=opened))
    assert isinstance(status, HoldState)
    assert (status.position, status.is_open, len(frames[0])) == (2, True, 256)
    gone, _ = ask(street.node, AskHold(request=1, id=closed))
    assert isinstance(gone, HoldState)
    assert gone.position == -1
    paid = signed(settle, ANN, hold_id=opened, amount=5, number=1)
    [position] = (await street.take([paid])).positions
    assert position == 15
    street.node.evidence.sign_if_due()
    found, parts = ask(street.node, AskReceipt(request=1, id=id_of(paid)))
    assert isinstance(found, ReceiptPart)
    assert (found.position, parts[1]) == (15, frames[0])
    status, _ = ask(street.node, AskHold(request=1, id=opened))
    assert isinstance(status, HoldState)
    assert (status.is_open, status.closed_by) == (False, id_of(paid))
    first_sequence = street.state.ledger.next_sequence(ANN.public_key)
    await street.take(payments(EVERY, first=first_sequence))
    await street.prune_all()
    assert [kept.position for kept in street.state.lookups.kept] == [0]


async def test_resubmitted_pruned_payment_is_reported_as_already_accepted(tmp_path: Path) -> None:
    """A client that lost the reply must not conclude that nothing was paid."""
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        assert (await street.pruner.prune(None)).first == 11
    async with small_street(tmp_path) as street:
        again = await street.take(payments(4))
        assert (again.verdicts, again.positions) == ([Verdict.ALREADY_ACCEPTED] * 4, [1, 2, 3, 4])


async def test_voucher_whose_parents_were_pruned_is_accepted_after_a_restart(
    tmp_path: Path,
) -> None:
    clock = HandClock()
    held = signed(hold, ANN, target=BEN.public_key, amount=50, valid_for=86_400)
    paid = payments(3 * EVERY, first=1)
    voucher = signed(
        settle,
        ANN,
        hold_id=id_of(held),
        amount=40,
        number=1,
        parents=(id_of(paid[0]), id_of(paid[1])),
        valid_for=86_400,
    )
    async with small_street(tmp_path, clock=clock) as street:
        await street.take([held, *paid[:EVERY]])
        for start in (EVERY, 2 * EVERY):
            await street.take(paid[start : start + EVERY])
            await street.prune_all()
        assert street.state.log.first == 3 * EVERY + 2
        root = street.state.tree.root_at(EVERY)
    async with small_street(tmp_path, clock=clock, window=2) as street:
        assert street.state.tree.root_at(EVERY) == root, "such a parent can be proved"
        assert (await street.take([voucher])).verdicts == [Verdict.ACCEPTED]


async def test_node_restored_from_a_backup_accepts_a_payment_with_pruned_parents(
    tmp_path: Path,
) -> None:
    data, place = tmp_path / "data", tmp_path / "backup"
    async with small_street(data) as street:
        await street.take(payments(EVERY))
        await street.prune_all()
    await back_up(data, place, progress=lambda *_: None)
    async with small_street(place) as street:
        early = payments(2)
        late = pay(ANN, BEN, sequence=EVERY, parents=(id_of(early[0]), id_of(early[1])))
        assert (await street.take([late])).verdicts == [Verdict.ACCEPTED]


async def test_ids_of_pruned_records_are_remembered_until_the_holds_open_back_then_are_closed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tangleway.node.snapshots.pruning.LATEST_IDS_KEPT", 0)
    monkeypatch.setattr("tangleway.node.log.pruned_ids.PART_MAX", EVERY)
    held = signed(hold, ANN, target=BEN.public_key, amount=50, valid_for=86_400)
    async with small_street(tmp_path) as street:
        pruned = street.state.pruned
        assert pruned is not None

        async def known_from(records: list[Records]) -> int:
            await street.take(records)
            await street.prune_all()
            street.clock.now_us += 1_000_000
            return pruned.base.size

        assert await known_from([held, *payments(EVERY - 1, first=1)]) == 0
        assert await known_from(payments(EVERY, first=EVERY)) == 0
        given_back = signed(release, BEN, hold_id=id_of(held))
        assert await known_from([given_back, *payments(EVERY, first=2 * EVERY)]) >= 2 * EVERY
        files = list((tmp_path / "snapshots").glob("*.ids"))
        assert len(files) == len(pruned.parts)


async def test_pruned_ids_are_dropped_when_the_disk_budget_is_exceeded(tmp_path: Path) -> None:
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        await street.pruner.prune(PruneSettings(budget_bytes=1))
        assert street.state.pruned is not None
        assert (street.state.log.first, street.state.pruned.count) == (EVERY + 1, 0)


async def test_queries_for_pruned_records_are_refused_with_the_first_kept_position(
    tmp_path: Path,
) -> None:
    """A recent id that is not found is reported as unknown, not as pruned."""
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        await street.take(payments(2, first=EVERY))
        await street.prune_all()
        early = id_of(payments(4)[3])
        for question in (
            AskTransaction(request=1, id=early),
            AskTransaction(request=1, id=early, issued_at_us=START_US),
            AskReceipt(request=1, id=early),
            AskReceipt(request=1, id=bytes(32)),
            AskLog(request=1, first=3),
            AskHistory(request=1, public_key=ANN.public_key),
        ):
            refused, _ = ask(street.node, question)
            assert isinstance(refused, Refused)
            assert (refused.name, refused.first) == ("PRUNED", 11)
        young = AskTransaction(request=1, id=bytes(32), issued_at_us=START_US + 61_000_000)
        state, _ = ask(street.node, young)
        assert isinstance(state, TransactionState)
        assert state.position == -1
        info, _ = ask(street.node, AskInfo(request=1))
        assert isinstance(info, Info)
        assert info.first == 11


async def test_pruning_interrupted_by_a_crash_is_completed_at_the_next_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        await street.take(payments(3, first=EVERY))

        async def killed(first: int) -> int:
            raise LogWriteError("killed")

        monkeypatch.setattr(street.state.log, "prune", killed)
        with pytest.raises(LogWriteError, match="killed"):
            await street.pruner.prune(None)
        assert street.state.log.first == 0
    async with small_street(tmp_path) as street:
        assert street.state.log.first == 11
        assert street.state.ledger.size == 14
        assert (await street.take(payments(1, first=13))).positions == [14]


async def test_pruned_directory_gives_receipts_for_kept_records_and_an_error_for_others(
    tmp_path: Path,
) -> None:
    """No node is needed, and the receipt includes a HOLD from before the pruning."""
    async with small_street(tmp_path) as street:
        _, opened = await with_holds(street)
        await street.pruner.prune(None)
        paid = signed(settle, ANN, hold_id=opened, amount=5, number=1)
        await street.take([paid])
        street.node.evidence.sign_if_due()
    receipt = stored_receipt(tmp_path, id_of(paid))
    assert verify_receipt(receipt.encode(), ALONE).position == 15
    assert len(receipt.hold) == 256
    with pytest.raises(PrunedError, match="before position 15"):
        stored_receipt(tmp_path, opened)


async def test_expired_pruned_payments_are_forgotten_without_a_new_snapshot(tmp_path: Path) -> None:
    """A payment is remembered only for as long as it can be resubmitted."""
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        await street.pruner.prune(None)
        wanted = PruneSettings(budget_bytes=1)
        remembered = len(street.state.lookups.kept)
        assert remembered > 1
        assert not street.pruner.is_due(wanted)
        street.clock.now_us += EXPIRED_US
        assert street.pruner.is_due(wanted)
        await street.pruner.prune(wanted)
        assert len(street.state.lookups.kept) == 1, "the genesis stays"
        assert not street.pruner.is_due(wanted)


async def test_resubmitting_the_oldest_remembered_pruned_record_returns_its_original_position(
    tmp_path: Path,
) -> None:
    """Its id is the oldest in memory, and is evicted when the batch is written."""
    async with small_street(tmp_path, window=EVERY) as street:
        old = payments(EVERY)
        await street.take(old)
        await street.prune_all()
        reply = await street.take([old[0], *payments(5, first=EVERY)])
        assert reply.verdicts == [Verdict.ALREADY_ACCEPTED, *[Verdict.ACCEPTED] * 5]
        assert reply.positions == [1, *range(EVERY + 1, EVERY + 6)]


async def test_many_open_holds_are_not_rewritten_at_every_pruning_step(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A hold is almost free and may last for a century, so it must not slow a node down."""
    monkeypatch.setattr("tangleway.node.snapshots.pruning.STEP_RECORDS", 2)
    written = 0

    def save(folder: SnapshotFolder, beginning: PrunedPrefix) -> None:
        nonlocal written
        written += len(beginning.kept)
        save_whole(folder, beginning)

    save_whole = SnapshotFolder.save_beginning
    monkeypatch.setattr(SnapshotFolder, "save_beginning", save)
    holds = [
        signed(hold, ANN, target=BEN.public_key, amount=1, sequence=n, valid_for=(1 << 32) - 1)
        for n in range(100)
    ]
    async with small_street(tmp_path) as street:
        for one in [*holds, *payments(100, first=100)]:
            await street.take([one])
        await street.prune_all()
        assert street.state.log.first > 190
        assert len(street.state.lookups.kept) == 101
        assert written < 5 * 200
        street.clock.now_us += EXPIRED_US
        assert not street.pruner.is_due(PruneSettings(age_s=1e9))
    async with small_street(tmp_path) as street:
        assert len(street.state.lookups.kept) == 101
