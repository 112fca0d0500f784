"""What fuzzing has found, one input each: it ends in a named error."""

from pathlib import Path

import pytest

from ledger_core import TanglewayError
from tangleway.lab.benchmarks import page
from tangleway.negotiation import DamagedMemoryError, DialogueState
from tangleway.node import NodeSettings
from tangleway.node.errors import ExportDamagedError
from tangleway.node.exports.lines import entries_of_lines
from tangleway.node.exports.records import RecordExport
from tangleway.settings import SettingsError, load

DEPTH = 2_000
"""Deeper than Python's own limit."""


def test_deeply_nested_saved_state_raises_a_damage_error() -> None:
    with pytest.raises(DamagedMemoryError, match="restore the journal"):
        DialogueState.decode(b"\x81\xa1?" + b"\x91" * DEPTH + b"\xc0")


def test_deeply_nested_export_line_raises_a_damage_error_with_its_line_number(
    tmp_path: Path,
) -> None:
    path = tmp_path / "ledger.jsonl"
    path.write_bytes(b'{"?":' + b"[" * DEPTH)
    with pytest.raises(ExportDamagedError, match="line 1 is not a transaction"):
        list(entries_of_lines(path))


def test_export_manifest_with_invalid_utf8_raises_a_damage_error(tmp_path: Path) -> None:
    path = tmp_path / "ledger.bin"
    path.with_name("ledger.bin.json").write_bytes(b'{"schema":"\xff"}')
    with pytest.raises(ExportDamagedError, match="is not the manifest of an export"):
        RecordExport(path)


def test_setting_with_a_5000_digit_number_raises_a_settings_error(tmp_path: Path) -> None:
    """That is more digits than Python parses, in a file or an environment variable."""
    number = "9" * 5_000
    path = tmp_path / "node.toml"
    path.write_text(f"network = {number}\n")
    with pytest.raises(SettingsError, match="is not valid TOML: Exceeds the limit"):
        load(path, NodeSettings, environment={})
    path.write_text('network = "n"\nkey_file = "k"\ngenesis_file = "g"\ndata = "d"\n')
    with pytest.raises(SettingsError, match="lane_records"):
        load(path, NodeSettings, environment={"TANGLEWAY_LIMITS_LANE_RECORDS": number})


@pytest.mark.parametrize("name", ["node.json", "notes.toml"])
def test_benchmark_file_with_invalid_utf8_raises_an_error_naming_the_file(
    tmp_path: Path, name: str
) -> None:
    path = tmp_path / name
    path.write_bytes(b'a = "\xff"')
    with pytest.raises(TanglewayError, match=name):
        page._read_notes(path) if name == "notes.toml" else page._read_document(path)


def test_path_in_the_home_of_an_unknown_user_raises_a_settings_error(tmp_path: Path) -> None:
    path = tmp_path / "node.toml"
    path.write_text('network = "n"\nkey_file = "~-5-nobody/k"\ngenesis_file = "g"\ndata = "d"\n')
    with pytest.raises(SettingsError, match="key_file: there is no user ~-5-nobody"):
        load(path, NodeSettings, environment={})
