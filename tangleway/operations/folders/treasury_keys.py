"""The public keys that a network's treasury has had.

The genesis record names the first key, and each key announces its successor on the ledger. A node
may prune these announcements, so a change of the key also saves all keys in the network's folder.
A thief with a key can announce a successor, too: only the folder shows which keys are the owner's.
"""

from contextlib import suppress
from pathlib import Path

import msgspec

from ledger_core import InputError, parse_records
from tangleway.basics.whole_files import write_whole
from tangleway.node import LedgerClient, read_genesis
from tangleway.node.client import Found, successions
from tangleway.node.operators import Invitation
from tangleway.operations.folders.network_folder import TREASURY
from tangleway.runtime import PublicKey
from tangleway.settings import KeyFileError, dump, load, read_key

TREASURY_KEYS = "treasury.toml"

GENESIS_FILES = ("genesis", "genesis.bin")
"""The genesis file in the folder of a network, and of a site with its own ledger."""


class _TreasuryFile(msgspec.Struct, frozen=True, kw_only=True):
    """The file with the treasury's public keys."""

    keys: tuple[PublicKey, ...]
    """The keys, oldest first."""


async def treasury_keys(client: LedgerClient, folder: Path) -> list[bytes]:
    """Return all public keys that a network's treasury has had; the current one is the last.

    Args:
        client: The network's node.
        folder: The network's folder.

    Raises:
        InputError: Neither the node nor the folder knows the first key.
    """
    first = await _first_key(client, folder)
    saved = saved_treasury_keys(folder)
    keys = saved if first in saved else [first]  # The saved ones may be of another ledger.
    return keys + [each.key for each in await successions(client, keys[-1])]


def owners_treasury_keys(folder: Path) -> set[bytes]:
    """Return the public keys that a network's folder has as those of its treasury."""
    keys = set(saved_treasury_keys(folder))
    with suppress(KeyFileError):  # It is kept elsewhere, or this is a customer's folder.
        keys.add(read_key(folder / TREASURY).public_key)
    return keys


def save_treasury_keys(folder: Path, keys: list[bytes]) -> None:
    """Save all public keys of the treasury, oldest first."""
    content = dump(_TreasuryFile(keys=tuple(key.hex() for key in keys)))
    write_whole(folder / TREASURY_KEYS, content.encode())


def saved_treasury_keys(folder: Path) -> list[bytes]:
    """Return the saved keys of the treasury, oldest first; none if its key was never changed."""
    file = folder / TREASURY_KEYS
    saved = load(file, _TreasuryFile, environment={}).keys if file.exists() else ()
    return [bytes.fromhex(key) for key in saved]


async def _first_key(client: LedgerClient, folder: Path) -> bytes:
    genesis = await client.find_transaction((await client.info()).genesis_id)
    if isinstance(genesis, Found):
        return bytes(genesis.value.record["target"].tobytes())
    if saved := saved_treasury_keys(folder):
        return saved[0]
    for name in GENESIS_FILES:
        if (folder / name).exists():
            return bytes(read_genesis(folder / name)["target"].tobytes())
    if invitation := Invitation.in_folder(folder):
        return bytes(parse_records(bytes.fromhex(invitation.genesis))[0]["target"].tobytes())
    raise InputError(
        "this node does not have the first transaction of the ledger: ask another node"
    )
