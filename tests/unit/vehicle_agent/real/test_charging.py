"""When a car orders energy by itself, for a charge request or for a program, and how much."""

import pytest

from ledger_core import TOKEN, RefusedError
from tangleway.buying import Ending, PurchaseOrder
from tangleway.negotiation import Cause
from tests.unit.vehicle_agent.real.scripted_sellers import (
    SILENT,
    ScriptedSite,
    entry_of,
)
from vehicle_agent.drivers import CarDataOptions
from vehicle_agent.real.charge_request import HomeChargeRequest

HOUR = 3_600
CHARGE_REQUEST = HomeChargeRequest(
    seller=entry_of("mill"),
    outlet="1",
    at_most=60 * TOKEN,
    data=CarDataOptions(plugged="p", charging="c"),
)


def charge(car, mill, seconds=35, **settings):
    car.park(**settings)
    car.plug(mill, "1")
    car.wait(seconds)


def order(car, energy_wh=200, seller="mill", **more):
    wanted = PurchaseOrder(seller=entry_of(seller), energy_wh=energy_wh, **more)
    return car.agent.charging.order(wanted)


def ordered_wh(site):
    return [each.needs.energy_wh for each in site.sales]


# By itself.


@pytest.mark.parametrize(
    ("charge_request", "percent", "age_s", "energy_wh"),
    [
        (None, 60, 1_000, [12_000]),
        (None, 80, 0, []),
        (None, None, 0, [50_000]),
        (CHARGE_REQUEST, 60, 0, [12_000]),
        (CHARGE_REQUEST, 60, 1_000, [100_000]),
    ],
)
def test_car_orders_20_percent_more_energy_than_it_needs(
    car, mill, charge_request, percent, age_s, energy_wh
):
    car.park(wish=charge_request)
    if percent:
        car.say(charge=percent)
    car.wait(age_s)
    car.plug(mill, "1")
    car.wait(20)
    assert (ordered_wh(mill), car.told("has enough energy")) == (energy_wh, not energy_wh)
    assert all(each.options["may_rest"] and each.options["is_rest"] for each in mill.sales)


@pytest.mark.parametrize("charge_request", [None, CHARGE_REQUEST])
@pytest.mark.parametrize(("ending", "sales"), [(Ending.INTERRUPTED, 2), (Ending.AT_DEVICE, 1)])
def test_charge_resumes_if_interrupted_but_not_if_it_was_stopped_at_the_charger(
    car, mill, charge_request, ending, sales
):
    car.park(wish=charge_request)
    car.say(charge=60)
    car.plug(mill, "1")
    car.wait(35)
    mill.running.end(ending)
    car.wait(35)
    assert (ordered_wh(mill), car.trouble) == ([12_000, 11_900][:sales], None)

    car.unplug(mill)
    car.plug(mill, "1")
    car.wait(5)
    assert ordered_wh(mill)[sales:] == [12_000]
    assert (car.told("Charging at"), car.told(", in all")) == (2, sales - 1)


def test_energy_of_a_charge_that_ended_while_the_agent_was_off_reduces_the_next_purchase(car, mill):
    charge(car, mill)
    car.stop()
    mill.running.end(Ending.INTERRUPTED)
    car.start(after_s=60)
    car.say(plugged=1, charging=0)
    car.wait(5)
    assert ordered_wh(mill) == [50_000, 49_900]


@pytest.mark.parametrize(
    ("charge_request", "asked_s"),
    [
        (None, [3, 15, 37, 79, 153, 315, 637, 1_239, 1_841]),
        (CHARGE_REQUEST, [1, 11, 31, 71, 151, 311, 631, 1_231, 1_831]),
    ],
)
def test_retry_delay_doubles_up_to_ten_minutes_and_resets_after_a_charge(
    car, mill, charge_request, asked_s
):
    mill.refusal = SILENT
    charge(car, mill, 1_300, wish=charge_request)
    assert (len(car.lines), len(car.log), car.trouble) == (1, 1, "offline")
    mill.refusal = None
    car.wait(541)
    assert (mill.asked_s, car.trouble) == (asked_s, None)

    car.wait(600 if charge_request else 30)
    mill.running.end(Ending.INTERRUPTED)
    car.wait(13)
    assert mill.running


@pytest.mark.parametrize("charge_request", [None, CHARGE_REQUEST])
def test_moving_resets_the_retry_delay_unless_the_car_has_a_fixed_outlet(car, mill, charge_request):
    mill.refusal = SILENT
    charge(car, mill, 400, wish=charge_request)
    mill.requests.clear()
    car.report(30)
    car.wait(20)
    assert mill.asked_s == ([] if charge_request else [403, 415])


