"""Records as one binary file, with times and payloads beside it."""

import json
from collections.abc import Callable, Iterator
from hashlib import sha256
from pathlib import Path

import numpy as np
import pytest

from ledger_core import RECORD
from tangleway.node.cosigning import CheckpointRole
from tangleway.node.errors import ExportDamagedError, ExportError
from tangleway.node.exports.records import BATCH_ROW, RecordExport, write_records
from tangleway.node.log import LogEntry
from tests.support.node.stored_town import NAMES, PAYLOAD, Town, town_with_history

pytestmark = pytest.mark.heavy


def exported(town: Town, path: Path) -> Path:
    """Write a town's ledger."""
    notes = {CheckpointRole.SIGNED: town.note(), CheckpointRole.FINAL: town.note(*NAMES)}
    assert list(write_records(path, iter(town.entries), notes=notes))[-1] == town.size
    return path


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """Give an export."""
    return exported(town_with_history(), tmp_path / "out" / "ledger.bin")


def test_binary_export_round_trips_with_batches_payloads_and_checkpoints(file: Path) -> None:
    town, export = town_with_history(), RecordExport(file)
    assert list(export.entries()) == town.entries
    assert export.notes() == {
        CheckpointRole.SIGNED: town.note(),
        CheckpointRole.FINAL: town.note(*NAMES),
    }
    assert (export.manifest.first, export.manifest.count) == (0, 16)


def test_export_files_have_the_documented_layout(file: Path) -> None:
    """NumPy reads them as they are; the manifest is plain JSON."""
    records = np.fromfile(file, RECORD)
    assert records["kind"].tolist()[:8] == [0, 1, 1, 1, 1, 1, 2, 2]
    batches = np.fromfile(f"{file}.batches", BATCH_ROW)
    assert batches["first"].tolist() == [entry.first for entry in town_with_history().entries]
    payloads = Path(f"{file}.payloads").read_bytes()
    assert payloads[:12] == (6).to_bytes(8, "little") + len(PAYLOAD).to_bytes(4, "little")
    manifest = json.loads(Path(f"{file}.json").read_text())
    assert manifest["schema"] == "tangleway.export/1"
    assert manifest["records"]["bytes"] == file.stat().st_size == 16 * 256
    assert sorted(path.name for path in file.parent.iterdir()) == [
        "ledger.bin",
        "ledger.bin.batches",
        "ledger.bin.json",
        "ledger.bin.payloads",
    ]


def test_partial_export_records_its_first_position(tmp_path: Path) -> None:
    entries = town_with_history().entries[3:6]
    path = tmp_path / "part"
    list(write_records(path, iter(entries), notes={}))
    export = RecordExport(path)
    assert (export.manifest.first, export.manifest.count) == (7, 5)
    assert list(export.entries()) == entries


def test_failed_export_leaves_the_existing_files_unchanged(file: Path) -> None:

    def broken() -> Iterator[LogEntry]:
        yield town_with_history().entries[0]
        raise RuntimeError

    before = {path.name: path.read_bytes() for path in file.parent.iterdir()}
    with pytest.raises(RuntimeError):
        list(write_records(file, broken(), notes={}))
    assert {path.name: path.read_bytes() for path in file.parent.iterdir()} == before


def test_export_without_a_manifest_is_refused_as_incomplete(file: Path) -> None:
    Path(f"{file}.json").unlink()
    with pytest.raises(ExportError, match="not a complete export"):
        RecordExport(file)


@pytest.mark.parametrize("suffix", ["", ".batches", ".payloads"])
@pytest.mark.parametrize(
    "damage",
    [lambda data: data[:-1], lambda data: data + b"x", lambda data: data[:-9] + b"?" + data[-8:]],
)
def test_altered_export_file_is_detected_when_opened(
    file: Path, suffix: str, damage: Callable[[bytes], bytes]
) -> None:
    path = Path(f"{file}{suffix}")
    path.write_bytes(damage(path.read_bytes()))
    with pytest.raises(ExportDamagedError, match=f"{path.name} is not what was exported"):
        RecordExport(file)


def test_missing_export_file_is_detected_when_opened(file: Path) -> None:
    Path(f"{file}.batches").unlink()
    with pytest.raises(ExportDamagedError, match="batches cannot be read"):
        RecordExport(file)


@pytest.mark.parametrize("content", [b"", b"{}", b'{"schema": "tangleway.export/2"}', b"\xff"])
def test_invalid_manifest_or_unknown_version_is_refused(file: Path, content: bytes) -> None:
    Path(f"{file}.json").write_bytes(content)
    with pytest.raises(ExportDamagedError, match="is not the manifest of an export "):
        RecordExport(file)


def rewritten(file: Path, suffix: str, content: bytes) -> None:
    """Replace a file, and account for it in the manifest as a forger would."""
    Path(f"{file}{suffix}").write_bytes(content)
    path = Path(f"{file}.json")
    manifest = json.loads(path.read_text())
    facts = {"bytes": len(content), "sha256": sha256(content).hexdigest()}
    manifest[suffix.removeprefix(".") or "records"] = facts
    path.write_text(json.dumps(manifest))


@pytest.mark.parametrize(
    ("suffix", "content", "said"),
    [
        ("", bytes(256), "does not have the 16 transactions of its manifest: export again."),
        (".batches", b"", "do not begin where the records do"),
        (".batches", np.array([(0, 1), (9, 1), (9, 1)], BATCH_ROW).tobytes(), "position 9 has no"),
        (".batches", np.array([(0, 1), (99, 1)], BATCH_ROW).tobytes(), "has no records"),
        (".payloads", b"abc", "incomplete"),
        (".payloads", bytes(8) + b"\x05\0\0\0abc", "incomplete"),
        (".payloads", (77).to_bytes(8, "little") + bytes(4), "a payload for position 77"),
        (".payloads", b"\xff" * 8 + bytes(4), "a payload for position -1"),
    ],
)
def test_inconsistent_files_are_refused_even_with_a_matching_manifest(
    file: Path, suffix: str, content: bytes, said: str
) -> None:
    rewritten(file, suffix, content)
    with pytest.raises(ExportDamagedError, match=said):
        list(RecordExport(file).entries())


def test_malformed_checkpoint_in_the_manifest_is_refused(file: Path) -> None:
    path = Path(f"{file}.json")
    manifest = json.loads(path.read_text())
    for checkpoints in ({"signed": "hello"}, {"king": "hello"}):
        path.write_text(json.dumps(manifest | {"checkpoints": checkpoints}))
        with pytest.raises(ExportDamagedError, match="has no valid checkpoints "):
            RecordExport(file).notes()
