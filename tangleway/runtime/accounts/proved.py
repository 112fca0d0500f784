"""Sales that only a receipt still proves, because the journal has deleted them or was lost.

A receipt proves a payment, but not what was given back afterwards. So a seller also writes that
into `GIVEN_BACK_FILE`, which lies among the receipts and survives with them.
"""

import os
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from ledger_core import Kind, Receipt, ReceiptError, TanglewayError, parse_records
from tangleway.negotiation import (
    Propose,
    SessionReceipt,
    Terms,
    paid_session,
    unseal,
)
from tangleway.runtime.accounts.rules import BookedSale, PaidRefund, energy_cost_of, stay_of

GIVEN_BACK_FILE = "given-back.jsonl"
"""Has a line of JSON for each `_GivenBack`; of several for one sale, the last one counts."""


class _GivenBack(msgspec.Struct, frozen=True, omit_defaults=True):
    """The fields of a `BookedSale` that its receipt lacks."""

    dialogue: str
    advance: int = 0
    refund: PaidRefund | None = None


def proved_sales(
    folder: Path, names: Iterable[str], *, sellers: Collection[bytes]
) -> Iterator[BookedSale]:
    """Yield the sales that some receipts in a folder prove.

    Args:
        names: The ids of the receipts' dialogues.
        sellers: The public keys whose sales count; other agents may use the same folder.
    """
    given_back = _read_given_back(folder)
    for name in names:
        if (sale := _sale_of_receipt(folder / f"{name}.json", sellers)) is not None:
            back = given_back.get(sale.dialogue, _GivenBack(sale.dialogue))
            paid = sale.paid - back.advance
            yield sale._replace(paid=paid, advance=back.advance, refund=back.refund)


def write_given_back(folder: Path, sale: BookedSale) -> None:
    """Note beside a sale's receipt what was given back for it. Repeating this is harmless.

    Raises:
        OSError: The file cannot be written.
    """
    line = msgspec.json.encode(_GivenBack(sale.dialogue, sale.advance, sale.refund))
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    with (folder / GIVEN_BACK_FILE).open("ab") as file:
        file.write(b"\n" + line)  # A crash may have cut the last line short.
        file.flush()
        os.fsync(file.fileno())


def _read_given_back(folder: Path) -> dict[str, _GivenBack]:
    found = {}
    with suppress(OSError):
        for line in (folder / GIVEN_BACK_FILE).read_bytes().splitlines():
            with suppress(msgspec.DecodeError, UnicodeDecodeError):
                each = msgspec.json.decode(line, type=_GivenBack)
                found[each.dialogue] = each
    return found


def _sale_of_receipt(file: Path, sellers: Collection[bytes]) -> BookedSale | None:
    """Return the sale that a receipt proves for one of some sellers; None if there is none."""
    try:
        receipt = SessionReceipt.parse(file.read_bytes())
        offer = unseal(receipt.propose).body
        if not isinstance(offer, Propose) or offer.terms.seller not in sellers:
            return None
        if (paid := paid_session(receipt)) is None:
            return _sale_paid_at_once(receipt, offer.terms)
    except (OSError, TanglewayError):
        return None

    terms = paid.terms
    chunks = paid.bill.chunks
    ended_us = chunks[-1].end.at_us if chunks else int(paid.record["issued_at"])
    return _proved_sale(terms, ended_us=ended_us, paid=int(paid.record["amount"]))._replace(
        began_us=chunks[0].start.at_us if chunks else ended_us,
        quantity=(quantity := paid.bill.usage.quantity(terms.service)),
        stay_s=stay_of(terms.service, paid.bill),
        is_free=quantity > 0 and not paid.bill.total,
        energy_cost=energy_cost_of(terms, paid.bill),
    )


def _sale_paid_at_once(receipt: SessionReceipt, terms: Terms) -> BookedSale:
    """Return a sale without a bill, such as a toll.

    Raises:
        TanglewayError: The receipt is for something else.
    """
    ledger = Receipt.parse(receipt.ledger.encode())
    record = parse_records(ledger.record)[0]
    if record["kind"] != Kind.TRANSFER or not ledger.binds_terms(terms.encode()):
        raise ReceiptError("the receipt proves no payment for its terms")
    sale = _proved_sale(terms, ended_us=int(record["issued_at"]), paid=int(record["amount"]))
    return sale._replace(began_us=receipt.crossed_us or sale.began_us)


def _proved_sale(terms: Terms, *, ended_us: int, paid: int) -> BookedSale:
    return BookedSale(
        dialogue=terms.dialogue.hex(),
        service=terms.service,
        terms=terms,
        buyer=terms.buyer.hex(),
        began_us=ended_us,
        ended_us=ended_us,
        quantity=1,
        paid=paid,
    )
