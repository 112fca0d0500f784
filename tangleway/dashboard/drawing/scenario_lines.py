"""A run for first-time viewers: its totals, start, recovery from a crash, and result."""

import re

from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.alert_texts import heading
from tangleway.dashboard.drawing.bar import ALERTS_KEY, alert_count, seen_since
from tangleway.dashboard.drawing.bars import gauge
from tangleway.dashboard.drawing.paragraphs import paragraph
from tangleway.dashboard.drawing.signs import CHECKED, WRONG, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, fit, width
from tangleway.dashboard.model import (
    Model,
    SourceState,
    count,
    money,
    money_in_sentence,
    sales_total,
)

MEANING = "Cars find sellers, agree on a price and pay by themselves, without fees."
"""The explanation of a scenario that has no description."""

START_S = 2.5
"""Usual time that a process needs to start. If a process takes longer, the screen says so. [s]"""

BACK_S = 8.0
"""How long the screen tells that a process has recovered. [s]"""

TITLE_COLUMNS = 22
"""The part of a title that is more important than the totals beside it."""

REPLAY_POSITION = re.compile(r" [\d:]+/[\d:]+$")
"""The real minutes and seconds in a playback state, which would be a second clock."""


def scenario_bar(model: Model, signs: Signs, *, playback_state: str, columns: int) -> Line:
    """Return the top line: the scenario's title and clock, and as many totals as fit."""
    run = model.run
    total = sales_total(model)
    state = REPLAY_POSITION.sub("", playback_state)
    clock: Line = (
        Span(f"  {run.clock:5}  "),
        Span(f" {state} ", Tone.CHOSEN) if state else Span(f"{run.speed:g}x speed", Tone.DIM),
    )
    if run.behind_s:
        clock += (Span(f"  {run.behind_s} s behind", Tone.WARN),)
    totals = [
        Span(f"  {count(total.sales, 'purchase')} "),
        Span(f" {money(total.amount)} ", Tone.STRONG),
        Span(" no fees "),
    ]
    if total.is_seen_only:
        totals.insert(0, Span(f"  {seen_since(model)}:", Tone.DIM))
        totals[1] = Span(totals[1].text[1:])
    if alerts := alert_count(model):
        totals[:0] = alerts
    elif model.ledger.is_conserved:
        totals.append(Span(f" {signs.of(CHECKED)} no money is missing ", CHECKED.tone))

    while totals and width((*clock, *totals)) + min(cell_len(run.title), TITLE_COLUMNS) >= columns:
        totals.pop()
    room = columns - width((*clock, *totals))
    title = cut(f" {run.title}", room)
    line = (Span(title, Tone.STRONG), *clock, Span(" " * (room - cell_len(title))), *totals)
    return signs.show([line])[0]


def start_lines(model: Model, signs: Signs, *, columns: int) -> list[Line]:
    """Return how many agents have started, and what the scenario is about."""
    run = model.run
    agents = model.agents.values()
    online = sum(it.online or it.state(model.now_us) is not SourceState.WAIT for it in agents)
    lines: list[Line] = [
        gauge(online, len(agents), columns=columns, signs=signs),
        *paragraph(f"{online} of {len(agents)} are online.", columns),
    ]
    is_late = model.now_us - run.began_us > START_S * 1e6 * (1 + len(run.processes))
    if is_late and online < len(agents):
        lines += paragraph("Starting takes longer than usual.", columns, Tone.DIM)
    return signs.show([*lines, (), *paragraph(run.about or MEANING, columns)])


def recovery_line(model: Model) -> Line | None:
    """Return how the town recovers from its latest crash; None if there was none lately."""
    for process in sorted(model.run.processes.values(), key=lambda each: -each.since_us):
        name = process.name
        age_s = (model.now_us - process.since_us) / 1e6
        if process.state in {"died", "struck", "restarts"}:
            text = "Its journal keeps every payment for the restart."
            return (Span(f"{name} is down. ", Tone.ERROR), Span(text))
        if process.state == "ready" and process.starts > 1 and age_s < BACK_S:
            text = "No money is missing." if model.ledger.is_conserved else ""
            return (Span(f"{name} is back, and goes on from its journal. ", Tone.OK), Span(text))
    return None


def result_lines(model: Model, signs: Signs, *, columns: int, rows: int) -> list[Line]:
    """Return whether all is paid, the first warning, and the earnings of as many sellers as fit."""
    run = model.run
    if run.ok:
        verdict = f"{signs.of(CHECKED)} All is paid, and nothing is missing{_despite(model)}."
        lines = paragraph(verdict, columns, CHECKED.tone)
    elif run.ok is None:
        lines = paragraph(run.end or "the run was stopped", columns, Tone.STRONG)
    else:
        lines = paragraph(f"{signs.of(WRONG)} {run.end}", columns, WRONG.tone)

    if warnings := list(model.warnings.values()):
        more = (
            f" (and {len(warnings) - 1} more on screen {ALERTS_KEY})" if len(warnings) > 1 else ""
        )
        text = f"! {heading(model, warnings[0])}{more}"
        lines += paragraph(text, columns, Tone.WARN)
    if run.totals is None:
        lines += paragraph(f"Payments {seen_since(model)}:", columns, Tone.DIM)

    earners = [agent for agent in model.agents.values() if agent.earned]
    earnings: list[Line] = []
    for agent in sorted(earners, key=lambda agent: -agent.earned):
        amount = Span(money_in_sentence(agent.earned), Tone.STRONG)
        name = fit(f"{agent.label} earned", columns - len(amount.text) - 1)
        earnings.append((Span(f"{name} "), amount))
    if len(earnings) > (room := max(1, rows - len(lines) - 1)):
        earnings[room - 1 :] = [(Span(f"and {len(earnings) - room + 1} more", Tone.DIM),)]
    return signs.show([*lines, (), *earnings])


def _despite(model: Model) -> str:
    """Return which processes were killed and restarted, as the end of a sentence."""
    restarted = [process.name for process in model.run.processes.values() if process.starts > 1]
    if len(restarted) > 1:
        return f", although {len(restarted)} processes were killed"
    return f", although {restarted[0]} was killed" if restarted else ""
