"""A stay needs its money only once, even if a payment at the exit is stuck."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest

from ledger_core.units import S_PER_MINUTE
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.negotiation import Refusal
from tests.support.kiosk.parked_visitors import (
    FOREVER,
    SENSED,
    Stay,
    ended,
    fail,
    fail_during_payment,
    long_stay,
    miss_car,
    promise,
    promised,
)
from tests.support.kiosk.town_kiosk import TownKiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.shares import slow_after
from tests.support.town.shops import car_park
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("step", slow_after(1, ["dropped_hold", "lost_hold", "collected"]))
async def test_exit_opens_with_money_reserved_by_a_stuck_deferred_payment(
    town: Town, monkeypatch: pytest.MonkeyPatch, step: str, *, restarts: bool
) -> None:
    async with long_stay(town) as (stay, earned):
        await stay.get_stuck(step, monkeypatch)
        (parked_car,) = stay.shop.backend.cars
        await stay.pay_again()
        async with town.clock.timeout(S_PER_MINUTE):
            await stay.shop.backend._exit.drive_through()
        due = parked_car.paid + parked_car.promised
        if restarts:
            await stay.start_kiosk()

        town.ledger.offline = 0
        await town.clock.sleep(5 * S_PER_MINUTE)
        assert await stay.check_books(earned) == due
        assert await stay.at.kiosk.stays_of(stay.card) == []


@pytest.mark.parametrize("step", ["dropped_hold", "lost_hold"])
async def test_exit_opens_with_money_reserved_by_a_stuck_exit_payment(
    town: Town, step: str
) -> None:
    """The ledger fails only during the payment, so the first sale has promised nothing."""
    async with long_stay(town) as (stay, earned):
        kiosk = stay.at.kiosk
        setattr(town.ledger, step, FOREVER)
        await kiosk.begin("leaving", stay.card, await kiosk.way_out(await kiosk.sale(stay.number)))
        await town.clock.sleep(5 * S_PER_MINUTE)
        await stay.pay_again()
        async with town.clock.timeout(S_PER_MINUTE):
            await stay.shop.backend._exit.drive_through()

        town.ledger.offline = 0
        await town.clock.sleep(5 * S_PER_MINUTE)
        await stay.check_books(earned)
        assert (await kiosk.sale("leaving")).paid == 0 < (await kiosk.sale("late")).paid
        assert await kiosk.stays_of(stay.card) == []


async def test_a_phone_opens_the_exit_although_most_money_of_its_card_is_reserved(
    town: Town, tmp_path: Path
) -> None:
    async with long_stay(town) as (stay, _):
        at = stay.at
        shown = await at.kiosk.way_out(await at.kiosk.sale(stay.number))
        town.ledger.dropped_hold = FOREVER
        await at.kiosk.begin("leaving", stay.card, shown)
        await town.clock.sleep(3 * S_PER_MINUTE)
        spare = await at.cards.balance(stay.card) - shown.at_most // 2
        await at.cards.pay_out(stay.card, spare, by="staff")

        async with at.phones(tmp_path) as pages, phone_of(pages) as phone:
            await phone.load("/at/square")
            assert "and open the exit" in await phone.tap(code=stay.code)
            assert "The entry opens" not in await phone.tap()
        async with town.clock.timeout(S_PER_MINUTE):
            await stay.shop.backend._exit.drive_through()
        town.ledger.offline = 0


@pytest.mark.parametrize("failure", slow_after(1, ["offline", "killed", "old price"]))
async def test_parking_debt_is_still_paid_if_the_payment_that_replaced_a_stuck_one_fails_too(
    town: Town, monkeypatch: pytest.MonkeyPatch, failure: str
) -> None:
    """The car has left unseen, and its driver has moved the card's money to another card."""
    async with long_stay(town) as (stay, earned):
        old_price = await stay.at.kiosk.way_out(await stay.at.kiosk.sale(stay.number))
        await stay.get_stuck("dropped_hold", monkeypatch)
        at, amount = stay.at, stay.shop.backend.status["promised"]
        shown = await at.kiosk.way_out(await at.kiosk.sale("leaving"))
        if failure == "old price":  # The reservation no longer covers the debt.
            await at.cards.join(stay.card, into=await at.card(), by="staff")
            shown = old_price
        else:
            monkeypatch.setattr(at.kiosk._offers, "request_offer", fail)

        late = await at.kiosk.begin("late", stay.card, shown)
        while late.sale.reserved is None:
            await town.clock.sleep(0)
        if failure == "killed":
            await stay.start_kiosk()
        await town.clock.sleep(S_PER_MINUTE)
        monkeypatch.undo()

        town.ledger.offline = 0
        assert (await ended(stay.at, "late")).paid == amount
        assert (await ended(stay.at, "leaving")).paid == 0
        await stay.check_books(earned)


