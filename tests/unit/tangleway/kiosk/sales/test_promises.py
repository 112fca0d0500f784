"""The ledger goes offline while visitors leave a car park: they pay when it is back."""

import asyncio
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from tangleway.buying import OfferRefusedError
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales import deferred_payments
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.negotiation import Refusal
from tangleway.runtime import DebtKind, DriverSilentError
from tests.support.kiosk.parked_visitors import (
    FOREVER,
    SENSED,
    ended,
    leave_without_ledger,
    lose_answers_after_promise,
    parked,
    promise,
)
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town


async def test_voucher_signed_at_the_exit_is_charged_exactly_after_outage_and_restart(
    town: Town,
) -> None:
    """The exit has opened for the signature; then the kiosk was killed."""
    async with town.playing(), open_shop(town, car_park()) as shop:
        async with town_kiosk(town, "square") as at:
            card = await at.card()
            before, earned = await at.cards.balance(card), town.balance("square")
            live = await at.park(card)
            await town.clock.sleep(10)
            town.ledger.offline = FOREVER
            live.stop()
            while shop.backend.cars:
                await town.clock.sleep(0.1)
        async with town_kiosk(town, "square") as at:
            await town.clock.sleep(5)
            assert at.kiosk.live(live.sale.number) is not None
            town.ledger.offline = 0
            sale = await ended(at, live.sale.number)
            earned = town.balance("square") - earned
            assert before - await at.cards.balance(card) == sale.paid == earned > 0
            assert sale.stay == ""


@pytest.mark.heavy
@pytest.mark.parametrize("killed_after", [0, 2, 4, 50, None])
async def test_deferred_exit_payment_is_made_once_the_ledger_is_back(
    town: Town, tmp_path: Path, killed_after: int | None
) -> None:
    """The kiosk was restarted during the stay, so the visitor owed the time since.

    It is killed again some steps of the event loop after it has asked for the way out.
    """
    async with town.playing(), open_shop(town, car_park()) as shop:
        async with town_kiosk(town, "square") as at:
            card = await at.card()
            before, earned = await at.cards.balance(card), town.balance("square")
            live = await at.park(card)
            await town.clock.sleep(10)
        async with town_kiosk(town, "square") as at:
            sale = await ended(at, live.sale.number)
            assert sale.stay
            first = sale.paid
            await town.clock.sleep(60)
            town.ledger.offline = FOREVER
            shown = await at.kiosk.way_out(sale)
            assert shown is not None
            leaving = await at.kiosk.begin("leaving", card, shown)
            assert leaving is not None
            while leaving.sale.stage is SaleStage.RESERVING:
                await town.clock.sleep(0)
            for _ in range(killed_after or 0):
                await town.clock.sleep(0)
            if killed_after is None:
                await town.clock.sleep(30)
                async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
                    assert "You have left" in await phone.load("/sale/leaving")
                assert at.kiosk.sale_at("square", shown.place) is None
                with pytest.raises(OfferRefusedError, match="being paid already"):
                    await at.kiosk.begin("again", await at.card(), shown)
                town.ledger.offline = 0
                await ended(at, "leaving")
        assert not shop.backend.cars
        async with town_kiosk(town, "square") as at:
            town.ledger.offline = 0
            last = await ended(at, "leaving")
            owed = last.paid
            assert owed > first
            assert before - await at.cards.balance(card) == first + owed
            assert town.balance("square") - earned == first + owed
            assert shop.backend.status["promised"] == 0
            assert await at.kiosk.parked_by(card) is None


