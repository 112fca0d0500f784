"""Opening a ledger: served is only what is whole and sound, with a snapshot or without."""

import asyncio
import shutil
import sqlite3
from contextlib import closing
from hashlib import sha256
from pathlib import Path

import pytest

from ledger_core import (
    Note,
    SnapshotHead,
    Verdict,
    genesis,
    parse_records,
    record_ids,
    sign_snapshot,
)
from tangleway.node.errors import (
    GenesisFileError,
    LedgerMismatchError,
    LogDamagedError,
    SnapshotDamagedError,
)
from tangleway.node.index import RUN_RECORDS
from tangleway.node.log import LocalLog, LogEntry
from tangleway.node.store import opening
from tangleway.node.store.data_directory import DataDirectory
from tangleway.node.store.opening import OpenedLedger, open_state
from tangleway.node.store.stores import open_stores
from tests.support.node.small_street import EVERY, small_street, snapshots_of
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    GENESIS,
    NETWORK,
    NETWORK_PAIR,
    ORIGIN,
    START_US,
    HandClock,
    id_of,
    joined,
    opened,
    pay,
    payments,
    running,
    submit,
)

pytestmark = pytest.mark.heavy


async def test_empty_directory_starts_with_the_genesis_at_position_0(tmp_path: Path) -> None:
    async with opened(tmp_path, HandClock()) as state:
        assert (state.ledger.size, state.log.size, state.at_us) == (1, 1, START_US)
        assert state.lookups.position(ORIGIN) == 0
        first = state.lookups.stored(0)
        assert first is not None
        assert (first.record, first.at_us) == (GENESIS.tobytes(), START_US)


async def test_future_genesis_does_not_move_ledger_time_past_the_node_clock(tmp_path: Path) -> None:
    async with opened(tmp_path, HandClock(START_US - 5)) as state:
        assert state.at_us == START_US - 5


async def test_balances_positions_tips_and_time_survive_a_restart(tmp_path: Path) -> None:
    clock = HandClock(START_US + 10)
    async with running(tmp_path, clock=clock) as node:
        await submit(node, payments(3))
    async with opened(tmp_path, HandClock()) as state:
        assert state.ledger.balance(BEN.public_key) == 3
        assert [state.lookups.position(id_of(one)) for one in payments(3)] == [1, 2, 3]
        assert (len(state.tips), state.at_us) == (3, START_US + 10)


async def test_opening_with_a_different_genesis_fails_and_leaves_the_ledger_intact(
    tmp_path: Path,
) -> None:
    async with opened(tmp_path, HandClock()):
        pass
    other = genesis(
        NETWORK_PAIR, network=NETWORK, target=BEN.public_key, amount=1, issued_at=START_US
    )
    with (
        DataDirectory(tmp_path) as directory,
        open_stores(directory, None) as stores,
        pytest.raises(GenesisFileError, match="different genesis transactions"),
    ):
        await open_state(stores, other, window=9, clock=HandClock())
    async with opened(tmp_path, HandClock()) as state:
        assert state.ledger.genesis_id == ORIGIN


