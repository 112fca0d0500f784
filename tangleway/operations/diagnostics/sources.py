"""Reads a period of a site's logs, traces and events, without the fields that name people."""

import datetime as dt
import json
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import msgspec

from charger_agent.staff import OutletCondition, SiteEvent, SiteEventKind, event_words
from charger_agent.staff.events import events_between, read_stored
from ledger_core.units import US_PER_S
from tangleway.alerts.kinds.kiosk import MEMBERS_INVALID
from tangleway.basics.visible_text import visible
from tangleway.operations.diagnostics.timeline import TimedLine
from tangleway.runtime.traces.alerts import ALERTS
from tangleway.runtime.traces.files import TraceEntry, TraceKind, entries_between
from tangleway.runtime.traces.recorder import STARTED, STOPPED
from tangleway.settings.log_lines import for_people

PERSONAL_FIELDS = frozenset(
    {"by", "who", "user", "member", "badge", "plate", "card", "account", "asked", "begins"}
)
"""The fields of log lines that name a person, a card or a car."""

COMMAND_FIELDS = ("reason", "outcome")
"""The fields of a staff command's log line that people have typed, or that quote a payer."""

MEMBER_EVENT = "a member cannot charge"

NOTABLE_LEVELS = frozenset({"warning", "error", "critical"})

NOTABLE_IN_FRAMES = ('"Faulted"', '"BootNotification"', '"PowerLoss"')


def log_lines(file: Path, period: range) -> Iterator[TimedLine]:
    """Yield the lines of a process's log.

    Lines without a time, such as a crash's traceback, are included if they may be from the period.
    """
    earlier_us = 0
    undated: list[TimedLine] = []
    for line in _lines_in(file):
        event = _event_in(line)
        at_us = _time_of(event)
        if at_us is None:
            text = _event_text(event) if event else visible(line)
            undated.append(TimedLine(earlier_us, text, is_dated=False))
            continue
        if earlier_us < period.stop and at_us >= period.start:
            yield from undated
        undated.clear()
        earlier_us = at_us
        if at_us in period:
            is_notable = event.get("level") in NOTABLE_LEVELS and not event.get("is_awaited")
            yield TimedLine(at_us, _event_text(event), is_notable)
    if earlier_us < period.stop and file.stat().st_mtime * US_PER_S >= period.start:
        yield from undated


def _lines_in(file: Path) -> Iterator[str]:
    for part in (file.with_name(f"{file.name}.1"), file):
        with suppress(FileNotFoundError), part.open(encoding="utf-8", errors="replace") as lines:
            yield from filter(None, map(str.rstrip, lines))


def _time_of(event: dict[str, Any]) -> int | None:
    with suppress(KeyError, TypeError, ValueError):
        return round(dt.datetime.fromisoformat(event["timestamp"]).timestamp() * US_PER_S)
    return None


def _event_in(line: str) -> dict[str, Any]:
    with suppress(ValueError):
        if isinstance(event := json.loads(line), dict) and "event" in event:
            return event
    return {}


def _event_text(event: dict[str, Any]) -> str:
    name = event.get("text", event["event"])
    left_out = {*PERSONAL_FIELDS, "text", "timestamp", "agent"}
    if "verb" in event:
        left_out.update(COMMAND_FIELDS)
    fields = {key: value for key, value in event.items() if key not in left_out}
    if name == MEMBER_EVENT:
        fields["reason"] = MEMBERS_INVALID.impersonal
    return for_people(None, "", fields | {"event": name}).removeprefix(": ")


def trace_lines(device: str, folder: Path, period: range) -> Iterator[TimedLine]:
    """Yield the entries of a device's trace."""
    for each in entries_between(folder, period.start, period.stop):
        text = f"{each.kind:7} {visible(each.text)}"
        yield TimedLine(each.at_us, text, _is_notable(device, each))


def _is_notable(device: str, entry: TraceEntry) -> bool:
    if entry.kind is TraceKind.RECEIVED:
        return any(each in entry.text for each in NOTABLE_IN_FRAMES)
    if entry.kind is TraceKind.EVENT and entry.text in {STARTED, STOPPED}:
        return device == ALERTS  # Each trace has these.
    if entry.kind is TraceKind.STATE:
        return "fault" in entry.text
    return entry.kind not in {TraceKind.SENT, TraceKind.COMMAND}


def event_lines(journal: Path, period: range) -> Iterator[TimedLine]:
    """Yield what has happened at a charging site's outlets; nothing for other sellers.

    Raises:
        JournalUnavailableError: The journal is missing or cannot be read.
    """
    query = partial(events_between, since_us=period.start, until_us=period.stop)
    for event in read_stored(journal, query):
        if event.kind not in {SiteEventKind.RUN, SiteEventKind.ALERT}:  # The traces have these.
            place = f"outlet {event.outlet}: " if event.outlet else ""
            yield TimedLine(event.at_us, visible(place + _without_people(event)), is_notable=True)


def _without_people(event: SiteEvent) -> str:
    if event.kind is SiteEventKind.COMMAND:
        return f"staff command: {event.code} {event.target}"
    if event.kind is SiteEventKind.STATE and event.code == OutletCondition.CLOSED:
        return event.code  # Its text says who has closed the outlet, and why.
    word, details = event_words(msgspec.structs.replace(event, who=""))
    return f"{word}: {details.replace(', : ', ': ').strip(':, ')}".removesuffix(": ")
