"""The verb `ledger new`: creates a network's keys, genesis record, policy and settings.

::

    street/
      treasury.key          the key of the account with all tokens; store it separately
      invitation.toml       all that sellers and validators need to join
      genesis, policy.toml, agents.toml   its parts, for settings that are written by hand
      node/                 the folder for the node's machine, with its key and settings
      city/, auditor/       the same folder for each validator whose key is made here
"""

import secrets
import shutil
import tempfile
from collections.abc import Iterator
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
)
from tangleway.basics.private_files import FOLDER_MODE
from tangleway.cli.files.network_currency import CurrencyOption, named_currency
from tangleway.cli.files.network_folder import AGENTS, POLICY, TREASURY, network_name, write_agents
from tangleway.cli.ledger.operators import (
    NODE,
    PORT_MAX,
    NewValidator,
    OwnBroker,
    Quorum,
    Validators,
    check_name,
    listening_at,
    new_login,
    operator_at,
    with_broker,
    write_invitation,
)
from tangleway.cli.terminal.lines import say
from tangleway.node import (
    FollowedNode,
    NodeSettings,
    ValidatorSettings,
    write_genesis,
    write_policy,
)
from tangleway.node.operators import INVITATION
from tangleway.node.protocol import OperatorAddress
from tangleway.runtime import SystemClock
from tangleway.settings import SettingsError, dump, write_key
from tangleway.wallet import address_prefix

NUMBER_MAX = 2**16 - 1
"""Largest network number. Records have two bytes for this number. It is chosen at random, so that
two networks rarely have the same number."""

OWN_LEDGER_NUMBER = 1
"""The number of every site's own ledger. No network gets it, because a joined site has both."""

GENESIS = "genesis"
"""The file with the genesis record."""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger new street --currency EUR --validator city.pub")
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
        int,
        Option(min=1, max=PORT_MAX, help="Port of the node; events and broker use the next two."),
    ] = 5600,
    broker: OwnBroker = None,
    operator: Annotated[
        str, Option(metavar="NAME", help="Your name as the node's operator, for dashboards.")
    ] = "founder",
) -> None:
    """Make a new network: keys, genesis transaction, policy and settings.

    The treasury gets all the money. With --currency EUR, an amount of 1 is one euro.
    """
    joining, place = list(map(NewValidator.parse, validators or ())), folder or Path(name)
    _check_names_and_quorum(name, [each.key.name for each in joining], quorum)
    check_name(operator)
    money, node_key, treasury = named_currency(currency), KeyPair.generate(), KeyPair.generate()
    policy = Policy(
        log=log_key(name, node_key.public_key),
        validators=tuple(each.key for each in joining),
        quorum=quorum_size(len(joining)) if quorum is None else quorum,
    )
    # Every device knows the first node's key, so that node needs no port for changes.
    first = msgspec.structs.replace(operator_at(operator, host, port), changes=None)
    first = with_broker(first, broker, login_of=new_login(name))
    record = first_record(treasury, network=new_network_number())
    made_here = {each.key.name: each.key_pair for each in joining if each.key_pair}

    with create_folder_atomically(place) as draft:
        write_key(draft / TREASURY, treasury)
        (draft / NODE).mkdir(mode=FOLDER_MODE)
        node = write_node(
            draft / NODE, node_key, first, record=record, policy=policy, currency=money
        )
        for public in (GENESIS, POLICY, AGENTS):
            shutil.copy(draft / NODE / public, draft)
        addresses = [each.address for each in joining]
        invitation = write_invitation(
            draft, first=first, own_broker=bool(broker), joining=addresses
        )
        for each, key in made_here.items():
            write_validator(draft / each, key, record=record, policy=policy, node=node)
            invitation.save(draft / each)

    owned = "all the money" if money else "all tokens"
    say(f"created {place}: keep {place / TREASURY} on another machine, it has {owned}")
    say(f"start node and broker: tangleway ledger run {place}")
    for each in made_here:
        say(f"and {each}: tangleway validator --config {place / each / 'validator.toml'}")
    say(f"sellers and validators join with {place / INVITATION}")


def _check_names_and_quorum(name: str, operators: list[str], quorum: int | None) -> None:
    """Raise an error if a name or the number of required validators is invalid."""
    check_name(name)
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


def new_network_number(*, other_than: int | None = None) -> int:
    numbers = range(OWN_LEDGER_NUMBER + 1, NUMBER_MAX + 1)
    return secrets.choice([each for each in numbers if each != other_than])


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
    host, _, port = operator.node.rpartition(":")
    write_genesis(folder / GENESIS, record)
    write_policy(folder / POLICY, policy)
    write_agents(folder, node, publish=f"{host}:{int(port) + 1}", currency=currency)
    write_key(folder / f"{NODE}.key", key)
    settings = NodeSettings(
        network=network_name(policy),
        currency=currency.code,
        key_file=f"{NODE}.key",
        genesis_file=GENESIS,
        data="data",
        policy_file=POLICY,
        bind=listening_at(operator.node),
        publish=listening_at(operator.node, port_offset=1),
        changes=operator.changes and listening_at(operator.changes),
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
    draft = path.with_name(f".{path.name}.part")
    draft.write_text(dump(settings), "utf-8")
    draft.chmod(0o600)
    draft.replace(path)
