"""The read-only check of a site's stored data, which `site run` and `doctor` share."""

from pathlib import Path

from ledger_core import DamagedError
from tangleway.basics.add_ons import load_add_on
from tangleway.basics.saved_copies import refuse_if_replaced
from tangleway.node import audit
from tangleway.node.store import has_ledger, refuse_replaced_ledger
from tangleway.operations.folders.site_folder import LEDGER, NODE_KEY
from tangleway.operations.sites import local_ledger
from tangleway.operations.sites.earlier_data import book_of, journals_of
from tangleway.operations.sites.preparing import founding_seller, refuse_if_lost
from tangleway.operations.sites.site_file import PartSettings
from tangleway.runtime import check_journal_file, is_journal_missing, require_key_and_journal
from tangleway.settings import read_key


def check_stored_data(site: PartSettings, *, is_thorough: bool) -> None:
    """Check that a site's programs can start with its keys, journals, book and ledger.

    Args:
        is_thorough: Whether to read large files and the whole ledger, too. At a start, their
            programs do that, without making customers wait.

    Raises:
        MissingFileError: A key or a journal is lost.
        SavedCopyError: A file was deleted or replaced while the site ran.
        KeyFileError: A key is damaged.
        DamagedError: Another file is.
        JournalVersionError: A newer program has written a journal.
    """
    refuse_replaced_ledger(site.layout.data / LEDGER)
    refuse_if_replaced(book_of(site).file)
    for journal in journals_of(site):
        refuse_if_replaced(journal)
        if not is_journal_missing(journal):
            check_journal_file(journal, is_thorough=is_thorough)
    book_of(site).check_file(is_thorough=is_thorough)

    for seller in site.sellers.values():
        if Path(seller.key_file).exists():
            require_key_and_journal(seller)
        elif not (site.layout.has_own_ledger and seller is site.first_seller):
            refuse_if_lost(Path(seller.key_file), beside=Path(seller.journal))
    if site.kiosk is not None:
        load_add_on("kiosk", "key").check_key_and_journal(Path(site.kiosk.data))

    data = site.layout.data
    if is_thorough and site.layout.has_own_ledger and has_ledger(data / LEDGER):
        _check_ledger(site, data)


def _check_ledger(site: PartSettings, data: Path) -> None:
    read_key(data / NODE_KEY)
    result = audit.audit(data / LEDGER)
    if not result.ok:
        raise DamagedError(f"{data / LEDGER} is damaged ({result.reason}): restore your backup")
    local_ledger.check_against_size(
        site.sellers[founding_seller(site)], folder=data, size=result.size
    )
