"""The figures beside a sale's diagram: the offers that its buyer compared, and its payment."""

from bisect import bisect_right

from ledger_core import currency_in_use
from ledger_core.units import US_PER_S
from tangleway.dashboard.drawing.bar import MINUTES, shown_time
from tangleway.dashboard.drawing.bars import draw_bar, gauge
from tangleway.dashboard.drawing.canvas import LEFT, RIGHT, Canvas
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, fit, justified
from tangleway.dashboard.model import Model, ShownSession, money, tokens
from tangleway.dashboard.model.amounts import exact
from tangleway.dashboard.model.choices import why_not
from tangleway.dashboard.model.numbers import whole

SIMULTANEOUS_US = US_PER_S
"""A buyer's requests within this time belong to one comparison. [µs]"""

HOLD_RATIO_MAX = 8
"""A hold that is larger than the signed total by more than this factor would flatten the chart."""

RIVALS_SHOWN = 4
CHART_ROWS_MIN = 4


def offer_lines(model: Model, session: ShownSession, signs: Signs, *, columns: int) -> list[Line]:
    """Return the cheapest rivals' first offers and why they lost, the seller's, and the price."""
    asked = session.asked
    agreed = session.price
    if asked is None or agreed is None:
        return []

    compared = {each.seller: each for each in session.compared}
    rivals = _rivals(model, session)
    cheapest = sorted(rivals, key=rivals.__getitem__)[:RIVALS_SHOWN]
    offers = [(name, rivals[name], Tone.EDGE) for name in reversed(cheapest)]
    offers.append((session.seller, asked, Tone.MARK))
    if not session.is_quote:
        offers.append(("agreed", agreed, Tone.OK))

    highest = max(price for _, price, _ in offers)
    name_columns = columns // 3 + 1
    digits = max(len(exact(price)) for _, price, _ in offers)
    room = columns - name_columns - digits - 2
    has_scores = rivals and any(each.score is not None for each in session.compared)
    score_columns = len(" score 10.00") if has_scores else 0
    lines: list[Line] = []
    for name, price, tone in offers:
        offer = compared.get(name) if rivals and tone is not Tone.OK else None
        score = f" score {tokens(offer.score)}" if offer and offer.score is not None else ""
        lines.append(
            (
                Span(fit(name, name_columns), Tone.STRONG if tone is Tone.OK else Tone.DIM),
                Span(f" {exact(price):{digits}} ", Tone.STRONG),
                *gauge(price, highest, columns=room - score_columns, signs=signs, tone=tone),
                Span(fit(score, score_columns, right=True) if score else "", Tone.DIM),
            )
        )
        if offer and tone is Tone.EDGE and price <= asked:
            reason = why_not(offer, session.compared[0])
            lines.append((Span(cut(f"  lost: {reason}", columns), Tone.WARN),))
    return lines


def _rivals(model: Model, session: ShownSession) -> dict[str, int]:
    """Return the first price of each other seller that the buyer has asked at the same time."""
    asked_us = _asked_us(session)
    return {
        each.seller: price
        for each in model.sessions.values()
        if (each.buyer, each.service) == (session.buyer, session.service)
        and each.seller != session.seller
        and abs(_asked_us(each) - asked_us) < SIMULTANEOUS_US
        and (price := each.asked) is not None
    }


def _asked_us(session: ShownSession) -> int:
    """Return when a negotiation began. Its messages may have reached the viewer much later."""
    return session.moves[0].at_us if session.moves else session.opened_us


def payment_lines(
    model: Model, session: ShownSession, signs: Signs, *, columns: int, rows: int
) -> list[Line]:
    """Return a chart of the vouchers below the hold, and where the money has gone."""
    if session.is_quote:
        return [(Span("Nothing was agreed or paid.", Tone.DIM),)]
    hold = model.tangle.transactions.get(session.hold)
    rounded = currency_in_use().round
    held = hold.amount if hold and hold.kind == "hold" else 0
    if session.ended:
        sums = {f"Paid to {session.seller}": session.paid}
        if session.unearned:
            sums["Refund of unused advance"] = session.unearned
        if held and session.state in {"settled", "released", "reclaimed"}:
            sums[f"Returned to {session.buyer}"] = max(0, rounded(held) - rounded(session.paid))
        sums["Ledger fees"] = 0
    else:
        optional = {"Signed for": session.vouched, "On hold": held}
        sums = {"Cost so far": session.cost} | {name: it for name, it in optional.items() if it}
    if session.earned:
        sums[f"Earned by {session.buyer}"] = session.earned

    lines = []
    if len(session.vouchers) > 2 and rows - len(sums) >= CHART_ROWS_MIN:
        canvas = Canvas(columns, rows - len(sums) - 2, signs)
        lines = _voucher_chart(model, session, canvas, held=held)
    for name, amount in sums.items():
        label = Span(cut(name, columns - len(money(amount)) - 1), Tone.DIM)
        lines.append(justified((label,), (Span(money(amount), Tone.STRONG),), columns))
    return lines


def _voucher_chart(model: Model, session: ShownSession, canvas: Canvas, *, held: int) -> list[Line]:
    """Return the signed total over time, with a line above it and a time axis below."""
    signed = sorted((each.at_us, whole(each.body.get("amount"))) for each in session.vouchers)
    times_us = [at_us for at_us, _ in signed]
    top = max(1, *(amount for _, amount in signed))
    if top <= held <= top * HOLD_RATIO_MAX:
        top = held
    scale = f"{tokens(top)} "
    room = canvas.columns - len(scale)
    for column in range(room):
        at_us = times_us[0] + (times_us[-1] - times_us[0]) * (column + 1) // room
        _, amount = signed[bisect_right(times_us, at_us) - 1]
        draw_bar(canvas, len(scale) + column, amount / top * canvas.rows, tone=Tone.BAR)
    canvas.write((len(scale) - 2, canvas.rows - 1), "0", Tone.DIM)

    line = " hold".rjust(room, canvas.signs.box[LEFT | RIGHT])
    first, last = (shown_time(model, times_us[index])[:MINUTES] for index in (0, -1))
    return [
        (Span(scale + line, Tone.WARN) if top == held else Span(scale, Tone.DIM),),
        *canvas.lines(),
        (Span(" " * len(scale) + first + last.rjust(room - MINUTES), Tone.DIM),),
    ]