@pytest.mark.heavy
async def test_deferred_payment_is_made_although_its_confirmation_was_lost(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kiosk was killed before the answer, and the car park is offline when it is back."""
    async with town.playing(limit_s=4_000), open_shop(town, car_park()) as shop:
        earned = town.balance("square")
        card, number = await parked(town, "square")
        lose_answers_after_promise(town, shop, monkeypatch)
        async with town_kiosk(town, "square") as at:
            await leave_without_ledger(at, card, number)
            while not shop.backend.status["promised"]:
                await town.clock.sleep(0.1)
        town.ledger.offline = 0
        async with town_kiosk(town, "square") as at:
            await town.clock.sleep(120)
            assert at.kiosk.live("leaving") is not None
            monkeypatch.undo()
            sale = await ended(at, "leaving")
            assert sale.paid > 0
            assert shop.backend.status["promised"] == 0
            assert town.balance("square") - earned == GRANT - await at.cards.balance(card)


@pytest.mark.heavy
async def test_card_stays_usable_while_a_car_park_refuses_to_collect_its_deferred_payment(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The card parks elsewhere meanwhile, and gets its money back after a stated time."""
    monkeypatch.setattr(deferred_payments, "PROMISE_REFUSED_US", 300_000_000)
    async with (
        town.playing(limit_s=4_000),
        open_shop(town, car_park()) as shop,
        open_shop(town, car_park("plaza")),
    ):
        card, number = await parked(town, "square", "plaza")
        async with town_kiosk(town, "square", "plaza") as at:
            await promise(at, card, number)
            reserved = GRANT - await at.cards.balance(card)
            monkeypatch.setattr(
                shop.backend, "offer_or_refuse", lambda *_: Refusal("the register is broken")
            )
            town.ledger.offline = 0
            shown = await at.kiosk.quote("plaza", "", time_s=3_600)
            other = await at.kiosk.begin("other", card, shown)
            while other.progress is None or not other.progress.has_begun:
                assert not other.is_over.is_set(), other.sale.reason
                await town.clock.sleep(0.1)
            other.stop()
            await other.is_over.wait()
            assert await at.cards.balance(card) == GRANT - reserved - other.sale.paid
            with capture_logs() as lines:
                assert (await ended(at, "leaving")).paid == 0
            assert [each["seller"] for each in lines if each["log_level"] == "error"] == ["square"]
            first = await at.kiosk.sale(number)
            assert await at.cards.balance(card) == GRANT - first.paid - other.sale.paid

        async with town_kiosk(town, "square", "plaza") as at:
            debts = at.kiosk._buyer.runtime.debts
            (debt,) = await debts.open(DebtKind.PROMISE)
            assert (debt.creditor, "by hand" in debt.obstacle) == ("square", True)

            monkeypatch.setattr(deferred_payments, "SALES_KEPT_US", 1)
            later = await at.park(card, seller="plaza")
            later.stop()
            await later.is_over.wait()
            assert not await debts.open(DebtKind.PROMISE)


@pytest.mark.heavy
async def test_kiosk_still_retries_a_refused_deferred_payment_after_a_long_downtime(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kiosk is off for the whole time that the car park has to repair its fault."""
    monkeypatch.setattr(deferred_payments, "PROMISE_REFUSED_US", 100_000_000)
    async with town.playing(limit_s=4_000), open_shop(town, car_park()) as shop:
        card, number = await parked(town, "square")
        with pytest.MonkeyPatch.context() as fault:
            async with town_kiosk(town, "square") as at:
                await promise(at, card, number)
                fault.setattr(
                    shop.backend, "offer_or_refuse", lambda *_: Refusal("the register is broken")
                )
                town.ledger.offline = 0
                while not (await at.kiosk.sale("leaving")).refused_us:
                    await town.clock.sleep(0.1)
            await town.clock.sleep(110)

            async with town_kiosk(town, "square") as at:
                await town.clock.sleep(10)
                fault.undo()
                assert (await ended(at, "leaving")).paid > 0


@pytest.mark.heavy
async def test_deferred_payment_is_made_although_the_exit_barrier_was_broken(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Until the car is out, the car park says that nothing is due, also to those who promised."""

    async def fail(*_: object, **__: object) -> None:
        raise DriverSilentError("the barrier does not answer")

    async with town.playing(limit_s=4_000), open_shop(town, car_park()) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            monkeypatch.setattr(shop.backend._barriers, "_open_barrier", fail)
            await promise(at, card, number)
            town.ledger.offline = 0
            await town.clock.sleep(60)
            assert len(shop.backend.cars) == 1
            monkeypatch.undo()
            assert (await ended(at, "leaving")).paid > 0
            assert shop.backend.status["promised"] == 0


@pytest.mark.heavy
async def test_driver_can_reopen_the_exit_once_but_not_twice_during_a_ledger_outage(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The visitor tapped before the car was at the exit, and has promised to pay."""
    opened: list[object] = []
    async with town.playing(limit_s=4_000), open_shop(town, car_park()) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            await leave_without_ledger(at, card, number)
            while (
                shop.backend.cars or (await at.kiosk.sale("leaving")).stage is not SaleStage.OWING
            ):
                await town.clock.sleep(0.1)
            await town.clock.sleep(10)
            open_barrier = shop.backend._barriers._open_barrier

            async def count(gate: object, *words: object, **more: object) -> None:
                opened.append(gate)
                await open_barrier(gate, *words, **more)

            monkeypatch.setattr(shop.backend._barriers, "_open_barrier", count)
            assert await at.kiosk.open_again(await at.kiosk.sale("leaving"))
            await town.clock.sleep(10)
            assert not await at.kiosk.open_again(await at.kiosk.sale("leaving"))
            assert opened == [shop.backend._exit]
            town.ledger.offline = 0
            assert (await ended(at, "leaving")).paid > 0


@pytest.mark.heavy
@pytest.mark.parametrize("is_back", [True, False])
async def test_driver_who_reaches_the_exit_too_late_after_deferring_payment_can_pay_and_leave(
    town: Town, is_back: bool
) -> None:
    """The car reaches the exit too late, so its session has continued."""
    async with town.playing(limit_s=4_000), open_shop(town, car_park(exit=SENSED)) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            await leave_without_ledger(at, card, number)
            while not shop.backend.status["promised"]:
                await town.clock.sleep(0.1)
            if is_back:
                town.ledger.offline = 0
            sale = await ended(at, "leaving")
            assert (sale.reason, sale.paid) == (Reason.STILL_SHUT, 0)

            leaving = asyncio.create_task(shop.backend._exit.drive_through())
            town.ledger.offline = 0
            (inside,) = await at.kiosk.stays_of(card, "square")
            await at.kiosk.begin("leaving late", card, await at.kiosk.way_out(inside))
            assert (await ended(at, "leaving late")).paid > 0
            await leaving
            assert not shop.backend.cars
