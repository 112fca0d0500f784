"""Recognises the meters of the settings in a file's texts."""

import re
from collections.abc import Iterable

from tangleway.extras.community.settings import Direction, meter_key


class KnownMeters:
    """The meters whose readings are wanted.

    Args:
        meters: The id and direction of each meter.
        are_all_own: Whether files are those of one member, so that they need not name the meter.
    """

    def __init__(self, meters: Iterable[tuple[str, Direction]], *, are_all_own: bool) -> None:
        self.directions: dict[str, set[Direction]] = {}
        self.ids: dict[str, str] = {}
        """The id for each key, as in the settings."""
        ids = set[str]()
        for meter, direction in meters:
            self.directions.setdefault(meter_key(meter), set()).add(direction)
            self.ids[meter_key(meter)] = meter
            ids.add(meter)
        self._are_all_own = are_all_own
        listed = "|".join(map(re.escape, sorted(ids, key=len, reverse=True))) or "(?!)"
        # An id is a whole word, and not a part of a date or an OBIS code.
        whole_word = rf"(?<![^\W_])(?<!\d[.-])({listed})(?![^\W_]|[.-]\d)"
        self._pattern = re.compile(whole_word, re.IGNORECASE)

    def find(self, text: str) -> tuple[str, str]:
        """Return the key of the meter that a text names, or an empty one, and the other words."""
        if meter_key(text) in self.directions:
            return meter_key(text), ""
        found = self._pattern.search(text)
        return (meter_key(found[1]), self._pattern.sub(" ", text, 1)) if found else ("", text)

    def only(self, direction: Direction | None) -> str:
        """Return the meter for a file that names none: a member's only one that fits, or empty."""
        keys = [key for key, own in self.directions.items() if direction in {None, *own}]
        return keys[0] if self._are_all_own and len(keys) == 1 else ""
