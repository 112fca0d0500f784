"""Tells a meter's error codes from the power of homes and firms, which may be negative."""

from tangleway.capacity import PowerOptions
from tangleway.capacity.building_load import PhasePowers
from tangleway.capacity.reported_power import W_PER_UNIT

OVERLOAD_FACTOR = 3
"""No line carries so many times its capacity, in either direction."""

NEAR_SHARE = 0.1
"""A power has not jumped if it has changed by less than this share of the line's capacity."""

_NINES = (999.9, 9_999, 9_999.9, 9_999.99, 99_999, 99_999.9, 999_999)
_ENDS_OF_16_BITS = (32_767, 32_768, 65_535)

ERROR_CODES = frozenset(
    {-999, *(sign * each for each in (*_NINES, *_ENDS_OF_16_BITS) for sign in (1, -1))}
)
"""What meters send instead of a power. Larger codes are beyond any line's capacity."""


class PlausiblePower:
    """Judges the reports of one meter, in their order.

    A real power may pass through the value of an error code, but neither jumps to it nor stays.
    """

    def __init__(self, options: PowerOptions, *, limit_w: int) -> None:
        self._limit_w = limit_w
        factor = W_PER_UNIT[options.unit] * (-1 if options.inverted else 1)
        # A meter that counts whole kW may well stay at -1.
        codes = ERROR_CODES | {-1} if options.unit == "W" else ERROR_CODES
        self._codes_w = {factor * each for each in codes}
        self._ordinary: PhasePowers | None = None

    def accepts(self, phases: PhasePowers | None) -> bool:
        """Return whether the next report is a real power; None stands for an unreadable one."""
        before = self._ordinary
        self._ordinary = None
        if phases is None or sum(map(abs, phases.phases_w)) > OVERLOAD_FACTOR * self._limit_w:
            return False
        if self._codes_w.isdisjoint(phases.phases_w):
            self._ordinary = phases
            return True
        if before is None:
            return False
        pairs = zip(before.phases_w, phases.phases_w, strict=True)
        return sum(abs(new - old) for old, new in pairs) < NEAR_SHARE * self._limit_w
