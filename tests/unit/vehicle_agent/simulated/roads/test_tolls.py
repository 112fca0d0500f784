"""A car at a gate: agreed before, paid there, and shown standing while it waits."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from ledger_core import Kind
from tangleway.runtime import BuyerSessions
from tests.support.town.cars import car
from tests.support.town.shops import TOLL, gate, open_shop
from tests.support.town.town import Town
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.needs import Pass
from vehicle_agent.simulated.roads.road import RouteCrossing
from vehicle_agent.simulated.roads.tolls import Tolls

REACHES_S = 3_000 / (50 / 3.6)
"""When a car that sets off at once is at the gate. [simulated s]"""


@asynccontextmanager
async def driving(
    town: Town, name: str = "anna"
) -> AsyncIterator[tuple[Tolls, Car, RouteCrossing]]:
    """Return a car on its way to the gate."""
    settings = car(name)
    async with town.runtime(settings, "vehicle") as runtime, BuyerSessions.open(runtime) as desk:
        anna = Car(settings)
        journey = anna.journey_on(anna.roads.route(anna.place, "far"), at_s=town.clock.story_s())
        anna.depart(journey)
        yield Tolls(runtime, anna, desk), anna, journey.route.passages[0]


def need(budget: int = 10_000, vehicle_class: str = "car") -> Pass:
    """Return the need to pass the gate."""
    return Pass(gate="gate", budget=budget, vehicle_class=vehicle_class)


async def test_toll_agreed_in_advance_lets_the_car_pass_almost_without_waiting(town: Town) -> None:
    async with town.playing(), open_shop(town, gate()), driving(town) as (tolls, anna, crossing):
        assert anna.journey is not None
        reaches_s = anna.journey.reaches_s(crossing)
        assert await tolls.pass_gate(need(), crossing, reaches_s=reaches_s)
        assert town.clock.story_s() - reaches_s < 60 * 0.2
        assert anna.journey.whereabouts(town.clock.story_s()).driven_m == crossing.at_m

    assert town.ledger.kinds() == [Kind.TRANSFER]
    assert town.balance("gate") - town.balance("anna") == 2 * TOLL
    await town.check_books("anna", "gate")


async def test_car_stands_at_the_gate_while_the_ledger_is_offline(town: Town) -> None:
    """It arrives later by that wait."""
    async with town.playing(), open_shop(town, gate()), driving(town) as (tolls, anna, crossing):
        assert anna.journey is not None
        reaches_s = anna.journey.reaches_s(crossing)
        passing = asyncio.create_task(tolls.pass_gate(need(), crossing, reaches_s=reaches_s))
        await town.clock.sleep_story(reaches_s - 10 - town.clock.story_s())
        town.ledger.offline = 60
        for _ in range(5):
            await town.clock.sleep_story(60)
            assert anna.position_m(town.clock.story_s()) == (3_000.0, 0.0)
        assert await passing
        wait_s = town.clock.story_s() - reaches_s
        assert anna.journey.arrival_s == pytest.approx(reaches_s * 4 / 3 + wait_s, rel=0.01)

    await town.check_books("anna", "gate")


@pytest.mark.parametrize("step", [need(budget=TOLL - 1), need(vehicle_class="tank")])
async def test_toll_over_budget_or_for_an_unknown_vehicle_class_is_not_paid(
    town: Town, step: Pass
) -> None:
    async with (
        town.playing(),
        open_shop(town, gate()) as shop,
        driving(town) as (tolls, anna, crossing),
    ):
        assert not await tolls.pass_gate(step, crossing, reaches_s=REACHES_S)
        assert anna.position_m(town.clock.story_s()) == (3_000.0, 0.0)
        assert shop.backend.gate.passages == ()

    assert town.ledger.kinds() == []


async def test_car_gives_up_on_a_gate_that_is_offline(town: Town) -> None:
    async with town.playing(limit_s=60), driving(town) as (tolls, _, crossing):
        assert not await tolls.pass_gate(need(), crossing, reaches_s=REACHES_S)


async def test_car_without_funds_makes_no_second_payment_after_a_refusal(town: Town) -> None:
    """Its first payment may still be accepted."""
    await town.grant("poor", 10)

    async with (
        town.playing(),
        open_shop(town, gate()),
        driving(town, "poor") as (tolls, _, crossing),
    ):
        assert not await tolls.pass_gate(need(), crossing, reaches_s=REACHES_S)

    assert len(await town.entries("poor")) == 1
    assert town.balance("poor") == 10
