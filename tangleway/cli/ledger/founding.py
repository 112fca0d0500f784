"""The verb `ledger new`: makes the folders of a new network, or new ones for an existing town."""

import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Argument, Option

from ledger_core import (
    Currency,
    KeyPair,
    Policy,
    log_key,
    quorum_size,
)
from tangleway.basics.commands import command_line
from tangleway.basics.private_files import FOLDER_MODE
from tangleway.basics.terminal_lines import say
from tangleway.cli.arguments.options import CurrencyOption
from tangleway.cli.ledger.operator_options import OwnBroker, Quorum, Validators
from tangleway.cli.terminal.check_output import log_to_stderr
from tangleway.node import read_genesis
from tangleway.node.operators import INVITATION, Invitation
from tangleway.node.protocol import OperatorAddress
from tangleway.operations.folders.network_currency import AGENTS, named_currency
from tangleway.operations.folders.network_folder import POLICY, TREASURY
from tangleway.operations.machines.folders import (
    check_length,
    operator_on,
    read_hosts,
    write_machines,
)
from tangleway.operations.machines.machine import Host, is_machine, member_name
from tangleway.operations.networks.new import (
    GENESIS,
    create_folder_atomically,
    first_record,
    new_network_number,
    write_node,
    write_validator,
)
from tangleway.operations.networks.operators import (
    NODE,
    PORT_MAX,
    NewValidator,
    check_name,
    new_login,
    with_broker,
    write_invitation,
)
from tangleway.operations.networks.rejoining import rejoining_steps
from tangleway.settings import SettingsError, read_key, write_key
from tangleway.wallet import address_prefix

TOWN_SNAPSHOT_EVERY = 32_768
"""Transactions between two snapshots of a new network. After the loss of a database's primary, each
node replays up to so many. Existing networks keep their number, since validators sign by it."""

Hosts = Annotated[
    list[str] | None,
    Option(
        "--host",
        metavar="HOST",
        help="The machine's name or address, for agents; default: 127.0.0.1. Give three, and the"
        " town survives the loss of one. HOST:PORT replaces --port.",
    ),
]
Store = Annotated[
    str | None,
    Option(metavar="URL", help="A PostgreSQL that others operate; the machines then run none."),
]
Source = Annotated[
    Path | None,
    Option("--from", metavar="DIR", help="An existing town, which the new folders replace."),
]
Newer = Annotated[
    list[Path] | None,
    Option(
        metavar="DIR",
        help="With --from: a validator's folder, whose ledger may be longer. Repeatable.",
    ),
]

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
    host: Hosts = None,
    store: Store = None,
    source: Source = None,
    newer: Newer = None,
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
    place = folder or Path(name)
    machines = read_hosts(host or (), port=port, store=store)
    if source is None:
        if newer:
            raise SettingsError("--newer adds to an existing town: name that with --from")
        joining = list(map(NewValidator.parse, validators or ()))
        _check_names_and_quorum(name, [each.key.name for each in joining], quorum)
        check_name(operator)
        # Every device knows the first node's key, so that node needs no port for changes.
        first = msgspec.structs.replace(operator_on(operator, machines), changes=None)
        first = with_broker(first, broker, login_of=new_login(name))
        check_length(first)
        money = named_currency(currency)
        with create_folder_atomically(place) as draft:
            _write_network(
                draft,
                name,
                first,
                joining=joining,
                quorum=quorum,
                money=money,
                own_broker=bool(broker),
            )
            _place_node(draft, machines, store)
        owned = "all the money" if money else "all tokens"
        say(f"created {place}: keep {place / TREASURY} on another machine, it has {owned}")
        _say_starts(place, machines, store, joining=joining)
    else:
        if currency or validators or quorum is not None:
            raise SettingsError("--from keeps the currency and the validators: leave those out")
        old = _convert(
            source, place, name, machines=machines, store=store, broker=broker, newer=newer
        )
        _say_starts(place, machines, store)
        say(*rejoining_steps(place, former=old))


