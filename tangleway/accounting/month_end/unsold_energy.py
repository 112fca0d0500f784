"""The energy that a site has delivered in a month without being paid for it."""

from collections.abc import Sequence
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import NamedTuple

from charger_agent.staff.events import EVENTS_KEPT, events_since, read_stored
from charger_agent.staff.messages import SiteEvent, SiteEventKind
from ledger_core.units import WH_PER_KWH
from tangleway.accounting.sold_sessions import Days
from tangleway.basics.workbooks import SalesTable
from tangleway.records import RECEIPT_NUMBER_DIGITS


class UnsoldMonth(NamedTuple):
    """A month's unsold deliveries."""

    energy_wh: int
    sheet: SalesTable
    is_whole: bool
    """Whether the site has deleted none of them."""


def unsold_energy(journals: Sequence[Path], days: Days) -> UnsoldMonth:
    """Read the events in some sellers' journals; those of gates have none."""
    kept = EVENTS_KEPT[SiteEventKind.UNSOLD]
    month_us = days.times_us
    query = partial(events_since, kind=SiteEventKind.UNSOLD, since_us=month_us.start, count=kept)
    events: list[SiteEvent] = []
    is_whole = True
    for journal in journals:
        found = read_stored(journal, query)
        is_whole &= len(found) < kept
        events += (each for each in found if each.at_us in month_us)

    rows = [
        (
            *(days.cell(each.at_us), each.outlet, kwh_cell(each.energy_wh)),
            *(each.text or "without a sale", each.who, each.receipt[:RECEIPT_NUMBER_DIGITS]),
        )
        for each in events
    ]
    sheet = SalesTable("unsold energy", ("time", "outlet", "kWh", "why", "payer", "receipt"), rows)
    return UnsoldMonth(sum(each.energy_wh for each in events), sheet, is_whole)


def kwh_cell(energy_wh: int) -> Decimal:
    return round(Decimal(energy_wh) / WH_PER_KWH, 3)
