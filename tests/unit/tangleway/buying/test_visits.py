"""A visit adds up its agreements, outlives restarts, and buys the rest only for the same car."""

import asyncio
from unittest import mock

import msgspec
import pytest

from charger_agent.policy import Pricing
from ledger_core.units import S_PER_DAY
from parking_agent import ParkingPricing
from tangleway.buying import (
    Ending,
    InterruptedPurchase,
    PurchaseOrder,
    buyer as buyer_module,
    ending_of,
    purchase as purchase_module,
)
from tangleway.cli.buy import steps as buy_steps
from tangleway.negotiation import Performative, StopReason
from tangleway.negotiation.messages import PAY_LATER
from tangleway.runtime import BuyerSession
from tangleway.runtime.places.access import PlaceAccess
from tests.support.dialogues.bought import bought
from tests.support.old_journals import convert_all, plant
from tests.support.town.shops import ENERGY_PRICE, car_park, charger, open_shop, tariff
from tests.support.town.tasks import town_of
from tests.support.town.town import GRANT, Town
from tests.support.town.visits import ORDER, CrashError, anna, begin

pytestmark = pytest.mark.heavy


@pytest.mark.parametrize(
    ("code", "reason", "ending"),
    [
        (StopReason.LOCAL, "Am Gerät beendet", Ending.AT_DEVICE),
        (StopReason.FAULT, "the charger has ended the session: local", Ending.FAULT),
        (None, "the charger has ended the session: local", Ending.AT_DEVICE),
        (None, "no voucher came in time", Ending.INTERRUPTED),
        (None, PAY_LATER, Ending.PAYS_LATER),
        (None, "no voucher came in time, sorry", Ending.OTHER),
    ],
)
def test_why_a_visit_ended_is_taken_from_its_stop_code_or_else_from_its_reason_text(
    code, reason, ending
) -> None:
    memory = msgspec.structs.replace(bought(1_000, 400), stopped=code, reason=reason)
    assert ending_of(memory) is ending


async def test_repeated_order_resumes_its_running_charge_after_a_buyer_crash(town: Town) -> None:
    async with town.playing(step_s=0.1), open_shop(town, charger()):
        async with anna(town) as buyer:
            assert await buyer.interrupted_visit(ORDER) is None
            await begin(buyer)
            raise CrashError
        async with anna(town) as buyer:
            visit = await buyer.interrupted_visit(ORDER)
            result = await buyer.follow(visit).result()
            assert await buyer.buy_rest(visit) is None

    assert len(visit.agreements) == 1
    assert result.energy_wh == visit.energy_wh == ORDER.energy_wh
    assert result.paid == visit.cost == GRANT - town.balance("anna")


async def test_charge_resumes_after_a_buyer_crash_even_if_the_seller_cannot_be_discovered(
    town: Town,
) -> None:
    """The broker is still off when the buyer is back: it knows the seller's last address."""
    async with town.playing(step_s=0.1), open_shop(town, charger()):
        async with anna(town) as buyer:
            buyer.go_on_after_restarts()
            await begin(buyer)
            raise CrashError
        async with anna(town) as buyer:
            with mock.patch.object(
                buyer.runtime.discovery._directory, "receive", return_value=False
            ):
                visit = await buyer.interrupted_visit(ORDER)
                assert (await buyer.follow(visit).result()).energy_wh == ORDER.energy_wh


async def test_interrupted_purchase_saved_by_an_earlier_release_is_resumed(town: Town) -> None:
    """Its entry had the sums of earlier sessions, and the id of the latest one."""
    async with town.playing(step_s=0.1), open_shop(town, charger()):
        async with anna(town) as buyer:
            visit, _ = await begin(buyer)
            before = InterruptedPurchase(order=ORDER, began_us=5, energy_wh=700, paid=280)
            saved = {"dialogue": visit.record.agreements[0], "before": before}
            await buyer.forget()
            await plant(buyer.runtime.journal, {"purchase": msgspec.json.encode(saved)})
            raise CrashError
        await convert_all(town)
        async with anna(town) as buyer:
            visit = await buyer.interrupted_visit()

    (entry,) = await town.entries("anna")
    assert (visit.energy_wh, visit.cost) == (700 + entry.quantity, 280 + entry.paid)


@pytest.mark.parametrize("is_same_cable", [True, False])
async def test_rest_of_an_interrupted_charge_is_bought_only_if_the_car_stayed_plugged_in(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_same_cable: bool
) -> None:
    """As with an earlier seller, a lost connection ends the agreement."""
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 1_000 if is_same_cable else 0)
    async with town.playing(step_s=0.1), open_shop(town, charger()), anna(town) as buyer:
        visit, purchase = await begin(buyer)
        with mock.patch.object(purchase._session._connection, "send", mock.AsyncMock()):
            await town.clock.sleep(20)
        await purchase.result()
        assert visit.ending is Ending.INTERRUPTED

        rest = await buyer.buy_rest(visit)
        if rest is not None:
            await rest.result()

    assert len(visit.agreements) == 1 + is_same_cable
    assert (visit.energy_wh == ORDER.energy_wh) is is_same_cable
    assert visit.cost == GRANT - town.balance("anna")


