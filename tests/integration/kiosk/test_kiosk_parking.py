"""Visitors park with a phone: the kiosk, a car park, its ledger and broker are real.

The phone is a plain HTTP client, and the barriers are simulated.
"""

import re
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import msgspec
import pytest

from ledger_core import TOKEN
from parking_agent import ParkingPricing, ParkingSettings
from parking_agent.agent import ParkingAgent
from tangleway.buying import PrepaidCard
from tangleway.kiosk.sales import refunds
from tangleway.runtime import Refunds
from tests.integration.support.charging_street import Bank, Site, street_with
from tests.integration.support.mill import card_of
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.patience import until
from tests.support.processes.kiosk_at_the_mill import kiosk_settings, new_card, running_kiosk
from tests.support.processes.servers import free_port, mosquitto
from tests.support.shares import slow_after
from tests.support.town.shops import tariff

HOUR_PRICE = TOKEN
"""What a started hour costs. [base units]"""

SPEED = 60.0
"""Simulated seconds in a real second: a visitor parks for some minutes."""


@dataclass
class Square:
    """A car park with two bays."""

    bank: Bank
    broker: str
    folder: Path
    agent: ParkingAgent
    name: str = "square"
    speed: float = SPEED

    def card(self) -> PrepaidCard:
        """Return a new card that holds money."""
        return card_of(self.bank, self.broker, self.folder)

    @property
    def inside(self) -> int:
        """The number of cars inside."""
        return len(self.agent._backend.cars)


@pytest.fixture
async def square(
    request: pytest.FixtureRequest,
    bank: Bank,
    tmp_path: Path,
    server_program: Callable[[str], Path],
) -> AsyncIterator[Square]:
    """Return a car park that is open; a test may name the most that a stay costs."""
    agents: list[ParkingAgent] = []

    def agent(settings: ParkingSettings, runtime: object) -> ParkingAgent:
        agents.append(ParkingAgent(settings, runtime))  # type: ignore[arg-type]
        return agents[0]

    prices = msgspec.structs.replace(
        tariff(time=HOUR_PRICE, parking_time=2 * HOUR_PRICE),
        maximum=getattr(request, "param", None),
    )
    settings = partial(
        ParkingSettings,
        position_m=(0.0, 0.0),
        bays=2,
        pricing=ParkingPricing(tariff=prices, occupancy_percent=0),
        slice_s=60,
    )
    site = Site("car_park", agent, settings)
    async with (
        mosquitto(server_program("mosquitto"), tmp_path, free_port()) as broker,
        street_with(
            bank, broker, tmp_path, site=site, itinerary=(), name="square", speed=SPEED
        ) as street,
    ):
        key = street.site.key_pair.public_key.hex()
        yield Square(bank, broker, tmp_path, agents[0], name=f"square@{key[:16]}")


async def test_each_visitor_pays_for_their_own_parking_session(
    square: Square, tmp_path: Path
) -> None:
    """The first page shows the price; the exit opens for the visitor who has paid."""
    settings = kiosk_settings(square, tmp_path)
    async with (
        running_kiosk(square, settings),
        phone_of(settings) as anna,
        phone_of(settings) as ben,
    ):
        for phone, bay in ((anna, "/bay-1"), (ben, "")):
            phone.code = await new_card(settings)
            shown = await phone.load(f"/at/square{bay}")
            assert "1.00 an hour" in shown
            assert "Park for up to 1." in shown
            await phone.tap(code=phone.code)
            await phone.until("I am at the exit")
        assert square.inside == 2
        sale = anna.address
        assert "I am at the exit" in await anna.load("/at/square")
        assert anna.address == sale
        async with phone_of(settings) as borrowed:
            await borrowed.load("/at/square")
            await borrowed.until("all bays are taken")
            assert "in use now" in await borrowed.load("/at/square/bay-1")
            await borrowed.tap(code=anna.code)
            assert borrowed.address == sale
        await anna.tap(do="stop")
        await anna.until("Receipt")
        assert square.inside == 1
        assert "I am at the exit" in await ben.load()
        await ben.tap(do="stop")
        await ben.until("Receipt")
        assert square.inside == 0
        for phone in (anna, ben):
            (paid,) = re.findall(r"<b>([\d.]+) tokens</b>", phone.text)
            assert 0 < float(paid) < 1
            assert await phone.balance() == 10 * TOKEN - round(float(paid) * TOKEN)


