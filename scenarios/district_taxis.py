"""The itinerary of the taxis in the included scenario `district`."""

from vehicle_agent.simulated.own_itinerary import VehicleState

SHIFT_ENDS_H = 15.0

STOPS = (
    *("station-high", "market-church", "foundry-park", "dock-mill"),
    *("oak-school", "elm-church", "birch-hill"),
)
"""Where passengers want to go, on both banks."""

WAIT_S = (600, 3_000)
"""The range of the wait for the next passenger. [simulated s]"""


def next_ride(car: VehicleState) -> dict[str, object] | None:
    """Drive passengers until the shift ends, and charge when the battery is low."""
    if car.hour >= SHIFT_ENDS_H:
        return None
    if car.charge_percent < 20 and not car.skipped:
        return {"step": "charge", "to_percent": 70}
    stop = car.random.choice([each for each in STOPS if each != car.place])
    return {"step": "drive", "to": stop, "depart_s": car.time_s + car.random.uniform(*WAIT_S)}
