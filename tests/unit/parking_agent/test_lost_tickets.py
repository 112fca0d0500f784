"""A car without a stay of its own gets out with a lost ticket."""

from collections.abc import AsyncIterator

import pytest

from parking_agent import BarrierSettings, Position
from parking_agent.cameras import READ_S
from parking_agent.car_parks.lost_tickets import NO_CAR_AT_EXIT
from parking_agent.car_parks.stays import NOT_ENTERED, Passback
from parking_agent.errors import PassbackError
from parking_agent.passes.lane import NEXT_DRIVER_S
from tangleway.negotiation import (
    WAY_IS_FREE,
    Cfp,
    DialogueEnd,
    DialogueState,
    Needs,
    Refusal,
    Service,
    State,
    Terms,
    Usage,
)
from tangleway.runtime import DeliveryOverError, MemoryJournal, RestoreMark
from tests.support.dialogues.memories import agreed, in_state
from tests.support.parking.camera_park import ANNA, BEN, UNREAD, CameraPark
from tests.support.parking.park_bench import DAY_S, LEAVE_WITHIN_S, SensedPark
from tests.unit.parking_agent.lost_tickets import DAY_PRICE, accept, buy, call


def price(park: SensedPark) -> int | str:
    """Return the price of a lost ticket, or the refusal."""
    memory = call(250)
    answer = park.backend.offer_or_refuse(memory, memory.call, None)
    park.backend.forget_offer(memory.dialogue)
    return answer.reason if isinstance(answer, Refusal) else answer.tariff.cost(Usage())


@pytest.fixture
async def park() -> AsyncIterator[SensedPark]:
    """Return a car park without cameras that has been open for days."""
    park = SensedPark(MemoryJournal())
    await park.backend.open()
    await park.clock.advance(2 * DAY_S)
    yield park
    await park.backend.close()


@pytest.fixture
async def seeing() -> AsyncIterator[CameraPark]:
    """Return such a car park with cameras."""
    park = CameraPark(MemoryJournal())
    await park.backend.open()
    await park.skips(2 * DAY_S)
    yield park
    await park.backend.close()


async def test_lost_ticket_costs_the_list_price_regardless_of_other_cars_debts(
    park: SensedPark,
) -> None:
    assert price(park) == DAY_PRICE
    await park.backend.free(await park.enter(), DialogueEnd.FAILED)
    await park.clock.advance(7 * DAY_S)
    assert price(park) == DAY_PRICE

    await park.comes()
    await buy(park)
    await park.drives_off()
    assert (park.exit.pulses, len(park.backend.cars)) == (1, 1)


@pytest.mark.parametrize("passback", [Passback.SOFT, Passback.HARD])
async def test_restore_makes_one_lost_ticket_for_each_bay_cheaper_and_lists_it(
    passback: Passback,
) -> None:
    first = SensedPark(journal := MemoryJournal())
    await first.backend.open()
    await first.clock.advance(2 * DAY_S)
    await first.backend.close()
    now_us = first.clock.now_us()
    restored = {"restored": RestoreMark(backup_at_us=now_us, restored_at_us=now_us)}

    for number in range(3):  # The count survives a restart.
        park = SensedPark(journal, clock=first.clock, ports=restored, bays=2, passback=passback)
        await park.backend.open()
        await park.pass_time(600)
        assert (price(park) == DAY_PRICE) is (number == 2)
        await park.comes()
        await park.pays(await accept(park, number + 1))
        await park.drives_off()
        assert park.exit.pulses == 1
        lines = [each.text for each in park.backend.to_check if "restore" in each.text]
        await park.backend.close()

    assert len(lines) == 2
    assert lines[0].startswith("because of the restore, a lost ticket has cost ")


async def test_lost_ticket_opens_an_exit_without_a_sensor() -> None:
    park = SensedPark(exit=BarrierSettings())
    await park.backend.open()
    await park.clock.advance(DAY_S)
    await buy(park)
    assert await park.exit_position() is Position.OPEN


async def test_lost_ticket_costs_the_actual_parking_time_if_the_camera_knows_the_plate(
    seeing: CameraPark,
) -> None:
    debtor = await seeing.parks_for_days(BEN)
    await seeing.arrives(ANNA, "entry")
    anna = await seeing.backend.note_entered()
    await seeing.goes("entry")
    await seeing.skips(DAY_S / 24)

    await seeing.arrives(ANNA)
    assert price(seeing) == seeing.backend.owed(anna) < DAY_PRICE / 4
    ticket = await buy(seeing)
    await seeing.goes()
    assert (seeing.openings(), seeing.stays) == (1, [debtor.dialogue])

    await seeing.tidies()
    await seeing.arrives(ANNA)  # She was too slow.
    assert await seeing.taps(ticket, has_left=True) == WAY_IS_FREE
    await seeing.waits(1)
    assert seeing.openings() == 2


async def test_unpaid_lost_ticket_neither_opens_the_exit_nor_changes_the_waiting_cars_session(
    seeing: CameraPark,
) -> None:
    anna = await seeing.parks(ANNA)
    await seeing.arrives(ANNA)
    (parked,) = seeing.backend.cars
    before = repr(parked)
    ticket = await accept(seeing)
    assert isinstance(price(seeing), int)
    assert (repr(parked), seeing.openings()) == (before, 0)

    await seeing.pays(anna)
    assert seeing.openings() == 1
    await seeing.backend.free(ticket, DialogueEnd.RELEASED)
    await seeing.goes()
    assert (list(seeing.backend._stays), seeing.backend.faults) == ([], {})


