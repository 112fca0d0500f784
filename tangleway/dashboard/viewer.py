"""The interface between screens and data: a model that is updated, and can be frozen.

Screens only use this interface. The viewers for live data (`live_viewer`) and recordings
(`replaying`) need sockets, keys and signatures, which take longer to load than all screens. So the
first frame uses an empty viewer, which is then replaced by the real one.
"""

import gc
from collections.abc import Callable
from typing import Protocol

from tangleway.dashboard.model import Model, new_model
from tangleway.dashboard.steering import OPENING, Steering


class Viewer(Protocol):
    """The source of all data for the screens."""

    @property
    def shown(self) -> Model:
        """The model to show."""

    @property
    def is_paused(self) -> bool:
        """Whether the display is frozen."""

    @property
    def playback_state(self) -> str:
        """The playback state for the status bar; empty for live data."""

    @property
    def steering(self) -> Steering:
        """What the user can do to the time and the town."""

    def tick(self) -> None:
        """Advance the model to the current time."""

    def toggle_pause(self) -> None:
        """Freeze the display; if it is frozen, let it continue."""

    def acknowledge(self, name: str | None) -> int:
        """Clear evidence of a wrong ledger; return how many alerts that has ended.

        Args:
            name: The alert's id; None for all alerts.
        """

    def seek(self, seconds: float) -> bool:
        """Seek in a recording; return whether that was possible."""

    def hurry(self, steps: int) -> bool:
        """Change the speed at which a recording is played. Return False if this is not a recording.

        Args:
            steps: The number of steps; a negative number makes it slower.
        """

    async def ask_account(self, key: str) -> None:
        """Request the state of an account. If there is an answer, the model will contain it."""

    async def run(self) -> None:
        """Process data until cancelled.

        Raises:
            InputError: A key, an address or a file is invalid.
        """


class OpeningViewer:
    """An empty viewer, used while the real one is being created.

    Args:
        opening: Creates the real one in a thread, so that the screen reacts meanwhile.
    """

    is_paused = False
    playback_state = ""
    steering = OPENING

    def __init__(self, opening: Callable[[], Viewer]) -> None:
        self._opening = opening
        self.shown = new_model(0, sources={})

    def open(self) -> Viewer:
        """Create the real viewer.

        Garbage collection may be disabled while modules are loaded, which saves a tenth of the
        start time. In this case, it is enabled again here, and ignores the objects that already
        exist.
        """
        viewer = self._opening()
        if not gc.isenabled():
            gc.freeze()
            gc.enable()
        return viewer

    def tick(self) -> None:
        """Do nothing."""

    def toggle_pause(self) -> None:
        """Do nothing: there is no data."""

    def acknowledge(self, name: str | None) -> int:
        """Return 0: there are no alerts."""
        return 0

    def seek(self, seconds: float) -> bool:
        """Return False: there is no recording."""
        return False

    def hurry(self, steps: int) -> bool:
        """Return False: there is no recording."""
        return False

    async def ask_account(self, key: str) -> None:
        """Do nothing."""

    async def run(self) -> None:
        """Do nothing."""
