"""Draws the phone's page of a site at which emulated cars charge."""

import asyncio
import base64
import re
import subprocess
from pathlib import Path

from docs.pictures.terminal import FOLDER
from tests.support.processes.browser import browser
from tests.support.processes.servers import free_port

CHARGING_S = 70
"""How long the cars charge before the pictures are taken."""

PHONE = {"width": 360, "height": 490}

MEMBERS = "Anna,04A1B2C4,,\nBen,04A1B2C5,,\n"

PAY = """
    const code = document.querySelector('[name=code]');
    code.value = '{card}';
    code.form.requestSubmit();
"""

CARD = re.compile(r"card +(\w{4}-\w{4}-\w{4})")
"""The line with which `site run` names the card for trying it."""


def draw(folder: Path) -> None:
    """Run a site, and write `phone_page.png`."""
    site = folder / "mill"
    address = f"http://127.0.0.1:{free_port()}"
    options = ["--operator", "Mill Lane Charging", "--grid-limit", "44 kW", "--address", address]
    stations = [word for name in ("CP1", "CP2", "CP3") for word in ("--station", f"{name}:2")]
    _site("new", site, "--emulated", "--yes", *options, *stations)
    with (site / "members.csv").open("a", encoding="utf-8") as members:
        members.write(MEMBERS)

    command = ["tangleway", "site", "run", str(site)]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as running:
        try:
            card = next(found[1] for line in running.stdout if (found := CARD.search(line)))
            for outlet in "1235":
                _site("plug", site, outlet)
            _site("tap", site, "2", "04A1B2C4")
            _site("tap", site, "5", "04A1B2C5")
            asyncio.run(_visit(f"{address}/at/mill/1", card, folder))
        finally:
            running.terminate()
            running.communicate()


def _site(verb: str, site: Path, *arguments: str) -> None:
    subprocess.run(["tangleway", "site", verb, site, *arguments], check=True)


async def _visit(address: str, card: str, folder: Path) -> None:
    """Pay for a charge as a visitor does, and draw the page while the car charges."""
    async with browser(folder) as page:
        await page.open(address, **PHONE)
        await page.run(PAY.format(card=card))
        for _ in range(CHARGING_S):
            await asyncio.sleep(1)
            await page.ask("Browser.getVersion")  # takes the browser's events, which pile up
        assert await page.run("!!document.querySelector('button.stop')"), "the car does not charge"
        shot = await page.ask("Page.captureScreenshot")
    (FOLDER / "phone_page.png").write_bytes(base64.b64decode(shot["data"]))
