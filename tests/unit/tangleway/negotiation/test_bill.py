"""Readings that can be, bills of chunks that follow each other, and what a reservation costs."""

import hashlib

import msgspec
import pytest

from tangleway.negotiation import (
    Bill,
    Booking,
    Chunk,
    DialogueState,
    Element,
    ElementKind,
    GrantedPower,
    ImplausibleError,
    Reading,
    Service,
    Tariff,
    Usage,
)
from tangleway.negotiation.bill import (
    CHUNKS_MAX,
    check_chunk,
    check_demand,
    check_deposit,
    check_pace,
    check_step,
    deposit_bill,
    deposit_for,
    extend,
    is_fully_charged,
    with_reading,
)
from tests.support.dialogues.bills import KEPT, RESERVED, TERMS_KEPT
from tests.support.dialogues.cast import NOW_US, START_BY_US, TERMS, TOLL, chunks, reading
from tests.support.dialogues.scenes import delivering_buyer

A, B, C = reading(0, 0), reading(500, 150), reading(1_000, 300)


def test_empty_bill_has_no_cost_and_no_usage() -> None:
    assert Bill().total == 0
    assert Bill().usage == Usage()
    assert Bill().until(3) == Bill()


def test_bill_total_and_usage_are_the_sums_of_its_chunks() -> None:
    bill = Bill(chunks=chunks(A, B, C))
    assert [chunk.cost for chunk in bill.chunks] == [200_000, 200_000]
    assert bill.total == 400_000
    assert bill.usage == Usage(energy_wh=1_000, time_s=300)
    assert bill.until(1).plus(bill.chunks[1]) == bill


def test_bill_with_the_maximum_number_of_chunks_refuses_another() -> None:
    nothing = Chunk(start=A, end=A, cost=0)
    full = Bill(chunks=(nothing,) * CHUNKS_MAX)
    check_chunk(TERMS, full.until(CHUNKS_MAX - 1), nothing)
    with pytest.raises(ImplausibleError, match=f"the bill already has {CHUNKS_MAX} chunks"):
        check_chunk(TERMS, full, nothing)


def test_a_chunk_starts_where_the_last_one_ended() -> None:
    """A gap would be delivered without being billed, an overlap billed twice."""
    first, _ = chunks(A, B, C)
    with pytest.raises(ImplausibleError, match="does not start where the one before it ended"):
        check_chunk(TERMS, Bill(chunks=(first,)), Chunk(start=A, end=C, cost=200_000))


def test_repeated_or_empty_chunks_leave_the_bill_unchanged() -> None:
    bill = Bill(chunks=chunks(A, B, C))
    assert extend(TERMS, bill, index=1, chunks=bill.chunks[1:]) == bill
    assert extend(TERMS, bill, index=2, chunks=()) == bill


def test_many_small_bill_entries_cannot_add_up_to_more_than_the_booked_grid_capacity() -> None:
    booked = Booking(first_quarter=0, powers_w=(1_000,))
    price = Element(kind=ElementKind.CAPACITY, price=1_000_000)
    terms = msgspec.structs.replace(
        TERMS,
        service=Service.CAPACITY,
        tariff=Tariff(elements=(price,)),
        limits=msgspec.structs.replace(TERMS.limits, capacity=booked),
    )
    readings = [Reading(at_us=NOW_US, capacity_wh=wh) for wh in range(10)]
    pieces = chunks(*readings, terms=terms)
    assert extend(terms, Bill(), index=0, chunks=pieces[:2]).total == 2_000
    with pytest.raises(
        ImplausibleError, match="the bill counts 9 Wh of capacity, but only 2 Wh are booked"
    ):
        extend(terms, Bill(), index=0, chunks=pieces)


def test_bill_encoding_has_a_fixed_field_order_and_digest() -> None:
    """Both sides must hash the same bytes."""
    bill = Bill(chunks=chunks(A, B, C))
    fields = ["at_us", "energy_wh", "time_s", "idle_s", "reserved_s"]
    decoded = msgspec.msgpack.decode(bill.encode())
    assert [list(chunk) for chunk in decoded] == [["start", "end", "cost"]] * 2
    assert [list(chunk["start"]) for chunk in decoded] == [fields] * 2
    assert bill.digest() == hashlib.sha256(bill.encode()).digest()
    assert Bill(chunks=msgspec.msgpack.decode(bill.encode(), type=tuple[Chunk, ...])) == bill


def test_every_reading_field_changes_the_bill_digest() -> None:
    bill = Bill(chunks=chunks(A, B, C))
    (first, second) = bill.chunks
    for name in Reading.__struct_fields__:
        end = msgspec.structs.replace(second.end, **{name: (getattr(second.end, name) or 0) + 1})
        other = Bill(chunks=(first, msgspec.structs.replace(second, end=end)))
        assert other.total == bill.total
        assert other.digest() != bill.digest()


