"""The import: a data directory from an export, judged anew, whole or not at all."""

import json
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from ledger_core import KeyPair, NoteSignatureError, Policy, genesis, log_key, parse_records
from tangleway.node.audit import audit
from tangleway.node.cosigning import CheckpointRole
from tangleway.node.errors import (
    CheckpointMismatchError,
    DataInUseError,
    DivergedError,
    ExportDamagedError,
    ExportError,
    GenesisFileError,
)
from tangleway.node.exports.exporting import Range, export_lines, export_records, export_tiles
from tangleway.node.exports.importing import Import, ImportSource, import_ledger, open_source
from tangleway.node.store import DataDirectory
from tests.support.node.damaged_files import content
from tests.support.node.stored_town import POLICY, put_down, town_with_history
from tests.support.node.street import ANN, GENESIS, NETWORK, NETWORK_PAIR, START_US

pytestmark = pytest.mark.heavy

SILENT: Callable[..., None] = lambda *_last_reported: None  # noqa: E731 (a name for what hears nothing)


@pytest.fixture
def stored(tmp_path: Path) -> Path:
    """Give a stored ledger."""
    return put_down(town_with_history(2), tmp_path / "stored")


@pytest.fixture
def records(stored: Path, tmp_path: Path) -> Path:
    """Give an export of it."""
    path = tmp_path / "ledger.bin"
    export_records(stored, path, Range(), progress=SILENT)
    return path


async def taken_in(source: Path, data: Path, *, policy: Policy | None = POLICY) -> Import:
    """Take an export in."""
    return await import_ledger(open_source(source), data, genesis=GENESIS, policy=policy)


async def test_binary_export_is_imported_with_times_payloads_and_checkpoints(
    stored: Path, records: Path, tmp_path: Path
) -> None:
    found = await taken_in(records, tmp_path / "new")
    assert (found.size, found.payloads) == (31, 2)
    assert any("signed by tangleway/street, city, toll" in one.text for one in found.findings)
    assert content(tmp_path / "new") == content(stored)
    assert audit(tmp_path / "new", policy=POLICY).ok
    assert not (tmp_path / "new.part").exists()
    with DataDirectory(tmp_path / "new") as directory:
        assert directory.is_copy, "whoever has signed more knows better"


async def test_json_lines_import_restores_everything_except_checkpoints(
    stored: Path, tmp_path: Path
) -> None:
    path = tmp_path / "ledger.jsonl"
    export_lines(stored, path, Range(), progress=SILENT)
    await taken_in(path, tmp_path / "new")
    assert replace(content(stored), notes={}) == content(tmp_path / "new")
    assert audit(tmp_path / "new").ok


async def test_tile_import_restores_transactions_and_checkpoint_but_no_payloads(
    stored: Path, tmp_path: Path
) -> None:
    """Times are assumed, because they were not published."""
    export_tiles(stored, tmp_path / "tiles", progress=SILENT)
    found = await taken_in(tmp_path / "tiles", tmp_path / "new")
    assert (found.size, found.payloads) == (31, 0)
    old, new = content(stored), content(tmp_path / "new")
    assert b"".join(e.records for e in new.entries) == b"".join(e.records for e in old.entries)
    assert new.notes == {
        CheckpointRole.SIGNED: old.notes[CheckpointRole.FINAL],
        CheckpointRole.FINAL: old.notes[CheckpointRole.FINAL],
    }
    result = audit(tmp_path / "new", policy=POLICY)
    assert result.ok
    assert any("payloads: 4 are not stored here" in one.text for one in result.findings)


@pytest.mark.parametrize("name", ["log.sqlite", "something"])
async def test_import_into_a_non_empty_directory_is_refused(
    records: Path, tmp_path: Path, name: str
) -> None:
    data = tmp_path / "new"
    data.mkdir()
    (data / name).write_bytes(b"mine")
    with pytest.raises(ExportError, match="exists and is not empty"):
        await taken_in(records, data)
    assert [(path.name, path.read_bytes()) for path in data.iterdir()] == [(name, b"mine")]
    with pytest.raises(ExportError, match="exists and is not empty"):
        await taken_in(records, data / name)


async def test_import_into_an_existing_empty_directory_works(records: Path, tmp_path: Path) -> None:
    (tmp_path / "new").mkdir()
    await taken_in(records, tmp_path / "new")
    assert audit(tmp_path / "new").ok


def altered(source: ImportSource, *, place: int, byte: int) -> ImportSource:
    """Flip a bit of a record on its way."""
    found = []
    for entry in source.entries:
        records = bytearray(entry.records)
        if entry.first <= place < entry.first + entry.count:
            records[(place - entry.first) * 256 + byte] ^= 1
        found.append(replace(entry, records=bytes(records)))
    return replace(source, entries=iter(found))


