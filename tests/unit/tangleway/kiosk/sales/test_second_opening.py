"""An exit that was opened too early opens once more, for nothing."""

from pathlib import Path

import pytest

from parking_agent.car_parks import way_out
from tangleway.kiosk.offers import questions
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales import barriers
from tests.support.kiosk.parked_visitors import SENSED
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy

LIMIT_S = 10_000


async def test_an_exit_opens_once_more_for_a_slow_driver(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A third time would let out another car."""
    # Here, minutes pass while a phone loads a page.
    monkeypatch.setattr(way_out, "TOO_SLOW_S", LIMIT_S)
    monkeypatch.setattr(barriers, "EXIT_AGAIN_US", LIMIT_S * 1_000_000)
    monkeypatch.setattr(questions, "ANSWER_S", LIMIT_S)
    async with (
        town.playing(limit_s=LIMIT_S),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(GRANT)
        await phone.load("/at/square")
        await phone.tap(code=code)
        await phone.until("Pay first, then drive up to the exit")
        await phone.tap(do="stop")
        await phone.until("Open it again")
        sale, page = phone.address, phone.text
        card = await at.cards.find(code)
        balance, opened, open_barrier = (
            await at.cards.balance(card),
            [],
            shop.backend._barriers._open_barrier,
        )

        async def count(gate: object, *words: object, **more: object) -> None:
            opened.append(gate)
            await open_barrier(gate, *words, **more)

        monkeypatch.setattr(shop.backend._barriers, "_open_barrier", count)
        await town.clock.sleep(10)
        assert "The exit opens again" in await phone.tap(do="again")
        while not opened:
            await town.clock.sleep(0.1)
        await town.clock.sleep(10)
        phone.address, phone.text = sale, page
        assert "The exit opens again" in await phone.tap(do="again")  # A double tap says the same.
        assert "The exit opens again" in await phone.load()
        await town.clock.sleep(30)
        assert "The exit opens again" not in await phone.load()
        phone.address, phone.text = sale, page
        assert "does not open again" in await phone.tap(do="again")
        await town.clock.sleep(10)
        assert opened == [shop.backend._exit]
        assert await at.cards.balance(card) == balance


async def test_an_exit_that_opens_slowly_counts_as_open(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A relay needs up to four seconds. Then the page offers a second opening, as usual."""
    async with (
        town.playing(limit_s=LIMIT_S),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at,
    ):
        pulse_open = shop.backend._exit.pulse_open

        async def pulse_slowly(seconds: float) -> None:
            await town.clock.sleep(3)
            await pulse_open(seconds)

        monkeypatch.setattr(shop.backend._exit, "pulse_open", pulse_slowly)
        live = await at.park(await at.card())
        live.stop()
        await live.is_over.wait()
        assert (live.sale.reason, live.sale.stay) == (Reason.LEAVES, "")
        assert at.kiosk.may_open_again(live.sale)


async def test_car_is_recorded_as_having_left_if_its_driver_pays_right_after_seeing_the_price(
    town: Town,
) -> None:
    """The price on the page was asked for before the payment, and says nothing about the exit."""
    async with town.playing(limit_s=LIMIT_S), open_shop(town, car_park()):
        async with town_kiosk(town, "square") as at:
            number = (await at.park(await at.card())).sale.number
        async with town_kiosk(town, "square") as at:
            while at.kiosk.live(number) is not None:
                await town.clock.sleep(0.1)
            parked = await at.kiosk.sale(number)
            await town.clock.sleep(60)
            shown = await at.kiosk.way_out(parked)
            live = await at.kiosk.begin("leaving", parked.payer, shown)
            await live.is_over.wait()
            assert live.sale.paid > 0
            assert (live.sale.reason, live.sale.stay) == (Reason.LEAVES, "")


async def test_driver_who_paid_before_reaching_the_exit_is_offered_to_open_it_again(
    town: Town, tmp_path: Path
) -> None:
    """The exit opens when its sensor detects the car, long after the sale has ended."""
    async with (
        town.playing(limit_s=LIMIT_S),
        open_shop(town, car_park(exit=SENSED)) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        await phone.load("/at/square")
        await phone.tap(code=await at.cards.issue(GRANT))
        await phone.until("Pay first, then drive up to the exit")
        await phone.tap(do="stop")
        await phone.until("Your car is still inside")
        await shop.backend._exit.drive_through()
        assert "Open it again" in await phone.until("You have left")
