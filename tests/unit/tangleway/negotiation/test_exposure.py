"""What a buyer pays ahead of the delivery, and which offers want too much of it."""

import msgspec
import pytest
from hypothesis import assume, given, strategies as st

from tangleway.negotiation import (
    Confirm,
    Element,
    ElementKind,
    Needs,
    Offered,
    Propose,
    Service,
    State,
    StopReason,
    Tariff,
    Terms,
    Usage,
)
from tangleway.negotiation.bill import deposit_for
from tangleway.negotiation.exposure import (
    debt_due,
    earned,
    left_unpaid,
    needed_usage,
    paid_ahead,
    paid_in_vain,
    start_max,
    unearned,
    with_first_slice,
)
from tests.support.dialogues.bought import ENERGY, bought, offer, price
from tests.support.dialogues.cast import NOW_US, TERMS, buyer
from tests.support.dialogues.scenes import called_buyer
from tests.support.dialogues.transcript import Does, Receives, Transcript

HOUR_US = 3_600 * 1_000_000


@pytest.mark.parametrize(
    "terms",
    [
        offer(ENERGY, minimum=1_000_001),
        offer(ENERGY, price(ElementKind.FLAT, 1_334_000)),
        offer(price(ElementKind.ENERGY, 10**12), maximum=4_000_000),
        offer(price(ElementKind.ENERGY, 10**9), maximum=4_000_000),
        offer(price(ElementKind.ENERGY, 400_000, step=3_500)),
        offer(ENERGY, price(ElementKind.RESERVATION, 61_000_000)),
        offer(price(ElementKind.TIME, 4_000_000, step=3_600)),
        offer(ENERGY, price(ElementKind.PARKING_TIME, 10**9)),
    ],
    ids=["minimum", "fee", "first Wh", "first Wh of a few", "step", "reservation", "hour", "idle"],
)
def test_offer_that_demands_too_much_in_advance_is_rejected(terms: Terms) -> None:
    memory = (called_buyer() >> Receives(Propose(terms=terms))).played().memory
    assert (memory.state, memory.terms) == (State.REJECTED, None)
    assert memory.reason.endswith("in advance")


@pytest.mark.parametrize(
    "terms",
    [
        offer(ENERGY, minimum=1_000_000),
        offer(ENERGY, price(ElementKind.FLAT, 1_332_000)),
        offer(ENERGY, maximum=3_200_000),
        offer(price(ElementKind.ENERGY, 400_000, step=2_500)),
        offer(ENERGY, price(ElementKind.TIME, 1_000_000, step=60)),
    ],
    ids=["minimum", "fee", "maximum", "step", "time"],
)
def test_offer_with_an_ordinary_fee_minimum_or_step_is_not_rejected(terms: Terms) -> None:
    assert called_buyer() >> Receives(Propose(terms=terms)) << Offered << State.OFFERED


def test_price_of_one_kwh_may_be_due_in_advance_even_for_a_small_charge() -> None:
    """A slice is about that much."""
    terms = offer(ENERGY, minimum=400_000)
    for energy_wh, most in ((1_000, 400_000), (2_000, 400_000), (10_000, 1_000_000)):
        needed = needed_usage(terms, Needs(energy_wh=energy_wh, power_w_max=11_000))
        assert start_max(terms, needed) == most
        assert paid_ahead(terms, needed) == 400_000


def test_charging_time_is_estimated_from_the_buyers_power_not_the_sellers_claim() -> None:
    limits = msgspec.structs.replace(TERMS.limits, power_w_max=10**9)
    claims = msgspec.structs.replace(TERMS, limits=limits)
    needs = Needs(energy_wh=11_000, power_w_max=11_000)
    assert needed_usage(claims, needs).time_s == 3_600


@pytest.mark.parametrize(("days", "state"), [(3, State.OFFERED), (4, State.REJECTED)])
def test_offer_whose_hold_lasts_more_than_three_days_is_rejected(days: int, state: State) -> None:
    """Two days for an offline node and one to spare; beyond that a seller only keeps the money."""
    lasting = msgspec.structs.replace(TERMS, hold_until_us=NOW_US + days * 24 * HOUR_US)
    assert (called_buyer() >> Receives(Propose(terms=lasting))).played().memory.state is state


@pytest.mark.parametrize(
    ("price_per_h", "state"), [(10_000_000, "confirmed"), (10**9, "cancelled")]
)
def test_buyer_cancels_if_the_deposit_exceeds_its_advance_limit(
    price_per_h: int, state: str
) -> None:
    """The seller names the slice, so a slice alone is no limit for the deposit."""
    elements = (price(ElementKind.TIME, 2_000_000), price(ElementKind.RESERVATION, price_per_h))
    terms = msgspec.structs.replace(
        TERMS,
        service=Service.PARK,
        tariff=Tariff(elements=elements),
        slice_amount=TERMS.limits.amount_max,
    )
    scene = Transcript(buyer(Service.PARK)) >> Does("call", Needs(time_s=7_200))
    scene = (scene >> Receives(Propose(terms=terms)) >> Does("accept")).played()
    deposit = deposit_for(terms, reserved_s=60, at_us=NOW_US)
    confirm = Confirm(terms_digest=terms.digest(), deposit=deposit)
    assert (scene >> Receives(confirm, reply_s=60)).played().memory.state == state


tariffs = st.builds(
    Tariff,
    elements=st.lists(
        st.builds(
            Element,
            kind=st.sampled_from([ElementKind.FLAT, ElementKind.ENERGY, ElementKind.TIME]),
            price=st.integers(0, 2_000_000),
            step=st.sampled_from([1, 60, 1_000]),
        ),
        min_size=1,
        max_size=3,
    ).map(tuple),
    minimum=st.sampled_from([0, 100_000]),
)


