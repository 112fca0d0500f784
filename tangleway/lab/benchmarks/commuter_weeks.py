"""A long study with few sales: commuters who each have a wallbox, and charge once a week."""

from functools import partial

from ledger_core.units import S_PER_DAY, S_PER_HOUR
from vehicle_agent import VehicleState

CHARGES_BELOW_PERCENT = 40
LEAVES_FROM_HOUR = 7
WORKDAYS = 5
DAYS_PER_WEEK = 7


def commuters(cars: int, days: int) -> dict[str, object]:
    """Return the scenario. Each car drives 30 km to work on weekdays."""
    wallbox = {"place": "home", "outlets": [{"power_w_max": "11 kW"}], "price": "0.30"}
    habit = partial(_next_step, days=days)
    car = {"place": "home", "itinerary": habit, "vary": {"charge_percent": [45, 90]}}
    return {
        "begins_at": "00:00",
        "lasts_s": (days + 1) * S_PER_DAY,
        "place": [
            {"name": "home", "position_m": [0, 0]},
            {"name": "work", "position_m": [30_000, 0]},
        ],
        "road": [{"ends": ["home", "work"]}],
        "charger": [wallbox | {"name": f"box-{number}"} for number in range(cars)],
        "vehicle": [car | {"name": f"car-{number}"} for number in range(cars)],
    }


def _next_step(car: VehicleState, *, days: int) -> dict[str, object] | None:
    if car.place == "work":
        leaves_s = car.time_s + S_PER_HOUR * car.random.uniform(8, 9)
        return {"step": "drive", "to": "home", "depart_s": leaves_s}
    if car.charge_percent < CHARGES_BELOW_PERCENT:
        return {"step": "charge", "to_percent": 90, "seller": car.name.replace("car", "box")}

    day, hour = divmod(car.hour, 24)
    if hour > LEAVES_FROM_HOUR:
        day += 1
    while day % DAYS_PER_WEEK >= WORKDAYS:
        day += 1
    if day >= days:
        return None
    leaves_s = S_PER_DAY * day + S_PER_HOUR * car.random.uniform(LEAVES_FROM_HOUR, 9)
    return {"step": "drive", "to": "work", "depart_s": leaves_s}
