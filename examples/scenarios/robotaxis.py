"""Robotaxis take random rides until noon, and charge when they are low."""

from pathlib import Path

import tangleway as tw

town = tw.read_scenario(Path(__file__).with_name("town.toml"))
places = [place["name"] for place in town["place"]]


def next_step(car: tw.VehicleState) -> dict[str, object] | None:
    """Return what a taxi does next."""
    if car.hour >= 12:
        return None
    if car.charge_percent < 20:
        return {"step": "charge", "to_percent": 60}
    destination = car.random.choice([place for place in places if place != car.place])
    hailed_s = car.time_s + car.random.expovariate(1 / 300)
    return {"step": "drive", "to": destination, "depart_s": hailed_s}


taxis = {"name": "taxi", "count": 4, "place": "home", "itinerary": next_step}
town["vehicle"] = [taxis | {"vary": {"charge_percent": [25, 40]}}]
run = tw.simulate(town)

charges = [step for step in run.steps if step["kind"] == "charge"]
for step in charges:
    print(f"{step['vehicle']} at {step['arrival_h']:.1f} h: {step['kwh']:.1f} kWh")
print(f"{len(run.steps) - len(charges)} rides, {len(charges)} charges, {len(run.skipped)} given up")
