"""The verb `ledger new`: creates a network's keys, genesis record, policy and settings.

::

    street/
      treasury.key          the key of the account with all tokens; store it separately
      genesis, policy.toml  needed by everybody
      agents.toml           the table [ledger] for the settings of every site and vehicle
      node/                 the folder for the node's machine, with its key and settings
      city/, auditor/       the same folder for each validator
"""

import re
import secrets
import shutil
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Argument, Option

from ledger_core import (
    SUPPLY_MAX,
    Currency,
    KeyPair,
    Policy,
    Records,
    genesis,
    log_key,
    quorum_size,
    validator_key,
)
from tangleway.basics.private_files import FOLDER_MODE
from tangleway.cli.lines import say
from tangleway.cli.network_currency import CurrencyOption, named_currency
from tangleway.cli.network_folder import POLICY, TREASURY, network_name, write_agents
from tangleway.node import (
    FollowedNode,
    NodeSettings,
    ValidatorSettings,
    write_genesis,
    write_policy,
)
from tangleway.runtime import SystemClock
from tangleway.settings import SettingsError, dump, write_key
from tangleway.wallet import address_prefix

NUMBER_MAX = 2**16 - 1
"""Largest network number. Records have two bytes for this number. It is chosen at random, so that
two networks rarely have the same number."""

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,63}")
"""Names that are valid as a folder on every system, and as a signer in a policy."""

GENESIS = "genesis"
"""The file with the genesis record."""

NODE = "node"
"""The node's folder; no validator can have this name."""

Validators = Annotated[
    list[str] | None,
    Option(
        "--validator",
        metavar="NAME",
        help="Name of a validator, an operator that also checks the ledger. Repeatable.",
    ),
]
Quorum = Annotated[
    int | None, Option(metavar="N", help="How many validators must sign to make a payment final.")
]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger new street --currency EUR --validator city")
def new(
    name: Annotated[str, Argument(metavar="NETWORK", help="The network's name.")],
    *,
    folder: Annotated[
        Path | None, Option(metavar="DIR", help="The new folder; default: the network's name.")
    ] = None,
    currency: CurrencyOption = None,
    validators: Validators = None,
    quorum: Quorum = None,
    host: Annotated[
        str, Option(metavar="HOST", help="The machine's name or address, for agents.")
    ] = "127.0.0.1",
    port: Annotated[
        int, Option(min=1, max=65_534, help="Port of the node; events use the next one.")
    ] = 5600,
) -> None:
    """Make a new network: keys, genesis record, policy and settings.

    The treasury gets all the money. With --currency EUR, an amount of 1 is one euro.
    """
    operators, place = validators or [], folder or Path(name)
    _check_names_and_quorum(name, operators, quorum)
    money = named_currency(currency)
    keys = {each: KeyPair.generate() for each in (NODE, *operators)}
    policy = Policy(
        log=log_key(name, keys[NODE].public_key),
        validators=tuple(validator_key(each, keys[each].public_key) for each in operators),
        quorum=quorum_size(len(operators)) if quorum is None else quorum,
    )
    with create_folder_atomically(place) as draft:
        _write_network_files(draft, policy, keys, host=host, port=port, currency=money)
    owned = "all the money" if money else "all tokens"
    say(f"created {place}: keep {place / TREASURY} on another machine, it has {owned}")
    say(f"start the node: tangleway node --config {place / NODE / 'node.toml'}")
    for each in operators:
        say(f"and {each}: tangleway validator --config {place / each / 'validator.toml'}")


def _check_names_and_quorum(name: str, operators: list[str], quorum: int | None) -> None:
    """Raise an error if a name or the number of required validators is invalid."""
    for each in (name, *operators):
        if not NAME.fullmatch(each):
            raise SettingsError(f"{each!r} is not a valid name: use letters, digits and dashes")
    address_prefix(name)  # Addresses start with this name.
    if len({NODE, *operators}) != len(operators) + 1:
        raise SettingsError(f"each validator needs its own name, other than {NODE!r}")
    if quorum is not None and not 1 <= quorum <= len(operators):
        raise SettingsError(
            f"--quorum {quorum} does not fit the number of validators, {len(operators)}: add some"
            " with --validator, or give another --quorum"
        )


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
            draft.rename(folder)
        except BaseException:
            shutil.rmtree(draft, ignore_errors=True)
            raise
    except OSError as error:
        raise SettingsError(f"cannot create {folder}: {error.strerror}") from error


def first_record(treasury: KeyPair, *, network: int) -> Records:
    """Return the genesis record, which gives the whole supply to the treasury.

    Args:
        treasury: The treasury's key.
        network: The network's number.
    """
    return genesis(
        KeyPair.generate(),  # Signs only this record, so the key is not kept.
        network=network,
        target=treasury.public_key,
        amount=SUPPLY_MAX,
        issued_at=SystemClock().now_us(),
    )


def _write_network_files(
    folder: Path,
    policy: Policy,
    keys: Mapping[str, KeyPair],
    *,
    host: str,
    port: int,
    currency: Currency,
) -> None:
    treasury = KeyPair.generate()
    record = first_record(treasury, network=secrets.randbelow(NUMBER_MAX) + 1)
    write_key(folder / TREASURY, treasury)
    node = FollowedNode(endpoint=f"tcp://{host}:{port}", node_key=keys[NODE].public_key.hex())
    for place in (folder, folder / NODE):
        place.mkdir(mode=FOLDER_MODE, exist_ok=True)
        write_genesis(place / GENESIS, record)
        write_policy(place / POLICY, policy)
        write_agents(place, node, publish=f"tcp://{host}:{port + 1}", currency=currency)

    write_key(folder / NODE / f"{NODE}.key", keys[NODE])
    interface = "127.0.0.1" if host in {"127.0.0.1", "localhost"} else "*"
    settings = NodeSettings(
        network=network_name(policy),
        currency=currency.code,
        key_file=f"{NODE}.key",
        genesis_file=GENESIS,
        data="data",
        policy_file=POLICY,
        bind=f"tcp://{interface}:{port}",
        publish=f"tcp://{interface}:{port + 1}",
        settle_by_payee=True,  # no car closes its own hold for a tiny amount
    )
    write_settings(folder / NODE / "node.toml", settings)

    for each in policy.validators:
        write_validator(
            folder / each.name, keys[each.name], record=record, policy=policy, node=node
        )


def write_validator(
    folder: Path, key: KeyPair, *, record: Records, policy: Policy, node: FollowedNode
) -> None:
    """Write all files that a validator's machine needs.

    Args:
        folder: The new folder, named after the validator.
        key: The validator's key.
        record: The network's genesis record.
        policy: The network's policy.
        node: The network's node.
    """
    name = folder.name
    folder.mkdir(mode=FOLDER_MODE)
    write_genesis(folder / GENESIS, record)
    write_policy(folder / POLICY, policy)
    write_key(folder / f"{name}.key", key)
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
    draft = path.with_name(f".{path.name}.part")
    draft.write_text(dump(settings), "utf-8")
    draft.chmod(0o600)
    draft.replace(path)
