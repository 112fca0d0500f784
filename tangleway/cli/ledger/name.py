"""The verb `ledger name`: records who owns an account that exists already."""

from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import InputError
from tangleway.basics.terminal_lines import say
from tangleway.cli.ledger.credit import AccountText, NetworkFolder, account_of
from tangleway.operations.folders.owners_network import network_at
from tangleway.operations.networks.account_names import (
    AccountKind,
    AccountNames,
    KeyCheck,
    checked_name,
    is_address,
)
from tangleway.runtime import SystemClock
from tangleway.wallet import encode_address

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog='Example: tangleway ledger name street street1… "Anna Berg"')
def name(
    folder: NetworkFolder,
    account: AccountText,
    new_name: Annotated[str | None, Argument(metavar="[NAME]", help="Its owner's name.")] = None,
    *,
    seller: Annotated[bool, Option("--seller", help="The owner is a seller.")] = False,
    forget: Annotated[bool, Option("--forget", help="Delete the account's name.")] = False,
) -> None:
    """Record, change or delete the name of an account's owner.

    Names stay in DIR, and never reach the ledger.
    """
    if forget == (new_name is not None):
        raise InputError("give either a name or --forget")
    network, folder = network_at(folder)
    key = account_of(account, folder, network=network.name)
    names = AccountNames(folder)
    address = encode_address(key, network=network.name)
    if new_name is None:
        names.forget(key)
        say(f"{address} has no name")
    else:
        owner = checked_name(new_name, network=network.name)
        is_by_address = is_address(account.strip(), network=network.name)
        if not is_by_address and names.all()[key].search_name is None:
            raise InputError(
                f"{account!r} is known only from an advert: ask your seller for its address, and"
                " give that"
            )
        is_card = None if key in names.all() else False  # Renaming does not change what it is.
        names.give(key, owner, AccountKind.SELLER if seller else None)
        if is_by_address:
            check = names.key_checks().get(key) or KeyCheck(key=key, is_card=is_card)
            check.confirmed_us = SystemClock().now_us()
            names.save_check(check)
        say(f"{address} belongs to {owner}")
