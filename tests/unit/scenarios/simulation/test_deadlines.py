"""Which late dialogues `deadlines_met` reports, with wrong clocks, restarts and node outages."""

import asyncio
from collections.abc import Awaitable, Callable

import msgspec
import pytest

from ledger_core.units import US_PER_S
from scenarios.schema.document import Scenario
from scenarios.simulation.injected_bugs import Plant, planted
from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.telemetry import unlogged
from scenarios.simulation.world import World
from tangleway.negotiation import State
from tangleway.runtime import Entry, SystemClock
from vehicle_agent.simulated import agent
from vehicle_agent.simulated.progress import ProgressStore

TOLL = 600_000
FUNDS = 20_000_000

LATE_S = 480.0
"""After this time, a dialogue that nobody continues has missed its deadline. [virtual s]"""

VIRTUAL_TIME = SystemClock()
"""Sleeps by the event loop's time, which is virtual here."""

DRIVE = {"step": "drive", "to": "far"}
CHARGE = {"step": "charge", "energy_wh": 4_000, "budget": 6_000_000}


def scenario_of(step: dict[str, object]) -> Scenario:
    """Return a scenario with a charger, a gate, and a car that carries out one step."""
    places = {"home": [0, 0], "far": [1_000, 0]}
    charger = {
        "name": "site",
        "place": "home",
        "site_power_w": 22_000,
        "outlets": [{"name": "left", "power_w_max": 22_000}],
        "pricing": {"tariff": {"elements": [{"kind": "energy", "price": 380_000}]}},
    }
    gate = {"name": "gate", "road": ["home", "far"], "at_m": 500}
    car = {"name": "anna", "place": "home", "funds": FUNDS, "charge_percent": 22}
    document = {
        "title": "Deadlines",
        "speed": 10.0,
        "place": [{"name": name, "position_m": at} for name, at in places.items()],
        "road": [{"ends": ["home", "far"], "speed_limit_kmh": 50}],
        "toll_gate": [gate | {"pricing": {"classes": {"car": TOLL}}}],
        "charger": [charger],
        "vehicle": [car | {"itinerary": [step]}],
    }
    return msgspec.convert(document, Scenario)


def is_met(
    step: dict[str, object], events: Callable[[World], Awaitable[None]], plant: Plant | None = None
) -> bool:
    """Simulate some events, and return whether `deadlines_met` holds."""
    loop = VirtualLoop()
    asyncio.set_event_loop(loop)

    async def play(world: World) -> None:
        await world.begin()
        watching = asyncio.create_task(world.watch_deadlines())
        await events(world)
        watching.cancel()

    try:
        with unlogged(), planted(plant or Plant()):
            world = World(scenario_of(step), loop=loop)
            loop.run_until_complete(play(world))
    finally:
        asyncio.set_event_loop(None)
        loop.end()
    return next(each.ok for each in world.watch.findings() if each.name == "deadlines_met")


async def dialogue_in(world: World, name: str, state: State) -> Entry:
    """Wait until an agent has an open dialogue in a state."""
    async with asyncio.timeout(60):
        while True:
            for entry in await world.process(name).journal.open_dialogues():
                if entry.state == state:
                    return entry
            await VIRTUAL_TIME.sleep(0.001)


async def restart_without_node(world: World, name: str, *, ahead_s: int = 0) -> None:
    """Stop the node, restart an agent, and wait until its deadlines have passed."""
    process = world.process(name)
    await process.crash()
    await world.ledger.crash()
    process.clock.offset_us = ahead_s * US_PER_S
    await VIRTUAL_TIME.sleep(1)
    process.start()
    await VIRTUAL_TIME.sleep(LATE_S)


async def states(world: World, name: str) -> list[str]:
    """Return the states of an agent's dialogues, in alphabetical order."""
    return sorted(entry.state for entry in await world.process(name).journal.sessions())


def test_car_waiting_for_an_offline_node_to_pay_its_toll_is_not_reported_as_overdue() -> None:
    """The gate ends its side by itself, and the car pays once when the node is back."""

    async def events(world: World) -> None:
        await dialogue_in(world, "anna", State.CONFIRMED)
        await restart_without_node(world, "anna")
        assert await states(world, "anna") == [State.CONFIRMED]
        assert await states(world, "gate") == [State.NO_SHOW]

        await world.ledger.start()
        assert await world.until_done(60)
        assert await states(world, "anna") == [State.CANCELLED, State.SETTLED]
        assert sum(each.paid for each in await world.process("anna").journal.sessions()) == TOLL

    assert is_met(DRIVE, events)


def test_car_still_stuck_after_the_node_is_back_is_reported_as_overdue(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """This holds even for a negotiation without money."""
    check_journal = agent.check_journal

    async def hang_after_check(runtime, **options) -> None:
        await check_journal(runtime, **options)
        await asyncio.Event().wait()

    async def events(world: World) -> None:
        await dialogue_in(world, "anna", State.CONFIRMED)
        monkeypatch.setattr(agent, "check_journal", hang_after_check)
        await restart_without_node(world, "anna")
        await world.ledger.start()
        await VIRTUAL_TIME.sleep(30)

    assert not is_met(DRIVE, events)


@pytest.mark.heavy
def test_car_that_stops_paying_mid_charge_to_await_an_offline_node_is_reported_as_overdue(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The site waits for its vouchers."""
    monkeypatch.setattr(ProgressStore, "is_under_way", False)
    assert not is_met(CHARGE, restart_charging_car)


@pytest.mark.heavy
def test_restarted_car_resumes_its_charge_in_time_while_the_node_is_offline() -> None:
    """It skips the comparison of its journal."""
    assert is_met(CHARGE, restart_charging_car)


async def restart_charging_car(world: World) -> None:
    """Restart a charging car while the node is offline."""
    await dialogue_in(world, "anna", State.DELIVERING)
    await restart_without_node(world, "anna")


@pytest.mark.heavy
def test_site_whose_clock_is_ahead_is_not_reported_as_overdue_while_the_node_is_offline() -> None:
    """By its own clock, the hold has ended."""

    async def events(world: World) -> None:
        await dialogue_in(world, "site", State.DELIVERING)
        await world.process("anna").crash()
        await restart_without_node(world, "site", ahead_s=30 * 86_400)
        assert await states(world, "site") == [State.DELIVERING]

    assert is_met(CHARGE, events)


@pytest.mark.heavy
@pytest.mark.parametrize("is_faulty", [False, True])
@pytest.mark.parametrize(("first_s", "then_s"), [(50, 50), (0, 3_600), (0, -3_600), (-50, 0)])
def test_wrong_clock_neither_hides_nor_causes_a_missed_deadline(
    first_s: int, then_s: int, is_faulty: bool
) -> None:

    async def events(world: World) -> None:
        clock = world.process("gate").clock
        clock.offset_us = first_s * US_PER_S
        await dialogue_in(world, "gate", State.CONFIRMED)
        await world.process("anna").crash()
        clock.offset_us = then_s * US_PER_S
        await VIRTUAL_TIME.sleep(150 - min(0, first_s))  # The gate waits for about 120 s.

    assert is_met(DRIVE, events, Plant(forgets_deadline=is_faulty)) is not is_faulty
