"""`Vehicle`: a real car for programs, such as an autonomy stack or a fleet's server."""

import asyncio
import datetime as dt
import math
import os
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

import msgspec

from ledger_core import TOKEN, InputError, RefusedError, UnavailableError
from tangleway.basics.quiet_log import log_quietly
from tangleway.basics.time_of_day import next_time_us
from tangleway.buying import SOLD_BY, OfferRefusedError, PurchaseOrder, read_card
from tangleway.negotiation import SERVICES, CarDetails, ElementKind, Service
from tangleway.negotiation.messages import only_asked
from tangleway.runtime import Advert
from tangleway.scripting.bought import Bought, bought_in
from tangleway.scripting.calling import refuse_windows
from tangleway.scripting.checkout import (
    FREE_CROSSING,
    ProgramPurchase,
    Watch,
    folder_of,
    positive_quantity,
    with_current_seller,
)
from tangleway.settings import from_table, read_table
from vehicle_agent.drivers import CarValue
from vehicle_agent.real import (
    CarBuyer,
    CarSettings,
    OwnerReport,
    RealCar,
    files_for_car,
    list_entry,
)

SITES_ASKED_MAX = 16

OFFER_TIMEOUT_S = 5.0

PAYMENT_TIMEOUT_S = 2.0
"""How long a car at an open gate waits for the ledger, which may be offline. [real s]"""

GATE_TIMEOUT_S = 75.0
"""How long a call waits at a shut gate for the result of its payment, which goes on. [real s]"""

PAID_LATER = "the gantry or the node is offline, so the car pays later"

File = str | os.PathLike[str]


@dataclass(frozen=True, kw_only=True)
class SiteOffer:
    """What a charge would cost at one site."""

    seller: str
    """The site's name."""
    entry: str
    """The site as `name@key`, for `charge` and for the list of sellers."""
    cost: float
    kwh_price: float
    power_w: int
    distance_m: float | None
    """In a straight line; None if the position of car or site is unknown."""
    is_listed: bool


