"""A parked car's button names its sum and takes at most that, and its page follows the price."""

import re

import pytest

from ledger_core import TOKEN
from parking_agent import TollPricing
from parking_agent.settings import BarrierSettings
from tangleway.buying import RunningPurchase
from tangleway.kiosk.offers.named_sums import way_out_sum
from tangleway.negotiation import Element, ElementKind, Tariff
from tests.support.parking.queued_gate import QUEUED_GATE, Lane, QueuedGate
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.support.town.shops import gate
from tests.visits.person import Person
from tests.visits.sale_stage import BANDS, open_at, parked_at, until_state
from tests.visits.stage import visit
from tests.visits.virtual_time import HOUR, MINUTE, now, rest, wait

ONE = {"usual": 12, "drivers": ["ocpp16"]}

SIX_MINUTES = Tariff(
    elements=(
        Element(kind=ElementKind.FLAT, price=2_800_000, until_s=6 * MINUTE),
        Element(kind=ElementKind.FLAT, price=5_000_000, from_s=6 * MINUTE),
    )
)

STARTED_HOURS = Tariff(
    elements=tuple(
        Element(kind=kind, price=2 * TOKEN, step=HOUR)
        for kind in (ElementKind.TIME, ElementKind.PARKING_TIME)
    )
)

ASKS_AGAIN = "More is due by now"


def main_buttons(phone):
    main = re.search("(?s)<main.*</main>", phone.page)[0]
    return re.findall("<button(?![^>]*class=)[^>]*>([^<]*)", main)


def minutes_between(phone, first, second):
    """Return the time between two labelled times of day on a page. [min]"""
    times = (re.search(rf"{each} (\d\d):(\d\d)", phone.text) for each in (first, second))
    start, end = (int(each[1]) * 60 + int(each[2]) for each in times)
    return (end - start) % (24 * 60)


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize(("waits_s", "euros"), [(0, 2.80), (MINUTE, 5.00)])
@visit(**ONE)
async def test_button_keeps_its_band_or_asks_again(site, is_restarted, waits_s, euros):
    """A restart ends the first sale, so the second band is then paid as a way out."""
    parker = await parked_at(site, minutes=2, tariff=SIX_MINUTES)
    phone = parker.phone
    if is_restarted:
        await site.restart_kiosk()
    await wait(parker.entered_s + 5.5 * MINUTE - now())
    await phone.open()
    assert phone.sums("pays") == ([] if is_restarted else [2.80])
    assert minutes_between(phone, "Entered", "From") in {6, 7}

    await wait(waits_s)
    parker.drive_up("exit")
    await parker.press("I am at the exit|Open the exit")
    if waits_s:
        if is_restarted:
            await until_state(phone, "due")
        assert ASKS_AGAIN in phone.text
        assert phone.sums("pays") == [2.20 if is_restarted else 5.00]
        assert not parker.passing.done()
        await parker.press("I am at the exit|open the exit")
    await parker.get_through()
    await parker.check_price(euros, tolerance=0.001)


@visit(**ONE)
async def test_tap_that_reaches_the_car_park_late_takes_only_the_named_sum(site, monkeypatch):
    async def stop_late(purchase, reason, stop=RunningPurchase.stop):
        await wait(MINUTE)
        await stop(purchase, reason)

    parker = await parked_at(site, minutes=5.5, tariff=SIX_MINUTES)
    monkeypatch.setattr(RunningPurchase, "stop", stop_late)
    await parker.pay_for_exit()
    await wait(MINUTE)
    parker.drive_up("exit")
    await parker.get_through()
    await parker.check_price(2.80, tolerance=0.001)
    await parker.phone.open()
    await parker.phone.open(parker.phone.link("Receipt"))
    assert parker.phone.sums("total") == [2.80]


@pytest.mark.parametrize("minutes", [11, 70])
@visit(**ONE)
async def test_hourly_sum_is_up_to_date_holds_for_minutes_and_then_asks_again(site, minutes):
    parker = await parked_at(site, minutes=minutes)
    phone = parker.phone
    await phone.open()
    shown = sum(phone.sums("cost") + phone.sums("due") + phone.sums("paid"))
    assert shown == pytest.approx(6 * (now() - parker.entered_s) / HOUR, abs=0.03)
    assert "data-refresh" in phone.page
    assert "Price now 6.00 €/h" in phone.text

    await rest(25 * MINUTE)
    await parker.press("I am at the exit|open the exit")
    assert ASKS_AGAIN in phone.text
    (named,), before = phone.sums("pays"), sum(phone.sums("paid"))

    await wait(3 * MINUTE)
    parker.drive_up("exit")
    await parker.press("I am at the exit|open the exit")
    await parker.get_through()
    await until_state(phone, "paid")
    assert named - 0.15 < phone.sums("paid")[0] - before <= named


@visit(**ONE)
async def test_started_hour_is_named_exactly_with_the_time_of_the_next(site):
    parker = await parked_at(site, minutes=80, tariff=STARTED_HOURS, euros=4)
    phone = parker.phone
    await until_state(phone, "due")
    assert phone.sums("pays") == phone.sums("due") == [2.00]
    assert minutes_between(phone, "Entered", "From") == 120
    assert re.search(r"From \S+ 4.00 €", phone.text)

    parker.drive_up("exit")
    await parker.press("open the exit")
    await parker.get_through()


