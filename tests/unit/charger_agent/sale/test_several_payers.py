"""Several accounts buy for one car: who owes its fees, and who can keep the others out."""

import asyncio

import msgspec
import pytest

from charger_agent.sale.between_bills import UNPLUG_S
from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.sale.outlet_reservations import TAKE_OVER_S
from charger_agent.visit import PAUSED_MAX_S
from tangleway.negotiation import DialogueState, Ending, Explanation, StopReason, explain
from tangleway.negotiation.endings import ending_to_send
from tangleway.negotiation.uncoded_reasons import ending_in
from tangleway.runtime import DeliveryOverError, DriverSilentError, PlaceTakenError
from tangleway.runtime.places.access import ACCOUNTS_MAX
from tests.support.town.town import key_of
from tests.unit.charger_agent.outlet_bench import Bench, billed_wh

ANNA = key_of("anna").public_key


@pytest.fixture(autouse=True)
def _with_kiosk(monkeypatch: pytest.MonkeyPatch) -> None:
    kiosk = key_of("kiosk").public_key
    monkeypatch.setattr(ChargingSeller, "is_own_kiosk", lambda _, account: account == kiosk)


async def buy(bench: Bench, who: str, *, time_s: int) -> DialogueState:
    """Charge 10 Wh a second, and then wait a second for each."""
    if not bench.device.has_car:
        bench.device.plug_in()
    sale = await bench.start(who)
    await bench.wait(time_s, sale)
    await bench.stop(sale)
    await bench.wait(billed_wh(sale) + 1)
    return sale


async def debt_after(bench: Bench, time_s: int) -> int:
    """Return the debt of a car that leaves after some more time."""
    await bench.wait(time_s)
    bench.device.has_car = False
    await bench.wait(2)
    return bench.debt


@pytest.mark.parametrize(("other", "time_s"), [("ben", 0), ("ben", 1), ("kiosk", 1)])
async def test_tiny_purchase_by_another_account_does_not_end_the_idle_fee(
    other: str, time_s: int
) -> None:
    async with Bench(has_blocking_fee=True) as bench:
        await buy(bench, "anna", time_s=10)
        await buy(bench, other, time_s=time_s)
        idle_s = 101 + 10 * time_s + UNPLUG_S
        assert await debt_after(bench, UNPLUG_S) == pytest.approx(idle_s - UNPLUG_S, abs=5)
        assert bench.debtors == {ANNA}


async def test_empty_purchases_by_many_accounts_do_not_end_the_idle_fee() -> None:
    async with Bench(has_blocking_fee=True) as bench:
        await buy(bench, "anna", time_s=2)
        for number in range(2 * ACCOUNTS_MAX):
            await buy(bench, f"other {number}", time_s=0)
        assert len(bench.backend._places.get("1").purchases) == ACCOUNTS_MAX
        assert await debt_after(bench, UNPLUG_S) > 0
        assert bench.debtors == {ANNA}


@pytest.mark.parametrize("other", ["anna", "ben", "kiosk"])
async def test_new_purchases_for_a_full_car_do_not_pause_the_idle_fee(other: str) -> None:
    async with Bench(has_blocking_fee=True) as bench:
        await buy(bench, "anna", time_s=1)
        bench.device.is_full = True
        for _ in range(4):
            await buy(bench, other, time_s=100)
        assert await debt_after(bench, 0) == pytest.approx(415 - UNPLUG_S, abs=5)
        assert bench.debtors == {ANNA}


async def test_account_that_briefly_paid_for_a_kiosk_customers_car_owes_no_idle_fee() -> None:
    async with Bench(has_blocking_fee=True) as bench:
        await buy(bench, "kiosk", time_s=10)
        await buy(bench, "anna", time_s=1)
        assert await debt_after(bench, UNPLUG_S) == 0


async def test_previous_cars_payer_owes_no_idle_fee_for_a_car_swapped_in_during_downtime() -> None:
    async with Bench(has_blocking_fee=True) as bench:
        await buy(bench, "anna", time_s=10)
        bench.device.plug_in()
        await bench.restart(off_s=20)
        await bench.wait(2)
        await buy(bench, "ben", time_s=1)
        assert await debt_after(bench, UNPLUG_S) > 0
        assert ANNA not in bench.debtors


