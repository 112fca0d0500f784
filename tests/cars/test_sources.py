"""Ordinary visits with the habits of real sources, and the rare days with a cable in doubt."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from ledger_core import TOKEN
from tests.cars.road import AT_M, KWH_PRICE, TOLL, trip
from tests.cars.sources import TESLA, TRACKER, assistant, charged, open_site, parked, reported
from tests.ordinary.days.drivers import Car, pay_as_guest
from tests.ordinary.days.plan import CarPlan
from tests.visits.virtual_time import MINUTE, now, wait

# Cables.


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("own_is_newest", [True, False])
async def test_order_delivered_between_two_polls_is_bought_again_only_if_another_car_got_it(
    road, own_is_newest
):
    await open_site(road)
    anna = await parked(road, battery_wh=20_000, first_percent=90, **assistant(30))
    await wait(30 * MINUTE)
    anna.plan = replace(anna.plan, first_percent=75)  # A new value, so that the order is small.
    cables = [anna.plug, lambda: road.station.plug_in(1, 11_000)]
    for plug in reversed(cables) if own_is_newest else cables:
        await wait(MINUTE)
        plug()
    await charged(anna, within_min=120)
    await wait(75 * MINUTE)

    stranger_wh = road.outlet(1).energy_wh
    assert stranger_wh == pytest.approx(0 if own_is_newest else 1_200, abs=100)
    assert reported(anna, "has charged another car") == (0 if own_is_newest else 1)
    assert reported(anna, "Nothing bought") == 0


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("settings", [{}, {"outlets": {"mill": "2"}}])
@pytest.mark.parametrize("after_s", [[100], [400, 414, 414]], ids=["before", "during"])
async def test_briefly_unplugged_car_still_completes_its_charge(road, settings, after_s):
    await open_site(road)
    anna = await parked(road, settings, battery_wh=15_000, **TESLA)
    await wait(40)
    anna.plug()
    for each_s in after_s:
        await wait(each_s)
        anna.unplug()
        await wait(6)  # The source misses it.
        anna.plug()
    await charged(anna)


@pytest.mark.heavy
@trip
async def test_charge_continues_while_a_cold_battery_preheats_without_reporting_charging(road):
    def percent(car):
        return 74 + max(0, car.got_wh - 1_500) / 600

    await open_site(road)
    road.stack.enter_context(patch.object(Car, "percent", property(percent)))
    anna = await parked(road, {"outlets": {"mill": "2"}}, battery_wh=60_000, **TRACKER)
    battery = anna.source.battery
    anna.source.battery = lambda: battery() | ({} if anna.percent > 74 else {"charging": False})
    anna.plug()
    await charged(anna)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(
    ("habits", "after_min"),
    [
        (TESLA, 5),
        ({"source": "teslamate, polling", "parked_s": 15, "timer_s": 20 * MINUTE}, 0),
        (assistant(15) | {"battery_wh": 12_000}, 4),
        (assistant(30) | {"battery_wh": 20_000}, 4),
        ({"source": "evcc", "moving_s": 0, "parked_s": 30, "named_s": 10 * MINUTE}, 1),
        ({"stored": 0.88, "first_percent": 30}, 0),
    ],
)
async def test_car_reaches_its_target_charge_with_only_one_start_fee(road, habits, after_min):
    await open_site(road, start_fee=0.5)
    anna = await parked(road, **habits)
    await wait(after_min * MINUTE)
    anna.plug()
    await charged(anna, within_min=90)
    await wait(MINUTE)
    assert anna.spent == pytest.approx(0.5 + anna.got_wh / 1_000 * KWH_PRICE, abs=0.02)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("event", ["restart", "down on arrival", "the last speed stays"])
async def test_teslas_last_known_position_is_enough_to_find_the_charging_site(road, event):
    await open_site(road)
    anna = await Car.on(road, CarPlan(**TESLA))
    if event == "down on arrival":
        road.beside(anna.restart(after_s=3 * MINUTE))
    await anna.drive_to(AT_M["mill"])
    anna.is_parked = True
    if event == "restart":
        await anna.restart()
    await wait(42 * MINUTE if event == "the last speed stays" else MINUTE)
    anna.plug()
    await charged(anna)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("how", ["late report", "prompt report", "own outlet", "call"])
async def test_car_waits_150_s_before_paying_only_if_a_late_report_leaves_its_outlet_in_doubt(
    road, how
):
    await open_site(road)
    anna = await road.car(outlets={"mill": 2} if how == "own outlet" else {})
    anna.at_m = AT_M["mill"]
    await wait(2)
    anna.report_nothing()
    await wait(MINUTE)
    anna.plug(2)
    if how == "own outlet":
        road.station.plug_in(1, 11_000)
    await wait(1 if how == "prompt report" else 25)
    anna.silent.clear()
    if how == "call":
        road.beside(anna.agent.charge("mill"))

    reported_s = now()
    await anna.until(anna.is_charging, 170)
    waits = how == "late report"
    assert now() - reported_s == pytest.approx(150 * waits, abs=15)
    assert (reported(anna, "Waiting up to 150 s"), road.outlet(1).energy_wh) == (waits, 0)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("moves_s", [0, 15])
async def test_car_moved_from_a_faulty_outlet_between_two_reports_still_charges(road, moves_s):
    await open_site(road)
    anna = await parked(road, timer_s=30, **TRACKER)
    await wait(55)
    anna.plug(1)
    await wait(moves_s)
    road.station.break_down(1)
    anna.unplug()
    await wait(3)
    anna.plug(2)
    await anna.until(anna.is_charging, 300)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("has_own_limit", [True, False])
async def test_two_agents_that_pick_each_others_outlets_both_get_their_charge(road, has_own_limit):
    await open_site(road)
    habits = {"has_own_limit": has_own_limit, "battery_wh": 12_000}
    anna = await parked(road, outlet=2, first_percent=70, **habits)
    ben = await parked(road, name="ben", outlet=1, first_percent=20, **habits)
    await wait(10)
    for car in (anna, ben):
        car.plug()
        car.agent.report(plugged=True)
        await wait(0.01)
    await charged(anna, ben, within_min=65)
    assert (reported(anna, "outlet 1."), reported(ben, "outlet 2.")) == (1, 1), anna.lines

    for car in (anna, ben):
        car.unplug()
    await wait(2 * MINUTE)
    for car in (anna, ben):
        assert car.spent == pytest.approx(car.got_wh / 1_000 * KWH_PRICE, abs=2 * KWH_PRICE)


@pytest.mark.heavy
@trip
async def test_a_car_whose_employer_pays_buys_nothing_until_that_charge_ends(road):
    await open_site(road)
    anna = await parked(road, first_percent=20, **TRACKER)
    await wait(10)
    anna.plug()
    road.station.plug_in(1, 11_000)
    await wait(10)
    await pay_as_guest(road, 2, energy_wh=1_500)
    assert (anna.spent, reported(anna, "Somebody else pays")) == (0, 1)
    await wait(20 * MINUTE)
    assert anna.percent >= 80


@pytest.mark.heavy
@trip
async def test_car_whose_unplugging_is_reported_late_buys_nothing_at_a_neighbours_outlet(road):
    await open_site(road)
    anna = await parked(road, has_own_limit=True, **assistant(15))
    road.station.plug_in(1, 11_000)
    await wait(10)
    anna.plug()
    await charged(anna)
    await wait(7 * MINUTE)
    anna.unplug()
    await wait(20 * MINUTE)
    assert (road.outlet(1).energy_wh, reported(anna, "Nothing bought")) == (0, 0)


@pytest.mark.heavy
@trip
async def test_car_finds_its_own_outlet_by_trial_charges_although_a_neighbour_draws_no_power(road):
    await open_site(road)
    anna = await parked(road, outlet=3)
    road.station.plug_in(1, 11_000)
    road.station.plug_in(2, 11_000, needs_wh=0)
    anna.plug()
    await charged(anna)
    assert reported(anna, "Charging at") == 3


# The way home.


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(
    ("settings", "cause"),
    [
        ({"purse": {"daily_spend_max": "40"}}, "the spending limits"),
        ({"money": 40}, "the card has"),
    ],
)
async def test_fast_charge_ends_early_to_keep_money_for_two_tolls(road, settings, cause):
    await road.toll_gate()
    with patch("tests.cars.road.KWH_PRICE", 3.16):
        await road.site(power_w=150_000, outlets=1)
    anna = await parked(road, settings, outlet=1, battery_wh=19_000, first_percent=10)
    anna.plug(power_w=150_000)
    await wait(6 * MINUTE)
    anna.unplug()
    anna.at_m = 0
    await anna.through("bridge")
    assert (road.earned("mill"), road.earned("bridge")) == (pytest.approx(30, abs=0.5), TOLL)
    assert reported(anna, f"has ended early, because {cause}") == 1, anna.lines


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(("has_car_park", "money"), [(True, 4), (False, 4), (True, 10.09)])
async def test_car_with_low_balance_charges_and_keeps_at_most_half_for_the_way_home(
    road, has_car_park, money
):
    await open_site(road)
    if has_car_park:
        await road.car_park()
    anna = await Car.on(road, CarPlan(battery_wh=60_000), money=money)
    if has_car_park:
        await anna.through("entry")
    await anna.park_at(AT_M["mill"])
    spendable = road.earned("anna")
    anna.plug()
    await wait(3 * MINUTE)
    assert anna.is_charging(), anna.lines
    (line,) = [each for each in anna.lines if "This charge is limited to" in each]
    assert ("the card has only" in line, "for the way home" in line) == (True, has_car_park)

    while anna.is_charging():
        await wait(2 * MINUTE)
    await wait(2 * MINUTE)  # No second order takes half of the rest.
    assert road.earned("mill") == pytest.approx(spendable / (2 if has_car_park else 1), abs=0.2)
    anna.unplug()
    if has_car_park:
        await anna.depart()
        assert anna.waits_s["exit"] < 10


# Barriers.


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("is_dirty", [False, True])
async def test_entry_without_gps_opens_by_plate_or_the_owner_is_notified_why_not(road, is_dirty):
    await road.car_park()
    anna = await Car.on(road, CarPlan(is_dirty=is_dirty))
    anna.has_roof = True
    await anna.through("entry")
    assert (anna.waits_s["entry"] > 3, reported(anna, "not read the car's plate")) == (
        is_dirty,
    ) * 2


@trip
@pytest.mark.parametrize("is_released", [False, True])
@pytest.mark.parametrize("wrong", [{"speed_kmh": 9}, {"heading": 0}])
async def test_car_pays_on_a_plate_match_despite_wrong_speed_or_heading_if_the_gate_allows_it(
    road, wrong, is_released, monkeypatch
):
    await road.toll_gate()
    anna, lane = await road.car(), road.lanes["bridge"]
    for advert in anna.agent._runtime.discovery.last_heard() if is_released else ():
        monkeypatch.delitem(advert.details, "camera_decides")  # The process caches its adverts.
    vars(anna).update(wrong, at_m=AT_M["bridge"] - 2)
    for plate, openings in (("F-RE 1234", 0), (None, 0), (anna.plate, not is_released)):
        lane.show(plate)
        await wait(1.5)
        assert lane.openings == openings


@trip
@pytest.mark.parametrize("moving_s", [15, 60])
async def test_car_with_infrequent_positions_does_not_pay_the_toll_of_the_car_behind_it(
    road, moving_s
):
    await road.toll_gate(has_camera=False)
    anna = await Car.on(road, CarPlan(moving_s=moving_s, **TESLA))
    await anna.through("bridge")
    road.lanes["bridge"].show("F-RE 1234")
    await anna.drive_to(2_000)
    assert anna.spent == TOLL


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(("barrier", "money"), [("bridge", 1), ("exit", 0.1)])
async def test_low_balance_is_reported_once_and_a_top_up_opens_the_barrier(road, barrier, money):
    await (road.toll_gate() if barrier == "bridge" else road.car_park())
    anna, lane = await Car.on(road, CarPlan(**TESLA), money=money), road.lanes[barrier]
    if barrier == "exit":
        await anna.through("entry")
        await anna.park_at(AT_M["mill"])
        await wait(6 * MINUTE)
        assert reported(anna, "The exit of square may stay shut, because the card") == 1
    await anna.drive_to(AT_M[barrier] - 2)
    lane.show(anna.plate)
    await wait(6 * MINUTE)
    (refusal,) = [each for each in anna.lines if each.startswith("Nothing bought")]
    assert "ask its issuer to add" in refusal
    await road.town.grant(anna.name, 20 * TOKEN)
    await anna.until(lambda: lane.openings, 20)
