"""The *site folder* of a seller that runs with `--with-ledger`: its keys, ledger and journal.

Each start saves two notes, so that commands can be given either the folder or the settings file:
`site.toml.data` beside the settings names the folder, and `started.toml` in the folder names the
settings. Both paths are relative, so they stay right if everything is moved or restored elsewhere.
"""

import os
from contextlib import suppress
from pathlib import Path

import msgspec

from tangleway.agent_programs import AGENT_PROGRAMS
from tangleway.dashboard import state_folder
from tangleway.settings import FilePath, SettingsError, dump, load
from tangleway.whole_files import write_whole

NODE_KEY, NODE_SETTINGS, GENESIS = "node.key", "node.toml", "genesis.bin"
LEDGER, JOURNAL, RECEIPTS = "ledger", "journal.db", "receipts"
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


def default_folder(verb: str, name: str) -> Path:
    """Return the site folder of a seller that is started without `--data`."""
    return state_folder(os.environ) / f"{verb}s" / name


def is_site_folder(folder: Path) -> bool:
    """Return whether a folder has the files of `--with-ledger`, even if some of them are lost."""
    return any((folder / name).is_file() for name in (GENESIS, START_NOTE))


def site_folder(settings_file: Path) -> Path | None:
    """Return the site folder of a seller; None if it runs without `--with-ledger`.

    Raises:
        SettingsError: The settings cannot be read.
    """
    seller = load(settings_file, _SellerFiles, is_part=True)
    journal = Path(seller.journal)
    has_own_files = Path(seller.key_file).is_file() and journal.exists()
    if (noted := noted_folder(settings_file)) is not None:
        # A seller that has run in both ways counts by the later one.
        is_outdated = has_own_files and journal_changed_ns(journal) > journal_changed_ns(
            noted / JOURNAL
        )
        return None if is_outdated else noted
    if has_own_files or not seller.name:
        return None

    # Earlier releases saved no note.
    usual = [default_folder(verb, seller.name) for verb in AGENT_PROGRAMS]
    beside = settings_file.absolute().parent / "data"
    if not (journal.exists() or Path(seller.key_file).is_file() or (beside / START_NOTE).exists()):
        usual.append(beside)
    return next(filter(is_site_folder, usual), None)


def noted_folder(settings_file: Path) -> Path | None:
    """Return the site folder of the last start with these settings; None if it no longer exists."""
    try:
        noted = folder_note(settings_file).read_text("utf-8").removesuffix("\n")
    except (OSError, UnicodeDecodeError):
        return None
    folder = (settings_file.parent / noted).resolve()
    return folder if noted and folder.is_dir() else None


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
    folder, given = folder.resolve(), Path(start.settings_file)
    settings_file = given.parent.resolve() / given.name
    relative = msgspec.structs.replace(start, settings_file=os.path.relpath(settings_file, folder))
    with suppress(OSError):
        write_whole(folder / START_NOTE, dump(relative).encode())
        place = os.path.relpath(folder, settings_file.parent)
        write_whole(folder_note(settings_file), f"{place}\n".encode())


def seller_key(folder: Path) -> Path:
    """Return the path of the seller's key in a site folder; the file may be lost."""
    if (start := last_start(folder)) is not None and start.verb in SELLER_KEYS:
        return folder / SELLER_KEYS[start.verb]
    keys = [folder / name for name in SELLER_KEYS.values()]
    return next(filter(Path.exists, keys), keys[0])


def journal_changed_ns(journal: Path) -> int:
    """Return when a journal or a file of SQLite beside it was last written. [ns since 1970]"""
    files = (journal, journal.with_name(f"{journal.name}-wal"))
    return max(
        (file.stat().st_mtime_ns for file in files if file.exists() and file.stat().st_size),
        default=0,
    )
