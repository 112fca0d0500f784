"""The verbs `ledger move` and `ledger renew`: continue a network on a new ledger.

A ledger cannot take a payment back. So after a thief has used the treasury's key, the network gets
a new ledger, whose new treasury pays each honest account its old balance. The network keeps its
name and addresses, and accounts keep their keys. Treasury, node and validators get new keys, so
that nobody mistakes one ledger for the other. The old folder is not changed.
"""

import asyncio
import os
import shutil
import sys
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Argument, Option

from ledger_core import (
    InputError,
    KeyPair,
    Policy,
    RefusedError,
    UnavailableError,
    format_money,
    log_key,
    validator_key,
)
from tangleway.basics.commands import command_line
from tangleway.basics.private_files import private_files
from tangleway.basics.terminal_lines import say
from tangleway.buying import read_card
from tangleway.cli.ledger.card import new_card
from tangleway.cli.ledger.credit import NetworkFolder
from tangleway.cli.terminal.check_output import log_to_stderr
from tangleway.cli.wallet.node import run_with_node
from tangleway.node import (
    FollowedNode,
    LedgerClient,
    NodeSettings,
    read_genesis,
    read_policy,
    write_genesis,
    write_policy,
)
from tangleway.node.audit import stored_balances
from tangleway.node.operators import INVITATION, Invitation, NetworkFollower
from tangleway.operations.backups.backup_folder import copy_file, copy_journal
from tangleway.operations.folders import site_folder as site
from tangleway.operations.folders.in_use import is_ledger_in_use
from tangleway.operations.folders.network_currency import AGENTS, adopt_currency
from tangleway.operations.folders.network_folder import (
    BROKER,
    CUSTOMERS,
    NAMES,
    POLICY,
    TREASURY,
    KnownNetwork,
    has_invited_broker,
    write_agents,
)
from tangleway.operations.folders.treasury_keys import owners_treasury_keys
from tangleway.operations.machines.machine import is_machine, member_name
from tangleway.operations.networks.lost_payments import accept_lost_payments, receipt_folders
from tangleway.operations.networks.new import (
    create_folder_atomically,
    first_record,
    new_network_number,
    write_settings,
    write_validator,
)
from tangleway.operations.networks.operators import NODE, write_invitation
from tangleway.operations.sites.layout import whole_site
from tangleway.operations.sites.local_ledger import running_node
from tangleway.operations.sites.moved_sales import end_moved_sales
from tangleway.operations.sites.open_sales import open_sales_in
from tangleway.operations.sites.seller_kinds import GATE_PARTS
from tangleway.runtime import SystemClock
from tangleway.settings import load, read_key, read_table, write_key
from tangleway.settings.editing import change_settings
from tangleway.wallet import Teller, decode_address, encode_address
from tangleway.wallet.funding import Grant, fund

LARGEST_SHOWN = 5
"""Number of the largest balances that are shown, so that the owner notices a thief's account."""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger move street --to street-2 --without street1…")
@private_files()
def move(
    folder: NetworkFolder,
    *,
    to: Annotated[Path, Option(metavar="DIR", help="The network's new folder.")],
    without: Annotated[
        list[str] | None,
        Option(metavar="ADDRESS", help="An account whose money is not carried over. Repeatable."),
    ] = None,
    before: Annotated[
        int | None,
        Option(metavar="POSITION", min=1, help="Use the balances from before this transaction."),
    ] = None,
    yes: Annotated[bool, Option("--yes", help="End open sales without asking.")] = False,
) -> None:
    """Move a stopped network to a new ledger, with the balances of the old one.

    Use this after a thief has had the treasury's key. The old folder stays as it is. If a site has
    open sales, the command names them, because they end unpaid. In a terminal, it asks first.
    """
    log_to_stderr()
    if is_machine(folder) or is_machine(folder / member_name(1)):
        raise InputError(
            "only a town on one machine can move: on one of its machines, run tangleway ledger new"
            " NAME --from FOLDER --host HOST, move that town, and convert it again"
        )
    network = KnownNetwork.read(folder)
    adopt_currency(network.currency)
    node_folder = Path(NODE if (folder / NODE / site.NODE_SETTINGS).exists() else ".")
    node = load(folder / node_folder / site.NODE_SETTINGS, NodeSettings, environment={})
    if is_ledger_in_use(Path(node.data)):
        raise UnavailableError("the node is running: stop it and all sellers, then repeat this")

    balances = stored_balances(Path(node.data), before=before)
    left_out = [decode_address(address, network=network.name) for address in without or ()]
    carried = _carried_over(balances, _treasury_keys(folder, node), left_out, network=network.name)

    if site.is_site_folder(folder):
        _confirm_end_of_sales(folder, yes=yes)

    with create_folder_atomically(to, option="--to") as draft:
        _write_network(draft, draft / node_folder, old=folder, old_node=node)
        asyncio.run(_pay_balances(draft, draft / node_folder, carried))
        if (folder / NAMES).exists():
            copy_file(folder / NAMES, draft / NAMES)
        if site.is_site_folder(folder):
            _copy_seller(folder, draft)
            asyncio.run(end_moved_sales(draft))

    say(f"{to} has a new ledger; accounts: {len(carried)}, with {format_money(carried.total())}")
    for key, amount in carried.most_common(LARGEST_SHOWN):
        say(f"  {encode_address(key, network=network.name)} {format_money(amount)}")
    _finish(folder, to, node_folder)


