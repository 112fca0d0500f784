"""Where the car of a stay is, according to devices, its driver and the operator.

A car is in exactly one `Place`. Other modules report events with the `note_` methods of
`StayWhereabouts`, and never write its fields:

    AtEntry -> Inside -------------------------------> Gone
                 | ^                                    ^
                 v |                                    |
               InDoubt <-> PresumedGone <-> SaidLeft ---+

A car that is not gone usually leaves like this: it gets a pass (`exit_by_us`), comes to the exit
(`out_since_us`), and the exit opens (`is_passing`). A second opening takes the same steps after the
stay has ended. `parking_agent.way_out` decides on these steps, `parking_agent.doubts` on the rest.
"""

from enum import StrEnum
from typing import Self

import msgspec
from msgspec.structs import replace


class Departure(StrEnum):
    """The evidence that the car of an ended stay is outside."""

    ACCEPTED = "accepted"
    """A device or an operator has seen it go, or no sensor can tell."""
    CLAIMED = "claimed"
    """Only its driver's word or a guess, which the sensor's count does not confirm yet."""
    COUNTED = "counted"
    """The exit's devices have counted a vehicle that must have been this car."""


class _Place(msgspec.Struct, frozen=True, tag=True, omit_defaults=True):
    """The base class of places. Journals contain the names of its subclasses."""


class AtEntry(_Place, frozen=True):
    """The stay is saved, but the entry has not opened yet."""


class Inside(_Place, frozen=True):
    """The car has entered, and cannot have left."""


class Gone(_Place, frozen=True):
    """A device or an operator has seen the car go."""


class _UnseenExit(_Place, frozen=True):
    """The base class of places in which the car may have left without being recognised."""

    at_us: int
    """When it may have left. [µs since 1970]"""
    excused_us: int = 0
    """How much of the stay's time has been made free since then. [µs]"""


class InDoubt(_UnseenExit, frozen=True):
    """The car may have left, and its stay continues."""


class _EndedUnseen(_UnseenExit, frozen=True):
    """The base class of places in which such a stay has ended, but can resume."""

    departure: Departure = Departure.CLAIMED
    unclear_us: int = 0
    """How much later the car may have left, if it was counted together with other cars. [µs]"""


class PresumedGone(_EndedUnseen, frozen=True):
    """The car's bay is free, but its debt grows: it can still pay and leave."""


class SaidLeft(_EndedUnseen, frozen=True):
    """The driver's word has ended the stay, which owes nothing for the time since."""


Place = AtEntry | Inside | InDoubt | PresumedGone | SaidLeft | Gone


