"""A town in memory that counts in euros: two outlets, a car park, a toll gate, and their kiosk."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import msgspec
from aiohttp import web

from charger_agent import OutletSettings
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.policy import Pricing
from ledger_core import TOKEN, Currency, remembered_signatures
from parking_agent import ParkingPricing, TollPricing
from scenarios.simulation.clock import SimulatedClock
from tangleway.buying import CardBuyer
from tangleway.kiosk import KioskSettings
from tangleway.kiosk.bank.setup import bank_books, bank_payments, bank_sales
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.desk import Desk, DeskAnswer, DeskRequest
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.rfid.presented_ids import PresentedId
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.web.pages import Pages
from tangleway.negotiation import DialogueState, HourPrice, Tariff
from tangleway.runtime import Refunds
from tests.support.kiosk.memory_browser import HOST, ORIGIN, Browser
from tests.support.kiosk.stripe_checkout import Checkout, checkout
from tests.support.kiosk.town_kiosk import KilledError
from tests.support.patience import beside
from tests.support.town import memory_ledger, shops
from tests.support.town.shopper import shopper
from tests.support.town.shops import Settings, Shop, car_park, charger, gate, open_shop, tariff
from tests.support.town.town import Town

EURO = Currency("EUR")
CENT = EURO.step
SECRET = b"s" * 32
FUNDS = 10_000 * TOKEN

SERVICES = {"mill": "charge", "square": "park", "gate": "toll"}

OUTLETS = ("left", "right")

TOLLS = {"car": 250, "heavy": 700}
"""[cents]"""


class VisitedTown:
    """The sellers and the kiosk, with what staff and drivers do there apart from tapping."""

    kiosk: Kiosk
    cards: PrepaidCards
    ids: LinkedIds
    stripe: Checkout | None = None
    watches_outlets = False
    """Whether the site follows its cables and starts waiting cars by itself, as an agent does."""

    def __init__(
        self, town: Town, folder: Path, sellers: dict[str, Settings], details: dict[str, dict]
    ) -> None:
        self.town, self.clock = town, town.clock
        self.shops: dict[str, Shop] = {}
        self._folder, self._sellers, self._details = folder, sellers, details
        self._plugged: set[str] = set()
        self._running, self._selling = AsyncExitStack(), AsyncExitStack()

    def server(self) -> web.Server:
        """Return the kiosk's web server, which then finds the proofs of all sales."""
        for name, proof in self.town.receipts["kiosk"].kept.items():
            if not (file := self._folder / name).exists():
                file.write_bytes(proof)
        return self._runner.server

    def phone(self, language: str = "en") -> Browser:
        return Browser(self.server, language=language)

    async def phone_with(self, code: str) -> Browser:
        """Return a phone that remembers a card."""
        phone = self.phone()
        await phone.open(f"/card/{code}")
        await phone.tap("Use it on this phone", remember="on")
        return phone

    async def card(self, cents: int) -> str:
        """Return the code of a new card."""
        return await self.cards.issue(cents * CENT)

    async def cents_on(self, code: str) -> int:
        return await self.cards.balance(await self.cards.find(code)) // CENT

    async def staff(self, request: DeskRequest) -> DeskAnswer:
        answer = await self._desk.answer(msgspec.json.encode(request), 0)
        return msgspec.json.decode(answer, type=DeskAnswer)

    async def plug(self, outlet: str = "left", *, is_in: bool = True) -> None:
        site = self.shops["mill"].backend
        driver = site.drivers[outlet]
        self._plugged = self._plugged | {outlet} if is_in else self._plugged - {outlet}
        driver.plug_in(11_000) if is_in else driver.unplug()
        await site._handle_status(outlet, await driver.status())

    async def hold_up(self, badge: str, outlet: str = "left") -> DeskAnswer:
        """Show a badge at an outlet that has a reader of its own."""
        age_s = self.shops["mill"].backend._places.present_s(outlet)
        cables = {} if age_s is None else {outlet: age_s}
        return await self.staff(
            PresentedId(
                token=badge,
                seller="mill",
                outlets=tuple(cables),
                station=(outlet,),
                plugged_before_s=cables,
            )
        )

    async def refund(self, seller: str, cents: int) -> None:
        """Refund a part of a seller's latest paid sale that has no refund yet, as its staff do."""
        entries = [each for each in await self.town.entries(seller) if each.paid]
        states = [(DialogueState.decode(each.snapshot), each) for each in entries]
        if paid := [each for state, each in states if state.ended and not state.credited]:
            entry = max(paid, key=lambda each: each.changed_at_us)
            given = Refunds(self.shops[seller].runtime)
            await given.give_back(entry, min(entry.paid, cents * CENT), within_s=30)
            await given.close()

    async def until(self, phone: Browser, text: str, *, within_s: int = 120) -> str:
        """Reload a phone's page until it shows a text."""
        for _ in range(within_s):
            if text in await phone.open(phone.page.address):
                return phone.text
            await self.clock.sleep(1)
        raise AssertionError(f"no {text!r}: {phone.text}")

    async def restart(self, *, off_s: float = 0, with_sellers: bool = False) -> None:
        """Kill the kiosk, or the whole site, and start it again. Cables stay plugged in."""
        await (self.kill() if with_sellers else self._running.aclose())
        await self.clock.sleep(off_s)
        for name, settings in self._sellers.items() if with_sellers else ():
            shop = await self._selling.enter_async_context(open_shop(self.town, settings))
            self.shops[name] = shop
            if name == "mill" and self.watches_outlets:
                await self._selling.enter_async_context(beside(shop.backend.watch()))
            await shop.runtime.discovery.advertise(
                endpoint=shop.desk.endpoint,
                services=(SERVICES[name],),
                position_m=settings.position_m,
                details=self._details[name],
            )
        for outlet in sorted(self._plugged) if with_sellers else ():
            await self.plug(outlet)
        await self._running.enter_async_context(self._kiosk())

    async def kill(self) -> None:
        await self._running.aclose()
        await self._selling.aclose()

    @asynccontextmanager
    async def _kiosk(self) -> AsyncIterator[None]:
        sellers = tuple(self.shops)
        data = self._folder.parent
        stripe = self.stripe.settings(data) | {"data": str(data)} if self.stripe else {}
        settings = KioskSettings(
            card="", sellers=sellers, address=ORIGIN, up_to=80 * TOKEN, **stripe
        )
        assert settings.host == HOST
        with suppress(KilledError):
            async with shopper(self.town, "kiosk") as at:
                runtime = replace(at.runtime, currency=EURO)
                self.cards = PrepaidCards(runtime.journal, secret=SECRET, clock=self.clock)
                self.ids = LinkedIds(runtime.journal, clock=self.clock, secret=SECRET)
                buyer = CardBuyer(runtime, at.desk)
                async with (
                    bank_payments(settings, runtime, self.cards) as payments,
                    Kiosk.open(
                        buyer, payments or self.cards, sellers=sellers, up_to=settings.up_to
                    ) as self.kiosk,
                    bank_sales(self.kiosk, payments, runtime, secret=SECRET) as bank,
                    bank_books(self.kiosk, payments, runtime, settings=settings),
                ):
                    self._desk = Desk(self.cards, CardReaders(self.kiosk, self.ids), self.kiosk)
                    more = {"settings": settings, "secret": SECRET, "receipts": self._folder}
                    pages = Pages(self.kiosk, self.cards, self.ids, bank=bank, **more)
                    self._runner = web.AppRunner(pages.application(), access_log=None)
                    await self._runner.setup()
                    try:
                        yield
                    finally:
                        await self._runner.cleanup()
                raise KilledError


