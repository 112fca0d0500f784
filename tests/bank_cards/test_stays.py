"""Visitors park with a bank card: nobody is locked in, and refunds reach the bank."""

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import msgspec
import pytest

from ledger_core import TOKEN
from parking_agent import ParkingPricing
from tangleway.kiosk.bank import sales
from tangleway.kiosk.sales import refunds
from tangleway.runtime import Refunds
from tests.support.kiosk.bank_card_town import CENT, SQUARE, Street, Visitor, open_street
from tests.support.kiosk.parked_visitors import SENSED, fail_during_payment
from tests.support.kiosk.refunded_stays import WITHIN_S, refund
from tests.support.patience import beside
from tests.support.town.bad_luck import LONG_HOLDS
from tests.support.town.shops import car_park, tariff

ENTRY = "/at/square"

FOREVER = 10**9


@pytest.fixture
async def street(tmp_path: Path) -> AsyncIterator[Street]:
    async with open_street(tmp_path, SQUARE, speed=10) as found:
        yield found


async def parked(street: Street) -> Visitor:
    visitor = await street.visitor()
    await visitor.choose_bank(ENTRY)
    await visitor.pay()
    await visitor.until("Your exit code is")
    await street.town.clock.sleep(30)
    return visitor


async def check_left(street: Street, visitor: Visitor) -> None:
    await visitor.until("Nothing is due")
    money = await street.stripe.money()
    assert {status for status, _ in money} == {"succeeded"}
    assert sum(cents for _, cents in money) == pytest.approx(street.earned(), abs=len(money) - 1)
    assert not street.shop.backend.cars


async def test_code_issued_on_entering_the_car_park_opens_the_exit_from_another_phone(
    street: Street,
) -> None:
    code = re.search(r"exit code is (\w{3}-\w{3}-\w{3})", (await parked(street)).text)[1]
    (session,) = street.stripe.sessions.values()
    assert code in str(session.order)

    other = await street.visitor()
    assert code not in await other.load(f"/sale/{(await street.sale()).number}")
    await other.load("/at/square")
    assert "This code is not known here" in await other.tap(
        "Show my parking session", code="AAA-AAA-AAA"
    )
    await other.tap("Show my parking session", code=code.lower().replace("-", " "))
    await other.tap("I am at the exit")
    await check_left(street, other)
    assert len(street.stripe.sessions) == 1


async def test_parking_fee_still_owed_after_a_kiosk_restart_is_paid_by_a_second_card_payment(
    street: Street,
) -> None:
    """The kiosk was restarted, so the first payment has ended."""
    visitor = await parked(street)
    await street.kill()
    await street.start()
    await street.until_ended()
    await street.town.clock.sleep(30)

    code = re.search(r"exit code is ([\w-]+)", await visitor.load("/at/square"))[1]
    other = await street.visitor()
    await other.load(f"/sale/{(await street.sale()).number}")
    assert "You owe" in await other.tap("Show my parking session", code=code)
    await other.tap("Pay by card")
    await other.pay()
    await check_left(street, other)
    assert len(street.stripe.sessions) == 2


