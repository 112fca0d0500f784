"""The lines of a prepaid card's account, which add up to its balance.

Cards that staff have joined form one account, because their purchases and refunds follow the money.
Whatever is older than the kiosk's sales is *carried forward* in the first line.
"""

from collections.abc import Iterator, Mapping, Sequence
from enum import StrEnum
from typing import NamedTuple

from tangleway.kiosk.cards.book import Card, ChangeKind, number_of
from tangleway.kiosk.cards.status import CardStatus, CardSummary
from tangleway.kiosk.sales.queries import ListedPurchase


class StatementKind(StrEnum):
    """What a line is about, in the order of simultaneous ones. It has all of `ChangeKind`."""

    CARRIED_FORWARD = "carried forward"
    MADE = "made"
    JOINED = "joined"
    MERGED = "merged"
    """Staff have joined two cards of this account, which leaves its balance as it is."""
    SHARED = "shared"
    PAID_OUT = "paid out"
    CLOSED = "closed"
    PURCHASES = "purchases"
    REFUNDS = "refunds"
    ON_HOLD = "on hold"


class CardEntry(NamedTuple):
    """One line of an account."""

    kind: StatementKind
    amount: int = 0
    """What it adds to the balance. [base units]"""
    at_us: int = 0
    """0 for the sum of several events. [µs since the Unix epoch]"""
    card: str = ""
    """The public number of the card that it is about; for joined cards, that of the other one."""
    merged: int = 0
    """What has moved between two cards of this account. [base units]"""


def statement_of(
    summary: CardSummary,
    cards: Mapping[str, Card],
    purchases: Sequence[ListedPurchase],
    *,
    since_us: int,
) -> list[CardEntry]:
    """Return the lines of a card's account.

    Args:
        cards: That card and all that were joined to it, by hash.
        purchases: What these have bought.
    """
    events = [each for card in cards for each in _events(card, cards) if each.at_us > since_us]
    events.sort(key=lambda each: (each.at_us, list(StatementKind).index(each.kind), -each.amount))
    if summary.status is CardStatus.JOINED:  # Its history is in the other card's account.
        events = [each for each in events if each.kind is StatementKind.JOINED][-1:]

    sums = {
        StatementKind.PURCHASES: -sum(each.paid - each.paid_by_others for each in purchases),
        StatementKind.REFUNDS: sum(each.refunded - each.refunded_to_others for each in purchases),
        StatementKind.ON_HOLD: -sum(each.amount for each in summary.holds),
    }
    lines = [*events, *(CardEntry(kind, amount) for kind, amount in sums.items() if amount)]
    before = summary.balance - sum(each.amount for each in lines)
    return [CardEntry(StatementKind.CARRIED_FORWARD, before), *lines] if before else lines


def _events(card: str, cards: Mapping[str, Card]) -> Iterator[CardEntry]:
    for transfer in cards[card].transfers:
        yield CardEntry(StatementKind.SHARED, transfer.amount, transfer.at_us)
    for each in cards[card].changes:
        number = number_of(each.other or card)
        if each.kind is not ChangeKind.JOINED or each.other not in cards:
            yield CardEntry(StatementKind(each.kind), each.amount, each.at_us, number)
        elif cards[each.other].joined_to == card and each.amount >= 0:
            yield CardEntry(StatementKind.MERGED, 0, each.at_us, number, merged=each.amount)
