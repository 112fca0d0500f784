"""Stops a program if a key, journal or ledger is missing beside data that needs it.

A new, empty file in its place would look like a normal start, and customers would be the first to
notice the loss. If the file is lost for good, the owner confirms that with a *marker*: an empty
file with the same name and the ending `.gone`.
"""

import shlex
from contextlib import suppress
from pathlib import Path

from ledger_core import CheckFailedError, InputError, KeyPair, Receipt, parse_records
from tangleway.basics.saved_copies import refuse_if_replaced
from tangleway.negotiation import SessionReceipt
from tangleway.settings import KeyFileError, read_key

MARKER_ENDING = ".gone"

SCHEMA_COOKIE = slice(40, 44)
"""The bytes of a SQLite file that count changes of its tables; zero until the first table is
created (https://sqlite.org/fileformat2.html, "The Database Header")."""

RESTORE = "bring it back from your backup (tangleway restore BACKUP)"


class MissingFileError(InputError):
    """A file is missing, although other data shows that it has existed."""


def marker_of(file: Path) -> Path:
    """Return the path of the marker which confirms that a file is missing."""
    return file.with_name(file.name + MARKER_ENDING)


def refuse_unless_gone(file: Path, problem: str, *, otherwise: str) -> None:
    """Refuse to continue without a file, unless its marker exists.

    Args:
        file: The missing file.
        problem: What is wrong; the message begins with it.
        otherwise: When and why the owner would create the marker, such as "to start without it".

    Raises:
        MissingFileError: There is no marker.
    """
    marker = marker_of(file)
    if not marker.exists():
        raise MissingFileError(
            f"{problem}: {RESTORE}; {otherwise}, run touch {shlex.quote(str(marker))}"
        )


def remove_marker(file: Path) -> None:
    """Delete the marker of a file that exists again, so that its next loss is noticed."""
    with suppress(OSError):
        marker_of(file).unlink()


def next_key_file(key_file: Path) -> Path:
    """Return the path at which `tangleway key` keeps a new key until it replaces the old one."""
    return key_file.with_name(f"{key_file.name}.next")


def replaced_keys(key_file: Path) -> list[KeyPair]:
    """Return the earlier keys that `tangleway key` has kept beside a key file, if readable."""
    keys = []
    for file in sorted(key_file.parent.glob(f"{key_file.name}.until-*")):
        with suppress(KeyFileError):
            keys.append(read_key(file))
    return keys


def require_finished_key_change(key_file: Path) -> None:
    """Refuse to use a key whose money and buyers may have moved to a new one.

    Raises:
        MissingFileError: A change of the key was interrupted.
    """
    new = next_key_file(key_file)
    with suppress(OSError):  # Usually there is no such file.
        if new.read_bytes() != key_file.read_bytes():
            raise MissingFileError(
                f"a change of {key_file} was interrupted, and {new} may have its money: repeat"
                " tangleway key site FOLDER"
            )


def is_journal_missing(journal: Path) -> bool:
    """Return whether a journal does not exist or has no tables.

    A journal has none if it was copied from a running program without its write-ahead log.
    """
    log = journal.with_name(f"{journal.name}-wal")
    try:
        with journal.open("rb") as file:
            header = file.read(SCHEMA_COOKIE.stop)
    except FileNotFoundError:
        return True
    except OSError:
        return False  # Opening the journal reports this.
    if not header:
        return True
    return header[SCHEMA_COOKIE] == bytes(4) and not (log.exists() and log.stat().st_size)


def require_journal(journal: Path, *, although: str) -> None:
    """Refuse to create a new journal in place of a missing one.

    Args:
        journal: The journal's file.
        although: The data which shows that the journal has existed.

    Raises:
        MissingFileError: The journal is missing, and has no marker.
    """
    refuse_if_replaced(journal)
    if is_journal_missing(journal):
        empty = f"is empty (was it copied without {journal.name}-wal?)"
        refuse_unless_gone(
            journal,
            f"{journal} {empty if journal.exists() else 'is missing'}, although {although}",
            otherwise="to start with an empty journal instead",
        )


def has_receipt_for(payee: bytes, folder: Path) -> bool:
    """Return whether a folder has the receipt of a payment to an account."""
    for file in folder.glob("*.json"):
        with suppress(OSError, InputError, CheckFailedError):
            receipt = Receipt.parse(SessionReceipt.parse(file.read_bytes()).ledger.encode())
            if parse_records(receipt.hold or receipt.record)[0]["target"].tobytes() == payee:
                return True
    return False
