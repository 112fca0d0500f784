"""The files in which a seller keeps its sales."""

from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from ledger_core import KeyPair, TanglewayError
from tangleway.settings import FilePath, read_key


class SellerFile(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of a seller that its accounts need."""

    name: str = ""
    network: str = ""
    key_file: FilePath = ""
    journal: FilePath = "journal.db"
    receipts: FilePath = "receipts"
    operator_folder: FilePath | None = None
    pricing: dict[str, object] = {}
    outlets: object = None
    bays: object = None
    card: object = None
    """Only cars and kiosks have one."""

    @property
    def time_zone(self) -> str:
        """The time zone of its prices; empty if the file names none."""
        return str(self.pricing.get("time_zone", ""))

    @property
    def role(self) -> str:
        """The seller's role on the broker; empty if the settings do not show it."""
        if self.outlets and not self.card:
            return "charger"
        if self.bays:
            return "car_park"
        return "toll" if "classes" in self.pricing else ""


class SalesFiles(NamedTuple):
    """The files of one seller. Any of them may be lost."""

    journal: Path
    receipts: Path
    key_file: Path | None = None
    settings: SellerFile = SellerFile()

    @property
    def keys(self) -> set[bytes]:
        return {each.public_key for each in self.key_pairs}

    @property
    def key_pairs(self) -> list[KeyPair]:
        """The keys in the key file and in its predecessors, as far as they can be read."""
        keys = []
        if (file := self.key_file) is not None:
            for each in (file, *file.parent.glob(f"{file.name}.until-*")):
                with suppress(TanglewayError):
                    keys.append(read_key(each))
        return keys
