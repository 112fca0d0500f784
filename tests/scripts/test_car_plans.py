"""The dashboard knows a simulated car's route and itinerary, and its places by their streets."""

import tangleway as tw
from vehicle_agent.simulated.plan_news import REPEATED_EVERY, PlanNews

ITINERARY = [
    {"step": "drive", "to": "1405850873", "depart_s": "08:10"},
    {"step": "charge", "energy_wh": "5 kWh"},
    {"step": "drive", "to": "77"},
]
SCENARIO = {
    "begins_at": "08:00",
    "place": [
        {"name": "home", "position_m": [0, 0]},
        {"name": "1405850873", "position_m": [4000, 0]},
        {"name": "52", "position_m": [4000, 900]},
        {"name": "77", "position_m": [4100, 900]},
    ],
    "road": [
        {"ends": ["home", "1405850873"], "name": "Mill Lane", "shape_m": [[2000, 1500]]},
        {"ends": ["1405850873", "52"], "name": "High Street"},
        {"ends": ["52", "77"]},
    ],
    "toll_gate": [{"name": "gate", "road": ["home", "1405850873"], "at_m": 2500, "price": "0.10"}],
    "charger": [{"name": "mill", "place": "1405850873", "price": "0.30", "outlets": 1}],
    "vehicle": [{"name": "car", "place": "home", "charge_percent": 30, "itinerary": ITINERARY}],
}


def test_dashboard_has_a_cars_route_and_its_itinerary_with_street_names():
    with tw.start(SCENARIO) as town:
        town.run_until("08:05")
        assert town.dashboard_model().agents["car"].route == ()
        town.run_until("08:12")
        model = town.dashboard_model()
        car = model.agents["car"]

        assert (car.doing, car.step) == ("driving to High Street / Mill Lane", 0)
        assert car.route == ("home", "1405850873")
        assert car.itinerary == {
            0: "drive to High Street / Mill Lane, leave at 08:10",
            1: "charge 5.0 kWh",
            2: "drive to a place near High Street",
        }
        assert model.city.road_names == ("Mill Lane", "High Street", "")
        assert model.city.road_shapes == (((2000, 1500),), (), ())
        assert [(gate.x_m, gate.y_m) for gate in model.city.gates] == [(2000, 1500)]

        town.run_until("08:25")
        car = town.dashboard_model().agents["car"]
        assert (car.route, car.step) == ((), 1)


def test_live_car_repeats_its_unchanged_plans_only_now_and_then():
    with tw.start(SCENARIO) as town:
        town.run_until("08:05")
        (process,) = (each for each in town._playing.world.processes if each.name == "car")
        plans = PlanNews(process.running_agent.car, repeats=True)

        assert [at for at in range(2 * REPEATED_EVERY) if plans.fields()] == [0, REPEATED_EVERY]
