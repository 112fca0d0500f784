"""The verbs `ledger credit` and `ledger supply`: issue prepaid credit, count all tokens."""

import asyncio
import shlex
import sys
from functools import partial
from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import TOKEN, AmountError, InputError, KeyPair, RefusedError, format_money
from tangleway.basics.commands import command_line
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.buying import read_card
from tangleway.cli.arguments.options import Json
from tangleway.cli.wallet import commands as wallet
from tangleway.cli.wallet.finality import NoWait
from tangleway.cli.wallet.node import run_with_node
from tangleway.node import LedgerClient
from tangleway.operations.folders.network_currency import adopt_currency, provisional_amount
from tangleway.operations.folders.network_folder import TREASURY, current_broker
from tangleway.operations.folders.owners_network import network_at, site_at
from tangleway.operations.folders.reader_keys import auditor_key
from tangleway.operations.folders.treasury_keys import (
    TREASURY_KEYS,
    owners_treasury_keys,
    treasury_keys,
)
from tangleway.operations.networks.account_names import AccountNames, is_address
from tangleway.operations.networks.advertised_names import advertised_names
from tangleway.operations.networks.current_keys import CurrentKey, CurrentKeys
from tangleway.settings import read_key
from tangleway.wallet import (
    Circulation,
    Teller,
    circulation,
    decode_address,
    encode_address,
    statement,
)

NetworkFolder = Annotated[Path, Argument(metavar="DIR", help="The folder of a network.")]
AccountText = Annotated[
    str, Argument(metavar="ADDRESS", help="The account's address, or the name of its holder.")
]

CONFIRM_ABOVE = 1_000 * TOKEN
"""A larger top-up may lack its decimal point, and only its holder can return it. [base units]"""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger credit street street1… 20")
def credit(
    folder: NetworkFolder,
    payee: AccountText,
    amount: Annotated[str, Argument(metavar="AMOUNT", help="The amount, like 1.25.")],
    *,
    treasury: Annotated[
        Path | None, Option(metavar="FILE", help="The treasury's key; default: DIR/treasury.key.")
    ] = None,
    yes: Annotated[bool, Option("--yes", help="Do not ask for a confirmation.")] = False,
    no_wait: NoWait = False,
    json: Json = False,
) -> None:
    """Issue prepaid credit from the network's treasury.

    At a terminal, it asks before issuing more than 1,000, or to a name from a seller's advert.
    If the network's validators do not sign it within seconds, the exit code is 3.
    """
    network, folder = network_at(folder)
    adopt_currency(network.currency)
    if amount.strip().lower() == wallet.ALL:
        raise AmountError("'all' would give away the whole treasury: give an amount like 20")
    wallet.check_amount(amount)
    account = account_of(payee, folder, network=network.name)
    payer = read_treasury(folder, treasury)
    asks = not yes and sys.stdin is not None and sys.stdin.isatty()
    if not is_address(payee.strip(), network=network.name):
        named = AccountNames(folder).all()[account]
        find = partial(_current_key, key=account, folder=folder)
        current = run_with_node(network.node.asked_by(payer), network.name, find)
        if current.is_assumed_card:
            remark(
                f"tangleway: {payee} is treated as a card; if it is a site, it may have replaced"
                " its key, so name its current address with"
                f" {command_line('ledger', 'name', folder, 'ADDRESS', 'NAME', '--seller')}"
            )
        elif not current.is_certain:
            address = encode_address(current.key, network=network.name)
            raise RefusedError(_uncertain_key_text(payee, folder, address=address))
        if current.key != account:
            remark(
                "tangleway: this account's key was replaced, so the credit goes to its successor"
            )
        account = current.key
        if named.search_name is None:
            online = asyncio.run(advertised_names(current_broker(folder, network), network.name))
            others = [name for key, name in online.items() if key not in {named.key, account}]
            _check_unmistakable(named.name, folder, others=others)
            _confirm_advertised(payee, encode_address(account, network=network.name), asks=asks)
    if asks:
        _confirm_if_large(provisional_amount(amount), payee)
    wallet.pay_and_report(network, payer, account, amount=amount, no_wait=no_wait, json=json)


async def _current_key(
    client: LedgerClient, _teller: Teller, *, key: bytes, folder: Path
) -> CurrentKey:
    return await CurrentKeys(client, AccountNames(folder)).of(key)


def _uncertain_key_text(name: str, folder: Path, *, address: str) -> str:
    command = ["tangleway", "ledger", "name", str(folder)]
    return (
        f"the node has pruned transactions that may have replaced the key of {name} ({address}):"
        f" ask its owner for the current address, run {shlex.join([*command, name, '--forget'])}"
        f" and {shlex.join([*command, 'ADDRESS', name])}, then try again"
    )


