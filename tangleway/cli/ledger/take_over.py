"""The verb `ledger take-over`: makes a network's next node from a validator's copy."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Annotated
from urllib.parse import urlsplit

import typer
from typer import Argument, Option

from ledger_core import Currency, InputError, KeyPair, Policy, log_key, quorum_size
from tangleway.basics.commands import command_line
from tangleway.basics.terminal_lines import remark, say
from tangleway.cli.ledger.change import Leaving, changed_validators
from tangleway.cli.ledger.operator_options import OwnBroker, Quorum
from tangleway.cli.terminal.check_output import log_to_stderr
from tangleway.node import ValidatorSettings, read_genesis, read_policy
from tangleway.node.operators import INVITATION, Invitation, SavedNetwork
from tangleway.node.protocol import OperatorAddress
from tangleway.node.validator import known_operators, propose_takeover
from tangleway.operations.folders.network_currency import stored_ledger_currency
from tangleway.operations.folders.network_folder import POLICY
from tangleway.operations.networks.new import create_folder_atomically, write_node
from tangleway.operations.networks.operators import (
    VALIDATOR_PORT,
    new_login,
    operator_at,
    with_broker,
    write_invitation,
)
from tangleway.settings import load

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger take-over street-2 --config city/validator.toml")
def take_over(
    folder: Annotated[Path, Argument(metavar="DIR", help="The new node's folder.")],
    *,
    config: Annotated[Path, Option(metavar="FILE", help="Your validator's settings (TOML).")],
    leaving: Leaving = None,
    quorum: Quorum = None,
    broker: OwnBroker = None,
    host: Annotated[
        str | None, Option(metavar="HOST", help="The node's address; default: as announced.")
    ] = None,
    port: Annotated[int | None, Option(help="The node's port; default: as announced.")] = None,
) -> None:
    """Make a new node from a validator's copy, to replace a lost operator.

    Once a quorum of validators has signed the change that this writes, running devices move to the
    new node and its broker. Each validator signs only one successor, so agree on it first.
    """
    log_to_stderr()
    if folder.exists():
        raise InputError(f"{folder} exists: name a new folder for the node")
    own = load(config, ValidatorSettings)
    key = KeyPair.generate()
    old = read_policy(own.policy_file or config.parent / POLICY)
    new = _next_policy(old, leaving or [], quorum)
    new = replace(new, log=log_key(own.network, key.public_key))

    known = known_operators(config)
    invitation = Invitation.in_folder(config.parent)
    address = _own_address(own.name, known, host=host, port=port)
    login_of = invitation.operators[0].broker if invitation else new_login(own.network)
    first = with_broker(address, broker, login_of=login_of)
    code = (invitation.currency if invitation else None) or SavedNetwork.read(
        Path(own.data)
    ).currency
    currency = Currency.announced(code) or stored_ledger_currency(Path(own.data))

    with create_folder_atomically(folder) as draft:
        file = asyncio.run(propose_takeover(config, draft / "data", old=old, new=new, key_pair=key))
        record = read_genesis(own.genesis_file)
        write_node(draft, key, first, record=record, policy=new, currency=currency)
        others = [each for each in known if each.name != own.name]
        write_invitation(draft, first=first, own_broker=bool(broker), joining=others)

    say(
        f"created {folder}: start its node and broker with {command_line('ledger', 'run', folder)}",
        f"{old.quorum} of the {len(old.validators)} validators must stop, sign, and start again:",
        f"  {command_line('ledger', 'sign', folder / file.name, '--config', config)}",
        f"devices follow once these signatures are in {folder}; the key to compare is",
        f"  {new.log.encode()}",
    )
    if all(address.node != each.node or not each.changes for each in known):
        remark(
            f"tangleway: WARNING: no device knows {address.node}, so none follows by itself: put"
            f" {folder / INVITATION} beside each one's policy file, and restart it"
        )


def _next_policy(old: Policy, leaving: list[str], quorum: int | None) -> Policy:
    validators = changed_validators(old, (), leaving)
    usual = quorum_size(len(validators)) if leaving else old.quorum
    return replace(old, validators=validators, quorum=usual if quorum is None else quorum)


def _own_address(
    name: str, known: tuple[OperatorAddress, ...], *, host: str | None, port: int | None
) -> OperatorAddress:
    """Return the addresses that an operator has announced, unless the options name others."""
    announced = next((each for each in reversed(known) if each.name == name and each.changes), None)
    if announced is None:
        if host is None:
            raise InputError(f"{name} has announced no address: name its machine with --host")
        return operator_at(name, host, port or VALIDATOR_PORT)
    if host is None and port is None:
        return announced
    place = urlsplit(announced.node)
    return operator_at(name, host or place.netloc.rpartition(":")[0], port or place.port or 0)
