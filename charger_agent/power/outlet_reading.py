"""Tells the building's meter what the outlets draw, by car and by phase."""

from collections.abc import Mapping

from charger_agent.power.allocation import RISES_S
from charger_agent.power.wiring import PHASES, WIRES
from charger_agent.site import Site
from tangleway.capacity.building_load import CarDraw, OutletReading, SiteDraw


def read_outlets(site: Site, powers_w: Mapping[str, int], now_s: float) -> OutletReading:
    """Return what the outlets draw by their meters, and the most that they can be drawing.

    Args:
        powers_w: The measured power of each outlet. [W]
        now_s: The current time. [simulated s]
    """
    measured = {name: _measured(site, name, w) for name, w in powers_w.items() if w}
    possible = dict(measured)
    for name, claim in site.claims.items():
        # An offline outlet keeps its share, so that must not count as the building's load, too.
        limit_w = site.unreached_w.get(name, 0) if name not in measured else 0
        if now_s < claim.raised_s + RISES_S:
            limit_w = max(limit_w, claim.limit_w)
        if limit_w > (site.draws[name].load_w if name in measured and name in site.draws else 0):
            phases = site.outlets[name].wiring.phases
            possible[name] = _on_wires(
                site, name, max(limit_w, powers_w.get(name, 0)), phases=(phases,)
            )

    is_alone = sum(map(bool, site.demands_w.values())) == 1
    return OutletReading(
        SiteDraw(tuple(measured.values()), is_alone),
        SiteDraw(tuple(possible.values()), is_alone),
        has_offline=any(site.unreached_w.values()),
    )


def _measured(site: Site, name: str, power_w: float) -> CarDraw:
    outlet = site.outlets[name]
    draw = site.draws.get(name)
    phases = outlet.wiring.phases
    if draw is None or not draw.is_on or not draw.metered_load_w:
        return _on_wires(site, name, power_w, phases=(phases,))

    fewest = max(1, min(phases, round(phases * power_w / draw.metered_load_w)))
    most = phases if draw.value.current_a is None else fewest
    if draw.load_w < draw.metered_load_w:  # A slow meter still shows the time before a lower limit.
        power_w = min(power_w, draw.load_w * most / phases)
    return _on_wires(site, name, power_w, phases=tuple(range(fewest, most + 1)))


def _on_wires(site: Site, name: str, power_w: float, *, phases: tuple[int, ...]) -> CarDraw:
    if site.wires.phases != PHASES:
        return CarDraw(power_w)  # On a supply with one phase, no load is uneven.
    return CarDraw(power_w, phases, tuple(map(WIRES.index, site.outlets[name].wiring.rotation)))
