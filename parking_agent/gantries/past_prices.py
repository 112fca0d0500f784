"""The list prices that a gantry has had, for crossings that are paid after a price change."""

from typing import Self

import msgspec

from parking_agent.policy import TollPricing
from tangleway.runtime import Journal, JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind

PRICES_NOTE = NoteKind("toll prices/", TollPricing)
"""Prefix of the journal key of a price list; the time from which it applies follows."""

LIST_PRICE_FIELDS = ("classes", "rates", "time_zone", "holidays", "hours")


class PastPrices:
    """A gantry's price lists, by the time from which each applies. [µs since 1970]"""

    def __init__(self, current: TollPricing, lists: dict[int, TollPricing] | None = None) -> None:
        self._current = current
        self._lists = lists or {}
        self._notes: JournalNotes[TollPricing] | None = None

    @classmethod
    async def load(cls, journal: Journal, current: TollPricing, *, now_us: int) -> Self:
        """Read the earlier lists, and save the current one if it is new."""
        notes = JournalNotes(journal, PRICES_NOTE)
        lists = {int(since_us): each for since_us, each in (await notes.all()).items()}
        listed = _with_list_prices(TollPricing(classes=current.classes), current)
        if not lists or lists[max(lists)] != listed:
            since_us = max(now_us, max(lists) + 1) if lists else 0
            lists[since_us] = listed
            await notes.set(str(since_us), listed)
        # A clock that was ahead at a change must not delay the current prices.
        prices = cls(current, {min(each, now_us): lists[each] for each in sorted(lists)})
        prices._notes = notes
        return prices

    async def add(self, current: TollPricing, *, now_us: int) -> None:
        """Let a new list apply from now on. Before `load`, it only replaces the current one."""
        self._current = current
        if self._notes is not None:
            since_us = max(now_us, *self._lists)
            listed = _with_list_prices(TollPricing(classes=current.classes), current)
            self._lists[since_us] = listed
            await self._notes.set(str(since_us), listed)

    def at(self, at_us: int) -> TollPricing:
        """Return the settings with the list prices of a time. [µs since 1970]"""
        begun = [each for since_us, each in self._lists.items() if since_us <= at_us]
        return _with_list_prices(self._current, begun[-1]) if begun else self._current


def _with_list_prices(pricing: TollPricing, source: TollPricing) -> TollPricing:
    prices = {name: getattr(source, name) for name in LIST_PRICE_FIELDS}
    return msgspec.structs.replace(pricing, **prices)
