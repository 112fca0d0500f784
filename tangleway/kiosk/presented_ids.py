"""An id that a station has read, and the cars at the station to which it may belong.

An *id* names an RFID card, or a car that identifies itself. A station reports the id, but not which
of its cars is meant. So the kiosk looks at the cables. A car there is

- *unpaid* if the kiosk can buy for it now, or
- *taken* if a sale from a web page runs for it, or the site keeps it for another account. That
  payer may be a stranger who is far away. A car has to wait in the same way at a faulty outlet, and
  while the sale for the outlet's last car has not ended.

A car sends its id through its cable, so only cables count that were in when its id was read. No id
pays for a cable that came after the site has sent it, however late the kiosk handles it.
"""

from collections.abc import Collection
from typing import Annotated, NamedTuple, Self

import msgspec

from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales import PLUG_SLACK_US, VisitorSale
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.runtime import SystemClock

PLUG_IN_US = 3 * S_PER_MINUTE * US_PER_S
"""Maximum time between connecting a car and presenting the card that starts charging. A car that
has been connected for longer may belong to another driver. [µs]"""

LEFT_US = 15 * S_PER_MINUTE * US_PER_S
"""How long an unpaid car may belong to somebody who still wants to pay. Without a limit, one
abandoned cable would keep all cards from paying at a station. [µs]"""

CABLE_LAG_US = 5 * US_PER_S
"""How much later than its station's driver a site may notice a cable. [µs]"""

NO_TARIFF = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=0),))
"""Stands for the price at an outlet for which the site makes no offer now."""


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
    is_car: bool = False
    """Whether the station has read the id from a car, not from a card."""
    plugged_before_s: dict[str, int] = {}
    """For the outlets with a car, paid or not: how long before the reading its cable came. [s]"""
    other_cables_s: tuple[int, ...] = ()
    """The same for cables at faulty outlets, and at connectors that are no outlets. [s]"""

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

    @property
    def is_from_known_cable(self) -> bool:
        """Whether a car has sent the id, and the station knows through which cable."""
        return self.is_car and self.is_certain

    def cable_us(self, place: str) -> int:
        """Return when an outlet's cable came; 0 if that is unknown. [µs since the Unix epoch]"""
        before_s = self.plugged_before_s.get(place)
        return 0 if before_s is None else self.read_us - before_s * US_PER_S

    def new_cables_us(self, *, beside: str) -> list[int]:
        """Return the times of the cables that came within `PLUG_IN_US`. [µs since the Unix epoch]

        Args:
            beside: The outlet to leave out. If it is faulty, its cable has no name, and stays in.
        """
        named_s = (age_s for place, age_s in self.plugged_before_s.items() if place != beside)
        ages_us = (age_s * US_PER_S for age_s in (*named_s, *self.other_cables_s))
        return [self.read_us - age_us for age_us in ages_us if age_us <= PLUG_IN_US]


class StationCar(NamedTuple):
    """A car that may belong to the owner of an id."""

    price: ShownPrice
    """The price at its outlet."""
    plugged_us: int
    """When its cable was plugged in. [µs since the Unix epoch]"""
    is_recent: bool
    """Whether that was within `PLUG_IN_US` before the id was read."""
    is_taken: bool = False
    cable_from_us: int = 0
    """The earliest time that the site may give for its cable. [µs since the Unix epoch]"""

    @property
    def place(self) -> str:
        return self.price.place


class StationCars(NamedTuple):
    cars: list[StationCar]
    """The cars, the latest cable first."""
    refusals: dict[str, str]
    """Why the kiosk could buy nothing at outlets with a car, by outlet."""


async def cars_at_station(
    kiosk: Kiosk, presented: PresentedId, payers: Collection[str]
) -> StationCars:
    """Return the cars to which an id may belong.

    Args:
        payers: The prepaid cards to which the id is linked.
    """
    presented = _with_possible_outlets(presented)
    unpaid, refusals = await _unpaid_cars(kiosk, presented, payers)
    sales = _page_sales(kiosk, presented)  # One may have begun since.
    in_use = {sale.quote.place for sale in sales}
    refusals |= {car.place: Reason.OTHER_CAR_HERE for car in unpaid if car.place in in_use}
    unpaid = [car for car in unpaid if car.place not in in_use]

    taken = [
        _car_of_sale(sale)
        for sale in sales
        if sale.plugged_us >= presented.read_us - PLUG_IN_US
        and _is_for_present_cable(sale, presented)
    ]
    not_for_sale = (set(presented.plugged_before_s) - set(presented.outlets)) | set(refusals)
    taken += _cars_not_for_sale(kiosk, presented, not_for_sale)
    return StationCars(sorted(unpaid + taken, key=lambda car: -car.plugged_us), refusals)


