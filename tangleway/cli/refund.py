"""The verbs `site refund` and `gate refund`, which are one: they pay back any kind of sale."""

from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import InputError
from tangleway.cli.arguments.options import Json

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog='Example: tangleway site refund 17 --amount 1.50 --reason "wrong outlet"')
def refund(
    receipt: Annotated[
        str, Argument(metavar="RECEIPT", help="A receipt's number or id, or a session's id.")
    ],
    part: Annotated[str, Argument(metavar="[AMOUNT]", help="The same as --amount.")] = "",
    *,
    site: Annotated[
        Path | None,
        Option(
            "--config",
            "--site",
            metavar="PATH",
            help="The site's settings file or folder; default: the current folder.",
        ),
    ] = None,
    amount: Annotated[
        str | None, Option(metavar="AMOUNT", help="How much to refund; default: the whole sum.")
    ] = None,
    reason: Annotated[
        str, Option(metavar="TEXT", help="The reason, for the site's record; asked for if missing.")
    ] = "",
    json: Json = False,
) -> int:
    """Refund a sale to the card or account that has paid it.

    The command is safe to repeat: a receipt can be refunded once, and a bank card gets only what it
    still lacks of the amount. The refund gets a credit note, and lowers today's revenue and VAT.
    """
    # The commands that open a barrier start sooner without this module.
    from tangleway.cli.receipt.refunding import refund_sale

    if part and amount not in {None, part}:
        raise InputError(f"there are two amounts, {part} and {amount}: name only one")
    if amount is not None and not amount.strip():
        raise InputError("--amount is empty: write an amount like 1.50, or leave it out")
    return refund_sale(site, receipt, amount=amount or part, reason=reason, json=json)
