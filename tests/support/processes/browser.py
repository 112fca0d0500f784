"""A page in a browser without a screen, told what to do over the DevTools protocol."""

import asyncio
import itertools
import json
import os
import shutil
from contextlib import asynccontextmanager

from websockets.asyncio.client import connect

from tests.support.patience import PATIENCE_S

PROGRAM = shutil.which("chromium") or shutil.which("chromium-browser")
"""None where there is no browser."""

ROOTS_OPTION = ["--no-sandbox"] if hasattr(os, "geteuid") and os.geteuid() == 0 else []
"""Chromium does not start as root without it."""

OFFLINE_OPTIONS = (
    *("--disable-background-networking", "--disable-component-update", "--disable-sync"),
    *("--disable-quic", "--no-first-run"),
)
"""With these, the browser contacts no server of its own accord."""

TOOLBAR_OPTION = (
    "--disable-features=InitialWebUI,WebUIReloadButton,"
    "WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup"
)
"""Without it, Chromium renders parts of its toolbar as web pages, which costs a second or more."""

SAID = b"DevTools listening on "
"""How the browser begins to say where it listens."""


class Page:
    """One page of a browser."""

    def __init__(self, wire):
        self._wire, self._numbers, self._session = wire, itertools.count(1), None
        self.trouble = []
        """What the page has complained about."""

    async def open(self, url, *, width=1280, height=900):
        """Load a page and wait until all of it is there."""
        target = await self.ask("Target.createTarget", url="about:blank")
        there = await self.ask("Target.attachToTarget", targetId=target["targetId"], flatten=True)
        self._session = there["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            await self.ask(f"{domain}.enable")
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < height}
        await self.ask("Emulation.setDeviceMetricsOverride", **size)
        await self.ask("Page.navigate", url=url)
        await self.run(
            "new Promise((go) => document.readyState == 'complete' ? go() : onload = go)"
        )

    async def run(self, script):
        """Return what a line of JavaScript comes to."""
        reported = await self.ask(
            "Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True
        )
        assert "exceptionDetails" not in reported, reported
        return reported["result"].get("value")

    async def ask(self, method, **parameters):
        """Call a method and return its result; what happens meanwhile is looked through."""
        number = next(self._numbers)
        call = {"id": number, "method": method, "params": parameters, "sessionId": self._session}
        await self._wire.send(json.dumps({name: value for name, value in call.items() if value}))
        while True:
            received = json.loads(await self._wire.recv())
            if received.get("method") in {"Runtime.exceptionThrown", "Log.entryAdded"}:
                self.trouble.append(received["params"])
            if received.get("id") == number:
                assert "error" not in received, received
                return received["result"]


@asynccontextmanager
async def browser(folder):
    """Run a browser with a new profile in a folder, and give a page in it."""
    assert PROGRAM, "chromium is not installed"
    process = await asyncio.create_subprocess_exec(
        *(PROGRAM, "--headless=new", *ROOTS_OPTION, "--disable-gpu", "--remote-debugging-port=0"),
        *OFFLINE_OPTIONS,
        TOOLBAR_OPTION,
        *(f"--user-data-dir={folder / 'profile'}", "about:blank"),
        stderr=asyncio.subprocess.PIPE,
    )
    try:
        async with asyncio.timeout(PATIENCE_S):
            while not (line := await process.stderr.readline()).startswith(SAID):
                assert line, "the browser has ended"
        async with connect(line.removeprefix(SAID).decode().strip(), max_size=None) as wire:
            yield Page(wire)
    finally:
        process.terminate()
        await process.communicate()
