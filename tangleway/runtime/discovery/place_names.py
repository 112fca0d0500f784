"""A short form for the names of many outlets or bays, so that an advert can carry them.

>>> place_ranges(["bay-1", "bay-2", "bay-3", "bay-7", "yard"])
[('bay-', 1, 3), ('bay-', 7, 7), 'yard']
"""

import re
from collections.abc import Iterable

PlaceRange = tuple[str, int, int] | str
"""The common start of some names, and their first and last number; or a name without a number."""

_NUMBERED = re.compile("(.*?)(0|[1-9][0-9]{0,8})", re.DOTALL)
"""Leading zeros belong to the start, so each name has exactly one reading."""


def place_ranges(names: Iterable[str]) -> list[PlaceRange]:
    """Return ranges that contain exactly these names."""
    matches = {name: _NUMBERED.fullmatch(name) for name in names}
    ranges: list[tuple[str, int, int]] = []
    for start, number in sorted((each[1], int(each[2])) for each in matches.values() if each):
        if ranges and ranges[-1][0] == start and ranges[-1][2] == number - 1:
            ranges[-1] = start, ranges[-1][1], number
        else:
            ranges.append((start, number, number))
    return [*ranges, *(name for name, match in matches.items() if match is None)]


def is_in_ranges(name: str, ranges: Iterable[PlaceRange]) -> bool:
    """Return whether one of some ranges contains a name."""
    match = _NUMBERED.fullmatch(name)
    if match is None:
        return name in ranges
    start = match[1]
    number = int(match[2])
    numbered = (each for each in ranges if not isinstance(each, str))
    return any(each == start and first <= number <= last for each, first, last in numbered)
