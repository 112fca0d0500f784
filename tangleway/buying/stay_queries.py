"""Queries to a car park about one parking session: a `StayQuery` in, a `StayAnswer` out.

The protocol has no message for a query. It is sent as a request for an offer, and the car park
answers with the code of a refusal, or with an offer that is declined at once. This module hides
that encoding. A query buys nothing, and needs no ledger.
"""

from enum import Enum, auto

from tangleway.buying.buyer import CardBuyer
from tangleway.buying.endings import Ending
from tangleway.buying.errors import OfferRefusedError
from tangleway.buying.orders import PurchaseOrder
from tangleway.negotiation import PAID_LATER, UNKNOWN_STAY
from tangleway.negotiation.messages import only_asked

REQUESTED_TIME_S = 600
"""The parking time that a query requests. A request without a time would open the exit. [s]"""


class StayQuery(Enum):
    """A question to a car park, or a driver's report that the car park answers."""

    REPORT_EXIT = auto()
    """The driver reports that the car has left. Is anything still due?"""
    REPORT_INSIDE = auto()
    """The driver reports that the car is inside after all. Is anything due?"""
    REOPEN_ENTRY = auto()
    """The car still waits at the entry. Does the entry open again?"""
    REOPEN_EXIT = auto()
    """The car has paid, but is still inside. Does the exit open again? The car park identifies the
    car by the account that asks, so this query names no parking session."""
    PROMISE_STATUS = auto()
    """Must the promise to pay for this parking session be paid now?"""


class StayAnswer(Enum):
    """A car park's answer to a `StayQuery`."""

    NOTHING_DUE = auto()
    """The car owes nothing: it may drive out, or has left already."""
    PAYMENT_DUE = auto()
    """The car park wants a payment."""
    PAYMENT_DUE_MAY_BE_INSIDE = auto()
    """The car park wants a payment, and does not know whether the car has left."""
    LEAVES_ON_PROMISE = auto()
    """A promise to pay can still open the exit."""
    ENTRY_OPENS = auto()
    """The entry opens again."""
    REFUSED = auto()
    """The car park refuses for another reason."""


_ANSWER_BY_ENDING = {
    Ending.EXIT_IS_FREE: StayAnswer.NOTHING_DUE,
    Ending.PAYS_LATER: StayAnswer.LEAVES_ON_PROMISE,
    Ending.ENTRY_OPENS: StayAnswer.ENTRY_OPENS,
}


async def query_stay(
    buyer: CardBuyer, seller: str, query: StayQuery, *, stay: bytes = UNKNOWN_STAY
) -> StayAnswer:
    """Send a query to a car park, and return its answer.

    Args:
        buyer: The account that asks.
        seller: See `PurchaseOrder.seller`.
        stay: The id of the parking session.

    Raises:
        SellerNameError: Several sellers have this name.
        UnavailableError: The car park is offline.
    """
    order = PurchaseOrder(
        seller=seller,
        place=PAID_LATER if query is StayQuery.PROMISE_STATUS else "",
        time_s=None if query is StayQuery.REOPEN_EXIT else REQUESTED_TIME_S,
        has_left=query is StayQuery.REPORT_EXIT,
        is_inside=query is StayQuery.REPORT_INSIDE,
        is_at_entry=query is StayQuery.REOPEN_ENTRY,
    )
    try:
        offer = await buyer.price(order, stay=stay)
    except OfferRefusedError as error:
        return _ANSWER_BY_ENDING.get(error.why, StayAnswer.REFUSED)
    await buyer.decline(offer, only_asked("the kiosk has only asked"))
    is_sure = offer.may_have_left_us is None
    return StayAnswer.PAYMENT_DUE if is_sure else StayAnswer.PAYMENT_DUE_MAY_BE_INSIDE