async def test_outage_energy_is_never_billed_to_another_account() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(1, sale)
        bench.device.is_silent = True
        with pytest.raises(DriverSilentError):
            await bench.wait(1, sale)
        assert bench.backend.awaits_device(sale.terms)
        await bench.wait(99)
        with pytest.raises(DriverSilentError):
            await bench.stop(sale)

        bench.device.is_silent, bench.device.is_full = False, True
        await bench.wait(20)
        assert billed_wh(await buy(bench, "kiosk", time_s=5)) == 0
        assert (bench.debt, bench.debtors) == (pytest.approx(1_000, abs=10), {ANNA})


async def test_car_is_still_recognised_after_another_account_paid_for_it_in_between() -> None:
    async with Bench() as bench:
        first = await buy(bench, "anna", time_s=2)
        await buy(bench, "ben", time_s=1)
        assert bench.backend.seen_car(bench.ask("anna").terms).served_in == first.dialogue


async def test_buyer_with_an_agreement_can_start_although_its_outlet_is_no_longer_reserved() -> (
    None
):
    """Others can use up an outlet's free minutes, after which nothing is reserved."""
    async with Bench() as bench:
        await buy(bench, "stranger", time_s=1)
        agreed = bench.ask("anna")
        assert bench.backend.site.outlets["1"].release(agreed.dialogue)
        await bench.backend.arrived(agreed)


async def test_time_that_a_cars_charging_was_stalled_is_summed_over_its_consecutive_sales() -> None:
    async with Bench(has_blocking_fee=True) as bench:
        for expected_s in (30, 60):
            sale = await buy(bench, "anna", time_s=1)
            assert await bench.backend.add_stall(sale.terms, 30) == expected_s


async def stall(bench: Bench, trick: str) -> DialogueState:
    """Let a stranger buy 100 Wh, and then keep the outlet without any power."""
    bench.device.plug_in()
    sale = await bench.start("stranger")
    await bench.wait(10, sale)
    bench.device.is_full = True
    if trick == "no voucher":
        await bench.backend.pause(sale.terms)
    else:
        bench.backend.site.outlets["1"].power_w_min = 4_140
        await bench.backend.deliver(sale.terms, 1 if trick == "one watt" else 4_000)
    return sale


@pytest.mark.parametrize("trick", ["no voucher", "one watt", "below 6 A"])
async def test_another_buyer_can_take_over_an_outlet_from_a_sale_that_delivers_no_power(
    trick: str,
) -> None:
    async with Bench() as bench:
        stalled = await stall(bench, trick)
        await bench.wait(PAUSED_MAX_S - 10, stalled)
        assert bench.ask("anna").reason == "outlet '1' is occupied"
        await bench.wait(20, stalled)
        assert isinstance(bench.ask("neighbour"), DialogueState)
        await bench.wait(1, stalled)  # An agreement alone ends nothing.

        starting = asyncio.create_task(bench.start("anna"))
        with pytest.raises(DeliveryOverError, match="has taken over") as over:
            await bench.wait(1, stalled)
        assert over.value.why is StopReason.UNPAID
        await bench.stop(stalled)
        bench.device.is_full = False
        await bench.wait(1)
        await bench.wait(5, sale := await starting)
        assert billed_wh(sale) >= 50


async def test_order_below_the_6_a_minimum_does_not_take_the_outlet_out_of_service() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        bench.device.is_full = True  # No car charges with so little.
        bench.backend.site.outlets["1"].power_w_min = 4_140
        sale = await bench.start("stranger")
        await bench.backend.deliver(sale.terms, 4_000)
        await bench.wait(150, sale)
        assert "delivered nothing" in bench.backend.delivery_state(sale.terms).obstacle
        await bench.stop(sale)
        assert isinstance(bench.ask("anna"), DialogueState)


