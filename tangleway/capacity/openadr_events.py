"""Computes a site's power limit from OpenADR 3 events.

This follows grid-coordination/openadr3-specification, 3.1.0: `openadr3.yaml` and the *User Guide*,
8.10. A limit applies during its interval. At other times, the site may use its subscribed capacity
plus its reserved capacity, or unlimited power if it has neither. If a limit cannot be read, the one
for an offline operator applies instead.
"""

import math
import re
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime
from typing import NamedTuple

import msgspec

LIMIT = "IMPORT_CAPACITY_LIMIT"
SUBSCRIPTION = "IMPORT_CAPACITY_SUBSCRIPTION"
RESERVATION = "IMPORT_CAPACITY_RESERVATION"

POWER_LIMITS = frozenset({LIMIT, "CONSUMPTION_POWER_LIMIT"})
"""The types of payloads with a limit on the power from the grid; the second one is that of some
operators."""

OTHER_WAY = ("EXPORT", "PRODUCTION")
"""First words of the types of limits on the power that a site feeds into the grid."""

W_PER_UNIT = {"W": 1, "KW": 1_000}
"""Watts per unit of power; the default unit is kilowatts."""

TEXT_MAX = 100
"""Maximum length of the text that is shown for an unreadable value. [characters]"""

LEAST_URGENT = math.inf
"""The priority of an event that names none; 0 is the most urgent."""

DURATION = re.compile(
    r"P(?:(\d+)Y)?(?:(\d+)M)?(?:(\d+)W)?(?:(\d+)D)?"
    r"(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?\Z"
)
"""A duration in ISO 8601 format."""

PARTS_S = (31_536_000, 2_592_000, 604_800, 86_400, 3_600, 60, 1)
"""Seconds in each part of a duration, from years to seconds. Months are not exact, because no limit
lasts longer than some days. [s]"""

NO_YEAR = "0000-"
"""First characters of a start time that means "none" in version 3.0."""

BEGINNING_S = datetime(1, 1, 1, tzinfo=UTC).timestamp()
"""If a period has no start, or starts at `0001-01-01`, this time is used. So the period has already
begun (*User Guide*, 7.3). [s since 1970]"""


class IntervalPeriod(msgspec.Struct, frozen=True, kw_only=True):
    """An OpenADR `intervalPeriod`."""

    start: str | None = None
    duration: str | None = None


class Payload(msgspec.Struct, frozen=True, kw_only=True):
    """An OpenADR `valuesMap`."""

    type: str
    values: tuple[object, ...] = ()


