"""A car owes for its time until it has paid, and miscounts go on the list for staff."""

import asyncio
from collections.abc import AsyncIterator

import msgspec
import pytest

from parking_agent.car_parks.way_out import QUEUE_FREE_S
from parking_agent.operator_console import OperatorConsole
from parking_agent.parking_by_hand import ParkingByHand
from tangleway.cli.gate import _status_lines
from tangleway.negotiation import (
    WAY_IS_FREE,
    DialogueEnd,
    DialogueState,
    Needs,
    State,
    Terms,
    Usage,
)
from tangleway.runtime import DriverSilentError, MemoryJournal
from tests.support.dialogues.memories import ended_as, in_state
from tests.support.parking.park_bench import DAY_S, LEAVE_WITHIN_S, Park, SensedPark, leaves_twice
from tests.unit.parking_agent.lost_tickets import DAY_PRICE, buy, look


@pytest.fixture
async def park() -> AsyncIterator[SensedPark]:
    park = SensedPark(MemoryJournal())
    await park.backend.open()
    await park.clock.advance(2 * DAY_S)
    yield park
    await park.backend.close()


async def miscounted(park: SensedPark, *numbers: int) -> list[Terms]:
    """Let cars enter, and then one vehicle leave that may be any of them."""
    stays = [await park.enter(number) for number in numbers]
    assert await leaves_twice(park, await park.enter(100), 99) == WAY_IS_FREE
    return stays


def listed(park: SensedPark) -> list[tuple[str, str]]:
    return [(line.bay, line.text) for line in park.backend.to_check]


async def test_unexplained_exit_is_listed_for_staff_and_billing_continues(park: SensedPark) -> None:
    running, ended = await miscounted(park, 1, 2)
    await park.backend.free(ended, DialogueEnd.FAILED)
    owed, billed_s = park.backend.status["owed"], (await park.backend.read(running)).time_s

    await park.pass_time(600)
    assert (await park.backend.read(running)).time_s >= billed_s + 600
    assert park.backend.status["owed"] > owed
    assert listed(park) == [("", "a car has left without ending a parking session")]
    assert list(park.backend.faults) == ["books"]


async def test_unexplained_exit_stays_listed_across_a_restart_until_staff_name_the_car() -> None:
    journal = MemoryJournal()
    before, park = SensedPark(journal), SensedPark(journal)
    await before.backend.open()
    gone, inside = await miscounted(before, 1, 2)
    await before.backend.close()

    await park.backend.open()
    assert len(listed(park)) == 1
    await ParkingByHand(park.backend).note_left(gone.bay)
    assert ([car.bay for car in park.backend.cars], park.backend.faults) == ([inside.bay], {})
    await park.backend.close()


async def test_gate_show_command_lists_unpaid_cars_and_unexplained_exits(park: SensedPark) -> None:
    (terms,) = await miscounted(park, 1)
    await park.backend.free(terms, DialogueEnd.FAILED)
    await park.clock.advance(DAY_S)
    console = OperatorConsole(
        ParkingByHand(park.backend),
        name="square",
        clock=park.clock,
        journal=MemoryJournal(),
        log=park.backend._site.log,
    )
    answer = msgspec.json.decode(await console.answer(b'{"verb": "show"}', 0))

    unpaid, missing = (line for line in _status_lines(answer["facts"]) if "CHECK" in line)
    assert f"bay-1 {terms.dialogue.hex()[:8]}: this car has not paid since, entered" in unpaid
    assert missing.endswith("  a car has left without ending a parking session")


async def test_unexplained_exit_from_an_empty_car_park_is_listed_for_a_day(
    park: SensedPark,
) -> None:
    await miscounted(park)
    await look(park)
    assert len(listed(park)) == 1
    await park.clock.advance(86_400)
    await look(park)
    assert listed(park) == []


async def test_each_exit_by_an_unidentified_car_frees_the_bay_of_one_overdue_car(
    park: SensedPark,
) -> None:
    first, second = await miscounted(park, 1, 2)
    for terms in (first, second):
        await park.backend.free(terms, DialogueEnd.FAILED)
    await park.clock.advance(DAY_S)
    await look(park)
    assert [car.bay for car in park.backend.cars] == [second.bay]
    assert sorted(listed(park)) == [
        (first.bay, "this car has probably left"),
        (second.bay, "this car has not paid since"),
    ]

    # The guess was wrong: the car pays for all of its time, and the other one must be gone.
    way_out = await park.asks(first, 3, Needs(time_s=60), stay=first.dialogue)
    assert way_out.tariff.cost(Usage()) > DAY_PRICE
    await park.backend.deliver(way_out, 0)
    await look(park)
    assert [car.stay for car in park.backend.presumed_gone] == [second.dialogue]


async def test_a_driver_who_has_left_on_a_lost_ticket_does_not_pay_again(park: SensedPark) -> None:
    terms = await park.enter()
    await park.backend.free(terms, DialogueEnd.FAILED)
    await park.clock.advance(DAY_S / 2)
    await park.comes()
    await buy(park)
    await park.drives_off()
    assert listed(park) == [("", "a car left on a lost ticket: end and refund its session")]

    assert await park.says_left(terms, 3) == WAY_IS_FREE
    assert listed(park) == [(terms.bay, "this car has left, says its driver")]


