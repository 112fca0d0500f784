"""The format of log lines.

On a terminal, people read sentences. A file, a pipe or a log collector gets one JSON object on each
line.
"""

import sys
from typing import TYPE_CHECKING

from ledger_core import currency_in_use
from tangleway.basics.visible_text import visible, visible_json
from tangleway.settings.log_events import STABLE_EVENTS

if TYPE_CHECKING:  # --help needs no log
    from structlog.typing import EventDict, Processor, WrappedLogger

FAILED = "failed"
"""The log event of a process that cannot continue. Only its reason is shown on a terminal."""

FOR_PROGRAMS = ("role", "figures", "is_awaited")
"""Fields that are left out on a terminal."""

SUMS = ("amount", "lost", "owed")
"""Fields whose whole numbers are base units. A terminal shows them in the network's currency."""

REASONS = ("reason", "message")
"""Fields with the reason of an event."""


def log_renderer() -> "Processor":
    """Return the function that formats events for standard error."""
    return for_people if sys.stderr.isatty() else for_programs


def for_programs(logger: "WrappedLogger", method: str, event: "EventDict") -> str:
    """Return an event as one line of JSON, without control characters.

    If a message was reworded, `event` keeps the old text, for programs that search for it.

    >>> for_programs(None, "", {"event": "station refused: wrong password"})
    '{"event": "a wrong password", "text": "station refused: wrong password"}'
    """
    from structlog.processors import JSONRenderer

    if stable := STABLE_EVENTS.get(event["event"]):
        event = {**event, "event": stable, "text": event["event"]}
    return visible_json(str(JSONRenderer(ensure_ascii=False)(logger, method, event)))


def for_people(_logger: "WrappedLogger", _method: str, event: "EventDict") -> str:
    """Return an event as a line of text.

    >>> for_people(None, "", {"event": "failed", "reason": "the port is in use; choose another"})
    'the port is in use; choose another'
    >>> for_people(None, "", {"event": "opened", "agent": "north", "level": "warning", "size": 3})
    'warning north: opened (size 3)'
    """
    fields = dict(event)
    name = str(fields.pop("event", ""))
    trace = fields.pop("exception", "")
    reason = next((str(fields.pop(key)) for key in REASONS if fields.get(key)), "")
    trace_lines = [visible(line) for line in str(trace).split("\n")] if trace else []
    if name == FAILED and reason:
        return "\n".join([*trace_lines, visible(reason)])

    time = str(fields.pop("timestamp", ""))[11:19]  # the time of an ISO date
    level = fields.pop("level", "info")
    agent = fields.pop("agent", "")
    for key in FOR_PROGRAMS:
        fields.pop(key, None)
    if currency := currency_in_use():
        sums = {key: fields[key] for key in SUMS if isinstance(fields.get(key), int)}
        fields |= {key: currency.format_sum(amount) for key, amount in sums.items()}

    start = " ".join(str(part) for part in (time, "" if level == "info" else level, agent) if part)
    facts = ", ".join(f"{key} {value}" for key, value in fields.items() if value not in ("", None))
    text = f"{start}: {name}" + (f": {reason}" if reason else "") + (f" ({facts})" if facts else "")
    return "\n".join([visible(text), *trace_lines])
