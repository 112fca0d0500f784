"""A site's alerts and unknown badges, for its overview and for the status bar."""

import textwrap
from collections.abc import Sequence
from typing import NamedTuple

from charger_agent.staff import SiteView
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.basics.alerts import AlertCode, cause_and_remedy
from tangleway.dashboard.drawing.alert_lines import WARNING, sign_of
from tangleway.dashboard.drawing.bar import MINUTES, SiteBar, clock
from tangleway.dashboard.drawing.signs import CHECKED, SOURCES, Sign, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut
from tangleway.dashboard.drawing.words import age_in_words
from tangleway.dashboard.model import Model, SourceState, count

FAULT, UP = SOURCES[SourceState.LOST], SOURCES[SourceState.LIVE]

INDENT = len("21:22 ! ")

OUTLETS_NAMED_MAX = 3


class Notice(NamedTuple):
    """Something that needs the staff's attention."""

    at_us: int
    sign: Sign
    problem: str
    remedy: str


def notices_of(view: SiteView, model: Model) -> list[Notice]:
    """Return the site's alerts, then those about its node and broker, then unknown badges."""
    stations, notices = {each.name: each.station for each in view.outlets}, []
    for alert in view.alerts:
        problem, remedy = cause_and_remedy(alert.text)
        about = ", ".join(alert.about)
        if len(alert.about) > OUTLETS_NAMED_MAX:
            about = count(len(alert.about), "outlet")
        elif stations.keys() >= set(alert.about):
            about = f"outlet {about}"
        at = {stations.get(name, "") for name in alert.about}
        if len(at) == 1 and (station := at.pop()) and repr(station) not in problem:
            about += f" at {station}"
        is_station = problem.startswith("station ")  # The line already starts with its time.
        problem = problem.partition(" since ")[0] if is_station else f"{about}: {problem}"
        notices.append(Notice(alert.since_us, FAULT, _capitalised(problem), _sentence(remedy)))

    listed = {name for alert in view.alerts for name in alert.about}
    for other in model.alerts.open:
        is_own = other.code is AlertCode.FAULT and other.subject == view.name
        if not (is_own and listed.intersection(other.about.split(", "))):
            problem, remedy = other.parts
            notices.append(
                Notice(
                    other.at_us, sign_of(other), f"{other.subject}: {problem}", _sentence(remedy)
                )
            )

    for badge in reversed(view.unknown_badges):
        remedy = f"It is {badge.hint[2:]}." if badge.hint else "Add it to the members' file."
        notices.append(Notice(badge.at_us, WARNING, f"Unknown badge {badge.badge}", remedy))
    return notices


def notice_lines(
    notices: Sequence[Notice], signs: Signs, *, now_us: int, columns: int, rows: int
) -> list[Line]:
    """Return a line for each notice that fits; spare rows show the first ones in full."""
    if not notices:
        return [(Span(f"{signs.of(CHECKED)} No alerts", CHECKED.tone),)]
    room, spare = max(10, columns - INDENT), rows - len(notices)
    lines: list[Line] = []
    for each in notices[:rows]:
        problem = [Span(text, each.sign.tone) for text in textwrap.wrap(each.problem, room)]
        first, *rest = *problem, *map(Span, textwrap.wrap(each.remedy, room))
        if len(rest) > spare:
            rest = problem[1:]
        if len(rest) > spare:
            first, rest = Span(cut(each.problem, room), each.sign.tone), []
        spare -= len(rest)

        since = Span(f"{_since_text(each.at_us, now_us):>{MINUTES}} ", Tone.DIM)
        lines.append((since, Span(f"{signs.of(each.sign)} ", each.sign.tone), first))
        lines += [(Span(" " * INDENT), span) for span in rest]
    return lines


def site_bar(view: SiteView, model: Model, signs: Signs) -> SiteBar:
    """Return what the status bar shows of a site."""
    sign, state = (UP, "up") if view.is_kiosk_up else (FAULT, "DOWN")
    kiosk = (Span("  kiosk "), Span(f"{signs.of(sign)} {state}", sign.tone))
    alerts = [Span(each.problem, each.sign.tone) for each in notices_of(view, model)]
    return SiteBar(view.name, () if view.is_kiosk_up is None else kiosk, alerts)


def _since_text(at_us: int, now_us: int) -> str:
    if not at_us:
        return ""
    age_us = now_us - at_us
    return clock(at_us)[:MINUTES] if age_us < US_PER_DAY else age_in_words(age_us / US_PER_S)


def _sentence(text: str) -> str:
    return text and f"{_capitalised(text).rstrip('.')}."


def _capitalised(text: str) -> str:
    return text[:1].upper() + text[1:]