@verbs.command(epilog="Example: tangleway ledger renew street-2 anna.toml kiosk-money.toml")
@private_files()
def renew(
    folder: NetworkFolder,
    cards: Annotated[list[Path], Argument(metavar="CARD...", help="The card files.")],
    *,
    accept_copy: Annotated[
        bool,
        Option(
            "--accept-copy",
            help="Instead, let these cards, cars or sellers go on with a restored ledger that has"
            " lost their latest payments.",
        ),
    ] = False,
) -> None:
    """Write a network's new node, policy and broker into card files."""
    folder = folder.parent if folder.name == INVITATION else folder
    network = KnownNetwork.read(folder)
    if accept_copy:
        for file in cards:
            _accept_copy(file, network)
        return
    if network.node.policy_file is not None:
        asyncio.run(NetworkFollower(network.node.policy_file).ask_known_operators())
    for file in cards:
        card = read_card(file)
        if card.network != network.name:
            raise InputError(f"{file} is a card of {card.network}: name that network's folder")
        fresh = new_card(folder, network, key=card.key_pair, broker=None)
        changes: dict[str, object] = {"node_key": fresh.node_key, "policy": fresh.policy}
        if (folder / INVITATION).exists():
            changes["node"] = fresh.node
            if card.node != fresh.node or has_invited_broker(folder):
                changes["broker"] = fresh.broker
        change_settings(file, changes)
        say(f"{file} now pays on the ledger of {folder}")


def _accept_copy(member: Path, network: KnownNetwork) -> None:
    folders = receipt_folders(member)
    lost = run_with_node(
        network.node,
        network.name,
        lambda client, _: accept_lost_payments(folders, client, network=network.name),
    )
    if lost is None:
        say(f"{member} has no receipts of {network.name} here, so it has nothing to accept")
    else:
        say(f"{member} now accepts the restored ledger (lost payments: {lost}): start it again")


def _confirm_end_of_sales(folder: Path, *, yes: bool) -> None:
    """Name the sales that are given up, and ask in a terminal: the new ledger lacks their holds.

    Raises:
        RefusedError: The owner has not agreed.
    """
    if not (sales := open_sales_in(folder)):
        return
    say(f"The site still has {sales}.")
    say("Open sales end unpaid, and their money is released. Parked cars pay at the exit.")
    if yes or sys.stdin is None or not sys.stdin.isatty():
        return
    with suppress(typer.Abort):  # There is no answer.
        if typer.confirm("Move anyway?"):
            return
    raise RefusedError("nothing was moved: run the site until its sales have ended, or add --yes")


def _treasury_keys(folder: Path, node: NodeSettings) -> set[bytes]:
    """Return the treasury's accounts, whose money is not carried over.

    Successors on the ledger do not count: a thief could name an honest customer's account.
    """
    return {read_genesis(node.genesis_file)["target"].tobytes(), *owners_treasury_keys(folder)}


def _carried_over(
    balances: Counter[bytes], treasuries: set[bytes], left_out: list[bytes], *, network: str
) -> Counter[bytes]:
    """Return the balances that the new ledger gets.

    Raises:
        InputError: An account that is left out has no money, so its address may be wrong.
        RefusedError: An account has more than the treasury, so it may be the thief's.
    """
    for key in left_out:
        if key not in balances:
            address = encode_address(key, network=network)
            raise InputError(f"{address} has no money to leave out: check the address")

    carried = Counter({key: amount for key, amount in balances.items() if key not in treasuries})
    for key in left_out:
        del carried[key]
    if carried.total() > balances.total() - carried.total():
        ((key, amount),) = carried.most_common(1)
        address = encode_address(key, network=network)
        raise RefusedError(
            f"most of the treasury's money is gone, and {address} has {format_money(amount)}: leave"
            " out the thief's accounts with --without, or use --before"
        )
    return carried