def test_bill_digest_is_unchanged_after_saving_and_loading() -> None:
    memory = delivering_buyer().memory
    assert memory.bill.chunks
    assert DialogueState.decode(memory.encode()).bill.digest() == memory.bill.digest()


FIRST = Reading(at_us=1_000, energy_wh=100, time_s=10, idle_s=20, reserved_s=30)


def later(**more: int) -> Reading:
    """Return a reading that is higher by so much."""
    names = ("at_us", "energy_wh", "time_s", "idle_s", "reserved_s")
    return Reading(**{name: getattr(FIRST, name) + more.get(name, 0) for name in names})


def test_usage_is_the_difference_between_two_readings() -> None:
    after = later(energy_wh=1, time_s=2, idle_s=3, reserved_s=4)
    assert after.since(FIRST) == Usage(energy_wh=1, time_s=2, idle_s=3, reserved_s=4)


@pytest.mark.parametrize("register", ["energy_wh", "time_s", "idle_s", "reserved_s"])
def test_decreasing_meter_register_is_refused(register: str) -> None:
    check_step(FIRST, later(), power_w_max=0)
    with pytest.raises(ImplausibleError, match="a meter register fell"):
        check_step(FIRST, later(**{register: -1}), power_w_max=10_000)


def test_reading_older_than_the_previous_one_is_refused() -> None:
    with pytest.raises(ImplausibleError, match="older than the one before it"):
        check_step(FIRST, later(at_us=-1), power_w_max=0)


@pytest.mark.parametrize(
    ("power_w", "time_s", "idle_s", "most_wh"),
    [(3_600, 0, 0, 2), (3_600, 9, 0, 11), (3_600, 4, 5, 11), (1, 0, 0, 2), (0, 1_000, 0, 1)],
)
def test_energy_above_rated_power_times_elapsed_time_is_refused(
    power_w: int, time_s: int, idle_s: int, most_wh: int
) -> None:
    """One second and one Wh are allowed for rounding."""
    good = later(energy_wh=most_wh, time_s=time_s, idle_s=idle_s)
    check_step(FIRST, good, power_w_max=power_w)
    bad = later(energy_wh=most_wh + 1, time_s=time_s, idle_s=idle_s)
    with pytest.raises(
        ImplausibleError,
        match=f"the meter jumped by {most_wh + 1} Wh, but only {most_wh} Wh are possible",
    ):
        check_step(FIRST, bad, power_w_max=power_w)


@pytest.mark.parametrize(("demand_w", "time_s", "most_wh"), [(2_880, 9, 11), (0, 1_000, 1)])
def test_energy_more_than_a_quarter_above_the_requested_power_is_refused(
    demand_w: int, time_s: int, most_wh: int
) -> None:
    """A quarter more can be losses."""
    good, bad = (later(time_s=time_s, energy_wh=most_wh + more) for more in (0, 1))
    check_demand(FIRST, good, demand_w_max=demand_w)
    with pytest.raises(ImplausibleError, match=f"asked for power that makes {most_wh} Wh possible"):
        check_demand(FIRST, bad, demand_w_max=demand_w)


def test_metered_time_beyond_the_payers_clock_plus_slack_is_refused() -> None:
    check_pace(Usage(time_s=60, idle_s=45), elapsed_s=100.0, kept_s=0, slack_s=5.0)
    with pytest.raises(ImplausibleError, match="the meter counts 106 s, but only"):
        check_pace(Usage(time_s=60, idle_s=46), elapsed_s=100.0, kept_s=0, slack_s=5.0)


def test_billed_reservation_longer_than_the_actual_one_is_refused() -> None:
    check_pace(Usage(reserved_s=605), elapsed_s=0, kept_s=600.0, slack_s=5.0)
    with pytest.raises(ImplausibleError, match="the bill counts 606 s of reservation, but"):
        check_pace(Usage(reserved_s=606), elapsed_s=1e9, kept_s=600.0, slack_s=5.0)


def test_deposit_covers_only_the_reservation_price() -> None:
    """No minimum and no energy is in it, and its bill is one chunk."""
    assert deposit_for(TERMS_KEPT, reserved_s=600, at_us=NOW_US) == RESERVED
    check_deposit(TERMS_KEPT, RESERVED, reserved_s_max=600)
    assert deposit_bill(RESERVED).total == 60_000


def test_no_deposit_is_asked_for_a_free_reservation_or_a_toll() -> None:
    assert deposit_for(TERMS, reserved_s=600, at_us=NOW_US) is None
    assert deposit_for(TERMS_KEPT, reserved_s=0, at_us=NOW_US) is None
    toll = msgspec.structs.replace(TOLL, tariff=KEPT)
    assert deposit_for(toll, reserved_s=600, at_us=NOW_US) is None