class PayloadUnit(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """An OpenADR `eventPayloadDescriptor`."""

    payload_type: str = ""
    units: str | None = None
    """The payloads' unit."""


class EventInterval(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """An OpenADR `interval`."""

    payloads: tuple[Payload, ...] = ()
    interval_period: IntervalPeriod | None = None
    """Start and duration of the interval; None if it begins at the end of the previous one."""


class TypedTarget(msgspec.Struct, frozen=True, kw_only=True):
    """A target in the format before version 3.1."""

    values: tuple[str, ...] = ()
    """The names of the targets."""


class Program(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """An OpenADR `program`."""

    payload_descriptors: tuple[PayloadUnit, ...] | None = None
    """Default units for the payloads of the program's events."""


class GridEvent(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """An OpenADR `event`."""

    intervals: tuple[EventInterval, ...] | None = ()
    """The event's intervals, in chronological order."""
    duration: str | None = None
    """The event's total duration: its intervals are repeated or cut off to fill it."""
    targets: tuple[str | TypedTarget, ...] | None = None
    """The targets that the event applies to; if there are none, it applies to all sites."""
    program_id: str = msgspec.field(default="", name="programID")
    interval_period: IntervalPeriod | None = None
    """Start of the first interval, and the duration of all intervals that have no duration of their
    own."""
    payload_descriptors: tuple[PayloadUnit, ...] | None = None
    """Units of the event's payloads."""
    priority: int | None = None
    """The event's priority; 0 is the most urgent."""


class CapacityValue(NamedTuple):
    """A power value from an event: a limit, or subscribed or reserved capacity."""

    kind: str
    """Type of the payload."""
    power_w: int | None
    """The power; None if unreadable. [W]"""
    text: str
    """The type of the payload, and the original value."""


def applies_to(event: GridEvent, targets: Iterable[str]) -> bool:
    """Return whether an event applies to one of these targets.

    It applies to everybody if it names no targets; if `targets` is empty, every event applies.
    """
    named = {
        name
        for each in event.targets or ()
        for name in ((each,) if isinstance(each, str) else each.values)
    }
    wanted = set(targets)
    return not named or not wanted or not named.isdisjoint(wanted)


def allowed_w(events: Iterable[GridEvent], at_s: float, *, unreadable_w: int = 0) -> int | None:
    """Return the power limit at a given time; None means unlimited. [W]

    Args:
        events: All events from the server.
        at_s: The time. [s since 1970]
        unreadable_w: The limit that is used instead of an unreadable one. [W]
    """
    found: dict[str, list[tuple[float, int]]] = {}
    for event in events:
        urgency = LEAST_URGENT if event.priority is None else event.priority
        for value in _values_at(event, at_s):
            power_w = value.power_w
            if power_w is None:
                power_w = 0 if value.kind == RESERVATION else unreadable_w
            found.setdefault(value.kind, []).append((urgency, power_w))

    # The most urgent value counts, and the lowest if several are equally urgent.
    if limits := found.get(LIMIT):
        return min(limits)[1]
    if subscribed := found.get(SUBSCRIPTION):
        return min(subscribed)[1] + min(found.get(RESERVATION, [(0, 0)]))[1]
    return None


def unreadable_values(events: Iterable[GridEvent], at_s: float) -> list[str]:
    """Return the texts of capacity values that apply at a given time but cannot be parsed.

    Args:
        events: All events from the server.
        at_s: The time. [s since 1970]
    """
    values = (value for event in events for value in _values_at(event, at_s))
    return sorted({value.text for value in values if value.power_w is None})


def units_of(descriptors: Iterable[PayloadUnit] | None) -> Mapping[str, str]:
    """Return the unit of each type of payload; types without a unit are left out."""
    return {each.payload_type: each.units for each in descriptors or () if each.units}


def _values_at(event: GridEvent, at_s: float) -> Iterator[CapacityValue]:
    """Yield an event's capacity values at a given time.

    If the event's times are unreadable, each of its values may apply now.

    Args:
        at_s: The time. [s since 1970]
    """
    if unreadable_time := _unreadable_time(event):
        own = (payload for interval in event.intervals or () for payload in interval.payloads)
        for kind, name in sorted({(_kind(payload), payload.type) for payload in own}):
            if kind:
                yield CapacityValue(kind, None, f"{name} {unreadable_time}")
        return

    units = units_of(event.payload_descriptors)
    spans = [*_timed_intervals(event)]
    if not spans:
        return

    # The intervals are repeated or cut off to fill the event's duration.
    begins_s = spans[0][0]
    ends_s = spans[-1][1]
    if event.duration is not None:
        if at_s >= begins_s + _duration_s(event.duration):
            return
        if at_s >= ends_s > begins_s:
            at_s = begins_s + (at_s - begins_s) % (ends_s - begins_s)

    for from_s, until_s, payloads in spans:
        if from_s <= at_s < until_s:
            for payload in payloads:
                if kind := _kind(payload):
                    yield _read_value(kind, payload, units.get(payload.type, "KW"))


def _unreadable_time(event: GridEvent) -> str:
    """Return the first unreadable time of an event; empty if all are readable."""
    of_intervals = (interval.interval_period for interval in event.intervals or ())
    periods = [period for period in (event.interval_period, *of_intervals) if period is not None]
    for start in (period.start for period in periods if period.start):
        try:
            if not start.startswith(NO_YEAR):
                datetime.fromisoformat(start)
        except ValueError:
            return f"from {start}"[:TEXT_MAX]

    durations = (event.duration, *(period.duration for period in periods))
    for duration in durations:
        if duration and not DURATION.match(duration):
            return f"for {duration}"[:TEXT_MAX]
    return ""


def _timed_intervals(event: GridEvent) -> Iterator[tuple[float, float, tuple[Payload, ...]]]:
    """Yield start, end and payloads of each interval of an event. [s since 1970]"""
    default = event.interval_period or IntervalPeriod()
    begins_s = _start_s(default)
    for interval in event.intervals or ():
        period = interval.interval_period or IntervalPeriod()
        if (start_s := _start_s(period)) > BEGINNING_S:
            begins_s = start_s
        ends_s = begins_s + _duration_s(period.duration or default.duration)
        yield begins_s, ends_s, interval.payloads
        begins_s = ends_s


def _kind(payload: Payload) -> str:
    """Return what a payload limits, or an empty text if it does not limit the site's power.

    Operators may invent types. One that is called a limit counts as `LIMIT`.
    """
    if payload.type in (SUBSCRIPTION, RESERVATION):
        return payload.type
    is_limit = payload.type.endswith("LIMIT") and not payload.type.startswith(OTHER_WAY)
    return LIMIT if is_limit else ""


def _read_value(kind: str, payload: Payload, unit: str) -> CapacityValue:
    """Return the power in a payload; if it has several values, the lowest counts."""
    is_known = kind != LIMIT or payload.type in POWER_LIMITS
    factor = W_PER_UNIT.get(unit.upper()) if is_known else None
    powers = [value for value in payload.values if isinstance(value, int | float)]
    are_valid = len(powers) == len(payload.values) and all(0 <= each < math.inf for each in powers)
    power_w = int(min(powers) * factor) if factor and powers and are_valid else None
    text = f"{payload.type} {', '.join(map(str, payload.values))} {unit}"
    return CapacityValue(kind, power_w, text[:TEXT_MAX])


def _start_s(period: IntervalPeriod) -> float:
    """Return the start of a period; if it has none, a time in the distant past. [s since 1970]"""
    try:
        start = datetime.fromisoformat(period.start or "")
    except ValueError:
        return BEGINNING_S
    return (start if start.tzinfo else start.replace(tzinfo=UTC)).timestamp()


def _duration_s(text: str | None) -> float:
    """Return the duration of a period, infinity for a period without an end. [s]"""
    found = DURATION.match(text) if text else None
    if found is None:
        return math.inf
    return sum(float(n or 0) * part_s for n, part_s in zip(found.groups(), PARTS_S, strict=True))
