"""Sentences that are wrapped to a frame's width, with their amounts emphasized."""

import re

from ledger_core import currency_in_use
from tangleway.basics.text_width import wrapped_text
from tangleway.dashboard.drawing.spans import Line, Span, Tone

GLUE = "\N{NO-BREAK SPACE}"


def paragraph(text: str, columns: int, tone: Tone = Tone.PLAIN, *, marked: str = "") -> list[Line]:
    """Return a text in lines; no line ends between an amount and its currency.

    Args:
        marked: An amount that gets the colour of the followed purchase.
    """
    amounts = re.compile(rf"(\d+(?:\s\d{{3}})*\.\d+(?:\s{re.escape(currency_in_use().unit)})?)")
    glued = amounts.sub(lambda amount: amount[0].replace(" ", GLUE), text)

    def span(part: str) -> Span:
        if marked and part == marked:
            return Span(part, Tone.FOLLOWED)
        return Span(part, Tone.STRONG if tone is Tone.PLAIN and amounts.fullmatch(part) else tone)

    lines = wrapped_text(glued, columns)
    return [tuple(map(span, amounts.split(line.replace(GLUE, " ")))) for line in lines]
