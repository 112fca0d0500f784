"""Four vans sell energy to their depot in the evening peak. Is that better than only waiting?"""

import tangleway as tw


def evening_peak(site: tw.SiteState) -> dict[str, int]:
    """Buy from 18:00 to 20:00 for at most 0.60, and charge only after midnight."""
    if site.hour < 12:
        return {}
    is_peak = 18 <= site.hour < 20
    return {car.outlet: -7_000 if is_peak and car.sells_at <= 0.60 else 0 for car in site.cars}


depot = {"outlets": 4, "site_power_w": "44 kW", "price": "0.30", "funds": "30"}
town = {"begins_at": "17:00", "charger": [depot | {"control": evening_peak}]}
vans = {"name": "van", "count": 4, "charge_percent": 60}

charge = {"step": "charge", "energy_wh": "12 kWh", "leaves_s": "07:00"}
sells = {"price": "0.52", "energy_wh": "10 kWh", "keeps_percent": 30}
for name, step in {"only waiting": charge, "selling": charge | {"sells": sells}}.items():
    run = tw.simulate(town | {"vehicle": [vans | {"itinerary": [step]}]})
    van = run.steps[0]
    peak_kwh = sum(row["kw"] / 4 for row in run.power if 18 <= row["hour"] < 20)
    print(
        f"{name}: a van buys {van['kwh']:.2f} kWh, sells {van['sold_kwh']:.2f} kWh, spends"
        f" {van['paid'] - van['earned']:.2f} in all, and leaves with {van['charge_percent']:.1f} %."
        f" The depot draws {peak_kwh:.1f} kWh in the peak."
    )
