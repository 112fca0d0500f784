"""The title of the table of sessions: all sales, and what the table has of them."""

from tangleway.dashboard.drawing.bar import seen_since
from tangleway.dashboard.drawing.sales_lines import unreported_text
from tangleway.dashboard.drawing.spans import Line, Span, Tone
from tangleway.dashboard.model import Model, ShownSession, count, money, sales_total
from tangleway.dashboard.model.purchase_steps import selling_words
from tangleway.dashboard.model.sessions import UNKNOWN


def sessions_title(model: Model) -> Line:
    """Return the totals; then, marked as partial, the counts of the sessions that were seen."""
    total = sales_total(model)
    scope = "" if model.run.began_us else " today"
    if total.is_seen_only:
        scope = f" {seen_since(model)}"
    sums = [
        Span(count(total.sales, "sale"), Tone.STRONG),
        Span(" for ", Tone.DIM),
        Span(money(total.amount), Tone.STRONG),
        Span(scope, Tone.DIM),
    ]
    if total.unreported:
        sums.insert(0, Span("partial: ", Tone.WARN))
        sums.append(Span(f" ({unreported_text(total.unreported)})", Tone.WARN))

    if unearned := model.run.totals and sum(it.unearned for it in model.sessions.values()):
        sums.append(Span(f" ({money(unearned)} of it returned)", Tone.DIM))

    agreed = [it for it in model.sessions.values() if not it.is_quote and it.state != UNKNOWN]
    sold = sum(1 + bool(it.earned) for it in agreed if it.ended and (it.paid or it.quantity))
    counts = {
        "listed": sold if sold < total.sales else 0,
        "running": sum(not it.ended for it in agreed),
        "not completed": sum(it.ended and not (it.paid or it.quantity) for it in agreed),
    }
    seen = [Span(f"{number} {name}") for name, number in counts.items() if number]
    if selling := [each for each in agreed if each.sold_wh or each.selling_w]:
        seen.append(Span(_cars_sales(selling), Tone.OK))

    is_whole = total.is_seen_only or (model.run.totals is not None and not counts["listed"])
    start = ", " if is_whole else f"; {seen_since(model)}: "
    for index, span in enumerate(seen):
        sums += Span(", " if index else start, Tone.DIM), span
    return tuple(sums)


def _cars_sales(sessions: list[ShownSession]) -> str:
    """Return what cars have earned with their energy."""
    if len(sessions) == 1:
        return f"{sessions[0].buyer} {selling_words(sessions[0])}"
    cars = count(len({each.buyer for each in sessions}), "car")
    return f"{cars} earned {money(sum(each.earned for each in sessions))}"
