"""The one named state of a prepaid card, from which pages and forms take their words."""

from enum import StrEnum
from typing import NamedTuple

from tangleway.kiosk.cards.book import CardState
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.running import LiveSale
from tangleway.kiosk.sales.saved_sales import VisitorSale


class CardStatus(StrEnum):
    """Whether a card can pay, and why not."""

    USABLE = "card-usable"
    ON_HOLD = "card-on-hold"
    """All its money is reserved for running purchases."""
    EMPTY = "card-empty"
    BLOCKED = "card-blocked"
    CLOSED = "card-closed"
    JOINED = "card-joined"
    """Staff has moved all that it had to another card."""


REFUSALS = {
    CardStatus.ON_HOLD: Reason.MONEY_RESERVED,
    CardStatus.EMPTY: Reason.EMPTY_CARD,
    CardStatus.BLOCKED: Reason.BLOCKED_CARD,
    CardStatus.CLOSED: Reason.CLOSED_CARD,
    CardStatus.JOINED: Reason.JOINED_CARD,
}
"""Why a card cannot pay."""


class CardHold(NamedTuple):
    """The money of a card that a running sale has reserved."""

    sale: VisitorSale
    amount: int
    """[base units]"""
    until_us: int
    """When a sale that only waits for its bill ends at the latest; otherwise 0. [µs since 1970]"""


class CardSummary(NamedTuple):
    """A prepaid card at one moment."""

    status: CardStatus
    balance: int
    """Its money that is not on hold, in whole cents, even if it is blocked. [base units]"""
    holds: list[CardHold]

    @property
    def refusal(self) -> Reason | None:
        return REFUSALS.get(self.status)

    @property
    def is_active(self) -> bool:
        """Whether it has money that it can spend, now or after its running purchases."""
        return self.status in {CardStatus.USABLE, CardStatus.ON_HOLD}


async def summary_of(
    card: str, cards: PrepaidCards, kiosk: Kiosk, *, joined: frozenset[str] = frozenset()
) -> CardSummary:
    """Return the state of a card.

    Args:
        joined: The cards that were joined to it, whose reserved money returns to it.
    """
    stored, balance = await cards.details(card)
    balance = kiosk.currency.round_down(balance)
    running = kiosk.sales.running_of({card, *joined})
    # A sale takes its money from the card a moment before it saves the amount.
    is_held = any(live.sale.reserved != 0 for live in running)

    if stored.joined_to and not balance:
        return CardSummary(CardStatus.JOINED, 0, [])
    if stored.state is CardState.BLOCKED:
        status = CardStatus.BLOCKED
    elif stored.state is CardState.CLOSED:
        status = CardStatus.CLOSED
    elif balance:
        status = CardStatus.USABLE
    else:
        status = CardStatus.ON_HOLD if is_held else CardStatus.EMPTY
    return CardSummary(status, balance, [_hold_of(each) for each in running if each.sale.reserved])


def _hold_of(live: LiveSale) -> CardHold:
    unpaid = live.purchases.agreements if live.awaits_payment else ()
    until_us = max((each.hold_until_us for each in unpaid if not each.ended), default=0)
    return CardHold(live.sale, live.sale.reserved or 0, until_us)
