"""A promise to pay lasts for as long as it can open the exit."""

from collections.abc import Callable
from contextlib import AsyncExitStack, suppress
from inspect import iscoroutinefunction
from pathlib import Path

import pytest

from ledger_core import UnavailableError
from ledger_core.units import S_PER_HOUR, S_PER_MINUTE
from parking_agent import ParkingPricing
from parking_agent.passes.lane import NEXT_DRIVER_S
from tangleway.buying import OfferRefusedError
from tangleway.negotiation import Tariff
from tests.support.kiosk.parked_visitors import (
    FOREVER,
    SENSED,
    ended,
    fail,
    fail_during_payment,
    leave_without_ledger,
    lose_answers_after_promise,
    miss_car,
    park_and_kill_the_kiosk,
    parked,
    promise,
    promised,
)
from tests.support.kiosk.town_kiosk import PRICES, TownKiosk, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.shares import slow_after
from tests.support.town.bad_luck import LONG_HOLDS
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town, TownLedger

pytestmark = pytest.mark.heavy


class LedgerConnection:
    """One agent's connection to a ledger, which can break while others reach the ledger."""

    def __init__(self, ledger: TownLedger) -> None:
        self._ledger = ledger
        self.is_broken = False

    def __getattr__(self, name: str) -> object:
        member = getattr(self._ledger, name)
        return self._fail if self.is_broken and iscoroutinefunction(member) else member

    async def _fail(self, *_: object, **__: object) -> None:
        raise UnavailableError("the node is offline")


async def test_deferred_payment_can_open_the_exit_although_the_sensor_misses_the_car(
    town: Town,
) -> None:
    async with promised(town, car_park(exit=SENSED)) as (shop, at):
        assert await at.kiosk.open_again(await at.kiosk.sale("leaving"))
        await town.clock.sleep(5)
        assert shop.backend._exit.pulses == 1
        town.ledger.offline = 0


@pytest.mark.parametrize("outage_s", [5, 40 * S_PER_MINUTE])
async def test_deferred_payment_is_collected_although_the_sensor_missed_the_car(
    town: Town, outage_s: int
) -> None:
    async with promised(town, car_park(exit=SENSED)) as (shop, at):
        amount = shop.backend.status["promised"]
        await miss_car(at, outage_s=outage_s)
        town.ledger.offline = 0
        assert (await ended(at, "leaving")).paid == amount > 0
        assert (shop.backend.status["promised"], shop.backend._exit.pulses) == (0, 1)


async def test_driver_who_left_undetected_can_confirm_it_to_end_the_parking_at_no_extra_cost(
    town: Town, tmp_path: Path
) -> None:
    async with town.playing(limit_s=6_000), open_shop(town, car_park(exit=SENSED)) as shop:
        code, number = await park_and_kill_the_kiosk(town, "square")
        async with town_kiosk(town, "square") as at:
            card = await at.cards.find(code)
            await promise(at, card, number)
            await miss_car(at, outage_s=5)
            town.ledger.offline = 0
            await ended(at, "leaving")
            balance = await at.cards.balance(card)

            async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
                await phone.load("/at/square")
                assert "Have you left at " in await phone.tap(code=code)
                phone.text = phone.text.partition("</form>")[2]
                page = await phone.tap(do="left")
            assert ("Nothing is due" in page, "My car is still inside" in page) == (True, True)
            assert (shop.backend.cars, await at.cards.balance(card)) == ((), balance)


async def test_car_still_inside_can_leave_after_its_deferred_payment_is_collected(
    town: Town,
) -> None:
    async with promised(town, car_park(exit=SENSED)) as (shop, at):
        await miss_car(at, outage_s=5)
        town.ledger.offline = 0
        card, (parked_car,) = (await ended(at, "leaving")).payer, shop.backend.cars

        (inside,) = await at.kiosk.stays_of(card, "square")
        assert inside.number == "leaving", "the page that the driver has open shows the way out"
        await at.kiosk.begin("late", card, await at.kiosk.way_out(inside))
        await shop.backend._exit.drive_through()
        await ended(at, "late")
        assert shop.backend.cars == ()
        assert GRANT - await at.cards.balance(card) == parked_car.paid


