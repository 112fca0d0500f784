"""The methods that `ParkingSeller` had in a release, and that are fields of `seen_car` now."""

from typing import Any, TypeVar

from tangleway.negotiation import Terms

_ClassT = TypeVar("_ClassT", bound=type)


def with_released_members(seller_class: _ClassT) -> _ClassT:
    """Add the old methods to the class. Type checkers do not see them, so no source uses them."""
    for method in (plugged_in_s, may_have_left_s):
        setattr(seller_class, method.__name__, method)
    return seller_class


# The class answers: the instance's `seen_car` may ask a subclass's method, which asks `super()`.


def plugged_in_s(self: Any, terms: Terms) -> object:  # noqa: ANN401
    """Return how long a car has been in the bay of an offer. [real s]"""
    return type(self).seen_car(self, terms).plugged_in_s


def may_have_left_s(self: Any, terms: Terms) -> object:  # noqa: ANN401
    """Return how long ago the car of an offer may have left. [real s]"""
    return type(self).seen_car(self, terms).may_have_left_s
