"""A town in memory with a kiosk that takes bank cards, and the phones of its visitors."""

import re
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

from aiohttp import ClientSession, CookieJar

from charger_agent.policy import Pricing
from ledger_core import TOKEN, Currency
from parking_agent import ParkingPricing
from tangleway.alerts.alert import fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.buying import CardBuyer
from tangleway.kiosk import KioskSettings
from tangleway.kiosk.bank.records import PAYMENT_NOTE
from tangleway.kiosk.bank.setup import bank_payments, bank_sales
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.sales.saved_sales import VisitorSale
from tangleway.kiosk.web.pages import Pages
from tangleway.kiosk.web.server import serve_pages
from tangleway.runtime import JournalNotes
from tests.support.kiosk.stripe_checkout import GOOD_CARD, Checkout, checkout
from tests.support.kiosk.town_kiosk import KilledError
from tests.support.patience import beside
from tests.support.processes.servers import free_port
from tests.support.town import memory_ledger
from tests.support.town.shopper import shopper
from tests.support.town.shops import Settings, Shop, car_park, charger, open_shop, tariff
from tests.support.town.town import Town

EURO = Currency("EUR")
CENT = EURO.step
SECRET = b"s" * 32
FUNDS = 200 * TOKEN

MILL = charger(pricing=Pricing(tariff=tariff(energy=5 * TOKEN), load_percent=0), slice_wh=40)
"""Its price is high, so that a charge of a minute costs more than a bank's minimum."""

SQUARE = car_park(
    pricing=ParkingPricing(
        tariff=tariff(time=12 * TOKEN, parking_time=12 * TOKEN), occupancy_percent=0
    )
)

STEP_S = 0.1


class Visitor:
    """A browser that follows the header `Refresh` to another page, as real ones do."""

    def __init__(self, street: "Street", session: ClientSession) -> None:
        self._street, self._session = street, session
        self.address = self.page = ""
        self.payment_address = ""
        """Where the kiosk has last sent the browser to pay."""

    @property
    def text(self) -> str:
        return " ".join(re.sub("<[^>]*>", "", self.page).split())

    async def load(self, path: str = "") -> str:
        """Open a page of the kiosk, or the last page again."""
        return await self._open(
            "GET", self._street.settings.address + path if path else self.address
        )

    async def visit(self, address: str) -> str:
        """Open any address."""
        return await self._open("GET", address)

    async def tap(self, button: str, **fields: str) -> str:
        """Send the form that has a button with this text."""
        forms = re.findall("<form.*?</form>", self.page, re.DOTALL)
        form = next((each for each in forms if re.search(f"<button[^>]*>{button}", each)), None)
        assert form is not None, self.text
        sent = dict(re.findall('type="hidden" name="([^"]+)" value="([^"]*)"', form))
        sent |= dict(re.findall(f'name="([^"]+)"(?: value="([^"]*)")?>{button}', form))
        action, origin = (
            re.search('<form[^>]* action="([^"]+)"', form),
            self._street.settings.origin,
        )
        address = origin + action[1] if action else self.address
        return await self._open("POST", address, data=sent | fields, headers={"Origin": origin})

    async def choose_bank(self, path: str = "/at/mill/left") -> str:
        """Scan a code, and go to the payment page."""
        await self.load(path)
        return await self.tap("Pay by card")

    async def pay(self, number: str = GOOD_CARD, **fields: str) -> str:
        """Pay on the payment page."""
        assert "Checkout" in self.text, self.text
        return await self.tap("Pay", number=number, **fields)

    async def until(self, text: str) -> str:
        """Load the page again until it shows a text."""
        for _ in range(150):
            if text in await self.load():
                return self.text
            await self._street.town.clock.sleep(2)
        raise AssertionError(self.text)

    async def _open(self, method: str, address: str, **options: object) -> str:
        async with self._session.request(method, address, **options) as answer:
            self.address, self.page = str(answer.url), await answer.text()
            assert answer.status < 500, self.text
            onward = re.fullmatch("0; url=(.+)", answer.headers.get("Refresh", ""))
        if onward is None:
            return self.text
        self.payment_address = onward[1]
        return await self._open("GET", onward[1])


