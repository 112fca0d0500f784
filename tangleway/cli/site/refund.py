"""The verb `site refund`: pays back a charge to the card or account that has paid it."""

import datetime as dt
from contextlib import suppress
from typing import Annotated

import typer
from typer import Argument

from ledger_core import RefusedError, UnavailableError
from ledger_core.units import US_PER_DAY
from tangleway.cli.lines import say
from tangleway.cli.options import Json
from tangleway.cli.receipt.books import books_near
from tangleway.cli.site.finding import FoundSite, SitePath, find_site
from tangleway.cli.site.sending import Reason, act
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.runtime.accounts import KIOSK_REFUNDS_US, ON_ACCOUNT, SaleDocument, receipt_id

ID_DIGITS_MIN = 6
"""The shortest start of an id that is looked up in a book of receipts."""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog='Example: tangleway site refund 95c4696a2636 1.50 --reason "wrong outlet"')
def refund(
    receipt: Annotated[str, Argument(metavar="RECEIPT", help="The id on the receipt.")],
    amount: Annotated[str, Argument(metavar="[AMOUNT]", help="Without it, the whole sum.")] = "",
    *,
    site: SitePath = None,
    reason: Reason = "",
    json: Json = False,
) -> int:
    """Refund a charge to the card or account that has paid it.

    A receipt can be refunded once, so the command is safe to repeat. The refund gets a credit note,
    and lowers the revenue and the VAT of today.
    """
    found, name = find_site(site), receipt_id(receipt)
    target, issued = " ".join(parts_to_refund(found, name)), _kiosks_receipt(found, name)

    code = act(site, "refund", target=target, amount=amount, reason=reason, json=json)
    if issued is not None and not code and not json:
        card = f"bank card {issued.card}".strip() if issued.payment_id else "visitor's card"
        card = "member's bill" if issued.card == ON_ACCOUNT else card
        say(f"the kiosk passes that on to the {card}, and issues the credit note")
    return code


def parts_to_refund(site: FoundSite, name: str) -> list[str]:
    """Return the ids of all sales on a receipt: a charge that was interrupted has several.

    Raises:
        RefusedError: The kiosk could no longer pass the refund on to its visitor.
    """
    if (issued := _kiosks_receipt(site, name)) is None:
        return [name]
    if dt.datetime.now(dt.UTC) - issued.dated > dt.timedelta(microseconds=KIOSK_REFUNDS_US):
        raise RefusedError(
            f"a kiosk can refund a sale only for {KIOSK_REFUNDS_US // US_PER_DAY} days: pay the"
            " visitor yourself"
        )
    return [each[:RECEIPT_NUMBER_DIGITS] for each in issued.sessions]


def _kiosks_receipt(site: FoundSite, name: str) -> SaleDocument | None:
    """Return the receipt of a kiosk on this machine, which knows all parts of its charge."""
    if len(name) < ID_DIGITS_MIN:
        return None
    found: list[SaleDocument] = []
    for book in books_near([site.journal.parent, site.settings_file]):
        with suppress(UnavailableError):  # The site's own journal is enough for a refund.
            found += [each for each in book.of_session(name) if each.site and not each.refunded]
    return found[0] if len(found) == 1 else None
