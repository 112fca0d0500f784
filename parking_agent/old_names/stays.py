"""The members and the saved form of a stay in earlier releases.

They have kept one of six *places* for each car, and matched each vehicle at the exit with a stay.
"""

# ruff: noqa: ANN401 (`self` is a `StayWhereabouts`, which imports this module)

from typing import Any, Self

import msgspec
from msgspec.structs import replace

from parking_agent.old_names.places import ReleasedPlace, move, place_of

DOUBTFUL_PLACES = frozenset({"InDoubt", "PresumedGone", "SaidLeft"})


def doubt_in(place: object) -> dict[str, object]:
    """Return the fields of `StayWhereabouts` that replace a saved place.

    `is_in` and `is_out` have always been saved beside it.
    """
    if not isinstance(place, dict) or place["type"] not in DOUBTFUL_PLACES:
        return {}
    if place["type"] == "SaidLeft":
        is_unconfirmed = place.get("departure", "claimed") == "claimed"
        return {"said_left_us": place["at_us"], "is_word_unconfirmed": is_unconfirmed}
    return {"may_have_left_us": place["at_us"], "is_presumed_gone": place["type"] == "PresumedGone"}


class _GivenPlace(msgspec.Struct, kw_only=True):
    """Receives the `place` of an old journal or of a constructor's caller. It is saved as None."""

    place: Any = None


_GIVEN_PLACE = vars(_GivenPlace)["place"]
"""That field's slot, which the property `ReleasedStay.place` hides."""


class ReleasedStay(_GivenPlace, kw_only=True):
    """The members of `ParkedCar` that only programs of earlier releases use."""

    was_seen_entering: bool = False
    may_have_passed: bool = False
    has_missed_exit: bool = False
    unrecognised_exit_us: int = 0
    excused_in_doubt: tuple[int, int] = (0, 0)
    """An `unseen_exit_us`, and how much time was made free since then. [µs]"""
    counted_within_us: int | None = None
    """The `unclear_us` of a car that devices have counted; None if they have not. [µs]"""

    excludes = ()

    def __post_init__(self) -> None:
        given = _GIVEN_PLACE.__get__(self)
        _GIVEN_PLACE.__set__(self, None)
        self.place = given

    @property  # type: ignore[misc]  # It hides the field on purpose.
    def place(self) -> Any:
        """Where the car is, as a `ReleasedPlace`."""
        return place_of(self)

    @place.setter
    def place(self, place: Any) -> None:
        if isinstance(place, ReleasedPlace):
            move(self, place)
        for name, value in doubt_in(place).items():
            setattr(self, name, value)

    @property
    def unseen_exit_us(self: Any) -> Any:
        """When the car may have left without being recognised; None if it cannot have."""
        return self.said_left_us if self.has_left else self.may_have_left_us

    @property
    def unseen_exit_billed_us(self) -> int:
        """Up to when the car owes if it has left at `unseen_exit_us`. [µs since 1970]"""
        at_us, excused_us = self.excused_in_doubt
        return at_us + excused_us if at_us == self.unseen_exit_us else self.unseen_exit_us or 0

    @property
    def departure(self: Any) -> str:
        """Why the car counts as gone: `accepted`, `claimed` or `counted`."""
        if not self.needs_confirmation:
            return "accepted"
        return "claimed" if self.counted_within_us is None else "counted"

    @property
    def unclear_us(self) -> int:
        """How much later a counted car may have left. [µs]"""
        return (self.counted_within_us or 0) if self.departure == "counted" else 0

    @property
    def may_have_used_own_opening(self: Any) -> bool:
        """Whether the doubt is about an opening of this stay."""
        left_us = self.unseen_exit_us
        return bool(self.may_have_passed and left_us is not None and left_us <= self.left_us)

    def moved_to(self, place: object) -> Self:
        """Return a copy whose car is in another place."""
        copy = replace(self)
        copy.place = place
        return copy

    def owes_until_us(self, now_us: int) -> int:
        """Return up to when the car's debt counts: until it must be gone."""
        is_counted = self.departure == "counted"
        return self.unseen_exit_billed_us + self.unclear_us if is_counted else now_us

    # One release has accepted any arguments for these methods.

    def note_seen_entering(self, *_values: object, **_named: object) -> None:
        """Record that a device has counted a vehicle for this stay."""
        self.was_seen_entering = True

    def note_second_entry(self: Any) -> None:
        """Record a second opening. The car enters only now, so it has made no earlier exit."""
        self.has_second_entry = True
        self.is_in = True
        self.note_resumed()
        self.note_doubt_ended()

    def note_pass_missed(self, *_values: object, **_named: object) -> None:
        """Record that the car has not come to the exit in time."""
        self.has_missed_exit = True

    def note_opening_used(self, *_values: object, **_named: object) -> None:
        """Record that a vehicle may have left on an opening for this stay."""
        self.may_have_passed = True

    def note_unrecognised_exit(self, now_us: int = 0, *_values: object, **_named: object) -> None:
        """Record that a vehicle has left without showing its plate."""
        self.unrecognised_exit_us = now_us

    def note_followed_out(self: Any, now_us: int = 0, *_values: object, **_named: object) -> None:
        """Record that the camera has seen the car leave on another's opening."""
        self.note_gone()
        self.is_out = False
        self.note_doubt(now_us)
        self.note_presumed_gone()
        self.counted_within_us = 0

    def note_counted(
        self: Any,
        *_values: object,
        first_us: int = 0,
        unclear_us: int = 0,
        slack_us: int = 0,
        **_named: object,
    ) -> None:
        """Record that a car that may have left was one of some counted vehicles.

        Args:
            first_us: When the first of them has left. [µs since 1970]
            unclear_us: How much later the last of them has left. [µs]
            slack_us: How far apart two times may be that count as the same. [µs]
        """
        if (at_us := self.unseen_exit_us) is None:
            return
        if first_us > at_us + slack_us and not self.may_have_used_own_opening:
            at_us = first_us
        has_left = self.has_left
        self.note_followed_out(at_us)
        if has_left:
            self.note_said_left()
        self.counted_within_us = unclear_us

    def note_seen_in_bay(
        self: Any, *_values: object, resumes: bool = True, **_named: object
    ) -> None:
        """Record that the car has never left its bay, so no opening was for it."""
        if not self.may_be_inside:
            self.said_left_us = self.left_us
        self.left_us = 0
        self.note_still_inside(resumes=resumes)

    def _excuse(self, excused_us: int) -> None:
        if excused_us and (at_us := self.unseen_exit_us) is not None:
            self.excused_in_doubt = at_us, self.unseen_exit_billed_us - at_us + excused_us
