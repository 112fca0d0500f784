"""Meters and bills that can not be: the payer stops and says why, and pays what it had believed."""

import msgspec
import pytest

from tangleway.negotiation import (
    AskLedger,
    Chunk,
    Confirm,
    Element,
    ElementKind,
    EndDelivery,
    Meter,
    Needs,
    Propose,
    Reading,
    Service,
    SignVoucher,
    State,
    Stop,
    Tariff,
)
from tests.support.dialogues.cast import (
    HOLD_ID,
    HOLD_UNTIL_US,
    TERMS,
    asks_for,
    bill,
    buyer,
    chunks,
    meter,
    pays,
    reading,
    voucher,
)
from tests.support.dialogues.scenes import (
    A,
    B,
    C,
    confirmed_buyer,
    delivering_buyer,
    delivering_seller,
    started_buyer,
    stopping_buyer,
    stopping_seller,
)
from tests.support.dialogues.transcript import Does, Receives, Says, Transcript, Waits

FALLEN = reading(-1, 160)
IDLE_FALLEN = reading(600, 160, idle_s=-1)


def paid_for_one_chunk() -> Transcript:
    """Return a buyer that has vouched for 500 Wh, and would believe 9,000 simulated seconds."""
    scene = (delivering_buyer() >> Waits(5)).played()
    return (scene >> Receives(meter(A, A, B, index=1)) >> Does("voucher_signed", PAID)).played()


PAID = voucher(200_000, 1)


def faulty(**changes: object) -> Meter:
    """Return an honest message with something else in it."""
    return msgspec.structs.replace(meter(A, A, B, C, index=2), **changes)


def chunk(start: Reading, end: Reading, cost: int) -> tuple[Chunk, ...]:
    return (Chunk(start=start, end=end, cost=cost),)


@pytest.mark.parametrize(
    ("said", "words"),
    [
        (faulty(chunks=chunk(B, FALLEN, 0), total=200_000), "a meter register fell"),
        (faulty(chunks=chunk(B, IDLE_FALLEN, 0), total=200_000), "a meter register fell"),
        (
            faulty(chunks=chunk(B, msgspec.structs.replace(C, at_us=B.at_us - 1), 200_000)),
            "older than the one before",
        ),
        (
            faulty(chunks=chunk(B, reading(1_040, 310), 216_000), total=416_000),
            "the meter jumped by 540 Wh, but only 538 Wh are possible",
        ),
        (faulty(chunks=chunk(B, C, 200_001), total=400_001), "costs 200001 base units, but by"),
        (faulty(chunks=chunk(B, C, 199_999), total=399_999), "costs 199999 base units, but by"),
        (faulty(total=400_001), "total is not the sum"),
        (faulty(chunks=chunk(A, C, 200_000)), "does not start where the one before it ended"),
        (faulty(index=3), "a chunk of the bill is missing"),
        (faulty(index=-1), "a chunk of the bill is missing"),
        (faulty(index=1), "a chunk of the bill has changed"),
        (faulty(index=1, chunks=(), total=200_000), "a chunk of the bill has changed"),
    ],
)
def test_buyer_stops_and_gives_the_reason_if_a_meter_message_is_implausible(
    said: Meter, words: str
) -> None:
    """The bill stays unchanged."""
    transcript = paid_for_one_chunk() >> Receives(said) << Says(Stop) << State.STOPPING
    assert transcript
    assert words in transcript.memory.reason
    assert transcript.memory.bill.total == transcript.memory.vouched_amount == 200_000
    assert transcript.memory.latest == B


def test_buyer_accepts_energy_up_to_the_rated_power_plus_rounding() -> None:
    """A register counts whole units, so one more Wh and one more second are no jump."""
    edge = reading(500 + 538, 310)
    assert (
        paid_for_one_chunk()
        >> Receives(meter(A, A, B, edge, index=2))
        << asks_for(2, 415_200, over=bill(A, A, B, edge))
    )