async def unknown_car_asks(park: SensedPark, time_s: int) -> tuple[DialogueState, Terms]:
    """Return the dialogue of a new account that names a stay of which there is no record."""
    _, template = park.agree(200)
    await park.backend.free(template, DialogueEnd.CANCELLED)
    terms = await park.asks(template, 201, Needs(time_s=time_s), stay=b"?" * 16)
    return park.backend._site.sales.open(terms.dialogue).memory, terms


@pytest.mark.parametrize("signs", [True, False])
async def test_car_with_no_recorded_entry_is_counted_as_parked_only_once_it_signs_a_payment(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch, *, signs: bool
) -> None:
    """Otherwise, accounts from far away could fill all bays with debtors for nothing."""
    memory, terms = await unknown_car_asks(park, 3_600)
    memory.paid = terms.tariff.cost(Usage()) * signs
    monkeypatch.setattr(DialogueState, "vouched_amount", property(lambda memory: memory.paid))
    await park.backend.deliver(terms, 0)
    await park.backend.read(terms)
    memory.leaves = False
    await park.backend.free(terms, DialogueEnd.SETTLED if signs else DialogueEnd.RELEASED)
    assert (len(park.backend.cars), park.backend.car_park.occupancy > 0) == (signs, signs)


async def debtor_pays(park: SensedPark) -> tuple[DialogueState, Terms]:
    """Return the dialogue in which a debtor of five days has begun to pay."""
    stay = await park.enter()
    await park.backend.free(stay, DialogueEnd.FAILED)
    await park.clock.advance(5 * DAY_S)
    terms = await park.asks(stay, 2, Needs(time_s=60), stay=stay.dialogue)
    await park.backend.deliver(terms, 0)
    return park.backend._site.sales.open(terms.dialogue).memory, terms


@pytest.mark.parametrize(("state", "paid"), [(State.UNPAID, 1), (State.RELEASED, 0)])
async def test_parking_debt_remains_after_a_payment_of_one_base_unit_or_an_aborted_one(
    park: SensedPark, state: State, paid: int
) -> None:
    """The buyer closes its hold itself with one base unit, or breaks off before the first bill."""
    memory, terms = await debtor_pays(park)
    memory.paid = paid
    await park.backend.free(terms, ended_as(state))
    assert park.backend.status["owed"] > 5 * DAY_PRICE


async def test_signed_but_unsettled_payment_opens_the_exit_once_waiting_for_the_node_is_given_up(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch
) -> None:
    memory, terms = await debtor_pays(park)
    memory.leaves = False
    in_state(memory, State.CLOSING)
    monkeypatch.setattr(DialogueState, "vouched_amount", terms.tariff.cost(Usage(time_s=60)))
    assert "ask again" in await park.asks_to_leave(terms, 3, stay=terms.dialogue)

    await park.backend.let_go(memory)  # The node is slow.
    assert await park.asks_to_leave(terms, 4, stay=terms.dialogue) == WAY_IS_FREE


async def test_driver_who_claimed_to_have_left_but_stayed_must_pay_for_the_extra_days_to_exit() -> (
    None
):
    """The exit has no sensor. Days later the driver begins to pay, breaks off, and asks again."""
    park = Park()
    await park.backend.open()
    stay = await park.enter()
    await park.backend.free(stay, DialogueEnd.SETTLED)
    await park.clock.advance(5 * DAY_S)

    inside = Needs(time_s=60, is_inside=True)
    offer = await SensedPark.asks(park, stay, 2, inside, stay=stay.dialogue)
    await park.backend.deliver(offer, 0)
    await park.backend.free(offer, DialogueEnd.FAILED)
    again = await SensedPark.asks(park, stay, 3, Needs(), stay=stay.dialogue)
    assert again != WAY_IS_FREE
    assert again.tariff.cost(Usage()) > 5 * DAY_PRICE


async def test_free_waiting_at_a_stuck_exit_ends_when_the_car_backs_away(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(_seconds: float) -> None:
        raise DriverSilentError("the relay did not answer")

    terms = await park.enter()
    monkeypatch.setattr(park.exit, "pulse_open", fail)
    await park.comes()
    paying = asyncio.create_task(park.pays(terms))
    while not paying.done():
        await park.clock.advance(1)
    assert isinstance(paying.exception(), DriverSilentError)
    await park.clock.advance(LEAVE_WITHIN_S + 60)
    assert park.backend.status["owed"] == 0

    await park.drives_off()
    await park.clock.advance(5 * DAY_S)
    assert park.backend.status["owed"] > 5 * DAY_PRICE


@pytest.mark.heavy
async def test_free_waiting_at_a_stuck_exit_with_a_dead_sensor_is_time_limited(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*_: float) -> None:
        raise DriverSilentError("it is silent")

    terms = await park.enter()
    monkeypatch.setattr(park.exit, "pulse_open", fail)
    monkeypatch.setattr(park.exit, "vehicle_present", fail)
    paying = asyncio.create_task(park.pays(terms))
    while not paying.done():
        await park.clock.advance(1)
    assert isinstance(paying.exception(), DriverSilentError)
    await park.clock.advance(LEAVE_WITHIN_S + 60)
    assert park.backend.status["owed"] == 0

    await park.clock.advance(QUEUE_FREE_S)
    assert park.backend.status["owed"] > 5 * DAY_PRICE
