"""Limits the time for which places are kept free for buyers that pay no fee for it.

A reservation spends minutes from two daily *allowances*: its account's, and its place's, which all
strangers share, because keys are free. Minutes that it did not need come back, and a purchase
returns all that its account has spent. So only waiting in vain uses an allowance up.
"""

from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from ledger_core.units import US_PER_S
from tangleway.limits import ACCOUNT_PLACE_MINUTES, STRANGERS_PLACE_MINUTES
from tangleway.negotiation import Terms
from tangleway.runtime.clock import Clock, physics_s

MINUTE_S = 60
DAY_S = 86_400


class _Reservation(NamedTuple):
    terms: Terms
    since_s: float
    minutes: int


class PlaceAllowance:
    """The minutes that buyers have spent today at one seller.

    Args:
        clock: Real time; the days are counted from now.
        is_regular: Returns whether an account has paid so much that it is no stranger.
    """

    def __init__(self, clock: Clock, is_regular: Callable[[bytes], bool] = lambda _: False) -> None:
        self._clock = clock
        self._is_regular = is_regular
        self._day_began_s = physics_s(clock)
        self._of_accounts: Counter[bytes] = Counter()
        self._of_places: Counter[str] = Counter()
        self._running: dict[bytes, _Reservation] = {}  # by dialogue

    def spend(self, terms: Terms, *, until_us: int) -> bool:
        """Spend the minutes for keeping a place from now on; return whether there were enough.

        Args:
            until_us: When the reservation ends at the latest. [µs since the Unix epoch]
        """
        clock = self._clock
        if (days := (physics_s(clock) - self._day_began_s) // DAY_S) >= 1:
            self._day_began_s += days * DAY_S
            self._of_accounts.clear()
            self._of_places.clear()

        minutes = _minutes((until_us - clock.now_us()) / US_PER_S)
        is_stranger = not self._is_regular(terms.buyer)
        if self._of_accounts[terms.buyer] + minutes > ACCOUNT_PLACE_MINUTES.most:
            return False
        if is_stranger and self._of_places[terms.bay] + minutes > STRANGERS_PLACE_MINUTES.most:
            return False

        self._of_accounts[terms.buyer] += minutes
        self._of_places[terms.bay] += minutes if is_stranger else 0
        self._running[terms.dialogue] = _Reservation(terms, physics_s(clock), minutes)
        return True

    def end(self, dialogue: bytes) -> None:
        """Return the minutes that a reservation did not need, because it has ended early."""
        if (reservation := self._running.pop(dialogue, None)) is not None:
            needed = _minutes(physics_s(self._clock) - reservation.since_s)
            self._give_back(reservation.terms, max(0, reservation.minutes - needed))

    def refill(self, terms: Terms) -> None:
        """Return all minutes that an account has spent, because it has bought at a place."""
        running = [each for each in self._running.values() if each.terms.buyer == terms.buyer]
        spent = self._of_accounts[terms.buyer] - sum(each.minutes for each in running)
        self._give_back(terms, max(0, spent))

    def _give_back(self, terms: Terms, minutes: int) -> None:
        self._of_accounts -= Counter({terms.buyer: minutes})  # This removes what falls to zero.
        if not self._is_regular(terms.buyer):
            self._of_places -= Counter({terms.bay: minutes})


def _minutes(seconds: float) -> int:
    """Return a time in whole minutes, rounded down, but at least one."""
    return max(1, int(seconds // MINUTE_S))
