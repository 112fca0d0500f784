"""A depot's scenario, plain and with one ordinary setting each, for the benchmark of studies."""

import random
from typing import Any

Table = dict[str, Any]

SETTINGS = ("turns", "sun", "operator")
"""The settings whose cost is compared with that of the plain depot."""

# The site's connection at night and by day, for each car. [W]
W_PER_CAR = 2_500
SUNNY_W_PER_CAR = 4_000


def depot(cars: int, setting: str = "") -> Table:
    """Return a depot's night with one of the `SETTINGS`; with `sun`, it is a day instead."""
    outlet: Table = {"power_w_max": 11_000}
    site: Table = {"outlets": [outlet] * cars, "site_power_w": W_PER_CAR * cars, "price": "0.35"}
    match setting:
        case "turns":
            outlet["power_w_min"] = 4_140
        case "operator":
            orders = [
                {"at_s": "19:00", "limit_w": 1_500 * cars},
                {"at_s": "21:00", "limit_w": W_PER_CAR * cars},
            ]
            site["operator"] = {"driver": "simulated", "options": {"orders": orders}}
        case "sun":
            roof_w = [cars * max(0, 4_000 - 130 * (hour - 13) ** 2) for hour in range(24)]
            site |= {"site_power_w": SUNNY_W_PER_CAR * cars, "sun": {"surplus_w": roof_w}}
    comes_h, stays_h = (7, 8) if setting == "sun" else (17, 12)

    dice = random.Random(4)  # noqa: S311 (no secret is drawn from it)
    vehicles = []
    for _ in range(cars):
        comes_s = 3_600 * comes_h + 60 * dice.randint(0, 180)
        leaves_s = comes_s + 3_600 * stays_h
        charge = {"step": "charge", "energy_wh": dice.randint(8_000, 30_000), "leaves_s": leaves_s}
        vehicles.append({"starts_s": comes_s, "charge_percent": 10, "itinerary": [charge]})
    return {"begins_at": "00:00", "charger": [site], "vehicle": vehicles, "must": {"charge": cars}}