def test_car_unplugged_right_after_plugging_in_contacts_no_site(car, mill):
    charge(car, mill, 1)
    car.unplug(mill)
    assert not mill.requests


def test_owner_is_notified_when_a_charge_ends_because_the_card_is_empty(car, mill):
    charge(car, mill)
    car.balance = 0
    mill.running.end(Ending.USED_UP)
    car.wait(20)
    assert (car.told("has ended early, because the card is empty"), car.trouble) == (1, "card")


@pytest.mark.parametrize(("free_s", "restarts"), [(280, False), (350, False), (350, True)])
def test_car_charging_at_someone_elses_expense_buys_energy_only_after_that_charge_stops(
    car, mill, free_s, restarts
):
    mill.refusal, is_long = Cause.IN_USE, free_s > 300
    charge(car, mill, 5)
    car.say(charging=1)
    mill.refusal = None
    car.wait(free_s)
    assert (mill.sales, car.told("Somebody else pays"), not car.trouble) == ([], is_long, is_long)
    if restarts:
        car.start()
        car.report(0)
    car.say(plugged=1, charging=0)
    car.wait(160)
    assert mill.running


@pytest.mark.parametrize(("looks_rarely", "after_s"), [(False, 10), (True, 90)])
def test_car_tries_another_outlet_if_it_stays_plugged_in_after_the_paid_one_is_unplugged(
    car, mill, looks_rarely, after_s
):
    charge(car, mill, 200)
    car.signals.looks_rarely, car.signals.look_interval_s = looks_rarely, HOUR
    mill.plug("2", ago_s=200)
    mill.unplug("1")
    for seconds, sold in ((12 + after_s - 5, ["1"]), (2, ["1", "2"])):
        car.wait(seconds)
        car.say(plugged=1)
        car.wait(3)
        assert mill.sold == sold


@pytest.mark.parametrize(("seconds", "sold"), [(5, "123"), (20, "12")])
def test_wrongly_guessed_outlet_that_is_unplugged_counts_as_a_try_only_if_it_cost_money(
    car, mill, seconds, sold
):
    car.park()
    mill.plug("1", "2", "3")
    car.say(plugged=1)
    car.wait(152)
    for outlet in "12":
        car.wait(mill.running.at_s + seconds - car.now_s)
        mill.unplug(outlet)
        car.wait(25)
        car.say(plugged=1)
        car.wait(3)
    assert mill.sold == [*sold]


@pytest.mark.parametrize(
    ("refusal", "seconds", "at_m", "searches"),
    [
        (Cause.IN_USE, 35, 0, True),
        (Cause.OUT_OF_ORDER, 5, 0, True),
        (Cause.OUT_OF_ORDER, 35, 0, False),
        (SILENT, 5, 0, False),
        (SILENT, 35, 300, True),
    ],
)
def test_car_asks_other_sites_only_if_its_outlet_is_taken_far_away_or_has_never_delivered(
    car, mill, refusal, seconds, at_m, searches
):
    dock = ScriptedSite(car, "dock", at_m=150)
    charge(car, mill, seconds)
    mill.running.end(Ending.FAULT)
    mill.refusal = refusal
    car.stand(at_m, 120)
    assert bool(dock.requests) is searches


def test_stale_charging_report_after_a_purchase_gives_no_notice_that_someone_else_pays(car, mill):
    charge(car, mill)
    mill.unplug("1")
    car.say(charging=1)
    car.wait(400)
    car.say(charging=0, charge=90)
    car.wait(5)
    assert car.has_reported("Charging", "Paid")


@pytest.mark.parametrize(("before_s", "sales"), [(15, 1), (0, 2)])
def test_cars_brief_unplugged_report_starts_no_new_purchase_if_energy_kept_flowing(
    car, mill, before_s, sales
):
    charge(car, mill, 17)
    car.say(plugged=0)
    car.say(plugged=1)
    car.wait(before_s)
    mill.running.end(Ending.AT_DEVICE)
    mill.plug("2", ago_s=before_s)
    car.wait(160)
    assert len(mill.sales) == sales


def test_restarted_car_without_a_position_resumes_its_charge_once_the_site_is_back_online(
    car, mill
):
    charge(car, mill)
    mill.running.end(Ending.INTERRUPTED)
    mill.refusal = SILENT
    car.start()
    car.say(plugged=1)
    car.wait(5)
    mill.refusal = None
    car.wait(15)
    assert mill.sold == ["1", "1"]


def test_unexpected_error_while_buying_is_logged_and_the_agent_keeps_running(car, mill):
    car.adverts["twin"] = mill.advert
    charge(car, mill, 5)
    assert [event for event, _ in car.log] == ["nothing can be bought"]