async def test_car_that_overstays_a_deferred_payment_can_leave_during_the_outage(
    town: Town,
) -> None:
    async with promised(town, car_park(exit=SENSED)) as (shop, at):
        first = shop.backend.status["promised"]
        await miss_car(at, outage_s=20 * S_PER_MINUTE)
        with pytest.raises(OfferRefusedError, match="more is due"):
            await at.kiosk.open_again(await at.kiosk.sale("leaving"))
        sale = await ended(at, "leaving")
        assert sale.paid == 0

        await at.kiosk.begin("late", sale.payer, await at.kiosk.way_out(sale))
        await shop.backend._exit.drive_through()
        town.ledger.offline = 0
        assert (await ended(at, "late")).paid > first
        assert (shop.backend.cars, shop.backend.status["promised"]) == ((), 0)


@pytest.mark.parametrize("is_being_paid", [False, True])
async def test_car_that_missed_its_exit_time_can_leave_while_only_the_car_park_lacks_the_ledger(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_being_paid: bool
) -> None:
    connection = LedgerConnection(town.ledger)
    async with town.playing(limit_s=6_000), AsyncExitStack() as stack:
        with monkeypatch.context() as patch:
            patch.setattr(town, "ledger", connection)
            shop = await stack.enter_async_context(open_shop(town, car_park(exit=SENSED)))
        card, number = await parked(town, "square")
        at = await stack.enter_async_context(town_kiosk(town, "square"))
        await ended(at, number)
        connection.is_broken = True
        await promise(at, card, number)
        await miss_car(at, outage_s=5)
        town.ledger.offline = 0
        await town.clock.sleep(20 * S_PER_MINUTE)

        async with town.clock.timeout(5 * S_PER_MINUTE):
            while bool((sale := await at.kiosk.sale("leaving")).stay) != is_being_paid:
                await town.clock.sleep(1)
        if not is_being_paid:
            with pytest.raises(OfferRefusedError, match="more is due"):
                await at.kiosk.open_again(sale)
            async with town.clock.timeout(5 * S_PER_MINUTE):  # The kiosk may be trying to pay.
                sale = await ended(at, "leaving")
        await at.kiosk.begin("late", card, await at.kiosk.way_out(sale))
        await shop.backend._exit.drive_through()
        assert (sale.paid, shop.backend.cars) == (0, ())


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("step", slow_after(1, ["dropped_hold", "lost_hold", "collected"]))
async def test_a_driver_gets_out_if_the_ledger_fails_again_during_the_payment(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str, *, restarts: bool
) -> None:
    async with town.playing(limit_s=9_000), AsyncExitStack() as stack:
        settings = car_park(exit=SENSED, ledger=LONG_HOLDS)
        shop = await stack.enter_async_context(open_shop(town, settings))
        earned = town.balance("square")
        code, number = await park_and_kill_the_kiosk(town, "square")
        kiosk = await stack.enter_async_context(AsyncExitStack())
        at = await kiosk.enter_async_context(town_kiosk(town, "square"))
        card = await at.cards.find(code)
        await promise(at, card, number)
        await miss_car(at, outage_s=5)
        fail_during_payment(town.ledger, step, monkeypatch)
        await town.clock.sleep(20 * S_PER_MINUTE)
        assert town.ledger.offline
        if restarts:
            await kiosk.aclose()
            at = await kiosk.enter_async_context(town_kiosk(town, "square"))
            await town.clock.sleep(2 * S_PER_MINUTE)

        async with at.phones(tmp_path) as pages, phone_of(pages) as phone:
            await phone.load("/at/square")
            assert "and open the exit" in await phone.tap(code=code)
        await at.kiosk.confirm_left(await at.kiosk.sale(number))
        assert shop.backend.cars, "the page of an earlier sale changes no promise"
        shown = await at.kiosk.way_out(await at.kiosk.sale("leaving"))
        await at.kiosk.begin("late", card, shown)
        (parked_car,) = shop.backend.cars
        await shop.backend._exit.drive_through()
        due = parked_car.paid + parked_car.promised

        town.ledger.offline = 0
        await ended(at, "late")
        await ended(at, "leaving")
        await town.clock.sleep(S_PER_MINUTE)
        assert GRANT - await at.cards.balance(card) == town.balance("square") - earned == due
        assert (shop.backend.status["promised"], await at.kiosk.stays_of(card)) == (0, [])


