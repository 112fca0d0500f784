"""Drivers choose when to leave and which road to take, as Vickrey's bottleneck model predicts."""

import itertools
import random
from statistics import fmean

import numpy as np
import pytest

import tangleway as tw
from ledger_core import InputError
from scenarios.departures.assignment import Choices, assign
from vehicle_agent.simulated import agent

VALUE, EARLY, LATE = 10, 0.6, 2.4
EIGHT_S = 8 * 3_600
HALF_S = 72  # To the gate, and from it.
DETOUR_H, DETOUR_KM = 0.1, 5
COMMUTE = {"step": "drive", "to": "b", "arrive_s": "08:00", "flexible_s": "90 min"}


def morning(*, count=60, step=COMMUTE, has_detour=False, car=None, **gate):
    roads = [{"ends": ["a", "b"]}]
    roads += [{"ends": ["a", "c"], "length_m": 3_500}, {"ends": ["c", "b"], "length_m": 3_500}]
    places = {"a": [0, 0], "b": [2_000, 0], "c": [1_000, 2_000]}
    usual = {"count": count, "place": "a", "hour_value": f"{VALUE}.00", "itinerary": [step]}
    return {
        "begins_at": "06:00",
        "place": [{"name": name, "position_m": at} for name, at in places.items()],
        "road": roads if has_detour else roads[:2],
        "toll_gate": [{"name": "gate", "road": ["a", "b"], "at_m": 1_000, "price": "0"} | gate],
        "vehicle": [usual | (car or {})],
    }


def steps_of(town, seed=None):
    run = tw.simulate(town, seed=seed)
    assert run.warnings == ()
    return run.steps


def results(steps):
    """Return a driver's mean cost without the free drive, the mean wait [h], and the revenue."""
    delays = [max(-EARLY * it["schedule_delay_h"], LATE * it["schedule_delay_h"]) for it in steps]
    wait_h = fmean(step["wait_h"] for step in steps)
    revenue = sum(step["paid"] for step in steps)
    return revenue / len(steps) + VALUE * (wait_h + fmean(delays)), wait_h, revenue


@pytest.mark.parametrize("service_s", [60, pytest.param(20, marks=pytest.mark.slow)])
@pytest.mark.parametrize("toll_share", [0, 1, 0.5], ids=["no toll", "optimal toll", "half of it"])
def test_sixty_drivers_at_one_gate_meet_vickreys_formulas(toll_share, service_s):
    cost = VALUE * EARLY * LATE / (EARLY + LATE) * 60 * service_s / 3_600
    wait_h, revenue = cost / VALUE / 2, 60 * cost / 2

    def toll(request):
        late_h = (request.at_s + service_s + HALF_S - EIGHT_S) / 3_600
        return toll_share * max(0, cost - VALUE * max(-EARLY * late_h, LATE * late_h))

    played = results(steps_of(morning(service_s=service_s, pricing={"hook": toll})))

    print(f"cost, wait and revenue: {played}; theory without a toll: {cost, wait_h}")  # noqa: T201
    assert played[0] == pytest.approx(cost, rel=0.05)
    if toll_share in {0, 1}:
        assert played[1] == pytest.approx((1 - toll_share) * wait_h, abs=0.05 * wait_h)
        assert played[2] == pytest.approx(toll_share * revenue, abs=0.05 * revenue)
    else:
        assert 0.3 * wait_h < played[1] < 0.7 * wait_h


@pytest.mark.parametrize(
    ("toll", "step"),
    [
        ("1.50", {"step": "drive", "to": "b"}),
        ("2.50", COMMUTE),
        ("3.50", COMMUTE | {"flexible_s": 0}),
    ],
)
def test_drivers_pay_a_toll_if_the_free_detour_costs_them_more(toll, step, monkeypatch):
    values = {}
    start = agent.VehicleAgent.__init__

    def record(self, settings, runtime):
        values[settings.name] = settings.hour_value / 1e6
        start(self, settings, runtime)

    monkeypatch.setattr(agent.VehicleAgent, "__init__", record)
    varied = {"vary": {"hour_value": ["2.00", "30.00"]}}

    steps = steps_of(morning(step=step, has_detour=True, car=varied, price=toll))

    payers = {step["vehicle"] for step in steps if step["paid"]}
    costs = {name: value * DETOUR_H + 0.2 * DETOUR_KM for name, value in values.items()}
    theory = {name for name, cost in costs.items() if cost > float(toll)}
    print(f"{len(payers)} pay, and {len(theory)} in theory")  # noqa: T201
    assert 5 < len(theory) < 60
    assert len(payers ^ theory) <= 1


def test_queue_grows_only_until_the_detour_is_as_good():
    steps = steps_of(morning(count=40, has_detour=True, service_s=60))

    detour_cost = VALUE * (DETOUR_H - 1 / 60) + 0.2 * DETOUR_KM
    crossing = [step for step in steps if step["km"] < 3]
    assert len(crossing) == pytest.approx(detour_cost / 4.8 * 60, abs=2)
    assert results(crossing)[0] == pytest.approx(detour_cost, rel=0.1)


