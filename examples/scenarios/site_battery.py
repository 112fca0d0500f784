"""A site with solar power: what does a stationary battery save, and how much more do cars get?"""

import math

import tangleway as tw

LIMIT_KW = 20
BATTERY_KW = 30
EFFICIENCY = 0.95
STEP_H = 0.25

roof_kw = [max(0, 30 * math.sin((hour - 5.5) * math.pi / 12)) for hour in range(24)]
building_kw = [4 - kw for kw in roof_kw]  # A negative load is a surplus.
vans = [
    {"arrival": 24 * day + 17 + n / 2, "departure": 24 * day + 22, "kwh": 30, "max_kw": 22}
    for day in range(3)
    for n in range(4)
]

for capacity_kwh in (0, 50, 100):
    site = tw.ReplaySite(
        vans, limit_kw=LIMIT_KW, prices=0.30, building_kw=building_kw, whole_days=True
    )
    stored_kwh = 0
    cost = 0
    missing_kwh = 0
    while site.state:
        # A van that is almost full spreads its rest over the step, and leaves power to the others.
        cars = site.state.cars
        watts = {car.outlet: min(car.power_w_max, car.missing_wh / STEP_H) for car in cars}
        # Store a surplus, and supply whatever the connection cannot.
        demand_kw = site.building_kw + sum(watts.values()) / 1000
        if demand_kw < 0:
            kw = min(-demand_kw, BATTERY_KW, (capacity_kwh - stored_kwh) / EFFICIENCY / STEP_H)
            stored_kwh += kw * EFFICIENCY * STEP_H
        else:
            needed_kw = demand_kw - LIMIT_KW if cars else demand_kw
            kw = -min(max(0, needed_kw), BATTERY_KW, stored_kwh * EFFICIENCY / STEP_H)
            stored_kwh += kw / EFFICIENCY * STEP_H
        row = site.step(watts, other_kw=kw)
        cost += row["grid_cost"]
        missing_kwh += row["missing_kwh"]
    print(f"{capacity_kwh:3} kWh: the site pays {cost:.2f}, and vans lack {missing_kwh:.1f} kWh")
