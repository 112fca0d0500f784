"""Warns of settings that do not fit a site's devices, at its start and in `tangleway doctor`.

Nothing is enforced here. There are these findings:

- the settings do not name the phases of an outlet whose rating leaves them open;
- an outlet or the site has too little power for 6 A on each of the outlet's phases;
- an outlet's device takes no power limits, so it needs its whole rated power to be free;
- an outlet's station forgets its limits in a power cut, and its rating would overload the site;
- an outlet has one phase, which carries less than its rated power;
- if the agent fails, more energy is lost than the slice that the settings allow to be unpaid;
- if the agent fails, the outlets' fallback powers together are more than the site may draw.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from charger_agent.drivers import (
    LEAST_A,
    ChargerDriver,
    fail_safe_of,
    keeps_limits,
    whole_ampere_w,
)
from charger_agent.drivers.phases import has_assumed_phases
from charger_agent.policy import LIVES_PER_SLICE
from charger_agent.settings import ChargerSettings
from charger_agent.site import Outlet, Site
from charger_agent.station_outlet import station_of
from tangleway.alerts.kinds.outlets import FORGETFUL_TOO_LARGE
from tangleway.basics.quantity_text import kw_text


class UnkeptLimit(NamedTuple):
    """A limit that an outlet may exceed, or that prevents its use."""

    outlet: str
    """The outlet's name."""
    text: str
    """The problem, and what to do about it."""
    is_exceeded: bool = False
    """True if the outlet may deliver more than its limit, false if it only delivers too little."""


def unkept_limits(
    settings: ChargerSettings, site: Site, drivers: Mapping[str, ChargerDriver]
) -> Iterator[UnkeptLimit]:
    """Yield the limits that a site cannot keep, according to what its devices report.

    Args:
        site: The site; its outlets must be connected.
    """
    for name, outlet in site.outlets.items():
        if has_assumed_phases(drivers[name]):
            yield UnkeptLimit(name, _unknown_phases(outlet))
        if text := _too_little_current(outlet, settings, drivers[name]):
            yield UnkeptLimit(name, text)
        if text := _too_little_power(outlet, site, drivers[name]):
            yield UnkeptLimit(name, text)
        station = station_of(drivers[name])
        if station and station.surely_forgets_limits and site.is_overloaded_by(name):
            yield UnkeptLimit(name, str(FORGETFUL_TOO_LARGE()), is_exceeded=True)
        if text := _too_short_slice(name, settings, drivers[name]):
            yield UnkeptLimit(name, text)

    fallbacks_w = {each.name: each.fallback_w for each in settings.outlets if each.fallback_w}
    if text := _too_high_fallbacks(fallbacks_w, settings, site):
        yield from (UnkeptLimit(name, text, is_exceeded=True) for name in fallbacks_w)


def _unknown_phases(outlet: Outlet) -> str:
    assumed = "one phase is" if outlet.phases == 1 else "three phases are"
    return (
        f"{assumed} only assumed for its {kw_text(outlet.power_w_max)} kW: set phases = 1 or"
        " phases = 3 in its options"
    )


def _too_little_current(outlet: Outlet, settings: ChargerSettings, driver: ChargerDriver) -> str:
    """Return why a car cannot get 6 A on each phase; empty if it can."""
    least_w = outlet.wiring.phases * LEAST_A * outlet.voltage_v
    most_w = min(outlet.power_w_max, settings.site_power_w)
    if whole_ampere_w(driver) and keeps_limits(driver) and most_w < least_w:
        key = "power_w_max" if most_w == outlet.power_w_max else "site_power_w"
        other_way = ", or set phases = 1 if it has one phase" if outlet.wiring.phases > 1 else ""
        return (  # In kW, 4,100 and 4,140 W would look the same.
            f"no car charges here, because 6 A need {least_w:,.0f} W and {key} is"
            f" {most_w:,} W: check that value{other_way}"
        )
    return ""


def _too_little_power(outlet: Outlet, site: Site, driver: ChargerDriver) -> str:
    """Return why an outlet cannot always charge as its rating promises; empty if it can."""
    best_w = site.alone_w(outlet.name)  # Its share while no other car charges.
    rated = f"{kw_text(outlet.power_w_max)} kW"
    if not keeps_limits(driver):
        if best_w < outlet.power_w_max:
            return (
                f"it accepts no power limits, and its {rated} are more than the site's limit, so it"
                " is never sold: set a lower power_w_max in the device and here"
            )
        return f"it accepts no power limits, so it is off while less than {rated} are free"

    if outlet.wiring.phases == 1 and best_w < min(outlet.power_w_max, site.power_w_max):
        return (
            f"it gets {kw_text(best_w)} kW of its {rated}, because its only"
            " phase carries no more: if the connection has a single phase, set site_phases = 1"
        )
    return ""


def _too_short_slice(name: str, settings: ChargerSettings, driver: ChargerDriver) -> str:
    """Return how much more than a slice is lost if the agent fails; empty if it is not more.

    After a failure, power flows until the last limit expires. That stays within a slice if a limit
    lasts for at most a quarter of it (1 / `LIVES_PER_SLICE`). But devices have a shortest duration
    for a limit, so they need slices of four times the energy that flows in it.
    """
    fail_safe = fail_safe_of(driver)
    if fail_safe is not None and fail_safe.runs_alone:
        return ""  # Its limits are long on purpose.

    risk = settings.at_risk(settings.outlet(name), fail_safe)
    per_limit_wh = risk.silent_wh or 0  # Rounded up, so 1 Wh of it is forgiven below.
    if (per_limit_wh - 1) * LIVES_PER_SLICE <= risk.slice_wh:
        return ""
    return (
        f"if the agent fails, up to {risk.total_wh:,} Wh are lost instead of a slice of"
        f" {risk.slice_wh:,} Wh, because the device ends a limit after {risk.limit_life_s:.3g} s:"
        f" leave out slice_wh, or set at least {per_limit_wh * LIVES_PER_SLICE:,} Wh"
    )


def _too_high_fallbacks(fallbacks_w: dict[str, int], settings: ChargerSettings, site: Site) -> str:
    """Return which limit falls if all outlets use their fallback power; empty if none does."""
    total_w = sum(fallbacks_w.values())
    if site.limits.shares_w(fallbacks_w) != fallbacks_w:
        limit = "a wire, a circuit or the connection carries"
    elif settings.operator is not None and total_w > settings.operator.guaranteed_w:
        limit = "the grid operator may allow"
    else:
        return ""
    return (
        f"without the agent, {', '.join(fallbacks_w)} use up to {kw_text(total_w)} kW"
        f" together, more than {limit}: lower their fallback_w"
    )
