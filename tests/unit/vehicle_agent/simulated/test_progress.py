"""A car whose agent is killed goes on where it was: nothing is done or paid for twice."""

import asyncio
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Future
from contextlib import AsyncExitStack, asynccontextmanager
from hashlib import sha256

import msgspec
import pytest

from tangleway.basics.own_calls import OwnCaller
from tangleway.basics.own_code import lent_name
from tangleway.negotiation import Bill, DialogueState, Reading, Terms
from tangleway.runtime import MemoryJournal, Runtime
from tests.support.town.cars import car
from tests.support.town.shops import HOUR_PRICE, Shop, open_shop
from tests.support.town.tasks import CHARGE, NAMES, PARK, SHOPS
from tests.support.town.town import GRANT, Town
from vehicle_agent import Charge, Drive, Itinerary, Park, SpendingLimits
from vehicle_agent.simulated.agent import VehicleAgent
from vehicle_agent.simulated.market import appraisal
from vehicle_agent.simulated.progress import ITINERARY_NOTE, NOTE, Progress, ProgressStore
from vehicle_agent.simulated.steps import stays

pytestmark = pytest.mark.heavy

THERE_AND_BACK: Itinerary = (Drive(to="far"), Drive(to="home"))


@asynccontextmanager
async def shops_of(town: Town) -> AsyncIterator[list[Shop]]:
    """Open all shops for the length of a block; at its end their dialogues have ended."""
    async with AsyncExitStack() as stack:
        shops = [await stack.enter_async_context(open_shop(town, each)) for each in SHOPS]
        yield shops
        for shop in shops:
            await town.until_idle(shop.desk)


@asynccontextmanager
async def born(town: Town, itinerary: Itinerary) -> AsyncIterator[tuple[VehicleAgent, Runtime]]:
    """Start a car's agent; under the same name it finds its journal again."""
    mine = car(itinerary=itinerary)
    async with town.runtime(mine, "vehicle") as runtime:
        yield VehicleAgent(mine, runtime), runtime


Moment = Callable[[VehicleAgent], bool]
"""Whether the time has come to kill the agent."""


async def killed(town: Town, itinerary: Itinerary, moment: Moment) -> None:
    """Let a car live until a moment, and kill its agent there."""
    async with born(town, itinerary) as (agent, _):
        life = asyncio.create_task(agent.run())
        while not moment(agent):
            assert not life.done(), "the moment never came"
            await town.clock.sleep(0.05)
        life.cancel()
        await asyncio.gather(life, return_exceptions=True)


async def run_trip(town: Town, itinerary: Itinerary) -> VehicleAgent:
    """Run a car's trip to its end."""
    async with born(town, itinerary) as (agent, _):
        await agent.run()
        return agent


async def settled(town: Town, service: str) -> list[int]:
    """Return how much each settled session of a service has delivered."""
    entries = await town.entries("anna")
    return [each.quantity for each in entries if each.service == service and each.paid]


def doing(words: str) -> Moment:
    """Return the moment at which the car does something for a while."""
    return lambda agent: agent._car.doing.startswith(words)


def driven(metres: float, town: Town) -> Moment:
    """Return the moment at which the car is so far on its way. [m]"""

    def has_come(agent: VehicleAgent) -> bool:
        journey = agent._car.journey
        if journey is None or journey.route.destination != "far":
            return False
        return journey.whereabouts(town.clock.story_s()).driven_m > metres

    return has_come


async def test_restarted_car_resumes_its_charge_without_buying_the_energy_twice(town: Town) -> None:
    async with town.playing(limit_s=1_800), shops_of(town):
        await killed(town, (CHARGE,), lambda agent: agent._car.battery.energy_wh > 27_000)
        agent = await run_trip(town, (CHARGE,))

    (charged,) = await settled(town, "charge")
    assert charged == pytest.approx(5_000, rel=0.05)
    driven_wh = 25_000 + charged - agent._car.battery.energy_wh
    assert driven_wh == pytest.approx(121, abs=20)
    await town.check_books(*NAMES)


async def test_restarted_car_parks_only_for_the_remaining_time(town: Town) -> None:
    stay = Park(budget=20_000, duration_s=3_600, near="square")

    async with town.playing(limit_s=1_800), shops_of(town):
        await killed(town, (stay,), doing("parking"))
        began_s = town.clock.story_s()
        await run_trip(town, (stay,))
        offline_s = town.clock.story_s() - began_s

    assert offline_s < 2 * 3_600
    assert sum(await settled(town, "park")) == pytest.approx(3_600, rel=0.1)
    await town.check_books(*NAMES)


