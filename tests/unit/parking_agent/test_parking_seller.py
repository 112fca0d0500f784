"""What a car park offers, keeps and counts, and when its barriers open."""

import msgspec
import pytest

from parking_agent import BarrierSettings, DriverFaultedError, ParkingPricing, Position
from parking_agent.barrier_connections import RETRY_DELAY_S
from parking_agent.car_parks.billing import PAY_WITHIN_S
from parking_agent.car_parks.stays import Passback
from parking_agent.errors import PassbackError
from tangleway.negotiation import Cfp, DialogueEnd, Needs, Service, State, StopReason, Terms, Usage
from tangleway.negotiation.bill import Bill, next_chunk
from tangleway.runtime import DriverSilentError, MemoryJournal, PlaceTakenError
from tangleway.runtime.clock import pass_turns
from tests.support.dialogues.memories import agreed, call_of, counter, ended_as, in_state, memory_of
from tests.support.parking.park_bench import NEEDS, SPEED, Park
from tests.support.town.shops import HOUR_PRICE, tariff


@pytest.fixture
async def park() -> Park:
    """Return an open car park with two bays."""
    park = Park()
    await park.backend.open()
    return park


async def test_offers_free_bays_at_rising_prices_until_the_car_park_is_full(park: Park) -> None:
    _, first = park.agree(1)
    _, second = park.agree(2)
    assert (first.place, second.place) == ("bay-1", "bay-2")
    assert first.tariff == tariff(time=HOUR_PRICE, parking_time=2 * HOUR_PRICE)
    assert second.tariff == tariff(time=750, parking_time=1_500)
    memory = memory_of(Service.PARK, NEEDS, 3)
    assert (
        park.backend.offer_or_refuse(memory, call_of(memory), None).reason == "all bays are taken"
    )


@pytest.mark.parametrize(
    ("service", "needs", "why"),
    [
        (Service.TOLL, NEEDS, "this car park does not sell toll"),
        (Service.PARK, Needs(), "no offer fits this request"),
        (
            Service.PARK,
            Needs(time_s=60, arrival_us=2_000_000_000 * 1_000_000),
            "no bay can be reserved for so long",
        ),
    ],
)
async def test_wrong_service_empty_or_far_future_request_is_declined_with_a_reason(
    park: Park, service: Service, needs: Needs, why: str
) -> None:
    memory = memory_of(service, needs)
    assert park.backend.offer_or_refuse(memory, call_of(memory), None).reason == why


async def test_simultaneous_buyers_are_offered_different_bays_while_there_are_enough(
    park: Park,
) -> None:
    """This holds while there are enough. A buyer keeps its bay in a counter-offer."""
    places, memories = [], [memory_of(Service.PARK, NEEDS, number) for number in (1, 2, 3)]
    for memory in memories:
        terms = agreed(memory, park.backend.offer_or_refuse(memory, call_of(memory), None))
        places.append(terms.place)
    assert places == ["bay-1", "bay-2", "bay-1"]
    again = park.backend.offer_or_refuse(memories[1], call_of(memories[1]), counter(tariff(flat=1)))
    assert agreed(memories[1], again).place == places[1]


async def test_counter_offer_lowers_the_price_no_further_than_the_floor(park: Park) -> None:
    memory = memory_of(Service.PARK, NEEDS)
    agreed(memory, park.backend.offer_or_refuse(memory, call_of(memory), None))
    terms = agreed(
        memory, park.backend.offer_or_refuse(memory, call_of(memory), counter(tariff(time=1)))
    )
    assert terms.tariff == tariff(time=540, parking_time=1_080)


async def test_entry_opens_only_once_money_is_on_hold_and_closes_again(park: Park) -> None:
    memory, terms = park.agree()
    assert await park.backend._entry.position() is Position.CLOSED
    await park.backend.arrived(memory)
    assert await park.backend._entry.position() is Position.CLOSED
    await park.backend.deliver(terms, 0)
    await park.pass_time(2)
    assert await park.backend._entry.position() is Position.OPEN
    await park.pass_time(20)
    assert await park.backend._entry.position() is Position.CLOSED


