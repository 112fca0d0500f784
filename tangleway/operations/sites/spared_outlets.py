"""Decides which outlets of a stopped site the doctor must not touch."""

from pathlib import Path
from typing import NamedTuple

from charger_agent import ChargerSettings
from charger_agent.outlet_changes import new_names, saved_sockets, sockets_in
from charger_agent.staff.closures import closed_outlets
from tangleway.operations.sites.open_sales import open_sales
from tangleway.runtime import JournalReader


class SparedOutlets(NamedTuple):
    """The outlets that the doctor leaves alone."""

    reasons: dict[str, str]
    """Why, by the outlet's name."""
    charging: tuple[str, ...]
    """Those of them that have an open sale."""


def spared_outlets(settings: ChargerSettings, journal: Path) -> SparedOutlets:
    """Return the closed outlets, those with an open sale, and the others of their stations.

    Raises:
        JournalUnavailableError: The journal cannot be read.
    """
    with JournalReader(journal) as reader:
        before = saved_sockets(reader)
        closed = closed_outlets(reader)
    now = sockets_in(settings)
    stations = {each.name: settings.options_of(each).get("station") for each in settings.outlets}

    def present_names(outlet: str) -> list[str]:
        """The file may have been edited since the site has run."""
        names = (outlet, *new_names(outlet, before=before, now=now))
        return [each for each in names if each in stations]

    reasons = {
        name: f"staff have closed it ({note}): open it at the running site first"
        for outlet, note in closed.items()
        for name in present_names(outlet)
    }
    sold = open_sales(journal).outlets
    charging = tuple(dict.fromkeys(name for outlet in sold for name in present_names(outlet)))
    busy = {stations[name] for name in charging}
    busy |= {before[outlet].address for outlet in sold if outlet in before}
    for name, station in stations.items():
        if name in charging:
            reasons[name] = "it has an open sale, and its power counts as taken: check it later"
        elif station and station in busy:
            reasons[name] = f"its station {station} has an open sale: check it later"
    return SparedOutlets(reasons, charging)
