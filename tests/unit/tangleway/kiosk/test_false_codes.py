"""A false code can lead to the page of another visitor's sale, which no stranger may steer."""

from pathlib import Path

from charger_agent import Pricing
from tests.market.shops import ENERGY_PRICE, car_park, charger, open_shop, tariff
from tests.market.town import GRANT, Town
from tests.market.town_kiosk import SAME_PRICE, town_kiosk
from tests.unit.tangleway.kiosk.test_own_debts import OUTLETS
from tests.visitor_phone import phone_of


async def test_a_visitor_cannot_leave_with_another_stay(town: Town, tmp_path: Path) -> None:
    """The own stay would go on until its money is used up."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, car_park(pricing=SAME_PRICE)),
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as thief,
        phone_of(settings) as visitor,
    ):
        for phone in (thief, visitor):
            phone.code = await at.cards.issue(GRANT)
            await phone.load("/at/square")
            await phone.tap(code=phone.code)
            await phone.until("I am at the exit")
        own = visitor.address.removeprefix(settings.address)
        shown = await visitor.load(thief.address.removeprefix(settings.address))
        assert "This phone does not know whose car this is" in shown
        assert "I am at the exit" not in shown
        assert "I am at the exit" in await visitor.tap(code=visitor.code)
        assert visitor.address.endswith(own)


async def test_a_stranger_stops_no_charge(town: Town, tmp_path: Path) -> None:
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger()),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as visitor,
        phone_of(settings) as stranger,
    ):
        await visitor.load("/at/mill/left")
        await visitor.tap(code=await at.cards.issue(GRANT))
        await visitor.until('value="stop"')
        await stranger.load(visitor.address.removeprefix(settings.address))
        assert "does not know whose car this is" in await stranger.tap(do="stop")
        (live,) = at.kiosk._live.values()
        assert not live.is_stopped.is_set()


async def test_one_phone_steers_two_charges(town: Town, tmp_path: Path) -> None:
    """A couple pays with two cards; for the first charge, the phone asks for its card again."""
    same_price = Pricing(tariff=tariff(energy=ENERGY_PRICE), load_percent=0)
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger(outlets=OUTLETS, pricing=same_price)),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        codes = {name: await at.cards.issue(GRANT) for name in ("left", "right")}
        addresses = []
        for name, code in codes.items():
            await phone.load(f"/at/mill/{name}")
            await phone.tap(code=code)
            await phone.until('value="stop"')
            addresses.append(phone.address)
        await phone.load(addresses[0].removeprefix(settings.address))
        assert "does not know whose car this is" in await phone.tap(do="stop")
        await phone.tap(code=codes["left"])
        assert phone.address == addresses[0]
        await phone.tap(do="stop")
        assert [each.is_stopped.is_set() for each in at.kiosk._live.values()][:1] == [True]


async def test_a_typed_code_finds_the_second_opening(town: Town, tmp_path: Path) -> None:
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, car_park(pricing=SAME_PRICE)),
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(GRANT)
        live = await at.park(await at.cards.find(code))
        live.stop()
        await live.is_over.wait()
        await phone.load("/at/square")
        assert "Open it again" in await phone.tap(to="/card", seller="square", code=code)