async def test_parking_time_counts_as_overstay_once_the_booked_time_is_used_up(park: Park) -> None:
    terms = await park.enter()
    reading = await park.run(3_000, terms)
    assert reading.time_s == pytest.approx(3_000, abs=1)
    reading = await park.run(900, terms)
    assert reading.time_s == 3_600
    assert reading.idle_s == pytest.approx(300, abs=1)


async def test_parking_time_is_counted_exactly_once_despite_a_long_gap_between_readings(
    park: Park,
) -> None:
    terms = await park.enter()
    await park.run(100, terms)
    await park.pass_time(3_000)
    reading = await park.backend.read(terms)
    assert reading.time_s == pytest.approx(3_100, abs=1)
    after = await park.run(100, terms)
    assert after.since(reading).time_s == pytest.approx(100, abs=1)


async def test_reserved_time_is_billed_and_covered_by_the_hold() -> None:
    pricing = ParkingPricing(tariff=tariff(time=600, parking_time=600, reservation=3_600))
    park = Park(pricing=pricing)
    memory, terms = park.agree()
    await park.pass_time(300)
    await park.backend.arrived(memory)
    await park.backend.deliver(terms, 0)
    opening = await park.backend.read(terms)
    await park.pass_time(60)
    reading = await park.backend.read(terms)
    assert reading.since(opening).reserved_s == 300
    kept_s = (terms.start_by_us - park.clock.now_us()) / 1e6 * SPEED + 360
    assert terms.limits.amount_max >= (600 + 300 + kept_s) * 1.1 - 1


async def test_no_time_is_billed_while_the_session_is_paused(park: Park) -> None:
    """While a voucher is missing, the time is the car park's loss."""
    terms = await park.enter()
    await park.pass_time(60)
    await park.backend.pause(terms)
    for _ in range(10):
        await park.pass_time(60)
        assert (await park.backend.read(terms)).time_s == 60
    await park.pass_time(600)
    await park.backend.deliver(terms, 0)
    assert (await park.run(60, terms)).time_s == pytest.approx(120, abs=1)


@pytest.mark.parametrize(
    ("state", "position", "unpaid"),
    [
        (State.SETTLED, Position.OPEN, 0),
        (State.RELEASED, Position.OPEN, 0),
        (State.UNPAID, Position.CLOSED, 1),
        (State.FAILED, Position.CLOSED, 1),
    ],
)
async def test_exit_opens_only_when_everything_is_paid(
    park: Park, state: State, position: Position, unpaid: int
) -> None:
    """A car that owes something stays inside, is counted, and keeps its bay."""
    terms = await park.enter()
    await park.pass_time(600)
    await park.backend.end(terms)
    assert await park.exit_position() is Position.CLOSED
    await park.backend.free(terms, ended_as(state))
    assert await park.exit_position() is position
    assert park.backend.status["unpaid"] == unpaid
    assert park.backend.car_park.occupancy == unpaid / 2


@pytest.mark.parametrize("state", [State.SETTLED, State.RELEASED])
async def test_partly_paid_car_stays_inside_and_owes_the_rest(park: Park, state: State) -> None:
    terms = await park.enter()
    memory = park.backend._site.sales.open(terms.dialogue).memory
    opening = await park.backend.read(terms)
    reading = await park.run(1_800, terms)
    chunk = next_chunk(terms, Bill(), start=opening, end=reading)
    memory.bill, memory.final, memory.leaves = Bill(chunks=(chunk,)), True, True
    memory.paid = 100 if state is State.SETTLED else 0
    await park.backend.free(terms, ended_as(state))
    assert await park.exit_position() is Position.CLOSED
    assert park.backend.status["unpaid"] == 1
    assert park.backend.status["owed"] == pytest.approx(HOUR_PRICE / 2 - memory.paid, abs=2)


