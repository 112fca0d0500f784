"""The list of a day's changes and faults."""

from collections.abc import Sequence
from itertools import chain

from ledger_core import currency_in_use
from tangleway.basics.text_width import wrapped_text
from tangleway.dashboard.drawing.paragraphs import GLUE
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, width
from tangleway.dashboard.drawing.timeline import MARKS
from tangleway.dashboard.model.figures import DayClock, TimeMark


def mark_lines(
    marks: Sequence[TimeMark],
    clock: DayClock,
    signs: Signs,
    *,
    now_us: int,
    columns: int,
    rows: int,
) -> list[Line]:
    """Return the latest mark and as many others as fit whole, the next one and earlier ones first.

    Args:
        now_us: The present; later marks are dim. [µs]
    """
    unit = currency_in_use().unit

    def wrapped(mark: TimeMark) -> list[Line]:
        sign = MARKS[mark.kind]
        tone = Tone.PLAIN if mark.at_us <= now_us else Tone.DIM
        start = (
            Span(f"{clock.text(clock.time_s(mark.at_us))} ", Tone.DIM),
            Span(f"{signs.of(sign)} ", sign.tone),
        )
        lead = "_" * width(start)  # It stands for the start while the text is wrapped.
        text = lead + mark.text.replace(f" {unit}", GLUE + unit)
        texts = wrapped_text(text, max(columns, 2 * len(lead)), indent="  ")
        if len(texts) > rows > 0:
            texts[rows - 1 :] = [cut(f"{texts[rows - 1]} …", columns)]
        first, *rest = (each.replace(GLUE, " ") for each in texts)
        return [(*start, Span(first[len(lead) :], tone)), *((Span(it, tone),) for it in rest)]

    ordered = sorted(marks, key=lambda each: each.at_us)
    past = sum(each.at_us <= now_us for each in ordered)
    earlier = range(past - 1, -1, -1)
    later = range(past, len(ordered))
    shown: dict[int, list[Line]] = {}
    for index in chain(earlier[:1], later[:1], earlier[1:], later[1:]):
        lines = wrapped(ordered[index])
        if (rows_used := sum(map(len, shown.values()))) and rows_used + len(lines) > rows:
            break
        shown[index] = lines
    return [line for index in sorted(shown) for line in shown[index]]
