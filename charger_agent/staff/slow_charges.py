"""Records in an outlet's history why its car charges slowly, and when that ends."""

from collections.abc import Sequence
from dataclasses import dataclass

from charger_agent.staff.limit_reasons import with_binding_limit
from charger_agent.staff.messages import OutletCondition, OutletView, SiteEvent, SiteEventKind
from charger_agent.staff.running_site import RunningSite
from ledger_core.units import US_PER_S

SLOW_SHARE = 0.8
"""A car is slow if it draws less than this part of its outlet's rating."""

LASTING_US = 10 * US_PER_S
"""A reason counts once it has lasted so long, since a car takes seconds to follow a limit. [µs]"""

OUTLETS_PER_CHECK = 2
"""Outlets take turns, because finding a car's limit takes a look at all others."""


@dataclass
class _Charge:
    recorded: str = ""
    """The limit in the history; empty if the car is not slow."""
    seen: str = ""
    seen_since_us: int = 0
    checked_us: int = 0


class SlowCharges:
    """Follows the limit that binds each charging car."""

    def __init__(self, site: RunningSite) -> None:
        self._site = site
        self._charges: dict[str, _Charge] = {}

    def check(self, views: Sequence[OutletView]) -> None:
        """Look at the outlets whose turn it is."""
        charging = [it for it in views if it.state is OutletCondition.CHARGING and it.power_w]
        self._charges = {it.name: self._charges.get(it.name) or _Charge() for it in charging}
        charging.sort(key=lambda view: self._charges[view.name].checked_us)
        for view in charging[:OUTLETS_PER_CHECK]:
            self._follow(with_binding_limit(self._site, view), self._charges[view.name])

    def _follow(self, view: OutletView, charge: _Charge) -> None:
        now_us = self._site.ports.clock.now_us()
        charge.checked_us = now_us
        rated_w = self._site.seller.site.outlets[view.name].power_w_max
        limit = view.limited_by if view.power_w < SLOW_SHARE * rated_w else ""
        if limit != charge.seen:
            charge.seen = limit
            charge.seen_since_us = now_us
        if limit == charge.recorded or now_us - charge.seen_since_us < LASTING_US:
            return

        charge.recorded = limit
        event = SiteEvent(
            at_us=charge.seen_since_us,
            kind=SiteEventKind.STATE,
            code=view.state,
            outlet=view.name,
            text=view.why,
            who=view.who,
        )
        self._site.events.add_for_later(event)
