"""The steps of a sale from request to settlement: its messages, and its transactions."""

from collections.abc import Iterator
from typing import NamedTuple

from tangleway.basics.staff_text import staff_text
from tangleway.dashboard.drawing.slices import DELIVERIES
from tangleway.dashboard.drawing.spans import Line, Span, Tone
from tangleway.dashboard.drawing.words import price_unit
from tangleway.dashboard.model import Model, Move, ShownSession, Tx, money_in_sentence, quantity
from tangleway.dashboard.model.amounts import exact
from tangleway.dashboard.model.numbers import whole
from tangleway.dashboard.model.sessions import SLICES
from tangleway.negotiation import Service, describe

BUYER, SELLER, LEDGER = range(3)
"""The participants, from left to right."""

TONES = (Tone.INFO, Tone.MARK, Tone.OK)

MESSAGE_NAMES = {"cfp": "Request", "propose": "Offer", "counter": "Counter-offer"}
"""Other messages are shown under their own name."""

NEGOTIATION = frozenset({*MESSAGE_NAMES, "accept", "confirm", "refuse", "reject"})

UNTIL_FULL_WH = 100_000
"""Buyers request at least this much to charge until the battery is full. [Wh]"""

TRANSACTION_NAMES = {"settle": "Settlement", "transfer": "Payment"}


class Step(NamedTuple):
    """An arrow of the diagram; without a name, a remark between two arrows."""

    label: Line
    name: str = ""
    at_us: int = 0
    source: int = BUYER
    target: int = SELLER
    tone: Tone = Tone.DIM
    tx: Tx | None = None


def sale_phases(model: Model, session: ShownSession) -> list[list[Step]]:
    """Return the steps of the negotiation, the hold, the delivery and the settlement."""
    moves = session.moves
    known = model.tangle.transactions
    names = dict.fromkeys((session.hold, *session.transactions))
    records = [known[name] for name in names if name in known]

    negotiation = [_message(session, each) for each in moves if each.name in NEGOTIATION]
    holds = [_transaction(model, session, each) for each in records if each.kind == "hold"]
    delivery = sorted(_vouchers(session), key=lambda each: each.at_us)
    if session.forgotten and not delivery:
        delivery = [_remark("(vouchers no longer kept)")]

    skipped = NEGOTIATION | SLICES | {"stop"}
    if not describe(session.service).paid_at_once:
        skipped |= {"start"}  # It only names the hold. At a gate, it carries the payment.
    ending = [_message(session, each) for each in moves if each.name not in skipped]
    ending += [_transaction(model, session, each) for each in records if each.kind != "hold"]
    ending.sort(key=lambda each: each.name == "Receipt")
    phases = (negotiation or [_remark("(negotiation not seen)")], holds, delivery, ending)
    return [each for each in phases if each]


def _remark(text: str, at_us: int = 0) -> Step:
    return Step((Span(text, Tone.DIM),), at_us=at_us)


def _message(session: ShownSession, move: Move) -> Step:
    source, target = (BUYER, SELLER) if move.by == "buyer" else (SELLER, BUYER)
    name = MESSAGE_NAMES.get(move.name) or move.name.capitalize()
    tone = Tone.ERROR if move.name == "failure" else TONES[source]
    return Step(_content(session, move), name, move.at_us, source, target, tone)


def _content(session: ShownSession, move: Move) -> Line:
    service = describe(session.service)
    unit = price_unit(session)
    if (price := move.price(session.service)) is not None:
        if price == session.asked and (maximum := whole(move.body.get("maximum"))):
            return Span("at most "), Span(money_in_sentence(maximum), Tone.STRONG)
        fee = 0 if service.paid_at_once else move.extras.fee
        start = f" + {money_in_sentence(fee)}" if fee else ""
        return Span(exact(price), Tone.STRONG), Span(f" {unit}{start}")

    match move.name:
        case "cfp" if session.offered_wh:
            wanted, offered = (quantity(wh, "Wh") for wh in (session.wanted, session.offered_wh))
            text = f"{wanted}, offers {offered}"
        case "cfp" if session.wanted:
            text = quantity(session.wanted, service.unit)
            if session.service == Service.CHARGE and session.wanted >= UNTIL_FULL_WH:
                text = f"up to {text}"
        case "cfp":
            text = session.place if session.service == Service.ITEM else ""
            text = text or service.goods
        case "accept" if session.price is not None:
            text = f"{exact(session.price)} {unit}"
        case "confirm" if service.place and session.place:
            is_named = session.place.startswith(service.place)
            text = f"{'' if is_named else f'{service.place} '}{session.place} reserved"
        case "start":
            text = "signed payment"
        case "receipt":
            text = session.number
        case _:
            text = staff_text(move.reason)
    return (Span(text),)


def _vouchers(session: ShownSession) -> Iterator[Step]:
    """Yield the first two vouchers and the latest one."""
    field = DELIVERIES.get(session.unit, "")
    vouchers = session.vouchers
    meters = (each.body for each in session.moves if each.name == "meter")
    readings = {
        whole(each.get("index")): whole(each.get(field)) for each in meters if field in each
    }

    def step(move: Move) -> Step:
        index = whole(move.body.get("index"))
        amount = whole(move.body.get("amount"))
        goods = ""
        # Readings are the meter's registers, which include earlier sales.
        if {0, index} <= readings.keys() and (delivered := readings[index] - readings[0]):
            goods = f" for {quantity(delivered, session.unit)}"
        elif not index:
            goods = " in advance" if amount else " to start"
        label = Span(money_in_sentence(amount), Tone.STRONG), Span(goods)
        return Step(label, f"Voucher {index + 1}", move.at_us, tone=TONES[BUYER])

    if len(between := vouchers[2:-1]) > 1:
        yield _remark(f"{len(between)} more, each a new total", between[0].at_us + 1)
        del vouchers[2:-1]
    yield from map(step, vouchers)


def _transaction(model: Model, session: ShownSession, tx: Tx) -> Step:
    """Return a transaction as an arrow from the side that submits it."""
    name = TRANSACTION_NAMES.get(tx.kind) or tx.kind.capitalize() or "Transaction"
    if tx.kind == "transfer" and model.name_of(tx.issuer) == session.seller:
        name = "Refund"
    tone = Tone.ERROR if tx.verdict else Tone.WARN if tx.kind == "hold" else TONES[LEDGER]
    label: Line = (Span(money_in_sentence(tx.amount), tone),) if tx.amount else ()
    if tx.kind == "hold":
        label += (Span(" set aside"),)
    source = BUYER if tx.kind in {"hold", "reclaim"} else SELLER
    return Step(label, name, tx.at_us, source, LEDGER, tone, tx)
