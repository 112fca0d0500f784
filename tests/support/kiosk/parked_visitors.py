"""Visitors in a car park whose kiosk is killed, and whose ledger goes offline."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from ledger_core import Kind, Records
from ledger_core.units import S_PER_MINUTE
from parking_agent import BarrierSettings, ParkingSettings
from tangleway.kiosk.sales.saved_sales import SaleStage, VisitorSale
from tangleway.runtime import DriverSilentError
from tests.support.kiosk.town_kiosk import SAME_PRICE, TownKiosk, town_kiosk
from tests.support.parking.loop_gate import LOOP_GATE
from tests.support.town.bad_luck import LONG_HOLDS
from tests.support.town.shops import Shop, car_park, open_shop
from tests.support.town.town import GRANT, Town, TownLedger

SENSED = BarrierSettings(driver=LOOP_GATE, opens_on_fault=True)
"""An exit whose sensor detects cars."""

SQUARE = car_park(bays=3, pricing=SAME_PRICE, exit=SENSED)

FOREVER = 10**9


async def park_and_kill_the_kiosk(town: Town, *sellers: str) -> tuple[str, str]:
    """Let a car park; return the code of its card, and the number of the sale."""
    async with town_kiosk(town, *sellers) as at:
        code = await at.cards.issue(GRANT)
        live = await at.park(await at.cards.find(code))
        await town.clock.sleep(10)
    return code, live.sale.number


async def ended(at: TownKiosk, number: str) -> VisitorSale:
    """Return a sale when it has ended."""
    while (sale := await at.kiosk.sale(number)).stage is not SaleStage.ENDED:
        await at.town.clock.sleep(0.1)
    return sale


async def fail(*_: object, **__: object) -> None:
    raise DriverSilentError("no answer")


@asynccontextmanager
async def promised(
    town: Town, settings: ParkingSettings, *, breaks_exit: pytest.MonkeyPatch | None = None
) -> AsyncIterator[tuple[Shop, TownKiosk]]:
    """Yield a car park and a kiosk whose sale "leaving" has promised; the ledger is offline."""
    async with town.playing(limit_s=6_000), open_shop(town, settings) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            if breaks_exit is not None:
                breaks_exit.setattr(shop.backend._barriers, "_open_barrier", fail)
            await promise(at, card, number)
            yield shop, at


async def miss_car(at: TownKiosk, *, outage_s: float) -> None:
    """Open the exit for a promise while its sensor detects nothing, and let the outage go on."""
    assert await at.kiosk.open_again(await at.kiosk.sale("leaving"))
    await at.town.clock.sleep(outage_s)


def fail_during_payment(ledger: TownLedger, step: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Bring the ledger back, until the next hold is placed or collected."""
    submit, has_hold = ledger.submit, False

    async def submit_until_hold(records: Records) -> Sequence[object]:
        nonlocal has_hold
        if has_hold and not ledger.offline:
            has_hold, ledger.offline = False, FOREVER
            monkeypatch.undo()
        has_hold = Kind(int(records[0]["kind"])) is Kind.HOLD
        return await submit(records)

    ledger.offline = 0
    if step == "collected":
        monkeypatch.setattr(ledger, "submit", submit_until_hold)
    else:
        setattr(ledger, step, FOREVER)


class Stay:
    """A car that has been inside for some time, without a running sale."""

    at: TownKiosk
    card: str

    def __init__(self, town: Town, shop: Shop, code: str, number: str) -> None:
        self.town, self.shop, self.code, self.number = town, shop, code, number
        self.running_kiosk = AsyncExitStack()

    async def start_kiosk(self, *other_sellers: str) -> None:
        """Start the kiosk, after killing the one that runs."""
        await self.running_kiosk.aclose()
        kiosk = town_kiosk(self.town, "square", *other_sellers)
        self.at = await self.running_kiosk.enter_async_context(kiosk)
        self.card = await self.at.cards.find(self.code)

    async def get_stuck(self, step: str, monkeypatch: pytest.MonkeyPatch) -> None:
        """Let the sale "leaving" promise, and the payment of that promise get stuck."""
        await promise(self.at, self.card, self.number)
        await miss_car(self.at, outage_s=5)
        fail_during_payment(self.town.ledger, step, monkeypatch)
        await self.town.clock.sleep(18 * S_PER_MINUTE)

    async def pay_again(self) -> None:
        """Begin the sale "late", with a card that covers the stay once, and no more."""
        stuck = await self.at.kiosk.sale("leaving")
        shown = await self.at.kiosk.way_out(stuck)
        signed = self.shop.backend.cars[0].paid - (await self.at.kiosk.sale(self.number)).paid
        needed = max(0, signed + shown.at_most - stuck.reserved)
        assert needed < shown.at_most
        spare = await self.at.cards.balance(self.card) - needed
        await self.at.cards.pay_out(self.card, spare, by="staff")
        await self.at.kiosk.begin("late", self.card, shown)

    async def check_books(self, earned_before: int) -> int:
        """Check that the card has paid what the car park has earned, and return that amount."""
        totals = (await self.at.cards.book()).totals
        earned = self.town.balance("square") - earned_before
        assert (totals.spent, totals.held, totals.difference) == (earned, 0, 0)
        assert self.shop.backend.status["promised"] == 0
        return earned


@asynccontextmanager
async def long_stay(town: Town, *other_sellers: str) -> AsyncIterator[tuple[Stay, int]]:
    """Yield a stay, and what the car park had before it."""
    settings = car_park(exit=SENSED, ledger=LONG_HOLDS)
    async with town.playing(limit_s=12_000), open_shop(town, settings) as shop:
        earned = town.balance("square")
        stay = Stay(town, shop, *await park_and_kill_the_kiosk(town, "square"))
        async with stay.running_kiosk:
            await stay.start_kiosk(*other_sellers)
            await town.clock.sleep(15 * S_PER_MINUTE)
            yield stay, earned


async def pass_exit(shop: Shop, pulses: int) -> None:
    """Drive through the exit when it has opened so many times."""
    while shop.backend._exit.pulses < pulses:
        await shop.runtime.clock.sleep(0.25)
    await shop.runtime.clock.sleep(2)
    shop.backend._exit.vehicle_leaves()
    await shop.runtime.clock.sleep(2)


async def parked(town: Town, *sellers: str) -> tuple[str, str]:
    """Let a car park, and kill the kiosk; return the card, and the number of the sale."""
    async with town_kiosk(town, *sellers) as at:
        card = await at.card()
        live = await at.park(card)
        await town.clock.sleep(10)
    return card, live.sale.number


async def leave_without_ledger(at: TownKiosk, card: str, number: str) -> None:
    """Ask for the way out of a car whose kiosk was killed, while the ledger is offline."""
    sale = await ended(at, number)
    await at.town.clock.sleep(60)
    at.town.ledger.offline = FOREVER
    shown = await at.kiosk.way_out(sale)
    assert shown is not None
    await at.kiosk.begin("leaving", card, shown)


async def promise(at: TownKiosk, card: str, number: str) -> None:
    """Do the same, and wait until the car park has accepted the promise."""
    await leave_without_ledger(at, card, number)
    while (await at.kiosk.sale("leaving")).stage is not SaleStage.OWING:
        await at.town.clock.sleep(0.1)


def lose_answers_after_promise(town: Town, shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    """Deliver no message while the car park has a promise."""

    def carry(deliver: Callable[[], None], **_: str) -> None:
        if not shop.backend.status["promised"]:
            deliver()

    monkeypatch.setattr(town.network, "carry", carry)