async def offer_with_id(park: SensedPark, ticket: bytes) -> tuple[DialogueState, Terms]:
    memory = call(240)
    memory.call = Cfp(service=Service.PARK, needs=Needs(), stay=ticket, has_no_ticket=True)
    terms = agreed(memory, park.backend.offer_or_refuse(memory, memory.call, None))
    await park.backend.arrived(memory)
    return memory, terms


async def test_new_session_cannot_reuse_the_id_of_an_unpaid_lost_ticket(park: SensedPark) -> None:
    memory, entry = park.agree(7)
    _, ticket = await offer_with_id(park, entry.dialogue)
    await park.backend.deliver(ticket, 0)

    await park.backend.arrived(memory)
    with pytest.raises(DeliveryOverError, match="id is in use"):
        await park.backend.deliver(entry, 0)


async def test_lost_ticket_cannot_replace_a_session_with_the_same_id(park: SensedPark) -> None:
    memory, entry = park.agree(7)
    _, ticket = await offer_with_id(park, entry.dialogue)
    await park.backend.arrived(memory)
    await park.backend.deliver(entry, 0)

    with pytest.raises(DeliveryOverError, match="id is in use"):
        await park.backend.deliver(ticket, 0)
    assert [car.stay for car in park.backend.cars] == [entry.dialogue]


async def test_id_collision_between_lost_ticket_and_new_session_blocks_no_bay(
    park: SensedPark,
) -> None:
    memory, entry = park.agree(7)
    _, ticket = await offer_with_id(park, entry.dialogue)
    await park.backend.deliver(ticket, 0)
    await park.backend.arrived(memory)

    await park.backend.free(entry, DialogueEnd.RELEASED)
    assert park.backend.car_park.occupancy == 0


async def test_session_extension_cannot_start_under_the_id_of_a_lost_ticket(
    park: SensedPark,
) -> None:
    """After a restart, the extension's cheap time would count for the ticket."""
    stay = await park.enter()
    await park.backend.free(stay, DialogueEnd.FAILED)
    longer = await park.asks(stay, 2, Needs(time_s=3_600), stay=stay.dialogue)
    _, ticket = await offer_with_id(park, longer.dialogue)
    await park.backend.deliver(ticket, 0)

    with pytest.raises(DeliveryOverError, match="id is in use"):
        await park.backend.deliver(longer, 0)


async def test_unpaid_lost_ticket_does_not_open_the_entry(seeing: CameraPark) -> None:
    await seeing.parks(ANNA)
    await seeing.arrives(ANNA)
    ticket = await accept(seeing)
    needs = Needs(time_s=60, is_at_entry=True)
    assert "does not open" in await seeing.asks(ticket, 2, needs, stay=ticket.dialogue)


async def test_drivers_who_paid_for_each_others_car_both_get_out_if_one_buys_a_lost_ticket(
    seeing: CameraPark,
) -> None:
    """At the entry, each driver has paid for the other's car. Ben has lost his card."""
    anna, _ = await seeing.parks(BEN), await seeing.parks(ANNA)
    await seeing.arrives(BEN)
    await buy(seeing)
    await seeing.goes()

    await seeing.arrives(ANNA)
    assert await seeing.taps(anna, has_left=True) == WAY_IS_FREE
    await seeing.waits(NEXT_DRIVER_S + 1)
    assert seeing.openings() == 2


async def test_paid_but_unused_lost_ticket_ends_no_parking_session(seeing: CameraPark) -> None:
    anna = await seeing.parks(ANNA)
    await seeing.arrives(ANNA)
    ticket = await accept(seeing)
    await seeing.goes()
    await seeing.pays(ticket)
    await seeing.skips(LEAVE_WITHIN_S + 1)
    assert (seeing.stays, seeing.openings(), seeing.backend.faults) == ([anna.dialogue], 0, {})


async def test_hard_anti_passback_sells_lost_tickets_only_to_recognised_cars() -> None:
    park = CameraPark(passback=Passback.HARD)
    await park.backend.open()
    await park.parks(ANNA)
    await park.arrives(UNREAD)
    assert price(park) == NO_CAR_AT_EXIT.reason  # The camera may still read it.
    await park.waits(READ_S + 1)
    assert price(park) == NOT_ENTERED.sentence

    await park.arrives(ANNA)
    await buy(park)
    await park.goes()
    assert (park.openings(), park.stays) == (1, [])
    await park.backend.close()


async def test_restart_keeps_a_paid_lost_ticket_and_voids_an_unpaid_offer() -> None:
    journal = MemoryJournal()
    before = CameraPark(journal)
    await before.backend.open()
    await before.parks(ANNA)
    await before.arrives(ANNA)
    offered = call(230)
    agreed(offered, before.backend.offer_or_refuse(offered, offered.call, None))
    in_state(offered, State.CONFIRMED)
    ticket = await accept(before)
    await before.goes()
    await before.pays(ticket)
    await before.backend.close()

    park = CameraPark(journal)
    await park.backend.open()
    assert offered.keeps_place
    park.backend.restore(offered)
    with pytest.raises(PassbackError, match="restarted"):
        await park.backend.arrived(offered)

    assert await park.arrives(ANNA, waits_s=2) == 1
    await park.goes()
    assert park.stays == []
    await park.backend.close()