class Vehicle:
    """A real car that pays for tolls, parking, energy and items; see `open`.

    Its calls raise an `InputError` for a wrong argument, a `RefusedError` if nothing was bought,
    and an `UnavailableError` if the seller or the node is offline. After a crash, the same call
    continues its purchase.
    """

    def __init__(self, car: RealCar) -> None:
        self._car = car
        self._buyer = car.buyer
        self._runtime = car.buyer.runtime
        self._buying = asyncio.Lock()

    @classmethod
    @asynccontextmanager
    async def open(
        cls,
        file: File | None = None,
        *,
        tell: Callable[[str], object] | None = None,
        **settings: object,
    ) -> AsyncIterator[Self]:
        """Return a car for an `async with` block.

        Args:
            file: The car's `car.toml`.
            tell: Is called with a line for people about each purchase, made or not.
            settings: Keys of that file, such as `card`, `plate` and `sellers`. They override it.
        """
        refuse_windows("Vehicle")
        log_quietly()
        own = _read_settings(file, settings)
        card = read_card(own.card)
        with files_for_car():
            async with CarBuyer.open(card, folder=folder_of(card), starts_offline=True) as buyer:
                car = RealCar(own, buyer, report=tell or buyer.runtime.log.info)
                report = OwnerReport(car, title=Path(file or own.card).stem)
                async with car.running(), report.running():
                    yield cls(car)

    def report(
        self,
        *,
        latitude: float | None = None,
        longitude: float | None = None,
        speed_kmh: float | None = None,
        heading: float | None = None,
        plugged: bool | None = None,
        charging: bool | None = None,
        charge_percent: float | None = None,
    ) -> None:
        """Tell the car its signals; it then buys by itself from its listed sellers.

        Call this in the car's event loop. Leave out what is unknown; NaN counts as unknown.

        Args:
            heading: The direction of travel: 0 is north, and 90 is east. [degrees]
            charging: Whether the battery charges. With this, the car notices a stranger's cable.
        """
        north = _number("latitude", latitude, 90)
        east = _number("longitude", longitude, 180)
        speed_kmh = _number("speed_kmh", speed_kmh)
        heading = _number("heading", heading)
        values = {
            CarValue.CHARGE: _number("charge_percent", charge_percent, 100),
            CarValue.CHARGING: _number("charging", charging),
            CarValue.PLUGGED: _number("plugged", plugged),
        }
        if (latitude is None) != (longitude is None):
            raise InputError("a position needs both latitude and longitude")

        for kind, value in values.items():
            if value is not None:
                self._car.signals.report_value(kind, value)
        location = None if north is None or east is None else (north, east)
        if (location, speed_kmh, heading) != (None, None, None):
            self._car.signals.report_motion(location, speed_kmh=speed_kmh, heading=heading)

    async def toll(self, seller: str, *, at_most: str | float | None = None) -> Bought:
        """Pay a toll, and return when the gate has opened, or the gantry is paid.

        A toll of the last five minutes whose result no call has returned counts as paid. If a
        gantry or the node is offline, `paid` is 0, and the car pays later by itself.
        """
        limit = self._amount(at_most)
        with self._reporting_failure(seller):
            advert = await self._advert_of(seller, Service.TOLL)
            pay = self._pay_gantry if advert.is_gantry else self._pay_gate
            return await pay(advert, limit)

    async def _pay_gate(self, advert: Advert, limit: int | None) -> Bought:
        gate = self._car.places.gate(list_entry(advert))

        async def ask(car: CarDetails) -> bool:
            with suppress(TimeoutError):
                async with self._runtime.clock.timeout(GATE_TIMEOUT_S):
                    return await self._car.places.complete(gate.pay(car, at_most=limit))
            raise UnavailableError("the node has not confirmed the toll: wait, or call the staff")

        has_paid = await self._car.new_turn().take(ask)
        if gate.latest is None or not (has_paid or gate.has_just_paid):
            return _toll_without_payment(advert.agent, FREE_CROSSING)
        await self._buyer.await_payment(gate.latest, within_s=PAYMENT_TIMEOUT_S)
        bought = await bought_in(gate.latest, self._runtime)
        await gate.close_visit()
        return bought if has_paid else replace(bought, paid=0.0, reason="the gate opens again")

    async def _pay_gantry(self, advert: Advert, limit: int | None) -> Bought:
        crossing = await self._car.crossings.add_called(advert, at_most=limit)
        is_paid = crossing.saved.is_paid
        if is_paid and crossing.visit.cost:
            bought = await bought_in(crossing.visit, self._runtime)
        else:
            bought = _toll_without_payment(advert.agent, FREE_CROSSING if is_paid else PAID_LATER)
        await self._car.crossings.close_call(crossing, is_paid=is_paid)
        return bought

    async def park(self, seller: str) -> Bought:
        """Begin an open-ended parking session, and return when the entry opens."""
        places = self._car.places
        with self._reporting_failure(seller):
            park = places.car_park(await self._find(seller, Service.PARK))
            has_stay = bool(park.visit.entry)  # The car is inside, or has missed its opening.
            turn = self._car.new_turn(has_stay=has_stay)
            try:
                await turn.take(lambda car: places.complete(park.enter(car)))
            except RefusedError as error:
                if not has_stay:
                    raise
                return replace(await bought_in(park.visit, self._runtime), reason=str(error))
        return await bought_in(park.visit, self._runtime)

    async def leave(self, seller: str) -> Bought | None:
        """Pay for parking, whatever the limits are. The exit opens when the car is there.

        Returns:
            The whole stay; None if only the exit was opened again, for a stay that is forgotten.
        """
        places = self._car.places
        with self._reporting_failure(seller):
            park = places.car_park(await self._find(seller, Service.PARK))
            await self._car.new_turn().take(lambda _: places.complete(park.leave(CarDetails())))
        return await bought_in(park.visit, self._runtime) if park.visit.agreements else None

    async def charge(
        self,
        seller: str,
        *,
        energy: str | None = None,
        outlet: str = "",
        at_most: str | float | None = None,
        ready_by: str | dt.time | dt.datetime | None = None,
    ) -> Bought:
        """Charge, and return when that has ended. Cancelling ends the charge, and pays for it.

        Args:
            energy: Such as "10 kWh"; None until the car is full.
            outlet: Where the car is plugged in; empty to find its cable by the time.
            ready_by: Such as "07:00", to wait for low prices; None to charge at once.
        """
        energy_wh = positive_quantity(energy, "wh", option="energy")
        limit = self._amount(at_most)
        ready_by_us = self._time_us(ready_by)
        with self._reporting_failure(seller):
            site = await self._find(seller, Service.CHARGE)
            visit = await self._car.charging.order(
                PurchaseOrder(
                    seller=site,
                    place=str(outlet or ""),
                    energy_wh=energy_wh,
                    at_most=limit,
                    ready_by_us=ready_by_us,
                )
            )
        bought = await bought_in(visit, self._runtime)
        await self._car.charging.close_order()
        return _unless_empty(bought)

    async def offers(
        self,
        *,
        energy: str,
        within_m: float = 50_000,
        ready_by: str | dt.time | dt.datetime | None = None,
    ) -> list[SiteOffer]:
        """Return what a charge costs at the nearest sites that have room, the cheapest first."""
        energy_wh = positive_quantity(energy, "wh", option="energy")
        signals = self._car.signals
        sites = self._car.sites()
        near = [
            each for each in sites if not within_m < signals.distance_m(each.location) < math.inf
        ]
        order = PurchaseOrder(seller="", energy_wh=energy_wh, ready_by_us=self._time_us(ready_by))
        asking = (self._offer_of(each, order) for each in near[:SITES_ASKED_MAX])
        return sorted(filter(None, await asyncio.gather(*asking)), key=lambda each: each.cost)

    async def _offer_of(self, site: Advert, order: PurchaseOrder) -> SiteOffer | None:
        order = msgspec.structs.replace(order, seller=list_entry(site))
        try:
            async with self._runtime.clock.timeout(OFFER_TIMEOUT_S):
                offer = await self._buyer.price(order)
        except (TimeoutError, InputError, RefusedError, UnavailableError):
            return None
        await self._buyer.decline(offer, only_asked("the car only compares prices"))

        distance_m = self._car.signals.distance_m(site.location)
        return SiteOffer(
            seller=site.agent,
            entry=order.seller,
            cost=offer.expected / TOKEN,
            kwh_price=offer.planned_terms.tariff.price(ElementKind.ENERGY) / TOKEN,
            power_w=offer.terms.limits.power_w_max,
            distance_m=distance_m if math.isfinite(distance_m) else None,
            is_listed=await self._car.sellers.has(site),
        )

    async def buy(
        self,
        seller: str,
        *,
        at_most: str | float | None = None,
        energy: str | None = None,
        ready_by: str | dt.time | dt.datetime | None = None,
        time: str | None = None,
        outlet: str = "",
        bay: str = "",
        item: str = "",
        is_my_car: bool = False,
        watch: Watch | None = None,
        until: Watch | None = None,
    ) -> Bought:
        """Buy an item, for up to 20 by default; or anything else, as `tangleway.buy` does."""
        # Reports may have paid this toll already.
        if self._car.places.has_met_gate(seller) or self._car.crossings.has_met(seller):
            return await self.toll(seller, at_most=at_most)
        order = PurchaseOrder(
            seller=self._listed_as(seller),
            place=str(outlet or bay or item),
            energy_wh=positive_quantity(energy, "wh", option="energy"),
            ready_by_us=self._time_us(ready_by),
            time_s=positive_quantity(time, "s", option="time"),
            at_most=self._amount(at_most),
            vehicle_class=self._car.settings.vehicle_class,
        )
        async with self._buying:
            with self._reporting_failure(seller):
                order = await with_current_seller(self._buyer, order)
                purchase = ProgramPurchase(
                    self._buyer, order, is_my_car=is_my_car, watch=watch, until=until
                )
                visit, result = await purchase.buy_and_keep()
                if not result.dialogue:
                    return _toll_without_payment(result.seller, result.reason)
                bought = await bought_in(visit, self._runtime)
                if not result.is_inside:
                    await self._buyer.forget()
                _unless_empty(bought)
        self._car.lines.paid(visit)
        return bought

    def _listed_as(self, seller: str) -> str:
        entries = self._car.sellers.named(seller)
        return entries[0] if len(entries) == 1 else seller

    async def _find(self, seller: str, service: Service) -> str:
        """Return a seller as `name@key`, after checking what it sells."""
        for entry, park in self._car.places.car_parks.items():  # Leaving needs no advert.
            is_meant = service is Service.PARK and seller in {entry, entry.partition("@")[0]}
            if is_meant and park.is_inside:
                return entry
        return list_entry(await self._advert_of(seller, service))

    async def _advert_of(self, seller: str, service: Service) -> Advert:
        advert = await self._buyer.find(await self._car.sellers.current(self._listed_as(seller)))
        if (sold := SOLD_BY[advert.role]) is not service:
            raise InputError(
                f"{advert.agent} sells {SERVICES[sold].goods}: name a"
                f" {SERVICES[service].seller_name}"
            )
        return advert

    def _time_us(self, when: str | dt.time | dt.datetime | None) -> int:
        return 0 if when is None else next_time_us(when, after_us=self._runtime.clock.now_us())

    def _amount(self, text: str | float | None) -> int | None:
        return None if text is None else self._runtime.currency.parse(str(text)) or 1

    @contextmanager
    def _reporting_failure(self, seller: str) -> Iterator[None]:
        self._car.lines.allow_repeats()
        try:
            yield
        except (RefusedError, UnavailableError) as error:
            self._car.lines.not_bought(seller, error)
            raise