@pytest.mark.parametrize(("maximum", "cost"), [(None, 400_000), (300_000, 300_000)])
def test_reservation_deposit_is_capped_at_one_instalment_and_at_the_tariff_maximum(
    maximum: int | None, cost: int
) -> None:
    capped = msgspec.structs.replace(
        TERMS_KEPT, tariff=msgspec.structs.replace(KEPT, maximum=maximum)
    )
    deposit = deposit_for(capped, reserved_s=100_000, at_us=NOW_US)
    assert deposit is not None
    assert deposit.cost == cost


@pytest.mark.parametrize(
    ("deposit", "words"),
    [
        (msgspec.structs.replace(RESERVED, cost=60_001), "60001 base units, but by the tariff"),
        (
            Chunk(
                start=RESERVED.start,
                end=Reading(at_us=START_BY_US, reserved_s=601),
                cost=60_100,
            ),
            "the deposit is not for the reservation",
        ),
        (
            msgspec.structs.replace(
                RESERVED, end=Reading(at_us=START_BY_US, reserved_s=600, energy_wh=1)
            ),
            "the deposit is not for the reservation",
        ),
        (
            msgspec.structs.replace(RESERVED, start=Reading(at_us=NOW_US, reserved_s=-600)),
            "the deposit is not for the reservation",
        ),
        (
            msgspec.structs.replace(RESERVED, end=RESERVED.start, cost=0),
            "the deposit is not for the reservation",
        ),
    ],
)
def test_deposit_that_is_not_exactly_for_the_reservation_is_refused(
    deposit: Chunk, words: str
) -> None:
    """Too expensive, too long, for energy, from registers that are not at zero, or for nothing."""
    with pytest.raises(ImplausibleError, match=words):
        check_deposit(TERMS_KEPT, deposit, reserved_s_max=600)


def test_message_and_capacity_usage_is_counted_from_the_first_reading() -> None:
    first = Reading(at_us=0, messages=3, capacity_wh=20)
    last = Reading(at_us=0, messages=10, capacity_wh=50)
    assert last.since(first) == Usage(messages=7, capacity_wh=30)


def test_bill_entry_that_grants_more_grid_power_than_was_booked_is_refused() -> None:
    booked = Booking(first_quarter=0, powers_w=(500, 1_000))
    limits = msgspec.structs.replace(TERMS.limits, capacity=booked)
    terms = msgspec.structs.replace(TERMS, service=Service.CAPACITY, limits=limits)
    check_chunk(terms, Bill(), granting(power_w=1_000))
    with pytest.raises(ImplausibleError, match="1001 W are granted, but only 1000 W are booked"):
        check_chunk(terms, Bill(), granting(power_w=1_001))


def granting(**grant: int) -> Chunk:
    end = msgspec.structs.replace(A, grant=GrantedPower(lasts_s=60, **grant))
    return Chunk(start=A, end=end, cost=0)


def test_bills_total_of_grid_capacity_given_free_is_the_one_in_its_latest_entry() -> None:
    grants = (granting(power_w=0, **each) for each in ({}, {"credited_wh": 5}, {"credited_wh": 8}))
    bill = Bill(chunks=tuple(grants))
    assert [bill.until(count).credited_wh for count in range(4)] == [0, 0, 5, 8]


def test_amount_paid_covers_the_bill_entries_that_sum_to_it_exactly_and_free_ones_after() -> None:
    bill = Bill(chunks=chunks(A, B, B, C))
    assert [bill.chunks_worth(each) for each in (200_000, 200_001, 400_000)] == [2, 0, 3]


@pytest.mark.parametrize(
    ("ordered_wh", "energy_wh", "is_full"),
    [(1_000, 980, True), (1_000, 979, False), (10, 0, False), (0, 500, False)],
)
def test_charge_counts_as_complete_up_to_20_wh_below_the_order(
    ordered_wh: int, energy_wh: int, is_full: bool
) -> None:
    limits = msgspec.structs.replace(TERMS.limits, energy_wh_max=ordered_wh)
    assert is_fully_charged(msgspec.structs.replace(TERMS, limits=limits), energy_wh) is is_full


def test_only_a_plausible_reading_extends_a_bill() -> None:
    bill = Bill(chunks=chunks(A, B))
    assert with_reading(TERMS, bill, C) == Bill(chunks=chunks(A, B, C))
    with pytest.raises(ImplausibleError, match="a meter register fell"):
        with_reading(TERMS, bill, A)
    with pytest.raises(ImplausibleError, match="only 0 Wh are booked"):
        with_reading(TERMS, bill, msgspec.structs.replace(C, capacity_wh=1))


def test_period_in_which_billed_energy_most_exceeds_the_power_limit_is_found_after_a_pause() -> (
    None
):
    """At 3,600 W, a second brings one Wh."""
    steps = ((0, 0), (0, 100), (12, 110), (24, 120), (25, 130))
    readings = [reading(energy_wh, time_s) for energy_wh, time_s in steps]
    assert Bill(chunks=chunks(*readings)).densest(3_600) == (readings[1], readings[3])
