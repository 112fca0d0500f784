"""Finds the sale behind each booking of a prepaid card, which has only a time and a sum.

The nearest pairs are matched first, so a missing booking does not shift those of equal sales.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from ledger_core.units import US_PER_S

SLACKS_US = tuple(each * US_PER_S for each in (1, 5, 60, 3_600, 86_400, 7 * 86_400))
"""How far a booking may be from its sale in each round: an outage delays it. [µs]"""


class CardClaim(NamedTuple):
    """What a sale or a refund should have taken from cards. Times are µs since 1970."""

    key: str
    amount: int
    began_us: int
    ended_us: int


class CardPayment(NamedTuple):
    """What a card has paid; negative for a refund."""

    at_us: int
    card: str
    amount: int


def match_payments(claims: Sequence[CardClaim], payments: Sequence[CardPayment]) -> dict[int, str]:
    """Return the key of the claim for each payment that has one, by the payment's index."""
    keys: dict[int, str] = {}
    left = [each for each in claims if each.amount]
    for slack_us in SLACKS_US:
        for choose in (_single, _several):
            free = sorted(
                (it.at_us, index) for index, it in enumerate(payments) if index not in keys
            )
            times_us = [at_us for at_us, _ in free]
            unmatched = []
            for claim in left:
                since_us = claim.ended_us if choose is _single else claim.began_us
                first = bisect_left(times_us, since_us - slack_us)
                last = bisect_right(times_us, claim.ended_us + slack_us)
                near = {it: payments[it] for _, it in free[first:last] if it not in keys}
                if chosen := choose(claim, near):
                    keys |= dict.fromkeys(chosen, claim.key)
                else:
                    unmatched.append(claim)
            left = unmatched
    return keys


def _single(claim: CardClaim, near: dict[int, CardPayment]) -> list[int]:
    equal = [index for index, each in near.items() if each.amount == claim.amount]
    return sorted(equal, key=lambda index: abs(near[index].at_us - claim.ended_us))[:1]


def _several(claim: CardClaim, near: dict[int, CardPayment]) -> list[int]:
    """Return the payments of a parking session: those of one card, or else all that are left."""
    by_card: defaultdict[str, list[int]] = defaultdict(list)
    for index, each in near.items():
        if each.amount * claim.amount > 0:
            by_card[each.card].append(index)
    groups = [*by_card.values(), [index for group in by_card.values() for index in group]]
    return next((it for it in groups if sum(near[each].amount for each in it) == claim.amount), [])
