"""A buyer's desk and its sessions: offers, late ones, and moves that come too late."""

import asyncio
from collections.abc import Callable
from copy import deepcopy
from dataclasses import replace

import msgspec
import pytest

from tangleway.negotiation import Service, State
from tangleway.runtime import AgentSettings, BuyerSession, BuyerSessions, Runtime
from tangleway.runtime.discovery.discovery import UNUSED_S
from tangleway.runtime.sessions.buyer.purchase_manager import OFFERS_S, SELLERS_ASKED_MAX
from tests.support.town.shopper import CHARGE, PARK, Shopper, shopper
from tests.support.town.shops import Shop, car_park, charger, open_shop, tariff
from tests.support.town.town import LEDGER, Town, key_of


async def cancelled(town: Town, anna: Shopper, shop: Shop, service: Service) -> BuyerSession:
    """Return a session whose seller has just withdrawn."""
    purchase = await anna.agree(service, CHARGE if service is Service.CHARGE else PARK)
    session = shop.desk._open[purchase.memory.dialogue]
    assert await session.do(lambda now: session._dialogue.declined("a fire engine comes", now))
    await town.clock.sleep(0.1)
    return purchase


async def test_call_for_offers_without_sellers_returns_nothing_at_once(town: Town) -> None:
    async with town.playing(limit_s=1), shopper(town) as anna:
        assert await anna.desk.call(Service.CHARGE, CHARGE, []) == []
        assert await anna.desk.resume() == []


async def test_a_car_that_has_lost_its_journal_gets_offers(town: Town) -> None:
    """A live car never repeats a session id, which a seller would ignore."""
    settings = AgentSettings(name="anna", network="town", key_file="unused", ledger=LEDGER)

    async with town.playing(), open_shop(town, charger()):
        for _ in range(2):
            town.journals.pop("anna", None)
            async with town.runtime(settings, "vehicle") as runtime:
                live = replace(runtime, secret_bytes=Runtime.secret_bytes)
                async with BuyerSessions.open(live) as desk:
                    (session,) = (await Shopper(live, desk).offers(Service.CHARGE, CHARGE)).values()
                    await session.withdraw("it was only a question")


