"""The kiosk's secret key, with which it hashes card codes and signs forms and cookies.

Key and journal belong together: with another key, or with an empty journal, no card is known. So
the kiosk does not start with only one of them. The journal has a fingerprint of the key.
"""

import hmac
from itertools import islice
from pathlib import Path

from ledger_core import KeyPair
from tangleway.kiosk.cards.book import BALANCE_NOTE
from tangleway.runtime import Journal, refuse_unless_gone, remove_marker, require_journal
from tangleway.settings import read_key, write_key

KEY_FILE = "kiosk.key"

FINGERPRINT_NOTE = "kiosk key"
"""Journal key of the fingerprint; the first start that finds none saves it."""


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
    otherwise = "to continue without the cards that were sold"
    saved = (await journal.notes(FINGERPRINT_NOTE)).get(FINGERPRINT_NOTE)
    if not file.exists():
        if saved or await journal.notes(BALANCE_NOTE):
            problem = f"{file} is missing, and the cards in the journal need it"
            refuse_unless_gone(file, problem, otherwise=otherwise)
        write_key(file, KeyPair.generate())

    secret = read_key(file).seed
    fingerprint = hmac.digest(secret, b"fingerprint", "sha256")
    if saved != fingerprint:
        if saved:
            problem = f"{file} has replaced the key that the cards in the journal need"
            refuse_unless_gone(file, problem, otherwise=otherwise)
        await journal.note(FINGERPRINT_NOTE, fingerprint)
    remove_marker(file)
    return secret
