"""Draws the phone's pages of a site at which emulated cars charge and park."""

import asyncio
import base64
import json
import re
import subprocess
from pathlib import Path

from docs.pictures.terminal import FOLDER
from tests.support.processes.browser import Page, browser
from tests.support.processes.servers import free_port

CHARGING_S = 70
"""How long the cars charge before the pictures are taken."""

PARKING_S = 15
"""How long the first car takes to enter the car park."""

PHONE = {"width": 360, "height": 620}

GAP_PX = 16

SIDE_BY_SIDE = """
    document.body.style = 'margin: 0; display: flex; gap: {gap}px';
    Promise.all({shots}.map((shot) => {{
        const picture = document.body.appendChild(new Image());
        picture.src = 'data:image/png;base64,' + shot;
        return picture.decode();
    }}));
"""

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
    _site("new", site, "--emulated", "--yes", "--bays", "40", *options, *stations)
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
            _site("drive", site, "entry")
            asyncio.run(_visit(address, card, folder))
        finally:
            running.terminate()
            running.communicate()


def _site(verb: str, site: Path, *arguments: str) -> None:
    subprocess.run(["tangleway", "site", verb, site, *arguments], check=True)


async def _visit(address: str, card: str, folder: Path) -> None:
    """Park and charge as visitors do, and draw the outlet's page and those of both sales."""
    async with browser(folder) as page:
        await page.open(f"{address}/at/mill-parking", **PHONE)
        await _pay(page, card, waits_s=PARKING_S, until="parked")
        parked = await page.run("location.href")
        cookies = await page.ask("Network.getCookies")
        await page.ask("Network.clearBrowserCookies")

        await page.open(f"{address}/at/mill/1", **PHONE)
        shots = [await _shot(page)]
        await _pay(page, card, waits_s=CHARGING_S, until="charging")
        shots.append(await _shot(page))
        await page.ask("Network.setCookies", **cookies)
        await page.open(parked, **PHONE)
        shots.append(await _shot(page))

        width = len(shots) * (PHONE["width"] + GAP_PX) - GAP_PX
        await page.open("about:blank", width=width, height=PHONE["height"])
        await page.run(SIDE_BY_SIDE.format(gap=GAP_PX, shots=json.dumps(shots)))
        (FOLDER / "phone_page.png").write_bytes(base64.b64decode(await _shot(page)))


async def _pay(page: Page, card: str, *, waits_s: int, until: str) -> None:
    await page.run(PAY.format(card=card))
    for _ in range(waits_s):
        await asyncio.sleep(1)
        await page.ask("Browser.getVersion")  # takes the browser's events, which pile up
    state = await page.run("document.querySelector('main').dataset.state")
    assert state == until, f"the page shows {state}"


async def _shot(page: Page) -> str:
    return (await page.ask("Page.captureScreenshot"))["data"]
