"""Formats numbers and ages for screens."""

from tangleway.basics.quantity_text import compact_duration, rough_duration
from tangleway.dashboard.drawing.bar import shown_time
from tangleway.dashboard.drawing.spans import Tone
from tangleway.dashboard.model import Model, ShownAgent, ShownSession, price as in_tokens
from tangleway.dashboard.model.amounts import money_unit
from tangleway.dashboard.model.purchase_steps import SHORT_UNITS
from tangleway.dashboard.model.sessions import BROKEN
from tangleway.negotiation import SELLERS, describe


def age(seconds: float) -> str:
    """Return an age in at most four characters."""
    return compact_duration(round(seconds), is_narrow=True)


def latest_outcome(line: str, *, age_us: int) -> str:
    """Return the line about a car's latest purchase or refusal with its age, if there is one."""
    return f"{rough_duration(round(age_us / 1e6))} ago: {line}" if line else ""


def moment(model: Model, at_us: int) -> str:
    """Return `shown_time`, with milliseconds if it is real time; a dash if it is unknown."""
    if not at_us:
        return "-"
    text = shown_time(model, at_us)
    return text if model.run.has_clock else f"{text}.{at_us // 1_000 % 1_000:03}"


def price_cell(session: ShownSession) -> str:
    """Return a price, as `0.25+0.48` if there is a start fee; a dash if there is no price."""
    if session.price is None:
        return "-"
    fee = session.extras.fee
    return f"{in_tokens(fee)}+{in_tokens(session.price)}" if fee else in_tokens(session.price)


def price_unit(session: ShownSession) -> str:
    """Return the unit of a session's price, such as `€/kWh`."""
    per = describe(session.service).price_unit
    return money_unit() + SHORT_UNITS.get(per, f" {per}".rstrip())


def seller_price(seller: ShownAgent) -> str:
    """Return a seller's present price with its unit, such as `0.34 €/kWh`; empty if unknown."""
    if seller.price is None:
        return ""
    per = SELLERS[seller.role].price_unit if seller.role in SELLERS else ""
    return f"{in_tokens(seller.price)} {money_unit()}{SHORT_UNITS.get(per, f' {per}')}".strip()


def rate(value: float | None) -> str:
    """Return a rate with a suitable number of digits; a dash for none."""
    if value is None:
        return "-"
    return f"{value:.1f}" if value < 100 else f"{value:,.0f}".replace(",", " ")


def session_tone(session: ShownSession) -> Tone:
    """Return the tone of a session's state."""
    if session.state in BROKEN:
        return Tone.ERROR
    if session.state in {"no_show", "cancelled"}:
        return Tone.WARN
    if session.ended:
        return Tone.OK if session.state == "settled" else Tone.DIM
    return Tone.INFO
