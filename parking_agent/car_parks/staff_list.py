"""The list of what staff should check, because the counts at the barriers do not add up.

A vehicle that leaves without ending a stay is an *unknown exit*: it has followed another car, or
used a second opening or a lost ticket. That stops nobody's bill. Its stay ends like this:

- Staff *mark it as gone*, which waives its debt.
- Its driver says that it has left, and pays for the time until that exit.
- It is *presumed gone*: a camera or its bay's sensor has seen it leave, or it has not used its pass
  or is a day overdue. That frees its bay, and ends its bill.

In each case, the stay resumes if the car appears, and it pays for all of its time. A line without a
car is only a warning: staff can *dismiss* it, which ends no stay. An exit that staff have opened
has such a line, unless a camera has recognised its car, while a car inside may have used it.
"""

from collections.abc import Iterable

import msgspec

from ledger_core import format_sum
from ledger_core.units import US_PER_DAY
from parking_agent.car_parks.stays import ParkedCar, StayBook, UnknownExit

LISTED_US = US_PER_DAY
"""How long a miscount is listed if no car inside can explain it: until the next shift. [µs]"""

DISCOUNTS_LISTED_US = 35 * US_PER_DAY
"""How long a cheaper lost ticket after a restore is listed: until the month is closed. [µs]"""

EXITS_MAX = 100
"""Number of unknown exits that are kept. More mean that a sensor is broken."""

_UNPAID_EXIT = "a car has left without ending a parking session"
_PAID_EXIT = "a car left on a lost ticket: end and refund its session"
"""Only the session of a car that a camera knows is ended and refunded automatically."""
_DISCOUNT = "because of the restore, a lost ticket has cost {} less than usual"
_EXIT_BY_HAND = "staff have let a car out: check that the right session has ended"


class ToCheck(msgspec.Struct, frozen=True, kw_only=True):
    """One line of the list."""

    at_us: int
    """When it has happened. [µs since 1970]"""
    text: str
    bay: str = ""
    """Empty if the car is unknown, or has no bay."""
    session: str = ""
    """The id of the car's stay, hexadecimal; empty if the car is unknown."""
    is_reminder: bool = False
    """Whether nothing suggests a mistake so far, so that the line raises no alert."""


