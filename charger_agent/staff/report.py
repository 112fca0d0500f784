"""The report of a period: how long each outlet has worked, and how often charges have started.

*Uptime* is the share of the time in which an outlet was neither faulted, offline nor closed, and
the site's process ran. A *first try* is an attempt that does not repeat a failed one.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import partial
from pathlib import Path

import msgspec

from charger_agent.staff.events import events_of_period, read_stored
from charger_agent.staff.messages import STARTED, OutletCondition, SiteEvent, SiteEventKind
from charger_agent.staff.wording import natural_order
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.basics.quantity_text import compact_duration
from tangleway.basics.text_table import table_lines

RETRY_WITHIN_US = 10 * S_PER_MINUTE * US_PER_S
"""An attempt this soon after a failed one at the same outlet is the same driver's next try. [µs]"""


class OutletReport(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of one outlet, or of all."""

    outlet: str
    known_s: int
    """The part of the period since the outlet's first event. [s]"""
    up_s: int
    attempts: int
    started: int
    """The attempts after which energy has flowed."""
    first_tries: int
    started_at_first_try: int

    @property
    def uptime(self) -> float | None:
        """The share of the known time in which the outlet has worked."""
        return self.up_s / self.known_s if self.known_s else None

    @property
    def first_try_share(self) -> float | None:
        """The share of the first tries that have started."""
        return self.started_at_first_try / self.first_tries if self.first_tries else None


class FailureReason(msgspec.Struct, frozen=True, kw_only=True):
    """A reason for which attempts have failed."""

    code: str
    text: str
    """The sentence of the latest such attempt."""
    count: int
    outlets: tuple[str, ...]


class SiteReport(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of a period."""

    since_us: int
    until_us: int
    outlets: tuple[OutletReport, ...]
    total: OutletReport
    reasons: tuple[FailureReason, ...]
    """The most frequent first."""


def site_report(journal: Path, *, since_us: int, until_us: int, is_running: bool) -> SiteReport:
    """Return the report of a period, from a site's journal.

    Args:
        until_us: The period's end, not later than now. [µs since 1970]
        is_running: Whether the site runs; it saves that only once a minute.

    Raises:
        JournalUnavailableError: The journal is missing or cannot be read.
    """
    events = read_stored(journal, partial(events_of_period, since_us=since_us, until_us=until_us))
    runs = [(each.at_us, each.until_us) for each in events if each.kind is SiteEventKind.RUN]
    if is_running and runs:
        runs[-1] = (runs[-1][0], until_us)

    by_outlet = defaultdict[str, list[SiteEvent]](list)
    for each in events:
        if each.outlet:
            by_outlet[each.outlet].append(each)
    outlets = [
        _outlet_report(name, by_outlet[name], runs=runs, period_us=(since_us, until_us))
        for name in sorted(by_outlet, key=natural_order)
    ]

    figures = OutletReport.__struct_fields__[1:]
    sums = {name: sum(getattr(each, name) for each in outlets) for name in figures}
    return SiteReport(
        since_us=since_us,
        until_us=until_us,
        outlets=tuple(outlets),
        total=OutletReport(outlet="all", **sums),
        reasons=_reasons(each for each in events if each.kind is SiteEventKind.ATTEMPT),
    )


def _outlet_report(
    name: str,
    events: list[SiteEvent],
    *,
    runs: Sequence[tuple[int, int]],
    period_us: tuple[int, int],
) -> OutletReport:
    since_us, until_us = period_us
    states = [each for each in events if each.kind is SiteEventKind.STATE]
    times_us = [*(max(each.at_us, since_us) for each in states), until_us]
    up_us = sum(
        max(0, min(to_us, stopped_us) - max(from_us, began_us))
        for state, from_us, to_us in zip(states, times_us, times_us[1:], strict=False)
        if OutletCondition(state.code).is_up
        for began_us, stopped_us in runs
    )

    attempts = [each for each in events if each.kind is SiteEventKind.ATTEMPT]
    first_attempts = first_attempts_of(attempts)
    return OutletReport(
        outlet=name,
        known_s=round((until_us - times_us[0]) / US_PER_S),
        up_s=round(up_us / US_PER_S),
        attempts=len(attempts),
        started=sum(each.code == STARTED for each in attempts),
        first_tries=len(first_attempts),
        started_at_first_try=sum(each.code == STARTED for each in first_attempts),
    )


def first_attempts_of(attempts: Iterable[SiteEvent]) -> list[SiteEvent]:
    """Return the attempts that do not repeat a failed one at the same outlet."""
    previous: dict[str, SiteEvent] = {}
    first_attempts = []
    for each in attempts:
        before = previous.get(each.outlet)
        previous[each.outlet] = each
        if before is None or before.code == STARTED or each.at_us > before.at_us + RETRY_WITHIN_US:
            first_attempts.append(each)
    return first_attempts


def _reasons(attempts: Iterable[SiteEvent]) -> tuple[FailureReason, ...]:
    failed = [each for each in attempts if each.code != STARTED]
    texts = {each.code: each.text for each in failed}
    return tuple(
        FailureReason(
            code=code,
            text=texts[code] or code,
            count=count,
            outlets=tuple(dict.fromkeys(each.outlet for each in failed if each.code == code)),
        )
        for code, count in Counter(each.code for each in failed).most_common()
    )


def report_lines(figures: SiteReport) -> list[str]:
    """Return a report as a table of outlets, and one of the reasons for failed attempts."""
    head = ("outlet", "uptime", "down", "attempts", "started", "at the first try")
    rows = [
        (
            each.outlet,
            _percent(each.uptime),
            compact_duration(each.known_s - each.up_s) if each.known_s > each.up_s else "-",
            str(each.attempts),
            str(each.started),
            _percent(each.first_try_share),
        )
        for each in (*figures.outlets, figures.total)
    ]
    return [*table_lines([head, *rows], numbers=head[1:]), *_reason_lines(figures)]


def _reason_lines(figures: SiteReport) -> list[str]:
    rows = [
        (str(each.count), each.text, ", ".join(sorted(each.outlets, key=natural_order)))
        for each in figures.reasons
    ]
    head = ("failed", "reason", "outlets")
    return ["", *table_lines([head, *rows], numbers={"failed"})] if rows else []


def _percent(share: float | None) -> str:
    """Return a share rounded down, so that 100 % means all."""
    return "-" if share is None else f"{math.floor(share * 1_000) / 10:.1f} %"
