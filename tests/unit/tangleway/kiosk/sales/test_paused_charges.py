"""A site pauses a charge at a fault: the visitor reads why, can pay elsewhere, and it ends."""

from pathlib import Path

import msgspec
import pytest

from charger_agent.drivers import MeterValue
from charger_agent.drivers.simulated import SimulatedCharger
from tangleway.kiosk import DeskAnswer
from tangleway.kiosk.desk import Desk
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.sales import charges
from tests.support.kiosk import cables
from tests.support.kiosk.cables import MILL, pay, plug, until_charging
from tests.support.kiosk.linked_cards import TAP, link, linked_ids
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import Shop, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy

town, shop = cables.town, cables.shop


@pytest.fixture(autouse=True)
def outlets_count_per_car(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let outlets show that the car is the same after a fault; a site waits only for those."""
    read = SimulatedCharger.meter

    async def meter(driver: SimulatedCharger) -> MeterValue:
        value = await read(driver)
        return msgspec.structs.replace(value, device_wh=value.energy_wh)

    monkeypatch.setattr(SimulatedCharger, "meter", meter)
    monkeypatch.setattr(SimulatedCharger, "tells_cars", True, raising=False)


async def fail(shop: Shop, *, for_s: float = 100_000) -> None:
    """Let the left outlet report a fault, and wait until the buyer knows it."""
    driver, clock = shop.backend.drivers["left"], shop.runtime.clock
    await clock.sleep(30)
    driver._options = msgspec.structs.replace(
        driver._options, fault_at_s=clock.story_s(), fault_for_s=for_s
    )
    await clock.sleep(20)


async def test_page_shows_an_outlet_fault_and_the_charge_resumes_after_it(
    town: Town, shop: Shop, tmp_path: Path
) -> None:
    async with (
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        live = await pay(at, "a")
        await plug(shop)
        await until_charging(at, live)
        await fail(shop)
        page = await phone.load("/sale/a")
        assert "This outlet is out of order" in page
        assert "Energy" in page

        await town.clock.sleep(100)
        energy_wh = live.purchases.energy_wh
        await fail(shop, for_s=0.1)
        await town.clock.sleep(30)
        assert (live.obstacle, live.is_ending) == (None, False)
        assert live.purchases.energy_wh > energy_wh


async def test_the_page_says_that_the_site_is_offline(
    town: Town, shop: Shop, tmp_path: Path
) -> None:
    async with (
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        live = await pay(at, "a", await at.cards.find(code := await at.cards.issue(GRANT)))
        await plug(shop)
        await town.clock.sleep(60)
        assert "If this is your car" in await phone.load("/at/mill/left")
        assert "does not answer" not in await phone.tap(code=code)

        shop.serving.cancel()
        await town.clock.sleep(45)
        assert "these figures may be old" in await phone.load()
        assert not live.is_waiting
        assert "The final cost is not known yet" in await phone.tap(do="stop")


async def test_outlet_is_freed_when_the_site_has_lost_the_session(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The site restarts without the session, as after a change of its key."""
    monkeypatch.setattr(SimulatedCharger, "capabilities", frozenset())
    async with town.playing(100_000, step_s=0.25), town_kiosk(town, "mill") as at:
        async with open_shop(town, MILL) as shop:
            forgotten = await pay(at, "a")
            await plug(shop)
            await until_charging(at, forgotten)
        del town.journals["mill"]

        async with open_shop(town, MILL) as shop:
            await town.clock.sleep(60)
            assert at.kiosk.sale_at("mill", "left") is None
            live = await pay(at, "b")
            await plug(shop)
            await until_charging(at, live)
            await town.clock.sleep(90)
            assert len(forgotten.purchases.agreements) == 1


async def test_a_car_that_comes_while_the_ledger_is_offline_charges_later(
    town: Town, shop: Shop
) -> None:
    """The kiosk says that it is an outage, so the site sends the car's id again."""
    async with town_kiosk(town, "mill") as at:
        readers = CardReaders(at.kiosk, ids := linked_ids(at))
        await link(ids, readers, await at.card())

        async def send(ago_s: int) -> DeskAnswer:
            car = msgspec.structs.replace(TAP, is_car=True, is_certain=True, ago_s=ago_s)
            answer = await Desk(at.cards, readers, at.kiosk).answer(msgspec.json.encode(car), 0)
            return msgspec.json.decode(answer, type=DeskAnswer)

        town.ledger.offline = 10**9
        await plug(shop)
        assert (await send(0)).is_outage
        await town.clock.sleep(300)
        town.ledger.offline = 0
        assert not (await send(330)).error
        await until_charging(at, at.kiosk.sales.sales_at("mill", "left")[0])


async def test_a_lasting_fault_ends_the_charge(
    town: Town, shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(charges, "REST_US", 100_000_000)
    async with town_kiosk(town, "mill") as at:
        live = await pay(at, "a", card := await at.card())
        await plug(shop)
        await until_charging(at, live)
        await fail(shop)
        await town.clock.sleep(200)
        assert (live.is_over.is_set(), live.sale.reason) == (True, Reason.OUT_OF_ORDER)
        assert GRANT - await at.cards.balance(card) == town.balance("mill")


@pytest.mark.parametrize("is_car", [False, True])
async def test_rfid_or_autocharge_id_can_pay_at_another_outlet_after_a_fault(
    town: Town, shop: Shop, *, is_car: bool
) -> None:
    """The faulty outlet does not report that its cable was pulled."""
    async with town_kiosk(town, "mill") as at:
        readers = CardReaders(at.kiosk, ids := linked_ids(at))
        await link(ids, readers, await at.card())
        await plug(shop)
        await readers.present(TAP)
        (paused,) = at.kiosk._live.values()
        await until_charging(at, paused)
        await fail(shop)

        await plug(shop, "right")
        tap = msgspec.structs.replace(TAP, outlets=("right",), is_car=is_car, is_certain=is_car)
        await readers.present(tap)
        assert paused.is_ending
        await until_charging(at, at.kiosk.sales.user_of("mill", "right"))


async def test_a_phone_pays_at_another_outlet_after_a_fault(town: Town, shop: Shop) -> None:
    async with town_kiosk(town, "mill") as at:
        paused = await pay(at, "a", card := await at.card())
        await plug(shop)
        await until_charging(at, paused)
        await fail(shop)

        live = await pay(at, "b", card, "right")
        await plug(shop, "right")
        await until_charging(at, live)
        assert paused.is_ending
