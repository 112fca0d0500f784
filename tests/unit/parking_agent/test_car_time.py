"""Car time is conserved: no word, miscount or trick makes a long stay cheap."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from parking_agent import BarrierSettings, SensorSettings
from parking_agent.operator_console import ParkingByHand
from parking_agent.stays import SITE_NOTE
from parking_agent.way_in import STRANGER_S
from parking_agent.way_out import DRIVE_OFF_S, QUEUE_FREE_S
from tangleway.negotiation import WAY_IS_FREE, Memory, Needs, State, Terms, Usage
from tangleway.runtime import DriverSilentError, JournalNotes, MemoryJournal
from tests.parking.loop_gate import LOOP_GATE
from tests.unit.parking_agent.test_bay_sensors import BaySensor
from tests.unit.parking_agent.test_lost_tickets import DAY_PRICE, accept, buy, look, price
from tests.unit.parking_agent.test_trade import Park
from tests.unit.parking_agent.test_way_out import DAY_S, LEAVE_WITHIN_S, SensedPark, leaves_twice

A_DAY = pytest.approx(DAY_PRICE, rel=0.5)
"""The price of a lost ticket if no car owes more. It depends on the occupancy."""


@pytest.fixture
async def park() -> AsyncIterator[SensedPark]:
    park = SensedPark(MemoryJournal())
    await park.trade.open()
    await park.clock.advance(2 * DAY_S)
    yield park
    await park.trade.close()


async def in_doubt(park: SensedPark, *numbers: int) -> list[Terms]:
    """Let cars enter, and then one vehicle leave that may be any of them."""
    stays = [await park.enter(number) for number in numbers]
    assert await leaves_twice(park, await park.enter(numbers[0] + 100), 99) == WAY_IS_FREE
    for terms in stays:
        await park.trade.free(terms, State.FAILED)
    return stays


async def price_at_exit(park: SensedPark) -> int:
    await park.comes()
    await look(park)
    return price(park)


async def pays_and_leaves(park: SensedPark, stay: Terms) -> None:
    way_out = await park.asks(stay, stay.dialogue[0] + 50, Needs(time_s=60), stay=stay.dialogue)
    await park.trade.deliver(way_out, 0)
    await park.comes(waits_s=60)
    await park.pays(way_out)
    await park.drives_off()


async def test_one_vehicle_confirms_no_two_words(park: SensedPark) -> None:
    """The thief answers first. The driver who has really left pays nothing either."""
    for number, terms in enumerate(await in_doubt(park, 1, 2), 10):
        assert await park.says_left(terms, number) == WAY_IS_FREE
    assert "only by their word: 2" in park.trade.faults["books"]

    await park.clock.advance(5 * DAY_S)
    assert await price_at_exit(park) > 5 * DAY_PRICE
    await buy(park)
    await park.drives_off()
    await park.clock.advance(60)
    assert (park.trade.faults, await price_at_exit(park)) == ({}, A_DAY)


async def test_a_restart_keeps_a_disputed_word_until_staff_confirm_it() -> None:
    journal = MemoryJournal()
    before, park = SensedPark(journal), SensedPark(journal)
    await before.trade.open()
    for number, terms in enumerate(await in_doubt(before, 1, 2), 10):
        await before.says_left(terms, number)
    await before.trade.close()

    await park.trade.open()
    await park.clock.advance(5 * DAY_S)
    for _ in range(2):
        assert await price_at_exit(park) > 5 * DAY_PRICE
        await ParkingByHand(park.trade).note_left(park.trade.faults["books"].split()[-1])
    assert (park.trade.faults, await price_at_exit(park)) == ({}, A_DAY)
    await park.trade.close()


async def test_a_false_word_gets_no_friends_opening(park: SensedPark) -> None:
    for number, terms in enumerate(await in_doubt(park, 1, 2), 10):
        await park.says_left(terms, number)
    await park.clock.advance(5 * DAY_S)
    assert "call the staff" in str(await leaves_twice(park, await park.enter(3), 4))


async def test_a_word_is_confirmed_although_later_cars_are_in_doubt() -> None:
    """A busy car park is never free of doubt."""
    park = SensedPark(trusted_debt_s=86_400)
    await park.trade.open()
    gone, other = await in_doubt(park, 1, 2)
    await park.says_left(gone, 10)
    await in_doubt(park, 3, 4, 5)
    await pays_and_leaves(park, other)
    assert (park.trade.unconfirmed_departures, len(park.trade.cars)) == ((), 3)


async def test_a_driver_who_never_answers_raises_no_price(park: SensedPark) -> None:
    await in_doubt(park, 1)
    await park.clock.advance(20 * DAY_S)
    assert (len(park.trade.presumed_gone), await price_at_exit(park)) == (1, A_DAY)


@pytest.mark.parametrize("says_left", [True, False])
async def test_a_miscount_deletes_no_debt(park: SensedPark, *, says_left: bool) -> None:
    """A debtor touches the sensor behind a friend's car, backs off, and buys a lost ticket."""
    debtor = await park.enter(1)
    await park.trade.free(debtor, State.FAILED)
    await park.clock.advance(5 * DAY_S)
    friend = await park.enter(2)
    await park.comes()
    await park.pays(friend)
    await park.drives_off()
    await park.comes()
    await park.drives_off()
    if says_left:
        await park.says_left(debtor, 3)

    await park.clock.advance(2 * DRIVE_OFF_S)
    assert park.trade.cars == ()
    assert await price_at_exit(park) > 5 * DAY_PRICE