# For a charge request.


@pytest.mark.parametrize(
    ("outlet", "charging", "reported"), [("2", 0, "sees no cable"), ("1", 1, "nothing flows here")]
)
def test_home_charging_buys_nothing_if_the_car_is_plugged_in_elsewhere(
    car, mill, outlet, charging, reported
):
    car.park(wish=CHARGE_REQUEST)
    car.say(charging=charging)
    car.plug(mill, outlet)
    car.wait(5)
    assert (mill.sales, car.told(reported)) == ([], 1)


def test_home_charging_pays_for_other_peoples_cars_at_most_twice_in_six_hours(car, mill):
    car.park(wish=CHARGE_REQUEST)
    car.say(plugged=1)
    for seconds, sales in ((HOUR, 1), (HOUR, 2), (4 * HOUR, 2), (2 * HOUR, 3)):
        mill.plug("1")
        car.wait(seconds)
        assert (len(mill.sales), mill.running) == (sales, None)


def test_home_charging_stopped_for_lack_of_car_data_resumes_when_the_data_returns(car, mill):
    charge(car, mill, 5, wish=CHARGE_REQUEST)
    mill.own = None
    car.wait(1_560)
    assert (mill.sold, mill.running) == (["1"], None)
    car.say(charge=50)
    car.wait(60)
    assert mill.running


@pytest.mark.parametrize(("later_s", "sales"), [(2, 1), (3, 2)])
def test_home_charging_starts_again_on_a_new_plug_in_that_only_the_charger_noticed(
    car, mill, later_s, sales
):
    charge(car, mill, 30, wish=CHARGE_REQUEST)
    mill.running.end(Ending.FULL)
    car.wait(later_s)
    mill.plug("1")
    car.wait(20)
    assert len(mill.sales) == sales


@pytest.mark.parametrize(("back_s", "sales"), [(12, 1), (13, 2)])
def test_home_charging_is_not_blocked_by_a_clock_set_back_before_the_last_charges_end(
    car, mill, back_s, sales
):
    charge(car, mill, 30, wish=CHARGE_REQUEST)
    mill.running.end(Ending.AT_DEVICE)
    car.clock.offset_us = -back_s * 10**6
    car.wait(10)
    assert len(mill.sales) == sales


def test_charging_the_owners_car_resets_the_count_of_home_charges_paid_for_other_cars(car, mill):
    car.park(wish=CHARGE_REQUEST)
    car.say(plugged=1)
    for mill.own in (None, "1", None, "1"):
        mill.plug("1")
        while not mill.running and car.now_s < HOUR:
            car.wait(10)
        car.wait(150)
        mill.unplug("1")
        car.wait(5)
    assert (len(mill.sales), car.agent.budget.has_limit) == (4, True)


@pytest.mark.parametrize(("is_same_car", "sales"), [(True, 2), (False, 1)])
def test_interrupted_home_charge_resumes_only_if_the_site_still_sees_the_same_car(
    car, mill, is_same_car, sales
):
    charge(car, mill, wish=CHARGE_REQUEST)
    mill.served_in = mill.running.memory.dialogue if is_same_car else b"another"
    mill.running.end(Ending.INTERRUPTED)
    car.say(charging=1)
    car.wait(15)
    assert len(mill.sales) == sales


# For a program.


def test_explicit_order_replaces_the_automatic_charge_and_its_target(car, mill):
    charge(car, mill)
    mill.plug("2")
    car.say(charge=90)
    assert car.do(order(car)).energy_wh == 200
    car.say(charge=50)
    car.wait(60)
    assert mill.sold == ["1", "1"]

    car.unplug(mill)
    car.plug(mill, "3")
    car.wait(10)
    assert mill.sold == ["1", "1", "3"]


@pytest.mark.parametrize(("wanted", "sold"), [({"place": "2"}, "2"), ({"seller": "dock"}, "3")])
def test_explicit_charge_order_can_move_to_another_outlet_or_site_during_a_running_charge(
    car, mill, wanted, sold
):
    ScriptedSite(car, "dock", at_m=900).plug("3")
    charge(car, mill)
    assert car.do(order(car, **wanted)).latest.terms.place == sold


@pytest.mark.parametrize(("place", "sold"), [("", ["1", "2"]), ("1", ["1"])])
def test_charge_order_checks_that_the_cable_is_in_its_car_only_if_it_names_no_outlet(
    car, mill, place, sold
):
    car.park(sellers=())
    mill.plug("1")
    car.plug(mill, "2")
    assert (car.do(order(car, 600, place=place)).energy_wh, mill.sold) == (600, sold)
    assert mill.sold_s[0] <= 3


