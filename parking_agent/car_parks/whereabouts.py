"""Where the car of a stay is: at the entry, inside, or out.

A car usually leaves like this: it gets a pass (`exit_by_us`), comes to the exit (`out_since_us`),
and the exit opens (`is_passing`). A second opening takes the same steps after the stay has ended.
`parking_agent.car_parks.way_out` decides on these steps.

If no device has seen a car go, its stay can resume: see `parking_agent.car_parks.staff_list`.
"""

import msgspec


class StayWhereabouts(msgspec.Struct, kw_only=True):
    """Where a car is, and what the barriers have done for it."""

    is_in: bool = False
    """Whether the entry has opened for the car."""
    is_out: bool = False
    """Whether the stay has ended; its payment may still be on the way."""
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
    opened_for: bytes = b""
    """The stay whose plate was at the exit at the latest opening for this one; empty if unknown."""
    has_second_exit: bool = False
    """Whether the exit has opened again after the stay has ended."""
    left_us: int = 0
    """When the exit has last opened for the car; 0 before that. [µs since 1970]"""
    was_recognised: bool = False
    """Whether the exit has read the car's plate at the opening that ends its stay, and at all later
    ones."""

    seen_leaving_us: int | None = None
    """When its bay's sensor has seen the car drive off, or the camera has seen it leave on another
    stay's pass; None if neither has. [µs since 1970]"""
    may_have_left_us: int | None = None
    """When this car may have left without ending its stay; None if nothing suggests that. [µs since
    1970]"""
    is_presumed_gone: bool = False
    """Whether the stay has ended only by a guess. Its bay is free, but its debt grows."""
    said_left_us: int | None = None
    """When the car has left, if only its driver or staff report it; else None. [µs since 1970]"""
    is_word_unconfirmed: bool = False
    """Whether staff should check that, because the exit has not opened for this stay."""
    is_marked_gone: bool = False
    """Whether staff have ended the stay, or the car seems never to have entered. It owes nothing,
    unless it appears."""
    revoked_exit_by_us: int = 0
    """The `exit_by_us` of such a car, whose pass is valid again if it appears. [µs since 1970]"""

    @property
    def has_left(self) -> bool:
        """Whether the car is known to be gone, and not only presumed."""
        return self.is_out and not self.is_presumed_gone

    @property
    def may_be_inside(self) -> bool:
        """Whether no device has seen the car go."""
        return not self.has_left or self.said_left_us is not None

    @property
    def needs_confirmation(self) -> bool:
        """Whether the stay has ended, but staff should check that its car is gone."""
        return self.is_presumed_gone or self.is_word_unconfirmed

    @property
    def waits_at_exit(self) -> bool:
        """Whether the car has come to the exit with a pass, and its stay has not ended yet."""
        return self.out_since_us > 0 and not self.is_out

    @property
    def is_leaving(self) -> bool:
        """Whether the stay continues, and the car has a pass or waits at the exit."""
        return not self.is_out and bool(self.exit_by_us or self.out_since_us)

    # --- at the entry

    def note_entry_opened(self) -> None:
        """Record that the car is let in."""
        self.is_in = True

    # --- on the way out

    def note_pass(self, *, until_us: int) -> None:
        """Record a pass: for a new payment, or for a second opening if the stay has ended."""
        self.exit_by_us = until_us
        if not self.is_out:
            self.openings = 0
            self.has_second_exit = False

    def note_pass_revoked(self) -> None:
        """Record that the car's pass, if any, no longer opens the exit."""
        self.exit_by_us = 0

    def note_delay(self, *, pass_us: int) -> None:
        """Let the car's pass, if any, last longer. [µs]"""
        if self.exit_by_us:
            self.exit_by_us += pass_us

    def note_at_exit(self, now_us: int) -> None:
        """Record that the car waits for the exit to open."""
        self.out_since_us = self.out_since_us or now_us

    def note_exit_opened(self, now_us: int, *, is_recognised: bool) -> None:
        """Record an opening for a vehicle at the exit, and whether it has this car's plate."""
        self.openings += 1
        self.left_us = now_us
        self.is_passing = True
        self.has_second_exit = self.is_out
        if self.was_recognised or not self.has_left:
            self.was_recognised = is_recognised

    def note_unseen_opening(self, now_us: int) -> None:
        """Record an opening at which the exit's sensor has detected no vehicle."""
        self.openings += 1
        self.note_doubt(now_us)

    def note_backed_off(self) -> None:
        """Record that the car is no longer at the exit. It may have got through all the same."""
        if not self.is_out:
            self.may_have_left_us, self.out_since_us = self.out_since_us or self.left_us, 0
        self.is_passing = False

    def note_opening_over(self) -> None:
        """Record that the sensor no longer detects the vehicle for which the exit has opened."""
        self.is_passing = False

    def note_passed(self, *, unseen_us: int | None = None) -> None:
        """End the stay, because its opening was used.

        Args:
            unseen_us: The current time, if no device has seen a vehicle go. [µs since 1970]
        """
        said_left_us = self.said_left_us if self.has_left else unseen_us
        self.note_gone()
        self.said_left_us = said_left_us

    def note_passed_on_ticket(self, ticket: "StayWhereabouts") -> None:
        """End the stay of a car that the camera has seen leave on a lost ticket.

        Plates may be mixed up, so the driver of this stay can still ask for a second opening.
        """
        self.left_us = ticket.left_us
        self.openings = 1
        self.was_recognised = True
        self.note_gone()

    def note_gone(self) -> None:
        """End the stay for good, because the car is known to be outside."""
        self.is_in = True
        self.is_out = True
        self.is_presumed_gone = False
        self.is_word_unconfirmed = False
        self.is_marked_gone = False
        self.may_have_left_us = None
        self.said_left_us = None

    # --- if no device has seen the car go

    def note_doubt(self, at_us: int) -> None:
        """Record that the car may have left; an earlier time remains."""
        if not self.is_out and self.may_have_left_us is None:
            self.may_have_left_us = at_us

    def note_doubt_ended(self) -> None:
        """Record that the car has made no exit so far."""
        if not self.is_out:
            self.may_have_left_us = None

    def note_booking(self) -> None:
        """Record that the car books more time: it is inside, and waits for no exit."""
        self.note_doubt_ended()
        self.seen_leaving_us = None
        if not (self.is_passing or self.is_out):
            self.out_since_us = 0

    def note_presumed_gone(self) -> None:
        """End the stay of a car that may have left, by a guess."""
        if self.may_have_left_us is not None:
            self.is_out = True
            self.is_presumed_gone = True

    def note_said_left(self) -> None:
        """End the stay of a car that may have left, by its driver's word."""
        if (left_us := self.may_have_left_us) is not None:
            self.note_gone()
            self.said_left_us = left_us
            self.is_word_unconfirmed = True

    def note_marked_gone(self, now_us: int) -> None:
        """End the stay of a car that no device has seen go, and waive its debt."""
        left_us = self.said_left_us or now_us
        self.note_gone()
        self.said_left_us = left_us
        self.is_marked_gone = True
        self.revoked_exit_by_us = self.exit_by_us

    def note_still_inside(self, *, resumes: bool = True) -> None:
        """Take back that the car has left. Until it pays, it is presumed gone."""
        if resumes and self.said_left_us is not None:
            self.is_marked_gone = False
            self.may_have_left_us, self.said_left_us = self.said_left_us, None
            self.out_since_us = 0  # It waits at no exit, so its time costs money.
        self.is_word_unconfirmed = self.said_left_us is not None
        self.note_presumed_gone()

    def note_resumed(self) -> None:
        """Continue the stay of a car that was presumed gone, but pays or asks to leave."""
        if self.is_presumed_gone:
            self.is_out = False
            self.is_presumed_gone = False
            self.seen_leaving_us = None
