"""A new price, limit or closure at each kind of seller, with results calculated by hand."""

import json

import pytest

import tangleway as tw
from scenarios.simulation import trouble
from scenarios.simulation.site_devices import SiteDevices

MILL = {"name": "mill", "price": "0.30", "outlets": [{"name": "1", "power_w_max": "11 kW"}]}
TWO_OUTLETS = [{"name": name, "power_w_max": "11 kW"} for name in "12"]
PARK = {"name": "park", "price": "1.00", "bays": 3}
WASH = {"name": "wash", "item": "wash", "price": "5.00"}

CHARGE = {"step": "charge", "energy_wh": "22 kWh"}
PARKING = {"step": "park", "duration_s": "2 h"}
BUY = {"step": "buy", "item": "wash"}

SELLERS = {
    "mill": ({"charger": [MILL | {"outlets": TWO_OUTLETS}]}, CHARGE),
    "park": ({"car_park": [PARK]}, PARKING),
    "wash": ({"shop": [WASH]}, BUY),
}


def car(name, starts, step, **keys):
    return {"name": name, "starts_s": starts, "charge_percent": 10, "itinerary": [step], **keys}


def play(scenario, *changes):
    """Return the run, and each car's only step. Each change is a time and the rest of its row."""
    rows = [{"at_s": at, **row} for at, row in changes]
    run = tw.simulate({"begins_at": "08:00", "change": rows} | scenario, progress=False)
    return run, {step["vehicle"]: step for step in run.steps}


def paid(steps):
    return {name: pytest.approx(step["paid"], abs=0.005) for name, step in steps.items()}


OUTAGES = {
    "no outage": [],
    "restart after the change": [("10:30", {"for_s": "5 min"})],
    "change during an outage": [("08:55", {"for_s": "10 min"})],
}


@pytest.mark.parametrize("outages", OUTAGES.values(), ids=OUTAGES)
@pytest.mark.parametrize(
    ("seller", "price", "before", "after"),
    [("mill", "0.60", 22 * 0.30, 22 * 0.60), ("park", "2.50", 2, 5), ("wash", "7", 5, 7)],
)
def test_agreed_sale_keeps_its_price_and_the_next_pays_the_new_one(
    seller, price, before, after, outages
):
    sellers, step = SELLERS[seller]
    cars = [car("early", "08:00", step), car("late", "11:00", step)]
    failures = [(at, {"fail": seller, **row}) for at, row in outages]

    _, steps = play(
        sellers | {"vehicle": cars}, *failures, ("09:00", {"set": seller, "price": price})
    )

    assert paid(steps) == {"early": before, "late": after}


def test_new_price_is_the_base_of_the_hours_that_a_charge_follows():
    hours = [{"from_hour": 12, "until_hour": 13, "percent": 200}]
    mill = MILL | {"pricing": {"hours": hours, "follows_clock": True}}
    cars = [car("early", "08:00", CHARGE | {"energy_wh": "1 kWh"}), car("late", "11:00", CHARGE)]

    _, steps = play({"charger": [mill], "vehicle": cars}, ("09:00", {"set": "mill", "price": 0.5}))

    assert steps["late"]["paid"] == pytest.approx(11 * 0.50 + 11 * 1.00, abs=0.05)


def test_adverts_name_the_new_prices_and_the_closure():
    sellers = {"charger": [MILL], "car_park": [PARK], "shop": [WASH]}
    with tw.start(sellers | {"vehicle": [car("late", "5 h", BUY)]}) as town:
        for name in SELLERS:
            town.set(name, price="8.88", closed=True)
        adverts = [
            json.loads(json.loads(payload)["advert"])["details"]
            for topic, payload in town._playing.world.broker.kept.items()
            if topic.endswith("advert")
        ]

    assert [each["closed"] for each in adverts] == [True] * len(SELLERS)
    assert all("8.88" in str(each["prices"]) for each in adverts)


@pytest.mark.parametrize("restarts", [False, True])
def test_limit_slows_a_running_charge_at_once_until_it_is_lifted(restarts):
    step = CHARGE | {"energy_wh": "33 kWh"}

    run, steps = play(
        {"charger": [MILL], "vehicle": [car("car", "08:00", step)]},
        ("09:00", {"set": "mill", "limit_w": "5.5 kW"}),
        *[("09:30", {"fail": "mill", "for_s": "1 s"})] * restarts,
        ("11:00", {"set": "mill", "limit_w": "11 kW"}),
    )

    # 11 kWh in the first hour, 11 kWh in the next two, and 11 kWh in the fourth.
    assert steps["car"]["charged_h"] == pytest.approx(12, abs=0.02)
    limited_kw = [row["kw"] for row in run.power if 9 <= row["hour"] < 11]
    assert limited_kw == pytest.approx([5.5] * 8, abs=0.1)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(("seller", "price"), [("mill", 6.6), ("park", 2), ("wash", 5)])