def test_interrupted_order_buys_the_remaining_energy(car, mill):
    car.start()
    mill.plug("1")
    call = car.beside(order(car))
    for _ in range(2):
        car.wait(20)
        mill.running.end(Ending.INTERRUPTED)
    assert (car.do(call).energy_wh, ordered_wh(mill)) == (200, [200, 150, 100])


@pytest.mark.parametrize(
    ("after_s", "change", "sales"),
    [
        (11 * HOUR, None, 1),
        (12 * HOUR, None, 2),
        (5, "result", 2),
        (5, "energy", 2),
        (599, "cable", 1),
        (600, "cable", 2),
    ],
)
def test_an_order_whose_result_was_lost_is_not_bought_twice(car, mill, after_s, change, sales):
    car.start()
    mill.plug("1")
    car.do(order(car, place="1"))
    if change == "result":
        car.do(car.agent.charging.close_order())
    car.start(after_s=after_s)
    if change == "cable":
        mill.plug("1")
    car.do(order(car, 100 if change == "energy" else 200, place="1"))
    assert len(mill.sales) == sales


@pytest.mark.parametrize(("is_cancelled", "sales"), [(False, 1), (True, 2)])
@pytest.mark.parametrize("after_s", [5, 20])
def test_repeated_charge_order_joins_the_running_charge_unless_that_was_cancelled(
    car, mill, is_cancelled, sales, after_s
):
    car.start()
    call = car.beside(order(car, place="1"))
    car.wait(after_s)
    if is_cancelled:
        call.cancel()
        car.wait(1)
    assert bool(mill.running) is not is_cancelled
    assert (car.do(order(car, place="1")).energy_wh, len(mill.sales)) == (200, sales)


@pytest.mark.parametrize(("ago_s", "sold_s"), [(0, 2), (20, 4), (60, 30), (200, 32)])
def test_charge_order_waits_30_s_before_choosing_an_outlet_that_was_plugged_in_long_ago(
    car, mill, ago_s, sold_s
):
    car.start()
    mill.plug("1", ago_s=ago_s)
    car.do(order(car, 50))
    assert mill.sold_s == [sold_s]


@pytest.mark.parametrize(("refusal", "after_s"), [(None, 62), (Cause.OUT_OF_ORDER, 2)])
def test_charge_order_fails_if_the_only_cable_was_in_while_our_car_was_still_unplugged(
    car, mill, refusal, after_s
):
    car.park()
    mill.plug("1", ago_s=10)
    mill.refusal = refusal
    with pytest.raises(RefusedError):
        car.do(order(car))
    assert car.now_s == 1 + after_s


@pytest.mark.parametrize(
    ("energy_wh", "ready_by_us", "rest_s"), [(None, 0, 90), (200, 0, 300), (None, 1, 300)]
)
def test_charge_order_with_an_amount_or_departure_time_waits_longer_before_ending_as_full(
    car, mill, energy_wh, ready_by_us, rest_s
):
    car.start()
    call = car.beside(order(car, energy_wh, place="1", ready_by_us=ready_by_us))
    car.wait(15)
    mill.resting = {"1"}
    assert (car.do(call).ending, car.now_s) == (Ending.FULL, 15 + rest_s)


@pytest.mark.parametrize("has_driven_off", [True, False])
def test_charge_order_does_not_reuse_the_last_outlet_after_the_car_reported_unplugging(
    car, mill, has_driven_off
):
    charge(car, mill, 20 if has_driven_off else 10)
    car.say(plugged=0)
    car.drive(10) if has_driven_off else car.wait(1)
    mill.plug("2")
    assert car.do(order(car, 50)).latest.terms.place == "2"


def test_repeated_charge_order_is_refused_once_its_outlet_is_sold_to_another_car(car, mill):
    car.start()
    car.do(order(car, place="1"))
    car.start(after_s=600)
    mill.refusal = Cause.IN_USE
    with pytest.raises(RefusedError):
        car.do(order(car, place="1"))


def test_charge_order_picks_the_outlet_plugged_in_with_our_car_not_one_plugged_in_later(car, mill):
    charge(car, mill, 60, sellers=())
    mill.plug("2")
    assert car.do(order(car, 50)).latest.terms.place == "1"


def test_stranger_who_keeps_replugging_at_the_home_outlet_gets_under_6_kwh_in_total(car, mill):
    charge(car, mill, 5, wish=CHARGE_REQUEST)
    mill.own = None
    for _ in range(8):
        car.wait(400)
        if mill.running:
            mill.running.end(Ending.CAR_GONE)
        car.wait(5)
        mill.plug("1")
    assert 5_000 < sum(each.memory.latest.energy_wh for each in mill.sales) < 6_000