async def test_parking_longer_than_one_agreement_is_renewed_without_overstay_fees(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It lasts three and a half times as long as one agreement may."""
    for module in (stays, appraisal):
        monkeypatch.setattr(module, "BOOKING_MAX_S", 3_600 / town.clock.speed)
    stay = Park(budget=20_000, duration_s=3.5 * 3_600, near="square")

    async with town.playing(limit_s=1_800), shops_of(town), born(town, (stay,)) as (agent, _):
        assert await agent.run() is None

    parts = [each for each in await town.entries("anna") if each.paid]
    assert len(parts) == 4
    assert DialogueState.decode(parts[-1].snapshot).has_left
    assert sum(each.paid for each in parts) == pytest.approx(3.5 * HOUR_PRICE, rel=0.12)
    await town.check_books(*NAMES)


async def test_charge_progress_saved_by_an_older_release_is_resumed(town: Town) -> None:
    """It had bought 2 kWh before, and was in its second session."""
    async with town.playing(limit_s=1_800), shops_of(town):
        await killed(town, (CHARGE,), lambda agent: agent._car.battery.energy_wh > 26_000)
        async with born(town, (CHARGE,)) as (_, runtime):
            saved = msgspec.json.decode((await runtime.journal.notes(NOTE))[NOTE])
            (dialogue,) = saved.pop("visit")["agreements"]
            del saved["charged_wh"]
            saved |= {"wanted_wh": 9_000, "left_wh": 7_000, "spent": 800, "dialogue": dialogue}
            await runtime.journal.note(NOTE, msgspec.json.encode(saved))
        agent = await run_trip(town, (CHARGE,))

    assert sum(await settled(town, "charge")) == pytest.approx(7_000, rel=0.05)
    assert agent._car.battery.energy_wh == pytest.approx(saved["energy_wh"] + 7_000, abs=700)


@pytest.mark.parametrize("metres", [2_500, 3_200])
async def test_toll_is_paid_once_if_the_agent_is_killed_before_or_after_the_gate(
    town: Town, metres: int
) -> None:
    async with town.playing(limit_s=1_800), shops_of(town):
        await killed(town, (Drive(to="far"),), driven(metres, town))
        agent = await run_trip(town, (Drive(to="far"),))

    assert agent._car.place == "far"
    assert await settled(town, "toll") == [1]
    await town.check_books(*NAMES)


async def test_steps_that_are_done_are_not_done_again(town: Town) -> None:
    """A car that was killed on its way back drives back."""
    async with town.playing(limit_s=1_800), shops_of(town):
        await killed(town, THERE_AND_BACK, doing("driving to home"))
        async with born(town, THERE_AND_BACK) as (agent, _):
            life = asyncio.create_task(agent.run())
            await town.clock.sleep(1)
            assert agent._car.doing == "driving to home"
            await life

    assert agent._car.place == "home"
    assert await settled(town, "toll") == [1, 1]
    await town.check_books(*NAMES)


async def test_reservation_saved_without_the_sellers_position_is_made_again(town: Town) -> None:
    """The first releases did not save it, so the car cannot drive on to the seller."""
    encode = DialogueState._encode_with

    def without_position(memory: DialogueState, *, bill: Bill | int) -> bytes:
        return encode(msgspec.structs.replace(memory, partner_position_m=None), bill=bill)

    async with town.playing(limit_s=1_800), shops_of(town):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(DialogueState, "_encode_with", without_position)
            await killed(town, (CHARGE,), doing("driving"))
        (reserved,) = [each for each in await town.entries("anna") if each.state == "confirmed"]
        assert DialogueState.decode(reserved.snapshot).partner_position_m is None
        await run_trip(town, (CHARGE,))

    assert await settled(town, "charge") == [pytest.approx(5_000, rel=0.05)]
    await town.check_books(*NAMES)


async def test_parking_end_time_is_preserved_when_simulated_time_restarts() -> None:
    """A real car's simulated time restarts with its agent."""
    town = Town(speed=1.0)
    itinerary: Itinerary = (Park(duration_s=600, budget=5_000),)
    async with born(town, itinerary) as (agent, runtime):
        progress = ProgressStore(runtime, agent._car, itinerary)
        await progress.write(until_s=700.0)
        noted = msgspec.structs.replace(
            progress.now, noted_s=500.0, noted_us=runtime.clock.now_us() - 60_000_000
        )
        await runtime.journal.note(NOTE, msgspec.json.encode(noted))
        await progress.load()
        assert progress.now.until_s == pytest.approx(runtime.clock.story_s() + 700 - 500 - 60)


async def test_car_that_crashes_just_after_entering_still_parks_its_time_and_pays(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The end of the parking session was not saved yet."""
    stay = Park(budget=20_000, duration_s=3_600, near="square")
    write = ProgressStore.write

    async def lose_power(progress: ProgressStore, **changes: object) -> None:
        if "until_s" in changes:
            raise SystemError("the machine has lost its power")
        await write(progress, **changes)

    async def scenario() -> object:
        async with shops_of(town):
            monkeypatch.setattr(ProgressStore, "write", lose_power)
            async with born(town, (stay,)) as (agent, _):
                with pytest.raises(SystemError):
                    await agent.run()
            monkeypatch.setattr(ProgressStore, "write", write)
            async with born(town, (stay,)) as (agent, _):
                return await agent.run()

    assert await town.play(scenario(), limit_s=1_800) is None
    assert sum(await settled(town, "park")) == pytest.approx(3_600, rel=0.1)
    await town.check_books(*NAMES)


async def test_car_that_crashed_before_its_entry_was_confirmed_still_pays_and_leaves() -> None:
    """It restarts after the booked time is over."""
    town = await Town.of(*NAMES, speed=1.0)
    stay = Park(budget=20_000, duration_s=600, near="square")

    async def scenario() -> object:
        async with open_shop(town, SHOPS[1]) as shop:
            read, has_died = shop.backend.read, asyncio.Event()

            async def read_later(terms: Terms) -> Reading:
                await has_died.wait()
                return await read(terms)

            shop.backend.read = read_later
            async with born(town, (stay,)) as (agent, _):
                life = asyncio.create_task(agent.run())
                while not shop.backend._stays.with_open_bill:  # The barrier has opened.
                    await town.clock.sleep(0.05)
                life.cancel()
                await asyncio.gather(life, return_exceptions=True)
            has_died.set()
            for entry in await town.entries("anna"):
                assert not DialogueState.decode(entry.snapshot).bill.chunks
            await town.clock.sleep(700)
            back_us = town.clock.now_us()
            async with born(town, (stay,)) as (agent, _):
                why = await agent.run()
            took_s = (town.clock.now_us() - back_us) / 1_000_000
            assert took_s < 120, "it does not park again"
            assert not shop.backend.status["bays"]
            await town.until_idle(shop.desk)
            return why

    assert await town.play(scenario(), limit_s=3_600, step_s=0.05) is None
    assert town.balance("square") > GRANT


async def test_completed_itinerary_is_repeated_only_on_request_or_if_it_has_changed(
    town: Town,
) -> None:

    async def scenario() -> list[int]:
        counts = []
        async with shops_of(town):
            for itinerary, again in (
                ((CHARGE,), False),
                ((CHARGE,), False),
                ((CHARGE,), True),
                ((CHARGE,), False),
                ((CHARGE, Drive(to="mill")), False),
            ):
                mine = car(itinerary=itinerary, again=again)
                async with town.runtime(mine, "vehicle") as runtime:
                    assert await VehicleAgent(mine, runtime).run() is None
                counts.append(len(await settled(town, "charge")))
        return counts

    assert await town.play(scenario(), limit_s=1_800) == [1, 1, 2, 2, 3]


@pytest.mark.parametrize("failures", [2, 99])
async def test_failing_itinerary_function_is_called_three_times_a_minute_apart(
    town: Town, failures, monkeypatch
) -> None:
    def run_at_once(_caller, call):
        """Replace the thread, which the town's virtual time would overtake."""
        done = Future()
        done.set_result(call.run())
        return done

    monkeypatch.setattr(OwnCaller, "_submit", run_at_once)
    asked_s = []

    def itinerary(state):
        asked_s.append(state.time_s)
        if len(asked_s) <= failures:
            raise OSError("no calendar")
        return None if state.step else {"step": "drive", "to": "mill"}

    with lent_name(itinerary) as name:
        async with town.playing(limit_s=3_600), born(town, name) as (agent, _):
            error = await agent.run()

    assert asked_s[2] - asked_s[0] >= 120
    if failures == 2:
        assert (error, agent._car.place, agent._car.alerts) == (None, "mill", {})
    else:
        assert len(asked_s) == 3
        assert "no calendar" in str(error)


@pytest.mark.parametrize("release", ["440eed2", "86395d08", "another"])
async def test_itinerary_progress_survives_an_upgrade(town: Town, release: str) -> None:
    """Each release computed the itinerary's digest differently. New fields do not affect it."""
    itinerary = (CHARGE, PARK)
    steps = [msgspec.to_builtins(step) for step in itinerary]
    del steps[0]["leaves_s"], steps[0]["seller"]
    if release == "440eed2":
        del steps[0]["stays_s"]
    elif release == "another":
        del steps[0]["within_m"]
    written = msgspec.json.encode(steps)
    digest = sha256(written).hexdigest()
    async with born(town, itinerary) as (agent, runtime):
        known = Progress(itinerary=digest, place="mill", energy_wh=30_000, step=1)
        await runtime.journal.note(NOTE, msgspec.json.encode(known))
        if release == "another":
            await runtime.journal.note(ITINERARY_NOTE + digest, written)
        progress = ProgressStore(runtime, agent._car, itinerary)
        await progress.load()
        assert (progress.now.step, agent._car.place) == (1, "mill")
        assert len(await runtime.journal.notes(ITINERARY_NOTE)) == 1
        other = ProgressStore(runtime, agent._car, (PARK,))
        await other.load()
        assert other.now.step == 0


@pytest.mark.parametrize("period", ["daily", "monthly"])
async def test_daily_and_monthly_spending_limits_hold_across_restarts(
    town: Town, period: str
) -> None:
    """Each start counts what earlier ones have paid, until that is long enough ago."""
    limits = SpendingLimits(**{f"{period}_spend_max": 3_000})
    pause_s = {"daily": 86_400, "monthly": 30 * 86_400}[period]
    spent = []

    async def scenario() -> None:
        async with shops_of(town):
            for _ in range(3):
                mine = car(itinerary=(CHARGE,), purse=limits, again=True)
                async with town.runtime(mine, "vehicle") as runtime:
                    await VehicleAgent(mine, runtime).run()
                spent.append(GRANT - town.balance("anna"))

    await town.play(scenario(), limit_s=3_600)
    assert 1_800 < spent[0] <= spent[1] <= spent[2] <= 3_000
    await town.clock.advance(pause_s)
    await town.play(scenario(), limit_s=3_600)
    assert 3_000 < spent[-1] <= spent[2] + 3_000


async def test_expired_hold_is_reclaimed_after_the_journal_is_lost(town: Town) -> None:
    charge = Charge(budget=20_000, energy_wh=5_000)

    async def scenario() -> None:
        async with open_shop(town, SHOPS[0]):
            await killed(town, (charge,), lambda _: bool(town.ledger.holds))
        town.journals["anna"] = MemoryJournal()
        (hold,) = town.ledger.holds.values()
        assert hold.open
        await town.clock.sleep(5 * 86_400)
        await run_trip(town, (Drive(to="mill"),))

    await town.play(scenario(), limit_s=6 * 86_400, step_s=60)
    assert town.balance("anna") == GRANT


@pytest.mark.slow
async def test_ten_days_of_parking_are_bought_as_two_bookings_at_the_normal_hourly_price(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Time runs fast, and an agreement books as much as it does in real time."""
    town = Town(speed=3_600)
    for name in NAMES:
        await town.grant(name, 1_000_000)
    for module in (stays, appraisal):
        monkeypatch.setattr(module, "BOOKING_MAX_S", module.BOOKING_MAX_S / town.clock.speed)
    stay = Park(budget=300 * HOUR_PRICE, duration_s=240 * 3_600, near="square")

    async with town.playing(limit_s=1_800), shops_of(town), born(town, (stay,)) as (agent, _):
        assert await agent.run() is None

    parts = [each for each in await town.entries("anna") if each.paid]
    assert len(parts) == 2
    assert DialogueState.decode(parts[-1].snapshot).has_left
    assert sum(each.paid for each in parts) == pytest.approx(240 * HOUR_PRICE, rel=0.12)