def test_closing_stops_only_new_sales_and_cars_learn_why(seller, price, restarts):
    sellers, step = SELLERS[seller]
    cars = [car("early", "08:00", step), car("shut", "10:45", step), car("late", "15:00", step)]

    _, steps = play(
        sellers | {"vehicle": cars},
        ("09:00", {"set": seller, "closed": True}),
        *[("10:30", {"fail": seller, "for_s": "5 min"})] * restarts,
        ("14:30", {"set": seller, "closed": False}),
    )

    assert paid(steps) == {"early": price, "shut": 0, "late": price}
    assert steps["early"]["reason"] == ""
    assert f"{seller}: 'this site is closed'" in steps["shut"]["reason"]


def test_car_that_waits_at_a_site_that_closes_goes_to_another_one():
    dear = MILL | {"name": "dear", "price": "0.50"}
    cars = [car("first", "08:00", CHARGE), car("waits", "08:30", CHARGE)]

    _, steps = play(
        {"charger": [MILL, dear], "vehicle": cars},
        ("08:00", {"set": "dear", "closed": True}),
        ("09:00", {"set": "dear", "closed": False}),
        ("09:00", {"set": "mill", "closed": True}),
    )

    assert steps["waits"]["seller"] == "dear"
    assert steps["waits"]["start_h"] == pytest.approx(9, abs=0.05)


GATES = {"barrier": {}, "gantry": {"gantry": True}, "queue": {"service_s": 1}}


def bridge(*cars, has_ring=True, **gate):
    """Return 5 km to a toll road of 6 km, or a ring road of 10 km; a kilometre takes a minute."""
    places = {"home": [-5000, 0], "west": [0, 0], "ring": [3000, 4000], "east": [6000, 0]}
    roads = [["home", "west"], ["west", "east"], *[["west", "ring"], ["ring", "east"]] * has_ring]
    prices = {"pricing": {"classes": {"car": "1.00", "truck": "2.50"}}}
    return {
        "place": [{"name": name, "position_m": at} for name, at in places.items()],
        "road": [{"ends": ends, "speed_limit_kmh": 60} for ends in roads],
        "toll_gate": [{"name": "bridge", "road": ["west", "east"], "at_m": 3000} | prices | gate],
        "vehicle": list(cars),
    }


def driver(name, departs, place="home", **keys):
    drive = {"step": "drive", "to": "east", "depart_s": departs}
    keys |= {"policy": "fastest", "funds": "50"}
    return {"name": name, "place": place, "itinerary": [drive], **keys}


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("gate", GATES.values(), ids=GATES)
def test_new_toll_keeps_the_ratio_of_the_classes(gate, restarts):
    cars = [
        driver("early", "08:30"),
        driver("car", "10:00"),
        driver("truck", "10:05", vehicle_class="truck"),
    ]

    _, steps = play(
        bridge(*cars, **gate),
        ("09:00", {"set": "bridge", "price": "1.60"}),
        *[("09:30", {"fail": "bridge", "for_s": "5 min"})] * restarts,
    )

    assert paid(steps) == {"early": 1, "car": 1.6, "truck": 4}


def test_gantry_asks_the_price_of_a_crossings_time_when_it_is_paid_later():
    cars = [driver("before", "08:40"), driver("after", "09:10")]

    run, _ = play(
        bridge(*cars, gantry=True),
        ("08:30", {"fail": "node", "for_s": "1 h"}),
        ("09:00", {"set": "bridge", "price": "3"}),
    )

    assert {sale["buyer"]: sale["paid"] for sale in run.sales if sale["paid"]} == {
        "before": 1,
        "after": 3,
    }


@pytest.mark.parametrize("gate", GATES.values(), ids=GATES)
def test_closed_gate_closes_its_road_to_cars_that_have_not_entered_it(gate):
    cars = [
        driver("on-the-road", "08:54"),
        driver("before-the-road", "08:58"),
        driver("later", "09:40"),
        driver("reopened", "10:10"),
    ]

    run, steps = play(
        bridge(*cars, **gate),
        ("09:00", {"set": "bridge", "closed": True}),
        ("09:20", {"fail": "bridge", "for_s": "5 min"}),
        ("10:00", {"set": "bridge", "closed": False}),
    )

    assert {name: (step["km"], step["paid"]) for name, step in steps.items()} == {
        "on-the-road": (11, 1),
        "before-the-road": (15, 0),
        "later": (15, 0),
        "reopened": (11, 1),
    }
    assert steps["before-the-road"]["end_h"] == pytest.approx(9 + 13 / 60, abs=0.01)
    on_bridge = [row for row in run.roads if list(row.values())[:2] == ["west", "east"]]
    assert sum(row["cars"] for row in on_bridge) == 2


