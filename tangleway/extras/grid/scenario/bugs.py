"""Deliberate bugs of feeders, for `scenarios.simulation.injected_bugs`."""

from tangleway.extras.grid import CapacitySeller, Feeder
from tangleway.negotiation import BOOKED_W_MAX


def _shares_ignoring_limit(
    self: Feeder, _shares_w: object, quarter: int, **_others: object
) -> dict[bytes, int]:
    return {dialogue: booking.power_w(quarter) for dialogue, booking in self.bookings.items()}


def _unlimited_free_w(*_: object) -> int:
    return BOOKED_W_MAX


def _room_ignoring_bookings(self: Feeder, _room_w: object, quarter: int, **_others: object) -> int:
    return max(0, self.limit_w - self.others_w(quarter) - self.minimum_w)


MISTAKES = (
    ("ignores_limits", Feeder, Feeder.shares_w, _shares_ignoring_limit),
    ("ignores_limits", CapacitySeller, CapacitySeller.free_w, _unlimited_free_w),
    ("books_twice", Feeder, Feeder.room_w, _room_ignoring_bookings),
)