def _say_starts(
    place: Path,
    machines: Sequence[Host],
    store: str | None,
    *,
    joining: Sequence[NewValidator] = (),
) -> None:
    if not _has_machines(machines, store):
        machines = ()
        say(f"start node and broker: {command_line('ledger', 'run', place)}")
    for number, machine in enumerate(machines, 1):
        own = member_name(number)
        command = command_line("ledger", "run", own)
        say(f"copy {place / own} to {machine.name}, and start it there: {command}")
    for each in (validator.key.name for validator in joining if validator.key_pair):
        settings = place / each / "validator.toml"
        say(f"and {each}: {command_line('validator', '--config', settings)}")
    say(f"sellers and validators join with {place / INVITATION}")


def _has_machines(machines: Sequence[Host], store: str | None) -> bool:
    return len(machines) > 1 or store is not None


def _write_network(
    folder: Path,
    name: str,
    first: OperatorAddress,
    *,
    joining: Sequence[NewValidator],
    quorum: int | None,
    money: Currency,
    own_broker: bool,
) -> None:
    """Write the files of a network with new keys."""
    node_key = KeyPair.generate()
    treasury = KeyPair.generate()
    policy = Policy(
        log=log_key(name, node_key.public_key),
        validators=tuple(each.key for each in joining),
        quorum=quorum_size(len(joining)) if quorum is None else quorum,
        snapshot_every=TOWN_SNAPSHOT_EVERY,
    )
    record = first_record(treasury, network=new_network_number())
    write_key(folder / TREASURY, treasury)
    (folder / NODE).mkdir(mode=FOLDER_MODE)
    node = write_node(folder / NODE, node_key, first, record=record, policy=policy, currency=money)
    invitation = _write_public_files(
        folder, first, own_broker=own_broker, others=[each.address for each in joining]
    )
    for each in joining:
        if each.key_pair is not None:
            own = folder / each.key.name
            write_validator(own, each.key_pair, record=record, policy=policy, node=node)
            invitation.save(own)


def _convert(
    source: Path,
    place: Path,
    name: str,
    *,
    machines: Sequence[Host],
    store: str | None,
    broker: str | None,
    newer: Sequence[Path] | None,
) -> OperatorAddress:
    """Write new folders for an existing town, and return its former addresses.

    Its keys, password and ledger stay.
    """
    # A new network does not load the code for databases.
    from tangleway.node.audit import find_ledger
    from tangleway.operations.machines.converting import copy_town, retiring

    log_to_stderr()
    if place.exists():
        raise SettingsError(f"{place} exists: name another folder with --folder")
    copies = [find_ledger(each) for each in newer or ()]  # Before the town is paused.
    with retiring(source) as settings, create_folder_atomically(place) as draft:
        if settings.network != name:
            raise SettingsError(f"{source} is the network {settings.network}: give that name")
        earlier = write_invitation(source)
        old, *others = earlier.operators
        first = operator_on(old.name, machines)
        first = msgspec.structs.replace(first, changes=old.changes and first.changes)
        broker = broker or (old.broker if earlier.own_broker else None)
        first = with_broker(first, broker, login_of=old.broker)
        check_length(first)

        (draft / NODE).mkdir(mode=FOLDER_MODE)
        write_node(
            draft / NODE,
            read_key(settings.key_file),
            first,
            record=read_genesis(settings.genesis_file),
            policy=earlier.trusted,
            currency=Currency(settings.currency),
        )
        copy_town(source, settings, draft / NODE, newer=copies)
        _write_public_files(draft, first, own_broker=bool(broker), others=others)
        _place_node(draft, machines, store)

    say(f"created {place}, which replaces {source}")
    if is_machine(source):
        say(
            "stop each ledger run, and move its old folder away first: a copy on top does not start"
        )
    return old


def _write_public_files(
    folder: Path,
    first: OperatorAddress,
    *,
    own_broker: bool,
    others: Sequence[OperatorAddress | None],
) -> Invitation:
    for public in (GENESIS, POLICY, AGENTS):
        shutil.copy(folder / NODE / public, folder)
    return write_invitation(folder, first=first, own_broker=own_broker, joining=others)


def _place_node(folder: Path, machines: Sequence[Host], store: str | None) -> None:
    if _has_machines(machines, store):
        write_machines(folder / NODE, machines, store=store)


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
