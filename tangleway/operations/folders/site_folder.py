"""The *site folder* of a seller that runs with `--with-ledger`: its keys, ledger and journal.

Each start saves two notes, so that commands can be given either the folder or the settings file:
`site.toml.data` beside the settings names the folder, and `started.toml` in the folder names the
settings. Both paths are relative, so they stay right if everything is moved or restored elsewhere.
"""

import os
from contextlib import suppress
from pathlib import Path

import msgspec

from ledger_core import TanglewayError
from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.basics.user_files import SETTINGS_BYTES_MAX, read_file
from tangleway.basics.whole_files import write_whole
from tangleway.dashboard import state_folder
from tangleway.operations.folders.network_currency import AGENTS
from tangleway.settings import FilePath, SettingsError, dump, load, read_key

NODE_KEY = "node.key"
NODE_SETTINGS = "node.toml"
GENESIS = "genesis.bin"
LEDGER = "ledger"
JOURNAL = "journal.db"
RECEIPTS = "receipts"
START_NOTE = "started.toml"

SELLER_KEYS = {"charger": "charger.key", "parking": "car_park.key", "toll": "toll.key"}
"""The name of the seller's key in a site folder, by the command that starts the seller."""


class SiteStart(msgspec.Struct, frozen=True, kw_only=True):
    """How the seller of a site folder was last started."""

    verb: str
    """The command, such as `charger`."""
    settings_file: FilePath
    """The seller's settings."""
    named_key: str = ""
    """The public key in the settings' `key_file`, hexadecimal; empty if there is no such file."""


class _SellerFiles(msgspec.Struct, frozen=True, kw_only=True):
    """The settings that show whether a seller has run without `--with-ledger`."""

    name: str = ""
    key_file: FilePath = ""
    journal: FilePath = JOURNAL
    ledger: dict[str, object] = {}


def default_folder(verb: str, name: str) -> Path:
    """Return the site folder of a seller that is started without `--data`."""
    return state_folder(os.environ) / f"{verb}s" / name


def is_site_folder(folder: Path) -> bool:
    """Return whether a folder has the files of `--with-ledger`, even if some of them are lost."""
    return any((folder / name).is_file() for name in (GENESIS, START_NOTE))


def site_folder(settings_file: Path) -> Path | None:
    """Return the site folder of a seller; None if it runs without `--with-ledger`.

    The note beside the settings decides, unless the seller has since sold with the key and journal
    that its settings name. Without a note, the folder is looked for at its default path, then
    beside the settings.

    Raises:
        SettingsError: The settings cannot be read.
    """
    seller = load(settings_file, _SellerFiles, is_part=True)
    journal = Path(seller.journal)
    has_own_files = Path(seller.key_file).is_file() and journal.exists()
    if (noted := noted_folder(settings_file)) is not None:
        return None if has_own_files and _has_sold_since(seller, noted) else noted
    if has_own_files or not seller.name:
        return None

    # The site has never run, or only with 0.1.0, which may have saved no note.
    usual = [default_folder(verb, seller.name) for verb in AGENT_PROGRAMS]
    if found := next(filter(is_site_folder, usual), None):
        return found
    if Path(seller.key_file).is_file():
        return None
    beside = sorted(settings_file.absolute().parent.glob(f"*/{GENESIS}"))
    return next((each.parent for each in beside if _has_started(seller, each.parent)), None)


def _has_sold_since(seller: _SellerFiles, folder: Path) -> bool:
    """Return whether a seller has used its own key and journal since it last ran in a site folder.

    Another seller may have its journal at the same default path.
    """
    from tangleway.runtime import JournalReader  # Importing it takes half a second.

    if journal_changed_ns(Path(seller.journal)) < journal_changed_ns(folder / JOURNAL):
        return False
    with suppress(TanglewayError), JournalReader(Path(seller.journal)) as journal:
        offer = journal.latest_offer()
        return offer is not None and offer.seller == read_key(seller.key_file).public_key
    return False


