"""Chooses an outlet for a buyer that names its energy and its departure.

Such a car gets the slowest outlet that can deliver in time, so that faster ones stay free for cars
in a hurry. The estimate shares each circuit among the cars that are there or about to come.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from charger_agent.policy import BEGIN_S
from charger_agent.power.wiring import PHASES
from charger_agent.settings import ChargerSettings
from charger_agent.site import Outlet, Site
from charger_agent.visit import needed_in_s
from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.negotiation import Cfp, ElementKind
from tangleway.runtime import Clock, PlaceState

SPARE_POWER = 1.05
"""An outlet must have this multiple of the power that a car needs: few cars draw all of it."""

ANSWER_S = 1.0
"""How long an offered outlet counts as taken: a car's agent accepts at once. [real s]"""


class _Offered(NamedTuple):
    buyer: bytes
    needed_w: float
    """The limit with which the car is ready in time; infinite if it is in a hurry."""
    at_s: float


class _Rank(NamedTuple):
    """How well an outlet suits a car. The lowest rank is the best."""

    missing_w: float
    delays_others: bool
    is_on_offer: bool
    power_w: int


class OutletChoice:
    """Ranks the free outlets of a site.

    Args:
        agreed: The sessions that have an outlet; the caller keeps this up to date.
    """

    def __init__(
        self, settings: ChargerSettings, site: Site, clock: Clock, *, agreed: Collection[bytes]
    ) -> None:
        self._site = site
        self._clock = clock
        self._agreed = agreed
        self._circuits = {each.name: each.circuit for each in settings.outlets}
        # Where charging time has a price, a slower outlet would cost the buyer more.
        self._prefers_slow = not settings.pricing.tariff.price(ElementKind.TIME)
        self._offered: dict[str, _Offered] = {}

    @property
    def outlets_differ(self) -> bool:
        """Whether there is anything to choose: at most sites, all outlets are alike."""
        return len({*map(self._kind, self._site.outlets.values())}) > 1

    def ranked(
        self, groups: Iterable[Sequence[Outlet]], call: Cfp, buyer: bytes
    ) -> Iterator[Sequence[Outlet]]:
        """Split each group of outlets into groups of equally good ones, the best first."""
        is_in_hurry = math.isinf(self._needed_w(call))
        for group in groups:
            free = [each for each in group if each.state is PlaceState.FREE]
            if (is_in_hurry and call.car is None) or len({*map(self._kind, free)}) < 2:
                yield group
                continue

            busy_w = self._busy_w(buyer)
            alike = defaultdict(list)
            by_rank = defaultdict(list)
            for outlet in free:
                alike[self._kind(outlet), outlet.name in busy_w].append(outlet)
            for outlets in alike.values():
                by_rank[self._rank(outlets[0], call, busy_w)].extend(outlets)
            yield from (by_rank[rank] for rank in sorted(by_rank))

    def record_offer(self, outlet: Outlet, call: Cfp, buyer: bytes) -> None:
        """Remember what the car needs to which an outlet is offered."""
        needed_w = self._needed_w(call) / _usable_share(outlet, call)
        self._offered[outlet.name] = _Offered(buyer, needed_w, self._clock.story_s())

    def _kind(self, outlet: Outlet) -> tuple[object, ...]:
        return outlet.power_w_max, self._circuits[outlet.name], outlet.phases

    def _needed_w(self, call: Cfp) -> float:
        """Return the power with which a car is ready in time; infinite if that is unknown."""
        clock = self._clock
        drive_s = max(0, call.needs.arrival_us - clock.now_us()) / US_PER_S * clock.speed
        left_s = needed_in_s(call, clock) - drive_s
        if not 0 < left_s < math.inf or call.needs.energy_wh <= 0:
            return math.inf
        return SPARE_POWER * call.needs.energy_wh * S_PER_HOUR / max(1.0, left_s - BEGIN_S)

    def _busy_w(self, buyer: bytes) -> dict[str, int]:
        """Return the power that other cars ask for, or soon will, by outlet."""
        site = self._site
        since_s = self._clock.story_s() - ANSWER_S * self._clock.speed
        coming = {
            name: outlet.power_w_max
            for name, outlet in site.outlets.items()
            if (outlet.state is PlaceState.RESERVED and outlet.dialogue in self._agreed)
            or ((last := self._offered.get(name)) and last.buyer != buyer and last.at_s > since_s)
        }
        return coming | {name: power_w for name, power_w in site.demands_w.items() if power_w}

    def _rank(self, outlet: Outlet, call: Cfp, busy_w: dict[str, int]) -> _Rank:
        if math.isinf(self._needed_w(call)):  # The strongest, also if another car has declined it.
            return _Rank(
                0,
                delays_others=False,
                is_on_offer=outlet.name in busy_w,
                power_w=-outlet.power_w_max,
            )

        site = self._site
        own_w = {outlet.name: outlet.power_w_max}
        shares_w = replace(site.limits, power=site.limit, wires=site.wires).shares_w
        before_w = shares_w(busy_w)
        after_w = shares_w(busy_w | own_w)
        usable_w = after_w[outlet.name] * _usable_share(outlet, call)
        missing_w = max(0.0, self._needed_w(call) - usable_w)
        alone_w = shares_w(own_w)[outlet.name]
        return _Rank(
            missing_w=missing_w,
            delays_others=any(
                after_w[name] < min(before_w[name], self._offered[name].needed_w)
                for name in busy_w.keys() & self._offered.keys()
            ),
            is_on_offer=outlet.name in busy_w,
            power_w=alone_w if self._prefers_slow and not missing_w else -alone_w,
        )


def _usable_share(outlet: Outlet, call: Cfp) -> float:
    """Return the share of an outlet's limit that a car draws on its phases."""
    if not outlet.phases:
        return 1.0
    return min(1.0, max(1, call.needs.phases or PHASES) / outlet.phases)
