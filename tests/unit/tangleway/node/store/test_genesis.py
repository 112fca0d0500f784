"""Genesis files: written once, read only when they are what they should be."""

from pathlib import Path

import pytest

from tangleway.node import read_genesis, write_genesis
from tangleway.node.errors import GenesisFileError
from tests.support.node.street import ANN, BEN, GENESIS, pay


def test_genesis_round_trips_through_its_file(tmp_path: Path) -> None:
    """The file contains exactly the record's bytes."""
    write_genesis(tmp_path / "genesis", GENESIS)
    assert (tmp_path / "genesis").read_bytes() == GENESIS.tobytes()
    assert read_genesis(tmp_path / "genesis") == GENESIS


def test_existing_genesis_file_is_never_overwritten(tmp_path: Path) -> None:
    write_genesis(tmp_path / "genesis", GENESIS)
    with pytest.raises(GenesisFileError, match="this genesis file exists"):
        write_genesis(tmp_path / "genesis", GENESIS)
    assert read_genesis(tmp_path / "genesis") == GENESIS


def test_writing_a_transfer_as_genesis_fails_and_leaves_no_file(tmp_path: Path) -> None:
    with pytest.raises(GenesisFileError, match="This transaction cannot start a ledger"):
        write_genesis(tmp_path / "genesis", pay(ANN, BEN))
    assert not (tmp_path / "genesis").exists()


def test_writing_into_a_missing_folder_raises_an_error_with_its_path(tmp_path: Path) -> None:
    with pytest.raises(GenesisFileError, match="nowhere"):
        write_genesis(tmp_path / "nowhere" / "genesis", GENESIS)


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (GENESIS.tobytes()[:-1], "not 255"),
        (GENESIS.tobytes() + b"\0", "not more than 256"),
        (b"", "not 0"),
        (GENESIS.tobytes()[:-1] + bytes([GENESIS.tobytes()[-1] ^ 1]), "signature"),
        (pay(ANN, BEN).tobytes(), "This transaction cannot start a ledger"),
    ],
    ids=["cut short", "too long", "empty", "forged", "another kind"],
)
def test_invalid_genesis_file_is_refused_with_the_reason(
    tmp_path: Path, content: bytes, reason: str
) -> None:
    (tmp_path / "genesis").write_bytes(content)
    with pytest.raises(GenesisFileError, match=reason):
        read_genesis(tmp_path / "genesis")


def test_missing_or_unreadable_genesis_file_raises_an_error(tmp_path: Path) -> None:
    with pytest.raises(GenesisFileError, match="this genesis file does not exist"):
        read_genesis(tmp_path / "genesis")
    with pytest.raises(GenesisFileError, match="cannot be read"):
        read_genesis(tmp_path)
