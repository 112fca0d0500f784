"""Requests to link an id to a prepaid card.

An *id* names an RFID card, or a car that identifies itself. A visitor asks for a link at an outlet,
shows the id there, and confirms that the id that was read is theirs.

A request can come from anywhere, so a stranger can link any driver's id. That only lets the
stranger pay for the driver (see `linked_ids.py`). So requests never disturb each other. But no
visitor may take another driver's id for their own: a request ends if two ids are read for it.
"""

from collections.abc import Collection

import msgspec

from ledger_core.units import US_PER_S
from tangleway.runtime import Clock

LINK_S = 60.0
"""How long a visitor may take to show the id, and then to confirm it. [real s]"""


class LinkRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A visitor's request to link an id at an outlet."""

    payer: str
    """The visitor's prepaid card."""
    seller: str
    place: str
    daily_limit: int
    until_us: int
    """When the request expires. [µs since the Unix epoch]"""

    id_hash: str = ""
    """The hash of the id that was read; empty before that."""
    is_car: bool = False
    """Whether it was read from a car, not from a card."""
    read_us: int = 0
    """When it was read. [µs since the Unix epoch]"""


class LinkRequests:
    """The open requests. A prepaid card has at most one.

    Args:
        clock: Real time.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._by_payer: dict[str, LinkRequest] = {}

    def add(self, payer: str, *, seller: str, place: str, daily_limit: int) -> None:
        now_us = self._clock.now_us()
        self._by_payer = {
            key: each for key, each in self._by_payer.items() if now_us < each.until_us
        }
        self._by_payer[payer] = LinkRequest(
            payer=payer,
            seller=seller,
            place=place,
            daily_limit=daily_limit,
            until_us=self._expiry_us(),
        )

    def remove(self, payer: str) -> None:
        del self._by_payer[payer]

    def at(self, seller: str, places: Collection[str]) -> list[LinkRequest]:
        """Return the open requests at some outlets of a site."""
        now_us = self._clock.now_us()
        return [
            each
            for each in self._by_payer.values()
            if each.seller == seller and each.place in places and now_us < each.until_us
        ]

    def record_id(self, request: LinkRequest, id_hash: str, *, is_car: bool) -> None:
        """Record the first id that is read for a request; another one ends the request."""
        if not request.id_hash:
            self._by_payer[request.payer] = msgspec.structs.replace(
                request,
                id_hash=id_hash,
                is_car=is_car,
                read_us=self._clock.now_us(),
                until_us=self._expiry_us(),
            )
        elif id_hash != request.id_hash:
            self.remove(request.payer)

    def _expiry_us(self) -> int:
        return self._clock.now_us() + int(LINK_S * US_PER_S)
