"""A program that replays days at a workplace with a control function, and prints its rate as JSON.

Its arguments are the simulator (`tangleway` or `acn`), the cars a day, the days, and `rounded` or
`unrounded` for the sessions' times. Both simulators get the same sessions and the same function,
every quarter hour. With `scarce` instead, times are unrounded, and cars share too little power
equally: ACN-Sim every quarter hour, and Tangleway at each event, without a function.

It imports only the simulator that it runs, so ACN-Sim may be in another environment.
When its modules are loaded, it prints a line, and waits for one before it measures.
"""

import heapq
import json
import random
import sys
import time
from collections.abc import Callable, Iterable
from datetime import UTC, datetime
from functools import partial
from importlib import import_module
from typing import Any, NamedTuple

STEP_S = 900
HOUR_S = 3_600
DAY_S = 86_400
OUTLET_W = 11_000
LIMIT_PER_CAR_W = 1_000
SCARCE_PER_CAR_W = 600
VOLTS = 690
"""Three phases of 230 V: ACN-Sim counts in amperes."""


class WorkplaceSession(NamedTuple):
    arrival_s: int
    departure_s: int
    energy_wh: int
    outlet: str


def random_sessions(cars: int, days: int, *, grid_s: int) -> list[WorkplaceSession]:
    """Return sessions at as few outlets as possible, because ACN-Sim's time grows with them."""
    chance = random.Random(1)  # noqa: S311 (no secret is drawn from it)
    arrivals_s = [
        number // cars * DAY_S + chance.randrange(6 * HOUR_S, 18 * HOUR_S, grid_s)
        for number in range(cars * days)
    ]
    sessions = []
    free_from = list[tuple[int, str]]()
    for arrival_s in sorted(arrivals_s):
        departure_s = arrival_s + chance.randrange(10 * STEP_S, 20 * STEP_S, grid_s)
        is_free = free_from and free_from[0][0] <= round(arrival_s / STEP_S)
        outlet = heapq.heappop(free_from)[1] if is_free else str(len(free_from))
        heapq.heappush(free_from, (round(departure_s / STEP_S), outlet))
        energy_wh = chance.randint(2_000, 21_000)
        sessions.append(WorkplaceSession(arrival_s, departure_s, energy_wh, outlet))
    return sessions


def earliest_first(
    cars: Iterable[tuple[float, str, float]], limit_w: float, period_s: float
) -> dict[str, float]:
    """Return watts by outlet, for cars given as departure, outlet and missing watt-hours."""
    watts = {}
    for _, outlet, missing_wh in sorted(cars):
        watts[outlet] = min(OUTLET_W, missing_wh * HOUR_S / period_s, limit_w)
        limit_w -= watts[outlet]
    return watts


def equal_shares(
    cars: Iterable[tuple[float, str, float]], limit_w: float, period_s: float
) -> dict[str, float]:
    """Return watts by outlet like `earliest_first`; what a car does not need goes to the others."""
    asked = sorted((min(OUTLET_W, wh * HOUR_S / period_s), outlet) for _, outlet, wh in cars)
    watts = {}
    for served, (asked_w, outlet) in enumerate(asked):
        watts[outlet] = min(asked_w, limit_w / (len(asked) - served))
        limit_w -= watts[outlet]
    return watts


def with_tangleway(sessions: list[WorkplaceSession], limit_w: int, *, is_scarce: bool) -> float:
    """Return the delivered energy. [kWh]"""

    def control(site: Any) -> dict[str, float]:  # noqa: ANN401 (Tangleway may be missing here)
        cars = ((car.leaves_in_s, car.outlet, car.missing_wh) for car in site.cars)
        return earliest_first(cars, site.limit_w, site.next_call_s)

    rows = [
        {"arrival": start / HOUR_S, "departure": end / HOUR_S, "kwh": wh / 1_000, "outlet": outlet}
        for start, end, wh, outlet in sessions
    ]
    step_s = STEP_S if any(each.arrival_s % STEP_S for each in sessions) else None
    from tangleway.scripting.replaying import replay  # ACN-Sim's Python has no Tangleway.

    play = partial(replay, rows, limit_kw=limit_w / 1_000, max_kw=OUTLET_W / 1_000)
    run = play() if is_scarce else play(control=control, step_s=step_s)
    return float(sum(row["kwh"] for row in run.sessions))


def with_acn(sessions: list[WorkplaceSession], limit_w: int, *, is_scarce: bool) -> float:
    """Return the delivered energy. [kWh]"""
    share = equal_shares if is_scarce else earliest_first

    def schedule(active: Iterable[Any]) -> dict[str, list[float]]:
        cars = ((each.departure, each.station_id, 1_000 * each.remaining_demand) for each in active)
        return {name: [w / VOLTS] for name, w in share(cars, limit_w, STEP_S).items()}

    acn = import_module("acnportal.acnsim")
    rule = import_module("acnportal.algorithms").BaseAlgorithm()
    rule.schedule = schedule
    rule.max_recompute = 1
    network = acn.ChargingNetwork()
    names = sorted({each.outlet for each in sessions})
    for name in names:
        network.register_evse(acn.EVSE(name, max_rate=OUTLET_W / VOLTS), VOLTS, 0)
    network.add_constraint(acn.Current(names), limit_w / VOLTS)

    cars = []
    for number, (start, end, wh, outlet) in enumerate(sessions):
        steps = (round(start / STEP_S), round(end / STEP_S))
        battery = acn.Battery(100, 10, 50)
        cars.append(acn.EV(*steps, wh / 1_000, outlet, str(number), battery))
    events = acn.EventQueue([acn.PluginEvent(car.arrival, car) for car in cars])
    midnight = datetime(2027, 1, 4, tzinfo=UTC)
    acn.Simulator(network, rule, events, midnight, period=STEP_S // 60, verbose=False).run()
    return float(sum(car.energy_delivered for car in cars))


def rate_of(
    replay: Callable[[list[WorkplaceSession], int], float],
    sessions: list[WorkplaceSession],
    limit_w: int,
) -> dict[str, float]:
    """Return the sessions per second of processor time, and the delivered energy."""
    replay(sessions[:1], limit_w)  # Loads the modules.
    sys.stdout.write("ready\n")
    sys.stdout.flush()
    sys.stdin.readline()

    began_s = time.process_time()
    energy_kwh = replay(sessions, limit_w)
    return {"rate": len(sessions) / (time.process_time() - began_s), "energy_kwh": energy_kwh}


if __name__ == "__main__":
    simulator = {"tangleway": with_tangleway, "acn": with_acn}[sys.argv[1]]
    daily = int(sys.argv[2])
    grid = {"rounded": STEP_S, "unrounded": 1, "scarce": 1}[sys.argv[4]]
    table = random_sessions(daily, int(sys.argv[3]), grid_s=grid)
    scarce = sys.argv[4] == "scarce"
    limit = daily * (SCARCE_PER_CAR_W if scarce else LIMIT_PER_CAR_W)
    json.dump(rate_of(partial(simulator, is_scarce=scarce), table, limit), sys.stdout)