def _toll_without_payment(gate: str, reason: str) -> Bought:
    return Bought(
        service=Service.TOLL,
        seller=gate,
        place=gate,
        energy_wh=0,
        time_s=0,
        paid=0.0,
        reason=reason,
        receipt=None,
        is_inside=False,
    )


def _unless_empty(bought: Bought) -> Bought:
    has_parked = bought.service == Service.PARK and bought.time_s
    if not (bought.paid or bought.energy_wh or has_parked):
        raise OfferRefusedError(
            f"nothing was bought at {bought.seller}, and nothing is paid:"
            f" {bought.reason or 'nothing was delivered'}"
        )
    return bought


def _read_settings(file: File | None, given: dict[str, object]) -> CarSettings:
    for key in given.keys() & {"card", "sellers"}:  # They are not relative to the file.
        if isinstance(path := given[key], str | os.PathLike):
            given[key] = str(Path(path).absolute())
    table = {} if file is None else read_table(Path(file))
    if "key" in table:
        raise InputError(f"{file} is a card: write Vehicle.open(card=...)")
    try:
        table |= msgspec.json.decode(msgspec.json.encode(given))
    except TypeError as error:
        raise InputError(f"settings must be texts, numbers, lists or dicts: {error}") from error
    # In other settings, a whole number is millionths. Here it means the same as in `at_most`.
    for limits in (table, table.get("purse")):
        if isinstance(limits, dict):
            limits.update(
                {key: str(limits[key]) for key in limits if _is_whole_sum(key, limits[key])}
            )
    # A variable such as TANGLEWAY_CARD would apply to all cars of the process.
    return from_table(table, CarSettings, path=Path(file or "Vehicle.open"), environment={})


def _is_whole_sum(key: str, value: object) -> bool:
    return key.endswith("_max") and type(value) is int


def _number(name: str, value: float | None, most: float = math.inf) -> float | None:
    """Return a signal, or None if it is unknown. An error never shows the value."""
    try:
        if value is None or not math.isfinite(value):
            return None
    except TypeError as error:
        raise InputError(f"{name} cannot be a {type(value).__name__}") from error
    if abs(value) > most:
        raise InputError(f"{name} cannot be beyond {most}")
    return float(value)
