"""Plays a generated study, and decides whether it is true or has said why not."""

import warnings
from itertools import combinations

import tangleway as tw
from tests.ordinary.studies.generator import SLIPS
from tests.ordinary.studies.judge import MOMENT, Judge

GOOD = ("true", "told the right cause")
VERDICTS = (*GOOD, "silently wrong", "refused, or failed a check", "needlessly warned")
MONEY = {"daily_spend_max", "price", "maximum", "prices_plus", "budget", "funds"}


def play(scenario):
    """Return the run, or None, and all that its user was told."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        try:
            return tw.simulate(scenario), [str(each.message) for each in caught]
        except tw.TanglewayError as error:
            return None, [str(error)]
        except Exception as error:  # noqa: BLE001 (a crash is a verdict, too)
            return None, [f"crashed with {type(error).__name__}"]


def doubled(value, key=""):
    if isinstance(value, list):
        return [doubled(each) for each in value]
    if not isinstance(value, dict):
        return f"{2 * float(value):.2f}" if key in MONEY else value
    if key == "classes":
        return {name: doubled(each, "price") for name, each in value.items()}
    more = {"prices_percent": 200} if "prices_file" in value else {}
    more |= (
        {"purse": doubled(value.get("purse", {})) | {"toll_max": "10"}}
        if "itinerary" in value
        else {}
    )
    return {name: doubled(each, name) for name, each in value.items()} | more


def relation(scenario, run, number):
    """Return the faults of a twin of the scenario, whose results must be the same."""
    cars, times = scenario["vehicle"], 1
    asks = [row["arrival_h"] for row in run.steps if row["kind"] != "drive"]
    has_tie = any(abs(a - b) < MOMENT / 2 for a, b in combinations(asks, 2))
    has_choice = scenario["toll_gate"] or len(scenario["charger"]) > 1
    weighs_money = has_choice and any(car["policy"] == "balanced" for car in cars)
    if has_tie or number % 5 == 0:
        kind, twin = "another speed", scenario | {"speed": 600}
    elif weighs_money or number % 2:
        renamed = [car | {"name": f"n{n}-{car['name']}"} for n, car in enumerate(cars[::-1])]
        kind, twin = "renamed and reordered cars", scenario | {"vehicle": renamed}
    else:
        kind, twin, times = "doubled money", doubled(scenario), 2
    again, said = play(twin)
    if again is None:
        return {f"relation: {kind}": said[0]}
    rows = {(row["vehicle"].split("-")[-1], row["step"]): row for row in again.steps}
    for row in run.steps:
        other = rows[row["vehicle"], row["step"]]
        for key, scale, tolerance in (("end_h", 1, 0.1), ("kwh", 1, 0.5), ("paid", times, 0.25)):
            if abs(other[key] / scale - row[key]) > tolerance:
                return {f"relation: {kind}": f"{row['vehicle']} {key}: {row[key]}, {other[key]}"}
    return {}


def verdict(study, seed):
    """Return the verdict and the faults. Every third study that seems true gets a twin."""
    run, said = play(study.scenario)
    words = SLIPS.get(study.slip, ())
    for warning in said if run else ():
        is_about_slip = any(word in warning for word in words)
        if not is_about_slip and not Judge(study.scenario, run).confirms(warning):
            return "needlessly warned", {"warning": warning}
    if study.slip:
        said += [row["reason"] for row in run.skipped] if run else []
        if any(word in text for word in words for text in said):
            return GOOD[1], {}
    if run is None:
        return "refused, or failed a check", {f"refused: {said[0].split(':')[0]}": said[0]}
    faults = Judge(study.scenario, run).faults
    if study.slip and faults:
        faults = {f"slip: {study.slip}": f"{said[:1]} {faults}"}
    if not faults and not study.slip and seed % 3 == 0:
        faults = relation(study.scenario, run, seed // 3)
    return "silently wrong" if faults else GOOD[0], faults
