"""A stranger who links a copy of another driver's id only pays for that driver."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from ledger_core import RefusedError
from tangleway.kiosk import CardReaders
from tangleway.kiosk.live_sales import LiveSale
from tangleway.kiosk.visitor_purchases import PROOF_S
from tests.market.shops import Shop
from tests.market.town import GRANT, Town
from tests.market.town_kiosk import TownKiosk, town_kiosk
from tests.unit.tangleway.kiosk import test_cables
from tests.unit.tangleway.kiosk.test_cables import pay, plug, until_charging, with_cables
from tests.unit.tangleway.kiosk.test_readers import TAP, linked_ids
from tests.visitor_phone import phone_of

pytestmark = pytest.mark.heavy

town, shop = test_cables.town, test_cables.shop

CAR = replace(TAP, is_car=True, is_certain=True)

LEFT = {"seller": "mill", "place": "left"}


async def readers_with_links(at: TownKiosk, *payers: str) -> CardReaders:
    """Return the kiosk's readers, after these cards have linked the same id in this order."""
    readers = CardReaders(at.kiosk, ids := linked_ids(at))
    for payer in payers:
        ids.expect(payer, **LEFT, daily_limit=2_000)
    await readers.present(TAP)
    for payer in payers:
        assert await ids.link(payer, **LEFT, read_us=ids.request_of(payer, **LEFT).read_us)
    return readers


async def until_paying(at: TownKiosk, payer: str) -> LiveSale:
    async with at.town.clock.timeout(300):
        while (sale := at.kiosk.sale_at(**LEFT)) is None or sale.payer != payer:
            await at.town.clock.sleep(1)
    await until_charging(at, live := at.kiosk.live(sale.number))
    return live


@pytest.mark.parametrize("trick", ["stops", "has little", "has nothing", "charges elsewhere"])
async def test_the_owner_takes_over_from_an_earlier_link(
    town: Town, shop: Shop, trick: str
) -> None:
    async with town_kiosk(town, "mill") as at:
        money = {"has little": 50, "has nothing": 1}.get(trick, GRANT)
        stranger, owner = await at.cards.find(await at.cards.issue(money)), await at.card()
        readers = await readers_with_links(at, stranger, owner)
        if trick == "has nothing":
            await at.cards.merge(stranger, into=await at.card())
        if trick == "charges elsewhere":
            await plug(shop, "right")
            await town.clock.sleep(5)
            await pay(at, "elsewhere", stranger, "right")

        await plug(shop)
        await readers.present(CAR)
        if trick == "stops":
            (await until_paying(at, stranger)).stop()
        live = await until_paying(at, owner)
        assert (live.sale.quote.at_most, live.is_proved.is_set()) == (2_000, True)

        live.stop()  # The stranger gets no second turn.
        await live.is_over.wait()
        await town.clock.sleep(10)
        assert not at.kiosk.sales_at(**LEFT)


async def test_the_owner_takes_over_after_a_restart(town: Town, shop: Shop) -> None:
    """She has held up her card a second time while the stranger paid."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(
            at, stranger := await at.card(), owner := await at.card()
        )
        await plug(shop)
        await readers.present(TAP)
        await town.clock.sleep(30)
        await readers.present(replace(TAP, outlets=()))
        await town.clock.sleep(1)

    async with town_kiosk(town, "mill") as at:
        CardReaders(at.kiosk, linked_ids(at))
        (await until_paying(at, stranger)).stop()
        assert (await until_paying(at, owner)).is_proved.is_set()


async def test_the_owner_takes_over_after_a_crash_between_the_payers(
    town: Town, shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Another restart then gives the third payer no turn."""
    async with town_kiosk(town, "mill") as at:
        stranger, owner, third = [await at.card() for _ in range(3)]
        readers = await readers_with_links(at, stranger, owner, third)
        await plug(shop)
        await readers.present(CAR)
        first = await until_paying(at, stranger)
        monkeypatch.setattr(at.kiosk, "begin", lambda *_, **__: asyncio.Event().wait())
        first.stop()
        await first.is_over.wait()

    for _ in range(2):
        async with town_kiosk(town, "mill") as at:
            CardReaders(at.kiosk, linked_ids(at))
            assert (await until_paying(at, owner)).is_proved.is_set()
            await town.clock.sleep(5)
            assert [sale.payer for sale in at.kiosk.sales.latest_first()] == [owner, stranger]


async def test_a_stranger_confirms_no_car_for_the_owner(town: Town, shop: Shop) -> None:
    """His own car is at the outlet; she has held up her card before plugging in."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(
            at, stranger := await at.card(), owner := await at.card()
        )
        await plug(shop)
        await readers.present(TAP)
        first = await until_paying(at, stranger)
        first.is_proved.set()
        first.stop()

        live = await until_paying(at, owner)
        await town.clock.sleep(PROOF_S + 1)
        assert live.is_ending


@pytest.mark.parametrize("trick", ["never confirms", "confirms and stops", "pays on the page"])
async def test_the_owner_confirms_her_car_although_a_stranger_pays(
    town: Town, shop: Shop, tmp_path: Path, trick: str
) -> None:
    """The station cannot tell which car has sent the id, so only a phone can confirm it."""
    async with (
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        stranger, owner = await at.card(), await at.cards.find(code := await at.cards.issue(GRANT))
        if trick == "pays on the page":
            readers = await readers_with_links(at, owner)
            await pay(at, "stranger", stranger)
        else:
            readers = await readers_with_links(at, stranger, owner)
        await plug(shop)
        await readers.present(with_cables(shop, TAP))
        first = await until_paying(at, stranger)

        await phone.load("/at/mill/left")
        assert "Is your car charging?" in await phone.tap(code=code)
        await phone.tap(do="proved")
        await phone.until("do nothing")
        assert first.is_proved.is_set() is (trick == "pays on the page")
        if trick != "never confirms":
            first.is_proved.set()
            first.stop()

        live = await until_paying(at, owner)
        await town.clock.sleep(PROOF_S + 5)
        assert not live.is_ending


@pytest.mark.parametrize("end", ["full", "unplugged"])
async def test_a_later_link_sees_nothing(town: Town, shop: Shop, tmp_path: Path, end: str) -> None:
    async with (
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        stranger = await at.cards.find(code := await at.cards.issue(GRANT))
        readers = await readers_with_links(at, owner := await at.card(), stranger)
        await plug(shop)
        await readers.present(CAR)
        live = await until_paying(at, owner)
        await phone.load("/at/mill/left")
        assert "pays for no car at mill" in await phone.tap(code=code)

        if end == "full":
            shop.trade._drivers["left"].plug_in(0)
        else:
            await plug(shop, is_in=False)
        await live.is_over.wait()
        await town.clock.sleep(5)
        assert [sale.payer for sale in at.kiosk.sales.latest_first()] == [owner]


async def test_a_car_that_is_read_again_buys_no_second_time(town: Town, shop: Shop) -> None:
    """Its charge has ended, and the station asks about it by itself."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(CAR)
        (live := await until_paying(at, owner)).stop()
        await live.is_over.wait()
        with pytest.raises(RefusedError, match="has charged already"):
            await readers.present(CAR)

        await plug(shop, is_in=False)
        await plug(shop)
        await readers.present(CAR)
        await until_paying(at, owner)


async def test_a_strangers_request_hides_no_refusal(town: Town, shop: Shop) -> None:
    """The card comes before the cable. The site must know that, to send its id again."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, await at.card())
        readers._ids.expect(await at.card(), **LEFT, daily_limit=1)
        with pytest.raises(RefusedError, match="no car was plugged in"):
            await readers.present(replace(TAP, outlets=()))
