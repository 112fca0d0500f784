"""A toll gate remembers each car, opens for money or on trust, and for nobody else."""

import random
from collections.abc import Callable

import pytest

import parking_agent.gates.toll_seller
from ledger_core import KeyPair, RefusedError, transfer
from parking_agent import BarrierSettings, DevicePorts, DriverFaultedError, Position, TollPricing
from parking_agent.errors import UnknownCrossingError
from parking_agent.gates.toll_seller import Outcome, TollCrossing, TollGate, TollGateSeller
from parking_agent.gates.trust_book import RecentPayments, TrustBook
from parking_agent.settings import OfflineSettings
from tangleway.negotiation import (
    DialogueEnd,
    DialogueState,
    Element,
    ElementKind,
    HourPrice,
    Limits,
    Needs,
    Opening,
    Refusal,
    Role,
    Service,
    State,
    Tariff,
    Terms,
)
from tangleway.negotiation.arrears import arrears_after, arrears_in
from tangleway.runtime import ClockSettings, DriverSilentError, pass_turns
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.memories import agreed, call_of, counter, in_state, memory_of
from tests.support.ledger.signing import signed
from tests.support.town.shops import TOLL, gate as gate_settings, tariff
from tests.support.town.town import key_of

ADA, BOB = b"a" * 16, b"b" * 16

MOVES: dict[str, Callable[[TollGate], TollCrossing]] = {
    "pass": lambda gate: gate.let_through(ADA, amount=5, at_us=1_000),
    "refuse": lambda gate: gate.refuse(ADA, reason="no funds", at_us=1_000),
}
"""What can be decided."""


@pytest.fixture
def gate() -> TollGate:
    """Return a gate that has seen one van."""
    gate = TollGate()
    gate.saw(ADA, vehicle_class="van", at_us=100)
    return gate


def test_paid_crossing_is_recorded_with_class_price_and_times(gate: TollGate) -> None:
    crossing = gate.let_through(ADA, amount=5, at_us=20_100)
    assert crossing == TollCrossing(
        dialogue=ADA,
        vehicle_class="van",
        seen_at_us=100,
        outcome=Outcome.PASSED,
        amount=5,
        decided_at_us=20_100,
    )
    assert crossing.wait_ms == 20
    assert gate.passages == (crossing,)


def test_refused_crossing_is_recorded_with_its_reason_and_no_amount(gate: TollGate) -> None:
    crossing = gate.refuse(ADA, reason="no funds", at_us=200)
    assert (crossing.outcome, crossing.reason, crossing.amount) == (Outcome.REFUSED, "no funds", 0)


def test_detecting_a_car_or_letting_it_through_twice_does_not_change_its_crossing_record(
    gate: TollGate,
) -> None:
    assert gate.saw(ADA, vehicle_class="truck", at_us=999).seen_at_us == 100
    first = MOVES["pass"](gate)
    assert gate.let_through(ADA, amount=7, at_us=9_999) == first
    assert gate.passage(BOB) is None


@pytest.mark.parametrize(("first", "second"), [("pass", "refuse"), ("refuse", "pass")])
def test_passed_or_refused_crossing_cannot_be_reversed(
    gate: TollGate, first: str, second: str
) -> None:
    MOVES[first](gate)
    before = gate.passages
    with pytest.raises(UnknownCrossingError, match="this car was already"):
        MOVES[second](gate)
    assert gate.passages == before


@pytest.mark.parametrize("move", MOVES.values(), ids=MOVES)
def test_passing_or_refusing_a_car_that_has_not_arrived_raises_an_error(
    move: Callable[[TollGate], TollCrossing],
) -> None:
    gate = TollGate()
    with pytest.raises(UnknownCrossingError, match="no car has arrived for this negotiation yet"):
        move(gate)
    assert gate.passages == ()


