"""Compares the power of the doctor's test charge with the outlet's number of phases."""

from typing import Literal, NamedTuple

from charger_agent.drivers import (
    ChargerDriver,
    cable_of,
    metered_phases_of,
    phases_of,
    voltage_of,
)
from charger_agent.drivers.phases import (
    THREE_PHASES,
    has_assumed_phases,
    phases_by_rating,
    shown_phases,
)
from charger_agent.station_outlet import station_of


class PhaseFinding(NamedTuple):
    """The result of a test charge for the setting `phases`."""

    verdict: Literal["ok", "warning", "failed"]
    text: str


def may_have_wrong_phases(driver: ChargerDriver, *, rated_w: int) -> bool:
    """Return whether an outlet's phases are worth a test, and its meter can show them."""
    if not phases_of(driver) or metered_phases_of(driver) or cable_of(driver) is not None:
        return False
    by_rating = phases_by_rating(rated_w, voltage_v=voltage_of(driver))
    return phases_of(driver) == 1 or by_rating.is_assumed


def phase_finding(driver: ChargerDriver, *, power_w: int, limit_w: int) -> PhaseFinding | None:
    """Return what a car's power under a limit shows; None if it shows nothing. [W]"""
    phases = phases_of(driver)
    offered_a = limit_w / voltage_of(driver) / phases
    load = station.load if (station := station_of(driver)) else None
    shown = shown_phases(
        power_w,
        voltage_v=voltage_of(driver),
        offered_a=offered_a,
        highest_a=offered_a,
        current_a=load.current_a if load else getattr(driver, "current_a", None),
    )
    drawn = f"the car draws {power_w} W with a limit of {limit_w} W"
    if shown == THREE_PHASES and phases == 1:
        remedy = "set phases = 3 in the outlet's options, and check power_w_max"
        return PhaseFinding("failed", f"{drawn}, so it has more than one phase: {remedy}")
    if shown == 1 and phases > 1:
        remedy = "set phases = 1 in the outlet's options, unless only this car is single-phase"
        return PhaseFinding("warning", f"{drawn}, on one phase: {remedy}")
    if not shown:
        return None
    text = f"{drawn}, on {'one phase' if shown == 1 else 'several phases'}"
    if has_assumed_phases(driver):
        return PhaseFinding("warning", f"{text}: set phases = {shown} in the outlet's options")
    return PhaseFinding("ok", text)


def phase_hint(driver: ChargerDriver) -> str:
    """Return a clause for a failure that three phases instead of one would explain."""
    is_possible = phases_of(driver) == 1 and cable_of(driver) is None
    return "; if the outlet has three phases, set phases = 3 instead" if is_possible else ""
