"""Checks single numbers in the arguments of `tangleway.replay`."""

import math
import reprlib
from typing import Any

from ledger_core import InputError

NUMBER_MAX = 1e12
"""No power or price is larger, and products of such numbers stay finite."""


def number(value: Any, what: str, *, least: float = -NUMBER_MAX, most: float = NUMBER_MAX) -> float:  # noqa: ANN401 (any library's number)
    """Return a number, which may be given as text, or raise an error that names `what`."""
    try:
        found = float(value)
    except (TypeError, ValueError, OverflowError):
        found = math.nan
    if least <= found <= most:
        return found
    if math.isnan(found):
        raise InputError(f"{what} must be a number, not {reprlib.repr(value)}")
    bound = f"at least {least:g}" if found < least else f"at most {most:g}"
    raise InputError(f"{what} must be {bound}, not {found:g}")


def watts(kw: object, what: str) -> int:
    """Convert a positive power from kilowatts. [W]"""
    return round(1_000 * number(kw, what, least=0.001))
