"""Draws the sales in an owner's journals: their table, its title, the days, and one sale's page."""

import datetime as dt
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace

from ledger_core import Currency, currency_in_use
from ledger_core.units import US_PER_S
from tangleway.basics.staff_text import staff_text
from tangleway.basics.text_width import cell_len, wrapped_text
from tangleway.basics.visible_text import visible
from tangleway.dashboard.drawing.page import LABEL_COLUMNS, row
from tangleway.dashboard.drawing.session_columns import SessionColumn, session_columns
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, fit, justified, width
from tangleway.dashboard.drawing.words import price_unit, session_tone
from tangleway.dashboard.model import Model, ShownSession, count, price, quantity, stage, tokens
from tangleway.dashboard.model.model import KEY_DIGITS
from tangleway.dashboard.past_sales import BookedSession
from tangleway.dashboard.periods import DAY, MONTH, WEEK, day_text
from tangleway.dashboard.plain_text import plain
from tangleway.records.listed_sales import CORRECTION, REFUND, SALE, SalesSum, place_text

EXPLANATIONS = {
    "debt": "the buyer has paid the debt of an earlier sale",
    "lost": "the ledger has lost this payment",
    "difference": "the ledger has moved this sum beyond the receipt",
}
"""The meaning of the rows that are neither sales nor refunds."""

TIME_FORMAT = "%a %d %H:%M"


def booked_columns(model: Callable[[], Model]) -> tuple[SessionColumn, ...]:
    """Return the columns of sessions, with what an owner looks for in front."""
    usual = {each.name: each for each in session_columns(model)}
    shown = (
        replace(usual["time"], width=12, text=time_text),
        SessionColumn(name="no.", width=5, text=_number, key=_number_order, rank=2),
        replace(usual["buyer"], width=15, text=_buyer, grows=True),
        SessionColumn(name="place", width=9, text=_place, rank=3),
        replace(usual["stage"], text=_stage, tone=_tone),
        usual["got"],
        replace(usual["tokens"], width=8),
        usual["receipt"],
        replace(usual["why"], width=26, text=_remark),
    )
    names = {each.name for each in shown}
    hidden = (replace(each, is_hidden=True) for name, each in usual.items() if name not in names)
    outlet = SessionColumn(name="outlet", width=6, text=lambda each: each.place, is_hidden=True)
    return (*shown, *hidden, outlet)


def whole_names(session: ShownSession) -> tuple[str, ...]:
    """Return the texts that name a row exactly: its number, buyer, place and sessions."""
    number = _number(session)
    ids = session.sale.sessions if isinstance(session, BookedSession) else ()
    return number, f"receipt {number}", session.buyer, session.place, _place(session), *ids


def time_text(session: ShownSession) -> str:
    if isinstance(session, BookedSession):
        return session.sale.ended.strftime(TIME_FORMAT)
    at_us = session.since_us if session.ended else session.opened_us
    return dt.datetime.fromtimestamp(at_us / US_PER_S, dt.UTC).astimezone().strftime(TIME_FORMAT)


def period_title(total: SalesSum, when: str, *, running: int = 0, columns: int = 120) -> Line:
    """Return the count, the revenue and the energy of some rows; remarks only if they fit."""
    spans = [
        Span(count(total.sales, "sale"), Tone.STRONG),
        Span(" for ", Tone.DIM),
        Span(sums_text(total.revenue), Tone.STRONG),
        Span(f" {when}", Tone.DIM),
    ]
    refunded = +total.refunded
    for remark in (
        total.energy_wh and f", {quantity(total.energy_wh, 'Wh')} sold",
        running and f", {running} running",
        refunded and f", after refunds of {sums_text(refunded)}",
    ):
        if remark and width(tuple(spans)) + len(remark) <= columns:
            spans.append(Span(remark))
    return tuple(spans)


def sums_text(by_currency: Mapping[str, int]) -> str:
    sums = (by_currency or {currency_in_use().code or "": 0}).items()
    return " and ".join(f"{tokens(it)} {Currency.announced(code).unit}" for code, it in sums)


def period_bar(name: str, unit: str, signs: Signs, *, columns: int) -> Line:
    """Return a period's name, and the keys that choose another one."""
    left, right = ("<-", "->") if signs.is_ascii else ("←", "→")
    keys = [
        span
        for each in (DAY, WEEK, MONTH, "today")
        for span in (
            Span(f" {each[0]}", Tone.MARK),
            Span(f" {each} ", Tone.CHOSEN if each == unit else Tone.PLAIN),
        )
    ]
    named = (Span(f" {left} ", Tone.MARK), Span(name, Tone.STRONG), Span(f" {right}", Tone.MARK))
    return justified(named, tuple(keys), columns)