@pytest.mark.parametrize("waited_s", [0, 290])
def test_rounding_tolerance_does_not_accumulate_over_many_small_chunks(waited_s: int) -> None:
    """This also holds after a period without power."""
    waits = reading(0, waited_s)
    small = [reading(4 * count, waited_s) for count in range(1, 41)]
    scene = (delivering_buyer() >> Waits(5)).played()
    assert scene >> Receives(meter(A, A, waits, small[0], index=1)) << SignVoucher
    scene = (delivering_buyer() >> Waits(5)).played()
    assert (
        scene
        >> Receives(meter(A, A, waits, *small, index=1))
        << Says(Stop(reason="the meter jumped by 160 Wh, but only 5 Wh are possible"))
    )
    assert scene.memory.vouched_amount == 0


def test_buyer_rejects_more_energy_than_its_requested_power_allows_even_in_small_chunks() -> None:
    asks = (delivering_buyer() >> Waits(5)).played()
    asks.memory.demand_w_max = 1_000
    small = [reading(2 * count, count) for count in range(1, 41)]
    assert asks >> Receives(meter(A, A, *small, index=1)) << Says(Stop)
    assert "the car only asked for power that makes 16 Wh possible" in asks.memory.reason


def test_buyer_rejects_a_bill_with_much_more_time_than_has_passed_on_its_clock() -> None:
    """After five real seconds at speed 60, it accepts 300 s plus a tolerance of 300 s."""
    edge, beyond = reading(0, 600), reading(0, 601)
    scene = (delivering_buyer() >> Waits(5)).played()
    assert scene >> Receives(meter(A, A, edge, index=1)) << SignVoucher
    scene = (delivering_buyer() >> Waits(5)).played()
    assert (
        scene
        >> Receives(meter(A, A, beyond, index=1))
        << Says(Stop(reason="the meter counts 601 s, but only 300 s have passed"))
    )


def test_buyer_rejects_idle_time_billed_while_it_was_requesting_power() -> None:
    """Idle time may have any price, so it counts only after the buyer has asked for 0 W."""
    idle = reading(0, 0, idle_s=301)
    scene = (delivering_buyer() >> Waits(5)).played()
    assert scene >> Receives(meter(A, A, idle, index=1)) << Says(Stop)
    assert (
        "the bill counts 301 s of idle time, but the car requested no power for only"
        in scene.memory.reason
    )
    scene = (delivering_buyer() >> Does("demand", 0) >> Receives(meter(A, A, B, index=1))).played()
    scene = scene >> Does("voucher_signed", voucher(200_000, 1)) >> Waits(5)
    full = reading(500, 150, idle_s=301)
    assert scene.played() >> Receives(meter(A, A, B, full, index=2)) << SignVoucher


def test_data_buyer_rejects_a_flat_fee_that_is_triggered_by_elapsed_time() -> None:
    """A reader buys messages, however long they take."""
    fee = Element(kind=ElementKind.FLAT, price=5_000_000, from_s=60)
    elements = (Element(kind=ElementKind.MESSAGES, price=20_000_000), fee)
    limits = msgspec.structs.replace(TERMS.limits, messages_max=100, amount_max=6_000_000)
    terms = msgspec.structs.replace(
        TERMS, service=Service.DATA, tariff=Tariff(elements=elements), limits=limits
    )
    scene = confirmed_buyer(terms) >> Does("prepared", HOLD_ID, HOLD_UNTIL_US) >> Does("held")
    scene = (scene >> Does("start", 11_000) >> Waits(5)).played()
    late = (scene >> Receives(meter(A, reading(0, 61), terms=terms))).played()
    assert "the bill is 5 tokens, but by the offer it should be" in late.memory.reason