async def test_session_cancelled_before_the_car_entered_does_not_open_the_exit(
    park: Park,
) -> None:
    """Its bay is free again."""
    memory, terms = park.agree()
    await park.backend.arrived(memory)
    await park.backend.free(terms, DialogueEnd.RELEASED)
    assert await park.exit_position() is Position.CLOSED
    assert not await park.backend._entry.vehicle_present()
    assert park.backend.car_park.occupancy == 0


async def test_faulted_entry_refuses_an_arriving_car() -> None:
    """That happens before any money is at stake."""
    park = Park(entry=BarrierSettings(options={"fault_at_s": 0.0}))
    memory, _ = park.agree()
    with pytest.raises(DriverFaultedError):
        await park.backend.arrived(memory)


async def test_expired_reservation_is_given_to_another_car(park: Park) -> None:
    memory, terms = park.agree(1)
    park.agree(2)
    await park.clock.advance((terms.start_by_us - park.clock.now_us()) / 1e6 + 60)
    park.agree(3)
    with pytest.raises(PlaceTakenError):
        await park.backend.arrived(memory)


async def test_parked_cars_session_and_bay_survive_a_restart(park: Park) -> None:
    """Its registers go on, its bay is kept, and it is let out when it has paid."""
    memory, terms = park.agree()
    await park.backend.arrived(memory)
    await park.backend.deliver(terms, 0)
    memory.first = await park.backend.read(terms)
    memory.latest = await park.run(600, terms)
    in_state(memory, State.STOPPING)
    new = Park()
    new.backend.restore(memory)
    assert new.backend.car_park.occupancy == 0.5
    assert await new.backend.end(terms) == memory.latest
    await new.backend.free(terms, DialogueEnd.SETTLED)
    assert await new.exit_position() is Position.OPEN
    assert new.backend.car_park.occupancy == 0


@pytest.mark.parametrize("is_named", [True, False])
async def test_session_extension_after_a_restart_opens_no_entry_and_takes_no_second_bay(
    *, is_named: bool
) -> None:
    journal = MemoryJournal()
    park = Park(journal=journal)
    await park.backend.open()
    first = await park.enter()
    await park.pass_time(600)
    await park.backend.free(first, DialogueEnd.FAILED)
    memory = memory_of(Service.PARK, NEEDS, 2)
    memory.partner = first.buyer
    stay = first.dialogue if is_named else None
    memory.call = Cfp(service=Service.PARK, needs=NEEDS, stay=stay)
    terms = agreed(memory, park.backend.offer_or_refuse(memory, memory.call, None))
    in_state(memory, State.CONFIRMED)
    new = Park(journal=journal)
    await new.backend.open()
    new.backend.restore(memory)
    await new.backend.arrived(memory)
    await new.backend.deliver(terms, 0)
    assert await new.backend._entry.position() is Position.CLOSED
    assert [each.stay for each in new.backend.cars] == [first.dialogue]
    assert new.backend.car_park.occupancy == 0.5


async def test_restart_tolerates_a_bay_that_was_removed_from_the_settings(park: Park) -> None:
    park.agree(1)
    memory, terms = park.agree(2)
    new = Park(bays=1)
    assert new.backend.reserve_or_refuse(terms).reason == "bay 'bay-2' no longer exists"
    new.backend.restore(memory)
    await new.backend.free(terms, DialogueEnd.CANCELLED)
    assert new.backend.car_park.occupancy == 0


async def test_second_entry_is_refused_by_hard_and_counted_by_soft_anti_passback() -> None:
    for rule in Passback:
        park = Park(passback=rule)
        first = await park.enter(1)
        memory, terms = park.agree(2)
        memory.terms = msgspec.structs.replace(terms, buyer=first.buyer)
        if rule is Passback.HARD:
            with pytest.raises(PassbackError):
                await park.backend.arrived(memory)
        else:
            await park.backend.arrived(memory)
        assert park.backend.status["double_entries"] == 1
        assert park.backend.status["inside"] == 1


