"""A controller lowers a depot's limit while the town's load is high. Do the vans still fill up?"""

import tangleway as tw

TOWN_KW = 90

vans = {"name": "van", "count": 4, "charge_percent": 20, "starts_s": "17:00"}
overnight = {"step": "charge", "seller": "depot", "energy_wh": "30 kWh", "leaves_s": "23:00"}
shoppers = {"name": "shopper", "count": 4, "charge_percent": 30, "vary": {"delay_s": [0, "2 h"]}}
quick = {"step": "charge", "seller": "market", "energy_wh": "20 kWh"}
scenario = {
    "begins_at": "17:00",
    "charger": [
        {"name": "depot", "outlets": 4, "price": "0.30"},
        {"name": "market", "outlets": 3, "price": "0.55"},
    ],
    "vehicle": [vans | {"itinerary": [overnight]}, shoppers | {"itinerary": [quick]}],
}


def steered() -> tw.Simulation:
    """Give the depot whatever the market leaves of the town's power, every five minutes."""
    with tw.start(scenario) as town:
        while state := town.state:
            left_kw = min(88, TOWN_KW - state.sellers["market"]["kw"])
            if left_kw != state.sellers["depot"]["limit_kw"]:
                town.set("depot", limit_w=1000 * left_kw)
            town.step("5 min")
        return town.finish()


for name, run in {"uncontrolled": tw.simulate(scenario), "controlled": steered()}.items():
    hours = {row["hour"] for row in run.power}
    peak_kw = max(sum(row["kw"] for row in run.power if row["hour"] == hour) for hour in hours)
    vans_kwh = sum(row["kwh"] for row in run.steps if row["seller"] == "depot")
    print(f"{name}: peak {peak_kw:.0f} kW, {len(run.changes)} changes, vans get {vans_kwh:.0f} kWh")
