"""Runs one charging strategy in a replay and a simulation; with matplotlib, it also plots them."""

from importlib.util import find_spec
from pathlib import Path

import tangleway as tw


def cheap_hours(site):
    """Pause each car that has enough cheaper time ahead, even if it must share the connection."""
    watts = {}
    for car in site.cars:
        ahead = site.prices[: int(max(0, min(car.leaves_in_s, 86_400)) // 900)]
        cheaper_h = sum(price < site.prices[0] for price in ahead) / 4
        if cheaper_h * min(car.power_w_max, site.limit_w / len(site.cars)) > 1.2 * car.missing_wh:
            watts[car.outlet] = 0
    return watts


if __name__ == "__main__":  # A real site imports this file: control = "cheap_hours:cheap_hours"
    sessions = [{"arrival": 8, "departure": 17, "kwh": 15}] * 4
    prices = [0.20 if hour in range(11, 15) else 0.40 for hour in range(24)]

    town = tw.read_scenario(Path(__file__).with_name("town.toml")) | {"begins_at": "08:00"}
    charge = {"step": "charge", "energy_wh": "15 kWh", "leaves_s": "17:00"}
    staff = {"name": "staff", "count": 4, "place": "office", "itinerary": [charge]}
    office = town["charger"][0] | {"site_power_w": "22 kW"}
    midday = {"from_hour": 11, "until_hour": 15, "percent": 50}
    office["pricing"] = {"follows_clock": True, "hours": [midday]}
    results = {}
    for name, control in {"uncontrolled": lambda _: {}, "cheap hours": cheap_hours}.items():
        fast = tw.replay(sessions, limit_kw=22, prices=prices, control=control)
        full = tw.simulate(town | {"vehicle": [staff], "charger": [office | {"control": control}]})
        results[f"{name}, replay"] = fast.power, sum(row["cost"] for row in fast.sessions)
        results[f"{name}, simulation"] = full.power, sum(row["paid"] for row in full.steps)
    print("\n".join(f"{label}: {total:.2f}" for label, (_, total) in results.items()))

    if find_spec("matplotlib"):
        import matplotlib.pyplot as plt

        figure, (load, cost) = plt.subplots(1, 2, figsize=(11, 4), layout="constrained")
        for label, (power, total) in results.items():
            hours = [row["hour"] for row in power]
            kw = [row["kw"] for row in power]
            load.step(hours, kw, "-" if "replay" in label else "--", where="post", label=label)
            cost.bar_label(cost.barh(label, total), fmt="%.2f", label_type="center")
        load.set(xlabel="hour of the day", ylabel="load (kW)", ylim=(0, 30))
        load.legend(ncols=2, loc="upper center", fontsize="small")
        cost.set(xlabel="cost")
        figure.savefig("cheap_hours.png")
