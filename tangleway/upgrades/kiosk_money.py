"""Format 4: enters a kiosk's prepaid cards in their book, and its bank refunds as orders."""

import sqlite3
from collections import Counter
from typing import Any

import msgspec

from tangleway.upgrades.stored_notes import Fields, StoredNotes

CARD_NOTE = "kiosk card details/"
COUNT_NOTE = "kiosk booking count"

STATUSES = {
    "unknown": "unknown",
    "blocked": "disputed",
    "unverified": "disputed",
    "failed": "failed",
    "pending": "pending",
}
"""An order's status for each one of a refund, the most pressing first. All others count as paid."""

ORDER_TABLE = """
    CREATE TABLE IF NOT EXISTS bank_order (
        payment_id VARCHAR NOT NULL PRIMARY KEY, total INTEGER NOT NULL, purpose VARCHAR NOT NULL,
        status VARCHAR NOT NULL, since_us INTEGER NOT NULL, checked_us INTEGER NOT NULL,
        difference INTEGER NOT NULL, disputed INTEGER
    )
"""

SAVE_ORDER = """
    INSERT OR REPLACE INTO bank_order
        (payment_id, total, purpose, status, since_us, checked_us, difference)
    VALUES (:payment_id, :total, :purpose, :status, :since_us, :checked_us, :difference)
"""


class _Reservation(msgspec.Struct):
    card: str
    amount: int
    fate: str = "open"


def carry_cards_over(notes: StoredNotes) -> None:
    """Book each card that was made without the book, with the money that it has left."""
    booked = notes.under(CARD_NOTE)
    balances = {key: it for key, it in notes.under("kiosk card/").items() if key not in booked}
    if not balances:
        return
    held = Counter[str]()
    for value in notes.under("kiosk reservation/").values():
        reservation = msgspec.json.decode(value, type=_Reservation)
        held[reservation.card] += reservation.amount if reservation.fate == "open" else 0

    count = msgspec.json.decode(notes.get(COUNT_NOTE) or b"0", type=int)
    for serial, (card, balance) in enumerate(balances.items(), count + 1):
        amount = msgspec.json.decode(balance, type=int) + held[card]
        booking = {"kind": "carried over", "at_us": notes.now_us, "card": card, "amount": amount}
        notes.set_json(f"kiosk booking/{serial:010}", booking)
        notes.set_json(CARD_NOTE + card, {})
    notes.set_json(COUNT_NOTE, count + len(balances))


def move_joins(notes: StoredNotes) -> None:
    """Move into each joined card which card has got its money."""
    joined = {card: into.decode() for card, into in notes.take("kiosk joined/").items()}
    # A card that has got money points nowhere, unless it has passed that money on.
    for card, into in (dict.fromkeys(joined.values(), "") | joined).items():
        stored = msgspec.json.decode(notes.get(CARD_NOTE + card) or b"{}", type=Fields)
        notes.set_json(CARD_NOTE + card, stored | {"joined_to": into})


def order_bank_refunds(file: sqlite3.Connection) -> None:
    """Replace the table `bank_refund`, with a row for each part of a total, by one order each."""
    if not file.execute("PRAGMA table_info(bank_refund)").fetchall():
        return
    rows = file.execute("SELECT * FROM bank_refund")
    names = [column[0] for column in rows.description]
    by_payment: dict[str, list[dict[str, Any]]] = {}
    for row in (dict(zip(names, values, strict=True)) for values in rows):
        by_payment.setdefault(row["payment_id"], []).append(row)

    file.execute(ORDER_TABLE)
    for own in by_payment.values():
        row = next((it for status in STATUSES for it in own if it["status"] == status), own[-1])
        order = {
            "total": sum(each["amount"] for each in own),
            "status": STATUSES.get(row["status"], "paid"),
            "difference": row.get("difference") or row["amount"],
        }
        file.execute(SAVE_ORDER, row | order)
    file.execute("DROP TABLE bank_refund")
