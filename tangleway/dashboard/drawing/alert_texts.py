"""Draws alerts, each with its start, cause and remedy, for every screen that lists them."""

from collections.abc import Sequence

from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.alerts.alert import Alert, Level
from tangleway.alerts.catalogue import KINDS
from tangleway.alerts.problem import GENERAL
from tangleway.basics.quantity_text import rough_duration
from tangleway.basics.text_width import cell_len, wrapped_text
from tangleway.dashboard.drawing.bar import MINUTES, shown_time
from tangleway.dashboard.drawing.signs import SOURCES, Sign, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut_line
from tangleway.dashboard.model import Model, SourceState, count

WARNING = Sign("!", "!", Tone.WARN)

INDENT = len("21:22 ! ")

OUTLETS_NAMED_MAX = 3


def sign_of(alert: Alert | None, *, is_known: bool = True) -> Sign:
    """Return the sign of an alert, or of somebody without one."""
    if alert is None:
        return SOURCES[SourceState.LIVE if is_known else SourceState.WAIT]
    return SOURCES[SourceState.LOST] if alert.level is Level.ERROR else WARNING


def heading(model: Model, alert: Alert) -> str:
    """Return what has a problem, and the cause. A site on its own does not repeat its name."""
    site = model.site
    owner = model.owner
    is_site = alert.subject == site.name
    about = alert.part
    if parts := site.outlets_in(alert):
        about = f"outlet {about}" if len(parts) == 1 else f"outlets {about}"
        about = count(len(parts), "outlet") if len(parts) > OUTLETS_NAMED_MAX else about
        station, *others = {site.stations[each] for each in parts}
        if station and not others and repr(station) not in alert.cause:
            about += f" at {station}"

    is_alone = is_site
    if owner is not None:
        names = [each.name for each in owner.sellers]
        is_only_seller = names == [alert.subject] and bool(alert.about) and not owner.cars
        is_alone = (is_site or is_only_seller) and len(names) <= 1 and not owner.has_town
    text = ": ".join(filter(None, ("" if is_alone else alert.subject, about, alert.cause)))
    return _capitalised(text) if is_alone or alert.subject in model.sources else text


def alert_lines(model: Model, alert: Alert, signs: Signs, *, columns: int) -> list[Line]:
    """Return a whole alert. Its remedy is below its cause, unless both fit into one line."""
    sign = sign_of(alert)
    room = max(10, columns - INDENT)
    cause = signs.plain(heading(model, alert))
    remedy = alert.remedy and signs.plain(f"{_capitalised(alert.remedy).rstrip('.')}.")
    lines: list[Line] = [(Span(each, sign.tone),) for each in wrapped_text(cause, room)] or [()]
    if remedy and cell_len(f"{cause}. {remedy}") <= room:
        lines = [(Span(f"{cause}. ", sign.tone), Span(remedy))]
    else:
        lines += [(Span(each),) for each in wrapped_text(remedy, room)]

    start = Span(f"{_start_text(model, alert):>{MINUTES}} ", Tone.DIM)
    first = (start, Span(f"{signs.of(sign)} ", sign.tone), *lines[0])
    return [first, *((Span(" " * INDENT), *each) for each in lines[1:])]


def explanation(model: Model, alert: Alert, *, columns: int) -> list[Line]:
    """Return an alert's entry in the catalogue; nothing if this release does not know its kind."""
    kind = KINDS.get(alert.kind)
    if kind is None or (kind.code == GENERAL and alert.level is not Level.ERROR):
        return []  # A warning in free text, such as an unknown badge, needs no explanation.
    site = model.site
    is_at_station = any(site.stations[each] for each in site.outlets_in(alert))
    advice = kind.station_advice if is_at_station else kind.advice
    paragraphs = ((f"{kind.meaning} {kind.sales}", Tone.DIM), (advice, Tone.PLAIN))
    return [
        (Span(line, tone),)
        for text, tone in paragraphs
        for line in wrapped_text(text.replace("`", ""), max(10, columns))
    ]


def fitted_alerts(
    model: Model, alerts: Sequence[Alert], signs: Signs, *, columns: int, rows: int
) -> tuple[list[Line], bool]:
    """Return alerts in at most so many rows, and whether they are all there in full.

    Each alert gets one line, and the spare rows show the first ones in full.
    """
    lines = list[Line]()
    spare = rows - len(alerts)
    is_complete = len(alerts) <= rows
    for alert in alerts[:rows]:
        whole = alert_lines(model, alert, signs, columns=columns)
        if len(whole) - 1 > max(0, spare):
            cause = Span(heading(model, alert), sign_of(alert).tone)
            whole = [cut_line((*whole[0][:2], cause), columns)]
            is_complete = False
        spare -= len(whole) - 1
        lines += whole
    return lines, is_complete


def _start_text(model: Model, alert: Alert) -> str:
    if not alert.at_us:
        return ""
    age_us = model.now_us - alert.at_us
    if age_us < US_PER_DAY:
        return shown_time(model, alert.at_us)[:MINUTES]
    return rough_duration(round(age_us / US_PER_S))


def _capitalised(text: str) -> str:
    return text[:1].upper() + text[1:]
