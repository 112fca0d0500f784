"""A car lives its itinerary in a town, and goes on when somebody lets it down."""

import asyncio
from contextlib import AsyncExitStack
from typing import Any

import pytest

from charger_agent import OutletSettings
from charger_agent.sale.charging_seller import ChargingSeller
from tangleway.negotiation import Instant, Refusal, SellerDialogue, State
from tangleway.runtime import BuyerSession, PlaceState
from tangleway.wallet import decode_address
from tests.support.town.cars import FAR, MILL, car
from tests.support.town.shops import Settings, Shop, charger, open_shop
from tests.support.town.tasks import CHARGE, NAMES, PARK, SHOPS, services
from tests.support.town.town import GRANT, Town, key_of
from vehicle_agent import Charge, Drive, Itinerary, Park, SpendingLimits
from vehicle_agent.errors import EmptyAccountError, NoOfferError, NoSellerError
from vehicle_agent.simulated.agent import VehicleAgent

pytestmark = pytest.mark.heavy


async def run_car(
    town: Town,
    itinerary: Itinerary,
    *settings: Settings,
    **changes: Any,
) -> tuple[VehicleAgent, list[Shop]]:
    """Let a car live its itinerary; return it, and the shops with all dialogues ended."""

    async def scenario() -> tuple[VehicleAgent, list[Shop]]:
        async with AsyncExitStack() as stack:
            shops = [await stack.enter_async_context(open_shop(town, each)) for each in settings]
            mine = car(itinerary=itinerary, **changes)
            runtime = await stack.enter_async_context(town.runtime(mine, "vehicle"))
            agent = VehicleAgent(mine, runtime)
            await agent.run()
            for shop in shops:
                await town.until_idle(shop.desk)
            return agent, shops

    return await town.play(scenario(), limit_s=1_800)


async def test_car_charges_parks_pays_a_toll_and_reaches_its_destination(town: Town) -> None:
    agent, _ = await run_car(town, (CHARGE, PARK, Drive(to="far")), *SHOPS)
    assert await services(town) == [
        ("charge", "settled"), ("park", "settled"), ("toll", "settled")
    ]  # fmt: skip
    assert (agent._car.place, agent._car.doing) == ("far", "done")
    used_wh = 25_000 + 5_000 - agent._car.battery.energy_wh
    assert used_wh == pytest.approx(4 * 121, abs=60)
    await town.check_books(*NAMES)


async def test_drive_does_not_start_before_its_departure_time(town: Town) -> None:
    await run_car(town, (Drive(to="mill", depart_s=7_200),))
    assert town.clock.story_s() >= 7_200 + 1_000 * 3.6 / 50


async def test_parking_beyond_the_booked_time_is_billed(town: Town) -> None:
    late = Park(budget=20_000, duration_s=1_800, near="square", overstay_s=600)
    await run_car(town, (late,), *SHOPS)
    (entry,) = await town.entries("anna")
    assert entry.quantity == pytest.approx(2_400, abs=30)
    await town.check_books(*NAMES)


@pytest.mark.parametrize("wanted_wh", [20, 100])
async def test_charge_of_20_or_100_wh_is_bought_in_a_single_session(wanted_wh: int) -> None:
    """Some chargers sell only once to a car that stays."""
    town = await Town.of(*NAMES, speed=1.0)
    await run_car(town, (Charge(budget=20_000, energy_wh=wanted_wh),), SHOPS[0])
    (entry,) = await town.entries("anna")
    assert wanted_wh <= entry.quantity <= wanted_wh + 30, "the meter is read each second or so"
    await town.check_books(*NAMES)


async def test_car_finishes_at_another_charger_if_the_first_breaks_down(town: Town) -> None:
    """Each is paid for what it has delivered."""
    breaks = charger(
        "mill",
        position_m=MILL,
        outlets=(OutletSettings(name="left", options={"fault_at_s": 600.0}),),
    )
    other = charger("port", position_m=FAR)
    _, shops = await run_car(town, (CHARGE,), breaks, other, *SHOPS[1:], policy="fastest")
    charges = [entry for entry in await town.entries("anna") if entry.service == "charge"]
    paid = [entry for entry in charges if entry.paid]
    assert len(paid) == 2
    assert sum(entry.quantity for entry in paid) == pytest.approx(5_000, rel=0.05)
    states = [outlet.state for shop in shops[:2] for outlet in shop.backend.site.outlets.values()]
    assert PlaceState.OCCUPIED not in states
    await town.check_books(*NAMES)


