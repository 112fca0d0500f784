"""Buyers against sellers, from the first call to books that agree with the ledger."""

import asyncio

import pytest

from ledger_core import Kind
from parking_agent.gates.toll_seller import Outcome
from tangleway.negotiation import Needs, Service, SignVoucher, State
from tangleway.runtime import BuyerSession
from tests.support.town.shopper import CHARGE, PARK, shopper
from tests.support.town.shops import (
    ENERGY_PRICE,
    HOUR_PRICE,
    TOLL,
    car_park,
    charger,
    gate,
    open_shop,
    tariff,
)
from tests.support.town.town import GRANT, Town


async def test_charge_is_paid_by_one_hold_and_one_settlement_and_frees_the_outlet(
    town: Town,
) -> None:
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        memory = await session.result()
        assert memory.state is State.SETTLED
        assert memory.bill.usage.energy_wh == pytest.approx(CHARGE.energy_wh, rel=0.02)
        assert memory.paid == memory.bill.usage.energy_wh * ENERGY_PRICE // 1000
        assert memory.unpaid_max <= session.terms.slice_amount
        await town.until_idle(shop.desk)
        assert shop.backend.site.occupancy == 0

    assert town.ledger.kinds() == [Kind.HOLD, Kind.SETTLE]
    await town.check_books("anna", "mill")


async def test_parking_bills_booked_time_plus_overstay_and_frees_the_bay(town: Town) -> None:
    async with town.playing(), open_shop(town, car_park()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.PARK, PARK)
        assert await session.begin(0)
        await town.clock.sleep_story(PARK.time_s + 600)
        await session.stop("the car leaves")
        memory = await session.result()
        assert memory.state is State.SETTLED
        usage = memory.bill.usage
        assert usage.time_s == PARK.time_s
        assert usage.idle_s == pytest.approx(600, abs=30)
        assert memory.paid == HOUR_PRICE + 2 * HOUR_PRICE * usage.idle_s // 3600
        await town.until_idle(shop.desk)
        assert shop.backend.car_park.occupancy == 0

    await town.check_books("anna", "square")


async def test_toll_is_paid_by_one_transfer_and_opens_the_gate(town: Town) -> None:
    async with town.playing(), open_shop(town, gate()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.TOLL, Needs())
        await session.pay()
        memory = await session.result()
        assert (memory.state, memory.paid) == (State.SETTLED, TOLL)
        await town.until_idle(shop.desk)
        (crossing,) = shop.backend.gate.passages
        assert (crossing.outcome, crossing.amount) == (Outcome.PASSED, TOLL)

    assert town.ledger.kinds() == [Kind.TRANSFER]
    (entry,) = await town.entries("gate")
    assert set(entry.latency_us) == {"toll", "settle"}
    await town.check_books("anna", "gate")