async def test_late_offer_is_rejected_without_delaying_the_others(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    late: list[object] = []

    def carry(deliver: Callable[[], None], *, source: str, target: str) -> None:
        async def later() -> None:
            await town.clock.sleep(OFFERS_S + 1)
            deliver()

        if source == late[0]:
            late.append(asyncio.create_task(later()))
        else:
            deliver()

    monkeypatch.setattr(town.network, "carry", carry)

    async with (
        town.playing(),
        open_shop(town, charger("mill")) as mill,
        open_shop(town, charger("square")),
        shopper(town) as anna,
    ):
        late.append(mill.desk.endpoint)
        offers = await anna.offers(Service.CHARGE, CHARGE)
        assert set(offers) == {"square"}
        await offers["square"].reject("it was only a test")

    assert {entry.partner: entry.reason for entry in await town.entries("anna")} == {
        key_of("mill").public_key.hex(): "the offer came too late",
        key_of("square").public_key.hex(): "it was only a test",
    }


async def test_seller_with_an_invalid_endpoint_is_skipped(town: Town) -> None:
    async with town.playing(), open_shop(town, charger("mill")), shopper(town) as anna:
        adverts = await anna.runtime.discovery.find("charger", within_s=5)
        nowhere = msgspec.structs.replace(adverts[0], endpoint="nowhere")
        offers = await anna.desk.call(Service.CHARGE, CHARGE, [nowhere, *adverts])
        assert [advert.endpoint for advert, _ in offers] == [adverts[0].endpoint]


async def test_number_of_sellers_asked_for_an_offer_is_capped(town: Town) -> None:
    async with town.playing(), open_shop(town, charger("mill")), shopper(town) as anna:
        (advert,) = await anna.runtime.discovery.find("charger", within_s=5)
        await anna.desk.call(Service.CHARGE, CHARGE, [advert] * (SELLERS_ASKED_MAX + 5))

    assert len(await town.entries("anna")) == SELLERS_ASKED_MAX


async def test_restarted_buyer_does_not_reuse_session_ids(town: Town) -> None:
    async with town.playing():
        for _ in range(2):
            async with open_shop(town, charger("mill")), shopper(town) as anna:
                (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
                await session.reject("it was only a test")

    assert len(await town.entries("anna")) == 2


async def test_beginning_a_cancelled_session_opens_no_hold(town: Town) -> None:
    async with town.playing(), open_shop(town, charger("mill")) as shop, shopper(town) as anna:
        session = await cancelled(town, anna, shop, Service.CHARGE)
        assert not await session.begin(22_000)
        memory = await session.result()
        assert (memory.state, memory.reason) == (State.CANCELLED, "a fire engine comes")

    assert town.ledger.kinds() == []
    await town.check_books("anna", "mill")


@pytest.mark.parametrize("move", ["accept", "counter", "reject", "withdraw", "stop", "result"])
async def test_every_buyer_action_on_a_cancelled_session_returns_without_error(
    town: Town, move: str
) -> None:
    async with town.playing(limit_s=10), open_shop(town, car_park()) as shop, shopper(town) as anna:
        session = await cancelled(town, anna, shop, Service.PARK)
        match move:
            case "accept":
                assert not await session.accept()
            case "counter":
                assert await session.counter(tariff(time=1)) is None
            case "reject":
                await session.reject("too late")
            case "withdraw":
                await session.withdraw("too late")
            case "stop":
                await session.stop("too late")
            case "result":
                assert (await session.result()).state is State.CANCELLED
        assert session.memory.reason == "a fire engine comes"


@pytest.mark.parametrize(
    ("after", "state"),
    [
        ("offer", State.REJECTED),
        ("accept", State.CANCELLED),
        ("begin", State.RELEASED),
        ("delivery", State.SETTLED),
    ],
)
async def test_buyer_can_withdraw_at_every_stage_from_offer_to_delivery(
    town: Town, after: str, state: State
) -> None:
    """An offer is rejected, an agreement cancelled, a hold released, a delivery paid."""
    async with town.playing(), open_shop(town, charger("mill")) as shop, shopper(town) as anna:
        (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        if after != "offer":
            assert await session.accept()
        if after == "begin":
            shop.backend.deliver = _never
        if after in {"begin", "delivery"}:
            assert await session.begin(22_000)
        while after == "delivery" and session.memory.vouched < 3:
            await town.clock.sleep(0.1)
        await session.withdraw("it was only a test")
        assert (await session.result()).state is state
        await town.until_idle(shop.desk)

    await town.check_books("anna", "mill")


async def _never(*_: object) -> None:
    await asyncio.Event().wait()


@pytest.mark.heavy
async def test_slow_consumer_of_progress_still_sees_the_final_state(town: Town) -> None:
    async with town.playing(), open_shop(town, charger("mill")), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        states, energy_wh = [], 0
        async for memory in session.progress():
            states.append(memory.state)
            energy_wh = memory.bill.usage.energy_wh
            await town.clock.sleep(1)
        assert states[-1] is State.SETTLED
        assert energy_wh == session.memory.bill.usage.energy_wh


@pytest.mark.heavy
async def test_resumed_session_finds_a_seller_that_restarts_minutes_later(town: Town) -> None:
    """After a power cut, a car continues its session however late the charger starts."""
    town.clock._speed = 1.0  # So that the hold outlasts the outage.

    async def charge_until_power_cut() -> None:
        async with open_shop(town, charger()), shopper(town) as anna:
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert await session.begin(11_000)
            raise RuntimeError("power cut")

    async with town.playing():
        with pytest.raises(RuntimeError, match="power cut"):
            await charge_until_power_cut()
        async with shopper(town) as anna:
            (session,) = await anna.desk.resume()
            await town.clock.sleep(2 * UNUSED_S)
            old_endpoint = session._endpoint
            async with open_shop(town, charger(), port=1) as shop:
                assert shop.desk.endpoint != old_endpoint
                while session._endpoint != shop.desk.endpoint:
                    await town.clock.sleep(1)
                await session.stop("enough")
                await session.result()


async def test_resumed_charge_whose_records_were_pruned_counts_as_paid(town: Town) -> None:
    """It has paid the amount of its last voucher."""
    async with town.playing(), open_shop(town, charger()) as shop:
        async with shopper(town) as anna:
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert await session.begin(11_000)
            while not session.memory.vouched_amount:
                await town.clock.sleep(1)
            crashed, vouched = deepcopy(town.journals["anna"]), session.memory.vouched_amount
            await session.stop("enough")
        await town.until_idle(shop.desk)

    town.journals["anna"] = crashed
    await town.clock.advance(100_000)
    town.ledger.pruned = set(town.ledger.records)
    town.ledger.holds.clear()
    async with town.playing(), shopper(town) as anna:
        await anna.desk.resume()
    (entry,) = await town.entries("anna")
    assert (entry.state, entry.paid) == (State.SETTLED, vouched)
