"""The columns of the table of sessions. Hidden ones serve filters and exports."""

from collections.abc import Callable
from dataclasses import replace

from tangleway.basics.staff_text import staff_text
from tangleway.dashboard.drawing.bar import MINUTES, shown_time
from tangleway.dashboard.drawing.spans import Tone
from tangleway.dashboard.drawing.table import Column, amounts
from tangleway.dashboard.drawing.words import age, price_cell, price_unit, session_tone
from tangleway.dashboard.model import Model, ShownSession, price, quantity, stage, tokens
from tangleway.dashboard.model.purchase_steps import selling_words
from tangleway.negotiation import describe

SessionColumn = Column[ShownSession]


def session_columns(model: Callable[[], Model]) -> tuple[SessionColumn, ...]:
    """Return all columns. By time, running sessions come after all that have ended."""
    return (
        SessionColumn(
            name="sess",
            width=6,
            text=lambda each: each.number[:6],
            key=lambda each: each.opened_us,
            is_hidden=True,
        ),
        SessionColumn(
            name="time",
            width=5,
            text=lambda each: shown_time(model(), _time_us(each))[:MINUTES],
            key=lambda each: (not each.ended, _time_us(each)),
            tone=_dim,
        ),
        SessionColumn(name="buyer", width=13, text=lambda each: each.buyer or "-"),
        SessionColumn(name="seller", width=13, text=lambda each: each.seller or "-"),
        SessionColumn(name="for", width=6, text=lambda each: each.service, rank=5),
        SessionColumn(name="stage", width=10, text=stage, tone=session_tone),
        *_price_columns(),
        SessionColumn(
            name="got",
            head="delivered",
            width=10,
            text=lambda each: quantity(each.delivered, each.unit) if each.delivered else "-",
            key=lambda each: each.delivered,
            right=True,
            rank=2,
        ),
        amounts("tokens", lambda each: each.cost, width=7, rank=1),
        SessionColumn(name="receipt", width=12, text=lambda it: it.receipt, tone=_dim, rank=4),
        SessionColumn(
            name="last",
            width=5,
            text=lambda each: age((model().now_us - each.heard_us) / 1e6),
            is_hidden=True,
        ),
        SessionColumn(name="why", width=16, text=_remark, rank=9, grows=True),
    )


def export_columns(columns: tuple[SessionColumn, ...]) -> tuple[SessionColumn, ...]:
    """Return the columns in the fixed order of exports, which have the figures of the bill."""
    texts: dict[str, Callable[[ShownSession], str] | None] = {
        "sess": None,
        "buyer": None,
        "seller": None,
        "for": None,
        "stage": _exported_stage,
        "price": None,
        "rnd": None,
        "got": _billed_quantity,
        "tokens": _billed_amount,
        "last": None,
        "why": lambda each: each.reason,
        "receipt": None,
    }
    by_name = {each.name: each for each in columns}
    return (
        *(replace(by_name[name], export_text=text) for name, text in texts.items()),
        *(replace(each, is_exported=False) for each in columns if each.name not in texts),
    )


def _exported_stage(session: ShownSession) -> str:
    if session.state == "delivering":
        return describe(session.service).under_way
    return stage(session).replace("not agreed", "no deal")


def _billed_quantity(session: ShownSession) -> str:
    return quantity(session.quantity, session.unit) if session.quantity else "-"


def _billed_amount(session: ShownSession) -> str:
    return tokens(amount) if (amount := session.paid or session.billed) else "-"


def _price_columns() -> tuple[SessionColumn, ...]:
    return (
        SessionColumn(
            name="asked",
            width=6,
            text=lambda each: price(each.asked or 0) if _saving(each) else "",
            key=lambda each: each.asked or 0,
            tone=_dim,
            right=True,
            rank=7,
        ),
        SessionColumn(
            name="price",
            width=9,
            text=price_cell,
            key=lambda each: each.price or -1,
            right=True,
            rank=3,
        ),
        SessionColumn(name="unit", width=7, text=_unit_text, tone=_dim, rank=6),
        SessionColumn(
            name="saved",
            width=6,
            text=lambda each: f"{share:.0%}" if (share := _saving(each)) else "",
            key=_saving,
            tone=lambda _: Tone.INFO,
            right=True,
            rank=8,
        ),
        SessionColumn(name="rnd", width=5, text=lambda each: str(each.counters), is_hidden=True),
    )


def _remark(session: ShownSession) -> str:
    """Return what a car has sold, and why the session has ended."""
    return "; ".join(filter(None, (selling_words(session), staff_text(session.reason))))


def _dim(_: ShownSession) -> Tone:
    return Tone.DIM


def _time_us(session: ShownSession) -> int:
    return session.since_us if session.ended else session.opened_us


def _unit_text(session: ShownSession) -> str:
    return "" if session.price is None else price_unit(session).removeprefix("tokens")


def _saving(session: ShownSession) -> float:
    """Return the share by which bargaining has lowered the price."""
    asked = session.asked
    agreed = session.price
    return 1 - agreed / asked if asked and agreed is not None and not session.is_quote else 0.0