def test_oldest_crossing_is_dropped_when_the_list_is_full(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(parking_agent.gates.toll_seller, "CROSSINGS_KEPT", 2)
    gate = TollGate()
    for dialogue in (ADA, BOB, b"c" * 16):
        gate.saw(dialogue, vehicle_class="car", at_us=0)
    assert [crossing.dialogue for crossing in gate.passages] == [BOB, b"c" * 16]


def test_crossing_not_yet_passed_or_refused_reports_zero_waiting_time(gate: TollGate) -> None:
    assert gate.passages[0].wait_ms == 0


FEE = 100
BOUND = OfflineSettings(max_total=350, max_account=200)
GATE = key_of("gate").public_key


def crossing(
    payer: KeyPair, number: int, *, state: State = State.CLOSING, arrears: int = 0
) -> DialogueState:
    """Return the dialogue in which a car has handed its toll over."""
    fees = [FEE, arrears] if arrears else [FEE]
    terms = Terms(
        dialogue=bytes([number]) + payer.public_key[:15],
        service=Service.TOLL,
        network=7,
        buyer=payer.public_key,
        seller=GATE,
        place="gate",
        tariff=Tariff(elements=tuple(Element(kind=ElementKind.FLAT, price=p) for p in fees)),
        limits=Limits(amount_max=FEE + arrears),
        slice_amount=FEE + arrears,
        start_by_us=1,
        hold_until_us=2,
    )
    record = signed(transfer, payer, target=GATE, amount=FEE + arrears, sequence=number)
    memory = DialogueState(
        role=Role.SELLER,
        dialogue=terms.dialogue,
        partner=payer.public_key,
        service=Service.TOLL,
        network=7,
        terms=terms,
        transfer=record.tobytes(),
    )
    return in_state(memory, state)


def trusted(book: TrustBook, memory: DialogueState) -> DialogueState:
    """Take a payment on trust."""
    assert book.trust_or_refuse(memory) is None
    memory.on_trust = True
    return memory


def ended(book: TrustBook, memory: DialogueState, state: State) -> None:
    """Let a dialogue end."""
    in_state(memory, state)
    book.close(memory)


ANNA, BEN, CARLA = key_of("anna"), key_of("ben"), key_of("carla")


def test_toll_credit_is_refused_beyond_the_per_account_or_total_limit() -> None:
    """A refusal leaves the exposure unchanged."""
    book = TrustBook(BOUND)
    first = trusted(book, crossing(ANNA, 1))
    trusted(book, crossing(ANNA, 2))
    assert book.trust_or_refuse(crossing(ANNA, 3)) == Refusal("one account may owe at most 0.0002")
    trusted(book, crossing(BEN, 1))
    assert book.trust_or_refuse(crossing(CARLA, 1)) == Refusal(
        "all accounts together may owe at most 0.00035"
    )
    assert book.exposure == 300
    ended(book, first, State.SETTLED)
    assert (book.exposure, book.lost) == (200, 0)
    trusted(book, crossing(CARLA, 4))


def test_car_cannot_pass_on_credit_with_a_second_payment_of_the_same_sequence_number() -> None:
    """The ledger accepts only one of the two."""
    book = TrustBook(BOUND)
    trusted(book, crossing(ANNA, 5))
    other = crossing(ANNA, 5)
    other.dialogue = b"other" + bytes(11)
    assert book.trust_or_refuse(other) == Refusal(
        "it has signed another payment with the same number"
    )
    assert book.exposure == FEE


def test_unpaid_toll_blocks_further_credit_until_the_arrears_are_paid() -> None:
    book = TrustBook(BOUND)
    ended(book, trusted(book, crossing(ANNA, 1)), State.UNPAID)
    assert (book.exposure, book.lost, book.owed_by(ANNA.public_key)) == (FEE, FEE, FEE)
    assert book.trust_or_refuse(crossing(ANNA, 2)) == Refusal(
        "it owes 0.0001 for an earlier crossing"
    )
    good = crossing(ANNA, 3, state=State.SETTLED, arrears=FEE)
    assert arrears_in(good) == FEE
    book.close(good)
    assert (book.exposure, book.owed_by(ANNA.public_key)) == (0, 0)
    assert book.owed_by(BEN.public_key) == 0


def test_debt_is_not_cleared_by_paying_only_a_new_toll_or_by_a_payment_that_was_refunded() -> None:
    book = TrustBook(BOUND)
    ended(book, trusted(book, crossing(ANNA, 1)), State.UNPAID)
    book.close(crossing(ANNA, 2, state=State.SETTLED))
    given_back = crossing(ANNA, 3, state=State.SETTLED, arrears=FEE)
    given_back.credited = given_back.paid = 2 * FEE
    given_back.jammed = "the motor is gone"
    book.close(given_back)
    assert book.lost == FEE


@pytest.mark.parametrize("state", [State.CLOSING, State.UNPAID, State.SETTLED])
def test_credit_exposure_and_losses_are_rebuilt_from_the_journal(state: State) -> None:
    memory = crossing(ANNA, 1, state=state)
    memory.on_trust = True
    book = TrustBook(BOUND, [memory])
    expected = {State.CLOSING: (FEE, 0), State.UNPAID: (FEE, FEE), State.SETTLED: (0, 0)}
    assert (book.exposure, book.lost) == expected[state]
    assert TrustBook(BOUND, [DialogueState.decode(memory.encode())]).exposure == book.exposure


class Gate:
    """A seller, its clock, and dialogues with it."""

    def __init__(self, **changes: object) -> None:
        self.clock = ManualClock()
        self.backend = TollGateSeller(
            gate_settings("gate", **changes),
            DevicePorts(clock=self.clock, random=random.Random(1)),
            account=bytes(32),
        )

    def agree(self, dialogue: int = 1) -> tuple[DialogueState, Terms]:
        """Return a dialogue with an agreed price."""
        memory = memory_of(Service.TOLL, Needs(), dialogue)
        terms = agreed(memory, self.backend.offer_or_refuse(memory, call_of(memory), None))
        assert self.backend.reserve_or_refuse(terms) is None
        return memory, terms

    async def position(self) -> Position:
        """Return where the gate is."""
        return await self.backend._driver.position()


@pytest.fixture
async def lane() -> Gate:
    """Return an open gate."""
    lane = Gate()
    await lane.backend.open()
    return lane


async def test_offer_is_the_flat_price_of_the_vehicle_class(lane: Gate) -> None:
    """It is held in full, for as long as the car may need to come."""
    _, terms = lane.agree()
    assert terms.tariff == tariff(flat=TOLL)
    assert terms.limits.amount_max == terms.slice_amount == TOLL
    assert terms.start_by_us - lane.clock.now_us() > 900_000_000


@pytest.mark.parametrize(
    ("service", "needs", "why"),
    [
        (Service.PARK, Needs(), "this gate does not sell park"),
        (Service.TOLL, Needs(vehicle_class="tank"), "vehicles of class 'tank' cannot pass here"),
    ],
)
async def test_wrong_service_or_vehicle_class_is_declined_with_a_reason(
    lane: Gate, service: Service, needs: Needs, why: str
) -> None:
    memory = memory_of(service, needs)
    assert lane.backend.offer_or_refuse(memory, call_of(memory), None).reason == why


async def test_counter_offer_for_a_toll_is_refused(lane: Gate) -> None:
    memory = memory_of(Service.TOLL, Needs())
    answer = lane.backend.offer_or_refuse(memory, call_of(memory), counter(tariff(flat=1)))
    assert answer.reason == "tolls are not negotiable"


async def test_gate_opens_only_once_the_toll_is_paid(lane: Gate) -> None:
    memory, terms = lane.agree()
    await lane.backend.arrived(memory)
    assert await lane.position() is Position.CLOSED
    await lane.backend.deliver(terms, 0)
    assert await lane.position() is Position.OPEN
    await lane.backend.free(terms, DialogueEnd.SETTLED)
    (crossing,) = lane.backend.gate.passages
    assert (crossing.outcome, crossing.amount, crossing.vehicle_class) == (
        Outcome.PASSED, TOLL, "car"
    )  # fmt: skip
    assert lane.backend.status == {"passed": 1}


async def test_crossing_counts_as_passed_if_the_gate_opened_but_its_answer_was_lost(
    lane: Gate, monkeypatch: pytest.MonkeyPatch
) -> None:
    """So its toll is not refunded."""
    pulse = lane.backend._driver.pulse_open

    async def pulse_unheard(seconds: float) -> None:
        await pulse(seconds)
        raise DriverSilentError("the relay did not answer")

    monkeypatch.setattr(lane.backend._driver, "pulse_open", pulse_unheard)
    memory, terms = lane.agree()
    await lane.backend.arrived(memory)
    await lane.backend.deliver(terms, 0)
    assert lane.backend.gate.passages[0].outcome is Outcome.PASSED


async def test_a_car_that_does_not_pay_is_recorded_and_refused(lane: Gate) -> None:
    """The gate stays shut, and the lane is free for the next one."""
    memory, terms = lane.agree()
    await lane.backend.arrived(memory)
    await lane.backend.free(terms, DialogueEnd.UNPAID)
    assert await lane.position() is Position.CLOSED
    assert not await lane.backend._driver.vehicle_present()
    (crossing,) = lane.backend.gate.passages
    assert (crossing.outcome, crossing.reason) == (Outcome.REFUSED, "unpaid")


async def test_a_car_that_never_came_is_not_recorded(lane: Gate) -> None:
    _, terms = lane.agree()
    await lane.backend.free(terms, DialogueEnd.NO_SHOW)
    assert lane.backend.gate.passages == ()


async def test_paid_crossing_is_recorded_once_even_if_the_arrival_was_lost_in_a_restart(
    lane: Gate,
) -> None:
    """The crossing is entered when the payment turns out to be durable."""
    _, terms = lane.agree()
    await lane.backend.deliver(terms, 0)
    assert lane.backend.gate.passages[0].outcome is Outcome.PASSED
    await lane.backend.deliver(terms, 0)
    assert len(lane.backend.gate.passages) == 1


@pytest.mark.parametrize(("state", "seen"), [(State.CLOSING, 1), (State.CONFIRMED, 0)])
async def test_restart_restores_a_car_at_the_gate_but_not_one_still_approaching(
    lane: Gate, state: State, seen: int
) -> None:
    memory, _ = lane.agree()
    in_state(memory, state)
    new = Gate()
    new.backend.restore(memory)
    assert len(new.backend.gate.passages) == seen


async def test_faulted_gate_refuses_a_car_before_it_pays() -> None:
    lane = Gate(gate=BarrierSettings(options={"fault_at_s": 0.0}))
    memory, terms = lane.agree()
    with pytest.raises(DriverFaultedError):
        await lane.backend.arrived(memory)
    await lane.backend.free(terms, DialogueEnd.CANCELLED)
    assert lane.backend.gate.passages[0].outcome is Outcome.REFUSED


async def test_toll_session_reports_zero_billable_time(lane: Gate) -> None:
    _, terms = lane.agree()
    await lane.backend.pause(terms)
    first = await lane.backend.read(terms)
    last = await lane.backend.end(terms)
    assert last.since(first).time_s == 0


def test_two_offers_cannot_collect_the_same_debt() -> None:
    book = TrustBook(BOUND)
    ended(book, trusted(book, crossing(ANNA, 1)), State.UNPAID)
    first, second = (crossing(ANNA, number, arrears=FEE) for number in (2, 3))
    book.begin_payment(first)
    assert book.due_from(ANNA.public_key) == 0
    with pytest.raises(RefusedError, match="another toll has paid the debt"):
        book.begin_payment(second)
    ended(book, first, State.UNPAID)
    assert book.due_from(ANNA.public_key) == FEE


async def test_toll_credit_is_limited_to_what_the_account_paid_in_the_last_thirty_days() -> None:
    clock, sale = ManualClock(), crossing(ANNA, 1, state=State.SETTLED)
    book = TrustBook(BOUND, known=RecentPayments(clock.now_us))
    sale.paid, sale.credited = 2 * FEE, FEE
    book.known.add(sale, at_us=clock.now_us())
    await clock.advance(30 * 86_400)
    assert book.why_not(ANNA.public_key, FEE) is None
    assert "has paid here" in book.why_not(ANNA.public_key, FEE + 1).reason
    assert "has paid here" in book.why_not(BEN.public_key, 1).reason
    await clock.advance(86_400)
    assert "has paid here" in book.why_not(ANNA.public_key, 1).reason


def test_arrears_are_only_tolls_granted_on_credit_and_never_paid() -> None:
    lost, refused = (crossing(ANNA, number, state=State.UNPAID) for number in (1, 2))
    repaid = crossing(ANNA, 3, arrears=FEE, state=State.SETTLED)
    under_way = crossing(ANNA, 4, arrears=FEE)
    lost.on_trust, under_way.on_trust, repaid.paid = True, True, 2 * FEE
    assert arrears_after([under_way]) == arrears_after([lost, under_way]) == 0
    assert arrears_after([lost, refused, lost]) == 2 * FEE
    assert arrears_after([repaid, lost, lost, repaid]) == FEE


@pytest.mark.parametrize(
    ("free_hour", "arrives_h", "answer", "position"),
    [
        (0, 0, Opening.ENTRY, Position.OPEN),
        (2, 2.5, Opening.ENTRY, Position.CLOSED),
        (0, 2.5, None, Position.CLOSED),
    ],
)
async def test_gate_opens_without_payment_only_during_toll_free_hours(
    free_hour, arrives_h, answer, position
):
    free = HourPrice(from_hour=free_hour, until_hour=free_hour + 1, percent=0)
    pricing = TollPricing(classes={"car": TOLL}, hours=(free,))
    lane = Gate(pricing=pricing, clock=ClockSettings(epoch_us=1))
    await lane.backend.open()
    memory = memory_of(Service.TOLL, Needs(arrival_us=lane.clock.now_us() + int(arrives_h * 3.6e9)))

    assert lane.backend.serve_at_barrier(memory, call_of(memory)) is answer
    await pass_turns()
    await lane.clock.advance(1)
    assert await lane.position() is position
