"""Prints the results of several studies as JSON, to compare them between systems.

It runs in the folder of `tangleway example scenarios`, with only the wheel installed.
"""

import json
import os
import warnings
from datetime import datetime
from pathlib import Path

import tangleway as tw

TABLES = ("sales", "power", "steps", "negotiations", "skipped", "sessions")


class BatterySwap(tw.Seller):
    item = "pack"
    stock = 3

    def quote(self, request):
        return 7 if self.stock == 1 else 5


def tables(run):
    return {name: getattr(run, name) for name in TABLES if hasattr(run, name)}


def swap(**more):
    buy = {"step": "buy", "item": "pack", "budget": "8"}
    cars = {"name": "car", "count": 3, "place": "depot", "funds": "20", "patience_s": "20 min"}
    return more | {
        "place": [{"name": "depot", "position_m": [0, 0]}],
        "shop": [{"name": "swap", "place": "depot", "seller": BatterySwap}],
        "vehicle": [cars | {"itinerary": [buy]}],
    }


def just_in_time(site):
    return {
        car.outlet: car.missing_wh * 3600 / max(900, car.leaves_in_s - 900) for car in site.cars
    }


def town(outlets=4, kw=44):
    scenario = tw.read_scenario("town.toml")
    scenario["charger"][0] |= {"outlets": outlets, "site_power_w": f"{kw} kW"}
    return scenario


def tapering():
    """Return a scenario whose batteries' curves need the system's logarithm."""
    scenario = town(kw=300)
    scenario["vehicle"][0] |= {"funds": "90", "vary": {"delay_s": [0, "1 h"]}}
    scenario["vehicle"][0]["itinerary"][1] |= {"to_percent": 100, "budget": "60"}
    return scenario


def foreign_text():
    folder, title = Path("Łódź €"), "Łódź 充电 €"
    folder.mkdir(exist_ok=True)
    text = Path("town.toml").read_text("utf-8").replace("A working day", title)
    (folder / "town.toml").write_text(text, "utf-8")
    run = tw.simulate(folder / "town.toml")
    for _ in range(2):
        run.save_page(folder / "page.html")
    assert title in (folder / "page.html").read_text("utf-8")
    return tables(run)


def night(month, day, year=2026, zone="Europe/Oslo"):
    arrival, departure = datetime(year, month, day, 20), datetime(year, month, day + 1, 7)  # noqa: DTZ001
    rows = [{"arrival": arrival, "departure": departure, "kwh": 40}]
    return tables(tw.replay(rows, prices=list(range(24)), time_zone=zone, control=just_in_time))


def steered():
    with tw.start("town.toml", record="town.rec") as town:
        town.step("30 min")
        town.fail("node", for_s="5 min")
        town.rewind("10 min")  # It replaces the open recording.
        town.save("steered.toml")
        assert town.finish().sales == tw.simulate("steered.toml").sales
        return tables(town.finish())


def sweeps():
    rows = tw.sweep(town, {"outlets": [2, 4], "kw": [22, 44]}, processes=2)
    first, second = (
        tw.sweep(lambda: os.getpid(), rows=lambda pid: {"pid": pid}, seeds=2, processes=2)
        for _ in range(2)
    )
    assert {row["pid"] for row in first} == {row["pid"] for row in second}, "workers are reused"
    return rows


warnings.simplefilter("ignore", UserWarning)
workday = [{"arrival": 8, "departure": 17, "kwh": 12}] * 12
results = {
    "battery swap": tables(tw.simulate(swap())),
    "swap in 2040": tables(tw.simulate(swap(begins_at="2040-06-01 08:00"))),
    "just in time": tables(tw.replay(workday, limit_kw=100, control=just_in_time)),
    "clock change": [night(3, 28), night(10, 24), night(3, 28, zone=""), night(6, 1, 2040)],
    "tapering": tables(tw.simulate(tapering())),
    "foreign text": foreign_text(),
    "steered": steered(),
    "sweep": sweeps(),
}
print(json.dumps(results, default=str))  # noqa: T201
