"""Adds up the bookings of prepaid cards without reading all of them each time.

Bookings never change, so the sums of each complete *page* of them are saved.
"""

from collections import Counter

import msgspec

from tangleway.kiosk.cards.book import BOOKING_NOTE, BookingKind, CardBooking, decoded
from tangleway.runtime import Journal, JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind, forget_damaged

SERIAL_DIGITS = 10
"""The length of a booking's serial number in its name."""

PAGE_DIGITS = 3
"""The serial numbers of a page differ only in so many digits."""


class _PageSums(msgspec.Struct, frozen=True):
    """The sums of the first pages. [base units]"""

    pages: int
    sums: dict[BookingKind, int]


SUMS_NOTE = NoteKind("kiosk booked sums", _PageSums, if_damaged=forget_damaged)


async def booking_sums(journal: Journal, *, count: int) -> Counter[BookingKind]:
    """Return the sum of each kind that is among a number of bookings. [base units]"""
    note = JournalNotes(journal, SUMS_NOTE)
    saved = await note.get() or _PageSums(0, {})
    sums = Counter(saved.sums)
    last = count // 10**PAGE_DIGITS
    for page in range(saved.pages, last + 1):
        if page == last > saved.pages:
            await note.set("", _PageSums(page, dict(sums)))
        notes = await journal.notes(BOOKING_NOTE + f"{page:0{SERIAL_DIGITS - PAGE_DIGITS}}")
        for booking in decoded(notes, BOOKING_NOTE, CardBooking).values():
            sums[booking.kind] += booking.amount
    return sums
