"""Draws the top line of a town's or a fleet's screen of alerts."""

from collections.abc import Sequence

from tangleway.alerts.alert import AlertCode
from tangleway.dashboard.drawing.alert_texts import sign_of
from tangleway.dashboard.drawing.bar import MINUTES, shown_time
from tangleway.dashboard.drawing.signs import CHECKED, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, width
from tangleway.dashboard.model import (
    ANSWERING,
    BROKER,
    LEDGER,
    OWN_CAR,
    VALIDATOR,
    WELL,
    Model,
    RosterRow,
    count,
)


def alerts_bar(
    model: Model, rows: Sequence[RosterRow], signs: Signs, *, playback_state: str, columns: int
) -> Line:
    """Return the top line: how many alerts there are, and how many of each kind are well."""
    name = cut(model.ledger.network or "tangleway", columns // 5)
    left = (Span(f" {name}", Tone.STRONG), Span(f"  {shown_time(model, model.now_us)[:MINUTES]}"))
    alerts = model.shown_alerts()
    sign = sign_of(alerts[0]) if alerts else CHECKED
    verdict = f"{signs.of(sign)} {count(len(alerts), 'alert') if alerts else 'no alerts'}"

    parts: list[Line] = [(Span(f" {playback_state} ", Tone.CHOSEN),)] if playback_state else []
    parts.append((Span(f"  {verdict} ", sign.tone),) if alerts or is_informed(model) else ())
    parts.append(_service(model))
    parts.append(_share("sellers", [each for each in rows if each.is_seller]))
    parts.append(_share("cars", [each for each in rows if each.kind == OWN_CAR]))
    parts.append(_share("validators", [each for each in rows if each.kind == VALIDATOR]))
    while (free := columns - 1 - width(left) - sum(map(width, parts))) < 0 and parts:
        parts.pop()
    return (*left, Span(" " * free), *(span for part in parts for span in part))


def is_informed(model: Model) -> bool:
    """Return whether the viewer knows enough to say that nothing is wrong."""
    return bool(model.sources) and all(map(model.is_settled, model.sources))


def _service(model: Model) -> Line:
    """Return whether cars can buy. That takes both the ledger and the broker."""
    label = Span("  payments ")
    if model.alerts.has(AlertCode.OFFLINE, LEDGER):
        return label, Span("wait", Tone.ERROR)
    if model.alerts.has(AlertCode.OFFLINE, BROKER):
        return Span("  broker "), Span("silent", Tone.ERROR)
    if model.alerts.has(AlertCode.UNSIGNED, LEDGER):
        return label, Span("not final", Tone.ERROR)
    needed = {LEDGER, *model.sources.keys() & {BROKER}}
    works = all(model.state(each) in ANSWERING for each in needed)
    return label, Span("work", Tone.OK) if works else Span("?", Tone.DIM)


def _share(nouns: str, rows: Sequence[RosterRow]) -> Line:
    if not rows:
        return ()
    tones = {sign_of(each.alert, is_known=each.is_known).tone for each in rows}
    tone = next(each for each in (Tone.ERROR, Tone.WARN, Tone.DIM, Tone.OK) if each in tones)
    well = "?" if tones == {Tone.DIM} else sum(each.state == WELL for each in rows)
    return Span(f"  {nouns} "), Span(f"{well}/{len(rows)}", tone)