async def promise_again(at: TownKiosk, step: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let the payment of a promise in doubt get stuck, and the sale "late" promise the rest."""
    await miss_car(at, outage_s=5)
    fail_during_payment(at.town.ledger, step, monkeypatch)
    await at.town.clock.sleep(18 * S_PER_MINUTE)
    stuck = await at.kiosk.sale("leaving")
    await at.kiosk.begin("late", stuck.payer, await at.kiosk.way_out(stuck))
    await at.town.clock.sleep(10)


async def test_second_deferred_payment_opens_the_exit_although_the_sensor_misses_the_car(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The car park knows the car by the account that is paying the first promise."""
    async with promised(town, car_park(exit=SENSED, ledger=LONG_HOLDS)) as (shop, at):
        await promise_again(at, "collected", monkeypatch)
        assert await at.kiosk.open_again(await at.kiosk.sale("late"))
        await town.clock.sleep(5)
        assert shop.backend._exit.pulses == 2
        town.ledger.offline = 0


@pytest.mark.parametrize("step", ["dropped_hold", "lost_hold"])
async def test_card_is_charged_once_if_a_second_exit_payment_replaces_a_stuck_deferred_one(
    town: Town, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    async with promised(town, car_park(exit=SENSED, ledger=LONG_HOLDS)) as (shop, at):
        await promise_again(at, step, monkeypatch)
        (parked_car,) = shop.backend.cars
        await shop.backend._exit.drive_through()
        due, town.ledger.offline = parked_car.paid + parked_car.promised, 0
        await town.clock.sleep(5 * S_PER_MINUTE)

        card = (await at.kiosk.sale("late")).payer
        assert GRANT - await at.cards.balance(card) == due
        assert (shop.backend.status["promised"], await at.kiosk.stays_of(card)) == (0, [])


async def test_car_can_leave_after_a_second_payment_has_settled_its_stuck_deferred_payment(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The session has reached its maximum price, so the car never owes anything again."""
    pricing = ParkingPricing(tariff=Tariff(elements=PRICES.elements, maximum=200))
    settings = car_park(exit=SENSED, ledger=LONG_HOLDS, pricing=pricing)
    async with promised(town, settings) as (shop, at):
        await promise_again(at, "dropped_hold", monkeypatch)
        assert await at.kiosk.open_again(await at.kiosk.sale("late"))
        (parked_car,), town.ledger.offline = shop.backend.cars, 0
        await town.clock.sleep(20 * S_PER_MINUTE)

        card = (await at.kiosk.sale("late")).payer
        (inside,) = await at.kiosk.stays_of(card)
        await at.kiosk.begin("last", card, await at.kiosk.way_out(inside))
        await shop.backend._exit.drive_through()
        assert shop.backend.cars == ()
        assert GRANT - await at.cards.balance(card) == parked_car.paid == 200


async def test_driver_who_misses_a_short_exit_window_can_pay_again_and_leave(town: Town) -> None:
    async with promised(town, car_park(exit=SENSED, leave_within_s=120)) as (shop, at):
        await town.clock.sleep(3 * S_PER_MINUTE)
        sale = await at.kiosk.sale("leaving")
        assert await at.kiosk.is_inside(sale)
        await at.kiosk.begin("late", sale.payer, await at.kiosk.way_out(sale))
        await shop.backend._exit.drive_through()
        town.ledger.offline = 0
        assert (sale.paid, shop.backend.cars) == (0, ())
        assert (await ended(at, "late")).paid > 0


@pytest.mark.parametrize("number", ["leaving", "late"])
async def test_parking_debt_is_still_collected_if_a_driver_who_left_asks_to_reopen_the_exit(
    town: Town, monkeypatch: pytest.MonkeyPatch, number: str
) -> None:
    """The car has left unseen. Its driver taps on the first sale's page as the pass expires."""
    async with promised(town, car_park(exit=SENSED, ledger=LONG_HOLDS)) as (shop, at):
        if number == "late":
            await promise_again(at, "dropped_hold", monkeypatch)
        assert await at.kiosk.open_again(await at.kiosk.sale(number))
        amount, town.ledger.offline = shop.backend.status["promised"], 0
        (parked_car,) = shop.backend.cars
        while parked_car.exit_by_us:
            await town.clock.sleep(1)

        while at.kiosk.live(number):
            with suppress(OfferRefusedError):
                await at.kiosk.open_again(await at.kiosk.sale("leaving"))
            await town.clock.sleep(1)
        assert (await ended(at, number)).paid == amount


async def test_driver_can_still_pay_the_exit_after_cancelling_a_deferred_payment(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The driver taps while an attempt to pay waits for the ledger, which then comes back."""
    async with promised(town, car_park(exit=SENSED)) as (_, at):
        await miss_car(at, outage_s=S_PER_HOUR)
        accounts = at.kiosk._accounts._accounts

        async def create_account_after_tap() -> object:
            monkeypatch.undo()
            with pytest.raises(OfferRefusedError, match="more is due"):
                await at.kiosk.open_again(await at.kiosk.sale("leaving"))
            town.ledger.offline = 0
            return await accounts._create_account()

        monkeypatch.setattr(accounts, "_create_account", create_account_after_tap)
        assert await at.kiosk.way_out(await ended(at, "leaving")) is not None


async def test_debt_of_a_car_that_left_undetected_is_collected_although_asking_about_it_failed(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The question about the promise fails. The debt has its maximum, so an offer comes."""
    pricing = ParkingPricing(tariff=Tariff(elements=PRICES.elements, maximum=400))
    async with promised(town, car_park(exit=SENSED, pricing=pricing)) as (_, at):
        await miss_car(at, outage_s=59 * S_PER_MINUTE)
        monkeypatch.setattr(at.kiosk._offers, "promise_status", fail)
        await town.clock.sleep(2 * S_PER_MINUTE)
        town.ledger.offline = 0
        await town.clock.sleep(S_PER_MINUTE)
        monkeypatch.undo()
        assert (await ended(at, "leaving")).paid > 0


async def test_parking_debt_is_collected_after_a_failed_query_and_a_request_to_reopen_the_exit(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The pass expires, and the kiosk cannot find out why its payment is refused."""
    async with promised(town, car_park(exit=SENSED)) as (_, at):
        await miss_car(at, outage_s=5)
        town.ledger.offline = 0
        monkeypatch.setattr(at.kiosk._offers, "promise_status", fail)
        await town.clock.sleep(15 * S_PER_MINUTE + 15)
        monkeypatch.undo()
        with suppress(OfferRefusedError):
            await at.kiosk.open_again(await at.kiosk.sale("leaving"))
        assert (await ended(at, "leaving")).paid > 0


async def test_driver_can_defer_payment_again_and_open_the_exit_after_two_failed_payments(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only the first attempt has reached the car park, and the sale names only the second."""
    async with promised(town, car_park(exit=SENSED, ledger=LONG_HOLDS)) as (shop, at):
        await miss_car(at, outage_s=5)
        (parked_car,) = shop.backend.cars

        def carry(deliver: Callable[[], None], **_: str) -> None:
            if not parked_car.billed_in:
                deliver()

        monkeypatch.setattr(town.network, "carry", carry)
        town.ledger.offline = 0
        while not parked_car.billed_in:
            await town.clock.sleep(1)
        town.ledger.dropped_hold = FOREVER
        await town.clock.sleep(5 * S_PER_MINUTE)
        monkeypatch.undo()
        await town.clock.sleep(10 * S_PER_MINUTE)

        stuck = await at.kiosk.sale("leaving")
        await at.kiosk.begin("late", stuck.payer, await at.kiosk.way_out(stuck))
        await town.clock.sleep(10)
        assert await at.kiosk.open_again(await at.kiosk.sale("late"))
        await town.clock.sleep(5)
        assert shop.backend._exit.pulses == 2
        town.ledger.offline = 0


async def test_retrying_a_deferred_payment_does_not_open_the_exit_at_once_for_an_unknown_car(
    town: Town,
) -> None:
    """The vehicle at the exit may be another car, whose driver is about to pay."""
    async with promised(town, car_park(exit=SENSED)) as (shop, _):
        town.ledger.offline = 0
        await town.clock.sleep(2 * NEXT_DRIVER_S)
        shop.backend._exit.vehicle_comes()
        await town.clock.sleep(NEXT_DRIVER_S - 2)
        assert shop.backend._exit.pulses == 0


async def test_parking_debt_is_collected_although_the_exit_is_broken_and_a_query_about_it_fails(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The exit is broken, and the car park's answer about the promise does not arrive."""
    async with promised(town, car_park(), breaks_exit=monkeypatch) as (_, at):
        town.ledger.offline = 0
        await town.clock.sleep(59 * S_PER_MINUTE)
        monkeypatch.setattr(at.kiosk._offers, "promise_status", fail)
        await town.clock.sleep(3 * S_PER_MINUTE)
        monkeypatch.undo()
        assert (await ended(at, "leaving")).paid > 0


async def test_deferred_payment_is_collected_if_the_car_leaves_at_the_end_of_30_allowed_minutes(
    town: Town,
) -> None:
    async with promised(town, car_park(exit=SENSED, leave_within_s=S_PER_HOUR / 2)) as (shop, at):
        town.ledger.offline = 0
        await town.clock.sleep(29 * S_PER_MINUTE)
        await shop.backend._exit.drive_through()
        assert (await ended(at, "leaving")).paid > 0


@pytest.mark.parametrize("is_ledger_back", slow_after(1, [True, False]))
async def test_deferred_payment_is_collected_after_the_exit_was_broken_for_an_hour(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_ledger_back: bool
) -> None:
    async with promised(town, car_park(), breaks_exit=monkeypatch) as (shop, at):
        if is_ledger_back:
            town.ledger.offline = 0
        await town.clock.sleep(70 * S_PER_MINUTE)
        monkeypatch.undo()
        await town.clock.sleep(2 * S_PER_MINUTE)
        assert not shop.backend.cars
        town.ledger.offline = 0
        assert (await ended(at, "leaving")).paid > 0


async def test_deferred_payment_is_collected_if_the_kiosk_restarts_before_the_car_leaves(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kiosk was killed before the car park's answer."""
    async with town.playing(limit_s=4_000), open_shop(town, car_park(exit=SENSED)) as shop:
        card, number = await parked(town, "square")
        lose_answers_after_promise(town, shop, monkeypatch)
        async with town_kiosk(town, "square") as at:
            await leave_without_ledger(at, card, number)
            while not shop.backend.status["promised"]:
                await town.clock.sleep(0.1)
        monkeypatch.undo()
        town.ledger.offline = 0
        async with town_kiosk(town, "square") as at:
            await town.clock.sleep(5 * S_PER_MINUTE)
            await shop.backend._exit.drive_through()
            assert (await ended(at, "leaving")).paid > 0