@pytest.mark.parametrize("is_same_cable", [True, False])
async def test_rest_of_an_order_is_bought_after_a_fault_if_the_car_stayed_plugged_in(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_same_cable: bool
) -> None:
    """A site that cannot identify the car reports the charge's end as its plug-in time."""
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 1_000 if is_same_cable else 0)
    async with town.playing(step_s=0.1), open_shop(town, charger()) as shop, anna(town) as buyer:
        buyer.go_on_after_restarts()
        visit, purchase = await begin(buyer)
        (sale,) = shop.desk._open.values()
        sale._stop_for_fault("the device has failed")
        await purchase.result()
        if rest := await buyer.buy_rest(visit):
            await rest.result()

    assert (visit.energy_wh == ORDER.energy_wh) is is_same_cable
    assert visit.latest.call.is_rest is is_same_cable


@pytest.mark.parametrize("lost", [1, buyer_module.EMPTY_AGREEMENTS_MAX])
async def test_buyer_makes_a_limited_number_of_new_agreements_if_its_start_messages_are_lost(
    town: Town, monkeypatch: pytest.MonkeyPatch, lost: int
) -> None:
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 1_000)
    send = BuyerSession.send

    async def lose_starts(session: BuyerSession, frame: bytes) -> None:
        if session.memory.said is not Performative.START or len(visit.agreements) > lost:
            await send(session, frame)

    monkeypatch.setattr(BuyerSession, "send", lose_starts)
    async with town.playing(step_s=0.5), open_shop(town, charger()), anna(town) as buyer:
        visit = buyer.new_visit(ORDER)
        purchase = await buyer.buy(await buyer.ask_for(visit), visit=visit)
        while purchase is not None:
            await purchase.result()
            purchase = await buyer.buy_rest(visit)

    expected = (2, ORDER.energy_wh) if lost == 1 else (lost, 0)
    assert (len(visit.agreements), visit.energy_wh) == expected


@pytest.mark.parametrize("is_same_cable", [True, False])
async def test_buy_command_starts_the_order_afresh_if_the_car_was_unplugged_in_between(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_same_cable: bool
) -> None:
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 100_000 if is_same_cable else 0)
    monkeypatch.setattr("tangleway.scripting.checkout.DRIVEN_AFTER_US", 10_000_000)
    async with town.playing(step_s=0.1), open_shop(town, charger()), anna(town) as buyer:
        visit, purchase = await begin(buyer)
        await purchase.stop("the buyer has crashed")
        await purchase.result()
        await town.clock.sleep(20)

        opened = await buy_steps.Checkout(buyer, ORDER, is_sure=True)._open_visit()
        assert opened.energy_wh == (visit.energy_wh if is_same_cable else 0)
        assert visit.energy_wh


async def test_buy_command_reports_the_whole_time_of_a_stay_with_two_agreements() -> None:
    town = await town_of("square")
    order = PurchaseOrder(seller="square", time_s=7_200)
    async with town.playing(step_s=0.1), open_shop(town, car_park()), anna(town) as buyer:
        entered_s = town.clock.story_s()
        visit, purchase = await begin(buyer, order)
        await visit.end_booking()
        await purchase.result()
        await town.clock.sleep_story(1_800)

        purchase = await buyer.buy(await buyer.ask_for(visit), visit=visit)
        await purchase.stop("the car leaves")
        checkout = buy_steps.Checkout(buyer, order, is_sure=True)
        result = await checkout._follow_to_end(purchase, visit)
        assert 1_800 < result.time_s <= town.clock.story_s() - entered_s
    assert result.paid == GRANT - town.balance("anna")


async def test_rest_of_an_order_is_not_bought_after_the_buyer_stopped_it(town: Town) -> None:
    async with town.playing(step_s=0.1), open_shop(town, charger()), anna(town) as buyer:
        visit, purchase = await begin(buyer)
        await purchase.stop("no voucher came in time")  # Any sentence: the code decides.
        await purchase.result()
        assert await buyer.buy_rest(visit) is None


async def test_full_car_keeps_its_session_open_and_is_billed_idle_time(town: Town) -> None:
    pricing = Pricing(tariff=tariff(energy=ENERGY_PRICE, parking_time=600))
    async with (
        town.playing(step_s=0.1),
        open_shop(town, charger(pricing=pricing)),
        anna(town) as buyer,
    ):
        buyer.go_on_after_restarts()
        visit, purchase = await begin(buyer)
        await purchase.stop_power("the car is full", Ending.FULL)
        await town.clock.sleep(15)
        assert visit.running is not None
        assert visit.latest.bill.usage.idle_s
        await purchase.stop("the car leaves")


async def test_long_parking_session_is_booked_in_consecutive_agreements(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No agreement runs into the overstay price, and the car leaves on request."""
    for module in (buyer_module, purchase_module):
        monkeypatch.setattr(module, "BOOKING_MAX_S", 30)
    pricing = ParkingPricing(tariff=tariff(time=600, parking_time=6_000))
    order = PurchaseOrder(seller="square", time_s=10 * S_PER_DAY)
    async with (
        town.playing(step_s=0.1),
        open_shop(town, car_park(pricing=pricing)),
        anna(town) as buyer,
    ):
        visit, purchase = await begin(buyer, order)
        for _ in range(2):
            assert (await purchase.result()).is_inside
            purchase = await buyer.buy_rest(visit)
        await asyncio.sleep(0)
        await town.clock.sleep(5)
        await purchase.stop("the car leaves")
        assert not (await purchase.result()).is_inside
        assert await buyer.buy_rest(visit) is None

    assert (len(visit.agreements), visit.stay) == (3, None)
    assert visit.cost == GRANT - town.balance("anna")
