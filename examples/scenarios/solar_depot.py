"""What does a solar roof change at a depot with a building and day-ahead prices?

Two vans charge by day, and two by night. The prices in day_ahead.csv are invented.
"""

from pathlib import Path

import tangleway as tw


def vans(name, comes, leaves):
    charge = {"step": "charge", "energy_wh": "40 kWh", "leaves_s": leaves}
    van = {"name": name, "count": 2, "charge_percent": 10}
    return van | {"starts_s": comes, "itinerary": [charge]}


building_w = [24_000 if 7 <= hour < 18 else 5_000 for hour in range(24)]
roof_w = [max(0, 25_000 - 700 * (hour - 13) ** 2) for hour in range(24)]
depot = {"name": "depot", "site_power_w": "30 kW", "price": "0.35"}  # where the file has no price
depot["outlets"] = [{"power_w_max": "11 kW"}] * 2
depot["meter"] = {"driver": "simulated", "options": {"building_w": building_w}}
depot["pricing"] = {"prices_file": Path(__file__).with_name("day_ahead.csv"), "prices_plus": 0.15}
town = {
    "begins_at": "2026-06-01 08:00",
    "vehicle": [vans("day", "08:00", "16:00"), vans("night", "18:00", "06:00")],
}

runs = {}
for case, sun in {"no roof": None, "solar roof": {"surplus_w": roof_w}}.items():
    run = tw.simulate(town | {"charger": [depot | {"sun": sun}]})
    runs[case] = run
    missing = sum(step["wanted_kwh"] - step["kwh"] for step in run.steps)
    paid = sum(step["paid"] for step in run.steps)
    print(f"{case}: {missing:.0f} kWh missing, {paid:.2f} paid")
run.save_page("depot.html")
