"""When a car ends a charge or changes its cable, and what its owner reads meanwhile."""

import json

import pytest

from ledger_core import TOKEN
from tangleway.buying import Ending
from tangleway.negotiation import Cause
from tests.support.old_journals import convert
from tests.unit.vehicle_agent.real.bench import spending_limits
from vehicle_agent.real.charge_visit import NOTE


def look(car, seconds):
    """Wait, while the car's source looks at it."""
    for _ in range(seconds // 50):
        car.wait(50)
        car.signals.report_look()


@pytest.fixture
def no_trust(monkeypatch):
    """Give unconfirmed cables no allowance, so that only a confirmation keeps a charge running."""
    monkeypatch.setattr("vehicle_agent.real.charge_visit.PREHEAT_WH", 0)


@pytest.fixture
def sale(car, mill):
    """Return a charge at the car's own cable, before its first energy."""
    car.park(purse=spending_limits(daily_spend_max=50))
    car.plug(mill, "1")
    car.wait(5)
    return mill.running


@pytest.mark.parametrize(("strangers", "sold"), [("1", ["1", "4"]), ("123", ["1", "2"])])
def test_car_looking_for_its_own_cable_buys_at_two_outlets_at_most_even_across_a_restart(
    car, mill, strangers, sold
):
    car.park()
    mill.plug(*strangers)
    car.plug(mill, "4")
    look(car, 500)
    assert car.told("has tried other cars' cables") == ("4" not in sold)
    car.start()
    car.report(0)
    car.say(plugged=1, charging=0)
    look(car, 200)
    assert (mill.sold, bool(mill.running)) == (sold, "4" in sold)
    assert mill.sales[0].memory.latest.time_s <= 120


@pytest.mark.parametrize(("is_silent", "sold"), [(True, ["1", "1"]), (False, ["1"])])
def test_outlet_abandoned_for_lack_of_car_data_is_tried_again_when_the_data_returns(
    car, mill, sale, is_silent, sold
):
    mill.own = None
    car.wait(1_800) if is_silent else look(car, 1_800)
    assert (mill.sold, mill.running) == (["1"], None)
    car.say(charge=50)
    car.wait(3)
    assert mill.sold == sold


def test_car_keeps_alternating_between_candidate_outlets_while_none_draws_power(car, mill):
    car.park()
    mill.plug("1")
    car.plug(mill, "2")
    mill.resting = {"1", "2"}
    car.wait(440)
    assert mill.sold == ["1"]
    car.wait(450)
    assert (mill.sold, car.told("tries another one"), car.trouble) == (["1", "2", "1"], 1, None)


@pytest.mark.parametrize(("outlets", "asked_s"), [({}, [3, 303, 363, 483]), ({"mill": 1}, [3])])
def test_sleeping_car_keeps_its_purchase_if_no_other_outlet_could_be_its_own(
    car, mill, outlets, asked_s
):
    car.park(outlets=outlets)
    car.plug(mill, "1")
    mill.resting = {"1"}
    car.wait(290)
    assert not car.told("asleep")
    car.wait(300)
    assert (mill.asked_s, car.told("asleep"), bool(mill.running)) == (asked_s, 1, True)


@pytest.mark.parametrize(("other", "sold"), [("2", ["1", "2"]), ("", ["1"])])
def test_car_switches_outlets_if_it_stops_charging_but_the_paid_outlet_keeps_delivering(
    car, mill, sale, other, sold
):
    mill.plug(*other, ago_s=5)
    car.wait(100)
    mill.own = other
    car.say(charging=0)
    look(car, 200)
    assert (mill.sold, bool(mill.running)) == (sold, True)


@pytest.mark.parametrize(
    ("has_energy", "plugged", "speed_kmh", "goes_on"),
    [(True, 0, 20, False), (True, 1, 20, True), (True, 0, 0, True), (False, 0, 20, True)],
)
def test_charge_ends_if_the_car_moves_unplugged_after_energy_has_flowed(
    car, sale, has_energy, plugged, speed_kmh, goes_on
):
    car.wait(20 * has_energy)
    car.say(plugged=plugged)
    car.report(5, speed_kmh=speed_kmh)
    car.wait(40)
    assert sale.is_running is goes_on


def test_charge_ends_at_the_target_state_of_charge_and_shows_its_bill(car, mill, sale):
    for percent in (79, 80, 80):
        car.say(charge=percent)
        car.wait(15)
    assert (len(mill.sales), car.lines[1:]) == (
        1,
        ["Paid 0.04 tokens for 0.10 kWh from outlet 1 at mill."],
    )
    ((_, logged),) = car.log
    assert (logged["energy_wh"], logged["tokens"], logged["left_today"]) == (100, "0.04", "49.96")


@pytest.mark.parametrize(
    ("state", "reported", "trouble"),
    [
        ({"waits_until_us": 1}, ["a lower price"], None),
        ({"obstacle_cause": Cause.LOW_POWER}, ["too little power"], None),
        ({"obstacle": "it rests", "obstacle_cause": Cause.CAR_RESTS}, [], None),
        ({"obstacle": "a fuse has blown"}, ["waits: a fuse has blown"], "not_charging"),
    ],
)
def test_each_reason_for_waiting_is_shown_to_the_owner_once(
    car, mill, sale, state, reported, trouble
):
    mill.resting = {"1"}
    sale.change(**state)
    began_us = car.clock.now_us()
    car.wait(40)
    assert car.has_reported(*reported, after=1)
    assert (car.trouble, len(car.log)) == (trouble, "obstacle" in state)
    assert not trouble or car.agent.lines.trouble.since_us == began_us
    sale.change(obstacle="")
    car.wait(1)
    assert car.trouble is None


@pytest.mark.parametrize(
    ("after_s", "ending", "paid", "lines"),
    [
        (0, Ending.FAULT, 0, ["Nothing bought at mill: why."]),
        (0, Ending.USED_UP, 0, []),
        (0, Ending.FAULT, 1, ["Paid 1.00 tokens for 0.00 kWh from outlet 1 at mill: why."]),
        (15, Ending.CAR_GONE, 0, ["Paid 0.00 tokens for 0.05 kWh from outlet 1 at mill."]),
    ],
)
def test_end_of_a_charge_is_shown_with_its_reason_unless_it_is_a_normal_one(
    car, sale, after_s, ending, paid, lines
):
    car.wait(after_s)
    sale.end(ending, "why", paid=paid * TOKEN)
    car.wait(1)
    assert car.lines[1:] == lines


@pytest.mark.parametrize(
    ("changes", "goes_on"),
    [
        ({"plate": ""}, True),
        ({"kwh_price_max": TOKEN}, False),
        ({"purse": spending_limits()}, False),
    ],
)
def test_charge_continues_after_a_restart_only_if_the_limits_are_unchanged(
    car, sale, changes, goes_on
):
    car.wait(20)
    car.start(**changes)
    assert sale.is_running is goes_on
    car.say(charge=80)
    car.wait(20)
    assert not sale.is_running


@pytest.mark.parametrize("is_confirmed", [True, False])
@pytest.mark.usefixtures("no_trust")
def test_after_a_restart_unreported_energy_is_tolerated_only_on_a_cable_confirmed_as_ours(
    car, mill, sale, is_confirmed
):
    car.wait(20 * is_confirmed)
    mill.own = None
    car.start()
    car.say(plugged=1, charging=0)
    car.wait(150)
    assert sale.is_running is is_confirmed


@pytest.mark.parametrize("is_proved", [True, False])
def test_charge_saved_by_an_older_version_rechecks_whose_cable_it_is_unless_it_was_proven(
    car, mill, sale, is_proved
):
    saved = json.loads(car.do(car.runtime.journal.notes(NOTE))[NOTE])
    earlier = {"visit": saved["visit"], "limits": saved["limits"], "is_proved": is_proved}
    car.do(car.runtime.journal.note(NOTE, json.dumps(earlier).encode()))
    car.do(convert(car.runtime.journal))
    mill.own = None
    car.start()
    car.say(plugged=0, charging=0)
    car.wait(150)
    assert sale.is_running is is_proved


@pytest.mark.parametrize("is_same_car", [True, False])
@pytest.mark.usefixtures("no_trust")
def test_resumed_charge_skips_checking_whose_cable_it_is_only_if_the_same_car_is_attached(
    car, mill, sale, is_same_car
):
    car.wait(15)
    sale.end(Ending.INTERRUPTED)
    mill.own, mill.served_in = None, sale.memory.dialogue if is_same_car else b"another"
    car.wait(150)
    assert (len(mill.sales), bool(mill.running)) == (2, is_same_car)


@pytest.mark.parametrize(("flows_s", "sold"), [(0, "123"), (15, "12")])
def test_car_gives_up_an_idle_second_outlet_for_a_third_only_if_it_delivered_nothing(
    car, mill, flows_s, sold
):
    car.park()
    mill.plug(*"123")
    car.plug(mill, "4")
    look(car, 250)
    car.wait(25 + flows_s)
    mill.resting = {"2"}
    car.wait(360)
    assert (mill.sold, bool(mill.running)) == ([*sold], True)


def test_restarted_car_still_gives_up_a_guessed_outlet_that_draws_no_power(car, mill, sale):
    mill.plug("2", ago_s=5)
    mill.resting = {"1"}
    car.start()
    car.say(charging=0)
    car.wait(310)
    assert not sale.is_running
