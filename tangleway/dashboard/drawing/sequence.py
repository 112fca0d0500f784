"""Draws a sale as a sequence diagram of buyer, seller and ledger."""

from collections.abc import Sequence

from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.bar import shown_time
from tangleway.dashboard.drawing.canvas import DOWN, LEFT, RIGHT, UP, Canvas
from tangleway.dashboard.drawing.sale_steps import BUYER, LEDGER, SELLER, TONES, Step, sale_phases
from tangleway.dashboard.drawing.signs import STANDINGS, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, cut_line, width
from tangleway.dashboard.model import Model, ShownSession

TIME_COLUMNS = len("07:39:55  ")
NAME_COLUMNS = len("Counter-offer ")

STAGE_COLUMNS = len("o accepted")

TIMES_FROM_COLUMNS = 72
"""A narrower diagram has no times."""

LEDGER_GAP_MIN = 12
"""The smallest distance between seller and ledger: enough for an amount. [columns]"""

NO_MESSAGES = "No diagram: this dashboard has not seen the messages of this session."


def sequence_lines(
    model: Model, session: ShownSession, signs: Signs, *, columns: int, rows: int | None = None
) -> list[Line]:
    """Return the whole diagram. If it needs more than `rows`, its blank lines are left out."""
    if not session.moves:
        return [(Span(NO_MESSAGES, Tone.DIM),)]
    phases = sale_phases(model, session)
    steps = [step for phase in phases for step in (Step(()), *phase)][1:]
    if rows is not None and len(steps) >= rows:
        steps = [step for phase in phases for step in phase]

    names_at = TIME_COLUMNS if columns >= TIMES_FROM_COLUMNS else 0
    first = names_at + NAME_COLUMNS
    last = columns - STAGE_COLUMNS
    lanes = (first, max(first + 2, last - max(LEDGER_GAP_MIN, (last - first) // 4)), last)
    canvas = Canvas(columns, len(steps) + 1, signs)
    _write_participants(canvas, session, lanes)
    for row, step in enumerate(steps, 1):
        for lane in lanes:
            canvas.lead((lane, row), UP | DOWN)
        if step.name and names_at:
            canvas.write((0, row), shown_time(model, step.at_us), Tone.DIM)
        canvas.write((names_at, row), cut(step.name, NAME_COLUMNS - 1), Tone.PLAIN)
        _draw_step(canvas, step, row, lanes=lanes)
        if step.tx is not None:
            stage = model.tangle.standing(step.tx)
            sign = STANDINGS[stage]
            canvas.write((lanes[LEDGER], row), f"{signs.of(sign)} {stage}", sign.tone)
    return canvas.lines()


def _write_participants(canvas: Canvas, session: ShownSession, lanes: Sequence[int]) -> None:
    """Centre each name above its lifeline, or further left if the next name is in the way."""
    names = (session.buyer or "buyer", session.seller or "seller", "ledger")
    end = canvas.columns
    for lane in (LEDGER, SELLER, BUYER):
        name = cut(names[lane], lanes[SELLER] - lanes[BUYER])
        start = max(0, min(lanes[lane] - cell_len(name) // 2, end - cell_len(name)))
        canvas.write((start, 0), name, TONES[lane])
        end = start - 2


def _draw_step(canvas: Canvas, step: Step, row: int, *, lanes: Sequence[int]) -> None:
    source = lanes[step.source]
    target = lanes[step.target]
    if step.name:
        left, right = "<>" if canvas.signs.is_ascii else "◀▶"
        shaft = canvas.signs.box[LEFT | RIGHT] * (abs(target - source) - 2)
        arrow = shaft + right if source < target else left + shaft
        canvas.write((min(source, target) + 1, row), arrow, step.tone)
        canvas.lead((source, row), RIGHT if source < target else LEFT, step.tone)

    if width(step.label):
        lane = min(step.source, step.target)
        start = lanes[lane]
        end = lanes[lane + 1]
        margins = 4 if step.target == LEDGER or not step.name else 5
        label = (Span(" "), *cut_line(step.label, end - start - margins), Span(" "))
        canvas.put(((start + end + 1 - width(label)) // 2, row), label)
