"""Format 4: moves what was owed, before there was a book of debts, into that book."""

import msgspec

from ledger_core import RECORD_SIZE, parse_records
from tangleway.upgrades.stored_notes import Fields, StoredNotes


class _Refund(msgspec.Struct):
    dialogue: str
    target: bytes
    paid_by: bytes
    amount: int
    note: bytes = b""


class _OwedStay(msgspec.Struct):
    car_park: str
    budget: int
    dialogue: str = ""


class _Sale(msgspec.Struct):
    dialogue: str = ""


def move_refunds(notes: StoredNotes) -> None:
    """Move the refunds that a seller has ordered, and not paid for good."""
    for value in notes.take("refund/").values():
        refund = msgspec.msgpack.decode(value, type=_Refund)
        payment = {"creditor": refund.target.hex(), "digest": refund.paid_by, "record": refund.note}
        _enter(
            notes, {"kind": "refund", "subject": refund.dialogue, "amount": refund.amount}, payment
        )


def move_promises(notes: StoredNotes) -> None:
    """Move the stays that a simulated car has promised to pay after it has left."""
    for entry, value in notes.take("owed_stay/").items():
        owed = msgspec.json.decode(value, type=_OwedStay)
        amount = max(1, owed.budget)  # An order's limit must be positive.
        visit = {
            "order": {"seller": "", "at_most": amount},
            "began_us": 0,  # It was not saved.
            "agreements": [owed.dialogue] if owed.dialogue else [],
            "stay": {"car_park": bytes.fromhex(owed.car_park), "entry": bytes.fromhex(entry)},
        }
        payment = {"creditor": owed.car_park or "a car park", "details": msgspec.json.encode(visit)}
        _enter(notes, {"kind": "promise", "subject": entry, "amount": amount}, payment)


def move_visitor_refunds(notes: StoredNotes) -> None:
    """Move the credit notes that a kiosk has not passed on to their visitors."""
    for number, record in notes.take("kiosk refund due/").items():
        if len(record) != RECORD_SIZE:
            raise msgspec.DecodeError("a credit note has the wrong size")
        sale = notes.get(f"kiosk sale/{number}")
        dialogue = number if sale is None else msgspec.json.decode(sale, type=_Sale).dialogue
        amount = int(parse_records(record)[0]["amount"])
        details = msgspec.json.encode({"sale": number, "dialogue": dialogue})
        payment = {"creditor": "a visitor", "record": record, "details": details}
        _enter(notes, {"kind": "visitor_refund", "subject": dialogue, "amount": amount}, payment)


def move_unbilled_energy(notes: StoredNotes) -> None:
    """Move a kiosk's debts to sites, which were what each dialogue had added or paid."""
    for seller, value in notes.take("kiosk debts/").items():
        amount = sum(msgspec.json.decode(value, type=dict[str, int]).values())
        if amount > 0:
            _enter(
                notes,
                {"kind": "unbilled", "subject": seller, "amount": amount},
                {"creditor": seller},
            )
        else:
            notes.changes[f"debt/unbilled/{seller}"] = None


def _enter(notes: StoredNotes, debt: Fields, payment: Fields) -> None:
    value = msgspec.msgpack.encode(debt | payment | {"since_us": notes.now_us})
    notes.changes[f"debt/{debt['kind']}/{debt['subject']}"] = value
