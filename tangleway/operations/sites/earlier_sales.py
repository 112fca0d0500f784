"""Keeps a seller that starts without `--with-ledger` from silently beginning a second journal."""

from collections.abc import Sequence
from pathlib import Path

import msgspec
import structlog

from ledger_core import InputError
from tangleway.operations.folders.site_folder import (
    JOURNAL,
    is_site_folder,
    seller_key,
    site_folder,
)
from tangleway.operations.sites.layout import SITE_KEYS, whole_site
from tangleway.runtime import is_journal_missing, set_up_logging
from tangleway.settings import FilePath, SettingsError, load, read_key


class _KeyAndJournal(msgspec.Struct, frozen=True, kw_only=True):
    key_file: FilePath = ""
    journal: FilePath = JOURNAL


def refuse_whole_sites(files: Sequence[Path]) -> None:
    """Refuse to start a single seller with the file of a whole site."""
    for file in files:
        layout = whole_site(file)
        if layout is not None and not layout.table.keys().isdisjoint(SITE_KEYS):
            raise InputError(f"{file} is a whole site: start it with tangleway site run")


def earlier_folder(files: Sequence[Path]) -> Path | None:
    """Return the site folder in which a seller must go on, because its sales are there.

    Returns:
        None unless the seller still has that folder's key, and would begin a new journal. With
        another key, it is another seller, and only gets a warning.

    Raises:
        SettingsError: The settings only work with a ledger of their own.
    """
    for file in files:
        seller = load(file, _KeyAndJournal, is_part=True)
        noted = site_folder(file)
        key = Path(seller.key_file)
        folder = noted or key.parent
        has_sales = is_site_folder(folder) and not is_journal_missing(folder / JOURNAL)
        if not (seller.key_file and has_sales and is_journal_missing(Path(seller.journal))):
            continue

        if noted and not key.exists():
            raise SettingsError(
                f"{file} has run with a ledger of its own, in {folder}: add --with-ledger, or start"
                " a charging site with tangleway site run"
            )
        own = seller_key(folder)
        if len(files) == 1 and own.exists() and read_key(own) == read_key(key):
            return folder
        if noted:
            set_up_logging()
            structlog.get_logger().warning(
                f"{seller.journal} is a new journal, and the earlier sales of {file} stay in"
                f' {folder}: to keep them in one, set journal = "{folder / JOURNAL}"'
            )
    return None
