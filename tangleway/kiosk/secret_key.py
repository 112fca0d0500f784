"""The kiosk's secret key, with which it hashes card codes and signs forms and cookies.

Key and journal belong together: with another key, or with an empty journal, no card is known. So
the kiosk does not start with only one of them. The journal has a fingerprint of the key.
"""

import hmac
from itertools import islice
from pathlib import Path

from ledger_core import KeyPair
from tangleway.kiosk.cards.book import BALANCE_NOTE
from tangleway.runtime import (
    Journal,
    JournalReader,
    is_journal_missing,
    refuse_unless_gone,
    remove_marker,
    require_journal,
)
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.settings import read_key, write_key

KEY_FILE = "kiosk.key"

FINGERPRINT_NOTE = NoteKind("kiosk key", bytes, encoding="bytes")
"""Journal key of the fingerprint. A new journal has none, and neither has one of 0.1.0, whose
conversion does not know the key. The first start saves it."""


def require_kiosk_journal(folder: Path) -> None:
    """Refuse to create a journal beside a key or receipts: the first start creates it first.

    Raises:
        MissingFileError: The journal is missing.
    """
    for other in (*folder.glob(KEY_FILE), *islice(folder.glob("receipts/*.json"), 1)):
        require_journal(folder / "journal.db", although=f"{other} exists")


async def load_or_create_secret(folder: Path, journal: Journal) -> bytes:
    """Return the kiosk's secret key; the first start creates it.

    Raises:
        MissingFileError: The key that belongs to the journal is missing.
        KeyFileError: The key cannot be read or written.
    """
    file = folder / KEY_FILE
    saved = (await journal.notes(FINGERPRINT_NOTE)).get(FINGERPRINT_NOTE)
    has_cards = not file.exists() and bool(await journal.notes(BALANCE_NOTE))
    _check_key(file, saved, has_cards=has_cards)
    if not file.exists():
        write_key(file, KeyPair.generate())

    secret = read_key(file).seed
    if saved != (fingerprint := _fingerprint(secret)):
        await journal.note(FINGERPRINT_NOTE.name, fingerprint)
    remove_marker(file)
    return secret


def check_key_and_journal(folder: Path) -> None:
    """Raise what a kiosk's start would raise about its key and journal, without changing them."""
    require_kiosk_journal(folder)
    file = folder / KEY_FILE
    if is_journal_missing(folder / "journal.db"):
        _check_key(file, None, has_cards=False)
        return
    with JournalReader(folder / "journal.db") as journal:
        saved = journal.named_notes(FINGERPRINT_NOTE).get(FINGERPRINT_NOTE)
        _check_key(file, saved, has_cards=not file.exists() and bool(journal.notes(BALANCE_NOTE)))


def _check_key(file: Path, saved: bytes | None, *, has_cards: bool) -> None:
    otherwise = "to continue without the cards that were sold"
    if not file.exists():
        if saved or has_cards:
            problem = f"{file} is missing, and the cards in the journal need it"
            refuse_unless_gone(file, problem, otherwise=otherwise)
    elif _fingerprint(read_key(file).seed) != saved and saved:
        problem = f"{file} has replaced the key that the cards in the journal need"
        refuse_unless_gone(file, problem, otherwise=otherwise)


def _fingerprint(secret: bytes) -> bytes:
    return hmac.digest(secret, b"fingerprint", "sha256")
