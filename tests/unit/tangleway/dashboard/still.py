"""A viewer whose model stands still, so that what is drawn of it is the same each time."""

import asyncio

from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.model import Model
from tangleway.dashboard.steering import LIVE_DATA


class StillViewer:
    """Look at one model, without feeds and without time."""

    steering = LIVE_DATA

    def __init__(self, model: Model, *, words: str = "") -> None:
        self.shown = model
        self.is_paused = False
        self._words = words
        self.asked: list[str] = []

    @property
    def playback_state(self) -> str:
        return "PAUSED +0 new" if self.is_paused else self._words

    def tick(self) -> None: ...

    def toggle_pause(self) -> None:
        self.is_paused = not self.is_paused

    def acknowledge(self, name: str | None) -> int:
        return self.shown.alerts.acknowledge(name)

    def seek(self, seconds: float) -> bool:
        return False

    def hurry(self, steps: int) -> bool:
        return False

    async def ask_account(self, key: str) -> None:
        self.asked.append(key)

    async def run(self) -> None:
        await asyncio.Event().wait()


def picture(app: DashboardApp) -> str:
    """Return what stands on the terminal as plain text.

    Args:
        app: A dashboard that is shown.
    """
    strips = app.screen._compositor.render_strips()
    return "\n".join(strip.text.rstrip() for strip in strips) + "\n"


def is_ascii_screen(screen: str) -> bool:
    """Return whether a picture is ASCII, but for scroll bars, which the driver replaces."""
    return all(each.isascii() or each in "▁▂▃▄▅▆▇█" for each in screen)
