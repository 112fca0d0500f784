"""The verb `ledger cash-out`: returns money to the treasury, whose owner pays it by bank."""

from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Annotated, NamedTuple

import msgspec
import typer
from typer import Argument

from ledger_core import (
    AmountError,
    InputError,
    KeyPair,
    RefusedError,
    currency_in_use,
    format_money,
)
from tangleway.accounting.month_books import REFERENCE_DIGITS
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.buying import read_card
from tangleway.cli.arguments.options import Json
from tangleway.cli.wallet.finality import NoWait, final_payment
from tangleway.cli.wallet.node import run_with_node
from tangleway.cli.wallet.report import payment_facts
from tangleway.cli.wallet.unreported import PaymentOrder
from tangleway.node import LedgerClient
from tangleway.operations.folders.card_node import node_of_card
from tangleway.operations.folders.network_folder import KnownNetwork, node_in
from tangleway.operations.folders.owners_network import joined_network
from tangleway.operations.folders.treasury_keys import treasury_keys
from tangleway.operations.sites.layout import whole_site
from tangleway.runtime import HeldMoney, LedgerSettings, SystemClock, held_money
from tangleway.settings import FilePath, load, read_key, read_table
from tangleway.wallet import Teller

verbs = typer.Typer(rich_markup_mode=None)


class _Seller(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of a seller that a cash-out needs."""

    name: str
    network: str
    key_file: FilePath
    ledger: LedgerSettings


class AccountOwner(NamedTuple):
    network: KnownNetwork
    folder: Path
    accounts: dict[str, KeyPair]
    """The keys by the names of their sellers; a site with a car park has two."""


@verbs.command("cash-out", epilog="Example: tangleway ledger cash-out mill 250")
def cash_out(
    seller: Annotated[
        Path, Argument(metavar="SELLER", help="A seller's folder or settings, or a card file.")
    ],
    amount: Annotated[
        str, Argument(metavar="[AMOUNT]", help="The amount; default: all whole cents.")
    ] = "all",
    *,
    no_wait: NoWait = False,
    json: Json = False,
) -> None:
    """Return a seller's money to the treasury, to get it by bank transfer.

    The seller may be running. Refunds are paid from the same account, so leave enough for them.
    """
    owner = owner_at(seller)
    node = owner.network.node
    network = owner.network.name
    treasury, balances, held = run_with_node(node, network, partial(_look_up, owner=owner))

    typed = None if amount == "all" else currency_in_use().parse(amount)
    orders = {
        name: PaymentOrder(network, payer.public_key, b"", typed)
        for name, payer in owner.accounts.items()
    }
    saved = {name: order.saved() for name, order in orders.items()}
    earlier = {name: int(each["amount"]) for name, each in saved.items() if each is not None}

    made = []
    with ExitStack() as unreported:
        for name, share in account_shares(amount, balances, earlier=earlier).items():
            if earlier and name not in earlier:
                remark(f"tangleway: the earlier command had not reached {name}, which pays now")
            payer = owner.accounts[name]
            pay = partial(Teller.pay, payer=payer, payee=treasury, amount=share)
            payment = unreported.enter_context(
                final_payment(node.asked_by(payer), orders[name], pay, no_wait=no_wait)
            )
            facts = payment_facts(payment, payer.public_key, treasury, network=network)
            reference = facts["id"][:REFERENCE_DIGITS]
            made.append({"name": name, "reference": reference, **facts})
            if not json:
                verb = "sent" if no_wait else "cashed out"
                paid = format_money(facts["amount"])
                say(f"{name} has {verb} {paid}, with the reference {reference}")
        if json:
            say_json({"schema": "tangleway.ledger.cash-out/1", "cash_outs": made}, indent=2)
            return

    for name, each in held.items():
        if each:
            say(f"{name} also has {each}")
    if made:
        say("the treasurer finds it in the month's statement, which shows what is due to you")
    else:
        say("there is nothing to cash out")


def account_shares(
    typed: str, balances: dict[str, int], *, earlier: dict[str, int]
) -> dict[str, int]:
    """Divide an amount among accounts, emptying one after the other. [base units]

    Args:
        earlier: The payments of an earlier command whose result was not shown. The balances may
            lack them, and that command may have ended before it reached all accounts.
    """
    money = currency_in_use()
    available = {name: money.round_down(each) for name, each in balances.items()}
    if typed == "all":  # An account with an earlier payment pays its share only if that is lost.
        shares = {name: each or earlier.get(name, 0) for name, each in available.items()}
        return {name: each for name, each in shares.items() if each}

    total = sum((available | earlier).values())
    wanted = money.parse(typed)
    if not wanted or wanted != money.round(wanted):
        raise AmountError(f"no bank can transfer {typed!r}: give an amount like 12.50")
    if wanted > total:
        raise RefusedError(f"only {format_money(total)} can be cashed out: ask for that, or less")

    shares = {}
    wanted -= sum(earlier.values())
    for name, balance in available.items():
        if name in earlier:
            shares[name] = earlier[name]
        elif (share := min(balance, wanted)) > 0:
            shares[name] = share
            wanted -= share
    return shares


async def _look_up(
    client: LedgerClient, teller: Teller, *, owner: AccountOwner
) -> tuple[bytes, dict[str, int], dict[str, HeldMoney]]:
    """Return the treasury's current key, the owner's balances, and its money on hold."""
    await teller.network_number()
    treasury = (await treasury_keys(client, owner.folder))[-1]
    if not await client.is_treasury(treasury):
        raise RefusedError(  # The node may have pruned the announcement of its new key.
            "the treasury's money is not in its known account, so nothing was sent: ask the"
            f" treasurer for treasury.toml, and put it into {owner.folder}"
        )
    keys = owner.accounts.items()
    for _, key in keys:
        client.prove(key)
    now_us = SystemClock().now_us()
    balances = {name: (await client.account(key.public_key)).balance for name, key in keys}
    held = {name: await held_money(client, key.public_key, now_us=now_us) for name, key in keys}
    return treasury, balances, held


def owner_at(path: Path) -> AccountOwner:
    if (site := whole_site(path)) is not None:
        if site.has_own_ledger:
            raise InputError(f"{path} has joined no network, so no treasurer owes it anything")
        sellers = [site.load(each, _Seller, is_part=True) for each in site.sellers]
        keys = {each.name: read_key(each.key_file) for each in sellers}
        by_account = {key.public_key: (name, key) for name, key in keys.items()}  # each only once
        return AccountOwner(*joined_network(site), dict(by_account.values()))

    file = _settings_in(path) if path.is_dir() else path
    if "key" in read_table(file):
        card = read_card(file)
        network = KnownNetwork(card.network, node_of_card(card))
        return AccountOwner(network, file.parent, {file.name: card.key_pair})
    seller = load(file, _Seller, is_part=True)
    seller.ledger.check_node_key()
    network = KnownNetwork(seller.network, node_in(seller.ledger))
    return AccountOwner(network, file.parent, {seller.name: read_key(seller.key_file)})


def _settings_in(folder: Path) -> Path:
    files = [
        each for each in folder.glob("*.toml") if {"key_file", "ledger"} <= {*read_table(each)}
    ]
    if len(files) != 1:
        raise InputError(f"{folder} is not the folder of one seller: name its settings file")
    return files[0]
