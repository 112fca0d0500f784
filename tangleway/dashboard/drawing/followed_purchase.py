"""The purchase that the first screen explains, in four steps."""

from itertools import chain

from tangleway.basics.staff_text import staff_text
from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.bars import gauge
from tangleway.dashboard.drawing.paragraphs import paragraph
from tangleway.dashboard.drawing.signs import Sign, Signs
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone, cut, width
from tangleway.dashboard.model import Model, ShownSession, quantity
from tangleway.dashboard.model.purchase_steps import selling_words
from tangleway.dashboard.model.purchase_words import PurchaseFacts, PurchaseStep, purchase_steps
from tangleway.dashboard.model.sessions import WITHOUT_AGREEMENT, stage
from tangleway.negotiation import SERVICES, describe

STAYS_S = 4.0
"""How long a purchase is still shown after its end, so that its price can be read. [s]"""

NOT_AGREED = WITHOUT_AGREEMENT | {"accepted"}
"""States of sessions that are not followed: a car asks several sellers, and chooses one."""

RANKS: dict[str, int] = {service: rank for rank, service in enumerate(SERVICES)}
"""If several purchases are in progress, the one with the lowest rank is shown."""

# A purchase's present step, which is also the number of steps that are done.
HOLD = 1
DELIVER = 2
SETTLE = 3
OVER = 4

DONE = Sign("✓", "+", Tone.OK)
PRESENT = Sign("▶", ">", Tone.INFO)
COMING = Sign("○", "o", Tone.DIM)
FAILED = Sign("✗", "x", Tone.ERROR)

INDENT = len("✓ Settle ")

# Width of the progress bar. [characters]
BAR_MIN = 6
BAR_MAX = 24


def followable(model: Model) -> list[ShownSession]:
    """Return the purchases in progress, the most instructive first; or else the last one paid."""
    fresh_us = model.now_us - round(STAYS_S * 1e6)
    agreed = [
        session
        for session in model.sessions.values()
        if session.seller and session.state not in NOT_AGREED
    ]
    if current := [each for each in agreed if not each.ended or each.since_us > fresh_us]:
        return sorted(current, key=lambda each: RANKS.get(each.service, len(RANKS)))
    return sorted((each for each in agreed if each.paid), key=lambda each: each.since_us)[-1:]


def purchase_lines(
    model: Model, session: ShownSession, signs: Signs, *, columns: int, rows: int
) -> list[Line]:
    """Return who pays whom, and the four steps in as many words as fit."""
    facts = _facts(model, session)
    present = _present_step(session)
    steps = purchase_steps(facts)
    marks = [DONE] * present + [PRESENT] + [COMING] * len(steps)
    if facts.failure:
        reached = (True, session.hold or session.paid, session.delivered)
        marks = [*(DONE if each else COMING for each in reached), FAILED]

    def block(index: int, text: str) -> list[Line]:
        tone = Tone.DIM if marks[index] is COMING else Tone.PLAIN
        lines = paragraph(text, columns - INDENT, tone, marked=steps[index].entered)
        if index == DELIVER and not describe(session.service).paid_at_once:
            if selling := selling_words(session):
                lines[:0] = paragraph(f"The car {selling}.", columns - INDENT, Tone.OK)
            if not (session.state == "delivering" and session.selling_w):
                lines.insert(0, _progress(session, signs, columns - INDENT))
        return _labelled(steps[index], marks[index], lines, signs=signs)

    blocks = [block(index, step.text) for index, step in enumerate(steps)]
    if sum(map(len, blocks)) >= rows:
        blocks = [block(index, step.brief) for index, step in enumerate(steps)]
    if sum(map(len, blocks)) >= rows:
        blocks = [lines[: max(1, (rows - 1) // len(steps))] for lines in blocks]

    spare = rows - 1 - sum(map(len, blocks))
    for lines in blocks if spare >= len(blocks) else blocks[: spare > 0]:
        lines[:0] = [()] * (2 if spare >= 3 * len(blocks) else 1)
    return signs.show([_heading(session, columns), *chain.from_iterable(blocks)])


def _facts(model: Model, session: ShownSession) -> PurchaseFacts:
    hold = model.tangle.transactions.get(session.hold)
    has_failed = session.ended and session.state not in {"settled", "released"}
    return PurchaseFacts(
        service=session.service,
        price=session.price,
        asked=session.asked,
        fee=session.extras.fee,
        held=hold.amount if hold else 0,
        vouched=session.vouched,
        parts=0 if session.forgotten else len(session.vouchers),
        paid=session.paid,
        is_over=session.ended,
        failure=(staff_text(session.reason) or stage(session)) if has_failed else "",
    )


def _present_step(session: ShownSession) -> int:
    if session.ended:
        return OVER
    if describe(session.service).paid_at_once:
        return DELIVER if session.paid else HOLD
    if session.state in {"confirmed", "holding"}:
        return HOLD
    return SETTLE if session.state in {"stopping", "closing"} else DELIVER


def _heading(session: ShownSession, columns: int) -> Line:
    buyer = cut(session.buyer or "a buyer", columns // 2)
    seller = cut(session.seller, columns - cell_len(f"{buyer} pays "))
    link = PageLink("session", session.dialogue)
    line = (Span(buyer, Tone.FOLLOWED), Span(" pays "), Span(seller, Tone.STRONG, link))
    whole = (*line, Span(f" for {describe(session.service).goods}"))
    return whole if session.service and width(whole) <= columns else line


def _labelled(step: PurchaseStep, mark: Sign, lines: list[Line], *, signs: Signs) -> list[Line]:
    name = Span(f"{step.name:{INDENT - 2}}", Tone.DIM if mark is COMING else Tone.STRONG)
    first, *rest = lines or [()]
    return [
        (Span(f"{signs.of(mark)} ", mark.tone), name, *first),
        *((Span(" " * INDENT), *line) for line in rest),
    ]


def _progress(session: ShownSession, signs: Signs, columns: int) -> Line:
    """Return how much has been delivered, with a bar if the buyer has said how much it wants."""
    unit = session.unit or describe(session.service).unit
    text = quantity(session.delivered, unit)
    if not session.wanted:
        return (Span(text, Tone.STRONG),)
    needed = session.wanted + session.lost_wh
    wanted = quantity(needed, unit)
    if columns >= BAR_MIN + len(f" {wanted} of {wanted}"):
        text = f"{text:>{len(wanted)}} of {wanted}"
    wide = min(BAR_MAX, columns - 1 - len(text))
    bar = gauge(session.delivered, needed, columns=wide, signs=signs)
    return (*bar, Span(f" {text}", Tone.STRONG))