async def test_paying_the_exit_with_another_card_keeps_the_money_reserved_on_the_first(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with long_stay(town) as (stay, earned):
        await stay.get_stuck("dropped_hold", monkeypatch)
        at, stuck = stay.at, await stay.at.kiosk.sale("leaving")
        await at.kiosk.begin("late", await at.card(), await at.kiosk.way_out(stuck))
        await stay.shop.backend._exit.drive_through()
        assert (await at.kiosk.sale("leaving")).reserved == stuck.reserved

        town.ledger.offline = 0
        await town.clock.sleep(5 * S_PER_MINUTE)
        await stay.check_books(earned)


async def test_driver_can_leave_although_two_exit_payments_in_a_row_are_stuck(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The ledger is back just long enough for the second sale to begin a payment."""
    async with long_stay(town) as (stay, earned):
        await stay.get_stuck("dropped_hold", monkeypatch)
        kiosk, move = stay.at.kiosk, stay.at.cards.move

        async def move_and_bring_back_ledger(*numbers: str, **amounts: int) -> int:
            monkeypatch.undo()
            fail_during_payment(town.ledger, "dropped_hold", monkeypatch)
            return await move(*numbers, **amounts)

        monkeypatch.setattr(stay.at.cards, "move", move_and_bring_back_ledger)
        await stay.pay_again()
        await town.clock.sleep(3 * S_PER_MINUTE)
        late = await kiosk.sale("late")
        assert kiosk.live("late").sale.stage is SaleStage.BUYING

        # The card gets money for the time since, but not for the whole stay again.
        shown = await kiosk.way_out(late)
        more = await stay.at.cards.find(await stay.at.cards.issue(shown.at_most - late.reserved))
        await stay.at.cards.join(more, into=stay.card, by="staff")
        await kiosk.begin("last", stay.card, shown)
        async with town.clock.timeout(S_PER_MINUTE):
            await stay.shop.backend._exit.drive_through()
        town.ledger.offline = 0
        await town.clock.sleep(5 * S_PER_MINUTE)
        await stay.check_books(earned)


async def tap_until_ended(at: TownKiosk, number: str) -> int:
    """Ask for the exit every second, like a driver who wants to end a promise; return the cost."""
    while at.kiosk.live(number):
        with suppress(OfferRefusedError):
            await at.kiosk.open_again(await at.kiosk.sale(number))
        await at.town.clock.sleep(1)
    return (await ended(at, number)).paid


async def test_asking_to_reopen_the_exit_does_not_cancel_a_debt_left_unpaid_by_a_ledger_outage(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The payment has failed because of the ledger, which is no refusal of the car park."""
    async with long_stay(town) as (stay, _):
        await stay.get_stuck("dropped_hold", monkeypatch)
        amount, town.ledger.offline = stay.shop.backend.status["promised"], 0
        assert await tap_until_ended(stay.at, "leaving") == amount


async def test_asking_to_reopen_the_exit_does_not_cancel_a_payment_the_car_park_once_refused(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car park refuses for a while. Then the ledger fails, and the fault is repaired."""
    async with promised(town, car_park(exit=SENSED)) as (shop, at):
        amount = shop.backend.status["promised"]
        await miss_car(at, outage_s=16 * S_PER_MINUTE)
        monkeypatch.setattr(
            shop.backend, "reserve_or_refuse", lambda _: Refusal("the register is broken")
        )
        town.ledger.offline = 0
        while not (await at.kiosk.sale("leaving")).refused_us:
            await town.clock.sleep(1)

        town.ledger.offline = FOREVER
        monkeypatch.undo()
        await town.clock.sleep(5 * S_PER_MINUTE)
        town.ledger.offline = 0
        assert await tap_until_ended(at, "leaving") == amount
        assert (await at.kiosk.sale("leaving")).refused_us == 0


async def test_crash_while_moving_reserved_money_to_a_new_exit_payment_allows_no_double_spend(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The cards have moved the money, but the stuck sale's record still names it."""
    async with long_stay(town) as (stay, earned):
        at, move, is_moved = stay.at, stay.at.cards.move, asyncio.Event()
        shown = await at.kiosk.way_out(await at.kiosk.sale(stay.number))
        town.ledger.dropped_hold = FOREVER
        await at.kiosk.begin("leaving", stay.card, shown)
        await town.clock.sleep(3 * S_PER_MINUTE)

        async def move_and_hang(*numbers: str, **amounts: int) -> None:
            await move(*numbers, **amounts)
            is_moved.set()
            await asyncio.Event().wait()

        monkeypatch.setattr(at.cards, "move", move_and_hang)
        await stay.pay_again()
        await is_moved.wait()
        await stay.start_kiosk()
        await town.clock.sleep(2 * S_PER_MINUTE)

        at = stay.at
        await at.cards.join(stay.card, into=await at.card(), by="staff")
        await at.kiosk.begin("last", stay.card, shown)
        assert (await ended(at, "last")).was_refused
        assert stay.shop.backend.status["promised"] == 0

        town.ledger.offline = 0
        await ended(at, "leaving")
        await stay.check_books(earned)


def hold_back_first_bill(stay: Stay, monkeypatch: pytest.MonkeyPatch) -> list[Callable[[], None]]:
    """Deliver no message once the car park bills the stay; return the deliveries that wait."""
    (parked_car,), waiting = stay.shop.backend.cars, list[Callable[[], None]]()

    def carry(deliver: Callable[[], None], **_: str) -> None:
        if parked_car.billed_in or waiting:
            waiting.append(deliver)
        else:
            deliver()

    monkeypatch.setattr(stay.town.network, "carry", carry)
    return waiting


async def test_late_bill_for_an_exit_payment_is_not_paid_once_a_second_attempt_has_replaced_it(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with long_stay(town) as (stay, earned):
        kiosk = stay.at.kiosk
        shown = await kiosk.way_out(await kiosk.sale(stay.number))
        waiting = hold_back_first_bill(stay, monkeypatch)
        await kiosk.begin("leaving", stay.card, shown)
        while not waiting:
            await town.clock.sleep(0)
        town.ledger.offline = FOREVER
        await town.clock.sleep(5 * S_PER_MINUTE)

        await kiosk.begin("late", stay.card, shown)
        await town.clock.sleep(1)
        assert (await kiosk.sale("leaving")).reserved == 0
        monkeypatch.undo()
        for deliver in waiting:
            deliver()
        town.ledger.offline = 0
        assert (await ended(stay.at, "leaving")).paid == 0
        await ended(stay.at, "late")
        await stay.check_books(earned)


async def test_driver_can_defer_payment_and_open_the_exit_after_a_failed_attempt_was_deleted(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car park knows the car by that payment's account, and its sensor misses the car."""
    async with long_stay(town) as (stay, _):
        at, kiosk = stay.at, stay.at.kiosk
        shown = await kiosk.way_out(await kiosk.sale(stay.number))
        hold_back_first_bill(stay, monkeypatch)
        await kiosk.begin("failed", stay.card, shown)
        await town.clock.sleep(5 * S_PER_MINUTE)
        monkeypatch.undo()
        assert (await ended(at, "failed")).was_refused
        await kiosk._past.forget("failed")  # The kiosk does so after an hour.

        await promise(at, stay.card, stay.number)
        assert await kiosk.open_again(await kiosk.sale("leaving"))
        await town.clock.sleep(5)
        assert stay.shop.backend._exit.pulses == 1
        town.ledger.offline = 0
