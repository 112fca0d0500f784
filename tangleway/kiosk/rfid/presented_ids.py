"""An id that a station has read, and the outlet for which it pays.

An *id* names an RFID card, or a car that identifies itself. It pays for the outlet at which the
station has started for it, or else for the station's only cable that waits for payment. If none
waits, a card can be a second driver's, at the station's only outlet with a car in doubt.
"""

from collections.abc import Collection
from contextlib import suppress
from enum import StrEnum
from typing import Annotated, Self

import msgspec

from ledger_core import RefusedError
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.runtime import SystemClock

PLUG_IN_US = 3 * S_PER_MINUTE * US_PER_S
"""How long after a cable a card may come at a station with several outlets. A car that has been
connected for longer probably belongs to another driver. [µs]"""

LEFT_US = 15 * S_PER_MINUTE * US_PER_S
"""How long an unpaid car may belong to somebody who still wants to pay. Without a limit, one
abandoned cable would keep all cards from paying at a station. [µs]"""

CARD_FIRST_US = 190 * US_PER_S
"""A tap beside a free outlet may be for a cable that comes there: stations wait less long. [µs]"""

CABLE_LAG_US = 5 * US_PER_S
"""How much later than its station's driver a site may notice a cable. [µs]"""

NO_TARIFF = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=0),))
"""Stands for the price at an outlet for which the site makes no offer now."""


class IdEffect(StrEnum):
    """What a kiosk has done with an id. Sites read these values."""

    NOTED = ""
    """It was shown for a link."""
    PAYS = "pays"
    """It has bought a charge, or would buy one."""
    IS_IN_USE = "is in use"
    """It pays for a charge at this station already. If it was a card's tap, that charge stops."""


class PresentedId(msgspec.Struct, frozen=True, kw_only=True, tag="id", tag_field="do"):
    """A message from a site: a station has read an id that it does not know."""

    token: str
    """The id, as the station has read it."""
    seller: str
    """The site's name."""
    outlets: tuple[str, ...]
    """The station's outlets with a connected car for which nobody pays."""
    served: tuple[str, ...] = ()
    """The station's outlets whose car has already charged since it was plugged in. Such a car is
    probably just not unplugged yet, so it soon stops counting as unpaid."""
    ago_s: Annotated[int, msgspec.Meta(ge=0)] = 0
    """How long before `sent_us` the id was read. This may be long, if the station has been offline
    since. [s]"""
    sent_us: int = 0
    """When the site has sent this, by the machine's uncorrected clock; 0 for just now. A kiosk that
    is frozen gets it late. `on_kiosk_clock` converts it. [µs since the Unix epoch]"""
    station: tuple[str, ...] = ()
    """All outlets of the station."""
    is_certain: bool = False
    """Whether the id can belong to only one car at the station. False if its owner may still plug
    in, or if somebody may pay for the owner's car in another way."""
    has_other_connectors: bool = False
    """Whether the station also has connectors that are no outlets of the site."""
    is_car: bool = False
    """Whether the station has read the id from a car, not from a card."""
    plugged_before_s: dict[str, int] = {}
    """For the outlets with a car, paid or not: how long before the reading its cable came. [s]"""
    is_question: bool = False
    """Whether the station only asks if the id can pay; it buys when the station has started."""
    has_started: bool = False
    """Whether the station has a cable for this id; unless it only asks, that is in `outlets`."""

    def on_kiosk_clock(self, now_us: int) -> Self:
        """Return this message with `sent_us` by the kiosk's clock, which shows `now_us`."""
        waited_s = max(0, SystemClock().now_us() - self.sent_us) // US_PER_S if self.sent_us else 0
        return msgspec.structs.replace(self, sent_us=now_us - waited_s * US_PER_S)

    @property
    def read_us(self) -> int:
        """When the station has read the id; valid after `on_kiosk_clock`. [µs since 1970]"""
        return self.sent_us - self.ago_s * US_PER_S

    @property
    def cable_by_us(self) -> int:
        """The latest time that the site may give for the owner's cable. [µs since 1970]"""
        return self.sent_us + CABLE_LAG_US

    def cable_us(self, place: str) -> int:
        """Return when an outlet's cable came; 0 if that is unknown. [µs since the Unix epoch]"""
        before_s = self.plugged_before_s.get(place)
        return 0 if before_s is None else self.read_us - before_s * US_PER_S


async def price_after_gap(
    kiosk: Kiosk, presented: PresentedId, payers: Collection[str]
) -> ShownPrice | None:
    """Return the price for a second driver's card; None if the tap may be meant for another car."""
    seller = presented.seller
    if presented.is_car or presented.has_started or presented.has_other_connectors:
        return None
    in_doubt = [it for it in presented.station if kiosk.sales.admits_second_driver(seller, it)]
    if len(in_doubt) != 1 or not set(presented.outlets) <= set(in_doubt):
        return None

    others = set(presented.station) - set(in_doubt)
    since_us = presented.read_us - LEFT_US  # Drivers also tap after they have unplugged.
    own = kiosk.sales.latest_at(seller, payers=payers, numbers=(), since_us=since_us)
    if any(sale.quote.place in others for sale in own):
        return None
    free = tuple(each for each in sorted(others) if kiosk.sale_at(seller, each) is None)
    takes_over_us = presented.read_us + (CARD_FIRST_US if free else 0)
    price = await _price_at(kiosk, presented, in_doubt[0])
    return msgspec.structs.replace(
        price, by_cable=True, takes_over_us=takes_over_us, free_outlets=free
    )


async def price_for_waiting_car(kiosk: Kiosk, presented: PresentedId) -> ShownPrice:
    """Return the price at the outlet for which an id pays.

    Raises:
        RefusedError: No car was plugged in just now, or another one is unpaid, too.
    """
    if presented.has_started and presented.outlets:  # The site may not have seen the cable yet.
        price = await _price_at(kiosk, presented, presented.outlets[0])
        return msgspec.structs.replace(price, by_cable=True)

    # The only possible car counts even if somebody has paid for it: the sale then waits its turn.
    places = presented.outlets or (presented.plugged_before_s if presented.is_certain else ())
    waiting = []
    for place in places:
        price = await _price_at(kiosk, presented, place)
        since_us = presented.read_us - (PLUG_IN_US if place in presented.served else LEFT_US)
        if presented.is_certain and not presented.is_car:
            since_us = 1
        is_replaced = presented.cable_us(place) and (price.plugged_us or 0) > presented.cable_by_us
        if (price.plugged_us or 0) >= since_us and not is_replaced:
            waiting.append(price)

    if len(waiting) > 1:
        raise RefusedError("more than one car waits for payment: use the outlet's page")
    is_old = bool(waiting) and (waiting[0].plugged_us or 0) < presented.read_us - PLUG_IN_US
    if not waiting or (is_old and (presented.is_car or not presented.is_certain)):
        raise RefusedError("no car was plugged in just now: unplug it, and plug it in again")
    return waiting[0]


async def _price_at(kiosk: Kiosk, presented: PresentedId, place: str) -> ShownPrice:
    """Return an outlet's price; if it is not for sale now, one with which a sale waits for it."""
    if kiosk.sale_at(presented.seller, place) is None:
        with suppress(OfferRefusedError):
            return await kiosk.quote(presented.seller, place, has_cable=True)
    return ShownPrice(
        seller=presented.seller,
        place=place,
        tariff=NO_TARIFF,
        at_most=0,
        plugged_us=presented.cable_us(place),
        by_cable=True,
        is_binding=False,
        time_zone=await kiosk.time_zone_of(presented.seller),  # The daily limit follows its day.
    )
