"""Turns what a program has computed into values that a settings file could contain."""

import datetime as dt
import math
import re
from collections.abc import Callable, Mapping
from typing import Any

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE

_TIME_OF_DAY = re.compile(r"([01]?\d|2[0-3]):([0-5]\d)")

_WHOLE_UNIT = re.compile(r"_(w|wh|kmh)(_max|_min)?$")
"""The ends of keys whose unit is so small that fractions of it do not matter."""

_PLACE_KEYS = frozenset({"ends", "name", "near", "place", "road", "seller", "to"})
"""The keys at which a number is a name: street graphs number their junctions."""


def plain_values(
    value: Any,  # noqa: ANN401 (any value)
    convert: Callable[[str, object], object] = lambda _, value: value,
    key: str = "",
) -> Any:  # noqa: ANN401
    """Return a copy of a table without None and NumPy's types, and with whole watts.

    Args:
        convert: Is called with the key and the value of all that is no table, list or float.
    """
    if hasattr(value, "tolist"):
        value = value.tolist()
    if isinstance(value, Mapping):
        given = ((name, inner) for name, inner in value.items() if inner is not None)
        return {name: plain_values(inner, convert, str(name)) for name, inner in given}
    if isinstance(value, list | tuple):
        return [plain_values(inner, convert, key) for inner in value]
    if isinstance(value, float) and math.isfinite(value):
        is_whole = key.endswith(("_s", "_percent")) and math.isclose(value, round(value))
        return round(value) if is_whole or _WHOLE_UNIT.search(key) else value
    return str(value) if key in _PLACE_KEYS and type(value) is int else convert(key, value)


def day_s(value: object) -> int | None:
    """Return a time of day in seconds since midnight; None if the value is something else."""
    if isinstance(value, dt.time):
        value = f"{value:%H:%M}"
    if not isinstance(value, str) or not (found := _TIME_OF_DAY.fullmatch(value.strip())):
        return None
    return int(found[1]) * S_PER_HOUR + int(found[2]) * S_PER_MINUTE
