"""Compares a site's file with its latest start, and names what the next start would break.

The latest start has left each part's settings in the run folder.
"""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from charger_agent import ChargerSettings
from charger_agent.outlet_changes import has_other_socket, is_displaced, saved_sockets, sockets_in
from ledger_core import TanglewayError
from tangleway.basics.add_ons import load_add_on
from tangleway.operations.folders.site_folder import JOURNAL
from tangleway.operations.sites.open_sales import OpenSales, open_sales, open_sales_in
from tangleway.operations.sites.seller_kinds import SELLER_KINDS, SellerPart
from tangleway.operations.sites.site_file import PartSettings
from tangleway.runtime import JournalReader, is_journal_missing
from tangleway.settings import read_table

PRINT = "print new ones with tangleway site stickers"


def edit_warnings(site: PartSettings, *, is_starting: bool = False) -> Iterator[str]:
    """Yield a sentence for each open sale and each sticker that a site's file would break.

    Args:
        is_starting: Whether it is too late to spare the sales. Alerts then name them instead.
    """
    with suppress(TanglewayError):  # The start reports a journal that cannot be read.
        if not is_starting:
            yield from _broken_sales(site)
        if last_start(site, "kiosk"):
            yield from _broken_stickers(site)


def _broken_sales(site: PartSettings) -> Iterator[str]:
    for part, sales in removed_sellers(site).items():
        advice = "open the exit by hand" if sales.parked else "tell the drivers"
        yield (
            f"the {SELLER_KINDS[part].label} is no longer in the file, so the next start ends"
            f" {sales}: wait until it has no customers, or {advice}"
        )
    if site.charger is not None:
        yield from _displaced_charges(site.charger)


def last_start(site: PartSettings, part: str) -> dict[str, Any]:
    """Return the settings with which a part has last run; empty if they are unknown."""
    file = site.layout.run_folder / f"{part}.toml"
    return read_table(file) if file.is_file() else {}


def removed_sellers(site: PartSettings) -> dict[SellerPart, OpenSales]:
    """Return the sellers that are gone from a site's file, but still have customers."""
    gone = (part for part in SELLER_KINDS if part not in site.sellers)
    found = {}
    for part in gone:
        with suppress(TanglewayError):  # A removed seller's files must not keep the site closed.
            if last_start(site, part):
                found[part] = open_sales(last_journal(site, part))
    return {part: sales for part, sales in found.items() if sales}


def last_journal(site: PartSettings, part: SellerPart) -> Path:
    """Return the journal with which a seller has last run."""
    named = Path(last_start(site, part).get("journal", ""))
    return named if named.is_file() else SELLER_KINDS[part].data_in(site.layout.data) / JOURNAL


def _displaced_charges(charger: ChargerSettings) -> Iterator[str]:
    if is_journal_missing(journal := Path(charger.journal)):
        return
    with JournalReader(journal) as reader:
        before = saved_sockets(reader)
    names = {each.name for each in charger.outlets}
    for outlet in dict.fromkeys(open_sales(journal).outlets):
        if is_displaced(outlet, charger, before=before):
            change = (
                "now leads to another socket" if outlet in names else "is no longer in the file"
            )
            yield (
                f"outlet {outlet} {change}, so the next start ends its charge: wait until that"
                " charge is over, or tell its driver to pay again"
            )


def _broken_stickers(site: PartSettings) -> Iterator[str]:
    if site.kiosk is None:
        if open_sales_in(site.layout.data):
            yield "the table [kiosk] is gone: no sticker works, and visitors cannot end their sales"
        return
    kiosk = last_start(site, "kiosk")
    if (address := kiosk.get("address", site.kiosk.address)) != site.kiosk.address:
        yield f"all stickers lead to the old address {address}: {PRINT}"
        return

    will_follow = load_add_on("kiosk", "names").will_follow
    sold = {str(each).partition("@")[0] for each in kiosk.get("sellers", ())}
    for part, kind in SELLER_KINDS.items():
        name = last_start(site, part).get("name")
        if name not in sold:
            continue
        if (seller := site.sellers.get(part)) is None:
            yield f"the stickers of the {kind.label} {name} no longer work: remove them"
        elif name != seller.name and not will_follow(site.kiosk, name, to=seller.name):
            cars = ", and let parked cars out by hand" if part == "car_park" else ""
            yield f"the stickers with the name {name} no longer work: {PRINT}{cars}"
    if site.charger is not None:
        yield from _outlet_stickers(site.charger, last_start(site, "charger"))


def _outlet_stickers(charger: ChargerSettings, last: dict[str, Any]) -> Iterator[str]:
    names = {each.name for each in charger.outlets}
    for name in (each["name"] for each in last.get("outlets", ())):
        if name not in names:
            yield f"the sticker of outlet {name} no longer works: remove it, or {PRINT}"
    if is_journal_missing(journal := Path(charger.journal)):
        return
    with JournalReader(journal) as reader:
        before = saved_sockets(reader)
    now = sockets_in(charger)
    for name in now:
        if has_other_socket(name, before=before, now=now):
            yield f"the sticker of outlet {name} now sells another socket: check that it is on that"
