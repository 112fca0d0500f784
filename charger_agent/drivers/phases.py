"""The one rule for an outlet's phases, which all drivers and `tangleway site new` follow.

A wallbox limits the current of each phase, so a wrong number of phases triples its power or leaves
a third. If the settings do not name the number, the rule takes the safe side, and marks its answer
as *assumed*. The site then asks for the key `phases`, and follows the meter: see
`power.phase_watch`.
"""

from typing import Literal, NamedTuple, Protocol, runtime_checkable

from charger_agent.drivers.contract import (
    LEAST_A,
    ChargerDriver,
    DriverSetup,
    metered_phases_of,
    phases_of,
)

THREE_PHASES = 3

THREE_PHASE_A = 15.5
"""A rating that is enough for this current on three phases means three: 16 A, rounded down. [A]"""

THREE_PHASE_W = 11_000
"""So does this rating, at any voltage. [W]"""

# How much more than its offer a car may draw on one phase: a factor for the voltage, plus a margin.
HIGH_VOLTAGE = 1.1
OVERDRAW_A = 3

USED_SHARE_MIN = 0.7
"""The part of its offer that a car draws at least if that offer is what limits it."""

ONE_PHASE_RATIO_MAX = 1.4
"""The highest ratio of the whole power to that of the busiest phase, for a load on one phase."""


class OutletPhases(NamedTuple):
    """The number of phases among which an outlet's limits are divided; 0 for direct current."""

    number: int
    is_assumed: bool = False
    """Whether the settings leave it open."""


@runtime_checkable
class PhaseFollower(Protocol):
    """A driver whose number of phases the site can correct."""

    def use_phases(self, phases: int) -> None:
        """Divide the next limits among another number of phases."""
        ...


def phases_by_rating(
    rated_w: int, *, voltage_v: int, site_phases: int = 0, carried_w: int | None = None
) -> OutletPhases:
    """Return the phases of an outlet whose settings do not name them.

    Three are the safe side. One is assumed only if no car could charge on three.

    Args:
        site_phases: Those of the grid connection; 0 if unknown.
        carried_w: The most that the site can give the outlet; None for its rating. [W]

    >>> [tuple(phases_by_rating(each, voltage_v=230)) for each in (3_700, 7_400, 11_000)]
    [(1, True), (3, True), (3, False)]
    """
    if site_phases == 1:
        return OutletPhases(1)
    if rated_w >= min(THREE_PHASE_W, THREE_PHASE_A * THREE_PHASES * voltage_v):
        return OutletPhases(THREE_PHASES)
    is_enough = fits_three_phases(min(rated_w, carried_w or rated_w), voltage_v=voltage_v)
    return OutletPhases(THREE_PHASES if is_enough else 1, is_assumed=True)


def fits_three_phases(power_w: int, *, voltage_v: int) -> bool:
    """Return whether a car can charge with a power on three phases. [W]"""
    return power_w >= LEAST_A * THREE_PHASES * voltage_v


def outlet_phases(
    setup: DriverSetup, declared: int | Literal["dc"], *, voltage_v: int
) -> OutletPhases:
    """Return an outlet's phases; `declared` is its option `phases`, or 0 without that."""
    if isinstance(declared, str):
        return OutletPhases(0)
    if declared:
        return OutletPhases(declared)
    return phases_by_rating(
        setup.power_w_max,
        voltage_v=voltage_v,
        site_phases=setup.site_phases,
        carried_w=setup.carried_w,
    )


def has_assumed_phases(driver: ChargerDriver) -> bool:
    """Return whether a driver only assumes its number of phases; it is then a `PhaseFollower`."""
    return bool(getattr(driver, "has_assumed_phases", False))


def needs_stated_phases(driver: ChargerDriver) -> bool:
    """Return whether no car can charge on the three phases that a driver must assume."""
    return bool(getattr(driver, "needs_stated_phases", False))


def shown_power_w(driver: ChargerDriver, power_w: int) -> int:
    """Return a driver's power for people and buyers, without phases that it only assumes. [W]

    The site itself counts those too, because the fuse must be safe.
    """
    metered = metered_phases_of(driver)
    is_multiplied = metered and has_assumed_phases(driver)
    return power_w * metered // phases_of(driver) if is_multiplied else power_w


def shown_phases(
    power_w: int, *, voltage_v: int, offered_a: float, highest_a: float, current_a: float | None
) -> int:
    """Return the phases on which a car draws a power: 1, 3 for more than one, or 0 if unclear.

    Args:
        offered_a: The current that the car is offered. [A]
        highest_a: The highest offer that the meter may still show. [A]
        current_a: The measured current of the busiest phase; None if there is none. [A]
    """
    total_a = power_w / voltage_v
    if total_a < USED_SHARE_MIN * LEAST_A:
        return 0
    if current_a:
        return 1 if total_a <= ONE_PHASE_RATIO_MAX * current_a else THREE_PHASES
    if total_a > HIGH_VOLTAGE * highest_a + OVERDRAW_A:
        return THREE_PHASES
    is_whole_offer = USED_SHARE_MIN * offered_a <= total_a <= HIGH_VOLTAGE * offered_a + OVERDRAW_A
    return 1 if is_whole_offer else 0
