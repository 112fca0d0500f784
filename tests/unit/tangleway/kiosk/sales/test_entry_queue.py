"""The entry opens for the car in front, whoever has paid; and a card parks one car."""

import re
from pathlib import Path

import pytest

from parking_agent import BarrierSettings
from parking_agent.car_parks.stays import Passback
from tests.support.kiosk.parked_visitors import SENSED
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.parking.camera_park import BARRIER, BEN
from tests.support.parking.loop_gate import LOOP_GATE
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy

SQUARE = car_park(bays=3, pricing=SAME_PRICE, entry=BarrierSettings(driver=LOOP_GATE), exit=SENSED)


async def test_both_queued_cars_get_in_if_the_one_behind_pays_first(tmp_path: Path) -> None:
    """Ben pays behind Anna, who drives in. A third car gets neither an opening nor a session."""
    town = Town(speed=1.0)
    async with (
        town.playing(100_000, step_s=0.25),
        open_shop(town, SQUARE) as shop,
        town_kiosk(town, "square") as at,
    ):
        entry = shop.backend._entry
        entry.vehicle_comes()
        async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
            await phone.load("/at/square")
            await phone.tap(code=await at.cards.issue(GRANT))
            await phone.until("Has another car taken your opening")
            (seal,) = re.findall('<button class="second" name="seal" value="([^"]+)"', phone.text)
            (again,) = re.findall('action="([^"]+/enter)"', phone.text)
            assert "The entry opens again" in await phone.tap(again, seal=seal)
        await town.clock.sleep(10)
        (ben,) = at.kiosk._live.values()
        assert not await at.kiosk.enter_again(ben.sale)
        entry.vehicle_leaves()

        await at.park(await at.card())
        assert (entry.pulses, len(shop.backend.cars)) == (2, 2)
        shown = await at.kiosk.quote("square", "", time_s=3_600)
        third = await at.kiosk.begin("third", await at.card(), shown)
        await third.is_over.wait()
        assert "drive up to the barrier" in third.sale.reason


async def test_hard_anti_passback_refuses_a_plate_that_is_already_parked(tmp_path: Path) -> None:
    town = Town(speed=1.0)
    async with (
        town.playing(100_000, step_s=0.25),
        open_shop(town, car_park(entry=BARRIER, exit=BARRIER, passback=Passback.HARD)) as shop,
        town_kiosk(town, "square") as at,
    ):
        camera = shop.backend._barriers.entry_cameras._lanes["entry"].camera
        shop.backend._entry.vehicle_comes()
        camera.plate = BEN
        await at.park(await at.card())
        await town.clock.sleep(30)

        camera.plate, code = BEN, await at.cards.issue(GRANT)
        async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
            await phone.load("/at/square")
            await phone.tap(code=code)
            await phone.until(
                "car already has a parking session here: pay for it, or call the staff"
            )
        assert (shop.backend._entry.pulses, len(shop.backend.cars)) == (1, 1)
        await shop.backend.close()


async def test_second_driver_using_the_same_card_cannot_end_the_first_cars_parking(
    tmp_path: Path,
) -> None:
    """He gets the page of the first car, reads why, and taps its large button all the same."""
    town = Town(speed=1.0)
    async with (
        town.playing(100_000, step_s=0.25),
        open_shop(town, SQUARE) as shop,
        town_kiosk(town, "square") as at,
    ):
        code = await at.cards.issue(GRANT)
        shop.backend._entry.vehicle_comes()
        first = await at.park(await at.cards.find(code))
        async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
            await phone.load("/at/square")
            page = await phone.tap(code=code)
            assert "For a second car, use another card" in page
            assert "Forget my card on this phone" in page
            await phone.tap(do="stop")
        await town.clock.sleep(1_000)
        assert (shop.backend._exit.pulses, len(shop.backend.cars)) == (0, 1)

        await at.kiosk.begin("out", first.sale.payer, await at.kiosk.way_out(first.sale))
        await shop.backend._exit.drive_through()
        assert not shop.backend.cars
