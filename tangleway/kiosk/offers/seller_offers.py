"""What a kiosk asks sellers: prices for its pages, and offers that it can accept.

Sellers only make offers. For a price (`quote`), the kiosk asks for an offer, declines it, and
caches the result. Once the visitor has agreed, it asks for a new offer (`affordable_offer`).
"""

import secrets
from collections import deque
from contextlib import suppress
from enum import Enum, auto
from typing import NamedTuple, TypeGuard

import msgspec

from ledger_core import SUPPLY_MAX, TanglewayError, UnavailableError
from ledger_core.units import S_PER_DAY, US_PER_S
from tangleway.buying import (
    KEY_DIGITS,
    SOLD_BY,
    CardBuyer,
    EmptyCardError,
    Ending,
    OfferRefusedError,
    OverLimitError,
    PricedOffer,
    PurchaseOrder,
    SellerNameError,
    SellerUnavailableError,
    StayAnswer,
    StayQuery,
    follow_seller,
    query_stay,
)
from tangleway.kiosk.errors import KioskEmptyError
from tangleway.kiosk.offers.named_sums import way_out_sum
from tangleway.kiosk.offers.own_debts import owed_max, split_offer
from tangleway.kiosk.offers.questions import SharedAnswers
from tangleway.kiosk.offers.quotes import FORM_US, LEAVE_WITHIN_S, ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.negotiation import (
    DIALOGUE_SIZE,
    PLACE_LENGTH_MAX,
    UNKNOWN_STAY,
    CarDetails,
    Cause,
    Element,
    ElementKind,
    Service,
    Tariff,
    Terms,
    Usage,
    cause_of,
)
from tangleway.negotiation.messages import only_asked
from tangleway.runtime import Advert

QUOTE_S = 5.0
"""How long the kiosk caches a seller's price or refusal. Without this, visitors who reload a page
would flood the seller with requests. [real s]"""

CABLE_REPORT_S = 2.0
"""How long sales that wait at the same outlet share a site's answer about their cable. [real s]"""

NO_DETAILS = CarDetails()

QUESTIONS_MAX = 4
"""Maximum number of prices for which a seller is asked at the same time."""

# The range of the energy that a visitor's charge orders: more than a car holds, and as much as a
# large truck. Within it, the money decides, since a larger order makes a hold last longer. [Wh]
CHARGE_WH_MIN = 200_000
CHARGE_WH_MAX = 1_000_000

OFFERS_MAX = 5
"""How often a seller may name another debt of the kiosk before the visitor must look again."""

REPORTED_KEYS_MAX = 100
"""Number of unknown keys that are remembered, so that each is logged only once."""

USUAL_CLASS = "car"
"""The vehicle class whose toll a visitor sees first."""

NO_TOLL = Tariff(elements=(Element(kind=ElementKind.FLAT, price=0),))

ENTRY_S = 3_600
"""How much parking time a visitor needs money for to enter. [s]"""

WAY_OUT_S = 600
"""How much parking time a car pays in advance when it wants to leave, because reading the price and
driving to the exit take some minutes. [s]"""

CABLE_SLACK_S = 2
"""How much younger a cable may seem to a site, which counts whole seconds. [s]"""

CABLE_AGE_MAX_S = 2**31
"""An age that no cable reaches. [s]"""


class PromiseStatus(Enum):
    """A car park's answer about the promise to pay for a stay."""

    LEAVING = auto()
    """The promise can still open the exit, so it cannot be paid yet."""
    DUE = auto()
    """The car has left, and the promise must be paid."""
    IN_DOUBT = auto()
    """The promise must be paid, but the car may still be inside."""
    ENDED = auto()
    """No promise is open: it was never accepted, is paid, or is a part of the car's debt again."""
    UNKNOWN = auto()
    """The car park refuses to answer."""


STATUS_BY_ENDING = {
    Ending.PAYS_LATER: PromiseStatus.LEAVING,
    Ending.EXIT_IS_FREE: PromiseStatus.ENDED,
}
"""The statuses that a car park reports without an offer."""

