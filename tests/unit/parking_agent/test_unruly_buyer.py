"""Whatever a buyer sends, in whatever order: it pays for its car's time, less the free times."""

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import suppress

import pytest

from ledger_core.units import US_PER_S
from parking_agent import ParkingPricing
from parking_agent.car_parks.billing import PAY_WITHIN_S
from parking_agent.passes.lane import NEXT_DRIVER_S
from tangleway.negotiation import WAY_IS_FREE, DialogueEnd, Needs, Service, State, Terms, Usage
from tangleway.negotiation.messages import PAY_LATER
from tangleway.runtime import DeliveryOverError, DriverSilentError, MemoryJournal
from tests.support.dialogues.memories import in_state, memory_of
from tests.support.parking.park_bench import DAY_S, SPEED, SensedPark, books_a_minute
from tests.support.shares import slow_after
from tests.support.town.shops import HOUR_PRICE, tariff

PASS_S = 150
"""Shorter than usual, because the exit's sensor is polled while a pass lasts. [real s]"""

FREE_S = 2 * PASS_S + 2 * PAY_WITHIN_S
"""A pass, a second one for a debt that was put off, and the time to pay for each. [real s]"""

SECOND_PRICE = HOUR_PRICE * SPEED / 3_600
"""The price of a real second. [base units]"""


@pytest.fixture
async def park() -> AsyncIterator[SensedPark]:
    prices = tariff(time=HOUR_PRICE, parking_time=HOUR_PRICE)
    park = SensedPark(leave_within_s=PASS_S, pricing=ParkingPricing(tariff=prices))
    await park.backend.open()
    yield park
    await park.backend.close()


async def agrees(park: SensedPark, stay: Terms, number: int) -> Terms | str:
    """Return an agreement for a further minute, which has not begun."""
    return await park.asks(stay, number, Needs(time_s=60), stay=stay.dialogue)


async def pays_and_stays(park: SensedPark, terms: Terms) -> None:
    memory = park.backend._site.sales.open(terms.dialogue).memory
    memory.leaves = False
    memory.paid = terms.tariff.cost(Usage(time_s=(await park.backend.end(terms)).time_s))
    await park.backend.free(terms, DialogueEnd.SETTLED)


async def no_power(*_arguments: object) -> None:
    raise DriverSilentError("no power")


class UnrulyBuyer:
    """Keeps several agreements for one stay, and begins, pays and drops them at random."""

    def __init__(self, park: SensedPark, stay: Terms, chance: random.Random) -> None:
        self._park, self._stay, self._chance = park, stay, chance
        self._agreed: list[tuple[int, Terms]] = []
        self._running = [stay]
        self.paid = 0

    async def act(self, number: int) -> None:
        steps = (self._wait, self._begin, self._begin, self._end, self._end)
        if self._chance.random() < 1 / 3:
            await self._ask(number)
        else:
            await self._chance.choice(steps)()

    async def _ask(self, number: int) -> None:
        if self._chance.random() < 1 / 5:
            offer = await self._park.asks_to_leave(self._stay, number, stay=self._stay.dialogue)
            if isinstance(offer, Terms):  # The node is offline, so it promises to pay.
                self._park.backend.grant_deferral(offer)
                await self._park.backend.free(offer, DialogueEnd.CANCELLED)
        elif isinstance(terms := await agrees(self._park, self._stay, number), Terms):
            self._agreed.append((self._park.clock.now_us() + PAY_WITHIN_S * US_PER_S, terms))

    async def _wait(self) -> None:
        await self._park.clock.advance(self._chance.choice((10, 50, PAY_WITHIN_S - 10)))

    def _take_agreement(self) -> Terms | None:
        self._agreed = [each for each in self._agreed if each[0] >= self._park.clock.now_us()]
        self._chance.shuffle(self._agreed)
        return self._agreed.pop()[1] if self._agreed else None

    async def _begin(self) -> None:
        if (terms := self._take_agreement()) is not None:
            with suppress(DeliveryOverError):
                await self._park.backend.deliver(terms, 0)
                await self._park.backend.read(terms)
                self._running.append(terms)

    async def _end(self) -> None:
        if not self._running:
            return
        terms = self._running.pop(self._chance.randrange(len(self._running)))
        memory = self._park.backend._site.sales.open(terms.dialogue).memory
        pay = self._chance.choice((SensedPark.pays, pays_and_stays, None))
        with suppress(DriverSilentError):  # The exit may be faulty.
            await (
                pay(self._park, terms)
                if pay
                else self._park.backend.free(terms, DialogueEnd.FAILED)
            )
        self.paid += memory.paid


