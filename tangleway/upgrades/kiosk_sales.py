"""Format 4: moves what a kiosk has saved beside its sales into them, and completes its links."""

from collections.abc import Iterable
from typing import Any

import msgspec

from ledger_core.units import US_PER_DAY
from tangleway.negotiation import Chunk
from tangleway.upgrades.stored_notes import Fields, StoredNotes

SALE_NOTE = "kiosk sale/"

LINK_KEPT_US = 365 * US_PER_DAY
"""How long a link pays that had no end. [µs]"""


class _LastCustomer(msgspec.Struct):
    payer: str
    until_us: int


class _Bill(msgspec.Struct):
    chunks: list[Chunk] = []


class _Dialogue(msgspec.Struct):
    bill: _Bill | int = 0
    """The number of chunks, if these have rows of their own."""


def mark_cars_inside(notes: StoredNotes) -> None:
    """Mark the sales of each stay whose car is inside; a note had their numbers, one a line."""
    for numbers in notes.take("kiosk inside/").values():
        for number, sale in _sales(notes, numbers.decode().splitlines()).items():
            # The time of the payment was not saved, so the start of the sale stands in for it.
            has_paid = sale.get("reason") == "the exit has not opened"
            inside = {"is_inside": True, "exit_paid_us": sale["began_us"] if has_paid else 0}
            notes.set_json(SALE_NOTE + number, sale | inside)


def date_last_charges(notes: StoredNotes) -> None:
    """Give the latest charge at each outlet its end, which a note had for that outlet."""
    for outlet, value in notes.take("kiosk served/").items():
        last = msgspec.json.decode(value, type=_LastCustomer)
        sales = _sales(notes, notes.under(SALE_NOTE)).values()
        own = [it for it in sales if it["payer"] == last.payer and _has_charged(it, outlet)]
        if own:
            sale = max(reversed(own), key=lambda each: int(each["began_us"]))
            notes.set_json(SALE_NOTE + sale["number"], sale | {"charged_until_us": last.until_us})


def delete_void_forms(notes: StoredNotes) -> None:
    """Delete until when each payer's forms are void: that follows from the refused sales."""
    notes.take("kiosk void forms/")


def complete_links(notes: StoredNotes) -> None:
    """Give each link its own end and limit, and mark the sales that its id has begun."""
    for id_hash, link in notes.editing("kiosk id/"):
        payers = link.get("payers", [])
        days = (link.pop("spent", {}), *link.pop("earlier", {}).values())
        link.pop("day", None)
        link["limits"] = dict.fromkeys(payers, link.pop("daily_limit", 0)) | link.get("limits", {})

        # An id that several people had linked paid for none. Each payer may renew such a link.
        is_valid = not link.pop("is_shared", False) and len(payers) == 1
        if link.get("until_us") is None:
            link["until_us"] = dict.fromkeys(
                payers, notes.now_us + (LINK_KEPT_US if is_valid else 0)
            )
            for number, sale in _sales(notes, (each for day in days for each in day)).items():
                notes.set_json(SALE_NOTE + number, sale | {"id_hash": id_hash})


def date_running_charges(notes: StoredNotes) -> None:
    """Give a running charge the time by which its cable has come, without which it would end."""
    for _, sale in notes.editing(SALE_NOTE, containing=b'"buying"'):
        is_running = sale.get("stage") == "buying" and sale["quote"]["service"] == "charge"
        if is_running and not sale.get("cable_by_us"):
            chunks = _chunks_of(notes, sale.get("dialogue", ""))
            if flows := [each for each in chunks if each.end.since(each.start).energy_wh]:
                sale["cable_by_us"] = flows[-1].end.at_us


def _sales(notes: StoredNotes, numbers: Iterable[str]) -> dict[str, Fields]:
    """Return those of some sales that still exist, by number."""
    stored = {number: notes.get(SALE_NOTE + number) for number in numbers}
    return {key: msgspec.json.decode(value, type=Fields) for key, value in stored.items() if value}


def _has_charged(sale: Fields, outlet: str) -> bool:
    quote: dict[str, Any] = sale["quote"]
    is_there = (
        quote["service"] == "charge" and f"{quote['seller']}/{quote.get('place', '')}" == outlet
    )
    return is_there and bool(sale.get("energy_wh") or sale.get("paid") or sale.get("unpaid"))


def _chunks_of(notes: StoredNotes, dialogue: str) -> list[Chunk]:
    """Return a dialogue's bill. Kiosks that saved no `cable_by_us` archived no dialogues."""
    chosen = "SELECT snapshot FROM dialogue WHERE dialogue = ?"
    found = notes.file.execute(chosen, (dialogue,)).fetchone()
    bill = msgspec.msgpack.decode(found[0], type=_Dialogue).bill if found else 0
    if isinstance(bill, _Bill):
        return bill.chunks
    chosen = 'SELECT readings FROM chunk WHERE dialogue = ? AND "index" < ? ORDER BY "index"'
    rows = notes.file.execute(chosen, (dialogue, bill))
    return [msgspec.json.decode(readings, type=Chunk) for (readings,) in rows]
