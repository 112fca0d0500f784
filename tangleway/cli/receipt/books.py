"""Finds an owner's books of receipts.

A site has one book. 0.2.0 had one for each program, and these stay where they are, so the same
document can be found twice.
"""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from ledger_core import InputError
from tangleway.basics.add_ons import load_add_on
from tangleway.operations.folders.site_folder import JOURNAL, RECEIPTS
from tangleway.operations.sites.finding import find_site
from tangleway.operations.sites.layout import RECORDS, site_file_at, whole_site
from tangleway.records import RecordSettings
from tangleway.runtime.accounts import (
    BOOK_FILE,
    ReceiptBook,
    SaleDocument,
    noted_books,
    split_number,
)
from tangleway.settings import FilePath, load, read_table

ID_FROM = 100_000
"""From here on, digits that no book has as a number may be the start of an id."""


class _KioskFiles(msgspec.Struct, frozen=True, kw_only=True):
    """The settings by which a kiosk's file is recognised, and its folder."""

    card: str
    sellers: tuple[str, ...]
    data: FilePath = "kiosk-data"
    records: FilePath = ""


class _GateRecords(msgspec.Struct, frozen=True, kw_only=True):
    """The seller's data in a toll gate's own file."""

    records: RecordSettings


def kiosk_folder(file: Path) -> Path | None:
    """Return the data folder of a kiosk's settings file; None for any other file."""
    with suppress(InputError):
        return Path(load(file, _KioskFiles, is_part=True).data) if file.suffix == ".toml" else None
    return None


def books_near(paths: Iterable[Path | None]) -> list[ReceiptBook]:
    """Return the books at some files or folders, and those of kiosks whose settings lie beside."""
    folders: dict[Path, None] = {}
    for path in filter(None, paths):
        for folder in _receipt_folders(path.absolute()):
            with suppress(OSError):  # It may belong to another user.
                if (folder / BOOK_FILE).is_file():
                    folders[folder.resolve()] = None
    return [ReceiptBook(each) for each in folders]


def numbered_receipt(typed: str, books: Iterable[ReceiptBook]) -> SaleDocument | None:
    """Return the receipt with a number, or that of a credit note; None if the text is no number.

    Raises:
        InputError: No document has this number, or two books have given it.
    """
    if (parts := split_number(typed)) is None:
        return None
    series, number = parts
    found = {each.sale: book for book in books for each in book.with_number(number, series=series)}
    receipts = [book.of_sale(sale)[0] for sale, book in found.items()]
    if len(receipts) == 1:
        return receipts[0]
    if receipts:
        ids = " or ".join(each.content.number for each in receipts)
        raise InputError(f"name receipt {typed} by its id: {ids}")
    if series or number < ID_FROM:
        raise InputError(f"no receipt has the number {typed}: copy it, or the id, from the receipt")
    return None


def book_to_issue_in(own: Path, paths: Iterable[Path | None]) -> ReceiptBook:
    """Return the book of a seller's only kiosk, joined with that in its `own` folder; or that one.

    Raises:
        UnavailableError: A book cannot be used.
    """
    near = (each for path in filter(None, paths) for each in _kiosk_receipts(path.absolute()))
    kiosks = {each.resolve() for each in near if os.access(each, os.W_OK)} - {own.resolve()}
    if len(kiosks) != 1:
        return ReceiptBook(own)
    book = ReceiptBook(kiosks.pop())
    book.adopt(ReceiptBook(own))
    return book


def members_near(paths: Iterable[Path | None]) -> dict[str, str]:
    """Return the member of each sale on account, from the kiosks at or beside some paths.

    Raises:
        InputError: There is no kiosk.
    """
    if not (journals := kiosk_journals(paths)):
        raise InputError(
            "--by member needs the site's kiosk: name the site's settings file with --data, and set"
            " kiosk_socket in it"
        )
    members_by_dialogue = load_add_on("kiosk", "members").members_by_dialogue
    return {key: name for each in journals for key, name in members_by_dialogue(each).items()}


def kiosk_journals(paths: Iterable[Path | None]) -> list[Path]:
    """Return the journals of the kiosks at or beside some paths."""
    folders = {each.parent.resolve() for path in filter(None, paths) for each in _kiosks_of(path)}
    journals = (each / JOURNAL for each in sorted(folders))
    return [each for each in journals if os.path.isfile(each)]  # noqa: PTH113 (never raises)


def _kiosks_of(path: Path) -> Iterator[Path]:
    """Yield a path in the data folder of each kiosk near a path, or in the settings of its site."""
    from charger_agent import ChargerSettings

    yield from _kiosk_receipts(path.absolute())
    with suppress(InputError):
        file = find_site(path).settings_file if path.is_dir() or path.suffix == ".toml" else None
        if file is not None:
            yield from _kiosk_receipts(file.absolute())
            if socket := load(file, ChargerSettings).kiosk_path:
                yield file.parent / socket


def is_kiosks_sale(proof: Path, paths: Iterable[Path | None]) -> bool:
    """Return whether a kiosk near some paths has bought in a session, and so issues its receipt."""
    folders = (each for path in filter(None, paths) for each in _kiosk_receipts(path.absolute()))
    return any(os.path.exists(each / proof.name) for each in folders)  # noqa: PTH110 (never raises)


def records_near(path: Path) -> RecordSettings | None:
    """Return the seller's data of a site: its own, its kiosk's, or `records.toml` beside its file.

    Raises:
        SettingsError: That data is invalid.
    """
    if (layout := whole_site(path)) is not None:
        return layout.records()
    file = site_file_at(path)
    if file is None:
        return None
    if isinstance(read_table(file).get("records"), dict):
        return load(file, _GateRecords, is_part=True).records
    named = [file.with_name(RECORDS)]
    for other in sorted(file.parent.glob("*.toml")):
        with suppress(InputError):
            kiosk = load(other, _KioskFiles, is_part=True)
            if read_table(file).get("name") in [each.partition("@")[0] for each in kiosk.sellers]:
                named.insert(0, Path(kiosk.records))
    return next((load(each, RecordSettings) for each in named if each.is_file()), None)


def _receipt_folders(path: Path) -> Iterator[Path]:
    with suppress(InputError):
        if (layout := whole_site(path)) is not None:
            yield from (folder / RECEIPTS for folder in (layout.data, *layout.gate_folders))
    yield from (path, path / RECEIPTS)
    with suppress(OSError):
        journal = path if path.suffix == ".db" else path / JOURNAL
        yield from (book.file.parent for book in noted_books([journal]))
    with suppress(OSError):
        yield from sorted(path.glob(f"*/{RECEIPTS}"))
    yield from _kiosk_receipts(path)


def _kiosk_receipts(path: Path) -> Iterator[Path]:
    with suppress(InputError):
        if (layout := whole_site(path)) is not None:
            yield layout.kiosk_data / RECEIPTS
    with suppress(OSError):
        for file in sorted([*path.glob("*.toml"), *path.parent.glob("*.toml")]):
            if (data := kiosk_folder(file)) is not None:
                yield data / RECEIPTS