class StayWhereabouts(msgspec.Struct, kw_only=True):
    """A car's place, and what the barriers have done for it."""

    place: Place = AtEntry()
    is_in: bool = False
    """Whether the entry has opened for the car. Follows `place`; earlier releases have only this
    and `is_out`."""
    is_out: bool = False
    """Whether the stay has ended; its payment may still be on the way. Follows `place`."""
    was_seen_entering: bool = False
    """Whether the entry's sensor has counted a vehicle for this stay."""
    has_second_entry: bool = False
    """Whether the entry has opened a second time for this stay."""

    exit_by_us: int = 0
    """The end of the car's pass, with which the exit opens; 0 if it has none. [µs since 1970]"""
    out_since_us: int = 0
    """Since when the car is at the exit with a pass; 0 if it is not. [µs since 1970]"""
    is_passing: bool = False
    """Whether the exit has opened for the car, and its sensor still detects a vehicle."""

    openings: int = 0
    """How often the exit has opened for the car's latest payment."""
    left_us: int = 0
    """When the exit has last opened for the car; 0 before that. [µs since 1970]"""
    was_recognised: bool = False
    """Whether the exit has read the car's plate at the opening that ends its stay, and at all later
    ones."""
    may_have_passed: bool = False
    """Whether an opening for this stay may have let a car out. If the stay goes on or resumes, each
    further opening could then let out a second car."""
    has_missed_exit: bool = False
    """Whether a pass of the car has expired unused."""
    unrecognised_exit_us: int = 0
    """When a vehicle has last left without being recognised, while this car was a debtor; 0 if
    none has. [µs since 1970]"""

    def __post_init__(self) -> None:
        if isinstance(self.place, AtEntry) and (self.is_in or self.is_out):
            self.place = Gone() if self.is_out else Inside()
        self._move(self.place)

    def _move(self, place: Place) -> None:
        self.place = place
        self.is_in = not isinstance(place, AtEntry)
        self.is_out = isinstance(place, _EndedUnseen | Gone)

    # --- questions

    @property
    def is_presumed_gone(self) -> bool:
        """Whether the stay has ended only by the count of the cars at the exit."""
        return isinstance(self.place, PresumedGone)

    @property
    def has_left(self) -> bool:
        """Whether the car is known to be gone, and not only presumed."""
        return isinstance(self.place, SaidLeft | Gone)

    @property
    def may_be_inside(self) -> bool:
        """Whether neither the exit nor an operator has seen the car go."""
        return not isinstance(self.place, Gone)

    @property
    def waits_at_exit(self) -> bool:
        """Whether the car has come to the exit with a pass, and its stay has not ended yet."""
        return self.out_since_us > 0 and not self.is_out

    @property
    def is_leaving(self) -> bool:
        """Whether the stay continues, and the car has a pass or waits at the exit."""
        return not self.is_out and bool(self.exit_by_us or self.out_since_us)

    @property
    def departure(self) -> Departure:
        """Why the car counts as gone, once `is_out`."""
        return self.place.departure if isinstance(self.place, _EndedUnseen) else Departure.ACCEPTED

    @property
    def unseen_exit_us(self) -> int | None:
        """When the car may have left without being recognised; None if it cannot have."""
        return self.place.at_us if isinstance(self.place, _UnseenExit) else None

    @property
    def may_have_left_us(self) -> int | None:
        """`unseen_exit_us`, as long as the driver has not confirmed it."""
        return None if self.has_left else self.unseen_exit_us

    @property
    def said_left_us(self) -> int | None:
        """`unseen_exit_us`, if only the driver's word has ended the stay."""
        return self.unseen_exit_us if self.has_left else None

    @property
    def unseen_exit_billed_us(self) -> int:
        """Up to when the car owes if it has left at `unseen_exit_us`. [µs since 1970]

        Each outage moves the end of the paid time, so later outages must move this time, too.
        """
        place = self.place
        return place.at_us + place.excused_us if isinstance(place, _UnseenExit) else 0

    @property
    def unclear_us(self) -> int:
        """How much unbilled time either this car or another counted one was inside. [µs]"""
        return self.place.unclear_us if isinstance(self.place, _EndedUnseen) else 0

    @property
    def may_have_used_own_opening(self) -> bool:
        """Whether the doubt is about an opening of this stay, whose vehicle was counted."""
        left_us = self.unseen_exit_us
        return self.may_have_passed and left_us is not None and left_us <= self.left_us

    def owes_until_us(self, now_us: int) -> int:
        """Return up to when the car's debt counts against other drivers: until it must be gone."""
        is_counted = self.departure is Departure.COUNTED
        return self.unseen_exit_billed_us + self.unclear_us if is_counted else now_us

    def moved_to(self, place: Place) -> Self:
        """Return a copy whose car is in another place."""
        copy: Self = replace(self)
        copy._move(place)
        return copy

    # --- events at the entry

    def note_entry_opened(self) -> None:
        """Record that the car is let in."""
        if not self.is_in:
            self._move(Inside())

    def note_seen_entering(self) -> None:
        """Record that a device has counted a vehicle for this stay."""
        self.was_seen_entering = True

    def note_second_entry(self) -> None:
        """Record a second opening. The car enters only now, so it has made no earlier exit."""
        self.has_second_entry = True
        if not self.has_left:
            self._move(Inside())

    # --- events on the way out

    def note_pass(self, *, until_us: int) -> None:
        """Record a pass: for a new payment, or for a second opening if the stay has ended."""
        self.exit_by_us = until_us
        if not self.is_out:
            self.openings = 0

    def note_pass_revoked(self) -> None:
        """Record that the car's pass, if any, no longer opens the exit."""
        self.exit_by_us = 0

    def note_pass_missed(self) -> None:
        """Record that the car has not come to the exit in time."""
        self.has_missed_exit = True

    def note_delay(self, *, excused_us: int, pass_us: int) -> None:
        """Record that some time of the stay is free, and that a pass lasts longer. [µs]"""
        if isinstance(self.place, _UnseenExit):
            self._move(replace(self.place, excused_us=self.place.excused_us + excused_us))
        if self.exit_by_us:
            self.exit_by_us += pass_us

    def note_at_exit(self, now_us: int) -> None:
        """Record that the car waits for the exit to open."""
        self.out_since_us = self.out_since_us or now_us

    def note_exit_opened(self, now_us: int, *, is_recognised: bool) -> None:
        """Record an opening for a vehicle at the exit, and whether it has this car's plate."""
        self.openings += 1
        self.left_us, self.is_passing = now_us, True
        if self.was_recognised or not self.has_left:
            self.was_recognised = is_recognised

    def note_unseen_opening(self, now_us: int) -> None:
        """Record an opening at which the exit's sensor has detected no vehicle."""
        self.openings += 1
        self.note_doubt(now_us)

    def note_opening_used(self) -> None:
        """Record that a vehicle may have left on an opening for this stay."""
        self.may_have_passed = True

    def note_backed_off(self) -> None:
        """Record that the car is no longer at the exit. It may have got through all the same."""
        if not self.is_out:
            self._move(InDoubt(self.out_since_us or self.left_us))
            self.out_since_us = 0
        self.is_passing = False

    def note_opening_over(self) -> None:
        """Record that the sensor no longer detects the vehicle for which the exit has opened."""
        self.is_passing = False

    def note_passed(self, *, unseen_us: int | None = None) -> None:
        """End the stay, because its opening was used.

        Args:
            unseen_us: The current time, if no device has seen a vehicle go. [µs since 1970]
        """
        if isinstance(self.place, SaidLeft):
            self._end_unseen(SaidLeft, Departure.ACCEPTED)
        elif unseen_us is None or self.has_left:
            self._move(Gone())
        else:
            self._move(SaidLeft(unseen_us, departure=Departure.ACCEPTED))

    def note_passed_on_ticket(self, ticket: "StayWhereabouts") -> None:
        """End the stay of a car that the camera has seen leave on a lost ticket.

        Stays may be mixed up, so the driver of this one can still ask for a second opening.
        """
        self.left_us, self.openings, self.was_recognised = ticket.left_us, 1, True
        self._move(Gone())

    def note_gone(self) -> None:
        """End the stay for good, because the car is known to be outside."""
        self._move(Gone())

    # --- events that raise or end a doubt

    def note_doubt(self, at_us: int) -> None:
        """Record that a vehicle at the exit may have been this car; an earlier doubt remains."""
        if isinstance(self.place, Inside):
            self._move(InDoubt(at_us))

    def note_doubt_ended(self) -> None:
        """Record that the car has made no exit so far."""
        if isinstance(self.place, InDoubt):
            self._move(Inside())

    def note_booking(self) -> None:
        """Record that the car books more time: it is inside, and waits for no exit."""
        self.note_doubt_ended()
        if not (self.is_passing or self.is_out):
            self.out_since_us = 0

    def note_unrecognised_exit(self, now_us: int) -> None:
        """Record that a vehicle has left without showing its plate, while this car is a debtor."""
        self.unrecognised_exit_us = now_us

    def note_followed_out(self, now_us: int) -> None:
        """Record that the camera has seen the car leave on another's opening."""
        self._move(PresumedGone(now_us, departure=Departure.COUNTED))

    def note_presumed_gone(self) -> None:
        """End the stay of a car in doubt by a guess."""
        self._end_unseen(PresumedGone, Departure.CLAIMED)

    def note_said_left(self) -> None:
        """End the stay of a car in doubt by its driver's word."""
        is_counted = self.may_have_used_own_opening or self.departure is Departure.COUNTED
        self._end_unseen(SaidLeft, Departure.COUNTED if is_counted else Departure.CLAIMED)

    def note_counted(self, *, first_us: int, unclear_us: int, slack_us: int) -> None:
        """Record that the car must have been one of some vehicles that the sensor has counted.

        Args:
            first_us: When the first of them has left. [µs since 1970]
            unclear_us: How much later the last of them has left. [µs]
            slack_us: How far apart two times may be that count as the same. [µs]
        """
        kind, place = SaidLeft if self.has_left else PresumedGone, self.place
        assert isinstance(place, _UnseenExit), "only a car that may have left is counted"
        if first_us > place.at_us + slack_us and not self.may_have_used_own_opening:
            place = kind(first_us)
        self._move(kind(place.at_us, place.excused_us, Departure.COUNTED, unclear_us))

    def note_still_inside(self, *, resumes: bool) -> None:
        """Take back the word or the count by which the car has left.

        Args:
            resumes: Whether the debt of a car that has left by its word grows again.
        """
        if resumes and self.has_left:
            self.out_since_us = 0  # It waits at no exit, so its time costs money.
        is_word_kept = self.has_left and not resumes
        self._end_unseen(SaidLeft if is_word_kept else PresumedGone, Departure.CLAIMED)

    def note_seen_in_bay(self, *, resumes: bool) -> None:
        """Record that the car has never left its bay, so no opening was for it.

        Args:
            resumes: See `note_still_inside`.
        """
        if isinstance(self.place, Gone):
            self._move(SaidLeft(self.left_us))
        self.left_us = 0
        self.note_still_inside(resumes=resumes)

    def note_resumed(self) -> None:
        """Continue the stay of a car that was presumed gone, but pays or asks to leave."""
        if isinstance(self.place, PresumedGone):
            self._move(InDoubt(self.place.at_us, self.place.excused_us))

    def _end_unseen(self, kind: type[PresumedGone | SaidLeft], departure: Departure) -> None:
        if isinstance(place := self.place, _UnseenExit):
            unclear_us = self.unclear_us if departure is Departure.COUNTED else 0
            self._move(kind(place.at_us, place.excused_us, departure, unclear_us))


class EarlierPlace(msgspec.Struct, kw_only=True):
    """The fields in which earlier journals have saved a doubt."""

    is_out: bool = False
    is_presumed_gone: bool = False
    may_have_left_us: int | None = None
    said_left_us: int | None = None
    departure: Departure = Departure.ACCEPTED
    excused_in_doubt: tuple[int, int] = (0, 0)
    """The time of a doubt, and its `excused_us`."""

    @property
    def place(self) -> Place | None:
        """The place that they describe; None if there is no doubt."""
        has_left = self.is_out and not self.is_presumed_gone
        if (at_us := self.said_left_us if has_left else self.may_have_left_us) is None:
            return None
        excused_us = self.excused_in_doubt[1] if self.excused_in_doubt[0] == at_us else 0
        if not self.is_out:
            return InDoubt(at_us, excused_us)
        return (SaidLeft if has_left else PresumedGone)(at_us, excused_us, self.departure)
