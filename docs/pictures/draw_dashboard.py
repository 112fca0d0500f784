"""Draws the dashboard from a recording."""

import asyncio
import subprocess
from pathlib import Path

from docs.pictures.terminal import save_svg
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.recording import Recording
from tangleway.dashboard.replaying import ReplayViewer
from tangleway.runtime import SystemClock
from tests.support.patience import until
from tests.unit.tangleway.dashboard.still_site import settled_picture

SIZE = (120, 35)
"""Size of the terminal: columns and rows."""

MOMENT_S = 112
"""The second of the recording that the map shows: the morning peak."""

CAR = "commuter-hill-3"
"""A car that drives round the toll then."""


class Moment(ReplayViewer):
    """Shows one moment of a recording, as the dashboard showed it then."""

    playback_state = ""
    is_paused = False

    def tick(self) -> None:
        """Do nothing, so that time stands still."""

    def seek(self, seconds: float) -> bool:
        """Go to the given second of the recording."""
        is_done = super().seek(seconds)
        self.shown.replayed = False
        self.acknowledge(None)
        return is_done


def draw(folder: Path) -> None:
    """Simulate the included district, and write `dashboard_map.svg`."""
    file = folder / "district.rec"
    command = ["tangleway", "simulate", "district", "--record", file]
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    viewer = Moment(Recording(file), clock=SystemClock())
    viewer.seek(MOMENT_S)
    asyncio.run(draw_screen(DashboardApp(viewer), title="tangleway dashboard", car=CAR))


async def draw_screen(
    app: DashboardApp, *, title: str, name: str = "", has_sales: bool = False, car: str = ""
) -> None:
    """Write `dashboard_<name>.svg`, by default with the name of the screen."""
    async with app.run_test(size=SIZE) as pilot:
        await until(lambda: app.viewer.shown.booked or not has_sales, "the journal's sales")
        if car:
            app.locate(car)
        await settled_picture(pilot)
        save_svg(f"dashboard_{name or app.pane.NAME}.svg", app.export_screenshot(title=title))