@pytest.mark.parametrize(
    ("value", "flexible", "paid", "early_min"),
    [("4.00", "45 min", 0, 29), ("30.00", "45 min", 2, 0), ("4.00", "20 min", 2, 0)],
)
def test_driver_leaves_before_a_peak_toll_if_that_is_cheaper_and_allowed(
    value, flexible, paid, early_min
):
    peak = {"hook": lambda request: 2 if 7.5 * 3_600 <= request.at_s < 9 * 3_600 else 0}
    step = COMMUTE | {"flexible_s": flexible}

    [row] = steps_of(morning(count=1, step=step, car={"hour_value": value}, pricing=peak))

    assert row["paid"] == paid
    assert -60 * row["schedule_delay_h"] == pytest.approx(early_min, abs=0.5)


def test_flexible_departure_without_arrive_s_shifts_past_the_end_of_a_toll():
    hours = {"hours": [{"from_hour": 8, "until_hour": 7, "percent": 0}]}
    step = {"step": "drive", "to": "b", "depart_s": "07:55", "flexible_s": "30 min"}

    [row] = steps_of(morning(count=1, step=step, price="2.00", pricing=hours))

    assert row["paid"] == 0
    assert 3_600 * row["schedule_delay_h"] == pytest.approx(300 - HALF_S, abs=15)


@pytest.mark.parametrize("is_function", [False, True])
def test_driver_with_only_arrive_s_is_on_time_without_a_begins_at(is_function):
    step = {"step": "drive", "to": "c", "arrive_s": "08:30" if is_function else "07:30"}
    town = morning(count=1, step=step)
    del town["begins_at"]
    if is_function:
        town["vehicle"][0]["itinerary"] = lambda car: None if car.step else step

    [row] = steps_of(town)

    assert row["end_h"] == pytest.approx(8.5 if is_function else 7.5, abs=0.002)
    assert row["schedule_delay_h"] == pytest.approx(0, abs=0.002)


def test_flexible_drivers_plan_around_cars_that_have_no_choice():
    town = morning(count=10, service_s=60)
    fixed = {"step": "drive", "to": "b", "depart_s": "07:50"}
    town["vehicle"].append({"name": "van", "count": 10, "place": "a", "itinerary": [fixed]})

    steps = steps_of(town)

    flexible = [step for step in steps if step["schedule_delay_h"] is not None]
    costs = [results([step])[0] for step in flexible]
    assert len(flexible) == 10
    assert max(costs) - min(costs) < 0.5


def test_later_drive_is_planned_after_the_stay_before_it():
    back = {"step": "drive", "to": "a", "arrive_s": "09:00", "flexible_s": "30 min"}
    town = morning(
        count=1, car={"itinerary": [COMMUTE, {"step": "park", "duration_s": "2 h"}, back]}
    )
    town["car_park"] = [{"place": "b", "bays": 1, "price": "1.00"}]

    assert steps_of(town)[2]["schedule_delay_h"] == pytest.approx(1.04, abs=0.02)


@pytest.mark.parametrize(
    ("change", "sentence"),
    [
        ({"service_s": lambda _car: 30}, "its service_s is a function"),
        ({"pricing": {"hook": lambda it: it.wait_s / 600}}, "its toll depends on the traffic"),
        ({"pricing": {"hook": lambda it: len(it.sales(600))}}, "its toll depends on the traffic"),
        ({"step": COMMUTE | {"arrive_s": "06:01"}}, "set an earlier begins_at"),
        ({"car": {"itinerary": lambda car: None if car.step else COMMUTE}}, "list the steps"),
    ],
)
def test_run_warns_of_what_the_plan_cannot_foresee(change, sentence):
    with pytest.warns(UserWarning, match=sentence):
        tw.simulate(morning(count=2, **change))


def test_run_warns_of_queues_in_series():
    town = morning(count=2, service_s=30)
    town["toll_gate"].append(town["toll_gate"][0] | {"name": "second", "at_m": 1_500})

    with pytest.warns(UserWarning, match="gate and second: .* queues in series"):
        tw.simulate(town)


@pytest.mark.parametrize(
    ("car", "key"),
    [
        ({"vary": {"hour_value": ["30.00", "2.00"]}}, "hour_value"),
        ({"vary": {"hour_value": [2, 30]}}, "hour_value"),
        ({"hour_value": "0"}, "hour_value"),
        ({"early_percent": 100}, "early_percent"),
        ({"itinerary": [COMMUTE | {"flexible_s": "7 h"}]}, "flexible_s"),
        ({"itinerary": [COMMUTE | {"arrive_s": "8 am"}]}, "arrive_s"),
    ],
)
def test_impossible_preferences_are_refused_with_their_key(car, key):
    with pytest.raises(InputError, match=key):
        tw.simulate(morning(count=1, car=car))


def test_run_warns_of_a_value_of_time_without_quotes():
    with pytest.warns(UserWarning, match="hour_value: 12 base units"):
        tw.simulate(morning(count=1, car={"hour_value": 12}))


@pytest.mark.parametrize("seed", range(20))
def test_assignment_is_the_cheapest_and_nobody_envies_another_at_its_prices(seed):
    dice = random.Random(seed)
    costs = np.array([[dice.randint(0, 9) for _ in range(6)] for _ in range(5)], dtype=float)

    found = assign([Choices(np.arange(6), row) for row in costs])

    totals = (sum(costs[range(5), each]) for each in itertools.permutations(range(6), 5))
    assert sum(costs[row, item] for row, (item, _) in enumerate(found)) == min(totals)
    prices = np.array([dict(found).get(item, 0) for item in range(6)])
    assert all(
        costs[n, it] + price == min(costs[n] + prices) for n, (it, price) in enumerate(found)
    )
