"""Draws a site's overview after a simulated day: real agents, and emulated stations and cars."""

import asyncio
import os
import time
from contextlib import suppress
from pathlib import Path

from charger_agent.staff import SiteHistory, SiteView
from docs.pictures.draw_dashboard import draw_screen
from ledger_core import TOKEN, RefusedError, using_currency
from tangleway.accounting.sales_files import SalesFiles, SellerFile
from tangleway.accounting.sales_list import SalesList
from tangleway.records.listed_sales import ListedSale
from tangleway.runtime.journal.sql_journal import open_engine
from tangleway.runtime.journal.tables import DialogueRow, dialogue_values, upsert
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.ordinary.nights.staffed_garage import StaffedGarage, watch
from tests.unit.tangleway.dashboard.still_site import site_app
from tests.visits.stage import EURO

BUILDING_KW = (
    7,
    6,
    6,
    6,
    6,
    8,
    14,
    21,
    19,
    14,
    12,
    15,
    19,
    16,
    12,
    12,
    18,
    23,
    23,
    23,
    20,
    16,
    12,
    9,
)

# Hours since the midnight before the first car arrives.
FIRST_H = 21
NOW_H = 45.67

STAYS = [
    Stay(5, "member", 21.1, 23, 15),
    *(Stay(outlet, "member", 21.8 + outlet / 2, 30.5, 75 - 6 * outlet) for outlet in (6, 7, 8)),
    Stay(5, "member", 31.5, 34, 14),
    Stay(6, "member", 34.8, 38, 24),
    Stay(7, "member", 35.6, 39, 22),
    Stay(9, "member", 40.2, 43.5, 26),
    Stay(1, "member", 44.4, 55, 30, ready=55, minimum_kwh=30, named_kwh=30),
    Stay(2, "member", 45.1, 55, 16, ready=55, minimum_kwh=16, named_kwh=16, amperes=11),
    Stay(3, "member", 43.5, 56, 44, ready=55, named_kwh=44, minimum_kwh=0),
    Stay(4, "member", 44.1, 56, 20, ready=54, named_kwh=20, minimum_kwh=0),
    *(Stay(outlet, "nobody", 45.3 - outlet / 20, 56, 30) for outlet in (5, 6, 7, 8)),
]


def draw(_: Path) -> None:
    """Write `dashboard_site.svg`."""
    os.environ["TZ"] = "UTC"
    time.tzset()
    with using_currency(EURO):
        view, history, sales = simulate()
        app = site_app(view, history, sales=sales)
        asyncio.run(draw_screen(app, title="tangleway dashboard", name="site", has_sales=True))


def simulate() -> tuple[SiteView, SiteHistory, list[ListedSale]]:
    """Return what the site answers at the end of the day, and the sales in its journal."""
    loads_w = [1_000 * each for each in BUILDING_KW[FIRST_H:] + BUILDING_KW[:FIRST_H]]
    orders = [{"at_s": 20 * 3_600, "limit_w": 10_000}, {"at_s": 22.9 * 3_600}]
    return watch(
        Night(STAYS, (Outage(45.35, "network", 600, (9,)),), site_a=72),
        _last_hour,
        meter={
            "driver": "simulated",
            "valid_for_s": 900,
            "options": {"building_w": loads_w, "every_s": 300},
        },
        operator={"driver": "simulated", "options": {"orders": orders}},
    )


async def _last_hour(garage: StaffedGarage) -> tuple[SiteView, SiteHistory, list[ListedSale]]:
    members = garage.site.folder / "members.csv"
    head, *rows = dict.fromkeys(members.read_text().splitlines())
    at_limit = "Flat 12,04AA0012" + "," * head.count(",") + "0"
    members.write_text("\n".join([f"{head},limit", *rows, at_limit]))
    await garage.site.town.grant("guest", 50 * TOKEN)

    await garage.until(45)
    await garage.buy("guest", 8, for_s=900)
    await garage.until(45.5)
    garage.bays[5].station.tap(1, "04AA0012")
    garage.bays[6].station.tap(1, "04D2E91A")
    with suppress(RefusedError):
        await garage.buy("empty-card", 7)
    await garage.until(NOW_H)
    sales = await _sales_of(garage)
    return await garage.ask(), await garage.ask("history", SiteHistory), sales


async def _sales_of(garage: StaffedGarage) -> list[ListedSale]:
    """Return the site's sales. The simulation keeps them in memory, so they are saved first."""
    file = garage.site.folder / "staff.db"
    entries = await garage.sales_journal.sessions()
    engine = open_engine(file)
    with engine.begin() as connection:
        upsert(connection, DialogueRow, [dialogue_values(each) for each in entries])
    engine.dispose()

    seller = SalesFiles(file, file.parent / "receipts", settings=SellerFile(name=garage.site.name))
    sales = SalesList([seller], books=[]).read(None, None).rows
    assert sales, "the simulated day has no sales"
    return sales
