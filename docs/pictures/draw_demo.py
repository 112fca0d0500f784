"""Draws one run of the demo: two of its screens, its page and its summary."""

import asyncio
import base64
import io
import math
import tempfile
from pathlib import Path

from rich.console import Console
from rich.text import Text

from docs.pictures.draw_dashboard import Moment, draw_screen
from docs.pictures.terminal import FOLDER, save_svg, shown_by
from ledger_core.units import US_PER_S
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.recording import Recording
from tangleway.dashboard.run_steering import TIME_REFUSALS
from tangleway.dashboard.run_window import RunWindowApp
from tangleway.dashboard.steering import RECORDED, Ability, Unsteered
from tangleway.runtime import SystemClock
from tests.support.processes.browser import browser

COLUMNS = 90
"""The terminal's width: enough for the summary."""

CHARGED_WH = 1_800
"""The first screen shows the moment at which a car has got so much."""

SEEK = """
    byId('play').click();
    byId('seek').value = run.sales.findLast((sale) => sale.service == 'charge').readings[4][0];
    byId('seek').dispatchEvent(new Event('input'));
"""
"""Stops the page in the middle of a charge."""


def draw(folder: Path) -> None:
    """Run the demo, and write two screens, `run_page.png` and `run_report.svg`."""
    recording = folder / "demo.rec"
    page = folder / "demo.html"
    state = tempfile.gettempdir()  # So that no user's home directory is in the picture.
    options = ("--headless", "--record", str(recording), "--report", str(page))
    summary = shown_by("demo", *options, columns=COLUMNS, rows=50, XDG_STATE_HOME=state)

    console = Console(record=True, width=COLUMNS, file=io.StringIO(), force_terminal=True)
    console.print(Text.from_ansi(summary), overflow="fold")
    save_svg("run_report.svg", console.export_svg(title="tangleway demo: the summary"))

    moment = _during_a_charge(Recording(recording))
    moment.steering = Unsteered({**TIME_REFUSALS, Ability.SAVE: "no change"})  # A live run's keys.
    asyncio.run(draw_screen(RunWindowApp(moment, folder), title="tangleway demo"))
    moment.steering = RECORDED
    moment.seek(math.inf)
    asyncio.run(draw_screen(DashboardApp(moment, start="sessions"), title="tangleway dashboard"))
    (FOLDER / "run_page.png").write_bytes(asyncio.run(_screenshot(page)))


def _during_a_charge(recording: Recording) -> Moment:
    viewer = Moment(recording, clock=SystemClock())
    for _ in range(recording.began_us, recording.ended_us, US_PER_S):
        viewer.seek(1)
        charges = (each for each in viewer.shown.under_way() if each.service == "charge")
        if any(each.quantity >= CHARGED_WH for each in charges):
            break
    return viewer


async def _screenshot(file: Path) -> bytes:
    async with browser(file.parent) as page:
        await page.open(file.as_uri(), width=1366, height=768)
        await page.ask("Emulation.setScrollbarsHidden", hidden=True)
        await page.run(SEEK)
        shot = await page.ask("Page.captureScreenshot")
    return base64.b64decode(shot["data"])