async def test_settled_reservation_of_a_no_show_does_not_open_the_exit(park: Park) -> None:
    """Its bay is free again."""
    _, terms = park.agree()
    await park.backend.free(terms, DialogueEnd.SETTLED)
    assert await park.exit_position() is Position.CLOSED
    assert park.backend.car_park.occupancy == 0


async def test_parked_car_owes_for_the_time_between_getting_an_offer_and_starting_its_session(
    park: Park,
) -> None:
    """A car inside pays what it owed when it got an offer, starts late, and does so again."""
    first = await park.enter()
    memory = park.backend._site.sales.open(first.dialogue).memory
    memory.leaves, memory.stopped = False, StopReason.BUYER
    await park.backend.free(first, DialogueEnd.SETTLED)
    for number in range(2, 12):
        memory = memory_of(Service.PARK, NEEDS, number)
        memory.partner = first.buyer
        arrival_us = park.clock.now_us() + 60 * 1_000_000
        needs = msgspec.structs.replace(NEEDS, arrival_us=arrival_us)
        memory.call = Cfp(service=Service.PARK, needs=needs, stay=first.dialogue)
        terms = agreed(memory, park.backend.offer_or_refuse(memory, memory.call, None))
        assert terms.start_by_us <= park.clock.now_us() + PAY_WITHIN_S * 1_000_000
        await park.pass_time(360)
        await park.backend.arrived(memory)
        await park.backend.deliver(terms, 0)
        memory.paid = terms.tariff.cost(Usage())
        memory.leaves, memory.stopped = False, StopReason.BUYER
        await park.backend.free(terms, DialogueEnd.SETTLED)
    (parked,) = park.backend.cars
    assert parked.paid + park.backend.owed(parked) == pytest.approx(HOUR_PRICE, rel=0.05)


async def test_exit_reopens_once_for_a_driver_who_missed_the_opening(park: Park) -> None:
    terms = await park.enter()
    await park.backend.free(terms, DialogueEnd.SETTLED)
    await park.pass_time(60)
    positions = []
    for number in (2, 3):
        assert await park.backend._exit.position() is Position.CLOSED
        memory = memory_of(Service.PARK, Needs(), number)
        memory.partner = terms.buyer
        park.backend.serve_at_barrier(memory, Cfp(service=Service.PARK, needs=Needs(), stay=b""))
        await pass_turns()
        positions.append(await park.exit_position())
        await park.pass_time(60)
    assert positions == [Position.OPEN, Position.CLOSED]


@pytest.mark.parametrize("stay", [b"", bytes(16), None])
async def test_buyer_cannot_hide_its_debt_behind_a_made_up_session_id(
    park: Park, stay: bytes | None
) -> None:
    """The account is known, so the cap of one day for unknown cars does not apply."""
    terms = await park.enter()
    await park.backend.free(terms, DialogueEnd.FAILED)
    await park.pass_time(5 * 86_400)
    memory = memory_of(Service.PARK, Needs(), 2)
    memory.partner = terms.buyer
    call = Cfp(service=Service.PARK, needs=Needs(), stay=stay)
    way_out = agreed(memory, park.backend.offer_or_refuse(memory, call, None))
    assert way_out.place == terms.place
    assert way_out.tariff.cost(Usage()) > 4 * 24 * 2 * HOUR_PRICE


async def test_car_with_no_recorded_entry_can_pay_to_exit_only_under_soft_anti_passback() -> None:
    """It pays for the time since it may have come, and is reported."""
    for rule in Passback:
        park = Park(passback=rule)
        await park.backend.open()
        await park.pass_time(1_800)
        memory = memory_of(Service.PARK, Needs())
        quote = park.backend.offer_or_refuse(
            memory, Cfp(service=Service.PARK, needs=Needs(), stay=b""), None
        )
        if rule is Passback.HARD:
            assert quote.reason == "this car has not entered: check which car is at the exit"
            continue
        terms = agreed(memory, quote)
        assert terms.tariff.cost(Usage()) == HOUR_PRICE // 2
        assert park.backend.reserve_or_refuse(terms) is None
        await park.backend.arrived(memory)
        await park.backend.deliver(terms, 0)
        assert await park.backend._entry.position() is Position.CLOSED
        await park.backend.free(terms, DialogueEnd.SETTLED)
        assert await park.exit_position() is Position.OPEN
        assert park.backend.status["exits_without_entry"] == 1


