"""The six *places* of a car in earlier releases, which today's fields of a stay replace."""

# ruff: noqa: ANN401 (`stay` is a `StayWhereabouts`, which imports this module)

from typing import Any

import msgspec


class ReleasedPlace(msgspec.Struct, frozen=True, omit_defaults=True):
    """Where a car is, with the fields that journals have saved."""

    type: str
    """`AtEntry`, `Inside`, `InDoubt`, `PresumedGone`, `SaidLeft` or `Gone`."""
    at_us: int | None = None
    """When the car may have left without being recognised. [µs since 1970]"""
    excused_us: int = 0
    departure: str = "claimed"
    unclear_us: int = 0


def place_of(stay: Any) -> ReleasedPlace:
    """Return the place that a stay's fields describe."""
    if (at_us := stay.unseen_exit_us) is None:
        return ReleasedPlace("Gone" if stay.is_out else "Inside" if stay.is_in else "AtEntry")
    excused_us = stay.unseen_exit_billed_us - at_us
    if not stay.is_out:
        return ReleasedPlace("InDoubt", at_us, excused_us)
    kind = "SaidLeft" if stay.has_left else "PresumedGone"
    return ReleasedPlace(kind, at_us, excused_us, stay.departure, stay.unclear_us)


def move(stay: Any, place: ReleasedPlace) -> None:
    """Set a stay's fields so that they describe a place."""
    has_said = place.type == "SaidLeft"
    stay.is_in = place.type != "AtEntry"
    stay.is_out = place.type in {"PresumedGone", "SaidLeft", "Gone"}
    stay.is_presumed_gone = place.type == "PresumedGone"
    stay.is_word_unconfirmed = has_said and place.departure != "accepted"
    stay.said_left_us = place.at_us if has_said else None
    stay.may_have_left_us = None if has_said else place.at_us
    stay.excused_in_doubt = (place.at_us or 0, place.excused_us)
    stay.counted_within_us = place.unclear_us if place.departure == "counted" else None