def _town_in_loops_time(began_us: int) -> Town:
    loop = asyncio.get_running_loop()
    clock = SimulatedClock(loop, began_us=began_us, began_simulated_s=0, speed=1)
    with patch("tests.support.town.town.ManualClock", lambda **_: clock):
        return Town()


@asynccontextmanager
async def visited_town(
    folder: Path,
    *sellers: str,
    fee_cents: int = 0,
    hour_cents: int = 600,
    time_zone: str = "",
    parking: Tariff | None = None,
    has_night_price: bool = False,
    has_bank: bool = False,
    began_us: int = 0,
) -> AsyncIterator[VisitedTown]:
    """Run some of the sellers `mill`, `square` and `gate` and their kiosk, while time passes.

    Args:
        fee_cents: The start fee of a charge. A minute of charging costs about 0.37 €.
        hour_cents: The price of an hour in the car park.
        time_zone: The zone that the sellers name.
        parking: The car park's tariff, in place of `hour_cents`.
        has_night_price: Whether energy costs half from 22:00 to 06:00 UTC.
        began_us: The time at the start, if the running loop skips idle time by itself.
    """
    prices = {"energy": 2 * TOKEN} | ({"flat": fee_cents * CENT} if fee_cents else {})
    hour = parking or tariff(time=hour_cents * CENT, parking_time=hour_cents * CENT)
    tolls = {name: cents * CENT for name, cents in TOLLS.items()}
    night = {}
    if has_night_price:
        night = {
            "follows_clock": True,
            "hours": (HourPrice(from_hour=22, until_hour=6, percent=50),),
        }
    settings = {
        "mill": charger(
            outlets=tuple(OutletSettings(name=each) for each in OUTLETS),
            pricing=Pricing(tariff=tariff(**prices), load_percent=0, **night),
        ),
        "square": car_park(bays=4, pricing=ParkingPricing(tariff=hour, occupancy_percent=0)),
        "gate": gate(pricing=TollPricing(classes=tolls)),
    }
    zone = {"time_zone": time_zone} if time_zone else {}
    details = {
        "mill": {"places": list(OUTLETS)} | zone,
        "square": {"exit_for_debt": True},
        "gate": {"classes": tolls},
    }

    if has_bank:  # The bank's books look for the receipts in the kiosk's data.
        (folder := folder / "receipts").mkdir()
    with patch.object(memory_ledger, "SUPPLY", FUNDS):
        town = _town_in_loops_time(began_us) if began_us else Town(speed=1.0)
    await town.grant("kiosk", FUNDS)
    async with AsyncExitStack() as stack:
        stack.enter_context(remembered_signatures())
        stack.enter_context(patch.object(SimulatedCharger, "capabilities", frozenset()))
        stack.enter_context(patch.object(shops, "seller_of", shops.seller_with_journal))
        if not began_us:
            await stack.enter_async_context(town.playing(10**7, step_s=0.5))
        visited = VisitedTown(town, folder, {name: settings[name] for name in sellers}, details)
        visited.watches_outlets = bool(began_us)
        if has_bank:
            stripe = checkout(lambda: town.clock.now_us() / 1e6)
            visited.stripe = await stack.enter_async_context(stripe)
        stack.push_async_callback(visited.kill)
        await visited.restart(with_sellers=True)
        yield visited
