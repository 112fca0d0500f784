"""What drivers read and pay when something goes wrong in the example's car park, at 6 € an hour."""

import re
from functools import partial

import pytest

from ledger_core import TOKEN
from parking_agent.parking_by_hand import ParkingByHand
from tests.support.parking.queued_gate import QueuedGate
from tests.support.shares import slow_after
from tests.visits import stage
from tests.visits.phone import ADDRESS, Phone
from tests.visits.virtual_time import MINUTE, now, wait

visit = partial(stage.visit, drivers=["ocpp16"])  # No station takes part.

EXIT = "/exit/square"


@pytest.mark.parametrize(("bank", "minutes"), slow_after(2, [(False, 5), (True, 5), (False, 70)]))
@visit(usual=12)
async def test_driver_whose_car_staff_marked_as_gone_pays_and_leaves_with_another_phone(
    site, bank, minutes
):
    await site.car_park(bank=bank)
    driver = await site.parker()
    await driver.enter()
    await driver.scan()
    code = re.search(r"exit code is ([\w-]+)", driver.phone.text)[1] if bank else driver.code
    await wait(minutes * MINUTE)
    (listed,) = site.agent.trade.staff_facts["inside"]
    assert re.fullmatch("bank" if bank else "[0-9a-f]{8}", listed.card)
    await ParkingByHand(site.agent.trade).note_left(listed.card)
    await wait(20 * MINUTE)

    driver.phone = Phone(site)
    driver.drive_up("exit")
    await driver.scan(EXIT)
    await driver.press("Show my parking session", code=code)
    await driver.press("My car is still inside")
    await driver.pay("open the exit")
    driver.stayed_s = now() - driver.entered_s
    await driver.get_through()
    await driver.check_stay()


@visit(usual=5)
async def test_driver_who_had_paid_when_staff_marked_the_car_as_gone_leaves_with_one_tap(site):
    await site.car_park()
    driver = await site.parker()
    await driver.enter()
    await wait(5 * MINUTE)
    await driver.pay_for_exit()
    await wait(MINUTE)
    await ParkingByHand(site.agent.trade).note_left("all")
    await wait(5 * MINUTE)

    driver.drive_up("exit")
    await driver.scan(driver.phone.address.removeprefix(ADDRESS))
    await driver.press("My car is still inside")
    await driver.get_through()
    await driver.check_stay()


@pytest.mark.parametrize("sticker", [EXIT, "/at/square"])
@visit(usual=6)
async def test_new_and_printed_stickers_lead_another_phone_out_without_a_tap_on_park(site, sticker):
    await site.car_park()
    driver = await site.parker()
    await driver.enter()
    driver.phone = Phone(site)
    driver.drive_up("exit")

    await driver.scan(sticker)
    assert ("Park for" in driver.phone.text) == (sticker != EXIT)
    await driver.press("Show my parking session", code="AAAA-AAAA-AAAA")
    assert re.search("Pay and leave This code is not known .* I have no ticket", driver.phone.text)
    await driver.press("Show my parking session", code=driver.code)
    await driver.press("I am at the exit")
    await driver.get_through()


@pytest.mark.parametrize("euros", [25, 100])
@visit(usual=4)
async def test_lost_ticket_has_its_fixed_price_and_is_named_on_the_receipt(site, euros):
    await site.car_park(pricing={"lost_ticket_price": 25 * TOKEN})
    driver = await site.parker(euros=euros)
    driver.drive_up("exit")
    await driver.scan(EXIT)
    await driver.scan(driver.phone.link("I have no ticket"))
    assert set(re.findall(r"\d+\.\d\d", driver.phone.text)) == {"25.00"}
    await driver.pay("open the exit", takes_s=5 * MINUTE)
    await driver.get_through()
    await driver.check_price(25, tolerance=0)

    await driver.phone.open()
    receipt = await driver.phone.open(driver.phone.link("Receipt"))
    assert re.search(r"Place square Start .* Lost ticket 25.00 € Total 25.00", receipt)


@visit(usual=4)
async def test_driver_who_gives_up_at_a_jammed_entry_pays_nothing(site):
    await site.car_park()
    driver = await site.parker()
    lane = QueuedGate.lanes["entry"]
    lane.open = lambda _: None
    driver.drive_up("entry")
    await driver.scan()
    await driver.pay()
    await wait(10 * MINUTE)
    driver.passing.cancel()
    lane._queue.clear()

    await driver.check_price(0, tolerance=0)
    assert not site.agent.trade.cars
    assert "Park for" in await driver.phone.open("/at/square")


@visit(usual=4)
async def test_driver_who_taps_before_the_sensor_sees_the_car_is_told_to_drive_up(site):
    await site.car_park()
    driver = await site.parker()
    await driver.scan()
    await driver.pay()

    pages = []
    for _ in range(30):
        pages.append(await driver.phone.open())
        await wait(0.5)
    assert not [each for each in pages if "ledger" in each]
    assert "drive up to the barrier" in pages[-1]


@visit(usual=4)
async def test_driver_who_has_paid_at_a_dead_relay_reads_that_it_is_offline(site):
    await site.car_park()
    driver = await site.parker()
    await driver.enter()
    site.agent.trade.gates["exit"].outage = "the relay is offline"
    await driver.pay_for_exit()
    await wait(30)

    page = await driver.phone.open()
    assert "barrier is offline" in page
    assert "opens when you drive up" not in page
