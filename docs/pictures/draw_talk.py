"""Draws the charts of the included district, after a few changes in its evening."""

import asyncio
from pathlib import Path

import tangleway as tw
from docs.pictures.draw_dashboard import SIZE
from docs.pictures.terminal import save_svg
from tangleway.dashboard.town_viewer import TownViewer
from tangleway.dashboard.town_window import TownApp
from tangleway.runtime import SystemClock
from tests.unit.tangleway.dashboard.still_site import settled_picture


def draw(folder: Path) -> None:
    """Write `dashboard_charts.svg`."""
    charge = {"step": "charge", "energy_wh": "20 kWh"}
    with tw.start("district", record=folder / "day.rec") as town:
        town.run_until("18:00")
        town.set("birch-kerb", price="0.68")
        town.run_until("19:30")
        town.add({"count": 5, "place": "dock-high", "charge_percent": 20, "itinerary": [charge]})
        town.run_until("22:20")
        asyncio.run(_draw_charts(TownViewer(town, clock=SystemClock(), finish=town.outcome)))


async def _draw_charts(viewer: TownViewer) -> None:
    app = TownApp(viewer)
    async with app.run_test(size=SIZE) as pilot:
        await pilot.press("8", "down")
        await settled_picture(pilot)
        save_svg("dashboard_charts.svg", app.export_screenshot(title="tangleway simulate --watch"))
