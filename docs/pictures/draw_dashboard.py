"""Draws the dashboard from a recording of a real run."""

import asyncio
import subprocess
from pathlib import Path

from docs.pictures.terminal import save_svg
from ledger_core.units import US_PER_S
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.recording import Recording
from tangleway.dashboard.replaying import ReplayViewer
from tangleway.runtime import SystemClock
from tests.support.patience import until
from tests.unit.tangleway.dashboard.still_site import settled_picture

SIZE = (120, 35)
"""Size of the terminal: columns and rows."""

MOMENT = 0.4
"""Fraction of the run that has passed in the pictures: most cars are busy then."""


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
    """Run a scenario with fifty cars, and write `dashboard_map.svg`."""
    file = folder / "rush.rec"
    run = ["tangleway", "run", "rush_hour", "--headless", "--data", folder / "data"]
    subprocess.run([*run, "--record", file], stdout=subprocess.DEVNULL, check=True)
    recording = Recording(file)
    viewer = Moment(recording, clock=SystemClock())
    viewer.seek(MOMENT * (recording.ended_us - recording.began_us) / US_PER_S)
    asyncio.run(draw_screen(DashboardApp(viewer, start="map"), title="tangleway dashboard"))


async def draw_screen(
    app: DashboardApp, *, title: str, name: str = "", has_sales: bool = False
) -> None:
    """Write `dashboard_<name>.svg`, by default with the name of the screen."""
    async with app.run_test(size=SIZE) as pilot:
        await until(lambda: app.viewer.shown.booked or not has_sales, "the journal's sales")
        await settled_picture(pilot)
        save_svg(f"dashboard_{name or app.pane.NAME}.svg", app.export_screenshot(title=title))
