"""The members that `ChargingSeller` had in a release, and whose work its parts do now."""

from collections.abc import Callable
from operator import attrgetter
from typing import TypeVar, cast

from charger_agent.power.site_power import SitePower
from tangleway.negotiation import Terms
from tangleway.runtime import DeliveryState

_MOVED = {
    "capacity": "power.capacity",
    "cars": "power.cars",
    "defer_charging": "power.defer_charging",
    "delivered_wh": "overview.delivered_wh",
    "least_drawn_w": "power.least_drawn_w",
    "let_wait": "power.defer_charging",
    "limits_w": "power.limits_w",
    "operator": "power.operator",
    "powers_w": "power.powers_w",
}

_ClassT = TypeVar("_ClassT", bound=type)


def with_released_members(seller_class: _ClassT) -> _ClassT:
    """Add the old members to the class. Type checkers do not see them, so no source uses them."""
    members: dict[str, object] = {name: property(attrgetter(path)) for name, path in _MOVED.items()}
    members |= {name: _field_of("delivery_state", name) for name in DeliveryState._fields}
    members |= {name: _field_of("seen_car", name) for name in ("plugged_in_s", "served_in")}
    members["set_clock_right"] = _set_clock_right
    for name, member in members.items():
        setattr(seller_class, name, member)
    return seller_class


class _OverriddenPower:
    def __init__(self, seller: object) -> None:
        self._backend = seller

    def __getattr__(self, name: str) -> object:
        return attrgetter(name if name in _MOVED else f"power.{name}")(self._backend)


def power_with_overrides(seller: object, base: type) -> SitePower | None:
    """Return a seller's `power` with its own `cars` and `defer_charging`; None without them."""
    names = ("cars", "defer_charging")
    if all(getattr(type(seller), each) is getattr(base, each) for each in names):
        return None
    return cast("SitePower", _OverriddenPower(seller))


def _field_of(method: str, field: str) -> Callable[[object, Terms], object]:
    # The class answers: the instance's method may ask a subclass's field, which asks `super()`.
    return lambda self, terms: getattr(getattr(type(self), method)(self, terms), field)


def _set_clock_right(self: object, ahead_us: Callable[[], int]) -> None:
    attrgetter("power.grid_clock")(self).ahead_us = ahead_us
