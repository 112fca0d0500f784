"""The command `buy`: buys one charge, stay, crossing or item for a person with a prepaid card."""

import asyncio
import sys
from functools import partial
from pathlib import Path
from typing import Annotated

import msgspec
import structlog
import typer
from typer import Argument, Option

from ledger_core import Currency, InputError, RefusedError
from tangleway.basics.terminal_lines import say, say_json
from tangleway.basics.time_of_day import next_time_us
from tangleway.buying import (
    CardBuyer,
    PrepaidCard,
    PurchaseOrder,
    PurchaseResult,
    find_sellers,
    read_card,
)
from tangleway.cli.arguments.options import Json
from tangleway.cli.buy.left import report_left, retract_exit_report
from tangleway.cli.buy.lines import result_lines, seller_facts, seller_lines
from tangleway.cli.buy.steps import Checkout
from tangleway.operations.folders.card_node import node_of_card
from tangleway.operations.folders.network_currency import adopt_currency, provisional_amount
from tangleway.runtime import SystemClock
from tangleway.scripting.checkout import (
    folder_of,
    positive_quantity,
    receipt_of,
    with_current_seller,
)

ERROR_LEVEL = 40
"""Lowest level of log messages that are printed. The command reports expected errors itself."""

Energy = Annotated[
    str | None,
    Option(metavar="TEXT", help="How much energy, like '10 kWh'; default: until the car is full."),
]
Time = Annotated[str | None, Option(metavar="TEXT", help="How long you park, like 2h or '90 min'.")]
ReadyBy = Annotated[
    str | None,
    Option(
        metavar="TIME", help="When your car must be charged, like 07:00; it waits for low prices."
    ),
]
AtMost = Annotated[
    str | None,
    Option(metavar="AMOUNT", help="The most to pay, like 6; default: what the card holds."),
]
Yes = Annotated[
    bool, Option("--yes", help="Don't ask for confirmation: the car at the outlet is yours.")
]
Left = Annotated[
    bool,
    Option("--left", help="Buy nothing: your car has left the car park on another's payment."),
]
Inside = Annotated[
    bool, Option("--inside", help="Take back --left: pay for the time since, and leave.")
]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(
    epilog="Example: tangleway buy mill --outlet 2 --energy '10 kWh' --at-most 6 --card anna.toml"
)
def buy(
    seller: Annotated[
        str | None,
        Argument(metavar="[SELLER]", help="The seller's name; without it, all sellers are listed."),
    ] = None,
    *,
    card: Annotated[
        Path,
        Option(
            metavar="FILE",
            envvar="TANGLEWAY_CARD",
            help="The card file that pays; `ledger card` makes one.",
        ),
    ],
    outlet: Annotated[
        str,
        Option("--outlet", "--bay", metavar="NAME", help="The outlet or bay where your car is."),
    ] = "",
    energy: Energy = None,
    ready_by: ReadyBy = None,
    time: Time = None,
    at_most: AtMost = None,
    vehicle_class: Annotated[
        str, Option("--class", metavar="NAME", help="Class of your vehicle, for tolls.")
    ] = "car",
    yes: Yes = False,
    left: Left = False,
    inside: Inside = False,
    json: Json = False,
) -> int:
    """Buy a charge, parking, a crossing or an item, with a card file.

    Ctrl+C ends a charge and pays for the delivered energy; from a car park it lets you out. After a
    crash, the same command continues the purchase.
    """
    paid_by = read_card(card)
    adopt_currency(Currency(paid_by.currency))
    _log_only_errors()

    if seller is None:
        return _list_sellers(paid_by, json=json)
    order = PurchaseOrder(
        seller=seller,
        place=outlet,
        energy_wh=positive_quantity(energy, "wh", option="--energy"),
        time_s=positive_quantity(time, "s", option="--time"),
        at_most=None if at_most is None else provisional_amount(at_most) or 1,
        vehicle_class=vehicle_class,
        ready_by_us=next_time_us(ready_by, after_us=SystemClock().now_us()) if ready_by else 0,
    )

    folder = folder_of(paid_by)
    if left and inside:
        raise InputError("--inside takes back --left: give only one of them")
    if left or inside:
        say_it = _say_left if left else partial(_say_inside, at_most=at_most)
        return _print_answer(asyncio.run(say_it(paid_by, seller, folder)), json=json)
    result, currency = asyncio.run(_buy(paid_by, order, folder, is_sure=yes, at_most=at_most))
    adopt_currency(currency)
    _print_result(result, receipt_of(paid_by, result), json=json)
    is_free_crossing = not result.dialogue
    return 0 if result.paid or result.energy_wh or is_free_crossing else RefusedError.exit_code


def _log_only_errors() -> None:
    structlog.configure(
        wrapper_class=structlog.make_filtering_bound_logger(ERROR_LEVEL),
        logger_factory=structlog.PrintLoggerFactory(sys.stderr),
    )


def _print_result(result: PurchaseResult, receipt: Path | None, *, json: bool) -> None:
    if json:
        facts = msgspec.to_builtins(result) | {"receipt": str(receipt) if receipt else None}
        say_json({"schema": "tangleway.buy/1", **facts}, indent=2)
    else:
        say(*result_lines(result, receipt))


async def _buy(
    card: PrepaidCard, order: PurchaseOrder, folder: Path, *, is_sure: bool, at_most: str | None
) -> tuple[PurchaseResult, Currency]:
    async with CardBuyer.open(card, folder=folder) as buyer:
        currency = buyer.runtime.currency
        if at_most is not None:
            currency.parse(at_most)  # An old card does not know which currency is right.
        order = await with_current_seller(buyer, order)
        return await Checkout(buyer, order, is_sure=is_sure).buy(), currency


async def _say_left(card: PrepaidCard, seller: str, folder: Path) -> str:
    async with CardBuyer.open(card, folder=folder) as buyer:
        adopt_currency(buyer.runtime.currency)
        return await report_left(buyer, seller, await buyer.interrupted_visit())


async def _say_inside(card: PrepaidCard, seller: str, folder: Path, *, at_most: str | None) -> str:
    async with CardBuyer.open(card, folder=folder) as buyer:
        adopt_currency(buyer.runtime.currency)
        limit = None if at_most is None else buyer.runtime.currency.parse(at_most) or 1
        return await retract_exit_report(buyer, seller, at_most=limit)


def _print_answer(text: str, *, json: bool) -> int:
    if json:
        say_json({"schema": "tangleway.buy.left/1", "text": text}, indent=2)
    else:
        say(text)
    return 0


def _list_sellers(card: PrepaidCard, *, json: bool) -> int:
    sellers = asyncio.run(find_sellers(card, policy_file=node_of_card(card).policy_file))
    if json:
        facts = [seller_facts(each) for each in sellers]
        say_json({"schema": "tangleway.buy.sellers/1", "sellers": facts}, indent=2)
    else:
        say(*seller_lines(sellers))
    return 0