@pytest.mark.parametrize("byte", [8, 72, 104, 136, 144, 200])
async def test_altered_transaction_fails_the_import_and_leaves_no_files(
    records: Path, tmp_path: Path, byte: int
) -> None:
    source = altered(open_source(records), place=9, byte=byte)
    with pytest.raises(DivergedError, match="The transaction at position 9 breaks the rules"):
        await import_ledger(source, tmp_path / "new", genesis=GENESIS)
    assert sorted(path.name for path in tmp_path.glob("new*")) == []


async def test_altered_payload_fails_the_import(records: Path, tmp_path: Path) -> None:
    source = open_source(records)
    entries = [
        replace(entry, payloads=tuple((place, b"x") for place, _ in entry.payloads))
        for entry in source.entries
    ]
    with pytest.raises(DivergedError, match="payload at position 6"):
        await import_ledger(
            replace(source, entries=iter(entries)), tmp_path / "new", genesis=GENESIS
        )
    assert not (tmp_path / "new").exists()


async def test_missing_batches_fail_the_import(records: Path, tmp_path: Path) -> None:
    source = open_source(records)
    entries = list(source.entries)
    del entries[2]
    with pytest.raises(ExportDamagedError, match="from position 6 to 6 are missing"):
        await import_ledger(
            replace(source, entries=iter(entries)), tmp_path / "new", genesis=GENESIS
        )
    with pytest.raises(ExportDamagedError, match="no transaction"):
        await import_ledger(replace(source, entries=iter([])), tmp_path / "new", genesis=GENESIS)


async def test_another_networks_export_is_refused(records: Path, tmp_path: Path) -> None:
    """The genesis is what the importer says, not the export."""
    other = genesis(
        NETWORK_PAIR, network=NETWORK, target=ANN.public_key, amount=9, issued_at=START_US
    )
    with pytest.raises(GenesisFileError, match="different genesis transactions"):
        await import_ledger(open_source(records), tmp_path / "new", genesis=other)


async def test_checkpoints_not_signed_by_the_policys_keys_fail_the_import(
    records: Path, tmp_path: Path
) -> None:
    policy = Policy(log_key("street", KeyPair.from_seed(bytes([66]) * 32).public_key))
    with pytest.raises(NoteSignatureError):
        await taken_in(records, tmp_path / "new", policy=policy)
    assert list(tmp_path.glob("new*")) == []
    found = await taken_in(records, tmp_path / "new", policy=None)
    assert [one.is_checked for one in found.findings] == [False, False]


async def test_export_shorter_than_its_checkpoint_fails_the_import(
    records: Path, tmp_path: Path
) -> None:
    source = open_source(records)
    source = replace(source, entries=iter(list(source.entries)[:-1]))
    with pytest.raises(CheckpointMismatchError, match="the log ends at 30"):
        await import_ledger(source, tmp_path / "new", genesis=GENESIS)
    assert list(tmp_path.glob("new*")) == []


async def test_leftovers_of_a_killed_import_are_replaced_by_the_next(
    records: Path, tmp_path: Path
) -> None:
    part = tmp_path / "new.part"
    part.mkdir()
    for name in ("log.sqlite", "log.sqlite-wal", "checkpoints.sqlite", "lock"):
        (part / name).write_bytes(b"half")
    await taken_in(records, tmp_path / "new")
    assert not part.exists()
    assert audit(tmp_path / "new").ok


async def test_concurrent_import_into_the_same_directory_is_refused(
    records: Path, tmp_path: Path
) -> None:
    with DataDirectory(tmp_path / "new.part"), pytest.raises(DataInUseError):
        await taken_in(records, tmp_path / "new")
    assert not (tmp_path / "new").exists()


def test_export_that_does_not_start_at_the_genesis_cannot_be_imported(
    stored: Path, tmp_path: Path
) -> None:
    """Every balance depends on the earlier transactions."""
    export_records(stored, tmp_path / "part", Range(first=5), progress=SILENT)
    with pytest.raises(ExportError, match="starts at position 5"):
        open_source(tmp_path / "part")


@pytest.mark.parametrize("what", ["missing", "folder", "file"])
def test_path_that_is_not_an_export_is_refused(tmp_path: Path, what: str) -> None:
    path = tmp_path / what
    if what == "folder":
        path.mkdir()
    elif what == "file":
        path.write_bytes(b"hello")
    with pytest.raises(ExportError, match=f"{what}"):
        open_source(path)


def test_manifest_count_matches_the_exported_transactions(records: Path) -> None:
    manifest = json.loads(Path(f"{records}.json").read_text())
    assert manifest["count"] == len(parse_records(records.read_bytes())) == 31
    assert open_source(records).count == 31
