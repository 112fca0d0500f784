"""Lets a site go on with its folders and its book of receipts, and stops it if one is lost."""

from pathlib import Path

from tangleway.operations.folders.site_folder import (
    JOURNAL,
    RECEIPTS,
    folder_note,
    is_empty,
    require_folder,
)
from tangleway.operations.sites.seller_kinds import GATE_PARTS
from tangleway.operations.sites.site_file import PartSettings
from tangleway.runtime import SystemClock, remove_marker
from tangleway.runtime.accounts import (
    ReceiptBook,
    join_books,
    noted_books,
    require_book,
)


def require_earlier_data(site: PartSettings) -> None:
    """Check that a site has the folders and the book of its last start.

    Raises:
        MissingFileError: One is lost, and the owner has not confirmed that.
    """
    for folder in _lost_folders(site):
        require_folder(folder)
    require_book(book_of(site), noted_books(journals_of(site)))


def continue_book(site: PartSettings) -> None:
    """Join the books of a site's parts before any of them issues; after a loss, begin a series."""
    book = book_of(site)
    lost = _lost_folders(site)
    now_us = SystemClock().now_us()
    folders = [Path(each.receipts) for each in site.sellers.values()]
    folders += [each / RECEIPTS for each in site.layout.gate_folders]
    join_books(book, noted=noted_books(journals_of(site)), folders=folders, now_us=now_us)
    if any(book.file.is_relative_to(each) for each in lost):
        book.begin_series(now_us=now_us)
    for folder in lost:
        remove_marker(folder)


def _lost_folders(site: PartSettings) -> list[Path]:
    """Return the folders that are missing or empty, although a start has left a file about them."""
    layout = site.layout
    signs = {}
    if site.charger is None or Path(site.charger.journal).parent == layout.data:
        signs[layout.data] = folder_note(layout.file)
    if site.kiosk:
        signs[Path(site.kiosk.data)] = layout.run_folder / "kiosk.toml"
    for part, seller in site.sellers.items():
        if part in GATE_PARTS:
            signs.setdefault(Path(seller.key_file).parent, layout.run_folder / f"{part}.toml")
    return [folder for folder, sign in signs.items() if sign.exists() and is_empty(folder)]


def book_of(site: PartSettings) -> ReceiptBook:
    seller = site.first_seller
    assert seller.receipt_book is not None, "the site provides it"
    return ReceiptBook(seller.receipt_book.folder_or(seller.receipts))


def journals_of(site: PartSettings) -> list[Path]:
    kiosks = [Path(site.kiosk.data, JOURNAL)] if site.kiosk else []
    return [*(Path(each.journal) for each in site.sellers.values()), *kiosks]