@pytest.mark.heavy
@pytest.mark.parametrize("seed", slow_after(5, range(20)))
async def test_no_sequence_of_buyer_requests_yields_unpaid_parking_time(
    park: SensedPark, seed: int
) -> None:
    buyer = UnrulyBuyer(park, await park.enter(), random.Random(seed))
    (parked,) = park.backend.cars
    for number in range(2, 250):
        await buyer.act(number)

        paid_s = buyer.paid / SECOND_PRICE
        assert (parked.paid_until_us - parked.since_us) / US_PER_S <= paid_s + 5
        if parked.exit_by_us:
            stayed_s = (park.clock.now_us() - parked.since_us) / US_PER_S
            assert stayed_s - FREE_S <= paid_s + parked.promised / SECOND_PRICE


class UnrulyExit:
    """Lets the exit's barrier and sensor lose their power and return, at random."""

    def __init__(self, park: SensedPark, chance: random.Random) -> None:
        self._park, self._chance = park, chance
        self._faults = pytest.MonkeyPatch()
        self._is_faulty = False
        self.faulty_until_us = 0

    async def act(self) -> None:
        if self._is_faulty:
            self.faulty_until_us = self._park.clock.now_us()
        if self._chance.random() > (1 / 4 if self._is_faulty else 1 / 40):
            return

        self._is_faulty = not self._is_faulty
        if self._is_faulty:
            self._faults.setattr(self._park.exit, "pulse_open", no_power)
            self._faults.setattr(self._park.exit, "vehicle_present", no_power)
        else:
            self._faults.undo()


@pytest.mark.heavy
@pytest.mark.parametrize("seed", range(8))
async def test_exit_fault_does_not_make_later_parking_time_free(
    park: SensedPark, seed: int
) -> None:
    chance = random.Random(seed)
    buyer, exit_ = UnrulyBuyer(park, await park.enter(), chance), UnrulyExit(park, chance)
    (parked,) = park.backend.cars
    for number in range(2, 250):
        await buyer.act(number)
        await exit_.act()

        paid_s = buyer.paid / SECOND_PRICE
        assert (parked.paid_until_us - parked.since_us) / US_PER_S <= paid_s + 5
        if parked.exit_by_us and park.clock.now_us() > exit_.faulty_until_us + FREE_S * US_PER_S:
            stayed_s = (park.clock.now_us() - parked.since_us) / US_PER_S
            assert stayed_s - FREE_S <= paid_s + parked.promised / SECOND_PRICE


async def test_abandoning_one_of_two_concurrent_agreements_erases_no_debt(park: SensedPark) -> None:
    """Both begin at once. The later one has the debt in its fee, and is dropped."""
    stay = await park.enter()
    await pays_and_stays(park, stay)
    cheap = await agrees(park, stay, 2)
    await park.clock.advance(PAY_WITHIN_S - 10)
    expensive = await agrees(park, stay, 3)
    owed = park.backend.status["owed"]

    both = (park.backend.deliver(each, 0) for each in (cheap, expensive))
    await asyncio.gather(*both, return_exceptions=True)
    await park.backend.free(expensive, DialogueEnd.FAILED)
    await pays_and_stays(park, cheap)
    assert park.backend.status["owed"] >= owed - 5


