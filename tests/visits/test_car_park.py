"""Stays in the example's car park, which costs 6 € an hour."""

import re
from asyncio import gather
from functools import partial

import pytest

from ledger_core import TOKEN
from tangleway.negotiation import Element, ElementKind, Tariff
from tests.support.shares import slow_after
from tests.visits import stage
from tests.visits.virtual_time import HOUR, MINUTE, rest, wait

visit = partial(stage.visit, drivers=["ocpp16"])  # No station takes part.


@pytest.mark.parametrize("minutes", slow_after(1, [4, 115, 60]))
@visit(usual=4)
async def test_parks_and_pays_at_the_exit(site, minutes):
    await site.car_park()
    driver = await site.parker()
    await driver.enter()
    await wait(minutes * MINUTE)
    await driver.leave()


@pytest.mark.slow
@visit(usual=4)
async def test_overnight_parking_may_cost_more_than_the_limit_for_a_charge(site):
    await site.car_park(has_sensors=False)
    driver = await site.parker(euros=200)
    await driver.enter()
    await rest(26 * HOUR)
    await driver.leave()


@pytest.mark.parametrize("minutes", slow_after(1, [30, 90]))
@visit(usual=4)
async def test_pays_on_foot_and_reaches_the_exit_eight_minutes_later(site, minutes):
    await site.car_park()
    driver = await site.parker()
    await driver.enter()
    await wait(minutes * MINUTE)
    await driver.pay_for_exit()
    await wait(8 * MINUTE)
    driver.drive_up("exit")
    await driver.get_through()
    await driver.check_stay()


@visit(usual=4)
async def test_driver_with_money_for_only_one_hour_can_park(site):
    await site.car_park()
    driver = await site.parker(euros=6)
    await driver.enter()
    await rest(40 * MINUTE)
    await driver.leave()


@pytest.mark.slow
@visit(usual=6)
async def test_pays_two_hours_by_bank_card(site):
    await site.car_park(bank=True)
    driver = await site.parker()
    await driver.enter()
    await rest(115 * MINUTE)
    await driver.leave()


@pytest.mark.parametrize("bank", [False, True])
@visit(usual=8)
async def test_stay_paid_in_two_parts_gets_one_receipt_with_the_total(site, bank):
    await site.car_park(bank=bank)
    driver = await site.parker()
    await driver.enter()
    await rest(70 * MINUTE)
    await driver.leave()

    total = re.search(r"([\d.]+)\s€ Total", await driver.phone.open())[1]
    assert float(total) == pytest.approx(7, abs=0.1)

    (link,) = re.findall('href="([^"]+/receipt)"', driver.phone.page)
    receipt = await driver.phone.open(link)
    line = rf"Parking 1 h 10 min(?: (\d+) s)? at 6.00 €/h {total} €"
    found = re.search(rf"Number 1 .* Duration 1 h 10 min {line} Total {total}", receipt)
    assert found, receipt
    assert float(total) == pytest.approx(7 + int(found[1] or 0) / 600, abs=0.015)


@pytest.mark.parametrize(
    ("pricing", "euros"),
    slow_after(
        1,
        [
            ({"grace_s": 600}, 15),
            ({"longest_s": 2 * HOUR}, 18),
            ({"elements": {"step": HOUR}}, 18),
            ({"elements": {"from_s": HOUR}}, 9),
        ],
    ),
    ids=["grace", "two hours at most", "started hours", "first hour free"],
)
@visit(usual=4)
async def test_two_and_a_half_hours_cost_the_list_price_of_each_tariff(site, pricing, euros):
    time = Element(kind=ElementKind.TIME, price=6 * TOKEN, **pricing.pop("elements", {}))
    overstay = Element(kind=ElementKind.PARKING_TIME, price=12 * TOKEN)
    await site.car_park(pricing={"tariff": Tariff(elements=(time, overstay)), **pricing})
    driver = await site.parker()
    await driver.enter()
    await rest(150 * MINUTE)
    driver.drive_up("exit")
    await driver.pay_for_exit()
    await driver.get_through()
    await driver.check_price(euros, tolerance=0.15)


@visit(usual=4)
async def test_three_queued_cars_all_get_in_although_the_second_driver_pays_first(site):
    await site.car_park()
    drivers = [await site.parker() for _ in range(3)]
    await gather(*(each.enter(takes_s=s) for each, s in zip(drivers, (30, 15, 50), strict=True)))
    await wait(20 * MINUTE)
    for each in drivers:
        await each.leave()


@visit(usual=4)
async def test_all_cars_get_out_if_the_barrier_opened_for_one_driver_lets_out_the_car_in_front(
    site,
):
    await site.car_park()
    owing, first, second = [await site.parker() for _ in range(3)]
    await owing.enter()
    await rest(2 * HOUR)
    await first.enter()
    await second.enter()
    await wait(10 * MINUTE)
    await gather(first.leave(after_s=60), second.leave())
    await owing.leave()


@visit(usual=5)
async def test_lost_ticket_costs_the_list_price(site):
    await site.car_park(settings={"owed_s_max": HOUR})
    owing, driver = await site.parker(), await site.parker()
    await owing.enter()
    await rest(3 * HOUR)
    driver.drive_up("exit")
    await driver.scan()
    await driver.scan(driver.phone.link("I have no ticket"))
    await driver.pay("open the exit")
    await driver.get_through()
    await driver.check_price(6)
