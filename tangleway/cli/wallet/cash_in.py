"""The verb `wallet cash-in`: converts all tokens of a car to a balance of its own account."""

import asyncio

import typer

from ledger_core import (
    Currency,
)
from tangleway.basics.terminal_lines import say, say_json
from tangleway.buying import TripAccounts
from tangleway.cli.arguments.options import Config, Json
from tangleway.cli.terminal.check_output import log_to_stderr
from tangleway.cli.wallet.finality import NoWait, require_final_account
from tangleway.node import LedgerClient
from tangleway.runtime import HeldMoney, held_money, open_runtime
from tangleway.settings import load
from vehicle_agent import VehicleSettings

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command("cash-in", epilog="Example: tangleway wallet cash-in --config vehicle.toml")
def cash_in(config: Config, *, no_wait: NoWait = False, json: Json = False) -> None:
    """Return a car's anonymous trip tokens to its own account.

    Also returns the money in the accounts of single trips. Stop the car first. The amount is
    visible on the ledger.
    """
    log_to_stderr()
    balance, held, currency = asyncio.run(_cash_in(load(config, VehicleSettings), no_wait=no_wait))
    if json:
        say_json({"balance": balance, "held": held.amount, "held_until_us": held.until_us or None})
    else:
        say(f"the car's account has {currency.format_sum(balance)}{held.addition}")


async def _cash_in(settings: VehicleSettings, *, no_wait: bool) -> tuple[int, HeldMoney, Currency]:
    async with open_runtime(settings, role="vehicle") as runtime:
        accounts = TripAccounts(runtime, till=settings.till, till_key=settings.till_key)
        balance = await accounts.cash_in()
        client = runtime.wallet.ledger
        if not no_wait and isinstance(client, LedgerClient):
            await require_final_account(client, runtime.key_pair.public_key)
        held = await held_money(client, runtime.key_pair.public_key, now_us=runtime.clock.now_us())
        return balance, held, runtime.currency
