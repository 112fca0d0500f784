"""Writes a new network's keys, genesis record, policy and settings.

::

    street/
      treasury.key          the key of the account with all tokens; store it separately
      invitation.toml       all that sellers and validators need to join
      genesis, policy.toml, agents.toml   its parts, for settings that are written by hand
      node/                 the folder for the node's machine, with its key and settings
      machine-1/, ...       in its place, a folder for each of several machines
      city/, auditor/       the same folder for each validator whose key is made here
"""

import secrets
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from ledger_core import (
    SUPPLY_MAX,
    Currency,
    KeyPair,
    Policy,
    Records,
    genesis,
)
from tangleway.basics.private_files import FOLDER_MODE, write_private
from tangleway.basics.whole_files import settle_folder, settle_tree
from tangleway.node import (
    FollowedNode,
    NodeSettings,
    ValidatorSettings,
    write_genesis,
    write_policy,
)
from tangleway.node.protocol import OperatorAddress
from tangleway.operations.folders.network_folder import POLICY, network_name, write_agents
from tangleway.operations.networks.operators import (
    NODE,
    listening_at,
)
from tangleway.runtime import SystemClock
from tangleway.settings import SettingsError, dump, write_key

NUMBER_MAX = 2**16 - 1
"""Largest network number. Records have two bytes for this number. It is chosen at random, so that
two networks rarely have the same number."""

OWN_LEDGER_NUMBER = 1
"""The number of every site's own ledger. No network gets it, because a joined site has both."""

GENESIS = "genesis"
"""The file with the genesis record."""


@contextmanager
def create_folder_atomically(folder: Path, *, option: str = "--folder") -> Iterator[Path]:
    """Yield a temporary folder; rename it at the end, or delete it after an error.

    Raises:
        SettingsError: The folder exists, or cannot be created.
    """
    if folder.exists():
        raise SettingsError(f"{folder} exists: name another folder with {option}")
    try:
        folder.parent.mkdir(parents=True, exist_ok=True)
        draft = Path(tempfile.mkdtemp(prefix=f".{folder.name}.", dir=folder.parent))
        try:
            yield draft
            settle_tree(draft)
            draft.rename(folder)
            settle_folder(folder.parent)
        except BaseException:
            shutil.rmtree(draft, ignore_errors=True)
            raise
    except OSError as error:
        raise SettingsError(f"cannot create {folder}: {error.strerror}") from error


def new_network_number(*, other_than: int | None = None) -> int:
    numbers = range(OWN_LEDGER_NUMBER + 1, NUMBER_MAX + 1)
    return secrets.choice([each for each in numbers if each != other_than])


def first_record(treasury: KeyPair, *, network: int) -> Records:
    """Return the genesis record, which gives the whole supply to the treasury.

    Args:
        network: The network's number.
    """
    return genesis(
        KeyPair.generate(),  # Signs only this record, so the key is not kept.
        network=network,
        target=treasury.public_key,
        amount=SUPPLY_MAX,
        issued_at=SystemClock().now_us(),
    )


def write_node(
    folder: Path,
    key: KeyPair,
    operator: OperatorAddress,
    *,
    record: Records,
    policy: Policy,
    currency: Currency,
) -> FollowedNode:
    """Write all files that a node's machine needs into a folder, and return the node."""
    node = FollowedNode(endpoint=operator.node, node_key=key.public_key.hex())
    first, has_others, _ = operator.node.partition(",")
    host, _, port = first.rpartition(":")
    publish = None if has_others else f"{host}:{int(port) + 1}"
    write_genesis(folder / GENESIS, record)
    write_policy(folder / POLICY, policy)
    write_agents(folder, node, publish=publish, currency=currency)
    write_key(folder / f"{NODE}.key", key)
    settings = NodeSettings(
        network=network_name(policy),
        currency=currency.code,
        key_file=f"{NODE}.key",
        genesis_file=GENESIS,
        data="data",
        policy_file=POLICY,
        bind=listening_at(first),
        publish=listening_at(first, port_offset=1),
        changes=listening_at(operator.changes) if operator.changes else None,
        settle_by_payee=True,  # no car closes its own hold for a tiny amount
    )
    write_settings(folder / "node.toml", settings)
    return node


def write_validator(
    folder: Path, key: KeyPair | None, *, record: Records, policy: Policy, node: FollowedNode
) -> None:
    """Write all files that a validator's machine needs.

    Args:
        folder: The folder, named after the validator.
        key: The validator's key; None if the folder has it.
        record: The network's genesis record.
        policy: The network's policy.
        node: The network's node.
    """
    name = folder.name
    if key is not None:
        folder.mkdir(mode=FOLDER_MODE)
        write_key(folder / f"{name}.key", key)
    write_genesis(folder / GENESIS, record)
    write_policy(folder / POLICY, policy)
    settings = ValidatorSettings(
        name=name,
        network=network_name(policy),
        key_file=f"{name}.key",
        genesis_file=GENESIS,
        data="data",
        policy_file=POLICY,
        node=node,
    )
    write_settings(folder / "validator.toml", settings)


def write_settings(path: Path, settings: msgspec.Struct) -> None:
    """Write a settings file that only its owner can read.

    The file is either complete or does not exist.
    """
    write_private(path, dump(settings).encode())