def days_line(revenue: Mapping[dt.date, int], *, columns: int) -> Line:
    """Return the revenue of some days; the oldest ones are left out if they do not fit."""
    cells = [
        (Span(f" {day:%a} ", Tone.DIM), Span(tokens(amount, group="")))
        for day, amount in revenue.items()
    ]
    while (free := columns - sum(map(width, cells))) < 0 and cells:
        del cells[0]
    gap = Span(" " * min(2, free // max(1, len(cells))))
    return tuple(span for cell in cells for span in (*cell, gap))


def latest_lines(sessions: Sequence[BookedSession], *, columns: int) -> list[Line]:
    """Return a line for each sale or refund, in the given order."""
    lines: list[Line] = []
    places = max(10, min(columns // 4, max((cell_len(_place(it)) for it in sessions), default=0)))
    for each in sessions:
        got = quantity(each.quantity, each.unit) if each.quantity else _stage(each)
        time = time_text(each)
        amount = sums_text({each.sale.currency: each.paid})
        rest = f" {fit(_place(each), places)} {fit(got, 10, right=True)} "
        amount = fit(amount, max(10, len(amount)), right=True)
        buyer = fit(f"  {each.buyer}", max(0, columns - cell_len(time + rest + amount)))
        lines.append((Span(time, Tone.DIM), Span(buyer), Span(rest), Span(amount, Tone.STRONG)))
    return lines or [(Span("No sales in the last seven days", Tone.DIM),)]


def sale_name(session: BookedSession) -> str:
    """Return the name of a row's document, such as `receipt 17`."""
    sale = session.sale
    if not sale.number:
        return f"{sale.kind} {sale.receipt}"
    names = {REFUND: "credit note", CORRECTION: CORRECTION}
    return f"{names.get(sale.kind, 'receipt')} {sale.number}"


def sale_summary(session: BookedSession) -> str:
    """Return a sale in one sentence."""
    sale = session.sale
    got = f", {quantity(sale.quantity, sale.unit)}" if sale.quantity else ""
    when = f"{day_text(sale.ended.date())} {sale.ended:%H:%M}"
    amount = sums_text({sale.currency: sale.amount})
    return f"{session.buyer} at {_place(session)}, {when}{got}, {amount}"


def sale_lines(session: BookedSession, *, columns: int = 80) -> Iterator[Line]:
    """Yield all that the journals say about a row."""
    sale = session.sale
    yield Span(f" {_stage(session)}  ", _tone(session)), Span(sale_name(session), Tone.STRONG)
    yield ()
    yield row("buyer", Span(session.buyer, Tone.STRONG))
    yield row("seller", Span(", ".join(filter(None, (session.seller, _place(session))))))
    times = {"began": sale.began, "ended": sale.ended}
    times = times if sale.kind == SALE else {"paid" if sale.kind == REFUND else "at": sale.ended}
    for name, at in times.items():
        yield row(name, Span(_moment(at)))
    if sale.quantity:
        yield row("delivered", Span(quantity(sale.quantity, sale.unit), Tone.STRONG))
    if sale.price is not None and _is_present_money(session):
        yield row("price", Span(f"{price(sale.price)} {price_unit(session)}"))
    yield row("amount", Span(sums_text({sale.currency: sale.amount}), Tone.STRONG))
    if gap := sale.gap:
        yield row("unseen", Span(gap.times_text, Tone.WARN), Span(": cars may have changed"))
        since = f"{quantity(gap.energy_wh, 'Wh')}, {sums_text({sale.currency: gap.amount})}"
        yield row("since then", Span(since, Tone.STRONG))
    if why := EXPLANATIONS.get(sale.kind) or staff_text(session.reason):
        yield from _wrapped_row("why", why, columns)
    if sale.refunded:
        when = f" on {_moment(sale.refunded_at)}" if sale.refunded_at else ""
        yield row(
            "refunded", Span(sums_text({sale.currency: sale.refunded}), Tone.STRONG), Span(when)
        )
        yield row("", Span("It counts on that day. No further refund is possible.", Tone.DIM))
    if sale.refund_reason:
        yield from _wrapped_row("reason", visible(sale.refund_reason), columns)
    parts = f", paid in {len(sale.sessions)} parts" if len(sale.sessions) > 1 else ""
    yield row("receipt id", Span(sale.receipt), Span(parts, Tone.DIM))


def _moment(at: dt.datetime) -> str:
    return f"{day_text(at.date())} {at:%Y, %H:%M:%S %Z}"


def _wrapped_row(label: str, text: str, columns: int) -> Iterator[Line]:
    for index, line in enumerate(wrapped_text(text, columns - LABEL_COLUMNS - 1)):
        yield row("" if index else label, Span(line))


def _number(session: ShownSession) -> str:
    return plain(session.sale.number) if isinstance(session, BookedSession) else ""


def _number_order(session: ShownSession) -> tuple[str, int]:
    series, _, number = _number(session).rpartition("-")
    return series, int(number or 0)


def _buyer(session: ShownSession) -> str:
    """Return a buyer's name; the start of a key is an account's, as in the journals."""
    name = session.buyer
    is_key = len(name) == KEY_DIGITS + 1 and name.endswith("…")
    return f"account {name[:-1]}" if is_key else name or "-"


def _place(session: ShownSession) -> str:
    return place_text(session.service, session.place)


def _stage(session: ShownSession) -> str:
    return session.sale.stage if isinstance(session, BookedSession) else stage(session)


def _tone(session: ShownSession) -> Tone:
    """Return the tone of a stage. A refund is listed only once it is paid."""
    if not isinstance(session, BookedSession):
        return session_tone(session)
    return Tone.OK if session.sale.kind in {SALE, REFUND} else Tone.WARN


def _is_present_money(session: BookedSession) -> bool:
    return session.sale.currency == (currency_in_use().code or "")


def _remark(session: ShownSession) -> str:
    if not isinstance(session, BookedSession):
        return staff_text(session.reason)
    if gap := session.sale.gap:
        return f"{sums_text({session.sale.currency: gap.amount})} since cable unseen"
    if not _is_present_money(session):
        return f"paid in {Currency.announced(session.sale.currency).unit}"
    if session.sale.kind in {REFUND, CORRECTION}:
        return plain(session.sale.refund_reason)
    return EXPLANATIONS.get(session.sale.kind) or staff_text(session.reason)