async def test_stalled_sale_that_resumes_before_another_buyer_starts_keeps_its_outlet() -> None:
    async with Bench() as bench:
        stalled = await stall(bench, "no voucher")
        await bench.wait(PAUSED_MAX_S + 110, stalled)
        agreed = bench.ask("anna")
        await bench.backend.deliver(stalled.terms, 11_000)
        await fail_to_start(bench, agreed, running=stalled)


async def fail_to_start(bench: Bench, agreed: DialogueState, *, running: DialogueState) -> None:
    starting = asyncio.create_task(bench.backend.arrived(agreed))
    await bench.wait(int(TAKE_OVER_S) + 1, running)
    with pytest.raises(PlaceTakenError):
        await starting


async def test_car_waiting_for_solar_power_keeps_its_outlet() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        bench.device.is_full = True  # This device ignores its limit of 0.
        bench.backend.power.defer_charging(frozenset({"1"}))
        sale = await bench.start("anna")
        await bench.wait(PAUSED_MAX_S + 60, sale)
        assert bench.backend.delivery_state(sale.terms).holds_back
        assert bench.ask("stranger").reason == "outlet '1' is occupied"


async def test_pauses_of_one_car_add_up_across_sales_until_another_buyer_may_take_its_outlet() -> (
    None
):
    async with Bench() as bench:
        first = await stall(bench, "no voucher")
        await bench.wait(PAUSED_MAX_S // 2, first)
        await bench.stop(first)
        second = await bench.start("another key")
        await bench.backend.pause(second.terms)
        await bench.wait(PAUSED_MAX_S // 2 + 1, second)
        assert isinstance(bench.ask("anna"), DialogueState)


async def test_every_refusal_of_an_occupied_outlet_carries_the_place_taken_code() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        early = bench.ask("anna")
        bench.backend.site.outlets["1"].release(early.dialogue)
        await bench.wait(5, sale := await bench.start("stranger"))
        refusals = [bench.ask("anna"), bench.backend.reserve_or_refuse(early.terms)]
        await bench.stop(sale)
        with pytest.raises(PlaceTakenError) as taken:
            await bench.backend.arrived(early)
    for each in (*map(explain, refusals), Explanation.of(taken.value)):
        assert ending_to_send(each) == ending_in(each.sentence) == Ending.PLACE_TAKEN


async def test_old_saved_bill_without_a_buyer_field_is_attributed_to_its_payer() -> None:
    """Earlier versions have saved the car like this."""
    async with Bench() as bench:
        await buy(bench, "anna", time_s=1)
        car = msgspec.to_builtins(bench.backend._places.get("1"), builtin_types=(bytes,))
        del car["last_bill"]["buyer"], car["purchases"]
        car["last_bill"]["has_blocking_fee"], car["bought_wh"] = False, 10
        await bench.backend._places._notes.set("1", car)

        await bench.restart(off_s=0)
        assert bench.backend._places.get("1").last_bill.buyer == ANNA


@pytest.mark.parametrize("is_other_car", [False, True])
async def test_car_swapped_in_during_downtime_counts_as_newly_plugged_in(
    *, is_other_car: bool
) -> None:
    """Otherwise a visitor who waits for the end of a claim would pay for the next car."""
    async with Bench() as bench:
        await buy(bench, "stranger", time_s=10)
        if is_other_car:
            bench.device.plug_in()
        await bench.restart(off_s=20)
        await bench.wait(2)
        assert (bench.backend.seen_car(bench.ask("kiosk").terms).plugged_in_s <= 2) is is_other_car


async def test_standstill_becomes_no_debt_while_the_site_offers_the_car_no_power() -> None:
    async with Bench(has_blocking_fee=True) as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(30, sale)
        bench.device.is_full = True  # It stops at once, as a car does that only pauses.
        await bench.wait(UNPLUG_S + 100, sale)
        offered_debt = bench.debt
        assert offered_debt > 0

        bench.backend.site.capacity_w = 0
        bench.backend.power.share()
        await bench.wait(300, sale)
        assert bench.debt == pytest.approx(offered_debt, abs=30)