async def test_a_counter_offer_brings_the_price_down(town: Town) -> None:
    """The seller yields to its floor, and the lower price is the one that is agreed and paid."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        terms = await session.counter(tariff(energy=1))
        assert terms is not None
        assert terms.tariff.elements == tariff(energy=ENERGY_PRICE * 9 // 10).elements
        assert await session.accept()
        assert await session.begin(22_000)
        memory = await session.result()
        assert memory.paid == memory.bill.usage.energy_wh * ENERGY_PRICE * 9 // 10_000

    await town.check_books("anna", "mill")


async def test_buyer_takes_one_of_two_offers_and_the_other_seller_reserves_nothing(
    town: Town,
) -> None:
    async with (
        town.playing(),
        open_shop(town, charger("mill")),
        open_shop(town, charger("port")) as port,
        shopper(town) as anna,
    ):
        offers = await anna.offers(Service.CHARGE, CHARGE)
        assert set(offers) == {"mill", "port"}
        await offers["port"].reject("mill is nearer")
        assert await offers["mill"].accept()
        assert await offers["mill"].begin(22_000)
        assert (await offers["mill"].result()).state is State.SETTLED
        await town.until_idle(port.desk)
        assert port.backend.site.occupancy == 0

    assert await town.entries("port") == []
    (lost,) = [each for each in await town.entries("anna") if each.state != "settled"]
    assert (lost.state, lost.agreed, lost.reason) == ("rejected", {}, "mill is nearer")
    await town.check_books("anna", "mill", "port")


async def test_second_buyer_accepting_the_same_outlet_is_cancelled_without_a_hold(
    town: Town,
) -> None:
    async with (
        town.playing(),
        open_shop(town, charger()),
        shopper(town) as anna,
        shopper(town, "port") as berta,
    ):
        (first,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        (second,) = (await berta.offers(Service.CHARGE, CHARGE)).values()
        assert await first.accept()
        assert not await second.accept()
        assert second.memory.state is State.CANCELLED
        await first.withdraw("it was only a test")

    assert town.ledger.kinds() == []
    await town.check_books("anna", "mill", "port")


async def test_reserved_outlet_is_released_if_the_car_does_not_arrive(town: Town) -> None:
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await anna.offers(Service.CHARGE, CHARGE) == {}
        memory = await session.result()
        assert (memory.state, memory.reason) == (
            State.CANCELLED, "the car did not come in time"
        )  # fmt: skip
        await town.until_idle(shop.desk)
        session = await anna.agree(Service.CHARGE, CHARGE)
        await session.withdraw("it was only a test")

    await town.check_books("anna", "mill")


async def test_a_buyer_without_funds_is_refused(town: Town) -> None:
    """The ledger rejects the hold at once, and the outlet is free for others."""
    await town.grant("poor", 10)

    async with (
        town.playing(limit_s=2),
        open_shop(town, charger()) as shop,
        shopper(town, "poor") as poor,
    ):
        session = await poor.agree(Service.CHARGE, CHARGE)
        assert not await session.begin(22_000)
        memory = await session.result()
        assert memory.state is State.FAILED
        assert memory.reason == "the ledger refused the hold: INSUFFICIENT_FUNDS"
        await town.until_idle(shop.desk)
        assert shop.backend.site.occupancy == 0

    assert town.balance("poor") == 10
    assert town.ledger.kinds() == [Kind.DATA], "its number is used up: no hold comes later"


async def test_car_that_cannot_pay_its_toll_is_refused_and_recorded_as_unpaid(town: Town) -> None:
    """The gate stays shut, both sides end unpaid, and nothing has moved."""
    await town.grant("poor", 10)

    async with town.playing(), open_shop(town, gate()) as shop, shopper(town, "poor") as poor:
        session = await poor.agree(Service.TOLL, Needs())
        await session.pay()
        memory = await session.result()
        assert memory.state is State.FAILED
        await town.until_idle(shop.desk)
        (crossing,) = shop.backend.gate.passages
        assert (crossing.outcome, crossing.reason) == (Outcome.REFUSED, "unpaid")

    assert (town.balance("poor"), town.balance("gate")) == (10, GRANT)
    (entry,) = await town.entries("gate")
    assert (entry.state, entry.paid, entry.billed) == ("unpaid", 0, 0)


async def test_buyer_that_stops_paying_mid_charge_costs_the_seller_at_most_one_micropayment(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The seller pauses within the slice, ends in time, and gets what the best voucher pays."""
    signing = BuyerSession._sign_voucher

    async def sign_five(purchase: BuyerSession, command: SignVoucher) -> None:
        if command.index < 5:
            await signing(purchase, command)

    monkeypatch.setattr(BuyerSession, "_sign_voucher", sign_five)

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        purchase = await anna.agree(Service.CHARGE, CHARGE)
        assert await purchase.begin(22_000)
        memory = await purchase.result()
        assert memory.state is State.SETTLED
        assert memory.vouched == 5
        await town.until_idle(shop.desk)
        (session,) = shop.desk._ended.values()
        slice_amount = session._dialogue.terms.slice_amount
        assert 0 < session.memory.delivered - session.memory.paid <= slice_amount
        assert session.memory.unpaid_max <= slice_amount
        assert shop.backend.site.occupancy == 0

    await town.check_books("anna", "mill")


async def test_parked_car_that_stops_paying_costs_the_seller_at_most_one_micropayment(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Time cannot be stopped, but it is not counted while no voucher comes."""
    signing = BuyerSession._sign_voucher

    async def sign_three(purchase: BuyerSession, command: SignVoucher) -> None:
        if command.index < 3:
            await signing(purchase, command)

    monkeypatch.setattr(BuyerSession, "_sign_voucher", sign_three)

    async with town.playing(), open_shop(town, car_park()) as shop, shopper(town) as anna:
        purchase = await anna.agree(Service.PARK, PARK)
        assert await purchase.begin(0)
        await purchase.result()
        await town.until_idle(shop.desk)
        (session,) = shop.desk._ended.values()
        assert session.memory.unpaid_max <= session._dialogue.terms.slice_amount

    await town.check_books("anna", "square")


async def test_several_cars_charge_and_park_and_all_accounts_agree_with_the_ledger(
    town: Town,
) -> None:
    for name in ("a", "b", "c"):
        await town.grant(name)

    async def charge(name: str) -> None:
        async with shopper(town, name) as car:
            session = await car.agree(Service.CHARGE, CHARGE)
            assert await session.begin(22_000)
            assert (await session.result()).state is State.SETTLED

    async def scenario() -> None:
        async with (
            open_shop(town, charger("mill")),
            open_shop(town, car_park("square")),
        ):
            for name in ("a", "b", "c"):
                await charge(name)
            await asyncio.gather(*(park(name) for name in ("a", "b")))

    async def park(name: str) -> None:
        async with shopper(town, name) as car:
            session = await car.agree(Service.PARK, PARK)
            assert await session.begin(0)
            await town.clock.sleep_story(900)
            await session.stop("the car leaves")
            assert (await session.result()).state is State.SETTLED

    await town.play(scenario())
    await town.check_books("a", "b", "c", "mill", "square")
