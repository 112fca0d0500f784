"""Finds the prepaid card behind each of a kiosk's sales, for lists of sales."""

from collections.abc import Iterable
from pathlib import Path

from tangleway.kiosk.cards.book import RESERVATION_NOTE, Reservation, decoded, number_of
from tangleway.runtime import JournalReader


def card_numbers(journal: Path, sales: Iterable[str]) -> dict[str, str]:
    """Return the public number of the card that has paid each sale that the kiosk still keeps.

    Raises:
        JournalUnavailableError: The kiosk's journal cannot be read.
        JournalDamagedError: It is damaged.
    """
    with JournalReader(journal) as reader:
        notes = reader.named_notes(RESERVATION_NOTE)
    names = (RESERVATION_NOTE + sale for sale in sales)
    wanted: dict[str, bytes] = {name: notes[name] for name in names if name in notes}
    reservations = decoded(wanted, RESERVATION_NOTE, Reservation)
    return {sale: number_of(each.card) for sale, each in reservations.items()}