async def test_car_that_entered_with_a_prepaid_card_can_pay_its_exit_by_bank_card(
    street: Street,
) -> None:
    visitor = await street.visitor()
    await visitor.load(ENTRY)
    await visitor.tap("Park for", code=await street.cards.issue(30 * TOKEN))
    await visitor.until("Keep this page")
    await street.kill()
    await street.start()
    await street.until_ended()
    await street.town.clock.sleep(30)

    await visitor.choose_bank("/at/square")
    await visitor.pay()
    await visitor.until("Nothing is due")
    assert await street.stripe.money() == [("succeeded", (await street.sale()).paid // CENT)]
    assert not street.shop.backend.cars


async def test_lost_ticket_fee_can_be_paid_by_bank_card(tmp_path: Path) -> None:
    square = car_park(pricing=SQUARE.pricing, exit=SENSED)
    async with (
        open_street(tmp_path, square, speed=10) as street,
        beside(street.shop.backend.watch()),
    ):
        seller, visitor = street.shop.backend, await street.visitor()
        await street.town.clock.sleep(30)
        seller._exit.vehicle_comes()
        await visitor.load("/no-ticket/square")
        await visitor.until("I have a prepaid card")
        await visitor.tap("Pay by card")

        leaving = asyncio.create_task(seller._exit.drive_through())
        await visitor.pay()
        await check_left(street, visitor)
        await leaving


async def test_payment_that_arrives_too_late_for_the_entry_barrier_is_cancelled(
    street: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sales, "BARRIER_US", 10_000_000)
    visitor = await street.visitor()
    await visitor.choose_bank(ENTRY)
    await street.kill()
    await visitor.pay(closes="yes")
    await street.town.clock.sleep(20)
    await street.start()

    (session,) = street.stripe.sessions.values()
    visitor.address = session.order["success_url"]
    await visitor.until("Nothing was paid Your payment has arrived too late")
    assert (await street.stripe.money(), street.earned()) == ([("canceled", 0)], 0)


async def test_refund_is_made_only_once_although_stripes_response_is_lost(
    street: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its answer is lost, and Stripe has forgotten the idempotency key before the next request."""
    monkeypatch.setattr(refunds, "CHECK_S", 5.0)
    visitor = await parked(street)
    await visitor.tap("I am at the exit")
    await check_left(street, visitor)
    paid = street.earned()

    street.stripe.faults = [("lost", "refunds")]
    await refund(street.town, street.shop.runtime, 20 * CENT)
    await street.until(lambda: not street.stripe.faults)
    street.stripe._answers.clear()
    await visitor.until("back.")
    assert (await street.sale()).refunded == 20 * CENT
    assert await street.stripe.money() == [("succeeded", paid - 20)]


async def test_parking_longer_than_the_card_authorisation_still_pays_the_actual_cost(
    street: Street,
) -> None:
    """The reserved money is taken a day before, and the exit stays shut until the visitor taps."""
    street.stripe.authorisation_s = 86_400 + 5
    visitor = await parked(street)
    ((status, early),) = await street.stripe.money()
    assert (status, len(street.shop.backend.cars)) == ("succeeded", 1)

    street.stripe.faults = [("lost", "refunds")]
    await visitor.tap("I am at the exit")
    await check_left(street, visitor)
    assert street.earned() < early
    assert street.stripe.faults == []


async def test_a_car_leaves_while_the_ledger_is_offline(street: Street) -> None:
    """The ledger stays offline until the authorisation is nearly over."""
    visitor = await parked(street)
    await street.kill()
    await street.start()
    await street.until_ended()
    await street.town.clock.sleep(30)

    street.town.ledger.offline, street.stripe.authorisation_s = FOREVER, 86_400 + 30
    await visitor.choose_bank("/at/square")
    await visitor.pay()
    await visitor.until("You have left")
    while (await street.stripe.money())[1][0] != "succeeded":
        await street.town.clock.sleep(10)

    street.town.ledger.offline = 0
    await check_left(street, visitor)


async def test_car_that_owes_nothing_more_leaves_without_a_second_card_payment(
    tmp_path: Path,
) -> None:
    flat = ParkingPricing(tariff=tariff(flat=2 * TOKEN), occupancy_percent=0)
    async with open_street(tmp_path, car_park(pricing=flat), speed=10) as street:
        visitor = await parked(street)
        await street.kill()
        await street.start()
        await street.until_ended()

        await visitor.until("Your car is still inside")
        assert "prepaid" not in visitor.text
        await visitor.tap("Open the exit")
        await check_left(street, visitor)
        assert len(street.stripe.sessions) == 1


@pytest.mark.parametrize("has_expired", [False, True])
async def test_a_car_leaves_while_stripe_is_offline(street: Street, has_expired: bool) -> None:
    """A restart has ended the first sale. Its cost is taken later, even after another restart."""
    visitor = await parked(street)
    await street.kill()
    street.stripe.is_offline = True
    await street.start()
    await visitor.until("You owe")
    await street.town.clock.sleep(30)
    await visitor.load()
    await visitor.tap("Pay and open", code=await street.cards.issue(30 * TOKEN))
    await visitor.until("Nothing is due")
    assert not street.shop.backend.cars

    cents = (await street.sale()).paid // CENT
    await street.kill()
    if has_expired:
        street.stripe.end_authorisations()
    street.stripe.is_offline = False
    await street.start()
    await street.town.clock.sleep(30)

    sale = await street.sale()
    assert cents >= 50
    assert await street.stripe.money() == [("canceled", 0) if has_expired else ("succeeded", cents)]
    assert (sale.paid // CENT, sale.unpaid // CENT) == ((0, cents) if has_expired else (cents, 0))


async def test_parking_can_be_paid_in_several_amounts_below_stripes_minimum(tmp_path: Path) -> None:
    """The driver pays in the bay whenever the exit has stopped waiting for the car."""
    prices = tariff(flat=TOKEN, time=TOKEN // 2, parking_time=TOKEN // 2)
    pricing = ParkingPricing(tariff=prices, occupancy_percent=0)
    square = car_park(pricing=pricing, exit=SENSED, leave_within_s=60)
    async with open_street(tmp_path, square, speed=10) as street:
        visitor = await parked(street)
        await visitor.tap("I am at the exit")
        for _ in range(4):
            await visitor.until("You have paid")
            await visitor.until("Pay by card")
            await visitor.tap("Pay by card")
            await visitor.pay()

        await street.shop.backend._exit.drive_through()
        await check_left(street, visitor)
        assert all(cents < 50 for _, cents in (await street.stripe.money())[1:])


def exit_code(text: str) -> str:
    return re.search(r"exit code is ([\w-]+)", text)[1]


async def test_the_exit_code_can_be_typed_while_the_ledger_is_offline(street: Street) -> None:
    code = exit_code((await parked(street)).text)
    street.town.ledger.offline = FOREVER
    other = await street.visitor()
    await other.load("/at/square")
    assert "I am at the exit" in await other.tap("Show my parking session", code=code)


async def test_entering_the_exit_code_on_another_phone_after_paying_offers_to_reopen_the_exit(
    street: Street,
) -> None:
    visitor = await parked(street)
    code = exit_code(visitor.text)
    await visitor.tap("I am at the exit")
    await check_left(street, visitor)

    other = await street.visitor()
    await other.load("/at/square")
    assert "Open it again" in await other.tap("Show my parking session", code=code)


async def test_forged_qr_code_cannot_attach_another_drivers_parking_session_to_a_phone(
    street: Street,
) -> None:
    """The code leads to the return address of a payment that the thief has just made."""
    driver = await parked(street)
    own = driver.address
    await parked(street)

    page = await driver.load(f"/bank/{(await street.sale(1)).number}")
    assert "This phone does not know whose car this is" in page
    await driver.load("/at/square")
    assert driver.address == own


async def test_stripe_return_url_in_another_browser_shows_the_parking_only_after_confirmation(
    street: Street,
) -> None:
    """A bank's app may open it in another browser, but so may a false code."""
    await parked(street)
    other, address = await street.visitor(), f"/bank/{(await street.sale()).number}"
    assert "Have you just paid at square" in await other.load(address)
    assert "Park for up to" in await other.load("/at/square")

    await other.load(address)
    assert "I am at the exit" in await other.tap("Yes, I have paid")
    assert "I am at the exit" in await other.load("/at/square")


@pytest.mark.parametrize("is_late", [False, True])
async def test_car_can_exit_while_its_payment_waits_for_the_offline_ledger(
    tmp_path: Path, *, is_late: bool
) -> None:
    """The driver has paid, but comes too late to the exit, or another car takes the opening."""
    square = car_park(pricing=SQUARE.pricing, exit=SENSED, leave_within_s=60)
    async with (
        open_street(tmp_path, square) as street,
        beside(street.shop.backend.watch()),
        street.town.clock.timeout(3_600),
    ):
        visitor, gate = await parked(street), street.shop.backend._exit
        street.town.ledger.offline = FOREVER
        await visitor.tap("I am at the exit")
        if is_late:
            await street.town.clock.sleep(180)
            await visitor.choose_bank("/at/square")
            await visitor.pay()
            await visitor.until("You have left")
            assert "Open the exit again" in await visitor.load("/at/square")
            await gate.drive_through()
        else:
            await gate.drive_through()
            await visitor.until("Open it again")
            leaving = asyncio.create_task(gate.drive_through())
            assert "The exit opens again" in await visitor.tap("Open it again")
            await leaving

        street.town.ledger.offline = 0
        await street.until_ended()
        await visitor.load(f"/sale/{(await street.sale()).number}")
        await check_left(street, visitor)


@pytest.mark.parametrize("then", ["nothing", "restart", "refund", "expiry"])
async def test_exit_paid_again_while_the_ledger_is_down_reserves_only_the_missing_amount(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, then: str
) -> None:
    monkeypatch.setattr(refunds, "CHECK_S", 5.0)
    square = car_park(pricing=SQUARE.pricing, exit=SENSED, ledger=LONG_HOLDS)
    async with (
        open_street(tmp_path, square) as street,
        beside(street.shop.backend.watch()),
        street.town.clock.timeout(7_200),
    ):
        visitor, clock = await parked(street), street.town.clock
        await street.kill()
        await street.start()
        await street.until_ended()
        await clock.sleep(1_200)

        street.town.ledger.dropped_hold = FOREVER
        if then == "expiry":
            street.stripe.authorisation_s = 86_400 + 400
        await visitor.choose_bank("/at/square")
        await visitor.pay()
        await clock.sleep(300)
        stuck = await street.sale(1)
        due = (await street.kiosk.way_out(stuck)).at_most
        await visitor.choose_bank("/at/square")
        await visitor.pay()
        await street.shop.backend._exit.drive_through()
        payments = street.kiosk._payments.records
        assert (await payments.get((await street.sale(2)).number)).order.amount < due // 2

        if then == "restart":
            await street.kill()
            await street.start()
        if then == "expiry":
            await clock.sleep(200)
            assert {status for status, _ in await street.stripe.money()} == {"succeeded"}
        street.town.ledger.offline = 0
        await street.until_ended()
        await check_left(street, visitor)
        late, earned = await street.sale(2), street.earned()
        assert (len(late.payment_id.split()), late.unpaid) == (2, 0)

        if then == "refund":  # It is more than the last authorisation has paid.
            entry = await street.shop.runtime.journal.session(late.dialogue)
            given = Refunds(street.shop.runtime)
            await given.give_back(entry, 300 * CENT, within_s=WITHIN_S)
            await given.close()
            await visitor.until("back.")
            money = sum(cents for _, cents in await street.stripe.money())
            assert money == pytest.approx(earned - 300, abs=1)


@asynccontextmanager
async def car_that_owes(tmp_path: Path) -> AsyncIterator[tuple[Street, Visitor]]:
    """Park a car whose first sale a restart has ended, at a car park with long holds."""
    square = car_park(pricing=SQUARE.pricing, exit=SENSED, ledger=LONG_HOLDS)
    async with (
        open_street(tmp_path, square) as street,
        beside(street.shop.backend.watch()),
        street.town.clock.timeout(7_200),
    ):
        visitor = await parked(street)
        await street.kill()
        await street.start()
        await street.until_ended()
        await street.town.clock.sleep(600)
        yield street, visitor


async def test_crash_while_carrying_credit_over_to_a_later_card_payment_counts_nothing_twice(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the next form would ask the bank for too little."""
    async with car_that_owes(tmp_path) as (street, visitor):
        street.town.ledger.offline = FOREVER
        await visitor.choose_bank("/at/square")
        await visitor.pay()
        await visitor.until("You have left")
        assert await street.kiosk.open_again(await street.sale(1))
        await street.town.clock.sleep(5)
        fail_during_payment(street.town.ledger, "dropped_hold", monkeypatch)
        await street.town.clock.sleep(18 * 60)

        move, has_moved = street.kiosk._payments.move, asyncio.Event()

        async def move_and_hang(*numbers: str, **amounts: int) -> None:
            await move(*numbers, **amounts)
            has_moved.set()
            await asyncio.Event().wait()

        street.kiosk._payments.move = move_and_hang
        await visitor.choose_bank("/at/square")
        await visitor.pay()
        await has_moved.wait()
        await street.kill()
        await street.start()
        await street.town.clock.sleep(150)

        number = (await street.sale(2)).number
        await visitor.load(f"/sale/{number}")
        assert "More is due by now" in await visitor.tap("Open it again")
        await street.until(lambda: street.kiosk.live(number) is None)
        await visitor.choose_bank("/at/square")
        await visitor.pay()
        async with street.town.clock.timeout(60):
            await street.shop.backend._exit.drive_through()
        monkeypatch.undo()
        street.town.ledger.offline = 0
        await street.until_ended()

        # Each sale is rounded to whole cents by itself.
        made = [await street.sale(index) for index in range(len(street.stripe.sessions))]
        taken = sum(cents for _, cents in await street.stripe.money()) * CENT
        rounding = sum(each.rounding for each in made)
        assert taken - rounding == street.town.balance("square")


async def test_phone_whose_prepaid_card_is_in_use_can_park_a_second_car_by_bank_card(
    street: Street,
) -> None:
    """A couple has one prepaid card on both phones, and the second driver pays by bank card."""
    code = await street.cards.issue(30 * TOKEN)
    first, second = await street.visitor(), await street.visitor()
    await second.load(f"/card/{code}")
    await second.tap("Use it on this phone", remember="on")
    await first.load(ENTRY)
    await first.tap("Park for", code=code)
    await first.until("Keep this page")

    assert "For a second car, use another card" in await second.load(ENTRY)
    await second.tap("Forget my card")
    assert "Checkout" in await second.choose_bank(ENTRY)


async def test_kiosk_sets_aside_one_shared_sum_for_exit_fees_instead_of_one_per_parked_car(
    tmp_path,
) -> None:
    """Each stop releases the card authorisation.

    A session that a restart has ended keeps its own price.
    """
    square = msgspec.structs.replace(SQUARE, bays=6, exit=SENSED)
    async with open_street(tmp_path, square, speed=10) as street:
        await parked(street)
        booked = (await street.sale()).quote.at_most
        for _ in range(4):
            await (await parked(street)).tap("I am at the exit")
            await street.until(lambda: len(street.kiosk._live) == 1)
        kept = street.settings.up_to + sum(each.paid for each in street.kiosk.sales.inside())
        assert 4 * booked > street.kiosk.sales.kept_for_exits() == kept

        await street.kill()
        await street.start()
        await street.until_ended()
        assert street.kiosk.sales.kept_for_exits() == kept + booked
