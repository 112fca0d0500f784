"""The agents of a garage's cars: the product's `Vehicle`, with a source that reads the cable."""

from functools import partial
from pathlib import Path
from unittest.mock import patch

import tangleway as tw
from ledger_core import TOKEN
from tests.ordinary.nights.plan import time_of_day
from tests.support.town.town import key_of
from tests.visits.virtual_time import wait
from vehicle_agent import HomeChargeRequest
from vehicle_agent.drivers import CarDataOptions, CarSignals
from vehicle_agent.real import CarBuyer, RealCar

GARAGE_AT = (48.0, 11.0)
BATTERY_KWH, EFFICIENCY = 75, 0.9


async def start_agents(garage):
    site, enter = garage.site, garage.site.stack.enter_context
    enter(patch.object(CarBuyer, "open", lambda name, **_: garage.buyer(CarBuyer, name)))
    enter(patch("tangleway.scripting.vehicle.read_card", lambda file: Path(file).name))
    enter(patch("tangleway.scripting.vehicle.folder_of", lambda _: None))
    enter(patch("tangleway.scripting.vehicle.log_quietly", lambda: None))
    enter(patch("tangleway.scripting.vehicle.RealCar", partial(_real_car, garage)))
    stays = [each for each in garage.night.stays if each.payer == "agent" or each.has_agent]
    for stay in {each.outlet: each for each in reversed(stays)}.values():
        await site.town.grant(f"car{stay.outlet}", 400 * TOKEN)
        site.beside(_run_agent(garage, stay))


def _real_car(garage, settings, buyer, **more):
    for stay in garage.night.stays:
        if stay.has_wish and Path(settings.card).name == f"car{stay.outlet}":
            data = CarDataOptions(plugged="plugged", charging="charging")
            charge_request = HomeChargeRequest(
                seller=garage.site.name, outlet=str(stay.outlet), at_most=40 * TOKEN, data=data
            )
            more |= {"charge_request": charge_request, "signals": CarSignals(buyer.runtime.clock)}
    return RealCar(settings, buyer, **more)


def _settings(stay, seller):
    settings = {
        "card": f"car{stay.outlet}",
        "sellers": [f"{seller}@{key_of(seller).public_key.hex()[:12]}"],
        "capacity_wh": BATTERY_KWH * 1000,
        "to_percent": 100,
        "data": {"reports_every_s": stay.every_s},
        "purse": {"daily_spend_max": stay.daily_limit},
    }
    if stay.ready:
        settings["ready_by"] = time_of_day(stay.ready)
    if stay.minimum_kwh is not None:
        settings["minimum_wh"] = f"{stay.minimum_kwh} kWh"
    if stay.has_own_outlet:
        settings["outlets"] = {seller: str(stay.outlet)}
    return settings


async def _run_agent(garage, first):
    bay = garage.bays[first.outlet]

    def report(line):
        garage.note(bay.stay or first, line)

    await garage.until(first.comes - 0.08)
    async with tw.Vehicle.open(tell=report, **_settings(first, garage.site.name)) as car:
        while True:
            car.report(latitude=GARAGE_AT[0], longitude=GARAGE_AT[1], speed_kmh=0, **_signals(bay))
            await wait(first.every_s)


def _signals(bay):
    if (stay := bay.stay) is None:
        return {"plugged": False, "charging": False}
    lacks_kwh = max(0, stay.kwh - bay.kwh) * EFFICIENCY
    return {
        "plugged": True,
        "charging": bay.outlet.power_w > 0 and (stay.heat_is_charge or lacks_kwh > 0.01),
        "charge_percent": round(stay.own_limit - lacks_kwh / BATTERY_KWH * 100, 1),
    }
