"""Finds the files with an owner's sales, and which seller is the owner's, from a path.

The path is a seller's settings file, the folder of a site with its own ledger, any folder with
journals (such as a run's), or one journal.
"""

from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from ledger_core import InputError, TanglewayError
from tangleway.cli.network_currency import JOURNAL_FILES
from tangleway.cli.site_folder import JOURNAL, RECEIPTS, last_start, seller_key, site_folder
from tangleway.settings import FilePath, load, read_key


class SellerFile(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of a seller that its accounts need."""

    name: str = ""
    network: str = ""
    key_file: FilePath = ""
    journal: FilePath = JOURNAL
    receipts: FilePath = RECEIPTS
    pricing: dict[str, object] = {}
    outlets: object = None
    bays: object = None

    @property
    def time_zone(self) -> str:
        """The time zone of its prices; empty if the file names none."""
        return str(self.pricing.get("time_zone", ""))

    @property
    def role(self) -> str:
        """The seller's role on the broker; empty if the settings do not show it."""
        return "charger" if self.outlets else "car_park" if self.bays else ""


class SalesFiles(NamedTuple):
    """The files of one seller. Any of them may be lost."""

    journal: Path
    receipts: Path
    key_file: Path | None = None
    settings: SellerFile = SellerFile()

    @property
    def keys(self) -> set[bytes]:
        """The public keys in the key file and in its predecessors, as far as they can be read."""
        keys = set[bytes]()
        if (file := self.key_file) is not None:
            for each in (file, *file.parent.glob(f"{file.name}.until-*")):
                with suppress(TanglewayError):
                    keys.add(read_key(each).public_key)
        return keys


def sales_files(path: Path) -> list[SalesFiles]:
    """Return the files of all sellers at a path.

    Raises:
        InputError: There are neither journals nor a seller's receipts.
    """
    if path.suffix == ".toml":
        seller, folder = load(path, SellerFile, is_part=True), site_folder(path)
        if folder is not None:
            found = [_in_site_folder(folder, seller)]
        else:
            key_file = Path(seller.key_file) if seller.key_file else None
            found = [SalesFiles(Path(seller.journal), Path(seller.receipts), key_file, seller)]
    else:
        journals = [path] if path.is_file() else sorted(path.rglob(JOURNAL_FILES))
        found = [SalesFiles(each, each.parent / RECEIPTS) for each in journals if each.is_file()]
        if seller_key(path).exists():
            others = [each for each in found if each.journal != path / JOURNAL]
            found = [_in_site_folder(path, own_seller(path) or SellerFile()), *others]

    found = [each for each in found if each.journal.is_file() or each.receipts.is_dir()]
    if not found:
        raise InputError(
            f"{path} has no journal: name an agent's or run's folder, or the journal itself"
        )
    return found


def own_seller(path: Path) -> SellerFile | None:
    """Return the seller of a settings file or of a site folder; None if it is unknown."""
    if not path.is_dir():
        return load(path, SellerFile, is_part=True)
    if (start := last_start(path)) is not None:
        with suppress(InputError):  # The folder may have been copied without the settings.
            return load(start.settings_file, SellerFile, is_part=True)
    return None


def _in_site_folder(folder: Path, seller: SellerFile) -> SalesFiles:
    return SalesFiles(folder / JOURNAL, folder / RECEIPTS, seller_key(folder), seller)