async def test_a_lost_ticket_ends_no_other_car_s_stay(park: SensedPark) -> None:
    """Staff have let one car in, and the driver of another has lost the card."""
    let_in, lost = await park.trade.note_entered(), await park.enter()
    await price_at_exit(park)
    await buy(park)
    await park.drives_off()
    assert let_in in park.trade.cars
    assert park.trade._visits[lost.dialogue].parked.may_have_left_us is not None

    await park.clock.advance(5 * DAY_S)
    assert await price_at_exit(park) > 5 * DAY_PRICE


async def test_a_debt_that_a_ticket_has_paid_raises_no_later_price(park: SensedPark) -> None:
    await park.trade.free(await park.enter(), State.FAILED)
    await park.clock.advance(5 * DAY_S)
    await price_at_exit(park)
    await buy(park)
    await park.drives_off()
    await park.clock.advance(5 * DAY_S)
    assert await price_at_exit(park) == A_DAY


async def test_a_bay_s_sensor_shows_that_another_car_has_used_the_payment() -> None:
    sensor = SensorSettings(driver=f"{BaySensor.__module__}:BaySensor")
    park, BaySensor.sees = SensedPark(bays=1, bay_sensors={"bay-1": sensor}), {"bay-1": True}
    await park.trade.open()
    terms = await park.enter()
    await look(park)
    await park.comes()
    await park.pays(terms)
    await park.drives_off()

    await park.clock.advance(5 * DAY_S)
    for _ in range(2):
        await look(park)
    await leaves_bay(park)
    assert await price_at_exit(park) > 4 * DAY_PRICE

    await ParkingByHand(park.trade).note_left("all")
    await look(park)
    assert park.trade.faults == {}


async def leaves_bay(park: SensedPark) -> None:
    BaySensor.sees = {"bay-1": False}
    await look(park)


async def with_debtor_in_bay() -> SensedPark:
    """Return a car park where a sensor has seen a car for five days, which has paid nothing."""
    sensor = SensorSettings(driver=f"{BaySensor.__module__}:BaySensor")
    park, BaySensor.sees = SensedPark(bays=1, bay_sensors={"bay-1": sensor}), {"bay-1": True}
    await park.trade.open()
    await park.trade.free(await park.enter(), State.FAILED)
    await look(park)
    await park.clock.advance(5 * DAY_S)
    await look(park)
    return park


async def test_a_debtor_in_its_bay_neither_raises_a_price_nor_gains_by_it() -> None:
    park = await with_debtor_in_bay()
    assert await price_at_exit(park) < 3 * DAY_PRICE
    await buy(park)
    await park.drives_off()
    await park.clock.advance(2 * DRIVE_OFF_S)

    await leaves_bay(park)
    assert await price_at_exit(park) > 5 * DAY_PRICE


async def test_a_debtor_that_leaves_its_bay_takes_no_cheaper_ticket() -> None:
    """A friend stands at the exit while the ticket is sold, and backs off."""
    park = await with_debtor_in_bay()
    await price_at_exit(park)
    ticket = await accept(park)
    await park.drives_off()
    await park.pays(ticket)

    await leaves_bay(park)
    assert "call the staff" in await park.asks_to_leave(ticket, 9, stay=ticket.dialogue)
    assert await park.comes(waits_s=60) == 0
    assert await price_at_exit(park) > 5 * DAY_PRICE


async def unknown_car_asks(park: SensedPark, time_s: int) -> tuple[Memory, Terms]:
    """Return the dialogue of a new account that names a stay of which there is no record."""
    _, template = park.agree(200)
    await park.trade.free(template, State.CANCELLED)
    terms = await park.asks(template, 201, Needs(time_s=time_s), stay=b"?" * 16)
    return park.trade._memories[terms.dialogue], terms


