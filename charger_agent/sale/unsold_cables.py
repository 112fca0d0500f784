"""Reports cables for which nobody pays to the site's kiosk, which buys at members' own outlets."""

import contextlib
import math
from pathlib import Path

import msgspec

from charger_agent.sale.overview import SiteOverview
from charger_agent.sale.plug_in import TAP_REPORT_US
from ledger_core import UnavailableError
from tangleway.alerts.staff_link import UnsoldCables
from tangleway.runtime import PlaceState, monotonic_s
from tangleway.runtime.links import ask_agent_async

CABLE_CHECK_INTERVAL_S = 5.0
"""A cable is reported when it is this old, so that a card that came first can pay. [real s]"""

# The interval of unchanged reports with cables, and of those that only name outlets. [real s]
UNSOLD_REPEAT_S = 30.0
OUTLETS_REPEAT_S = 600.0

KIOSK_TIMEOUT_S = 30.0
"""How long the kiosk may take, because it asks the site for prices. [real s]"""


async def report_unsold_cables(overview: SiteOverview, *, seller: str, kiosk: Path) -> None:
    """Send the reports until cancelled."""
    clock = overview.parts.clock
    outlets = tuple(overview.parts.site.outlets)
    reported = set[str]()
    due_s = -math.inf
    while True:
        await clock.sleep(CABLE_CHECK_INTERVAL_S)
        plugged_s = _unsold_cables_s(overview)
        if plugged_s.keys() - reported or monotonic_s(clock) >= due_s:
            report = UnsoldCables(seller=seller, outlets=outlets, plugged_s=plugged_s)
            due_s = monotonic_s(clock) + UNSOLD_REPEAT_S
            with contextlib.suppress(UnavailableError):  # The staff's monitor has that alert.
                await ask_agent_async(kiosk, msgspec.json.encode(report), within_s=KIOSK_TIMEOUT_S)
                due_s = due_s if plugged_s else monotonic_s(clock) + OUTLETS_REPEAT_S
        reported = set(plugged_s)


def _unsold_cables_s(overview: SiteOverview) -> dict[str, int]:
    """Return the age of each cable at a free outlet that has had no charge. [real s]"""
    places = overview.parts.places
    ages_s = {}
    for name, outlet in overview.parts.site.outlets.items():
        if outlet.state is not PlaceState.FREE or (car := places.get(name)) is None:
            continue
        station = overview.parts.power.stations.get(name)
        if station is not None and car.since_us < station.unused_tap_us + TAP_REPORT_US:
            continue  # The station starts for that card by itself, and may refuse a remote start.
        age_s = places.present_s(name) or 0
        if age_s >= CABLE_CHECK_INTERVAL_S and not car.purchases and not overview.has_guest(name):
            ages_s[name] = age_s
    return ages_s