async def test_corrupted_log_fails_to_open_and_reports_the_position(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        for number in range(3):
            await submit(node, payments(1, first=number))
    with closing(sqlite3.connect(tmp_path / "log.sqlite")) as file, file:
        file.execute("UPDATE batch SET records = CAST(records || x'00' AS BLOB) WHERE first = 2")
    with pytest.raises(LogDamagedError, match="position 2"):
        async with opened(tmp_path, HandClock()):
            pass


async def test_intact_log_with_an_invalid_transaction_fails_to_open(tmp_path: Path) -> None:
    async with opened(tmp_path, HandClock()):
        pass
    with closing(LocalLog(tmp_path / "log.sqlite")) as log:
        records = joined([pay(ANN, BEN, sequence=5)]).tobytes()
        await log.append(LogEntry(first=1, at_us=START_US, records=records))
    with pytest.raises(LedgerMismatchError, match="position 1"):
        async with opened(tmp_path, HandClock()):
            pass


@pytest.fixture(scope="module")
def two_ledgers(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Give the directories of two ledgers, large enough for a run of the index each."""
    folder = tmp_path_factory.mktemp("ledgers")
    for name, amount in (("mine", 1), ("other", 2)):
        asyncio.run(filled(folder / name, amount=amount))
    return folder


async def filled(path: Path, *, amount: int) -> None:
    """Fill a ledger with more payments than a run of the index takes, and index them."""
    async with opened(path, HandClock()) as state:
        for start in range(0, COUNT, 4_096):
            numbers = range(start, min(start + 4_096, COUNT))
            part = joined([pay(ANN, BEN, amount=amount, sequence=number) for number in numbers])
            entry = LogEntry(first=1 + start, at_us=START_US, records=part.tobytes())
            await state.log.append(entry)
            state.lookups.add(part, record_ids(part), first=entry.first, at_us=START_US)
        state.index.fill()
        assert state.index.covered == RUN_RECORDS


COUNT = RUN_RECORDS + 10
"""More payments than a run of the index takes."""


@pytest.mark.parametrize("damage", ["none", "foreign", "longer", "removed", "another log's"])
async def test_damaged_missing_or_foreign_index_is_rebuilt(
    tmp_path: Path, two_ledgers: Path, damage: str
) -> None:
    shutil.copytree(two_ledgers / "mine", tmp_path / "mine")
    index = tmp_path / "mine" / "index.sqlite"
    match damage:
        case "foreign":
            index.write_bytes(b"my holiday" * 1_000)
        case "longer":
            with closing(sqlite3.connect(index)) as file, file:
                file.execute("UPDATE index_page SET level = 1")
        case "removed":
            index.unlink()
        case "another log's":
            index.write_bytes((two_ledgers / "other" / "index.sqlite").read_bytes())
    async with opened(tmp_path / "mine", HandClock()) as state:
        for position in (1, RUN_RECORDS - 1, COUNT):
            record = pay(ANN, BEN, sequence=position - 1)
            assert state.lookups.position(id_of(record)) == position


async def fill(path: Path, *, batches: int = 3, prune: bool = False) -> list[bytes]:
    """Let Ann pay Ben in batches of ten, then five more; return root and ids."""
    clock = HandClock(START_US + 5)
    async with small_street(path, clock=clock) as street:
        for number in range(batches):
            clock.now_us += 1
            await street.take(payments(EVERY, first=number * EVERY))
        await street.take(payments(5, first=batches * EVERY))
        if prune:
            await street.pruner.prune(None)
        return [street.state.tree.root(), *(id_of(one) for one in payments(batches * EVERY + 5))]


def check(state: OpenedLedger, found: list[bytes], *, first: int = 0) -> None:
    """Compare an opened ledger with what was paid."""
    root, *ids = found
    assert (state.ledger.size, state.log.size) == (1 + len(ids), 1 + len(ids))
    assert state.tree.root() == root
    assert state.ledger.balance(BEN.public_key) == len(ids)
    assert state.ledger.next_sequence(ANN.public_key) == len(ids)
    assert state.ledger.position(ORIGIN) == 0
    for position in range(max(first, 1), 1 + len(ids)):
        assert state.ledger.position(ids[position - 1]) == position
        assert state.lookups.position(ids[position - 1]) == position
        stored = state.lookups.stored(position)
        assert stored is not None
        assert record_ids_of(stored.record) == ids[position - 1]
        assert state.tree.inclusion(position, size=state.tree.size)
    assert state.at_us == START_US + 5 + (len(ids) - 5) // EVERY


def record_ids_of(record: bytes) -> bytes:
    """Return the id of a stored record."""
    return record_ids(parse_records(record)).tobytes()


@pytest.fixture
def replayed(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Note with which snapshots ledgers begin."""
    begun: list[int] = []
    original = opening.restored_tree

    def noting(log: object, snapshot: object, *args: object, **named: object) -> object:
        begun.append(snapshot.size)  # type: ignore[attr-defined]
        return original(log, snapshot, *args, **named)  # type: ignore[arg-type]

    monkeypatch.setattr(opening, "restored_tree", noting)
    return begun


@pytest.mark.parametrize("prune", [False, True])
async def test_restart_resumes_from_the_latest_snapshot(
    tmp_path: Path, replayed: list[int], prune: bool
) -> None:
    """Accounts, positions, tree, index and time are restored, pruned or not."""
    found = await fill(tmp_path, prune=prune)
    async with small_street(tmp_path) as street:
        first = 31 if prune else 0
        assert street.state.log.first == first
        check(street.state, found, first=first)
        assert replayed == [31]
        reply = await street.take(payments(4, first=35))
        assert reply.positions == [36, 37, 38, 39]
        [repeated] = (await street.take(payments(1, first=33))).positions
        assert repeated == 34


@pytest.mark.parametrize("ending", ["snapshot", "note", "tiles"])
async def test_damaged_snapshot_falls_back_to_an_older_one(
    tmp_path: Path, replayed: list[int], ending: str
) -> None:
    """If only the tree's hashes are damaged, they are rebuilt from the log."""
    found = await fill(tmp_path)
    path = tmp_path / "snapshots" / f"31.{ending}"
    path.write_bytes(b"damaged" + path.read_bytes()[7:])
    async with small_street(tmp_path) as street:
        check(street.state, found)
    assert replayed == [31 if ending == "tiles" else 21]


@pytest.mark.parametrize("prune", [False, True])
async def test_snapshots_of_an_abandoned_history_are_ignored_after_a_restore(
    tmp_path: Path, prune: bool
) -> None:
    """The log was restored from a backup and has diverged since."""
    data = tmp_path / "data"
    await fill(data, batches=1)
    backup = shutil.copytree(data, tmp_path / "backup")
    await more(data, count=25, amount=2, prune=prune)
    lost = shutil.copytree(data / "snapshots", tmp_path / "lost")
    for path in data.glob("log.sqlite*"):
        path.unlink()
    for path in backup.glob("log.sqlite*"):
        shutil.copy(path, data)

    await more(data, count=25, amount=3)
    shutil.copytree(lost, data / "snapshots", dirs_exist_ok=True)  # Another node had gone on.
    async with small_street(data) as street:
        assert street.state.log.first == 0
        assert street.state.ledger.balance(BEN.public_key) == 15 + 25 * 3


async def more(path: Path, *, count: int, amount: int, prune: bool = False) -> None:
    """Let Ann pay Ben more often, five times at once."""
    async with small_street(path) as street:
        first = street.state.ledger.next_sequence(ANN.public_key)
        for start in range(first, first + count, 5):
            some = [pay(ANN, BEN, amount=amount, sequence=start + index) for index in range(5)]
            assert len((await street.take(some)).positions) == 5
        if prune:
            await street.prune_all()


async def test_without_snapshots_the_log_is_replayed_and_a_new_snapshot_is_taken(
    tmp_path: Path, replayed: list[int]
) -> None:
    found = await fill(tmp_path)
    shutil.rmtree(tmp_path / "snapshots")
    async with small_street(tmp_path) as street:
        check(street.state, found)
        assert street.snapshots.has_unsaved
        street.snapshots.store()
        assert street.snapshots.sizes == [31]
    assert replayed == []


async def test_pruned_log_without_a_valid_snapshot_fails_to_open(tmp_path: Path) -> None:
    await fill(tmp_path, prune=True)
    for path in (tmp_path / "snapshots").glob("*.snapshot"):
        path.write_bytes(path.read_bytes()[:-1])
    with pytest.raises(SnapshotDamagedError, match="before position 31 were pruned"):
        async with small_street(tmp_path):
            pass
    with pytest.raises(SnapshotDamagedError, match="open the log with its snapshots"):
        await without_snapshots(tmp_path)


async def without_snapshots(path: Path) -> None:
    """Open the ledger as somebody who knows nothing of snapshots."""
    with DataDirectory(path) as directory, open_stores(directory, None) as stores:
        await open_state(stores, GENESIS, window=9, clock=HandClock())


async def test_lost_index_of_a_pruned_log_is_rebuilt(tmp_path: Path) -> None:
    found = await fill(tmp_path, prune=True)
    for path in tmp_path.glob("index.sqlite*"):
        path.unlink()
    async with small_street(tmp_path) as street:
        check(street.state, found, first=31)


async def test_snapshot_signed_with_an_untrusted_key_is_ignored(
    tmp_path: Path, replayed: list[int]
) -> None:
    """Write access to the files must not be enough to forge balances."""
    found = await fill(tmp_path)
    snapshots = snapshots_of(tmp_path)
    content = bytearray(snapshots.folder.content(31))
    content[-8] ^= 1  # the last account's next number
    head = SnapshotHead.parse(snapshots.folder.note(31).text)
    forged = SnapshotHead(head.origin, head.size, head.root, sha256(content).digest())
    line = sign_snapshot(CLEO, head.origin, forged)
    note = Note(forged.text(), (line,))
    snapshots.folder.save(31, [bytes(content)], tiles=snapshots.folder.tiles(31), note=note)
    async with small_street(tmp_path) as street:
        check(street.state, found)
    assert replayed == [21]


async def test_snapshots_of_another_ledger_are_refused(tmp_path: Path) -> None:
    await fill(tmp_path, prune=True)
    other = genesis(
        NETWORK_PAIR, network=NETWORK, target=BEN.public_key, amount=9, issued_at=START_US
    )
    with (
        DataDirectory(tmp_path) as directory,
        open_stores(directory, None) as stores,
        pytest.raises(GenesisFileError, match="belong to different ledgers"),
    ):
        await open_state(
            stores, other, window=9, clock=HandClock(), snapshots=snapshots_of(tmp_path)
        )


async def test_log_that_refers_to_pruned_parents_replays_after_a_restart(tmp_path: Path) -> None:
    """New transactions may refer to those parents too."""
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        early = id_of(payments(2)[1])
        one = pay(ANN, BEN, sequence=EVERY, parents=(ORIGIN, early))
        assert (await street.take([one])).positions == [11]
        await street.prune_all()
        assert street.state.log.first == 11
    async with small_street(tmp_path) as street:
        assert street.state.ledger.size == 12
        late = pay(ANN, BEN, sequence=EVERY + 1, parents=(ORIGIN, early))
        assert (await street.take([late])).verdicts == [Verdict.ACCEPTED]