async def test_a_debtor_gains_nothing_by_a_new_account(park: SensedPark) -> None:
    await park.trade.free(await park.enter(), State.FAILED)
    await park.clock.advance(5 * DAY_S)
    _, terms = await unknown_car_asks(park, 60)
    assert terms.tariff.cost(Usage()) == park.trade.status["owed"] > 5 * DAY_PRICE


@pytest.mark.parametrize("signs", [True, False])
async def test_an_unknown_car_counts_only_once_it_has_signed(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch, *, signs: bool
) -> None:
    """Otherwise, accounts from far away could fill all bays with debtors for nothing."""
    memory, terms = await unknown_car_asks(park, 3_600)
    memory.paid = terms.tariff.cost(Usage()) * signs
    monkeypatch.setattr(Memory, "vouched_amount", property(lambda memory: memory.paid))
    await park.trade.deliver(terms, 0)
    await park.trade.read(terms)
    memory.leaves = False
    await park.trade.free(terms, State.SETTLED if signs else State.RELEASED)
    assert (len(park.trade.cars), park.trade.car_park.occupancy > 0) == (signs, signs)


async def debtor_pays(park: SensedPark) -> tuple[Memory, Terms]:
    """Return the dialogue in which a debtor of five days has begun to pay."""
    stay = await park.enter()
    await park.trade.free(stay, State.FAILED)
    await park.clock.advance(5 * DAY_S)
    terms = await park.asks(stay, 2, Needs(time_s=60), stay=stay.dialogue)
    await park.trade.deliver(terms, 0)
    return park.trade._memories[terms.dialogue], terms


@pytest.mark.parametrize(("state", "paid"), [(State.UNPAID, 1), (State.RELEASED, 0)])
async def test_a_debt_stays_until_it_is_paid(park: SensedPark, state: State, paid: int) -> None:
    """The buyer closes its hold itself with one base unit, or breaks off before the first bill."""
    memory, terms = await debtor_pays(park)
    memory.paid = paid
    await park.trade.free(terms, state)
    assert park.trade.status["owed"] > 5 * DAY_PRICE


async def test_a_voucher_pays_no_debt_while_the_ledger_may_refuse_it(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch
) -> None:
    memory, terms = await debtor_pays(park)
    memory.state, memory.leaves = State.CLOSING, False
    monkeypatch.setattr(Memory, "vouched_amount", terms.tariff.cost(Usage(time_s=60)))
    assert "ask again" in await park.asks_to_leave(terms, 3, stay=terms.dialogue)

    await park.trade.let_go(memory)  # The node is slow.
    assert await park.asks_to_leave(terms, 4, stay=terms.dialogue) == WAY_IS_FREE


async def test_taking_back_a_tap_gives_no_free_exit() -> None:
    """The exit has no sensor. Days later the driver begins to pay, breaks off, and asks again."""
    park = Park()
    await park.trade.open()
    stay = await park.enter()
    await park.trade.free(stay, State.SETTLED)
    await park.clock.advance(5 * DAY_S)

    inside = Needs(time_s=60, is_inside=True)
    offer = await SensedPark.asks(park, stay, 2, inside, stay=stay.dialogue)
    await park.trade.deliver(offer, 0)
    await park.trade.free(offer, State.FAILED)
    again = await SensedPark.asks(park, stay, 3, Needs(), stay=stay.dialogue)
    assert again != WAY_IS_FREE
    assert again.tariff.cost(Usage()) > 5 * DAY_PRICE