def _check_unmistakable(name: str, folder: Path, *, others: list[str]) -> None:
    """Refuse a name from an advert if the treasurer may mean somebody else.

    Args:
        others: The names of the other sellers that are online.
    """
    advice = "ask your seller for its address, and give that"
    if given := AccountNames(folder).given_like(name):
        raise InputError(
            f"{name!r} is known only from an advert: did you mean {given!r}? If not, {advice}"
        )
    if name.casefold() in map(str.casefold, others):
        raise InputError(f"another seller advertises as {name!r} too: {advice}")


def _confirm_advertised(payee: str, address: str, *, asks: bool) -> None:
    remark(f"tangleway: {payee} is the name that {address} has chosen in its advert")
    if asks and not _agrees("Is that your seller's address?"):
        raise RefusedError("no credit was issued: ask the seller for its address, and give that")


def _confirm_if_large(amount: int, payee: str) -> None:
    question = f"Issue {format_money(amount)} to {payee}? You cannot take it back."
    if amount > CONFIRM_ABOVE and not _agrees(question):
        raise RefusedError("no credit was issued: check the amount, and run the command again")


def _agrees(question: str) -> bool:
    remark(f"{question} [y/N] ", end="")
    return sys.stdin.readline().strip().lower() in {"y", "yes"}


def read_treasury(folder: Path, given: Path | None) -> KeyPair:
    """Return the key of `--treasury`, or else that in a network's folder."""
    site = None if given or (folder / TREASURY).exists() else site_at(folder)
    if site is not None and site.kept_ledger and folder != site.data:
        raise InputError(
            f"only the network's treasurer issues its credit: for the site's own, name {site.data}"
        )
    return read_key(given or folder / TREASURY)


def account_of(typed: str, folder: Path, *, network: str) -> bytes:
    """Return the key for an address, or for a name in the treasurer's folder."""
    if is_address(typed.strip(), network=network):
        return decode_address(typed, network=network)
    return AccountNames(folder).key_of(typed)


@verbs.command(epilog="Example: tangleway ledger supply street --json")
def supply(folder: NetworkFolder, *, json: Json = False) -> None:
    """Show how much money is in circulation.

    Asks the network's node; `ledger verify` computes the same from all transactions. What a site
    pays to its own kiosk is no credit, and is shown apart.
    """
    network, folder = network_at(folder)
    adopt_currency(network.currency)
    keys, found, own = run_with_node(
        network.node.asked_by(auditor_key(folder)),
        network.name,
        partial(_keys_and_circulation, folder=folder),
    )
    names = ("supply", "treasury", "circulating", "held", "handed_out", "spent_back")
    facts = {name: getattr(found, name) for name in names}
    if own:  # It only circulates between the owner's accounts, so it is nobody's credit.
        facts |= {name: max(0, facts[name] - own) for name in ("circulating", "handed_out")}
        facts["own_kiosk"] = own
    address = encode_address(keys[-1], network=network.name)
    owners = owners_treasury_keys(folder)
    if keys[-1] not in owners and not owners.isdisjoint(keys):
        remark(
            f"tangleway: WARNING: the treasury's key has named the successor {address}, which"
            f" {folder} does not know: pay nothing to it until the owner confirms it; if it is a"
            f" thief's, the owner needs {command_line('ledger', 'move', folder, '--to', 'NEW')}"
        )
    if json:
        known = {"address": address, "first": found.first, **facts}
        say_json({"schema": "tangleway.ledger.supply/1", **known}, indent=2)
        return
    for name, tokens in facts.items():
        say(f"{name.replace('_', ' '):<12} {format_money(tokens)}")
    say(f"{'pay back to':<12} {address}")
    if found.first:
        say(
            f"'handed out' and 'spent back' only include transactions from position {found.first}"
            " on, because earlier ones were pruned"
        )
        if not (folder / TREASURY_KEYS).exists():
            say(f"if the treasury's key was replaced before, ask its owner for {TREASURY_KEYS}")


async def _keys_and_circulation(
    client: LedgerClient, teller: Teller, *, folder: Path
) -> tuple[list[bytes], Circulation, int]:
    """Return the treasury's keys, oldest first, the tokens' distribution, and the kiosk's money."""
    await teller.network_number()
    keys = await treasury_keys(client, folder)
    is_pruned = (await client.info()).first  # Then the earlier keys' records may be gone.
    found = await circulation(client, keys[-1 if is_pruned else 0])
    return keys, found, await _kiosk_money(client, keys, folder)


async def _kiosk_money(client: LedgerClient, treasuries: list[bytes], folder: Path) -> int:
    """Return what the treasury of a site's own ledger has paid to its kiosk. [base units]"""
    site = site_at(folder)
    if site is not None and folder == site.data:
        site = site.kept_ledger or site
    if site is None or not site.has_own_ledger or "kiosk" not in site.table:
        return 0
    card = site.folder / site.table_of("kiosk")["card"]
    if not card.exists():
        return 0

    kiosk = read_card(card).key_pair.public_key
    info = await client.info()
    paid = 0
    for key in treasuries:
        lines = await statement(client, key, after=info.first - 1, latest=info.size)
        paid -= sum(line.change for line in lines if line.partner == kiosk)
    return max(paid, (await client.account(kiosk)).balance if info.first else 0)
