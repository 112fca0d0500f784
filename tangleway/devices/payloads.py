"""Reads messages from devices of other manufacturers. The messages are JSON or plain text."""

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import msgspec

from ledger_core.units import US_PER_MS, US_PER_S

UNREADABLE = (msgspec.MsgspecError, ValueError, RecursionError)
"""Errors that can occur when an invalid message is read. The function that receives messages must
catch them, because they would end the connection."""


MILLISECONDS_FROM = 10**11
"""Smallest number that is read as a time in milliseconds since 1970. Smaller ones are seconds: this
many seconds would be in the year 5138."""

NEVER = 10**15
"""Smallest number that is not a valid time, neither in seconds nor in milliseconds."""


def document_of(payload: bytes) -> object:
    """Return the content of a payload: a parsed JSON document, or text if it is not JSON."""
    try:
        return msgspec.json.decode(payload)
    except UNREADABLE:
        return payload.decode(errors="replace")


def fields_of(payload: bytes) -> dict[str, Any]:
    """Return the JSON object in a payload, or an empty one if there is none."""
    found = document_of(payload)
    return found if isinstance(found, dict) else {}


def value_at(document: object, path: str) -> object:
    """Return the value at a path in a JSON document, or None if there is none.

    Args:
        document: A decoded document.
        path: Names and numbers separated by dots, for example `object.bays.0.occupied`; empty for
            the whole document. A name may contain dots itself, as in `meter.16.7.0`.
    """
    return next((each for each in values_at(document, path) if each is not None), None)


def values_at(document: object, path: str) -> Iterator[object]:
    """Yield each value that a path can mean, including `null`; those with short names first."""
    return _values_below(document, path.split(".") if path else [])


def _values_below(node: object, steps: list[str]) -> Iterator[object]:
    if not steps:
        yield node
    elif isinstance(node, dict):
        for count in range(1, len(steps) + 1):
            if (name := ".".join(steps[:count])) in node:
                yield from _values_below(node[name], steps[count:])
    elif isinstance(node, list) and steps[0].isdecimal() and int(steps[0]) < len(node):
        yield from _values_below(node[int(steps[0])], steps[1:])


def time_of(value: object) -> int | None:
    """Return a time that was received as text or number, None if it is invalid. [µs since 1970]

    Args:
        value: ISO 8601 with or without a time zone (then UTC), or a number since 1970 in s or ms.
    """
    if isinstance(value, bool):
        return None
    if isinstance(value, int | float):
        unit_us = US_PER_MS if value >= MILLISECONDS_FROM else US_PER_S
        return round(value * unit_us) if abs(value) < NEVER else None
    if not isinstance(value, str):
        return None
    try:
        moment = datetime.fromisoformat(value)
    except ValueError:
        return None
    if moment.tzinfo is None:
        moment = moment.replace(tzinfo=UTC)
    return round(moment.timestamp() * US_PER_S)
