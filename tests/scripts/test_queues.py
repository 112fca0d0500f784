"""`wait_h` agrees with a queue that is computed by hand from the same random draws."""

import heapq
import random
from statistics import fmean

import pytest

import tangleway as tw

HOUR = 3_600
BATTERY = {
    "capacity_wh": "500 kWh",
    "curve": [{"percent": percent, "power_w": "72 kW"} for percent in (0, 100)],
}
OUTLET = {"power_w_max": "72 kW"}


def by_hand(arrivals_s, services_s, places):
    free_s = [0.0] * places
    waits_s = []
    for arrival_s, service_s in zip(arrivals_s, services_s, strict=True):
        start_s = max(arrival_s, heapq.heappop(free_s))
        heapq.heappush(free_s, start_s + service_s)
        waits_s.append(start_s - arrival_s)
    return waits_s


def arrivals(dice, count, *, mean_s):
    times_s = [60.0]
    while len(times_s) < count:
        times_s.append(times_s[-1] + dice.expovariate(1 / mean_s))
    return times_s


def waits_of(town):
    return [HOUR * step["wait_h"] for step in tw.simulate(town).steps]


def charges(service_s):
    return {"step": "charge", "energy_wh": round(20 * service_s)}


def parks(service_s):
    return {"step": "park", "duration_s": f"{round(service_s)} s"}


def cars(starts_s, steps, **more):
    usual = {"battery": BATTERY, "charge_percent": 10, "patience_s": "48 h"} | more
    pairs = zip(starts_s, steps, strict=True)
    return [usual | {"starts_s": f"{at_s:.2f} s", "itinerary": [step]} for at_s, step in pairs]


def chargers(sites, outlets):
    return {"charger": [{"outlets": [OUTLET] * outlets, "price": "0.40"}] * sites}


@pytest.mark.parametrize(
    ("sellers", "step"),
    [
        (chargers(1, 2), charges),
        (chargers(2, 1), charges),
        ({"car_park": [{"bays": 2, "price": "2.00"}]}, parks),
    ],
    ids=["one site", "two sites", "car park"],
)
@pytest.mark.seeds(1, 2, 3, slow_after=1)
def test_same_cars_wait_equally_long_as_in_a_queue_by_hand(sellers, step, seed):
    dice = random.Random(seed)
    arrivals_s = arrivals(dice, 30, mean_s=1_500)
    services_s = [300 + dice.expovariate(1 / 1_500) for _ in arrivals_s]

    waits_s = waits_of(sellers | {"vehicle": cars(arrivals_s, map(step, services_s))})

    due_s = by_hand(arrivals_s, services_s, 2)
    assert 0 < sum(map(bool, due_s)) < len(due_s)
    assert list(map(bool, waits_s)) == list(map(bool, due_s))
    assert fmean(waits_s) == pytest.approx(fmean(due_s), rel=0.02, abs=5)


@pytest.mark.parametrize(("sites", "outlets"), [(1, 6), (6, 1), (3, 2)])
def test_of_cars_that_arrive_together_only_those_without_a_place_wait(sites, outlets):
    town = chargers(sites, outlets) | {"vehicle": cars([0] * 8, [charges(600)] * 8)}

    assert sorted(waits_of(town)) == [0] * 6 + [pytest.approx(600, abs=60)] * 2


def test_car_does_not_wait_if_the_only_free_wallbox_is_not_among_those_that_it_asks_first():
    town = chargers(18, 1) | {"vehicle": cars(range(0, 1_800, 100), [charges(HOUR)] * 18)}

    assert waits_of(town) == [0] * 18


def test_wait_behind_a_short_charge_that_began_at_the_same_moment_counts():
    town = chargers(1, 1) | {"vehicle": cars([0, 0], [charges(30)] * 2)}

    assert sorted(waits_of(town)) == [0, pytest.approx(30, abs=8)]


@pytest.mark.parametrize("patience_s", [0, 600])
def test_car_that_gives_up_has_waited_as_long_as_its_patience(patience_s):
    fleet = cars([0, 100], [charges(HOUR)] * 2, patience_s=patience_s)

    assert waits_of(chargers(1, 1) | {"vehicle": fleet}) == [0, pytest.approx(patience_s, abs=15)]