async def test_request_to_leave_at_the_last_moment_does_not_extend_a_paid_cars_time_to_exit(
    park: SensedPark, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It arrives during the reading of the sensor after which the pass expires."""
    stay, answers = await park.enter(), asyncio.Event()
    await park.pays(stay)
    await park.clock.advance(PASS_S - 2)

    async def answer_late() -> bool:
        await answers.wait()
        return False

    monkeypatch.setattr(park.exit, "vehicle_present", answer_late)
    await park.clock.advance(2.1)
    assert await park.asks_to_leave(stay, 2, stay=stay.dialogue) == WAY_IS_FREE
    answers.set()
    await park.clock.advance(1)
    assert not park.backend.cars[0].exit_by_us


async def debtor_promises(park: SensedPark) -> Terms:
    """Return the stay of a car that has promised to pay for a day."""
    stay = await park.enter()
    await park.backend.free(stay, DialogueEnd.FAILED)
    await park.clock.advance(DAY_S)
    offer = await park.asks_to_leave(stay, 2, stay=stay.dialogue)
    assert park.backend.grant_deferral(offer).notice == PAY_LATER
    await park.backend.free(offer, DialogueEnd.CANCELLED)
    return stay


async def test_booking_a_minute_at_the_open_exit_does_not_erase_what_a_car_promised_to_pay_later(
    park: SensedPark,
) -> None:
    stay = await debtor_promises(park)
    assert await park.comes(waits_s=NEXT_DRIVER_S) > 0
    await park.pays(await books_a_minute(park, stay, 3))
    (parked,) = park.backend.cars
    assert parked.paid + parked.promised >= 24 * HOUR_PRICE


async def test_promise_to_pay_later_is_cleared_when_the_car_stays_and_pays(
    park: SensedPark,
) -> None:
    stay = await debtor_promises(park)
    await park.clock.advance(1)
    await pays_and_stays(park, await books_a_minute(park, stay, 3))
    assert park.backend.status["promised"] == 0


async def test_car_that_stays_at_the_opened_exit_after_paying_cannot_leave_for_free_much_later(
    park: SensedPark,
) -> None:
    """The car books a minute at the open exit, and its sensor goes on detecting a vehicle."""
    stay = await park.enter()
    await park.comes()
    await park.pays(stay)
    await pays_and_stays(park, await books_a_minute(park, stay, 2))
    await park.clock.advance(3 * PASS_S)
    assert await park.asks_to_leave(stay, 3, stay=stay.dialogue) != WAY_IS_FREE


async def test_car_that_promised_to_pay_later_but_could_not_exit_in_time_may_promise_again(
    park: SensedPark,
) -> None:
    """The exit is broken, so the car returns to its bay. Later, the node is still offline."""
    with pytest.MonkeyPatch.context() as broken:
        broken.setattr(park.exit, "pulse_open", no_power)
        stay = await debtor_promises(park)
        await park.comes(waits_s=PASS_S + 10)
        await park.drives_off()
    await park.clock.advance(PASS_S)

    await park.comes()
    offer = await park.asks_to_leave(stay, 3, stay=stay.dialogue)
    assert park.backend.grant_deferral(offer).notice == PAY_LATER
    await park.clock.advance(1)
    assert (park.exit.pulses, park.backend.status["promised"]) == (1, offer.tariff.cost(Usage()))


async def test_car_allowed_to_pay_later_that_pays_while_driving_out_owes_nothing_afterwards(
    park: SensedPark,
) -> None:
    """The node is back, and the car leaves on its deferral while it pays."""
    stay = await debtor_promises(park)
    await park.clock.advance(1)
    offer = await park.asks_to_leave(stay, 3, stay=stay.dialogue)
    assert await park.comes(waits_s=NEXT_DRIVER_S) > 0
    memory = park.backend._site.sales.open(offer.dialogue).memory = memory_of(
        Service.PARK, Needs(), 3
    )
    await park.backend.deliver(offer, 0)
    memory.paid = offer.tariff.cost(Usage(time_s=(await park.backend.end(offer)).time_s))
    await park.drives_off()
    await park.backend.free(offer, DialogueEnd.SETTLED)
    assert (park.backend.cars, park.backend.status["promised"]) == ((), 0)


async def test_paid_car_in_its_bay_cannot_keep_extending_its_time_to_exit_for_free(
    park: SensedPark,
) -> None:
    """It pays while the exit is offline. Later, it drops each pass and at once asks for another."""
    stay = await park.enter()
    with pytest.MonkeyPatch.context() as offline:
        offline.setattr(park.exit, "pulse_open", no_power)
        offline.setattr(park.exit, "vehicle_present", no_power)
        with suppress(DriverSilentError):
            await park.pays(stay)

    for number in range(2, 20, 2):
        await park.clock.advance(PASS_S - 10)
        await park.backend.free(await books_a_minute(park, stay, number), DialogueEnd.FAILED)
        answer = await park.asks_to_leave(stay, number + 1, stay=stay.dialogue)
    assert answer != WAY_IS_FREE


async def test_a_restart_credits_no_payment_twice() -> None:
    """The ledger is slow, so a voucher has closed an agreement that the restart restores."""
    journal = MemoryJournal()
    park, after = SensedPark(journal), SensedPark(journal)
    await park.backend.open()
    stay = await park.enter()
    await park.pass_time(1_800)
    memory = park.backend._site.sales.open(stay.dialogue).memory
    memory.first = await park.backend.end(stay)
    memory.leaves, memory.paid = False, HOUR_PRICE // 2
    in_state(memory, State.CLOSING)
    with pytest.MonkeyPatch.context() as signed:
        signed.setattr(type(memory), "vouched_amount", memory.paid)
        await park.backend.let_go(memory)
        await books_a_minute(park, stay, 2)
    await park.backend.close()

    await after.pass_time(1_800)
    await after.backend.open()
    after.backend.restore(memory)
    await after.backend.free(stay, DialogueEnd.SETTLED)
    assert after.backend.cars[0].paid == memory.paid
