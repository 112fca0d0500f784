"""Sellers' earnings of today and this week, for the operator who opens the dashboard."""

from collections.abc import Iterator, Sequence

from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.page import row
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone, fit
from tangleway.dashboard.model import (
    Model,
    ShownAgent,
    activity_of,
    money,
    tokens,
    unreported_sellers,
)

SELLERS_SHOWN = 4
"""Maximum number of sellers that are listed; the screen of agents shows all."""

NAME = 16
"""Least width of a name. [characters]"""


def sales_lines(model: Model, signs: Signs, *, columns: int = 120) -> list[Line]:
    """Return the totals of today and this week, and each seller with its outlets."""
    sellers = model.own_sellers()
    earned = model.earnings()
    today = earned.sold_today
    week = earned.sold_week
    count = earned.sales_today
    shown = sellers[:SELLERS_SHOWN]
    names = max(NAME, min(columns // 3, max((cell_len(each.name) for each in shown), default=0)))
    lines = [
        row(
            "today",
            Span(f"{money(today)}", Tone.STRONG),
            Span(f" earned in {count} sale{'' if count == 1 else 's'}, fee 0"),
            Span(f"      this week {money(week)}"),
        ),
        *(_seller_line(model, each, columns, names=names) for each in shown),
    ]
    if unreported := unreported_sellers(model):
        lines.insert(1, row("partial", Span(unreported_text(unreported), Tone.WARN)))
    if earned.refunded_week:
        refunds = f"{money(earned.refunded_today)} today, {money(earned.refunded_week)} this week"
        lines.insert(1, row("refunded", Span(refunds)))
    if len(sellers) > SELLERS_SHOWN:
        lines.append((Span(f" and {len(sellers) - SELLERS_SHOWN} more", Tone.DIM),))
    return signs.show(lines)


def unreported_text(sellers: Sequence[str]) -> str:
    """Return why a sum of today's sales may be too low."""
    more = f" and {len(sellers) - 1} more" if len(sellers) > 1 else ""
    return f"no current figures from {sellers[0]}{more}"


def _seller_line(model: Model, seller: ShownAgent, columns: int, *, names: int) -> Line:
    """Return a line with a seller's name, its state, and what each place has earned today."""
    start = (
        Span(" "),
        Span(fit(seller.name, names), Tone.PLAIN, PageLink("agent", seller.name)),
        Span(f"{tokens(model.earnings_of(seller).sold_today):>9}  ", Tone.STRONG),
        Span(f"now {activity_of(seller).text}   "),
    )
    room = columns - sum(cell_len(each.text) for each in start)
    places = list(_outlet_earnings(seller))
    text = ", ".join(places) or "nothing sold yet today"
    while places and cell_len(text) > room:  # Whole sums are left out, so that none is cut.
        places.pop()
        text = ", ".join([*places, "…"])
    return (*start, Span(text, Tone.DIM))


def _outlet_earnings(seller: ShownAgent) -> Iterator[str]:
    """Yield each outlet, bay or gate with its earnings of today, the highest first."""
    for place, (_, paid) in sorted((seller.sold or {}).items(), key=lambda each: -each[1][1]):
        yield f"{tokens(paid)} at {place or seller.role}"
