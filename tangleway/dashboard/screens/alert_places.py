"""The outlet or barrier that an alert is about, and the keys that work there."""

from abc import abstractmethod
from collections.abc import Iterable
from typing import NamedTuple

from tangleway.alerts.alert import Alert
from tangleway.dashboard.screens.pane import Pane

PLACE_KEYS = "RcosufObGp"
"""The keys of outlets and barriers that also work on an alert's row, by importance."""


class PlacesPane(Pane):
    """A screen with places that staff can command."""

    @abstractmethod
    def place_of(self, alert: Alert) -> "AlertPlace | None":
        """Return the place of this screen that an alert is about, if any."""

    @abstractmethod
    def select(self, name: str) -> None:
        """Move the cursor to a place, even while this screen is hidden."""

    @abstractmethod
    def open_place(self, name: str) -> None:
        """Show a place."""


class AlertPlace(NamedTuple):
    """An outlet, a barrier, or a whole car park or toll gate."""

    pane: PlacesPane
    name: str
    """Its row in the screen; empty for a whole seller."""
    label: str
    """What people call it."""
    keys: dict[str, tuple[str, str]]
    """The name and the action of each key."""

    @property
    def key_names(self) -> dict[str, str]:
        """The names of the keys that work on an alert's row."""
        return {key: self.keys[key][0] for key in PLACE_KEYS if key in self.keys}

    async def press(self, key: str) -> None:
        """Do what a key does on the place's own screen."""
        self.pane.select(self.name)
        await self.pane.run_action(self.keys[key][1])


def place_of(alert: Alert, panes: Iterable[PlacesPane]) -> AlertPlace | None:
    """Return the place that an alert is about; of several, the first."""
    return next(filter(None, (each.place_of(alert) for each in panes)), None)