def _with_possible_outlets(presented: PresentedId) -> PresentedId:
    """Return a car's id as if its station had only the outlets from which it may have come."""
    cables = presented.plugged_before_s
    if not presented.is_car or not cables:
        return presented
    if presented.is_certain and presented.outlets:
        cables = {place: cables[place] for place in presented.outlets if place in cables}
    return msgspec.structs.replace(presented, station=tuple(cables), plugged_before_s=cables)


def _is_for_present_cable(sale: VisitorSale, presented: PresentedId) -> bool:
    """Return whether a sale has bought for a cable, and the station has seen no later one there."""
    cable_us = presented.cable_us(sale.quote.place)
    return sale.plugged_us > 0 and cable_us <= sale.plugged_us + 2 * PLUG_SLACK_US


def _car_of_sale(sale: VisitorSale) -> StationCar:
    return StationCar(
        sale.quote, sale.plugged_us, is_recent=True, is_taken=True, cable_from_us=sale.cable_from_us
    )


def _cars_not_for_sale(
    kiosk: Kiosk, presented: PresentedId, places: Collection[str]
) -> list[StationCar]:
    """Return the recent cars at outlets that are not for sale, as the station has seen them.

    A car for which a sale has already bought is left out, unless that sale is another id's and the
    station knows better: a neighbour's card may have been held up just before the car sent its id.
    """
    cars = []
    for place in sorted(places):
        plugged_us = presented.cable_us(place)
        sale = kiosk.sale_at(presented.seller, place)
        is_bought = (
            sale is not None
            and _is_for_present_cable(sale, presented)
            and not (sale.id_hash and presented.is_from_known_cable)
        )
        if plugged_us >= presented.read_us - PLUG_IN_US and not is_bought:
            price = ShownPrice(seller=presented.seller, place=place, tariff=NO_TARIFF, at_most=0)
            from_us = plugged_us - 2 * PLUG_SLACK_US  # Both durations are whole seconds.
            cars.append(
                StationCar(price, plugged_us, is_recent=True, is_taken=True, cable_from_us=from_us)
            )
    return cars


def _page_sales(kiosk: Kiosk, presented: PresentedId) -> list[VisitorSale]:
    """Return the sales from a web page that use an outlet of the station."""
    places = dict.fromkeys((*presented.outlets, *presented.station))
    sales = [kiosk.sale_at(presented.seller, place) for place in places]
    return [sale for sale in sales if sale is not None and sale.is_from_page]


async def _unpaid_cars(
    kiosk: Kiosk, presented: PresentedId, payers: Collection[str]
) -> StationCars:
    """Return the unpaid cars, but none that is long abandoned or known to be somebody else's."""
    found = StationCars([], {})
    for place in presented.outlets:
        if kiosk.sale_at(presented.seller, place) is not None:  # It may only ask for an offer.
            found.refusals[place] = Reason.OTHER_CAR_HERE
            continue
        try:
            price = await kiosk.quote(presented.seller, place, has_cable=True)
        except OfferRefusedError as error:
            found.refusals[place] = str(error)
            continue

        since_us = presented.read_us - (PLUG_IN_US if place in presented.served else LEFT_US)
        if price.plugged_us is None or price.plugged_us < since_us:
            continue
        if presented.cable_us(place) and price.plugged_us > presented.cable_by_us:
            continue  # The cable that the site has reported was replaced.
        is_others_car = kiosk.sales.is_others_car
        if not all(is_others_car(price, each, since_us=price.plugged_us) for each in payers):
            is_recent = price.plugged_us >= presented.read_us - PLUG_IN_US
            from_us = price.plugged_us - PLUG_SLACK_US
            found.cars.append(StationCar(price, price.plugged_us, is_recent, cable_from_us=from_us))
    return found
