"""Draws the screen of a car park at a real site with emulated barriers, while it has troubles."""

import asyncio
from pathlib import Path

from docs.pictures.terminal import save_svg
from tangleway.dashboard.app import DashboardApp
from tests.integration.support.whole_site import owner_in
from tests.parking.staffed_gates import sees
from tests.sites.troubled_site import cause_troubles, dashboard_of

SIZE = (100, 26)
"""Size of the terminal: columns and rows."""


def draw(folder: Path) -> None:
    """Write `dashboard_parking.svg`."""
    with owner_in(folder) as owner:
        cause_troubles(owner)
        asyncio.run(_draw_screen(dashboard_of(owner)))


async def _draw_screen(app: DashboardApp) -> None:
    async with app.run_test(size=SIZE) as pilot:
        await pilot.press("0")
        await sees(app, "2 alerts", "car waits", "today")
        await pilot.press("down", "down", "down")
        await pilot.pause()
        save_svg("dashboard_parking.svg", app.export_screenshot(title="tangleway dashboard"))
