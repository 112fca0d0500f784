"""The owner's limits, applied to each kind of offer."""

from contextlib import suppress

import pytest
from msgspec.structs import replace

from ledger_core import TOKEN, RefusedError
from tangleway.buying import SOLD_BY, EmptyCardError, OverLimitError, PurchaseOrder
from tangleway.negotiation import Service
from tangleway.runtime import HeldMoney
from tests.unit.vehicle_agent.real.bench import spending_limits
from tests.unit.vehicle_agent.real.scripted_sellers import (
    ScriptedCarPark,
    ScriptedGate,
)
from vehicle_agent.errors import LossLimitError
from vehicle_agent.real.troubles import LowCardError

SHOP = next(role for role in SOLD_BY if SOLD_BY[role] is Service.ITEM)


def ask(car, seller, **order):
    return car.do(car.agent.buyer.ask(PurchaseOrder(seller=seller.entry, **order)))


def buy(car, seller, **order):
    car.do(car.agent.buyer.buy(offer := ask(car, seller, **order)))
    return offer.terms.limits.amount_max / TOKEN


@pytest.mark.parametrize("takes_counters", [True, False])
@pytest.mark.parametrize(
    ("balance", "limit", "gate", "held"),
    [
        (20, 20, "unlisted", 20),
        (12, 16, "unlisted", 12),
        (16, 12, "unlisted", 12),
        (22, 99, "bridge", 12),
        (99, 16, "bridge", 8),
        (10.4, 99, "bridge", 5.2),
    ],
)
def test_charge_is_reduced_to_leave_money_for_tolls(
    car, mill, takes_counters, balance, limit, gate, held
):
    ScriptedGate(car, gate)
    car.balance, mill.takes_counters = round(balance * TOKEN), takes_counters
    car.start(purse=spending_limits(daily_spend_max=limit))
    assert buy(car, mill, energy_wh=50_000) == held
    assert mill.running.needs.energy_wh == (50_000 if takes_counters else held * 2_500)


@pytest.mark.parametrize(("balance", "free"), [(0, "nothing"), (0.6, "only 0.6")])
def test_card_with_money_on_hold_is_not_called_empty(car, mill, balance, free):
    ScriptedCarPark(car)
    car.balance, mill.takes_counters = round(balance * TOKEN), False
    car.held = HeldMoney(24 * TOKEN, 86_400 * 10**6)
    car.start()
    with pytest.raises(RefusedError, match=f"has {free}.* 24 tokens on hold until 1970-01-02"):
        ask(car, mill)


@pytest.mark.parametrize(("at_most", "limit"), [(3, 10), (10, 3)])
def test_lower_of_the_orders_and_the_owners_spending_limits_applies(car, mill, at_most, limit):
    car.start(purse=spending_limits(daily_spend_max=limit))
    assert buy(car, mill, at_most=at_most * TOKEN) == 3


@pytest.mark.parametrize(
    ("balance", "limit", "error", "reported"),
    [
        (0, 99, EmptyCardError, "is empty"),
        (0.6, 99, LowCardError, "has only 0.60 tokens, and 0.30 tokens must stay"),
        (0.6, 0.6, LowCardError, "has only 0.60"),
        (99, 0.6, OverLimitError, "leave only 0.60 tokens, and 0.30 tokens must stay"),
    ],
)
def test_unaffordable_charge_is_blamed_on_the_balance_or_the_spending_limit(
    car, mill, balance, limit, error, reported
):
    ScriptedCarPark(car)
    car.balance, mill.takes_counters = round(balance * TOKEN), False
    car.start(purse=spending_limits(daily_spend_max=limit))
    with pytest.raises(error, match=reported):
        ask(car, mill)


def test_purchases_that_exactly_reach_the_owners_price_and_spending_limits_are_allowed(car, mill):
    car.start(kwh_price_max=400_000, purse=spending_limits(toll_max=2, daily_spend_max=6))
    assert (buy(car, mill, energy_wh=10_000), buy(car, ScriptedGate(car))) == (4, 2)


@pytest.mark.parametrize(
    ("balance", "limits", "at_most", "reported"),
    [
        (9, {"toll_max": 1.99}, None, "toll_max is 1.99"),
        (9, {"monthly_spend_max": 1.99}, None, "leave only 1.99"),
        (9, {}, TOKEN, "your limit is 1"),
        (1, {}, TOKEN, "your limit is 1"),
        (1, {}, None, "the card has only 1.00"),
    ],
)
def test_refused_toll_names_the_limit_or_balance_that_is_too_low(
    car, balance, limits, at_most, reported
):
    car.balance = balance * TOKEN
    car.start(purse=spending_limits(**limits))
    with pytest.raises(OverLimitError, match=reported):
        ask(car, ScriptedGate(car), at_most=at_most)


@pytest.mark.parametrize(("role", "at_most"), [("toll", None), (SHOP, 30 * TOKEN), (SHOP, None)])
def test_shop_item_above_20_tokens_needs_an_explicit_limit_in_the_order(car, role, at_most):
    shop = ScriptedGate(car)
    shop.price, car.adverts["bridge"] = 21 * TOKEN, replace(shop.advert, role=role)
    car.start(purse=spending_limits(toll_max=30))
    with suppress(OverLimitError):
        buy(car, shop, at_most=at_most)
    assert len(shop.sales) == (role == "toll" or at_most is not None)


def test_two_offers_together_cannot_exceed_the_daily_limit(car):
    car.start(purse=spending_limits(daily_spend_max=3))
    first, second = (ask(car, ScriptedGate(car, name)) for name in ("bridge", "ring"))
    car.do(car.agent.buyer.buy(first))
    with pytest.raises(OverLimitError):
        car.do(car.agent.buyer.buy(second))


def test_daily_limit_on_money_paid_for_nothing_blocks_further_charges_but_not_tolls(car, mill):
    car.start(purse=spending_limits(daily_loss_max=1))
    buy(car, mill)
    mill.running.end(paid=2 * TOKEN)
    assert buy(car, ScriptedGate(car)) == 2
    with pytest.raises(LossLimitError):
        buy(car, mill)


@pytest.mark.parametrize("has_ledger", [True, False])
def test_known_toll_gate_that_accepts_offline_payments_is_paid_without_the_broker(car, has_ledger):
    gate = ScriptedGate(car, offline=True)
    car.start(sellers=())
    buy(car, gate)
    car.adverts.clear()
    car.has_ledger = has_ledger
    car.start()
    buy(car, gate)
    assert [each.pays_offline for each in gate.sales] == [False, not has_ledger]


def test_purchases_of_different_sessions_are_saved_and_reopened_separately(car, mill):
    car.start()
    buy(car, mill)
    other = car.agent.buyer.for_visit("other")
    car.do(other.forget())
    assert car.do(other.reopen()) == []
    car.start()
    assert car.do(car.agent.buyer.reopen()) == [mill.running]