class StaffList:
    """The unknown exits of a car park, and the stays that may belong to them.

    Args:
        stays: Has the cars and the unknown exits, which the caller saves.
    """

    def __init__(self, stays: StayBook) -> None:
        self._stays = stays

    def add_exit(self, at_us: int, *, is_paid: bool = False, stay: bytes = b"") -> None:
        """Record an unknown exit; see `UnknownExit`."""
        self._exits = [*self._exits, UnknownExit(at_us=at_us, is_paid=is_paid, stay=stay)]

    def add_exit_by_hand(self, at_us: int, *, named: bytes) -> None:
        """Record an exit that staff have opened for a car that no camera has recognised."""
        self._exits = [*self._exits, UnknownExit(at_us=at_us, is_by_hand=True, named=named)]

    def add_discount(self, at_us: int, amount: int) -> None:
        """Record that a car has left on a lost ticket that a restore has made cheaper."""
        self._stays.site.restore_discounts[at_us] = amount

    def discounts_since(self, since_us: int) -> int:
        """Return how many cars have left on such tickets since a time. [µs since 1970]"""
        return sum(at_us >= since_us for at_us in self._stays.site.restore_discounts)

    def exit_of(self, parked: ParkedCar) -> UnknownExit | None:
        """Return the earliest unknown exit that may have been this car's."""
        own = (each for each in self._exits if each.stay == parked.stay)
        since_us = max(parked.since_us, parked.seen_inside_us)
        possible = (each for each in self._exits if not each.stay and each.at_us >= since_us)
        return next(own, None) or next(possible, None)

    def may_have_left_us(self, parked: ParkedCar) -> int | None:
        """Return when a car may have left without ending its stay; None if it cannot have."""
        if parked.has_left:
            return None
        if parked.may_have_left_us is not None or parked.ticket is not None:
            return parked.may_have_left_us
        unknown = self.exit_of(parked)
        return None if unknown is None else unknown.at_us

    def note_inside(self, parked: ParkedCar) -> None:
        """Record that the exit that was taken for this car's was another car's."""
        for each in self._exits:
            if each.stay == parked.stay:
                each.stay = b""
            if each.named == parked.stay:
                each.named = b""
                self._stays.site.dismissed_us.discard(each.at_us)

    def note_gone(self, parked: ParkedCar) -> None:
        """Take an unknown exit for that of a car which staff have not found inside."""
        own = self.exit_of(parked)
        if own is not None and not parked.is_out:
            own.stay = parked.stay

    def dismiss(self, at_us: int) -> None:
        """Hide the line without a car that has this time. Drivers can still name that exit."""
        self._stays.site.dismissed_us.add(at_us)

    def clear(self) -> None:
        """Remove all miscounts, because the car park is empty."""
        self._exits = []
        self._stays.site.strangers_us = []
        self._stays.site.dismissed_us |= self._stays.site.restore_discounts.keys()

    def forget_old(self, now_us: int) -> None:
        """Remove the old miscounts that no car can explain."""
        from_us = now_us - LISTED_US
        site = self._stays.site
        oldest_us = min([from_us, *(parked.since_us for parked in self._stays)])
        listed = {parked.stay for parked in self._stays.unconfirmed_departures}
        self._exits = [
            each for each in self._exits if each.at_us > oldest_us or each.stay in listed
        ]
        site.strangers_us = [at_us for at_us in site.strangers_us if at_us > from_us]
        site.restore_discounts = {
            at_us: amount
            for at_us, amount in site.restore_discounts.items()
            if at_us > now_us - DISCOUNTS_LISTED_US
        }
        exits_us = (each.at_us for each in self._exits)
        site.dismissed_us &= {*site.strangers_us, *site.restore_discounts, *exits_us}

    def lines(self, overdue: Iterable[ParkedCar]) -> list[ToCheck]:
        """Return the list, the oldest line first.

        Args:
            overdue: The cars that should have paid long ago.
        """
        lines = [
            ToCheck(
                at_us=at_us, text="the entry has opened twice: a car may have no parking session"
            )
            for at_us in self._stays.site.strangers_us
        ]
        lines += (
            ToCheck(at_us=at_us, text=_DISCOUNT.format(format_sum(amount)), is_reminder=True)
            for at_us, amount in self._stays.site.restore_discounts.items()
        )
        cars = {
            each.stay: _line(each, each.paid_until_us, "has not paid since") for each in overdue
        }
        for each in self._exits:
            if each.is_by_hand and not each.stay:
                possible = [it for it in self._stays if self._may_have_left_at(it, each.at_us)]
                if len(possible) == 1 and not each.named:
                    cars[possible[0].stay] = _line(possible[0], each.at_us, "may have left")
                elif possible:
                    line = ToCheck(
                        at_us=each.at_us, text=_EXIT_BY_HAND, is_reminder=bool(each.named)
                    )
                    lines.append(line)
            elif not each.stay:
                text = _PAID_EXIT if each.is_paid else _UNPAID_EXIT
                lines.append(ToCheck(at_us=each.at_us, text=text))
        lines = [each for each in lines if each.at_us not in self._stays.site.dismissed_us]

        for parked in (*self._stays, *self._stays.unconfirmed_departures):
            if parked.said_left_us is not None:
                cars[parked.stay] = _line(parked, parked.said_left_us, "has left, says its driver")
            elif parked.may_have_left_us is not None and not parked.is_leaving:
                text = "has probably left" if parked.is_presumed_gone else "may have left"
                cars[parked.stay] = _line(parked, parked.may_have_left_us, text)
        return sorted((*lines, *cars.values()), key=lambda each: each.at_us)

    @staticmethod
    def _may_have_left_at(parked: ParkedCar, at_us: int) -> bool:
        is_parked = parked.is_in and parked.ticket is None
        return is_parked and at_us >= max(parked.since_us, parked.seen_inside_us)

    @property
    def _exits(self) -> list[UnknownExit]:
        return self._stays.site.unknown_exits

    @_exits.setter
    def _exits(self, exits: list[UnknownExit]) -> None:
        self._stays.site.unknown_exits = exits[-EXITS_MAX:]


def _line(parked: ParkedCar, at_us: int, text: str) -> ToCheck:
    return ToCheck(at_us=at_us, text=f"this car {text}", bay=parked.bay, session=parked.stay.hex())
