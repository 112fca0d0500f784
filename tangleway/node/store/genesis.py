"""Genesis files: the 256 bytes with which every ledger of a network starts."""

import os
from pathlib import Path

from ledger_core import RECORD_SIZE, GenesisError, Ledger, Records, parse_records
from tangleway.node.errors import GenesisFileError


def write_genesis(path: str | Path, record: Records) -> None:
    """Save a genesis record in a new file.

    Args:
        path: The file to create; its folder must exist.
        record: The genesis record, shape ().

    Raises:
        GenesisFileError: The record is not a genesis record, the file already exists, or it cannot
            be written.
    """
    _check_genesis(record, path)
    try:
        with Path(path).open("xb") as file:
            file.write(record.tobytes())
            file.flush()
            os.fsync(file.fileno())
    except FileExistsError as error:
        raise GenesisFileError(
            f"{path}: this genesis file exists: move it away to create another ledger."
        ) from error
    except OSError as error:
        raise GenesisFileError(f"{path}: cannot be written: {error.strerror}.") from error


def read_genesis(path: str | Path) -> Records:
    """Read a genesis record, shape ().

    Raises:
        GenesisFileError: The file is missing, cannot be read, is not 256 bytes long, or does not
            contain a genesis record.
    """
    try:
        with Path(path).open("rb") as file:
            content = file.read(RECORD_SIZE + 1)
    except FileNotFoundError as error:
        raise GenesisFileError(
            f"{path}: this genesis file does not exist: bring it back from your backup, or get the"
            " one of the network."
        ) from error
    except OSError as error:
        raise GenesisFileError(f"{path}: cannot be read: {error.strerror}.") from error
    if len(content) != RECORD_SIZE:
        size = len(content) if len(content) < RECORD_SIZE else f"more than {RECORD_SIZE}"
        raise GenesisFileError(
            f"{path}: a genesis file must have {RECORD_SIZE} bytes, not {size}: get it again."
        )
    record = parse_records(content).reshape(())
    _check_genesis(record, path)
    return record


def _check_genesis(record: Records, path: str | Path) -> None:
    try:
        Ledger(record, window=1)
    except GenesisError as error:
        raise GenesisFileError(f"{path}: {error}") from error
