"""A time series of the last minutes: one value per second, with gaps where nothing was received."""

import msgspec

SECONDS_KEPT = 900
"""Length of the longest chart, a quarter of an hour. [s]"""


class Series(msgspec.Struct):
    """Values of consecutive seconds."""

    end_s: int = 0
    """The second after the last value. [s since 1970]"""
    kept_s: int = SECONDS_KEPT
    """Time that the series covers; older values are deleted. [s]"""
    values: list[float | None] = []
    """The values, oldest first; None for gaps."""

    def add(self, second: int, value: float) -> None:
        """Add the value of a second; replace an earlier value of the same second.

        Args:
            second: The second. [s since 1970]
            value: The value.
        """
        if not self.values or second - self.end_s >= self.kept_s:
            self.values = []
            self.end_s = second
        if second < self.end_s:
            back = self.end_s - second
            if back <= len(self.values):
                self.values[-back] = value
            return
        if second > self.end_s:
            self.values.extend([None] * (second - self.end_s))
        self.values.append(value)
        del self.values[: -self.kept_s]
        self.end_s = second + 1

    def window(self, until_s: int, seconds: int) -> list[float | None]:
        """Return the values of the last seconds, None for gaps.

        Args:
            until_s: The second after the last value. [s since 1970]
            seconds: Number of values.
        """
        first = self.end_s - len(self.values)
        return [
            self.values[second - first] if first <= second < self.end_s else None
            for second in range(until_s - seconds, until_s)
        ]

    @property
    def last(self) -> float | None:
        """The latest value."""
        return self.values[-1] if self.values else None
