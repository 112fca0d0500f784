"""Cars that sell agree with EV2Gym, if they get its setpoints.

Each line of `ev2gym_days.jsonl` is a day that we simulated with ev2gym 2.0.0 (S. Orfanoudakis et
al., MIT licence), in its configuration V2GProfitMax with eight ports and random setpoints. A car
has its `first` quarter hour from 05:00, its `kwh` then, and the `watts` of each quarter hour.
EV2Gym's results are the kWh that went `in` and `out`, and those that the car `left_with`.
"""

import json
from pathlib import Path

import pytest

import tangleway as tw
from tests.support.depot import depot, pricing
from tests.support.shares import slow_after

DAYS = Path(__file__).with_name("ev2gym_days.jsonl").read_text().splitlines()
CAPACITY_KWH, FIRST_S = 50, 5 * 3600
SELLS = {"price": "0.50", "energy_wh": 100_000, "keeps_percent": 10, "round_trip_percent": 100}


def vehicle(name, car):
    arrives_s = FIRST_S + 900 * car["first"]
    leaves_s = arrives_s + 900 * len(car["watts"])
    curve = [{"percent": each, "power_w": 11_000} for each in (0, 100)]
    charge = {"step": "charge", "to_percent": 100, "budget": "90", "leaves_s": leaves_s}
    return {
        "name": name,
        "place": "yard",
        "funds": "100",
        "battery": {"capacity_wh": 1_000 * CAPACITY_KWH, "curve": curve},
        "charge_percent": 100 * car["kwh"] / CAPACITY_KWH,
        "itinerary": [
            {"step": "drive", "to": "yard", "depart_s": arrives_s},
            charge | {"sells": SELLS},
        ],
    }


@pytest.mark.heavy
@pytest.mark.filterwarnings("ignore:.*lacked energy", "ignore:.*earned less")
@pytest.mark.parametrize("day", slow_after(1, range(len(DAYS))))
def test_energy_that_each_car_buys_and_sells_matches_the_ev2gym_simulator(day):
    cars = {f"car-{number}": car for number, car in enumerate(json.loads(DAYS[day]))}

    def control(site):
        quarter = int((site.time_s + 1 - FIRST_S) // 900)
        present = {each.outlet: cars[each.outlet] for each in site.cars}
        return {
            name: car["watts"][min(quarter - car["first"], len(car["watts"]) - 1)]
            for name, car in present.items()
        }

    scenario = depot(
        *(vehicle(name, car) for name, car in cars.items()),
        begins_at="00:00",
        outlets=[{"name": name, "power_w_max": 11_000, "accounts": [name]} for name in cars],
        site_power_w=11_000 * len(cars),
        pricing=pricing(kwh="0.40"),
        control=control,
        funds="500",
    )

    steps = [step for step in tw.simulate(scenario).steps if step["kind"] == "charge"]

    assert len(steps) == len(cars)
    for step in steps:
        car, level_kwh = cars[step["vehicle"]], step["charge_percent"] * CAPACITY_KWH / 100
        expected = (car["in"], car["out"], car["left_with"])
        assert (step["kwh"], step["sold_kwh"], level_kwh) == pytest.approx(expected, abs=0.5)
        assert car["kwh"] + step["kwh"] - step["sold_kwh"] == pytest.approx(level_kwh, abs=0.02)
        assert step["earned"] == pytest.approx(0.50 * step["sold_kwh"], abs=0.001)
        assert step["paid"] == pytest.approx(0.40 * step["kwh"], abs=0.001)