@given(
    tariff=tariffs,
    energy_wh=st.integers(1, 60_000),
    slice_amount=st.integers(1, 4_000_000),
    is_known=st.booleans(),
)
def test_prepayment_asked_of_a_buyer_never_exceeds_what_buyers_accept_to_pay_in_advance(
    tariff: Tariff, energy_wh: int, slice_amount: int, is_known: bool
) -> None:
    needs = Needs(energy_wh=energy_wh, power_w_max=11_000)
    usual = msgspec.structs.replace(TERMS, tariff=tariff, slice_amount=slice_amount)
    needed = needed_usage(usual, needs)
    assume(paid_ahead(usual, needed) <= start_max(usual, needed))
    terms = with_first_slice(usual, needs, is_known=is_known)
    assert paid_ahead(terms, needed) <= start_max(terms, needed)
    start = terms.tariff.cost(Usage())
    assert is_known or start > terms.slice_amount or start <= 1 or terms == usual
    if tariff.cost(needed) > start:
        assert terms.tariff.cost(needed) == tariff.cost(needed), "it counts towards the bill"


@pytest.mark.parametrize("energy_wh", [500, 2_000, 5_000, 15_000, 40_000])
def test_large_debt_is_collected_in_instalments_within_the_advance_limit(energy_wh: int) -> None:
    """A strong charger's slice is more than buyers pay ahead of a small charge."""
    needs, owed = Needs(energy_wh=energy_wh, power_w_max=350_000), 3_208_500
    slice_amount = 400 * max(500, energy_wh // 8)
    usual = msgspec.structs.replace(offer(ENERGY), slice_amount=slice_amount)
    due = debt_due(usual, needs, owed)
    terms = with_first_slice(usual, needs, is_known=True, owed=due)
    needed = needed_usage(terms, needs)
    assert paid_ahead(terms, needed) <= start_max(terms, needed)
    assert slice_amount < due <= owed


def test_prepayment_for_buying_one_data_message_is_no_more_than_its_price() -> None:
    usual = msgspec.structs.replace(
        TERMS,
        service=Service.DATA,
        tariff=Tariff(elements=(price(ElementKind.MESSAGES, 20_000_000),)),
        slice_amount=1_600_000,
    )
    terms = with_first_slice(usual, Needs(messages=1), is_known=False)
    assert (terms.tariff.minimum, terms.slice_amount) == (20_000, 19_999)
    assert terms.tariff.cost(Usage(messages=1)) == 20_000


@pytest.mark.parametrize(
    ("energy_wh", "paid", "vain"),
    [(0, 400_000, 400_000), (1, 400_000, 399_600), (1_000, 400_000, 0)],
)
def test_buyers_loss_is_the_amount_paid_minus_the_value_of_the_energy_delivered(
    energy_wh: int, paid: int, vain: int
) -> None:
    assert paid_in_vain(bought(energy_wh, paid)) == vain


@pytest.mark.parametrize(
    ("stopped", "owed", "left"),
    [
        (StopReason.UNPAID, 0, 100_000),
        (StopReason.BUYER, 0, 100_000),
        (StopReason.FAULT, 0, 100_000),
        (StopReason.UNPAID, 50_000, 150_000),
    ],
)
def test_amount_left_unpaid_includes_the_buyers_earlier_debt_however_the_sale_stopped(
    stopped: StopReason, owed: int, left: int
) -> None:
    terms = offer(ENERGY, *([price(ElementKind.FLAT, owed)] if owed else []))
    cost = 400_000 + owed
    sale = bought(1_000, cost, terms=terms, stopped=stopped, owed=owed, delivered=cost)
    sale.paid = 300_000
    assert left_unpaid(sale) == left


FEE = price(ElementKind.FLAT, 500_000)


@pytest.mark.parametrize("stopped", list(StopReason))
@pytest.mark.parametrize(
    ("terms", "more", "energy_wh", "kept"),
    [
        (offer(ENERGY, FEE), {}, 0, 0),
        (offer(ENERGY, FEE), {}, 250, 100_000 + 125_000),
        (offer(ENERGY, FEE), {}, 1_000, 400_000 + 500_000),
        (offer(ENERGY, minimum=900_000), {"usual_minimum": 0}, 1_500, 600_000),
        (offer(ENERGY, minimum=900_000), {"usual_minimum": 800_000}, 1_500, 800_000),
        (offer(ENERGY, minimum=900_000), {}, 500, 200_000 + 350_000),
        (offer(ENERGY, FEE), {"owed": 500_000}, 250, 100_000 + 500_000),
    ],
    ids=["nothing", "part of a fee", "fee", "first slice", "own minimum", "part of it", "debt"],
)
def test_seller_keeps_fees_in_proportion_to_the_energy_delivered_however_the_sale_stopped(
    terms, more, energy_wh, kept, stopped
) -> None:
    paid = terms.tariff.cost(Usage(energy_wh=energy_wh))
    sale = bought(energy_wh, paid, terms=terms, stopped=stopped, **more)
    assert (earned(sale), unearned(sale)) == (kept, paid - kept)


def test_fully_delivered_small_order_earns_the_whole_fee() -> None:
    terms = offer(ENERGY, FEE)
    limits = msgspec.structs.replace(terms.limits, energy_wh_max=200)
    sale = bought(200, 580_000, terms=msgspec.structs.replace(terms, limits=limits))
    assert earned(sale) == 580_000
