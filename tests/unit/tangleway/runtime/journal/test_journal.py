"""What a dialogue's memory says, as people and auditors read it."""

import msgspec
import pytest

from ledger_core import KeyPair, settle
from tangleway.negotiation import (
    Bill,
    Chunk,
    DamagedMemoryError,
    DialogueState,
    Limits,
    Needs,
    Reading,
    Service,
    State,
    Terms,
    with_bill,
)
from tangleway.runtime.journal.memory_journal import MemoryJournal
from tangleway.runtime.journal.session_summary import QUANTITY_MAX, SessionSummary, billed, quantity
from tests.support.dialogues.memories import in_state, memory_of
from tests.support.ledger.signing import signed
from tests.support.town.shops import tariff

pytestmark = pytest.mark.heavy

FIRST = Reading(at_us=1)
SECOND = Reading(at_us=2, energy_wh=500, time_s=60, idle_s=5)
THIRD = Reading(at_us=3, energy_wh=900, time_s=100, idle_s=10)
BILL = Bill(
    chunks=(Chunk(start=FIRST, end=SECOND, cost=200), Chunk(start=SECOND, end=THIRD, cost=160))
)


def delivering(service: Service = Service.CHARGE) -> DialogueState:
    """Return a memory with two chunks, of which one is vouched for."""
    memory = memory_of(service, Needs())
    memory.bill, memory.vouched = BILL, 1
    in_state(memory, State.DELIVERING)
    memory.terms = Terms(
        dialogue=memory.dialogue,
        service=service,
        network=memory.network,
        buyer=memory.partner,
        seller=bytes(32),
        place="left",
        tariff=tariff(energy=400),
        limits=Limits(amount_max=1_000, energy_wh_max=900),
        slice_amount=200,
        start_by_us=0,
        hold_until_us=0,
    )
    return memory


@pytest.mark.parametrize(
    ("service", "unit", "delivered"),
    [(Service.CHARGE, "Wh", 900), (Service.PARK, "s", 110), (Service.TOLL, "passage", 0)],
)
def test_quantity_is_in_wh_seconds_or_crossings_depending_on_the_service(
    service: Service, unit: str, delivered: int
) -> None:
    """Time includes overstay. A crossing counts once it is paid."""
    memory = delivering(service)
    entry = SessionSummary(opened_at_us=1).entry(memory, 2)
    assert (entry.unit, entry.quantity) == (unit, delivered)
    memory.paid = 1
    assert quantity(memory) == (delivered or 1)


def test_settled_bill_includes_only_the_deliveries_that_the_buyer_signed_a_payment_for() -> None:
    """While the session runs, all chunks count."""
    memory = delivering()
    assert billed(memory) == 360
    in_state(memory, State.SETTLED)
    assert billed(memory) == 200


@pytest.mark.parametrize(("paid", "amount"), [(0, 0), (1_000, 1_000)])
def test_toll_is_billed_only_when_it_is_paid(paid: int, amount: int) -> None:
    """An unpaid crossing is refused, not owed."""
    memory = delivering(Service.TOLL)
    memory.paid = paid
    in_state(memory, State.SETTLED)
    assert billed(memory) == amount


@pytest.mark.parametrize(
    ("state", "is_agreed"),
    [
        (State.OFFERED, False),
        (State.REJECTED, False),
        (State.EXPIRED, False),
        (State.ACCEPTED, True),
        (State.CANCELLED, True),
        (State.SETTLED, True),
    ],
)
def test_terms_are_recorded_as_agreed_only_after_acceptance(state: State, is_agreed: bool) -> None:
    memory = delivering()
    in_state(memory, state)
    agreed = SessionSummary(opened_at_us=1).entry(memory, 2).agreed
    assert bool(agreed) is is_agreed
    assert not agreed or (agreed["place"], agreed["slice_amount"]) == ("left", 200)


def test_huge_meter_value_is_clamped_to_fit_the_journal() -> None:
    memory = delivering()
    huge = Chunk(start=FIRST, end=Reading(at_us=2, energy_wh=2**64 - 1), cost=0)
    memory.bill = Bill(chunks=(huge,))
    entry = SessionSummary(opened_at_us=1).entry(memory, 2)
    assert entry.quantity == QUANTITY_MAX
    assert msgspec.json.encode(entry.agreed)
    assert DialogueState.decode(with_bill(entry.snapshot, memory.bill)) == memory


def test_elapsed_time_or_a_resent_message_alone_does_not_mark_a_session_as_changed() -> None:
    summary, memory = SessionSummary(opened_at_us=1), delivering()
    summary.saved = summary.progress(memory, summary.entry(memory, 2))
    memory.repeats, memory.resend_at_us = 1, 5
    assert summary.progress(memory, summary.entry(memory, 3)) == summary.saved
    memory.demand_w = 1
    assert summary.progress(memory, summary.entry(memory, 4)) != summary.saved


def test_bill_items_and_payment_vouchers_are_listed_for_saving_until_they_are_saved() -> None:
    """The best voucher has its own index and amount."""
    summary, memory = SessionSummary(opened_at_us=1), delivering()
    pair = KeyPair.from_seed(bytes(32))
    memory.voucher = signed(settle, pair, hold_id=bytes(32), amount=200).tobytes()
    for _ in range(2):
        assert [(chunk.index, chunk.cost) for chunk in summary.new_chunks(memory)] == [
            (0, 200),
            (1, 160),
        ]
        assert [(each.index, each.amount) for each in summary.new_vouchers(memory)] == [(0, 200)]
    summary.saved = summary.progress(memory, summary.entry(memory, 2))
    assert (summary.new_chunks(memory), summary.new_vouchers(memory)) == ((), ())


async def test_saved_bill_with_a_missing_chunk_is_reported_as_damaged() -> None:
    """A damaged journal must not lower a bill."""
    summary, memory, journal = SessionSummary(opened_at_us=1), delivering(), MemoryJournal()
    entry = summary.entry(memory, 2)
    await journal.save(entry, chunks=summary.new_chunks(memory)[1:])
    (damaged,) = await journal.sessions()
    with pytest.raises(DamagedMemoryError):
        DialogueState.decode(damaged.snapshot)
    await journal.save(entry, chunks=summary.new_chunks(memory)[:1])
    (whole,) = await journal.sessions()
    assert DialogueState.decode(whole.snapshot) == memory


def test_latency_runs_from_the_first_start_to_the_next_finish_and_ignores_repeats() -> None:
    summary = SessionSummary(opened_at_us=1)
    summary.finish("toll", 5)
    summary.begin("toll", 10)
    summary.begin("toll", 20)
    summary.finish("toll", 35)
    summary.finish("toll", 99)
    assert summary.latency_us == {"toll": 25}


def test_session_summary_restores_start_time_and_latencies_after_a_restart() -> None:
    memory = delivering()
    entry = SessionSummary(opened_at_us=7, latency_us={"toll": 3}).entry(memory, 9)
    whole = msgspec.structs.replace(entry, snapshot=memory.encode())
    summary = SessionSummary.of(whole)
    assert (summary.opened_at_us, summary.latency_us) == (7, {"toll": 3})
    assert summary.new_chunks(memory) == (), "the journal has them"


def test_session_telemetry_has_the_billed_vouched_and_paid_amounts() -> None:
    news = SessionSummary(opened_at_us=1).news(delivering())
    assert (news["billed"], news["vouched"], news["paid"], news["place"]) == (360, 200, 0, "left")
    assert msgspec.json.encode(news)
