"""Finds the key with which an operator's commands read the whole of a private ledger."""

from contextlib import suppress
from pathlib import Path

from ledger_core import KeyPair, TanglewayError
from tangleway.operations.folders.network_folder import TREASURY
from tangleway.operations.folders.site_folder import NODE_KEY
from tangleway.settings import read_key


def operator_keys(folder: Path) -> list[KeyPair]:
    """Return the keys of node, treasury and validator that this user can read in a folder."""
    names = [NODE_KEY, f"node/{NODE_KEY}", TREASURY]
    if (folder / "validator.toml").exists():
        names.append(f"{folder.absolute().name}.key")
    keys = []
    for name in names:
        with suppress(TanglewayError, OSError):
            keys.append(read_key(folder / name))
    return keys


def auditor_key(folder: Path) -> KeyPair | None:
    """Return the last of `operator_keys`, since a takeover leaves an old node's key behind."""
    return next(reversed(operator_keys(folder)), None)
