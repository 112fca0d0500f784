"""Plays a day in `tw.replay` and in `tw.simulate`, with punctual cars and by quarter hours."""

import warnings
from typing import NamedTuple

import tangleway as tw
from tests.ordinary.solar.plan import OUTLET_A, VOLTS

BEGINS_H = 6


class Study(NamedTuple):
    kwh: float
    solar_kwh: float
    """Counted from the rows of power."""
    missing_kwh: float
    reported_percent: float


def _quarters_w(day):
    return [round(each) for each in day.net_w.reshape(96, -1).mean(axis=1)]


def _study(day, run, missing_kwh):
    net_w = _quarters_w(day)
    solar_kw = (min(row["kw"], max(0, -net_w[round(row["hour"] * 4)]) / 1_000) for row in run.power)
    kwh = sum(row["kw"] for row in run.power) / 4
    return Study(kwh, sum(solar_kw) / 4, max(missing_kwh), run.solar_percent)


def replayed(day, **control):
    sessions = [
        {"arrival": car.comes, "departure": car.ready, "kwh": car.kwh, "max_kw": car.power_w / 1e3}
        for car in day.cars
    ]
    building_kw = [each / 1_000 for each in _quarters_w(day)]
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".*no surplus")
        run = tw.replay(sessions, limit_kw=day.fuse_a * 0.69, building_kw=building_kw, **control)
    return _study(day, run, [row["missing_kwh"] for row in run.sessions])


def simulated(day, **control):
    def vehicle(number, car):
        charge = {"step": "charge", "energy_wh": round(car.kwh * 1_000), "budget": "30"}
        charge["leaves_s"] = round((car.ready - BEGINS_H) * 3_600)
        table = {"name": f"car{number}", "place": "yard", "funds": "50", "charge_percent": 10}
        table |= {"phases": car.phases, "starts_s": round((car.comes - BEGINS_H) * 3_600)}
        return table | {"itinerary": [charge]}

    options = {"building_w": _quarters_w(day), "step_s": 900}
    tariff = {"elements": [{"kind": "energy", "price": 0.3}]}
    site = {
        "name": "office",
        "place": "yard",
        "site_power_w": day.fuse_a * 3 * VOLTS,
        "outlets": [{"name": name, "power_w_max": OUTLET_A * 3 * VOLTS} for name in "abcd"],
        "meter": {"driver": "simulated", "options": options},
        "pricing": {"published": True, "tariff": tariff},
    }
    town = {"begins_at": f"0{BEGINS_H}:00", "place": [{"name": "yard", "position_m": [0, 0]}]}
    town |= {"charger": [site | control]}
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".*no surplus")
        run = tw.simulate(town | {"vehicle": [vehicle(*each) for each in enumerate(day.cars)]})
    return _study(day, run, [step["wanted_kwh"] - step["kwh"] for step in run.steps])
