"""A toll at a gate is paid once for each crossing."""

import pytest

from ledger_core import RefusedError, UnavailableError
from tangleway.negotiation import CarDetails
from tests.unit.vehicle_agent.real.scripted_sellers import (
    SILENT,
    ScriptedGate,
    entry_of,
)


@pytest.fixture
def bridge(car):
    car.start(vehicle_class="van")
    return ScriptedGate(car)


def gate(car):
    return car.agent.places.gate(entry_of("bridge"))


def pay(car):
    return car.do(gate(car).pay(CarDetails()))


@pytest.mark.parametrize("restarts", [True, False])
@pytest.mark.parametrize(("after_s", "is_closed", "tolls"), [(300, 0, 1), (301, 0, 2), (1, 1, 2)])
def test_toll_is_not_paid_again_within_five_minutes_unless_the_car_has_passed_the_gate(
    car, bridge, restarts, after_s, is_closed, tolls
):
    assert (gate(car).has_just_paid, pay(car)) == (False, True)
    if is_closed:
        car.do(gate(car).close_visit())
    car.wait(after_s)
    assert gate(car).has_just_paid is (after_s <= 300)
    if restarts:
        car.start()
    assert (pay(car), gate(car).has_just_paid) == (True, True)
    assert [each.needs.vehicle_class for each in bridge.sales] == ["van"] * tolls
    assert len(bridge.requests) == (2 if restarts else tolls), "a restart asks for a free opening"
    assert car.lines == ["Paid 2.00 tokens for the toll at bridge."] * tolls


@pytest.mark.parametrize(
    ("after_s", "knows_car", "requests", "tolls"), [(19, 0, 1, 1), (20, 0, 2, 2), (20, 1, 2, 1)]
)
def test_car_asks_the_gate_to_reopen_after_20_s_and_pays_again_only_if_not_recognised(
    car, bridge, after_s, knows_car, requests, tolls
):
    bridge.knows_car = knows_car
    pay(car)
    car.wait(after_s)
    costs = [car.do(gate(car).open_again(CarDetails(), may_pay=True)) for _ in range(2)]
    assert (costs, len(bridge.requests), len(bridge.sales)) == (
        [tolls == 2, False],
        requests,
        tolls,
    )


def test_toll_is_paid_again_if_the_gate_did_not_collect_the_first_payment(car, bridge):
    bridge.delivers = False
    with pytest.raises(RefusedError, match="stopped"):
        pay(car)
    bridge.delivers = True
    assert (pay(car), len(bridge.sales), len(car.lines)) == (True, 2, 1)


def test_no_second_toll_is_paid_while_the_first_is_undecided_on_the_ledger(car, bridge):
    bridge.delivers = SILENT
    car.beside(gate(car).pay(CarDetails())).cancel()
    bridge.refusal = SILENT
    with pytest.raises(UnavailableError, match="has not confirmed the last toll"):
        pay(car)
    car.loop.call_later(5, lambda: bridge.running.end(paid=bridge.price))
    assert (pay(car), len(bridge.sales)) == (True, 1)


@pytest.mark.parametrize(("delivers", "reported"), [(True, "Paid"), (SILENT, "call the staff")])
def test_owner_is_advised_to_call_staff_if_a_gate_stays_shut_while_the_node_is_offline(
    car, delivers, reported
):
    ScriptedGate(car, offline=True).delivers, car.has_ledger = delivers, False
    car.start()
    car.beside(gate(car).pay(CarDetails()))
    assert car.has_reported(reported)
