"""Lets stickers and open sales follow a seller to its new name.

A site lists its sellers as `name@digits`, with the first digits of their keys. The kiosk's journal
keeps the digits of each name that it has seen. If they now have another name, that is a renaming.
"""

import sqlite3
from collections.abc import Iterable, Mapping
from pathlib import Path

import msgspec
from msgspec.structs import replace
from sqlalchemy import or_

from tangleway.kiosk.sales.sale_store import SaleQuery, write_sale
from tangleway.kiosk.sales.sale_tables import IS_OPEN, PARKINGS
from tangleway.kiosk.sales.saved_sales import VisitorSale
from tangleway.kiosk.settings import KioskSettings
from tangleway.runtime import JournalNotes, JournalReader, Runtime, is_journal_missing
from tangleway.runtime.journal.note_kinds import NoteKind

NOTE = NoteKind("kiosk seller names", dict[str, str])

_NEED_SELLER = SaleQuery(VisitorSale, or_(IS_OPEN, PARKINGS.c.stay != ""))


def _digits_by_name(sellers: Iterable[str]) -> dict[str, str]:
    return {name: digits for name, _, digits in (each.partition("@") for each in sellers)}


def _new_names(known: Mapping[str, str], present: Mapping[str, str]) -> dict[str, str]:
    """Return the present name for each former one. Both arguments have the digits by name."""
    # A seller that has kept its name may have a new key, which its former names must follow.
    names = {known[name]: name for name in present if known.get(name)}
    names |= {digits: name for name, digits in present.items() if digits}
    return {old: names[key] for old, key in known.items() if old not in present and key in names}


def will_follow(kiosk: KioskSettings, name: str, *, to: str) -> bool:
    """Return whether a kiosk that starts with these settings leads a seller's name to another."""
    if is_journal_missing(file := Path(kiosk.data, "journal.db")):
        return False
    with JournalReader(file) as journal:
        known = msgspec.json.decode(journal.named_notes(NOTE).get(NOTE, b"{}"), type=dict[str, str])
    return _new_names(known, _digits_by_name(kiosk.sellers)).get(name) == to


async def follow_new_names(runtime: Runtime, sellers: Iterable[str]) -> dict[str, str]:
    """Give open sales their sellers' present names, and return those by the former names."""
    notes = JournalNotes(runtime.journal, NOTE)
    known = await notes.get() or {}
    present = _digits_by_name(sellers)
    renamed = _new_names(known, present)
    latest = known | present | {old: present[new] for old, new in renamed.items()}
    if latest == known:
        return renamed

    def rename(file: sqlite3.Connection) -> None:
        for sale in _NEED_SELLER.run(file) if renamed else ():
            if name := renamed.get(sale.quote.seller):
                write_sale(file, replace(sale, quote=replace(sale.quote, seller=name)))

    await runtime.journal.write_tables(rename, notes.change("", latest))
    return renamed
