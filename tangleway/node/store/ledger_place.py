"""The location of a node's ledger, saved next to its key.

So a node whose data directory is lost, or wrong in its settings, does not start a second ledger.
"""

from contextlib import suppress
from pathlib import Path

from tangleway.basics.whole_files import write_whole
from tangleway.node.errors import NoLedgerError
from tangleway.node.store.store_url import has_ledger


def check_place(data: Path, key_file: Path) -> None:
    """Refuse to create a ledger if this node has had one before.

    Args:
        data: The data directory in the settings.
        key_file: The file with the node's key.

    Raises:
        NoLedgerError: The node's ledger is missing, or in another directory.
    """
    note = _note_path(key_file)
    if has_ledger(data) or not note.is_file():
        return
    known = Path(note.read_text("utf-8").strip())
    if has_ledger(known):
        raise NoLedgerError(
            f'{data} has no ledger, but {known} has this node\'s: set data = "{known}", or delete'
            f" {note} to start another ledger."
        )
    raise NoLedgerError(
        f"{data} has no ledger, although this node has had one: bring it back from your backup"
        f" (tangleway restore BACKUP), or delete {note} to start an empty ledger."
    )


def note_place(data: Path, key_file: Path) -> None:
    """Save the ledger's location next to the key, if that folder is writable.

    Args:
        data: The data directory.
        key_file: The file with the node's key.
    """
    note = _note_path(key_file)
    content = f"{data.resolve()}\n"
    with suppress(OSError):
        if not note.exists() or note.read_text("utf-8") != content:
            write_whole(note, content.encode())


def _note_path(key_file: Path) -> Path:
    return key_file.with_name(f"{key_file.name}.data")
