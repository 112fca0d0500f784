"""A car park adopts the ledger's time when its clock is corrected, and no car owes more for it."""

import pytest

from ledger_core.units import US_PER_S
from parking_agent.car_parks.stays import ONLINE_EVERY_S
from tangleway.negotiation import DialogueEnd
from tangleway.runtime import MemoryJournal
from tangleway.runtime.clock import ManualClock, pass_turns
from tests.support.parking.park_bench import SPEED, Park, SensedPark

HOUR_S = 3_600
STEP_US = 9 * HOUR_S * US_PER_S


def parked_for_us(park: Park) -> int:
    [parked] = park.backend._site.cars
    return park.backend._site.clock.now_us() - parked.since_us


async def correct_clock(park: Park, *, by_us: int) -> None:
    park.backend.set_clock_right(lambda: -by_us)
    await pass_turns()


async def park_with_a_debt(journal: MemoryJournal) -> Park:
    park = Park(journal=journal)
    await park.backend.open()
    await park.backend.free(await park.enter(), DialogueEnd.FAILED)
    await park.pass_time(2 * HOUR_S)
    assert park.backend.status["owed"]
    return park


async def reopened(journal: MemoryJournal, *, at_us: int) -> Park:
    park = Park(journal=journal, clock=ManualClock(speed=SPEED, now_us=at_us))
    await park.backend.open()
    return park


async def shut_down(park: Park) -> None:
    await park.backend._outages.excuse_outage()  # It saves the time.
    await park.backend.close()


async def test_car_that_entered_before_the_correction_keeps_its_duration_and_its_debt() -> None:
    journal = MemoryJournal()
    park = await park_with_a_debt(journal)
    before = parked_for_us(park), park.backend.status["owed"]

    await correct_clock(park, by_us=STEP_US)

    assert park.backend._site.now_us() == park.clock.now_us() + STEP_US
    assert (parked_for_us(park), park.backend.status["owed"]) == before
    await park.backend.close()
    again = await reopened(journal, at_us=park.clock.now_us() + STEP_US)
    assert (parked_for_us(again), again.backend.status["owed"]) == before


async def test_running_bill_continues_without_a_jump() -> None:
    park = Park()
    await park.backend.open()
    terms = await park.enter()
    await park.run(600, terms)

    await correct_clock(park, by_us=STEP_US)

    reading = await park.run(600, terms)
    assert (reading.time_s, reading.idle_s) == (pytest.approx(1_200, abs=1), 0)


@pytest.mark.parametrize(
    "boots_after_us",
    [0, -HOUR_S * US_PER_S, -(10**15), 2 * STEP_US],
    ids=["time of the power cut", "an hour earlier", "decades earlier", "hours ahead"],
)
async def test_power_cut_is_not_billed_whatever_time_the_machine_boots_with(boots_after_us) -> None:
    journal = MemoryJournal()
    before = await park_with_a_debt(journal)
    await shut_down(before)
    cut_us = before.clock.now_us()

    after = await reopened(journal, at_us=cut_us + boots_after_us)
    await correct_clock(after, by_us=STEP_US - boots_after_us)

    assert parked_for_us(after) == parked_for_us(before) + STEP_US
    owed = before.backend.status["owed"]
    await before.clock.advance(ONLINE_EVERY_S)  # Nobody knows when in this interval it has stopped.
    assert owed <= after.backend.status["owed"] <= before.backend.status["owed"]


async def test_paid_exit_pass_survives_the_correction() -> None:
    park = SensedPark()
    await park.backend.open()
    await park.pays(await park.enter())

    await correct_clock(park, by_us=STEP_US)

    assert await park.comes(waits_s=30) == 1


async def test_time_is_not_set_back_behind_a_barriers_opening() -> None:
    park = await park_with_a_debt(MemoryJournal())
    owed = park.backend.status["owed"]

    await correct_clock(park, by_us=-STEP_US)

    assert park.backend._site.now_us() == park.clock.now_us()
    assert park.backend.status["owed"] == owed


async def test_outage_just_after_the_first_entry_is_not_billed_as_overstay() -> None:
    journal = MemoryJournal()
    park = Park(journal=journal)
    await park.backend.open()
    terms = await park.enter()
    await park.backend.free(terms, DialogueEnd.FAILED)
    await park.backend.close()

    again = await reopened(journal, at_us=park.clock.now_us() + STEP_US)

    assert again.backend.status["owed"] <= terms.limits.amount_max
