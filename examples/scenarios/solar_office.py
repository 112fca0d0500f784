"""How much solar energy do an office's cars get, with and without `control = "surplus"`?"""

import tangleway as tw

roof_kw = [max(0, 22 - 0.7 * (hour - 13) ** 2) for hour in range(24)]
office_kw = [6 if 7 <= hour < 18 else 2 for hour in range(24)]
net_kw = [load - sun for load, sun in zip(office_kw, roof_kw, strict=True)]  # Negative is export.
cars = [(7.5, 20), (8, 15), (8.5, 20), (9, 10)]  # They come at this hour, and need these kWh.

sessions = [{"arrival": hour, "departure": hour + 8, "kwh": kwh} for hour, kwh in cars]

net_w = [round(1_000 * kw) for kw in net_kw]
office = {"name": "office", "place": "yard", "site_power_w": "43 kW"}
office["outlets"] = [{"name": name, "power_w_max": "11 kW"} for name in "abcd"]
office["meter"] = {"driver": "simulated", "options": {"building_w": net_w}}
office["pricing"] = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": 0.3}]}}
town = {"begins_at": "00:00", "place": [{"name": "yard", "position_m": [0, 0]}], "vehicle": []}
for number, (hour, kwh) in enumerate(cars):
    charge = {"step": "charge", "energy_wh": f"{kwh} kWh", "stays_s": "8 h", "budget": "30"}
    car = {"name": f"car{number}", "place": "yard", "funds": "50", "charge_percent": 10}
    town["vehicle"].append(car | {"starts_s": f"{hour} h", "itinerary": [charge]})

for name, control in {"at once": None, "surplus": "surplus"}.items():
    fast = tw.replay(sessions, limit_kw=43, building_kw=net_kw, control=control)
    full = tw.simulate(town | {"charger": [office | {"control": control}]})
    kwh = sum(step["kwh"] for step in full.steps)
    print(
        f"{name}: {kwh:.0f} kWh, of which {fast.solar_percent:.0f} % are solar in the replay, and"
        f" {full.solar_percent:.0f} % in the simulation"
    )
