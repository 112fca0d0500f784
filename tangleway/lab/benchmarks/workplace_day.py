"""A program that simulates a day at workplaces, and prints its cost as JSON.

Its arguments are the simulator, `tangleway` or `acn`, and the number of cars. Both simulators get
the same stays. It imports only the one that it runs, so ACN-Sim may be in another environment.
When its modules are loaded, it prints a line, and waits for one before it measures.
"""

import json
import random
import resource
import sys
import time
from collections.abc import Callable
from datetime import UTC, datetime
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple

CARS_PER_SITE = 50
OUTLET_W = 11_000
SITE_W = 110_000
VOLTS = 690
"""Three phases of 230 V: ACN-Sim counts in amperes."""


class WorkplaceStay(NamedTuple):
    arrives_min: int
    leaves_min: int
    energy_wh: int


def random_sites(cars: int) -> list[list[WorkplaceStay]]:
    """Return the stays at each site: from morning to evening, with 11.5 kWh on average."""
    chance = random.Random(1)  # noqa: S311 (no secret is drawn from it)
    stays = []
    for _ in range(cars):
        arrives_min = chance.randint(360, 1_080)
        energy_wh = chance.randint(2_000, 21_000)
        stays.append(WorkplaceStay(arrives_min, arrives_min + chance.randint(150, 300), energy_wh))
    return [stays[first : first + CARS_PER_SITE] for first in range(0, cars, CARS_PER_SITE)]


def with_tangleway(sites: list[list[WorkplaceStay]]) -> float:
    """Return the delivered energy. [kWh]"""
    scenario: dict[str, Any] = {"begins_at": "00:00", "place": [], "charger": [], "vehicle": []}
    pricing = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": "0.40"}]}}
    for number, stays in enumerate(sites):
        name = f"site-{number}"
        outlets = [{"name": str(each), "power_w_max": OUTLET_W} for each in range(len(stays))]
        site = {"outlets": outlets, "site_power_w": SITE_W, "pricing": pricing}
        scenario["place"].append({"name": name, "position_m": [1_000 * number, 0]})
        scenario["charger"].append({"name": name, "place": name, **site})

        for index, stay in enumerate(stays):
            charge = {"step": "charge", "budget": "60", "within_m": 100}
            steps = [
                {"step": "drive", "to": name, "depart_s": 60 * stay.arrives_min},
                {**charge, "energy_wh": stay.energy_wh, "leaves_s": 60 * stay.leaves_min},
            ]
            car = {"place": name, "funds": "100", "charge_percent": 10, "itinerary": steps}
            scenario["vehicle"].append({"name": f"car-{number}-{index}", **car})
    from tangleway.scripting.town import simulate  # ACN-Sim's Python has no Tangleway.

    return float(sum(sale["kwh"] for sale in simulate(scenario).sales))


def with_acn(sites: list[list[WorkplaceStay]]) -> float:
    """Return the delivered energy, by steps of a minute and in the order of arrival. [kWh]"""
    acn = import_module("acnportal.acnsim")
    rules = import_module("acnportal.algorithms")
    energy_kwh = 0.0
    for stays in sites:
        network = acn.ChargingNetwork()
        names = [str(each) for each in range(len(stays))]
        for name in names:
            network.register_evse(acn.EVSE(name, max_rate=OUTLET_W / VOLTS), VOLTS, 0)
        network.add_constraint(acn.Current(names), SITE_W / VOLTS)

        cars = [
            acn.EV(arrives, leaves, energy_wh / 1_000, name, name, acn.Battery(100, 10, 50))
            for name, (arrives, leaves, energy_wh) in zip(names, stays, strict=True)
        ]
        events = acn.EventQueue([acn.PluginEvent(car.arrival, car) for car in cars])
        rule = rules.SortedSchedulingAlgo(rules.first_come_first_served)
        midnight = datetime(2027, 1, 4, tzinfo=UTC)
        acn.Simulator(network, rule, events, midnight, period=1, verbose=False).run()
        energy_kwh += sum(car.energy_delivered for car in cars)
    return energy_kwh


def peak_mb() -> float:
    """Return this process's peak memory. On Linux, `ru_maxrss` includes the parent's peak."""
    if sys.platform == "darwin":
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1e6
    status = Path("/proc/self/status").read_text("utf-8")
    return int(status.partition("VmHWM:")[2].split()[0]) * 1_024 / 1e6


def cost_of(simulate: Callable[[list[list[WorkplaceStay]]], float], cars: int) -> dict[str, float]:
    """Return processor time, memory and energy of a day; a first small one loads the modules."""
    simulate(random_sites(1))
    sys.stdout.write("ready\n")
    sys.stdout.flush()
    sys.stdin.readline()

    began_s = time.process_time()
    energy_kwh = simulate(random_sites(cars))
    processor_s = time.process_time() - began_s
    return {"processor_s": processor_s, "resident_mb": peak_mb(), "energy_kwh": energy_kwh}


if __name__ == "__main__":
    simulator = {"tangleway": with_tangleway, "acn": with_acn}[sys.argv[1]]
    json.dump(cost_of(simulator, int(sys.argv[2])), sys.stdout)
