"""Answers which sales are open, for each command that could end one.

It only reads the sellers' journals, so they may be running, and their settings may be gone.
"""

from dataclasses import dataclass
from pathlib import Path

import msgspec

from parking_agent import PARKED_NOTE, ParkedCar
from tangleway.negotiation import Service
from tangleway.operations.folders.site_folder import JOURNAL
from tangleway.operations.sites.seller_kinds import SELLER_KINDS
from tangleway.runtime import JournalReader, is_journal_missing


@dataclass(frozen=True, kw_only=True)
class OpenSales:
    """The customers that one or several sellers still have."""

    outlets: tuple[str, ...] = ()
    """The outlet of each charge that runs or is agreed."""
    parked: int = 0
    """The cars inside a car park."""
    others: int = 0
    """Other sales that have not ended, such as a toll or an entry."""
    at_barriers: bool = False
    """Whether a driver has paid, and waits for a barrier or is on the way to it."""

    def __len__(self) -> int:
        return len(self.outlets) + self.parked + self.others

    def __add__(self, other: "OpenSales") -> "OpenSales":
        return OpenSales(
            outlets=self.outlets + other.outlets,
            parked=self.parked + other.parked,
            others=self.others + other.others,
            at_barriers=self.at_barriers or other.at_barriers,
        )

    def __str__(self) -> str:
        parts = []
        if self.outlets:
            noun = "a charge at outlet" if len(self.outlets) == 1 else "charges at outlets"
            parts.append(f"{noun} {', '.join(self.outlets)}")
        for count, noun in ((self.parked, "parked car"), (self.others, "unfinished sale")):
            if count:
                parts.append(f"{count} {noun}{'' if count == 1 else 's'}")
        return " and ".join(parts)


def open_sales(journal: Path, *, now_us: int = 0) -> OpenSales:
    """Return the customers of one seller.

    Args:
        now_us: The time, after which a paid way out must still be valid to count for `at_barriers`.

    Raises:
        JournalUnavailableError: The journal cannot be read.
    """
    if is_journal_missing(journal):
        return OpenSales()
    with JournalReader(journal) as reader:
        sales = reader.open_sales()
        stays = [msgspec.msgpack.decode(each, type=ParkedCar) for each in reader.notes(PARKED_NOTE)]

    inside = [each for each in stays if each.is_in and not each.is_out]
    of_cars = {name.hex() for car in inside for name in (car.stay, car.billed_in, *car.names)}
    outlets = [each.agreed.get("place", "") for each in sales if each.service == Service.CHARGE]
    others = [each for each in sales if each.service != Service.CHARGE]
    others = [each for each in others if each.dialogue not in of_cars]
    return OpenSales(
        outlets=tuple(sorted(outlets)),
        parked=sum(each.ticket is None for each in inside),
        others=len(others),
        at_barriers=bool(others) or any(each.exit_by_us > now_us for each in inside),
    )


def open_sales_in(data: Path) -> OpenSales:
    """Return the customers of all sellers that have their journals in a site's data folder."""
    journals = (kind.data_in(data) / JOURNAL for kind in SELLER_KINDS.values())
    return sum(map(open_sales, journals), OpenSales())