async def test_a_car_that_has_left_a_stuck_exit_parks_no_longer_for_free(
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
    assert park.trade.status["owed"] == 0

    await park.drives_off()
    await park.clock.advance(5 * DAY_S)
    assert park.trade.status["owed"] > 5 * DAY_PRICE


@pytest.mark.parametrize("second", [0, 1])
async def test_two_drivers_who_pay_together_are_two_cars(second: int) -> None:
    """Both payments open the entry for the first car, so the second needs a second opening."""
    park = SensedPark(entry=BarrierSettings(driver=LOOP_GATE))
    await park.trade.open()
    entry = park.trade.gates["entry"]
    entry.vehicle_comes()
    terms = [await park.enter(1), await park.enter(2)][second]
    await park.clock.advance(1)
    entry.vehicle_leaves()
    await park.clock.advance(2 * DRIVE_OFF_S)

    entry.vehicle_comes()
    await park.asks(terms, 3, Needs(time_s=60, is_at_entry=True), stay=terms.dialogue)
    await park.clock.advance(STRANGER_S + 1)
    await look(park)
    assert (entry.pulses, len(park.trade.cars)) == (3, 2)


async def test_a_stranger_who_pays_during_the_second_opening_has_one_stay() -> None:
    park = SensedPark(entry=BarrierSettings(driver=LOOP_GATE))
    await park.trade.open()
    entry = park.trade.gates["entry"]
    entry.vehicle_comes()
    second = await park.enter(1)
    await park.clock.advance(1)
    entry.vehicle_leaves()
    await park.clock.advance(2 * DRIVE_OFF_S)

    entry.vehicle_comes()
    await park.asks(second, 3, Needs(time_s=60, is_at_entry=True), stay=second.dialogue)
    await park.enter(2)
    await park.clock.advance(1)
    entry.vehicle_leaves()
    await park.clock.advance(STRANGER_S + 1)
    await look(park)
    assert (entry.pulses, len(park.trade.cars)) == (3, 2)


async def after_stranger_and_unknown_exit() -> tuple[SensedPark, Terms]:
    """Return a car park with a stranger and a paying car, of which one has left."""
    park = SensedPark(entry=BarrierSettings(driver=LOOP_GATE))
    await park.trade.open()
    entry = park.trade.gates["entry"]
    entry.vehicle_comes()
    staying, leaving = await park.enter(1), await park.enter(2)
    await park.clock.advance(1)
    entry.vehicle_leaves()
    await park.clock.advance(2 * DRIVE_OFF_S)

    entry.vehicle_comes()
    await park.asks(staying, 3, Needs(time_s=60, is_at_entry=True), stay=staying.dialogue)
    park.trade._stays.find(leaving.dialogue).note_seen_entering()
    await park.clock.advance(1)
    entry.vehicle_leaves()
    assert await leaves_twice(park, leaving, 4) == WAY_IS_FREE
    assert park.trade.presumed_gone == ()
    return park, staying


async def test_a_stranger_that_has_left_becomes_no_debtor() -> None:
    park, staying = await after_stranger_and_unknown_exit()
    await park.clock.advance(STRANGER_S + 1)
    await look(park)
    await park.trade.free(staying, State.FAILED)
    await pays_and_leaves(park, staying)

    await park.clock.advance(20 * DAY_S)
    assert (park.trade.cars, await price_at_exit(park)) == ((), A_DAY)


async def test_a_stranger_that_buys_a_stay_has_not_left() -> None:
    """The first purchase fails after the car's arrival, as one with a false hold does."""
    park, staying = await after_stranger_and_unknown_exit()

    async def buy_twice() -> None:
        memory, failing = park.agree(5)
        await park.trade.arrived(memory)
        await park.trade.free(failing, State.FAILED)
        await park.enter(6)

    buying = asyncio.create_task(buy_twice())
    while not buying.done():
        await park.clock.advance(1)
    await buying
    assert [car.stay for car in park.trade.presumed_gone] == [staying.dialogue]


async def test_a_stuck_exit_without_a_working_sensor_gives_only_hours_away(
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
    assert park.trade.status["owed"] == 0

    await park.clock.advance(QUEUE_FREE_S)
    assert park.trade.status["owed"] > 5 * DAY_PRICE


async def test_a_journal_that_only_counts_unknown_exits_keeps_them() -> None:
    journal = MemoryJournal()
    before, park = SensedPark(journal), SensedPark(journal)
    await before.trade.open()
    gone, other = await in_doubt(before, 1, 2)
    await before.trade.close()
    earlier = {"online_us": None, "unknown_exits": 1, "strangers_us": [], "stranger_plates": {}}
    await journal.note_all(JournalNotes(journal, SITE_NOTE, dict).change("", earlier))

    await park.trade.open()
    await park.clock.advance(DAY_S)
    await pays_and_leaves(park, other)
    assert [car.stay for car in park.trade.presumed_gone] == [gone.dialogue]
    await park.trade.close()


async def test_three_cars_with_three_stays_leave_no_stranger() -> None:
    """Two drivers pay for the first car's opening, and only one of the stays has counted it."""
    park = SensedPark(entry=BarrierSettings(driver=LOOP_GATE))
    await park.trade.open()
    entry = park.trade.gates["entry"]
    entry.vehicle_comes()
    counted, uncounted = await park.enter(1), await park.enter(2)
    for number, terms in enumerate((uncounted, counted, None), 3):
        await park.clock.advance(1)
        entry.vehicle_leaves()
        await park.clock.advance(2 * DRIVE_OFF_S)
        if terms is not None:
            entry.vehicle_comes()
            await park.asks(terms, number, Needs(time_s=60, is_at_entry=True), stay=terms.dialogue)

    buying = asyncio.create_task(park.enter(6))
    while not buying.done():
        await park.clock.advance(1)
    await buying
    await park.clock.advance(STRANGER_S + 1)
    await look(park)
    assert len(park.trade.cars) == 3