_STATUS_BY_ANSWER = {
    StayAnswer.LEAVES_ON_PROMISE: PromiseStatus.LEAVING,
    StayAnswer.PAYMENT_DUE: PromiseStatus.DUE,
    StayAnswer.PAYMENT_DUE_MAY_BE_INSIDE: PromiseStatus.IN_DOUBT,
    StayAnswer.NOTHING_DUE: PromiseStatus.ENDED,
}


class CableReport(NamedTuple):
    """What a site says about the cable of a sale."""

    plug_in: int = 0
    """The cable's plug-in; 0 if the site names none."""
    why_gone: Cause | None = None
    """`NO_CABLE` or `OTHER_CAR_CAME`; None if the cable is in, may come back, or is unknown."""


class SellerOffers:
    """Asks the sellers of a kiosk for prices and offers.

    Args:
        buyer: The kiosk's account.
        sellers: The names of the sellers, each perhaps with the first digits of its key.
        up_to: The highest price of a charge. [base units]
    """

    def __init__(self, buyer: CardBuyer, *, sellers: tuple[str, ...], up_to: int) -> None:
        self._buyer = buyer
        self._clock = buyer.runtime.clock
        self._up_to = up_to
        self._sellers: dict[str, str] = {}  # by name: "name@digits" once the key is known
        self._advertised_keys: dict[str, bytes] = {}  # by name
        self._reported_keys: deque[bytes] = deque(maxlen=REPORTED_KEYS_MAX)
        self._adverts = SharedAnswers[str, Advert](
            self._clock, kept_s=QUOTE_S, at_once=len(sellers)
        )
        self._prices: dict[str, SharedAnswers[tuple[str, int, str, str], ShownPrice]] = {}
        self._cable_reports = SharedAnswers[tuple[str, CarDetails, bool], CableReport](
            self._clock, kept_s=CABLE_REPORT_S, at_once=QUESTIONS_MAX * len(sellers)
        )
        for seller in sellers:
            self.add(seller)
        self.sellers = tuple(self._sellers)
        """The names of the sellers at which visitors can buy, without digits of their keys."""

    async def aclose(self) -> None:
        """Cancel the open requests."""
        await self._adverts.aclose()
        await self._cable_reports.aclose()
        for prices in self._prices.values():
            await prices.aclose()

    def add(self, seller: str) -> None:
        """Make a seller known, so that it can be asked.

        This does not add it to `sellers`: visitors cannot buy there, but earlier visits can end.
        """
        name = seller.partition("@")[0]
        if name not in self._sellers:
            self._sellers[name] = seller
            self._prices[name] = SharedAnswers(self._clock, kept_s=QUOTE_S, at_once=QUESTIONS_MAX)

    def knows(self, seller: str) -> bool:
        """Return whether a seller can be asked."""
        return seller in self._sellers

    async def quote(
        self,
        seller: str,
        place: str,
        *,
        time_s: int = 0,
        stay: str = "",
        client: str = "",
        has_cable: bool = False,
        group: str = "",
    ) -> ShownPrice:
        """See `Kiosk.quote`."""
        advert = None if stay else await self.advert(seller)
        service = Service.PARK if advert is None else _service_in(advert)
        if service is Service.CHARGE and not place:
            raise OfferRefusedError(Reason.NO_OUTLET)
        if advert is not None and service is Service.TOLL:
            return await self._quote_toll(advert, place, client=client, group=group)
        is_invented = bool(place) and advert is not None and advert.has_place(place) is False
        if is_invented or len(place) > PLACE_LENGTH_MAX:
            raise OfferRefusedError(Reason.NO_SUCH_PLACE)

        time_s = time_s if service is Service.PARK else 0
        prices = self._prices[seller]

        async def ask() -> ShownPrice:
            return await prices.get(
                (place, time_s, stay, group),
                lambda: self._request_price(
                    seller, place, service=service, time_s=time_s, stay=stay, group=group
                ),
                client=client,
            )

        shown = await ask()
        if has_cable and shown.plugged_us is None:  # The price is from before it was plugged in.
            await self._clock.sleep(QUOTE_S)
            shown = await ask()
        return shown

    async def quote_sold_outlet(
        self, seller: str, place: str, *, client: str = "", group: str = ""
    ) -> ShownPrice:
        """Return the price for a second driver, at an outlet that is in use or out of order.

        Raises:
            OfferRefusedError: The outlet is closed, or the site gives this kiosk no such price.
            UnavailableError: The site or the ledger is offline.
        """
        return await self._prices[seller].get(
            (place, 0, "sold outlet", group),
            lambda: self._request_price(
                seller,
                place,
                service=Service.CHARGE,
                time_s=0,
                stay="",
                group=group,
                car=CarDetails(only_looks=True),
            ),
            client=client,
        )

    async def _quote_toll(
        self, advert: Advert, vehicle_class: str, *, client: str, group: str
    ) -> ShownPrice:
        """Return the toll of a vehicle class. This needs no ledger, and opens no barrier."""
        tolls = _advertised_tolls(advert)
        classes = tuple(tolls)
        vehicle_class = vehicle_class or _first_class(tolls)
        if vehicle_class not in classes:
            raise OfferRefusedError(Reason.NO_SUCH_PLACE)

        async def ask() -> ShownPrice:
            tariff, at_most = await self._ask_toll(
                advert.agent, vehicle_class, group=group, only_looks=True
            )
            is_gantry = "gantry" in advert.details
            return ShownPrice(
                seller=advert.agent,
                place=vehicle_class,
                tariff=tariff,
                at_most=at_most,
                shown_us=self._clock.now_us(),
                service=Service.TOLL,
                group=group,
                toll_classes=classes,
                is_gantry=is_gantry,
                asks_plate=is_gantry and at_most > 0 and advert.details.get("reads_plates") is True,
                has_camera=at_most > 0 and bool(advert.details.get("camera_decides")),
            )

        key = (vehicle_class, 0, "", group)
        return await self._prices[advert.agent].get(key, ask, client=client)

    async def toll_classes(self, seller: str) -> tuple[str, ...]:
        """See `Kiosk.toll_classes`."""
        return tuple(_advertised_tolls(await self.advert(seller)))

    async def cross_for_free(self, quote: ShownPrice, number: str, *, client: str) -> None:
        """See `Kiosk.cross_for_free`."""

        async def ask() -> ShownPrice:
            _, toll = await self._ask_toll(
                quote.seller, quote.place, group=quote.group, only_looks=False
            )
            if toll:
                self._prices[quote.seller].forget((quote.place, 0, "", quote.group))
                raise OfferRefusedError(Reason.PRICE_CHANGED)
            return quote

        await self._prices[quote.seller].get((quote.place, 0, number, ""), ask, client=client)

    async def _ask_toll(
        self, seller: str, vehicle_class: str, *, group: str, only_looks: bool
    ) -> tuple[Tariff, int]:
        """Return a gate's tariff for a class, and the amount to pay. [base units]"""
        order = self.order(seller, "", time_s=0, at_most=SUPPLY_MAX, group=group)
        car = CarDetails(only_looks=True) if only_looks else None
        order = msgspec.structs.replace(order, vehicle_class=vehicle_class, car=car)
        try:
            offer = await self._buyer.price(order)
        except OfferRefusedError as error:
            if error.why is Ending.ENTRY_OPENS:
                return NO_TOLL, 0
            raise
        await self._buyer.decline(offer, only_asked("a visitor reads first"))
        return offer.terms.tariff, offer.terms.limits.amount_max

    async def cable_report(
        self, quote: ShownPrice, car: CarDetails, *, by_us: int, is_rest: bool
    ) -> CableReport:
        """Ask a site about a sale's cable, even if it sells nothing now.

        Args:
            car: The plug-in that the sale is bound to, or how long it has waited for one.
            by_us: Without a plug-in: when the cable must have come. [µs since the Unix epoch]
            is_rest: Whether the kiosk has bought energy for that cable.
        """
        if not car.plug_in:
            age_s = max(0, (self._clock.now_us() - by_us) // US_PER_S - CABLE_SLACK_S)
            car = msgspec.structs.replace(car, plugged_s=(age_s, CABLE_AGE_MAX_S))
        order = self.order(quote.seller, quote.place, time_s=0, at_most=None)
        order = msgspec.structs.replace(
            order, car=car, is_rest=is_rest, priced_at_us=quote.shown_us
        )
        try:
            return await self._cable_reports.get(
                (quote.outlet, car, is_rest), lambda: self._ask_about_cable(order)
            )
        except TanglewayError:
            return CableReport()

    async def _ask_about_cable(self, order: PurchaseOrder) -> CableReport:
        try:
            offer = await self._buyer.price(order)
        except OfferRefusedError as error:
            if error.cause in {Cause.NO_CABLE, Cause.OTHER_CAR_CAME}:
                return CableReport(why_gone=error.cause)
            return CableReport(plug_in=error.plug_in)
        await self._buyer.decline(offer, only_asked("the kiosk has only asked"))
        return CableReport(plug_in=offer.deal.memory.plug_in)

    async def exit_price(self, seller: str, stay: str) -> ShownPrice:
        """Return what a car inside a car park has to pay to leave; see `quote`."""
        return await self.quote(seller, "", time_s=WAY_OUT_S, stay=stay)

    async def promise_status(self, way_out: ShownPrice) -> PromiseStatus:
        """Ask a car park about the promise for a stay. This needs no ledger, and is never cached.

        Raises:
            UnavailableError: The car park is offline.
        """
        answer = await self.query(way_out.seller, StayQuery.PROMISE_STATUS, stay=way_out.stay)
        return _STATUS_BY_ANSWER.get(answer, PromiseStatus.UNKNOWN)

    async def query(
        self,
        seller: str,
        query: StayQuery,
        *,
        stay: str = UNKNOWN_STAY.hex(),
        buyer: CardBuyer | None = None,
    ) -> StayAnswer:
        """Send a query to a car park; see `query_stay`. The answer is not cached.

        Args:
            buyer: The account that asks; None for the kiosk's own.
        """
        return await query_stay(
            buyer or self._buyer, self._sellers[seller], query, stay=bytes.fromhex(stay)
        )

    async def sells_lost_tickets(self, seller: str) -> bool:
        """See `Kiosk.sells_lost_tickets`."""
        with suppress(TanglewayError):
            return (await self.advert(seller)).details.get("lost_tickets") is True
        return False

    async def lost_ticket(self, seller: str, *, client: str) -> ShownPrice:
        """See `Kiosk.lost_ticket`. Visitors share the answer, but each ticket has its own id."""
        advert = await self.advert(seller)
        if not await self.sells_lost_tickets(seller):
            raise OfferRefusedError(Reason.REFUSED)

        shown = await self._prices[seller].get(
            ("", WAY_OUT_S, "lost ticket", ""),
            lambda: self._request_price(
                seller,
                "",
                service=Service.PARK,
                time_s=WAY_OUT_S,
                stay=secrets.token_hex(DIALOGUE_SIZE),
                group="",
                has_no_ticket=True,
            ),
            client=client,
        )
        if (due := shown.tariff.cost(Usage())) == advert.details.get("lost_ticket_price"):
            shown = msgspec.structs.replace(shown, at_most=due, is_fixed_price=True)
        return msgspec.structs.replace(shown, stay=secrets.token_hex(DIALOGUE_SIZE))

    def forget_exit_price(self, seller: str, stay: str) -> None:
        """Ask the car park again for the next `exit_price`."""
        self._prices[seller].forget(("", WAY_OUT_S, stay, ""))

    async def _request_price(
        self,
        seller: str,
        place: str,
        *,
        service: Service,
        time_s: int,
        stay: str,
        group: str,
        has_no_ticket: bool = False,
        car: CarDetails | None = None,
    ) -> ShownPrice:
        """Ask a seller for its price."""
        now_us = self._clock.now_us()
        is_charge = service is Service.CHARGE
        at_most = self._up_to if is_charge else None
        order = self.order(seller, place, time_s=time_s, at_most=at_most, group=group)
        order = msgspec.structs.replace(order, has_no_ticket=has_no_ticket, car=car)
        if stay:  # Perhaps the car can leave for nothing.
            offer = await self._buyer.price(order, stay=bytes.fromhex(stay))
        else:
            order = order if is_charge or time_s else _open_ended(order)
            offer = await self.request_offer(self._buyer, order)
        await self._buyer.decline(offer, only_asked("a visitor reads first"))

        details = {} if offer.advert is None else offer.advert.details
        if is_charge or stay:
            place = "" if offer.terms.is_paid_later else offer.terms.bay
        terms, _ = await split_offer(self._buyer.runtime, seller, offer)
        button_sum = 0
        if stay:
            for_debt = details.get("exit_for_debt") is True
            button_sum = way_out_sum(terms.tariff, speed=self._clock.speed, exit_for_debt=for_debt)
        leave_within_s = details.get("leave_within_s")
        return ShownPrice(
            seller=seller,
            place=place,
            tariff=terms.tariff,
            at_most=self._up_to
            if is_charge
            else _stay_cost_max(offer.terms, is_way_out=bool(stay)),
            power_w=offer.terms.limits.power_w_max,
            plugged_us=offer.plugged_us,
            must_wait=offer.deal.memory.must_wait,
            shown_us=now_us,
            service=service,
            time_s=time_s,
            stay=stay,
            may_have_left_us=offer.may_have_left_us,
            is_whole_tariff=details.get("whole_tariff") is True,
            opens_at_once=details.get("exit_sensor") is False,
            is_paid_later=offer.terms.is_paid_later,
            has_no_ticket=has_no_ticket,
            group=group,
            accepts_ready_by=details.get("ready_by") is not False,
            waits_for_sun=details.get("waits_for_sun") is True,
            may_be_short=details.get("may_be_short") is True,
            time_zone=str(details.get("time_zone", "")),
            button_sum=button_sum,
            leave_within_s=leave_within_s if _is_usual_wait(leave_within_s) else LEAVE_WITHIN_S,
        )

    async def service_of(self, seller: str) -> Service:
        """See `Kiosk.service_of`."""
        return _service_in(await self.advert(seller))

    async def price_groups(self) -> set[str] | None:
        """See `Kiosk.price_groups`."""
        groups: set[str] = set()
        try:
            async with self._clock.timeout(QUOTE_S):
                adverts = [await self.advert(seller) for seller in self.sellers]
        except (TimeoutError, TanglewayError):
            return None
        for advert in adverts:
            if isinstance(names := advert.details.get("groups"), list):
                groups.update(map(str, names))
        return groups

    async def advert(self, seller: str) -> Advert:
        """Return a seller's advert. From then on, only this key is accepted under its name."""

        async def find() -> Advert:
            try:
                advert = await self._buyer.find(self._sellers[seller])
            except SellerNameError as error:  # Its text is for the owner, not for visitors.
                self._report_other_keys(seller)
                raise SellerUnavailableError(
                    f"{seller} is not online with its known key"
                ) from error
            self._advertised_keys[seller] = advert.public_key
            self._sellers[seller] = f"{seller}@{advert.public_key.hex()[:KEY_DIGITS]}"
            return advert

        return await self._adverts.get(seller, find)

    async def follow_keys(self) -> None:
        """Accept the successors of the sellers' keys instead of these keys.

        Raises:
            UnavailableError: The ledger is offline.
        """
        for name, known in list(self._sellers.items()):
            seen = self._advertised_keys.get(name)
            current = await follow_seller(self._buyer.runtime, known, seen=seen)
            if current != known:
                self._sellers[name] = current
                self._adverts.forget(name)
                if seen is not None:  # The old key's advert may remain: never recommend that key.
                    self._reported_keys.append(seen)
                self._buyer.runtime.log.warning("a seller has changed its key", seller=current)
            if "@" in current:
                self._report_other_keys(name)

    def _report_other_keys(self, seller: str) -> None:
        """Log once that a seller is online with a key that the kiosk does not accept."""
        digits = self._sellers[seller].partition("@")[2].lower()
        for advert in self._buyer.runtime.discovery.adverts.values():
            key = advert.public_key
            is_other = advert.agent == seller and not (digits and key.hex().startswith(digits))
            if is_other and advert.role in SOLD_BY and key not in self._reported_keys:
                self._reported_keys.append(key)
                self._buyer.runtime.log.warning(
                    "a seller is online with an unknown key, so visitors cannot buy there: if the"
                    " key is yours, write this name into the setting sellers",
                    seller=f"{seller}@{key.hex()[:KEY_DIGITS]}",
                )
                return

    async def affordable_offer(
        self,
        buyer: CardBuyer,
        quote: ShownPrice,
        reserved: int,
        *,
        is_rest: bool = False,
        cable: CarDetails = NO_DETAILS,
        card: str = "",
    ) -> PricedOffer:
        """Return a seller's offer whose price for the visitor is at most the reserved amount.

        The offer may also contain a debt of the kiosk (`own_debts.py`), which the kiosk pays.

        Args:
            is_rest: Whether it continues a charge, whose start fee is then not due again.
            cable: What describes the cable of a charge; see `cable_report`.
            card: For a new stay: see `CarDetails.card`.
        """
        time_s = 0 if quote.stay else quote.time_s
        expected_debt = await owed_max(self._buyer.runtime, quote.seller)
        for _ in range(OFFERS_MAX):
            at_most = reserved + expected_debt
            order = self.order(
                quote.seller, quote.place, time_s=time_s, at_most=at_most, group=quote.group
            )
            order = msgspec.structs.replace(
                order, is_rest=is_rest, has_no_ticket=quote.has_no_ticket
            )
            if card:
                order = msgspec.structs.replace(order, car=CarDetails(card=card))
            if quote.service is Service.CHARGE:
                energy_wh = _energy_to_order_wh(quote, reserved)
                car = msgspec.structs.replace(cable, expected_wh=quote.expected_wh)
                order = msgspec.structs.replace(
                    order,
                    energy_wh=energy_wh,
                    priced_at_us=quote.shown_us,
                    ready_by_us=quote.ready_by_us,
                    minimum_wh=quote.minimum_wh,
                    car=None if car == NO_DETAILS else car,
                    may_rest=True,
                )
            elif quote.service is Service.TOLL:
                order = _toll_order(order, quote)
            elif quote.is_open_ended:
                order = _open_ended(order)
            offer = await self.request_offer(buyer, order, stay=quote.stay)
            terms, debt = await split_offer(self._buyer.runtime, quote.seller, offer)
            # A larger debt than expected has taken a part of the limit that was the visitor's.
            is_cut = debt > expected_debt and offer.terms.limits.amount_max >= at_most
            if terms.limits.amount_max <= reserved and not is_cut:
                return offer
            await buyer.decline(offer, Reason.PRICE_CHANGED)  # The debt is another one: ask again.
            expected_debt = debt
        raise OfferRefusedError(Reason.PRICE_CHANGED)

    async def request_offer(
        self, buyer: CardBuyer, order: PurchaseOrder, *, stay: str = ""
    ) -> PricedOffer:
        """Return a seller's offer for an order.

        Args:
            buyer: The account that would pay.
            stay: For a car that wants to leave a car park: see `StaySale.stay`.

        Raises:
            OverLimitError: The price is above the order's limit.
            OfferRefusedError: The seller sells nothing now, or the kiosk's account cannot pay.
        """
        try:
            return await buyer.ask(order, stay=bytes.fromhex(stay))
        except EmptyCardError as error:
            raise KioskEmptyError(Reason.NO_MONEY) from error
        except OverLimitError as error:
            with suppress(UnavailableError):
                if await buyer.balance() < (order.at_most or 0):
                    raise KioskEmptyError(Reason.NO_MONEY) from error
            raise

    def order(
        self, seller: str, place: str, *, time_s: int, at_most: int | None, group: str = ""
    ) -> PurchaseOrder:
        """Return an order. It names the seller, and also the seller's key if that is known."""
        return PurchaseOrder(
            seller=self._sellers[seller],
            place=place,
            time_s=time_s or None,
            at_most=at_most,
            group=group,
        )


def _is_usual_wait(seconds: object) -> TypeGuard[int]:
    return isinstance(seconds, int) and 0 < seconds <= S_PER_DAY


def _stay_cost_max(terms: Terms, *, is_way_out: bool) -> int:
    """Return the most that a stay can cost while its form is valid. [base units]

    The limit of an offer has a margin, which would exceed a cap or the price of a band.
    """
    if not is_way_out:
        return terms.limits.amount_max
    latest = Usage(time_s=WAY_OUT_S, idle_s=FORM_US // US_PER_S)
    return min(terms.limits.amount_max, max(1, terms.tariff.cost(latest)))


def _energy_to_order_wh(quote: ShownPrice, reserved: int) -> int:
    per_kwh = quote.tariff.price(ElementKind.ENERGY)
    if quote.group or not per_kwh:  # A group may pay less than the price that was shown.
        return CHARGE_WH_MAX
    return min(max(reserved * 1_000 // per_kwh, CHARGE_WH_MIN), CHARGE_WH_MAX)


def _advertised_tolls(advert: Advert) -> dict[str, object]:
    listed = advert.details.get("classes")
    if isinstance(listed, dict) and listed:
        return {str(name): toll for name, toll in listed.items()}
    return {USUAL_CLASS: None}


def _first_class(tolls: dict[str, object]) -> str:
    """Return the class that a visitor sees first: no free one, which is the exception."""
    names = [name for name, toll in tolls.items() if toll != 0] or list(tolls)
    return USUAL_CLASS if USUAL_CLASS in names else names[0]


def _toll_order(order: PurchaseOrder, quote: ShownPrice) -> PurchaseOrder:
    car = None
    if quote.plate_hash and quote.has_camera:
        car = CarDetails(barrier_hash=quote.plate_hash)
    elif quote.plate_hash:
        car = CarDetails(plate_hash=quote.plate_hash, plate_typed_us=quote.shown_us)
    return msgspec.structs.replace(order, place="", vehicle_class=quote.place, car=car)


def _open_ended(order: PurchaseOrder) -> PurchaseOrder:
    return msgspec.structs.replace(order, time_s=ENTRY_S, is_open_ended=True)


def is_sellers_refusal(error: TanglewayError) -> bool:
    """Return whether an error is the seller's refusal, not an outage or an empty kiosk account."""
    return isinstance(error, OfferRefusedError) and not isinstance(error, KioskEmptyError)


def is_exit_free(error: object) -> bool:
    """Return whether a car park has made no offer because nothing is due: its exit opens."""
    return isinstance(error, OfferRefusedError) and error.why is Ending.EXIT_IS_FREE


def is_marked_gone(error: TanglewayError) -> bool:
    """Return whether nothing is due only because the car park's staff have marked a car as gone."""
    return is_exit_free(error) and cause_of(error) is Cause.LET_OUT


def _service_in(advert: Advert) -> Service:
    """Return what a seller sells; see `Kiosk.service_of`."""
    service = SOLD_BY[advert.role]
    if not service.on_hold and service is not Service.TOLL:
        raise OfferRefusedError(Reason.NO_TOLLS)
    return service
