"""`wait_h` agrees with a queue that is computed by hand from the same random draws."""

import heapq
import random
import threading
from statistics import fmean

import pytest

import tangleway as tw
from ledger_core import InputError
from scenarios.schema.service_times import ServiceTimes
from scenarios.simulation.telemetry import SILENT
from tangleway.basics.own_code import lent_name
from tests.support.shares import slow_after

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
@pytest.mark.seeds(*slow_after(1, (1, 2, 3)))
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


def plaza(starts_s, service_s, *, booths=1, **gate):
    ends = ["west", "east"]
    usual = {"road": ends, "at_m": 1_000, "price": "1", "service_s": service_s, "booths": booths}
    drives = [{"step": "drive", "to": "east"}] * len(starts_s)
    return {
        "place": [{"name": name, "position_m": [2_000 * n, 0]} for n, name in enumerate(ends)],
        "road": [{"ends": ends, "speed_limit_kmh": 50}],
        "toll_gate": [usual | gate],
        "vehicle": cars(starts_s, drives, place="west"),
    }


@pytest.mark.parametrize(("booths", "gate"), [(1, {}), (3, {}), (2, {"gantry": True})])
@pytest.mark.seeds(*slow_after(1, (1, 2, 3)))
def test_each_car_at_a_toll_plaza_waits_as_in_a_queue_by_hand(booths, gate, seed):
    dice = random.Random(seed)
    starts_s = arrivals(dice, 40, mean_s=20 / booths)
    services_s = [dice.expovariate(1 / 16) for _ in starts_s]

    run = tw.simulate(plaza(starts_s, lambda car: services_s[car.number], booths=booths, **gate))

    due_s = by_hand(starts_s, services_s, booths)
    waits_s = [HOUR * step["wait_h"] for step in run.steps]
    assert waits_s == pytest.approx(due_s, abs=0.02)
    assert list(map(bool, waits_s)) == list(map(bool, due_s))
    ends_s = [HOUR * (step["end_h"] - 8) - 144 for step in run.steps]
    passed_s = list(map(sum, zip(starts_s, due_s, services_s, strict=True)))
    assert ends_s == pytest.approx(passed_s, abs=3)


def test_seed_decides_the_service_times():
    town = plaza([0] * 4, lambda car: car.random.uniform(10, 60))

    first, again, other = (tw.simulate(town, seed=seed).steps for seed in (1, 1, 2))

    assert first == again
    assert max(step["wait_h"] for step in first) != max(step["wait_h"] for step in other)


def test_service_function_sees_each_car_once_in_the_order_of_arrival():
    seen = []
    town = plaza([100, 0, 50], lambda car: seen.append(car) or 10)
    town["vehicle"][0]["vehicle_class"] = "truck"

    tw.simulate(town)

    assert [(car.number, car.vehicle_class) for car in seen] == [
        *enumerate(["car", "car", "truck"])
    ]
    assert [HOUR * (car.hour - 8) for car in seen] == pytest.approx([72, 122, 172], abs=0.1)


@pytest.mark.parametrize("answer", [-1, float("nan"), None, "12 s", 10**6])
def test_service_function_that_returns_no_seconds_is_an_error(answer):
    with pytest.raises(InputError, match=r"service_s function returned .*: return seconds"):
        tw.simulate(plaza([0], lambda _: answer))


@pytest.mark.parametrize(
    ("text", "sentence"),
    [("12 km", "service_s: .*km"), ("", "service_s: "), ("nowhere:draw", "service_s: .*loaded")],
)
def test_text_that_is_neither_a_time_nor_a_function_is_refused(text, sentence):
    with pytest.raises(InputError, match=sentence):
        tw.simulate(plaza([0], text))


@pytest.mark.parametrize("text", ["30 s", "00:00:30", "PT30S"])
def test_service_time_may_have_a_unit(text):
    assert sorted(waits_of(plaza([0, 0], text))) == [0, pytest.approx(30, abs=0.01)]


def test_live_gate_uses_the_mean_time_while_its_function_hangs():
    may_return = threading.Event()

    with lent_name(lambda car: may_return.wait() if car.number == 2 else 10 * car.number) as name:
        times = ServiceTimes(name, gate="bridge", seed=1, log=SILENT)
    try:
        assert [times.draw_s(0, "car") for _ in range(3)] == [0, 10, 5]
        assert "service_s function of bridge did not return" in times.caller.alert
    finally:
        may_return.set()