def _has_started(seller: _SellerFiles, folder: Path) -> bool:
    """Return whether a seller without a key of its own has started a site folder that has no note.

    The folder's node then has the seller's address. A seller that only shares this node has that
    address too, but it also names the node's key and has a journal.
    """
    if (folder / START_NOTE).exists() or not (folder / AGENTS).exists():
        return False
    own = seller.ledger
    node = load(folder / AGENTS, _SellerFiles, environment={}).ledger
    if not own or own.get("endpoint") != node.get("endpoint"):
        return False
    return own.get("node_key") != node.get("node_key") or not Path(seller.journal).exists()


def noted_folder(settings_file: Path) -> Path | None:
    """Return the site folder of the last start with these settings; None if it no longer exists."""
    folder = last_folder(settings_file)
    return folder if folder and folder.is_dir() else None


def last_folder(settings_file: Path) -> Path | None:
    """Return the site folder of the last start with these settings, even if it is lost."""
    try:
        noted = (
            read_file(folder_note(settings_file), SETTINGS_BYTES_MAX).decode().removesuffix("\n")
        )
    except (OSError, UnicodeDecodeError):
        return None
    return (settings_file.parent / noted).resolve() if noted else None


def is_empty(folder: Path) -> bool:
    """Return whether a folder is missing or has no data, like one whose disk is not mounted."""
    try:
        names = {each.name for each in folder.iterdir()}
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    has_key = any(each.endswith(".key") for each in names)
    return not has_key and names.isdisjoint({JOURNAL, LEDGER, GENESIS, RECEIPTS, "money.toml"})


def require_folder(folder: Path) -> None:
    """Refuse to begin again in a folder that an earlier start has used.

    Raises:
        MissingFileError: The folder `is_empty`, and has no marker.
    """
    from tangleway.runtime import refuse_unless_gone

    if is_empty(folder):
        state = "empty" if folder.exists() else "missing"
        refuse_unless_gone(
            folder,
            f"{folder} is {state}, although this site has run before",
            otherwise="to begin again without its keys, money and sales",
        )


def folder_note(settings_file: Path) -> Path:
    """Return the path of the note that names a seller's site folder."""
    return settings_file.with_name(f"{settings_file.name}.data")


def last_start(folder: Path) -> SiteStart | None:
    """Return how the seller of a site folder was last started; None if that is unknown."""
    try:
        return load(folder / START_NOTE, SiteStart, environment={}, is_part=True)
    except SettingsError:
        return None


def save_start(folder: Path, start: SiteStart) -> None:
    """Save both notes, as far as their folders can be written."""
    folder = folder.resolve()
    given = Path(start.settings_file)
    settings_file = given.parent.resolve() / given.name
    relative = msgspec.structs.replace(start, settings_file=os.path.relpath(settings_file, folder))
    with suppress(OSError):
        write_whole(folder / START_NOTE, dump(relative).encode())
        note_folder(settings_file, folder)


def note_folder(settings_file: Path, folder: Path) -> None:
    """Save the note beside a seller's settings, if their folder can be written."""
    place = os.path.relpath(folder.resolve(), settings_file.parent.resolve())
    with suppress(OSError):
        write_whole(folder_note(settings_file), f"{place}\n".encode())


def seller_key(folder: Path) -> Path:
    """Return the path of the seller's key in a site folder; the file may be lost."""
    if (start := last_start(folder)) is not None and start.verb in SELLER_KEYS:
        return folder / SELLER_KEYS[start.verb]
    keys = [folder / name for name in SELLER_KEYS.values()]
    return next(filter(Path.exists, keys), keys[0])


def journal_changed_ns(journal: Path) -> int:
    """Return when a journal or a file of SQLite beside it was last written. [ns since 1970]"""
    files = filter(Path.exists, (journal, journal.with_name(f"{journal.name}-wal")))
    # A program that only reads may have created an empty write-ahead log.
    return max((each.st_mtime_ns for each in map(Path.stat, files) if each.st_size), default=0)