async def test_car_can_pay_and_exit_after_the_kiosk_was_killed(
    square: Square, tmp_path: Path
) -> None:
    """The restart bills the time until then; the rest is paid at the exit, once."""
    settings = kiosk_settings(square, tmp_path)
    async with phone_of(settings) as anna:
        async with running_kiosk(square, settings):
            anna.code = await new_card(settings)
            await anna.load("/at/square")
            await anna.tap(code=anna.code)
            await anna.until("I am at the exit")
        async with running_kiosk(square, settings):
            await anna.until("Your car is still inside")
            assert square.inside == 1
            before = await anna.balance()
            assert 0 < 10 * TOKEN - before < HOUR_PRICE
            await anna.load("/at/square")
            (shown,) = re.findall(r"open the exit <b>(?:up to )?([\d.]*\d)", anna.text)
            assert square.inside == 1
            page, text = anna.address, anna.text
            await anna.tap(code="")
            leaving = anna.address
            anna.address, anna.text = page, text
            await anna.tap(code="")  # The second tap on the same button pays nothing.
            assert anna.address == leaving
            await anna.until("Receipt")
            assert square.inside == 0
            (total,) = re.findall(r"<b>([\d.]+) tokens</b>", anna.text)
            after = await anna.balance()
            assert 0 < before - after <= float(shown) * TOKEN
            assert after == 10 * TOKEN - round(float(total) * TOKEN)
            assert "Park for up to" in await anna.load("/at/square")


async def test_refund_is_shown_on_the_parking_sessions_page(
    square: Square, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The operator refunds it, and the card has the money as soon as that is final."""
    monkeypatch.setattr(refunds, "CHECK_S", 0.5)
    settings = kiosk_settings(square, tmp_path)
    async with phone_of(settings) as anna, running_kiosk(square, settings):
        anna.code = await new_card(settings)
        await anna.load("/at/square")
        await anna.tap(code=anna.code)
        await anna.until("I am at the exit")
        await square.agent._runtime.clock.sleep(10)  # A stay under a second costs nothing.
        await anna.tap(do="stop")
        await anna.until("Receipt")
        stay = anna.address
        assert await anna.balance() < 10 * TOKEN
        given = Refunds(square.agent._runtime)
        (paid,) = [each for each in await square.agent._runtime.journal.sales(0) if each.paid]
        await given.give_back(paid, None, within_s=30)
        await given.close()
        anna.address = stay
        await anna.until("tokens back")
        assert await anna.balance() == 10 * TOKEN


@pytest.mark.parametrize("is_forgotten", slow_after(1, [True, False]))
async def test_a_car_that_staff_let_out_owes_nothing(
    square: Square, tmp_path: Path, *, is_forgotten: bool
) -> None:
    """Its driver returns later, when the car park may have forgotten the first session."""
    settings, seller = kiosk_settings(square, tmp_path), square.agent._backend
    async with phone_of(settings) as anna:
        async with running_kiosk(square, settings):
            anna.code = await new_card(settings)
            await anna.load("/at/square")
            await anna.tap(code=anna.code)
            await anna.until("I am at the exit")
        async with running_kiosk(square, settings):
            await anna.until("Your car is still inside")
            (parked,) = seller.cars
            await seller.note_left(parked)
            if is_forgotten:
                await seller._stays.forget(parked)
            balance = await anna.balance()
            await until(lambda: square.inside == 0)
            await anna.load("/at/square")
            await anna.until("Nothing is due")
            assert "Park for up to" in await anna.load("/at/square")
            assert await anna.balance() == balance


@pytest.mark.parametrize("square", [HOUR_PRICE // 50], indirect=True)
async def test_an_empty_card_opens_the_exit_if_nothing_is_due(
    square: Square, tmp_path: Path
) -> None:
    """Its driver has paid the maximum parking fee before the kiosk stopped."""
    settings = kiosk_settings(square, tmp_path)
    async with phone_of(settings) as anna:
        async with running_kiosk(square, settings):
            anna.code = await new_card(settings, HOUR_PRICE // 50)
            await anna.load("/at/square")
            await anna.tap(code=anna.code)
            await anna.until("<b>0.02 tokens</b>")
        async with running_kiosk(square, settings):
            await anna.until("Nothing to pay")
            assert await anna.balance() == 0
            await anna.load("/at/square")
            assert square.inside == 1
            await anna.tap(code="")
            await anna.until("You have left")
            await until(lambda: square.inside == 0)
            assert "Park for up to" in await anna.load("/at/square")