@pytest.mark.parametrize("opens_on_fault", [True, False])
async def test_exit_opens_if_the_car_park_failed_to_collect_the_payment_only_if_so_configured(
    *, opens_on_fault: bool
) -> None:
    park = Park(exit=BarrierSettings(opens_on_fault=opens_on_fault))
    terms = await park.enter()
    await park.backend.free(terms, DialogueEnd.RECLAIMED)
    opened = Position.OPEN if opens_on_fault else Position.CLOSED
    assert await park.exit_position() is opened
    assert park.backend.status["unpaid"] == int(not opens_on_fault)


async def test_barrier_faults_are_counted_in_the_status() -> None:
    park = Park(exit=BarrierSettings(options={"fault_at_s": 0.0}))
    terms = await park.enter()
    with pytest.raises(DriverFaultedError):
        await park.backend.free(terms, DialogueEnd.SETTLED)
    assert park.backend.status["gate_faults"] == 1


@pytest.mark.parametrize("opens_on_fault", [True, False])
async def test_exit_is_retried_for_a_paid_car_until_the_relay_is_back(
    *, opens_on_fault: bool
) -> None:
    """The relay is offline for a minute. The barrier's wiring does not matter."""
    park = Park(exit=BarrierSettings(opens_on_fault=opens_on_fault))
    terms = await park.enter()
    gate = park.backend._exit

    async def offline(seconds: float) -> None:
        raise DriverSilentError("the relay is away")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(gate, "pulse_open", offline)
        with pytest.raises(DriverSilentError):
            await park.backend.free(terms, DialogueEnd.SETTLED)
        await park.clock.advance(60)
        assert await park.exit_position() is Position.CLOSED
    await park.clock.advance(RETRY_DELAY_S)
    assert await park.exit_position() is Position.OPEN
    await park.backend.close()


async def test_entry_offline_at_startup_is_out_of_service_until_it_connects() -> None:
    """After a power cut, a relay's Wi-Fi may come up later than the agent."""
    park = Park()
    gate = park.backend._entry
    attempts: list[str] = []

    async def offline() -> None:
        attempts.append("entry")
        if len(attempts) < 3:
            raise DriverSilentError("the relay is away: see to its power")

    memory = memory_of(Service.PARK, NEEDS, 2)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(gate, "open", offline)
        await park.backend.open()
        await pass_turns()
        assert park.backend.status["faults"] == {"entry": "the relay is away: see to its power"}
        refusal = park.backend.offer_or_refuse(memory, call_of(memory), None)
        assert refusal.reason == "the entry is out of service: the relay is away"
        await park.clock.advance(RETRY_DELAY_S)
        assert len(attempts) == 2
        await park.clock.advance(RETRY_DELAY_S)
    assert not park.backend.status["faults"]
    assert isinstance(park.backend.offer_or_refuse(memory, call_of(memory), None), Terms)
    await park.backend.close()


async def test_no_bay_is_sold_while_the_entry_is_out_of_service(park: Park) -> None:
    """The buyer gets the reason. Cars inside can still pay."""
    terms = await park.enter()
    park.backend._entry.outage = "gate 'entry': nothing answered: see to its power"  # type: ignore[attr-defined]
    memory = memory_of(Service.PARK, NEEDS, 2)
    refusal = park.backend.offer_or_refuse(memory, call_of(memory), None)
    assert refusal.reason == "the entry is out of service: gate 'entry': nothing answered"
    assert (await park.backend.read(terms)).time_s >= 0
