"""The limits on the power that simulated cars sell, and whether a net flow would have fitted.

Energy in and energy out each keep every limit by themselves: a car that sells frees no power for
one that charges, because either may stop at any moment.
"""

import math
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial

from charger_agent.power.wiring import SharedLimit, SiteLimits, Wiring
from charger_agent.settings import ChargerSettings
from charger_agent.site import Site
from tangleway.capacity.simulated_meter import AFTER_CHANGE_S, SimulatedMeterOptions
from tangleway.runtime import driver_options

CUT_W = 50
"""A smaller difference from a `control` function's answer is rounding. [W]"""


class ExportLimits:
    """The limits that a site's selling cars share with each other, and with its roof."""

    def __init__(self, settings: ChargerSettings, site: Site) -> None:
        self._site = site
        meter = settings.meter
        self._building = SimulatedMeterOptions(building_w=(0,))
        if meter is not None and meter.driver == "simulated":
            self._building = driver_options(
                meter.options, SimulatedMeterOptions, driver=meter.driver
            )
        self._connection_w = settings.site_power_w - self._building.raised_by_w
        self._has_roof = min(self._building.building_w) < self._building.raised_by_w

    def lasts_s(self, now_s: float) -> float:
        """Return how long the limits stay as they are. [simulated s]"""
        step_s = self._building.step_s
        return step_s - now_s % step_s + AFTER_CHANGE_S if self._has_roof else math.inf

    def scaled_down(self, sold_w: Mapping[str, int], now_s: float) -> dict[str, int]:
        """Return powers by outlet, reduced in proportion until they keep every limit. [W]"""
        limits = self._limits(min(0, self._load_w(now_s)))
        powers_w = dict(sold_w)
        for wire, root in _trees(limits):
            for limit in _innermost_first(root):
                load_w = _load_w(powers_w, limit, limits=limits, wire=wire)
                if load_w > limit.power_w:
                    for name in _outlets(powers_w, limit, limits=limits, wire=wire):
                        powers_w[name] = powers_w[name] * limit.power_w // load_w
        return powers_w

    def cuts_net_flow(
        self,
        sold_w: Mapping[str, int],
        now_s: float,
        *,
        least_w: Mapping[str, int],
        most_w: Mapping[str, int],
    ) -> bool:
        """Return whether an answer fits every limit as a net flow, but not in each direction.

        Args:
            sold_w: The power that each selling car is asked for. [W]
            least_w: The power of the charging cars that the answer names. [W]
            most_w: The same with the cars that it does not name, which take what is left. [W]
        """
        imports = self._site.limits
        net_exports = self._limits(self._load_w(now_s))
        is_cut = sum(sold_w.values()) - sum(self.scaled_down(sold_w, now_s).values()) > CUT_W
        for (wire, root), (_, export_root) in zip(
            _trees(imports), _trees(net_exports), strict=True
        ):
            pairs = zip(_innermost_first(root), _innermost_first(export_root), strict=True)
            for limit, export in pairs:
                load_w = partial(_load_w, limit=limit, limits=imports, wire=wire)
                out_w, least_in_w, most_in_w = map(load_w, (sold_w, least_w, most_w))
                excess_w = max(
                    least_in_w - out_w - limit.power_w, out_w - most_in_w - export.power_w
                )
                if excess_w > CUT_W:
                    return False
                is_cut |= out_w > CUT_W and most_in_w > limit.power_w + CUT_W
        return is_cut

    def _load_w(self, now_s: float) -> int:
        """Return the building's load, which is negative while its roof exports. [W]"""
        return self._building.load_w(now_s) - self._building.raised_by_w

    def _limits(self, building_w: int) -> SiteLimits:
        """Return the limits on export beside a building, which loads all phases equally."""
        site = self._site
        room_w = max(0, self._connection_w + building_w)
        return replace(
            site.limits,
            power=replace(site.limit, power_w=room_w),
            wires=replace(site.wires, power_w=site.wires.power_w * room_w // site.power_w_max),
        )


def _trees(limits: SiteLimits) -> Iterator[tuple[str, SharedLimit]]:
    """Yield the limits of each unevenly loaded phase, and then those of the total power."""
    for wire in limits.uneven_wires:
        yield wire, limits.wires or limits.power
    yield "", limits.power


def _innermost_first(limit: SharedLimit) -> Iterator[SharedLimit]:
    for inner in limit.below:
        yield from _innermost_first(inner)
    yield limit


def _outlets(
    powers_w: Mapping[str, int], limit: SharedLimit, *, limits: SiteLimits, wire: str
) -> dict[str, Wiring]:
    """Return the outlets with a power that load a limit on a phase, or on any phase."""
    wirings = {name: limits.wiring(name) for name in limit.names() if name in powers_w}
    return {name: each for name, each in wirings.items() if wire in each.wires}


def _load_w(
    powers_w: Mapping[str, int], limit: SharedLimit, *, limits: SiteLimits, wire: str
) -> int:
    """Return the load of some powers on a limit: in total, or on one phase. [W]"""
    return sum(
        wiring.load_w(wiring.limit_to_draw_w(powers_w[name]), wire) if wire else powers_w[name]
        for name, wiring in _outlets(powers_w, limit, limits=limits, wire=wire).items()
    )
