"""Policies choose among offers, within the budget, and ask for less once."""

from itertools import permutations
from types import ModuleType

import pytest

import vehicle_agent.simulated.market.policy
from tangleway.negotiation import Element, ElementKind, Tariff
from vehicle_agent import BuyingPolicy, load_policy
from vehicle_agent.errors import UnknownPolicyError
from vehicle_agent.simulated.market.policy import (
    BALANCED,
    CHEAPEST,
    FASTEST,
    POLICIES,
    Offer,
    OfferConditions,
    choose,
    counter_offer,
    is_acceptable,
    ranked,
)

TOKEN = 1_000_000

SLOW = Offer(seller="slow", price=2 * TOKEN, amount_max=3 * TOKEN, duration_s=7_200)
QUICK = Offer(seller="quick", price=6 * TOKEN, amount_max=7 * TOKEN, duration_s=1_800)
MIDDLE = Offer(seller="middle", price=3 * TOKEN, amount_max=4 * TOKEN, duration_s=3_000)
FAR = Offer(seller="far", price=2 * TOKEN, amount_max=3 * TOKEN, duration_s=3_000, detour_m=40_000)

RICH = OfferConditions(budget=10 * TOKEN)


@pytest.mark.parametrize(
    ("policy", "order"),
    [
        (CHEAPEST, ["far", "slow", "middle", "quick"]),
        (FASTEST, ["quick", "far", "middle", "slow"]),
        (BALANCED, ["middle", "quick", "slow", "far"]),
    ],
    ids=lambda value: value.name if isinstance(value, BuyingPolicy) else "",
)
def test_each_policy_ranks_offers_by_its_own_criteria(
    policy: BuyingPolicy, order: list[str]
) -> None:
    """Cheapest uses money, fastest time, and balanced money, time and distance."""
    offers = [SLOW, QUICK, MIDDLE, FAR]
    assert [offer.seller for offer in ranked(offers, policy, RICH)] == order


@pytest.mark.parametrize("policy", POLICIES.values(), ids=lambda policy: str(policy.name))
def test_the_order_of_offers_does_not_matter(policy: BuyingPolicy) -> None:
    """The same offers in any order lead to the same choice."""
    chosen = {choose(offers, policy, RICH) for offers in permutations([SLOW, QUICK, MIDDLE, FAR])}
    assert len(chosen) == 1


def test_tied_offers_are_ordered_by_seller_name() -> None:
    twins = [
        Offer(seller=name, price=5, amount_max=5, duration_s=60) for name in ("zoe", "ada", "mia")
    ]
    assert [offer.seller for offer in ranked(twins, BALANCED, RICH)] == ["ada", "mia", "zoe"]


def test_offer_that_may_cost_more_than_the_budget_is_never_chosen() -> None:
    """What may cost more than the budget is not taken, however cheap it looks."""
    conditions = OfferConditions(budget=5 * TOKEN)
    assert choose([QUICK, SLOW], FASTEST, conditions) == SLOW
    assert choose([QUICK], FASTEST, conditions) is None
    assert is_acceptable(SLOW, OfferConditions(budget=3 * TOKEN))
    assert not is_acceptable(SLOW, OfferConditions(budget=3 * TOKEN - 1))
    assert choose([], BALANCED, conditions) is None


@pytest.mark.parametrize("policy", POLICIES.values(), ids=lambda policy: str(policy.name))
def test_offers_that_miss_the_deadline_rank_last(policy: BuyingPolicy) -> None:
    """An offer in time beats any that is late; among late ones the policy decides."""
    conditions = OfferConditions(budget=10 * TOKEN, time_left_s=2_000)
    assert choose([SLOW, MIDDLE, QUICK], policy, conditions) == QUICK
    assert choose([SLOW, MIDDLE], policy, conditions) is not None


def test_tight_deadline_makes_the_quicker_offer_win() -> None:
    """When little time is left after it, an offer's own time counts twice."""
    cheap = Offer(seller="cheap", price=0, amount_max=1, duration_s=3_000)
    quick = Offer(seller="quick", price=4 * TOKEN, amount_max=4 * TOKEN, duration_s=600)
    assert (
        choose([cheap, quick], BALANCED, OfferConditions(budget=9 * TOKEN, time_left_s=9_000))
        == cheap
    )
    assert (
        choose([cheap, quick], BALANCED, OfferConditions(budget=9 * TOKEN, time_left_s=3_100))
        == quick
    )


ENERGY = Element(kind=ElementKind.ENERGY, price=400_001)
FEE = Element(kind=ElementKind.FLAT, price=100)


def test_counter_offer_discounts_all_prices_and_caps_the_total_at_the_budget() -> None:
    """Prices are rounded up."""
    tariff = Tariff(elements=(ENERGY, FEE), minimum=1_000)
    asked = counter_offer(tariff, CHEAPEST, OfferConditions(budget=5 * TOKEN), counters_made=0)
    assert asked is not None
    assert [element.price for element in asked.elements] == [340_001, 85]
    assert (asked.minimum, asked.maximum) == (850, 5 * TOKEN)


def test_counter_offer_maximum_is_the_lower_of_budget_and_sellers_cap() -> None:
    tariff = Tariff(elements=(ENERGY,), minimum=90, maximum=200)
    for budget, bounds in ((1_000, (83, 200)), (150, (83, 150)), (50, (50, 50))):
        asked = counter_offer(tariff, BALANCED, OfferConditions(budget=budget), counters_made=0)
        assert asked is not None
        assert (asked.minimum, asked.maximum) == bounds


def test_at_most_one_counter_offer_is_made_and_none_by_the_fastest_policy() -> None:
    tariff = Tariff(elements=(ENERGY,))
    assert counter_offer(tariff, CHEAPEST, RICH, counters_made=1) is None
    assert counter_offer(tariff, FASTEST, RICH, counters_made=0) is None


def test_free_service_gets_no_counter_offer() -> None:
    free = Tariff(elements=(Element(kind=ElementKind.FLAT, price=0),), maximum=RICH.budget)
    assert counter_offer(free, CHEAPEST, RICH, counters_made=0) is None


def test_built_in_and_custom_policies_are_loaded_by_name(monkeypatch: pytest.MonkeyPatch) -> None:
    assert [load_policy(name) for name in POLICIES] == [CHEAPEST, FASTEST, BALANCED]
    module = ModuleType("pilot")
    mine = BuyingPolicy(name="mine", km_value=1)
    monkeypatch.setattr(module, "MINE", mine, raising=False)
    monkeypatch.setitem(__import__("sys").modules, "pilot", module)
    assert load_policy("pilot:MINE") is mine


@pytest.mark.parametrize(
    "name",
    ["greedy", "", ":", "no.such:POLICY", "vehicle_agent.simulated.market.policy:NONE", "math:pi"],
)
def test_unknown_policy_name_is_refused(name: str) -> None:
    with pytest.raises(UnknownPolicyError, match=r"choose one of cheapest|cannot be loaded"):
        load_policy(name)


@pytest.mark.parametrize(
    "change", [{"price_weight": -1}, {"hour_value": -1}, {"discount_percent": 100}]
)
def test_policy_with_negative_weights_or_a_full_discount_is_refused(change: dict[str, int]) -> None:
    with pytest.raises(ValueError, match=f"{next(iter(change))}.* must"):
        vehicle_agent.BuyingPolicy(name="odd", **change)
