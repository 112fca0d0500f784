"""The bookings of a feeder, a power line of the grid, for each quarter hour.

All functions are pure: they get the time as an argument, as the number of a quarter hour. The
feeder's capacity first serves homes and firms, which are no customers, then the guaranteed minimum
of each site, which is always kept free. The rest can be booked. A share of the rest is reserved for
each site until the quarter hour begins, so that sites that book late get some power, too.
"""

from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple

from tangleway.negotiation import Booking

PERCENT = 100


class _Booked(NamedTuple):
    """A site's booking."""

    site: str
    booking: Booking


class Feeder:
    """A feeder with bookings.

    Args:
        limit_w: The feeder's capacity. [W]
        minimum_w: Guaranteed power of all sites together. [W]
        others_w: Returns how much power homes and firms are expected to use in a quarter hour,
            given its number. [W]
        sites: The sites that may book.
        late_percent: Share of the bookable capacity that is reserved for latecomers, divided
            equally. [%]
    """

    def __init__(
        self,
        limit_w: int,
        *,
        minimum_w: int = 0,
        others_w: Callable[[int], int] = lambda _quarter: 0,
        sites: Collection[str] = (),
        late_percent: int = 0,
    ) -> None:
        self.limit_w = limit_w
        """The feeder's current capacity, which the grid operator may have reduced. [W]"""
        self.minimum_w = minimum_w
        """Guaranteed power of all sites together. [W]"""
        self._others_w = others_w
        self._sites = sites
        self._late_percent = late_percent
        self._booked: dict[bytes, _Booked] = {}

    @property
    def bookings(self) -> Mapping[bytes, Booking]:
        """All bookings by dialogue."""
        return {dialogue: each.booking for dialogue, each in self._booked.items()}

    def others_w(self, quarter: int) -> int:
        """Return the power that homes and firms are expected to use in a quarter hour. [W]"""
        return self._others_w(quarter)

    def booked_w(self, quarter: int, *, site: str = "") -> int:
        """Return the booked power in a quarter hour, of one site or in total. [W]"""
        return sum(
            [
                each.booking.power_w(quarter)
                for each in self._booked.values()
                if site in ("", each.site)
            ]
        )

    def room_w(self, quarter: int, *, now: int, site: str = "") -> int:
        """Return the power that a site can still book in a quarter hour. [W]

        Args:
            quarter: The number of the quarter hour.
            now: The number of the current quarter hour.
        """
        bookable_w = max(0, self.limit_w - self.others_w(quarter) - self.minimum_w)
        reserved_w = 0
        if quarter > now and self._sites:
            share_w = bookable_w * self._late_percent // PERCENT // len(self._sites)
            other_sites = [other for other in self._sites if other != site]
            reserved_w = sum(
                [max(0, share_w - self.booked_w(quarter, site=other)) for other in other_sites]
            )
        return max(0, bookable_w - reserved_w - self.booked_w(quarter))

    def possible(self, wanted: Booking, *, now: int, site: str = "") -> Booking | None:
        """Return the available part of a requested booking, or None if there is nothing.

        Past quarter hours are left out.
        """
        powers_w = [
            0 if quarter < now else min(power_w, self.room_w(quarter, now=now, site=site))
            for quarter, power_w in enumerate(wanted.powers_w, wanted.first_quarter)
        ]

        while powers_w and not powers_w[-1]:
            powers_w.pop()
        begins = next((at for at, power_w in enumerate(powers_w) if power_w), None)
        if begins is None:
            return None
        return Booking(
            first_quarter=wanted.first_quarter + begins,
            powers_w=tuple(powers_w[begins:]),
            interruptible=wanted.interruptible,
        )

    def book(self, dialogue: bytes, booking: Booking, *, now: int, site: str = "") -> bool:
        """Book an offer; return whether it is still available. Repeated calls change nothing."""
        if dialogue in self._booked:
            return True
        for quarter, power_w in enumerate(booking.powers_w, booking.first_quarter):
            if quarter >= now and power_w > self.room_w(quarter, now=now, site=site):
                return False
        self._booked[dialogue] = _Booked(site, booking)
        return True

    def release(self, dialogue: bytes) -> None:
        """Delete a booking, if it exists."""
        self._booked.pop(dialogue, None)

    def shares_w(self, quarter: int, *, others_w: int | None = None) -> dict[bytes, int]:
        """Return the power that each booking gets in a quarter hour under the current limit. [W]

        If there is less than was booked, interruptible capacity is reduced first; then all others
        get the same share of their bookings.

        Args:
            quarter: The number of the quarter hour.
            others_w: The measured use by homes and firms, if known. [W]
        """
        used_w = self.others_w(quarter) if others_w is None else others_w
        left_w = max(0, self.limit_w - used_w - self.minimum_w)
        shares_w: dict[bytes, int] = {}
        for interruptible in (False, True):
            booked_w = {
                dialogue: each.power_w(quarter)
                for dialogue, (_, each) in self._booked.items()
                if each.interruptible is interruptible
            }
            total_w = sum(booked_w.values())
            available_w = min(left_w, total_w)
            for dialogue, power_w in booked_w.items():
                shares_w[dialogue] = power_w * available_w // total_w if total_w else 0
            left_w -= available_w
        return shares_w
