"""Requests to link an id to a prepaid card.

An *id* names an RFID card, or a car that identifies itself. A visitor asks for a link at an outlet,
*shows* the id there (holds up the card, or plugs in the car), and confirms that it is theirs.

A request ends if two ids are read for it, because its visitor could not tell which one is meant.
"""

from collections.abc import Collection
from enum import Enum, auto

import msgspec

from ledger_core.units import US_PER_S
from tangleway.kiosk.offers.quotes import FORM_US
from tangleway.runtime import Clock

LINK_S = 120.0
"""How long a visitor may take to show the id, and to confirm it. [real s]"""


class LinkEnding(Enum):
    """Why a request has ended early without a link."""

    DECLINED = auto()
    """Its visitor has said that the id is somebody else's."""
    SEVERAL_IDS = auto()
    MEMBERS_ID = auto()
    """The id is in the members' file, so the member's account would pay instead of the link."""


class LinkRequest(msgspec.Struct, kw_only=True):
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
    """When it was read; 0 before that. [µs since the Unix epoch]"""
    ending: LinkEnding | None = None

    def is_open(self, now_us: int) -> bool:
        return self.ending is None and now_us < self.until_us


class LinkRequests:
    """The latest request of each prepaid card. Pages still explain one that has made no link.

    Args:
        clock: Real time.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._by_payer: dict[str, LinkRequest] = {}

    def add(self, payer: str, *, seller: str, place: str, daily_limit: int) -> None:
        self._by_payer = {key: each for key, each in self._by_payer.items() if self.latest(key)}
        self._by_payer[payer] = LinkRequest(
            payer=payer,
            seller=seller,
            place=place,
            daily_limit=daily_limit,
            until_us=self._expiry_us(),
        )

    def remove(self, payer: str) -> None:
        self._by_payer.pop(payer, None)

    def latest(self, payer: str) -> LinkRequest | None:
        """Return a card's request if it is open, or has lately ended without a link."""
        request = self._by_payer.get(payer)
        return request if request and self._clock.now_us() < request.until_us + FORM_US else None

    def at(self, seller: str, places: Collection[str]) -> list[LinkRequest]:
        """Return the open requests at some outlets of a site."""
        now_us = self._clock.now_us()
        return [
            each
            for each in self._by_payer.values()
            if each.seller == seller and each.place in places and each.is_open(now_us)
        ]

    def record_id(self, requests: Collection[LinkRequest], id_hash: str, *, is_car: bool) -> None:
        """Offer an id to the visitors of open requests; it ends those that have another id."""
        for each in requests:
            if not each.id_hash:
                each.id_hash = id_hash
                each.is_car = is_car
                each.read_us = self._clock.now_us()
                each.until_us = self._expiry_us()
            elif each.id_hash != id_hash:
                each.ending = LinkEnding.SEVERAL_IDS

    def refuse_members_id(self, requests: Collection[LinkRequest]) -> None:
        """End open requests whose id is a member's."""
        for each in requests:
            each.ending = each.ending or LinkEnding.MEMBERS_ID

    def _expiry_us(self) -> int:
        return self._clock.now_us() + int(LINK_S * US_PER_S)