def test_buyer_rejects_overstay_billed_before_its_booked_time_has_ended() -> None:
    """A car park cannot charge the more expensive time from the first second on."""
    terms = msgspec.structs.replace(TERMS, service=Service.PARK)
    scene = Transcript(buyer(Service.PARK)) >> Does("call", Needs(time_s=20_000))
    scene = scene >> Receives(Propose(terms=terms)) >> Does("accept")
    scene = scene >> Receives(Confirm(terms_digest=terms.digest()), reply_s=60)
    scene = scene >> Does("prepared", HOLD_ID, HOLD_UNTIL_US) >> Does("held") >> Does("start", 0)
    scene = scene.played()
    assert scene >> Receives(meter(A, reading(0, 0, idle_s=1), terms=terms)) << Says(Stop)
    assert (
        "the bill charges for overstaying after 0 s, but 20000 s are booked" in scene.memory.reason
    )


def test_buyer_rejects_more_reservation_time_than_has_passed() -> None:
    """Reserved time has passed between the acceptance and the start, which may arrive 30 s late."""
    edge, beyond = reading(0, 0, reserved_s=330), reading(0, 0, reserved_s=331)
    assert started_buyer() >> Receives(meter(A, edge)) << SignVoucher
    assert (
        started_buyer()
        >> Receives(meter(A, beyond))
        << Says(Stop(reason="the bill counts 331 s of reservation, but 30 s have passed"))
    )


def test_buyer_stops_if_the_first_meter_message_has_no_chunk() -> None:
    assert (
        started_buyer()
        >> Receives(Meter(index=0, chunks=(), total=0))
        << Says(Stop(reason="the bill is empty, or has changed after the final meter reading"))
    )


def test_buyer_ignores_chunks_after_the_final_one() -> None:
    scene = stopping_buyer() >> Receives(meter(A, A, B, index=1, final=True))
    assert scene.played() >> Receives(meter(A, A, B, C, index=1, final=True)) << State.STOPPING
    assert scene.memory.bill.total == 200_000


def test_buyer_does_not_pay_an_implausible_final_chunk() -> None:
    """Its earlier vouchers stay valid."""
    bad = meter(A, A, B, reading(9_000, 310), index=2, final=True)
    scene = (paid_for_one_chunk() >> Does("stop", "enough")).played()
    assert (
        scene
        >> Receives(bad)
        << State.STOPPING
        >> Waits(30)
        << AskLedger(transaction=HOLD_ID)
        << State.CLOSING
    )
    assert scene.memory.vouched_amount == 200_000


def test_buyer_answers_an_unexpected_implausible_final_chunk_with_a_stop() -> None:
    """It gives the reason, and waits for a valid chunk until its timeout."""
    bad = faulty(chunks=chunk(B, FALLEN, 0), total=200_000, final=True)
    assert (
        paid_for_one_chunk()
        >> Receives(bad)
        << Says(Stop(reason="a meter register fell"))
        >> Waits(30)
        << AskLedger(transaction=HOLD_ID)
    )


@pytest.mark.parametrize(
    ("shown", "words"), [(FALLEN, "a meter register fell"), (reading(9_000, 160), "jumped by")]
)
def test_seller_ends_delivery_and_bills_the_last_good_reading_if_its_meter_is_implausible(
    shown: Reading, words: str
) -> None:
    scene = (delivering_seller() >> Does("metered", B) >> Receives(pays(200_000, 1))).played()
    assert (
        scene
        >> Does("metered", shown)
        << Says(Stop)
        << EndDelivery()
        << State.STOPPING
        >> Does("metered", shown)
        >> Does("metered", shown, final=True)
        << Says(meter(A, A, B, B, index=2, final=True))
    )
    assert words in scene.memory.reason
    assert scene.memory.bill.total == 200_000


def test_seller_bills_the_last_good_reading_if_its_meter_resets_at_the_end() -> None:
    transcript = (
        stopping_seller()
        >> Does("metered", B)
        >> Does("metered", Reading(at_us=C.at_us), final=True)
        << Says(meter(A, A, B, index=1, final=True))
    )
    assert transcript
    assert transcript.memory.bill.chunks == chunks(A, A, B)
