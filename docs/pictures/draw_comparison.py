"""Draws the page of the comparison that the manual shows."""

import asyncio
import base64
import runpy
from contextlib import chdir
from pathlib import Path

from docs.pictures.terminal import FOLDER
from tests.released.manual import todays_programs
from tests.support.processes.browser import browser


def draw(folder: Path) -> None:
    """Run the guide's first program, and write `comparison_page.png`."""
    script = folder / "council.py"
    script.write_text(todays_programs("docs/start/comparing.md")[0], "utf-8")
    with chdir(folder):
        runpy.run_path(str(script), run_name="__main__")
    (FOLDER / "comparison_page.png").write_bytes(asyncio.run(_screenshot(folder / "council.html")))


async def _screenshot(file: Path) -> bytes:
    async with browser(file.parent) as page:
        await page.open(file.as_uri(), width=1180, height=900)
        await page.ask("Emulation.setScrollbarsHidden", hidden=True)
        shot = await page.ask("Page.captureScreenshot")
    return base64.b64decode(shot["data"])
