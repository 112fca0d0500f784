"""The export of a stored ledger: which records, from what, and what is refused."""

import io
from collections.abc import Callable
from pathlib import Path

import pytest

from ledger_core import RECORD_SIZE
from tangleway.node.cosigning import CheckpointRole
from tangleway.node.errors import ExportError, LogDamagedError
from tangleway.node.exports.exporting import Range, export_lines, export_records, export_tiles
from tangleway.node.exports.lines import entries_of_lines, lines_of
from tangleway.node.exports.records import RecordExport
from tangleway.node.exports.tiles import PublishedTiles
from tests.support.node.damaged_files import content
from tests.support.node.stored_town import NAMES, at_work, put_down, town_with_history

pytestmark = pytest.mark.heavy

SILENT: Callable[..., None] = lambda *_last_reported: None  # noqa: E731 (a name for what hears nothing)


def records_of(path: Path) -> bytes:
    """Return the records of a town."""
    return b"".join(entry.records for entry in content(path).entries)


@pytest.mark.parametrize(
    ("first", "stop"), [(0, None), (0, 1), (3, 9), (5, 6), (15, 16), (1, None)]
)
def test_any_range_of_positions_is_exported_with_its_payloads(
    tmp_path: Path, first: int, stop: int | None
) -> None:
    """Batches are split where necessary."""
    data = put_down(town_with_history(), tmp_path / "data")
    found = export_records(data, tmp_path / "f", Range(first=first, stop=stop), progress=SILENT)
    end = 16 if stop is None else stop
    assert (found.first, found.count) == (first, end - first)
    export = RecordExport(tmp_path / "f")
    entries = list(export.entries())
    raw = b"".join(entry.records for entry in entries)
    assert raw == records_of(data)[first * RECORD_SIZE : end * RECORD_SIZE]
    payloads = [position for entry in entries for position, _ in entry.payloads]
    assert payloads == [position for position in (6,) if first <= position < end]
    assert set(export.notes()) == (
        {CheckpointRole.SIGNED, CheckpointRole.FINAL} if (first, end) == (0, 16) else set()
    )


@pytest.mark.parametrize(("first", "stop"), [(5, 5), (6, 5), (16, None), (0, 17), (40, 50)])
def test_empty_or_out_of_range_export_is_refused_and_writes_no_file(
    tmp_path: Path, first: int, stop: int | None
) -> None:
    data = put_down(town_with_history(), tmp_path / "data")
    with pytest.raises(ExportError, match=r"from 0 to 16 \(exclusive\)"):
        export_records(data, tmp_path / "f", Range(first=first, stop=stop), progress=SILENT)
    with pytest.raises(ExportError, match=r"from 0 to 16 \(exclusive\)"):
        export_lines(data, tmp_path / "f", Range(first=first, stop=stop), progress=SILENT)
    assert list(tmp_path.glob("f*")) == []


def test_json_lines_export_is_the_same_to_a_file_and_to_a_stream(tmp_path: Path) -> None:
    data = put_down(town_with_history(), tmp_path / "data")
    stream = io.BytesIO()
    export_lines(data, stream, Range(), progress=SILENT)
    export_lines(data, tmp_path / "out" / "f.jsonl", Range(), progress=SILENT)
    assert (tmp_path / "out" / "f.jsonl").read_bytes() == stream.getvalue()
    assert stream.getvalue() == b"".join(lines_of(entry) for entry in town_with_history().entries)
    assert list(entries_of_lines(tmp_path / "out" / "f.jsonl")) == content_of_batches()


def content_of_batches() -> list[object]:
    """Return the batches with payloads."""
    return list(town_with_history().entries)


def test_running_ledger_is_exported_completely_with_progress_reports(tmp_path: Path) -> None:
    """The export includes the write-ahead log."""
    progress: list[tuple[int, int]] = []
    with at_work(town_with_history(), tmp_path / "data") as data:
        export_records(
            data, tmp_path / "f", Range(), progress=lambda *counts: progress.append(counts)
        )
        export_tiles(data, tmp_path / "tiles", progress=lambda *counts: progress.append(counts))
    assert RecordExport(tmp_path / "f").manifest.count == 16
    assert progress[0] == (1, 16)
    assert progress[-1] == (16, 16)


def test_tile_export_publishes_the_final_checkpoint_not_the_latest(tmp_path: Path) -> None:
    town = town_with_history()
    final = town.note(*NAMES)
    town.batch(town.pay(3))
    data = put_down(
        town, tmp_path / "data", {CheckpointRole.SIGNED: town.note(), CheckpointRole.FINAL: final}
    )
    found = export_tiles(data, tmp_path / "tiles", progress=SILENT)
    assert (found.first, found.count, found.files) == (0, 16, 3)
    assert PublishedTiles(tmp_path / "tiles").note() == final
    raw = b"".join(PublishedTiles(tmp_path / "tiles").records(16))
    assert raw == records_of(data)[: 16 * RECORD_SIZE]


def test_tile_export_fails_without_a_signed_checkpoint(tmp_path: Path) -> None:
    data = put_down(town_with_history(), tmp_path / "data", {})
    with pytest.raises(ExportError, match="no signed checkpoint yet"):
        export_tiles(data, tmp_path / "tiles", progress=SILENT)
    assert not (tmp_path / "tiles").exists()


def test_export_of_a_corrupt_log_fails_and_leaves_no_file(tmp_path: Path) -> None:
    town = town_with_history()
    data = put_down(town, tmp_path / "data")
    raw = (data / "log.sqlite").read_bytes()
    place = raw.index(town.entries[-1].records)
    (data / "log.sqlite").write_bytes(raw[:place] + bytes([raw[place] ^ 64]) + raw[place + 1 :])
    for path, export in ((tmp_path / "f", export_records), (tmp_path / "g", export_lines)):
        with pytest.raises(LogDamagedError, match="batch at position 15 was changed"):
            export(data, path, Range(), progress=SILENT)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["data"]