def test_button_covers_the_further_minute_that_an_older_car_park_demands():
    debt = Element(kind=ElementKind.FLAT, price=2 * TOKEN)
    tariff = Tariff(elements=(debt, *STARTED_HOURS.elements))
    assert way_out_sum(tariff, speed=1, exit_for_debt=False) == 4 * TOKEN


@visit(**ONE)
async def test_free_time_ends_on_the_open_page_and_a_free_stay_with_a_good_trip(site):
    parker = await parked_at(site, minutes=2, free_s=10 * MINUTE)
    phone = parker.phone
    await phone.open()
    assert phone.sums("pays") == [0]
    parker.drive_up("exit")
    await parker.press("I am at the exit")
    await parker.get_through()
    await until_state(phone, "left-for-free")

    await parker.enter()
    await site.restart_kiosk()
    await until_state(phone, "exit-free")
    assert 'http-equiv="refresh"' in phone.page
    await rest(10 * MINUTE)
    await until_state(phone, "due")


@visit(**ONE)
async def test_small_card_is_warned_and_two_cards_with_cents_to_spare_open_the_exit(site):
    parker = await parked_at(site, minutes=80, euros=7)
    phone = parker.phone
    await until_state(phone, "due")
    (due,) = phone.sums("due")
    assert f"Your card holds 1.00 €, but you owe {due:.2f} €" in phone.text
    assert phone.text.count("Your card holds") == 1

    parker.drive_up("exit")
    second = await new_card(site.kiosk, round((due - 1 + 0.02) * 100) * TOKEN // 100)
    await parker.press("open the exit", code=second)
    assert [each.strip() for each in main_buttons(phone)] == ["Pay with both cards"]
    await parker.press("Pay with both cards")
    await wait(15)
    assert parker.passing.done()


@visit(**ONE)
async def test_paid_exit_names_its_deadline_and_does_not_blame_a_healthy_ledger(site):
    parker = await parked_at(site, minutes=30, tariff=BANDS)
    phone = parker.phone
    await parker.pay_for_exit()
    for _ in range(20):
        assert "ledger" not in await phone.open()
        await wait(1)
    assert phone.state == "exit-paid"
    seconds = site.clock.now_us() // 10**6 + 15 * MINUTE - 20
    assert f":{seconds // MINUTE % 60:02}" in re.search(r"drive up to it by \S+", phone.text)[0]


@visit(**ONE)
async def test_entry_without_a_car_promises_nothing_and_needs_no_code_again(site):
    await site.car_park()
    parker = await site.parker()
    phone = parker.phone
    await parker.scan()
    await parker.pay()
    while phone.state != "nothing-paid":
        assert "opens" not in phone.text
        await wait(1)
        await phone.open()
    assert "No car is detected" in phone.text

    parker.drive_up("entry")
    await parker.scan(phone.link("Try again"))
    await parker.press("Park for")
    await parker.get_through()


@visit(**ONE)
async def test_page_of_a_full_car_park_updates_itself(site):
    await site.car_park(settings={"bays": 1})
    first, second = await site.parker(), await site.parker()
    await first.enter()
    await second.scan()
    assert "This car park is full" in second.phone.text
    assert "data-refresh" in second.phone.page
    await first.leave()
    assert "Park for" in await second.phone.open()


@visit(**ONE)
async def test_estimate_and_button_use_the_typed_card(site):
    await open_at(site, "16:41", kw=11)
    driver = await site.driver(euros=10)
    phone = driver.phone
    await driver.scan()
    assert phone.page.index("Charge for up to") < phone.page.index("Show start and cost")
    await driver.press("Show start and cost", ready_by="00:00")
    assert "Starts now" in phone.text

    await driver.press("Show start and cost", ready_by="00:00", code=driver.code)
    assert phone.sums("pays") == [10]
    assert "Ready by 00:00" in re.search("(?s)<svg viewBox.*?</svg>", phone.page)[0]
    start = re.search(r"Starts at about \S+", phone.text)[0]
    await driver.plug()
    await driver.press("Charge for up to", ready_by="00:00")
    await until_state(phone, "waits-for-price", within_s=5 * MINUTE)
    assert start[:-1] in phone.text


@visit(**ONE)
async def test_unused_toll_names_its_deadline_and_then_says_that_it_was_refunded(site):
    QueuedGate.lanes = {"gate": Lane(site.clock)}
    barrier = BarrierSettings(driver=QUEUED_GATE, options={"sensor": True})
    await site.toll_gate(gate(gate=barrier, pricing=TollPricing(classes={"car": 3 * TOKEN})))
    payer = Person(site, await new_card(site.kiosk))
    await payer.scan("/at/gate")
    await payer.pay("Pay the toll")
    await until_state(payer.phone, "toll-paid")
    assert re.search(r"not used by \d\d:\d\d", payer.phone.text)
    assert "data-refresh" in payer.phone.page

    await rest(15 * MINUTE)
    await until_state(payer.phone, "toll-refunded", within_s=2 * MINUTE)
    assert "good trip" not in payer.phone.text