class Street:
    """A kiosk that can be killed and started again, with Stripe and a seller."""

    kiosk: Kiosk
    cards: PrepaidCards
    shop: Shop

    def __init__(self, town: Town, stripe: Checkout, folder: Path, seller: str) -> None:
        self.town, self.stripe, self.folder = town, stripe, folder
        host = f"127.0.0.1:{free_port()}"
        self.settings = KioskSettings(
            card="",
            sellers=(seller,),
            address=f"http://{host}",
            listen=host,
            up_to=30 * TOKEN,
            **stripe.settings(folder),
        )
        self.phones, self.seller = AsyncExitStack(), AsyncExitStack()
        self._running = AsyncExitStack()

    async def visitor(self) -> Visitor:
        session = ClientSession(cookie_jar=CookieJar(unsafe=True))
        return Visitor(self, await self.phones.enter_async_context(session))

    async def start(self) -> None:
        await self._running.enter_async_context(self._kiosk())

    async def kill(self) -> None:
        await self._running.aclose()

    async def until(self, holds: Callable[[], object]) -> None:
        while not holds():
            await self.town.clock.sleep(0.5)

    async def sale(self, index: int = 0) -> VisitorSale:
        """Return the sale of a payment page."""
        page = list(self.stripe.sessions)[index]
        payments = await JournalNotes(self.town.journals["kiosk"], PAYMENT_NOTE).all()
        numbers = [each.number for each in payments.values() if each.page.id == page]
        return await self.kiosk.sale(numbers[0]) if numbers else None

    async def plug(self, *, is_in: bool = True, outlet: str = "left") -> None:
        driver = self.shop.backend.drivers[outlet]
        driver.plug_in(11_000) if is_in else driver.unplug()
        await self.shop.backend._handle_status(outlet, await driver.status())

    async def until_cost(self, cents: int) -> None:
        await self.until(
            lambda: any(
                each.progress and each.progress.cost >= cents * CENT
                for each in self.kiosk._live.values()
            )
        )

    async def until_ended(self) -> None:
        await self.until(lambda: not self.kiosk._live)

    def alerts(self) -> dict[str, str]:
        """Return the sentences of the kiosk's alerts about bank cards, by their kind."""
        found = fault_alerts(Faults(self._problems, self.payments.alerts))
        return {each.kind: each.problem for each in found}

    def earned(self) -> int:
        """Return what the seller has received. [cents]"""
        return EURO.round(self.town.balance(self.settings.sellers[0])) // CENT

    async def pass_time(self) -> None:
        """Let time pass until this is cancelled."""
        await self.town.pass_time(step_s=STEP_S)

    @asynccontextmanager
    async def _kiosk(self) -> AsyncIterator[None]:
        settings = self.settings
        with suppress(KilledError):
            async with shopper(self.town, "kiosk") as at:
                runtime = replace(at.runtime, currency=EURO)
                self.cards = PrepaidCards(runtime.journal, secret=SECRET)
                ids = LinkedIds(runtime.journal, clock=self.town.clock, secret=SECRET)
                async with (
                    bank_payments(settings, runtime, self.cards) as payments,
                    Kiosk.open(
                        CardBuyer(runtime, at.desk),
                        payments or self.cards,
                        sellers=settings.sellers,
                        up_to=settings.up_to,
                    ) as self.kiosk,
                    bank_sales(self.kiosk, payments, runtime, secret=SECRET) as bank,
                ):
                    self.payments, self._problems = payments, runtime.faults
                    more = {"secret": SECRET, "receipts": self.folder, "bank": bank}
                    pages = Pages(self.kiosk, self.cards, ids, settings=settings, **more)
                    async with serve_pages(pages, settings.listen):
                        yield
                raise KilledError


@asynccontextmanager
async def open_street(
    folder: Path, seller: Settings, *, speed: float = 1.0
) -> AsyncIterator[Street]:
    """Run a seller, a kiosk and Stripe for the length of a block."""
    with patch.object(memory_ledger, "SUPPLY", FUNDS):
        town = Town(speed=speed)
    await town.grant("kiosk", FUNDS)
    async with checkout(lambda: town.clock.now_us() / 1e6) as stripe:
        street = Street(town, stripe, folder, seller.name)
        async with beside(street.pass_time()), street.phones, street.seller:
            street.shop = await street.seller.enter_async_context(open_shop(town, seller))
            await street.start()
            try:
                yield street
            finally:
                await street.kill()
