"""The title and the lines of a notification."""

import datetime as dt
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from ledger_core.units import US_PER_S
from tangleway.alerts.alert import Alert, merged
from tangleway.alerts.impersonal import without_people
from tangleway.alerts.problem import Severity
from tangleway.basics.visible_text import visible

TITLE_LENGTH_MAX = 100
"""Phones show less, and the heading of a Slack message takes 150. [characters]"""


class Message(NamedTuple):
    """A notification, as any service gets it."""

    title: str
    lines: Sequence[str]
    is_urgent: bool = False
    """Whether the phone should ring."""
    is_end: bool = False
    """Whether it reports that problems are over."""

    def body(self, size_max: int, size_of: Callable[[str], int] = len) -> str:
        """Return as many lines as fit into a size, and the number of the others.

        >>> Message("mill", ["x" * 30, "y" * 30, "z" * 30]).body(70).splitlines()[1:]
        ['and 2 more: see tangleway status']
        """
        if size_of(whole := "\n".join(self.lines)) <= size_max:
            return whole
        rest = "and {:,} more: see tangleway status"
        room = size_max - size_of(rest.format(len(self.lines)))
        kept: list[str] = []
        for line in self.lines:
            if kept and size_of(f"{line}\n") > room:
                break
            kept.append(_cut(line, room - size_of("\n"), size_of))
            room -= size_of(f"{kept[-1]}\n")
        omitted = len(self.lines) - len(kept)
        return "\n".join([*kept, rest.format(omitted)] if omitted else kept)


class Reported(NamedTuple):
    """An alert in a notification, with the times that a late one names; 0 leaves one out."""

    alert: Alert
    began_us: int = 0
    ended_us: int = 0
    is_present: bool = False


def message_about(
    reported: Sequence[Reported], *, sender: str, is_end: bool, outlets: Collection[str] = ()
) -> Message:
    """Return the notification about some alerts, or about their end; urgent ones come first.

    Args:
        outlets: The names to introduce with the word "outlet".
    """
    by_times: dict[str, list[Alert]] = {}
    for each in reported:
        by_times.setdefault(_times_text(each), []).append(without_people(each.alert))
    entries = [(it, times) for times, alerts in by_times.items() for it in merged(alerts)]
    entries.sort(key=lambda entry: entry[0].severity is not Severity.URGENT)

    start = "Ended: " if is_end else ""
    lines = [f"{start}{_place(it, outlets)}{it.problem}{times}" for it, times in entries]
    first = entries[0][0]
    others = f" (and {len(entries) - 1:,} more)" if len(entries) > 1 else ""
    title = f"{sender}: {start.lower()}{_place(first, outlets)}{first.cause}"
    return Message(
        title=_cut(visible(title), TITLE_LENGTH_MAX - len(others), len) + others,
        lines=[visible(each) for each in lines],
        is_urgent=not is_end and first.severity is Severity.URGENT,
        is_end=is_end,
    )


def _place(alert: Alert, outlets: Collection[str]) -> str:
    is_outlet = not alert.subject and alert.about.partition(", ")[0] in outlets
    part = f"outlet {alert.part}" if is_outlet else alert.part
    return "".join(f"{each}: " for each in (alert.subject, part) if each)


def _times_text(reported: Reported) -> str:
    times = [
        f"{verb} {_time_text(at_us)}"
        for verb, at_us in (("began", reported.began_us), ("ended", reported.ended_us))
        if at_us
    ]
    if times and reported.is_present:
        times.append("not ended yet")
    return f" ({', '.join(times)})" if times else ""


def _time_text(at_us: int) -> str:
    """Return a time in this process's zone, which is the site's if that has one."""
    moment = dt.datetime.fromtimestamp(at_us / US_PER_S, dt.UTC).astimezone()
    return f"{moment.day} {moment:%b %H:%M %Z}"


def _cut(text: str, size_max: int, size_of: Callable[[str], int]) -> str:
    if size_of(text) <= size_max:
        return text
    text = text[:size_max]
    while text and size_of(f"{text}...") > size_max:
        text = text[:-1]
    return f"{text}..."