async def test_car_switches_to_another_seller_after_a_last_minute_cancellation(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No money stays on hold."""
    beginning = BuyerSession.begin

    async def begin(purchase: BuyerSession, demand_w: int) -> bool:
        session = shops[0].desk._open.get(purchase.memory.dialogue)
        if session is not None:
            dialogue: SellerDialogue = session._dialogue
            await session.do(lambda now: _decline(dialogue, now))
        return await beginning(purchase, demand_w)

    def _decline(dialogue: SellerDialogue, now: Instant) -> list:  # type: ignore[type-arg]
        return dialogue.declined("the outlet is needed for a fire engine", now)

    monkeypatch.setattr(BuyerSession, "begin", begin)
    shops: list[Shop] = []

    async with town.playing(limit_s=1_800), AsyncExitStack() as stack:
        settings = (charger("mill", position_m=MILL), charger("port", position_m=FAR), SHOPS[2])
        shops.extend([await stack.enter_async_context(open_shop(town, s)) for s in settings])
        mine = car(itinerary=(CHARGE,), policy="fastest")
        runtime = await stack.enter_async_context(town.runtime(mine, "vehicle"))
        await VehicleAgent(mine, runtime).run()
        for shop in shops:
            await town.until_idle(shop.desk)

    assert [state for service, state in await services(town) if service == "charge"] == [
        "cancelled", "settled"
    ]  # fmt: skip
    await town.check_books(*NAMES)


async def test_car_drives_around_a_gate_whose_toll_exceeds_its_limit(town: Town) -> None:
    agent, _ = await run_car(town, (Drive(to="far"),), *SHOPS, purse=SpendingLimits(toll_max=1))
    assert agent._car.place == "far"
    assert town.balance("anna") == GRANT
    assert agent._car.driven_m == 10_000


async def test_a_car_turns_back_at_a_gate_that_is_offline(town: Town) -> None:
    agent, _ = await run_car(town, (Drive(to="far"),))
    assert (agent._car.place, agent._car.driven_m) == ("far", 3_000 + 1_000 + 10_000)


@pytest.mark.parametrize(
    ("step", "said"),
    [
        (
            Charge(budget=20_000, energy_wh=1_000, within_m=10),
            "no seller of 'charge' is online: start one with the same broker and network",
        ),
        (
            Park(budget=1, duration_s=600, near="square"),
            "no seller of 'park' is online: start one with the same broker and network",
        ),
        (Drive(to="atlantis"), "the road map has no place 'atlantis'"),
    ],
)
async def test_impossible_itinerary_step_is_reported_and_skipped(
    town: Town, monkeypatch: pytest.MonkeyPatch, step: Charge | Park | Drive, said: str
) -> None:
    reported: list[str] = []

    def publish(topic: str, payload: bytes, *, retained: bool) -> None:
        reported.append(payload.decode())

    monkeypatch.setattr(town.broker, "publish", publish)
    agent, _ = await run_car(town, (step, Drive(to="mill")))
    assert agent._car.place == "mill"
    assert any(said in line for line in reported)
    assert town.balance("anna") == GRANT


@pytest.mark.parametrize(
    ("step", "error", "said"),
    [
        (Charge(budget=1, energy_wh=1_000), NoOfferError, "raise the budget"),
        (
            Charge(budget=20_000, energy_wh=1_000, within_m=10),
            NoSellerError,
            "search a larger area",
        ),
        (Charge(budget=20_000, energy_wh=1_000), NoOfferError, "mill: 'all outlets are taken'"),
    ],
)
async def test_car_that_bought_nothing_ends_with_an_error_that_gives_the_reason(
    town: Town, monkeypatch: pytest.MonkeyPatch, step, error, said
) -> None:
    """The error advises a higher budget only if the budget was too low."""
    if "taken" in said:
        monkeypatch.setattr(
            ChargingSeller, "offer_or_refuse", lambda *_: Refusal("all outlets are taken")
        )
    outcomes = []
    running = VehicleAgent.run

    async def run(agent: VehicleAgent) -> None:
        outcomes.append(await running(agent))

    monkeypatch.setattr(VehicleAgent, "run", run)
    await run_car(town, (step,), SHOPS[0])
    (undone,) = outcomes
    assert type(undone) is error
    assert said in str(undone)
    assert ("budget" in str(undone)) == (step.budget == 1)


@pytest.mark.parametrize("step", [CHARGE, PARK], ids=["charge", "park"])
async def test_car_without_money_reports_its_address_and_asks_no_seller(
    step: Charge | Park,
) -> None:
    town = await Town.of("mill")
    agent, shops = await run_car(town, (step,), SHOPS[0])
    (undone,) = agent._skipped
    assert isinstance(undone, EmptyAccountError)
    assert str(undone) == f"the car's account is empty: send tokens to {undone.address}"
    key = key_of("anna").public_key
    assert decode_address(undone.address, network="town") == key
    assert await town.entries("anna") == []
    assert not shops[0].desk._ended


async def test_car_does_not_set_off_without_enough_charge_for_the_route(town: Town) -> None:
    agent, _ = await run_car(town, (Drive(to="far"),), charge_percent=0)
    assert (agent._car.place, agent._car.journey) == ("home", None)


async def test_purchases_stay_within_the_spending_limit(town: Town) -> None:
    await run_car(town, (CHARGE, CHARGE), *SHOPS, purse=SpendingLimits(spend_max=3_000))
    spent = GRANT - town.balance("anna")
    assert 0 < spent <= 3_000
    await town.check_books(*NAMES)


async def test_car_waits_for_an_offline_node_and_then_charges(town: Town) -> None:
    town.ledger.offline = 50
    agent, _ = await run_car(town, (CHARGE,), *SHOPS)
    assert await services(town) == [("charge", "settled")]
    assert agent._car.doing == "done"


async def test_restarted_car_settles_its_open_session(town: Town) -> None:
    async with town.playing(), AsyncExitStack() as stack:
        for settings in SHOPS:
            await stack.enter_async_context(open_shop(town, settings))
        mine = car(itinerary=(CHARGE,))
        async with town.runtime(mine, "vehicle") as runtime:
            life = asyncio.create_task(VehicleAgent(mine, runtime).run())
            while not await _has_state(town, State.DELIVERING):
                await town.clock.sleep(0.5)
            life.cancel()
            await asyncio.gather(life, return_exceptions=True)
        mine = car(itinerary=())
        runtime = await stack.enter_async_context(town.runtime(mine, "vehicle"))
        await VehicleAgent(mine, runtime).run()

    assert await services(town) == [("charge", "settled")]
    await town.check_books(*NAMES)


async def _has_state(town: Town, state: State) -> bool:
    return any(entry.state == state for entry in await town.entries("anna"))
