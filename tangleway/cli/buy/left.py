"""Tells a car park that a car has left on another driver's payment: `tangleway buy --left`.

`tangleway buy --inside` takes that back.
"""

import datetime as dt

from ledger_core import format_cost
from ledger_core.units import US_PER_S
from tangleway.buying import (
    CardBuyer,
    Ending,
    OfferRefusedError,
    PricedOffer,
    PurchaseOrder,
    PurchaseResult,
    Visit,
)
from tangleway.negotiation import UNKNOWN_STAY
from tangleway.negotiation.messages import only_asked

ASKED_S = 60
"""The parking time that the message asks for. Without one, a car park would open its exit. [s]"""


def left_question(left_us: int) -> str:
    """Return the question whether a car has left at a given time. [µs since the Unix epoch]"""
    moment = dt.datetime.fromtimestamp(left_us // US_PER_S, dt.UTC).astimezone()
    return f"Have you left at {moment:%H:%M on %Y-%m-%d}?"


async def report_left(buyer: CardBuyer, seller: str, visit: Visit | None) -> str:
    """Tell a car park that the car has left, pay its time until then, and return what was due.

    Args:
        visit: The card's saved visit, which is deleted if it is this stay.

    Raises:
        OfferRefusedError: The car park has not seen a car leave that may have been this one.
        UnavailableError: The car park or the node is offline.
    """
    is_here = visit is not None and visit.record.order.seller == seller
    stay = visit.entry if visit is not None and is_here else b""
    order = PurchaseOrder(seller=seller, time_s=ASKED_S, has_left=True)

    try:
        paid = await _pay_until_exit(buyer, order, stay=stay or UNKNOWN_STAY)
    except OfferRefusedError as error:
        if error.why is not Ending.EXIT_IS_FREE:
            raise
        paid = 0
    if visit is not None and stay:
        await visit.record_exit()
        await buyer.forget()
    due = f"the rest of it has cost {format_cost(paid)}" if paid else "nothing more is due"
    return (
        f"Your parking session at {seller} has ended, and {due}."
        " If your car is still there, use --inside."
    )


async def retract_exit_report(buyer: CardBuyer, seller: str, *, at_most: int | None) -> str:
    """Tell a car park that the car is inside after all, pay for its way out, and say what was due.

    Args:
        at_most: The highest price; None for what the card holds. [base units]

    Raises:
        OfferRefusedError: The card has no stay there that could resume, or it costs too much.
        UnavailableError: The car park or the node is offline.
    """
    order = PurchaseOrder(seller=seller, at_most=at_most, is_inside=True)
    try:
        offer = await buyer.ask(order, stay=UNKNOWN_STAY)
    except OfferRefusedError as error:
        if error.why is not Ending.EXIT_IS_FREE:
            raise
        return "Nothing is due: drive to the exit."

    result = await _pay_debt(buyer, offer, reason="the car leaves")
    paid = format_cost(result.paid)
    if result.is_inside or offer.terms.is_paid_later:
        raise OfferRefusedError(f"{paid} paid, but the exit is still shut: run the command again")
    return f"The rest of your parking has cost {paid}: drive to the exit."


async def _pay_until_exit(buyer: CardBuyer, order: PurchaseOrder, *, stay: bytes) -> int:
    """Pay what a car owed when it left, and return the amount. [base units]"""
    offer = await buyer.price(order, stay=stay)
    await buyer.decline(offer, only_asked("the buyer reads first"))
    if not offer.terms.is_paid_later:
        raise OfferRefusedError(
            f"{order.seller} has not seen your car leave: ask its staff to end the session"
        )

    result = await _pay_debt(buyer, await buyer.ask(order, stay=stay), reason="the car has left")
    if not result.paid:
        raise OfferRefusedError(f"{order.seller} has not taken the payment: run the command again")
    return result.paid


async def _pay_debt(buyer: CardBuyer, offer: PricedOffer, *, reason: str) -> PurchaseResult:
    """Pay the debt that an offer contains as its fee, and buy no further time."""
    purchase = await buyer.buy(offer)
    await purchase.stop(reason)
    return await purchase.result()
