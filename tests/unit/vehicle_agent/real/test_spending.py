"""What a car has spent and has on hold, by day and month, and after a restart."""

from types import SimpleNamespace

import pytest

from ledger_core import TOKEN
from tangleway.buying import PurchaseOrder
from tangleway.negotiation import Phase, Reading
from tests.support.dialogues.bought import bought
from tests.support.dialogues.cast import bill, reading
from tests.unit.vehicle_agent.real.bench import spending_limits
from tests.unit.vehicle_agent.real.scripted_sellers import (
    SILENT,
    ScriptedCarPark,
    ScriptedGate,
)
from vehicle_agent.real.spending import cost_since, ended_us


def buy(car, seller, **order):
    offer = car.do(car.agent.buyer.ask(PurchaseOrder(seller=seller.entry, **order)))
    car.do(car.agent.buyer.buy(offer))
    return offer.deal


def pay_tolls(car, tokens_by_day):
    gate = ScriptedGate(car)
    for day, tokens in tokens_by_day.items():
        car.clock.offset_us, gate.price = round(day * 86_400e6), tokens * TOKEN
        buy(car, gate)
        car.agent.budget.left()


@pytest.mark.parametrize(
    ("limit", "day", "left"),
    [("daily", 0.99, 6), ("daily", 1, 7), ("monthly", 29.99, 6), ("monthly", 30, 7)],
)
def test_purchase_counts_24_hours_for_the_daily_and_30_days_for_the_monthly_limit(
    car, limit, day, left
):
    car.start(purse=spending_limits(**{f"{limit}_spend_max": 10}))
    pay_tolls(car, {0: 1, day: 3})
    before = car.agent.budget.left()
    car.start()
    assert car.agent.budget.left() == before == left * TOKEN


@pytest.mark.parametrize(
    ("limits", "tolls", "need"),
    [
        ({}, {}, 10),
        ({"daily_spend_max": 7}, {}, 7),
        ({}, {0.1: 5, 0.2: 5, 0.3: 2, 7: 3}, 12),
        ({}, {0.1: 5, 0.2: 5, 0.3: 2, 8: 3}, 10),
    ],
)
def test_money_needed_per_day_is_the_greater_of_two_tolls_and_last_weeks_costliest_day(
    car, limits, tolls, need
):
    car.start(purse=spending_limits(**limits))
    pay_tolls(car, tolls)
    assert (car.agent.budget.daily_need(), car.agent.budget.has_limit) == (
        need * TOKEN,
        bool(limits),
    )


def test_money_on_hold_counts_against_the_spending_limit_until_its_purchase_ends(car, mill):
    car.start(purse=spending_limits(daily_spend_max=50))
    gate = ScriptedGate(car)
    gate.delivers = SILENT
    buy(car, gate)
    buy(car, ScriptedCarPark(car), time_s=1_000)
    assert car.agent.budget.charging_site() == ""
    buy(car, mill, energy_wh=10_000)
    car.wait(15)
    budget = car.agent.budget
    assert (budget.left(), budget.unused_holds()) == (43 * TOKEN, 940_000 + 3_980_000)

    car.start()  # Only the latest purchase goes on.
    assert (car.agent.budget.left(), car.agent.budget.charging_site()) == (45_940_000, "mill")


def test_debt_for_an_offline_toll_survives_a_restart_and_is_tracked_per_gate(car):
    gates = ScriptedGate(car), ScriptedGate(car, "ring")
    car.start()
    buy(car, gates[0]).change(paid=0, on_trust=True)
    car.start()
    assert [car.agent.budget.owed_to(each.advert.public_key) for each in gates] == [2 * TOKEN, 0]


@pytest.mark.parametrize(("since_s", "share"), [(0, 1), (59, 1), (60, 0.75), (120, 0), (180, 0)])
@pytest.mark.parametrize(("phase", "cost"), [(Phase.OPEN, 160_000), (Phase.ENDED, 100_000)])
def test_charge_across_a_day_boundary_is_split_by_energy(since_s, share, phase, cost):
    readings = reading(0, 0), reading(100, 60), reading(400, 120), reading(400, 180)
    charge = bought(400, 100_000, bill=bill(*readings), latest=readings[-1])
    charge.phase = phase
    assert cost_since(charge, reading(0, since_s).at_us, began_us=readings[0].at_us) == share * cost


def test_a_fee_without_energy_counts_for_the_day_of_its_start():
    assert [cost_since(bought(0, 7), each, began_us=5) for each in (5, 6)] == [7, 0]


@pytest.mark.parametrize(("read_us", "at_us"), [(None, 20), (5, 10), (15, 15), (25, 20)])
def test_charge_ends_at_the_time_of_its_last_meter_reading_but_within_its_session(read_us, at_us):
    snapshot = bought(1, 1, latest=read_us and Reading(at_us=read_us)).encode()
    assert ended_us(SimpleNamespace(snapshot=snapshot, opened_at_us=10, changed_at_us=20)) == at_us