@pytest.mark.parametrize("gate", GATES.values(), ids=GATES)
def test_car_without_a_detour_waits_before_a_closed_road_for_some_hours(gate):
    cars = [driver("gives-up", "09:10", place="west"), driver("waits", "13:00")]

    _, steps = play(
        bridge(*cars, has_ring=False, **gate),
        ("09:00", {"set": "bridge", "closed": True}),
        ("14:00", {"set": "bridge", "closed": False}),
    )

    assert (steps["gives-up"]["km"], steps["gives-up"]["paid"]) == (0, 0)
    assert steps["gives-up"]["reason"].startswith("toll gate 'bridge' is closed")
    assert steps["waits"]["end_h"] == pytest.approx(14 + 6 / 60, abs=0.01)


# Failures in a study.


def metered_kwh(run):
    return sum(row["kw"] for row in run.power) / 4


@pytest.mark.parametrize(("lasts", "hours"), [("1 s", 0), ("20 min", 1 / 3), ("6 h", 6)])
def test_failed_charger_delivers_nothing_and_loses_no_energy(lasts, hours):
    run, steps = play(
        {"charger": [MILL], "vehicle": [car("car", "08:00", CHARGE)]},
        ("09:00", {"fail": "mill", "for_s": lasts}),
    )

    assert (steps["car"]["kwh"], steps["car"]["paid"]) == (22, 6.6)
    assert metered_kwh(run) == pytest.approx(22, abs=0.01)
    assert steps["car"]["charged_h"] == pytest.approx(10 + hours, abs=0.02)


@pytest.mark.parametrize("lasts", ["45 min", "2 h", "12 h"])
def test_car_that_leaves_a_failed_charger_pays_for_what_it_got(lasts):
    step = CHARGE | {"leaves_s": "09:30"}

    run, _ = play(
        {"charger": [MILL], "vehicle": [car("car", "08:00", step)]},
        ("09:00", {"fail": "mill", "for_s": lasts}),
    )

    [sale] = run.sales
    assert sale["kwh"] == pytest.approx(11 * (9 - sale["start_h"]), abs=0.01)
    assert sale["paid"] == pytest.approx(0.30 * sale["kwh"])
    assert metered_kwh(run) == pytest.approx(sale["kwh"], abs=0.01)


@pytest.mark.parametrize("away", ["45 min", "2 h"])
def test_charger_that_a_fault_has_killed_bills_nothing_more_to_a_car_that_has_left(away):
    cars = [car("car", "08:00", CHARGE | {"leaves_s": "09:30"})]
    fault = {"kill": "mill", "at_s": "09:00", "away_s": away}

    run, _ = play({"charger": [MILL], "vehicle": cars, "fault": [fault]})

    [sale] = run.sales
    assert sale["kwh"] <= 11 * (9 - sale["start_h"]) + 0.005
    assert sum(row["kw"] for row in run.power if row["hour"] >= 9.5) / 4 < 0.005


@pytest.mark.parametrize("whom", ["park", "node"])
def test_long_failure_costs_a_car_park_no_more_than_a_fault(whom):
    scenario = {"car_park": [PARK], "vehicle": [car("car", "08:00", PARKING)]}
    fault = {"kill": whom, "at_s": "09:30", "away_s": "8 h"}

    changed, _ = play(scenario, ("09:30", {"fail": whom, "for_s": "8 h"}))
    faulty, _ = play(scenario | {"fault": [fault]})

    [sale] = changed.sales
    assert sale["paid"] == pytest.approx(faulty.sales[0]["paid"], abs=0.1)


async def _skip_last_bills(process, **_):
    process.journal.write_deferred()
    return 0.0


@pytest.mark.parametrize(
    "bug",
    [(trouble, "prepare_failure", _skip_last_bills), (SiteDevices, "switch_off", lambda *_: None)],
    ids=["last reading is lost", "devices run on"],
)
def test_check_notices_energy_that_no_bill_has(bug, monkeypatch):
    monkeypatch.setattr(*bug)

    with pytest.raises(tw.TanglewayError, match=r"energy_billed: mill has delivered \d+ Wh"):
        play(
            {"charger": [MILL], "vehicle": [car("car", "08:00", CHARGE)]},
            ("09:00", {"fail": "mill", "for_s": "20 min"}),
        )
