"""Reads times of day, dates and durations as ISO 8601, Python and pandas write them."""

import datetime as dt
import re
from contextlib import suppress

import msgspec

from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE

_TIME_OF_DAY = re.compile(r"([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.\d+)?)?")
_DATED = re.compile(r"(\d{4}-\d\d-\d\d)(?:[ T]+(\d?\d)(:.+))?")
_DURATION = re.compile(r"(?:(\d{1,4}) days?,? )?([01]?\d|2[0-3]):([0-5]\d):([0-5]\d(?:\.\d+)?)")

JUST_PASSED_S = 2 * S_PER_HOUR
"""A time of day that passed less than this ago was probably missed, and does not mean tomorrow."""


def has_just_passed(wait_s: float, *, now_s: float) -> bool:
    """Return whether a time of day that comes again after this wait has probably been missed.

    Args:
        now_s: When the wait begins, from any midnight.
    """
    is_tomorrow = now_s % S_PER_DAY + wait_s >= S_PER_DAY
    return is_tomorrow and wait_s > S_PER_DAY - JUST_PASSED_S


def day_s(value: object) -> int | None:
    """Return a time of day in seconds since midnight; None if the value is something else."""
    if isinstance(value, dt.time):
        value = f"{value:%H:%M:%S}"
    if not isinstance(value, str) or not (found := _TIME_OF_DAY.fullmatch(value.strip())):
        return None
    return int(found[1]) * S_PER_HOUR + int(found[2]) * S_PER_MINUTE + int(found[3] or 0)


def dated(value: object) -> dt.date | None:
    """Return a date, or a `datetime` if it has a time; None if the value is something else."""
    if isinstance(value, dt.date):
        return value
    if not isinstance(value, str) or not (found := _DATED.fullmatch(value.strip())):
        return None
    date, hour, rest = found.groups()
    try:
        if hour is None:
            return dt.date.fromisoformat(date)
        return dt.datetime.fromisoformat(f"{date}T{hour:0>2}{rest.replace(' UTC', 'Z')}")
    except ValueError:
        return None


def local_time(value: object, zone: dt.tzinfo | None) -> dt.datetime | None:
    """Return a moment with a date as a clock in a zone shows it; None for other values."""
    moment = dated(value)
    if not isinstance(moment, dt.datetime):
        return None if moment is None else dt.datetime.combine(moment, dt.time())
    with suppress(OverflowError):  # At the ends of the calendar, which are out of range anyway.
        moment = moment.astimezone(zone) if moment.tzinfo and zone else moment
    return dt.datetime.combine(moment.date(), moment.time())


def named_zone(name: str) -> dt.tzinfo | None:
    """Return a zone such as `Europe/Berlin` or `+05:30`; None for an empty name.

    Raises:
        ValueError: There is no such zone.
    """
    if not name:
        return None
    from zoneinfo import ZoneInfo  # Few agents need it, and importing it takes 10 ms.

    try:
        return dt.datetime.strptime(name, "%z").tzinfo if name[0] in "+-" else ZoneInfo(name)
    except (KeyError, OSError, ValueError):
        raise ValueError(f"unknown time zone {name!r}: write one like Europe/Berlin") from None


def duration_s(text: str) -> float | None:
    """Return the seconds of `PT1H30M`, `1:30:00` or `0 days 01:30:00`; None for other texts."""
    if found := _DURATION.fullmatch(text):
        days, hours, minutes, seconds = map(float, found.groups("0"))
        return days * S_PER_DAY + hours * S_PER_HOUR + minutes * S_PER_MINUTE + seconds
    try:
        return msgspec.convert(text, dt.timedelta).total_seconds() if text.isascii() else None
    except msgspec.ValidationError:
        return None
