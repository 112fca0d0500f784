"""Converts values to short text with units, which is safe in HTML."""

import unicodedata
from html import escape

from ledger_core import currency_in_use, format_amount
from tangleway.negotiation import (
    Accept,
    Body,
    Cancel,
    Cfp,
    Confirm,
    Counter,
    Failure,
    Meter,
    Propose,
    ReceiptMessage,
    Refuse,
    Reject,
    Start,
    Stop,
    Tariff,
    Voucher,
)

UNSEEN = frozenset({"Cc", "Cf", "Cs", "Co", "Cn", "Zl", "Zp"})
"""Unicode categories of characters that are invisible or change the writing direction. Texts from
the network may contain such characters."""

TEXT_MAX = 400
"""Maximum length of a displayed text. [characters]"""

ELEMENT_UNITS = {
    "energy": "/kWh",
    "time": "/h",
    "parking_time": "/h idle",
    "reservation": "/h kept",
}
"""The unit of each tariff element's price."""


def safe(text: object) -> str:
    """Escape any text for HTML, shorten it, and mark invisible characters."""
    shortened = str(text)
    if len(shortened) > TEXT_MAX:
        shortened = f"{shortened[:TEXT_MAX]} …"
    shown = ("\N{REPLACEMENT CHARACTER}" if _is_invisible(char) else char for char in shortened)
    return escape("".join(shown), quote=True)


def _is_invisible(char: str) -> bool:
    """Return whether a character must not appear on a page."""
    return unicodedata.category(char) in UNSEEN


def tokens(amount: float) -> str:
    """Return an amount as text, without its unit.

    Args:
        amount: The amount. [base units]
    """
    if currency := currency_in_use():
        return currency.sum_digits(round(amount))
    return f"{float(format_amount(round(amount))):,.6g}" if amount else "0"


def _price(price: int) -> str:
    currency = currency_in_use()
    return currency.format_price(price) if currency else tokens(price)


def body_words(body: Body) -> str:
    """Return the content of a message as text, without its technical parts."""
    match body:
        case Cfp(service=service, needs=needs):
            wanted = (
                f"{needs.energy_wh:,} Wh" * bool(needs.energy_wh),
                f"{needs.time_s:,} s" * bool(needs.time_s),
                f"at most {needs.power_w_max:,} W" * bool(needs.power_w_max),
            )
            return f"requests a {service} {', '.join(filter(None, wanted))}".rstrip()
        case Propose(terms=terms):
            return (
                f"{terms.place}: {_tariff_words(terms.tariff)}; at most"
                f" {tokens(terms.limits.amount_max)}, a slice of {tokens(terms.slice_amount)}"
            )
        case Counter(tariff=tariff):
            return f"would accept {_tariff_words(tariff)}"
        case Confirm(terms_digest=digest, deposit=deposit) if deposit is not None:
            return f"terms {digest.hex()[:8]}, for a deposit of {tokens(deposit.cost)}"
        case Accept(terms_digest=digest) | Confirm(terms_digest=digest):
            return f"terms {digest.hex()[:8]}"
        case Start(hold=hold, transfer=transfer):
            payment = f"hold {hold.hex()[:8]}" if hold else "a signed transfer"
            return f"has arrived, with {payment}" if hold or transfer else "has arrived"
        case Meter():
            return _meter_words(body)
        case Voucher(index=index, record=record):
            return f"pays up to chunk {index} ({len(record)} bytes, signed)"
        case ReceiptMessage(position=position, amount=amount):
            return f"{tokens(amount)} paid, at position {position:,} of the ledger"
        case Refuse() | Reject() | Stop() | Cancel() | Failure():
            return body.reason
    return str(body)


def _meter_words(meter: Meter) -> str:
    """Return the content of a meter message as text."""
    end = meter.chunks[-1].end if meter.chunks else None
    registers = "" if end is None else f" at {end.energy_wh:,} Wh, {end.time_s + end.idle_s:,} s;"
    last = ", the end" if meter.final else ""
    return (
        f"chunks {meter.index} to {meter.index + len(meter.chunks) - 1},{registers} bill"
        f" {tokens(meter.total)}{last}"
    )


def _tariff_words(tariff: Tariff) -> str:
    """Return a tariff in one line."""
    return " + ".join(
        f"{_price(element.price)}{ELEMENT_UNITS.get(element.kind, '')}"
        for element in tariff.elements
    )
