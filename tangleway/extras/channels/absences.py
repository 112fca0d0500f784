"""The periods in which a publisher may have missed messages of its source.

Such messages were never signed, so no count shows them. The publisher announces each period when it
is over, and signs it again with its next slice, for readers that were offline and as evidence.
"""

import re
from collections.abc import Iterable
from typing import NamedTuple

from ledger_core.units import US_PER_S

ABSENCES_MAX = 8
"""Maximum number of absences in one slice. Further ones extend the last of them."""

_PERIOD = re.compile(r"absent ([0-9]{1,20}) ([0-9]{1,20})")


class Absence(NamedTuple):
    """A period in which a publisher was stopped, cut off from its source, or too slow for it."""

    after_us: int
    """When it last received its source; 0 if it knows no earlier run. [µs since 1970]"""
    until_us: int
    """When it received its source again. [µs since 1970]"""

    def encode(self) -> str:
        return f"absent {self.after_us} {self.until_us}"


def parse_absences(entries: Iterable[str]) -> list[Absence]:
    """Read results of `Absence.encode`; skip other entries, which later versions may add."""
    found = filter(None, map(_PERIOD.fullmatch, entries))
    return [Absence(int(each[1]), int(each[2])) for each in found][:ABSENCES_MAX]


class UnsignedAbsences:
    """Collects a publisher's absences until its next slice is signed.

    Args:
        received_us: When the source was last received before this start; 0 if that is unknown.
    """

    def __init__(self, received_us: int) -> None:
        self.received_us = received_us
        """When the source was last received. [µs since 1970]"""
        self._absences: list[Absence] = []

    def add(self, now_us: int) -> Absence | None:
        """Record an absence that ends now; return it, unless it only continues the one before."""
        after_us, self.received_us = self.received_us, now_us
        last = self._absences[-1] if self._absences else None
        # An overloaded publisher drops messages many times a second.
        is_continued = last is not None and last.after_us and now_us - last.until_us < US_PER_S
        if last is not None and (is_continued or len(self._absences) == ABSENCES_MAX):
            self._absences[-1] = last._replace(until_us=now_us)
            return None if is_continued else self._absences[-1]
        self._absences.append(Absence(after_us, now_us))
        return self._absences[-1]

    def take(self) -> list[Absence]:
        """Return the absences for the slice that is being signed, and forget them."""
        absences, self._absences = self._absences, []
        return absences
