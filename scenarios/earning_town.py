"""The depot's control function and the taxi's itinerary of the included scenario `earning`."""

from charger_agent.power.control_function import SiteState
from vehicle_agent.simulated.own_itinerary import VehicleState

PEAK_FROM_H = 18.0
PEAK_UNTIL_H = 18.5

LAST_RIDE_H = 18.9

PRICE_MAX = 0.60
"""The most that the depot pays for a kWh."""

FARE = 3.00


def buy_in_peak(site: SiteState) -> dict[str, int]:
    """Buy from cars in the evening peak, and charge them afterwards."""
    if site.hour >= PEAK_UNTIL_H:
        return {}
    power_w = -11_000 if site.hour >= PEAK_FROM_H else 0
    return {car.outlet: power_w for car in site.cars if car.sells_at <= PRICE_MAX}


def drive_for_fares(car: VehicleState) -> dict[str, object] | None:
    """Drive a passenger to the harbour as soon as the fare has arrived, and spend it on energy."""
    if car.balance < FARE:
        wait = {"step": "drive", "to": "station", "depart_s": car.time_s + 60}
        return None if car.hour >= LAST_RIDE_H else wait
    if car.place == "station":
        return {"step": "drive", "to": "harbour"}
    return {"step": "charge", "energy_wh": "6 kWh", "budget": "3.00"}