def _write_network(folder: Path, node_folder: Path, *, old: Path, old_node: NodeSettings) -> None:
    """Write the files of a network that is like an old one, but has new keys and a new genesis."""
    network = KnownNetwork.read(old)
    old_policy = read_policy(old / POLICY)
    treasury = KeyPair.generate()
    node_key = KeyPair.generate()
    validators = {each.name: KeyPair.generate() for each in old_policy.validators}
    policy = Policy(
        log=log_key(network.name, node_key.public_key),
        validators=tuple(validator_key(name, key.public_key) for name, key in validators.items()),
        quorum=old_policy.quorum,
        snapshot_every=old_policy.snapshot_every,
    )
    # Another number: signed records of the old ledger are then invalid on the new one.
    old_number = int(read_genesis(old_node.genesis_file)["network"])
    record = first_record(treasury, network=new_network_number(other_than=old_number))

    node = FollowedNode(endpoint=network.node.endpoint, node_key=node_key.public_key.hex())
    publish = read_table(old / AGENTS)["ledger"].get("publish")
    genesis_name = Path(old_node.genesis_file).name
    for place in {folder, node_folder}:
        place.mkdir(exist_ok=True)
        write_genesis(place / genesis_name, record)
        write_policy(place / POLICY, policy)
        write_agents(place, node, publish=publish, currency=network.currency)
    write_key(folder / TREASURY, treasury)
    write_key(node_folder / site.NODE_KEY, node_key)
    for name, key in validators.items():
        write_validator(folder / name, key, record=record, policy=policy, node=node)

    settings = msgspec.structs.replace(
        old_node,
        key_file=site.NODE_KEY,
        genesis_file=genesis_name,
        data=Path(old_node.data).name,
        policy_file=POLICY,
        store=None,  # The database keeps the old ledger.
        standby=False,
    )
    write_settings(node_folder / site.NODE_SETTINGS, settings)
    if (earlier := Invitation.in_folder(old)) is not None:
        earlier.save(folder)
        invitation = write_invitation(folder)
        for name in validators:
            invitation.save(folder / name)


async def _pay_balances(folder: Path, node_folder: Path, balances: Counter[bytes]) -> None:
    """Run a new network's node until its treasury has paid all balances."""
    network = KnownNetwork.read(folder)
    grants = [Grant(key, amount) for key, amount in sorted(balances.items())]
    treasury = read_key(folder / TREASURY)
    async with (
        running_node(node_folder),
        LedgerClient(network.node.endpoint, node_key=network.node.key, key_pair=treasury) as client,
    ):
        await Teller(client, network=network.name).network_number()  # waits until the node serves
        if grants:
            await fund(client, treasury, grants, now_us=SystemClock().now_us())
    (node_folder / f"{site.NODE_KEY}.data").unlink(missing_ok=True)  # It names this draft.


def _copy_seller(old: Path, new: Path) -> None:
    """Copy the seller's own files from one site folder to another."""
    key = site.seller_key(old)
    files = [key, *old.glob(f"{key.name}.until-*"), old / CUSTOMERS, old / BROKER]
    for file in filter(Path.exists, [*files, *old.glob("*.operator.jsonl")]):
        copy_file(file, new / file.name)
    if (old / site.JOURNAL).exists():
        copy_journal(old / site.JOURNAL, new / site.JOURNAL)
    if (old / site.RECEIPTS).exists():
        shutil.copytree(old / site.RECEIPTS, new / site.RECEIPTS)
    for part in filter(
        Path.is_dir, (old / name for name in ("kiosk", *GATE_PARTS))
    ):  # of a whole site
        shutil.copytree(part, new / part.name, ignore=shutil.ignore_patterns("*.sock", "*.lock"))


def _finish(old: Path, new: Path, node_folder: Path) -> None:
    """Point a site's settings to its new folder, and say what to do next."""
    if site.is_site_folder(old):
        start = site.last_start(old)
        if start is not None:
            site.save_start(new, start)
        verb, file = (
            (start.verb, os.path.relpath(start.settings_file)) if start else ("charger", "FILE")
        )
        words = [verb, file, "--with-ledger", "--data", str(new)]
        words = ["site", "run", file] if whole_site(Path(file)) else words
        say(f"start the site: {command_line(*words)}")
    else:
        settings = str(new / node_folder / site.NODE_SETTINGS)
        say(f"start the node: {command_line('node', settings)}")
    say(f"give other sellers and vehicles {new / AGENTS} and {new / POLICY}")
    for validator in read_policy(new / POLICY).validators:
        say(f"give the validator {validator.name} its new folder, {new / validator.name}")
    renewing = command_line("ledger", "renew", new, "CARD")
    say(f"renew the card files, the kiosk's too, with {renewing}")
    say(f"keep {old}: earlier receipts are checked with its policy")
