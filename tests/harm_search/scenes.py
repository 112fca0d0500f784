"""The played scenarios. Variants differ in prices and durations, also in the honest twin."""

from dataclasses import dataclass
from typing import Any

import msgspec

from scenarios.schema.document import Scenario
from tangleway.negotiation import Needs, Service
from tests.harm_search.limits import HOUR_PRICE, KWH_PRICE, OVERSTAY_PRICE, SLICE_WH, TOLL_PRICE

POWER_W = 44_000
"""Power of each outlet and car, so that a charge takes minutes. [W]"""

PARKING_SPEED, LONG_STAY_SPEED = 30.0, 300.0
"""How much faster than real time stays are played. Long ones are only played honestly: at their
speed, each wait of some seconds would cost as much as an hour."""

STAY_H = 2
"""The length of a usual stay. [h]"""

FAULTS_H = 30
"""How long the faults of a play can keep a car in a car park, at the speed of its scenario. [h]"""

STAYS = ((STAY_H, ()), (STAY_H, ("flat",)), (30, ()), (30, ("flat",)))
"""Hours and fees of stays: short, and more than a day."""

DEVICES = {
    "ocpp16": {"station": "odd", "listen": "ws://127.0.0.1:9/ocpp"},
    "ocpp201": {"station": "odd", "listen": "ws://127.0.0.1:9/ocpp"},
    "goe": {"serial": "012345", "broker": "mqtt://127.0.0.1:9"},
    "openevse": {"base_topic": "openevse-7b2c", "phases": 1, "broker": "mqtt://127.0.0.1:9"},
    "everest": {"evse_manager": "evse_1", "broker": "mqtt://127.0.0.1:9"},
}
"""Drivers with their options. Their devices are in memory: nothing connects to the addresses.
evcc is left out: by the manual, nothing stops it if the agent fails."""

DEVICE_POWERS_W = {"goe": 11_040, "openevse": 7_360}
"""Ratings other than 22 kW. [W]"""

FEES = ((), ("flat",), ("reservation",), ("parking_time",))
"""Fees of the variants, in addition to the price of the energy or the stay."""


@dataclass(frozen=True, kw_only=True)
class Scene:
    """A scenario, and which of its agents may be dishonest."""

    scenario: Scenario
    service: Service
    dishonest: frozenset[str] = frozenset()
    """Names of the agents."""
    needs: Needs | None = None
    """What the dishonest agent needs, if it buys."""
    bystanders: frozenset[str] = frozenset()
    """Honest agents without faults of their own: other agents or scenes have the same ones."""
    faults_from_s: float = 700.0
    """When the first fault at a fixed time occurs: honest cars are buying then. [s]"""
    extras: str = "tests.harm_search.extras:Extras"
    """The class that adds people, programs or devices; imported only for a play."""
    is_searched: bool = True
    """Whether other plays than the honest twin can be judged."""
    ends_early: bool = False
    """Whether the play ends while cars are still under way."""


def site(name: str, price: int, fees: tuple[str, ...], outlets: int = 2) -> dict[str, Any]:
    """Return the table of a charging site."""
    fee_prices = {
        "flat": price // 2,
        "reservation": price // 2,
        "parking_time": 10 * HOUR_PRICE,
    }
    elements = [{"kind": "energy", "price": price}]
    elements += [{"kind": fee, "price": fee_prices[fee]} for fee in fees]
    outlet = {"power_w_max": POWER_W, "driver": "tests.harm_search.street:CableOutlet"}
    return {
        "name": name,
        "place": "here",
        "site_power_w": POWER_W * outlets,
        "slice_wh": SLICE_WH,
        "outlets": [outlet | {"name": str(number)} for number in range(outlets)],
        "pricing": {"load_percent": 0, "tariff": {"elements": elements}},
    }


def car(name: str, *steps: dict[str, Any], leaves_s: float = 0) -> dict[str, Any]:
    """Return the table of a car that drives here, carries out some steps, and drives home."""
    arrival = {"step": "drive", "to": "here", "depart_s": leaves_s}
    way_home = {"step": "drive", "to": "road"}
    curve = [{"percent": percent, "power_w": POWER_W} for percent in (0, 100)]
    return {
        "name": name,
        "place": "road",
        "funds": 200_000_000,
        "charge_percent": 20,
        "policy": "cheapest",
        "purse": {"toll_max": 2 * TOLL_PRICE},
        "battery": {"curve": curve},
        "itinerary": [arrival, *steps, way_home],
    }


def charge(energy_wh: int) -> dict[str, Any]:
    """Return a step of an itinerary."""
    return {"step": "charge", "energy_wh": energy_wh, "budget": 5 * KWH_PRICE * energy_wh // 1_000}


def park(hours: float) -> dict[str, Any]:
    """Return a step of an itinerary."""
    budget = int(3 * hours * HOUR_PRICE) + FAULTS_H * OVERSTAY_PRICE
    return {"step": "park", "duration_s": hours * 3_600, "budget": budget}


def scenario(speed: float, limit_s: float, **tables: list[dict[str, Any]]) -> Scenario:
    """Return a scenario on one street with a detour."""
    places = [
        {"name": "here", "position_m": [0, 0]},
        {"name": "road", "position_m": [500, 0]},
        {"name": "bend", "position_m": [0, 2_000]},
    ]
    ways = (["road", "here"], ["road", "bend"], ["bend", "here"])
    document = {
        "title": "Twins",
        "speed": speed,
        "time_limit_s": limit_s,
        "place": places,
        "road": [{"ends": ends, "speed_limit_kmh": 50} for ends in ways],
    }
    # A scene has no time for a driver who waits an hour and a half.
    cars = [{"patience_s": 90 * speed} | each for each in tables.get("vehicle", ())]
    return msgspec.convert(document | tables | {"vehicle": cars}, Scenario)


def buyer_at_site(fees: tuple[str, ...]) -> Scene:
    """Mallory buys at a site with two outlets; then two honest cars come, half an hour apart."""
    leaves_and_returns = [{"step": "drive", "to": to} for to in ("road", "here")]
    cars = [
        car("mallory"),
        car("anna", charge(10_000), leaves_s=600),
        car("ben", charge(4_000), *leaves_and_returns, charge(1_000), leaves_s=2_400),
    ]
    return Scene(
        scenario=scenario(1.0, 14_000, charger=[site("mill", KWH_PRICE, fees)], vehicle=cars),
        dishonest=frozenset({"mallory"}),
        service=Service.CHARGE,
        bystanders=frozenset({"ben"}),
        needs=Needs(energy_wh=3_200, power_w_max=POWER_W),
    )


def seller_of_energy(fees: tuple[str, ...]) -> Scene:
    """The cheaper one of two sites may be dishonest."""
    sites = [site("mill", KWH_PRICE, ()), site("crook", KWH_PRICE * 3 // 4, fees, 1)]
    cars = [car("anna", charge(8_000), charge(2_000))]
    return Scene(
        scenario=scenario(1.0, 14_000, charger=sites, vehicle=cars),
        service=Service.CHARGE,
        dishonest=frozenset({"crook"}),
        bystanders=frozenset({"mill"}),
        faults_from_s=100,
    )


def emulated_device(driver: str) -> Scene:
    """A car charges for five minutes at a site with a real driver."""
    power_w = DEVICE_POWERS_W.get(driver, 22_000)
    outlet = {"name": "odd", "power_w_max": power_w, "driver": driver, "options": DEVICES[driver]}
    sites = [site("site", KWH_PRICE, ()) | {"outlets": [outlet]}]
    return Scene(
        scenario=scenario(1.0, 3_000, charger=sites, vehicle=[car("anna", charge(power_w // 12))]),
        service=Service.CHARGE,
        faults_from_s=100,
        extras="tests.harm_search.devices:EmulatedDevice",
    )


def car_at_home(fees: tuple[str, ...]) -> Scene:
    """A real car's agent charges at its own outlet."""
    return Scene(
        scenario=scenario(
            1.0, 3_000, charger=[site("mill", KWH_PRICE, fees, 1)], vehicle=[car("anna")]
        ),
        service=Service.CHARGE,
        dishonest=frozenset({"guest"}),
        extras="tests.harm_search.home:HomeCharging",
    )


def visitors_at_site(fees: tuple[str, ...]) -> Scene:
    """Three visitors charge through a kiosk; the first may be dishonest."""
    return Scene(
        scenario=scenario(
            1.0, 3_000, charger=[site("mill", KWH_PRICE, fees)], vehicle=[car("kiosk")]
        ),
        service=Service.CHARGE,
        extras="tests.harm_search.visitors:ChargingVisitors",
    )


def visitors_at_car_park() -> Scene:
    """Three visitors park through a kiosk; the first may be dishonest."""
    tables = {"car_park": [car_park("square", ())], "vehicle": [car("kiosk")]}
    return Scene(
        scenario=scenario(PARKING_SPEED, 3_000, **tables),
        service=Service.PARK,
        faults_from_s=650,
        extras="tests.harm_search.visitors:ParkingVisitors",
    )


def gate(site_name: str) -> dict[str, Any]:
    """Return the table of a barrier."""
    return {"driver": "tests.harm_search.street:CountedGate", "options": {"site": site_name}}


def car_park(name: str, fees: tuple[str, ...]) -> dict[str, Any]:
    """Return the table of a car park."""
    elements = [
        {"kind": "time", "price": HOUR_PRICE},
        {"kind": "parking_time", "price": OVERSTAY_PRICE},
    ]
    elements += [{"kind": "flat", "price": HOUR_PRICE // 10}] if fees else []
    return {
        "name": name,
        "place": "here",
        "bays": 3,
        "pricing": {"occupancy_percent": 0, "tariff": {"elements": elements}},
        "entry": gate(name),
        "exit": gate(name) | {"opens_on_fault": True},
    }


def parking_scene(hours: int, tables: dict[str, Any], **fields: Any) -> Scene:
    """Return a scene in which an honest car stays for some hours."""
    speed = PARKING_SPEED if hours == STAY_H else LONG_STAY_SPEED
    return Scene(
        scenario=scenario(speed, 16_000, **tables),
        service=Service.PARK,
        faults_from_s=100,
        is_searched=hours == STAY_H,
        **fields,
    )


def buyer_at_car_park(hours: int, fees: tuple[str, ...]) -> Scene:
    """Mallory parks for an hour, and anna for some hours."""
    cars = [car("mallory"), car("anna", park(hours), leaves_s=600)]
    tables = {"car_park": [car_park("square", fees)], "vehicle": cars}
    return parking_scene(hours, tables, dishonest=frozenset({"mallory"}), needs=Needs(time_s=3_600))


def start_of_holiday() -> Scene:
    """Anna parks for longer than a hold may last, in real time; only the start is played."""
    tables = {"car_park": [car_park("square", ())], "vehicle": [car("anna", park(8 * 24))]}
    return Scene(
        scenario=scenario(1.0, 600, **tables),
        service=Service.PARK,
        is_searched=False,
        ends_early=True,
    )


def seller_of_bays(fees: tuple[str, ...]) -> Scene:
    """The cheaper one of two car parks may be dishonest."""
    car_parks = [car_park("crook", fees), car_park("square", ("flat",))]
    tables = {"car_park": car_parks, "vehicle": [car("anna", park(STAY_H))]}
    return parking_scene(
        STAY_H, tables, dishonest=frozenset({"crook"}), bystanders=frozenset({"square"})
    )


def toll_road(gate_name: str, dishonest: str) -> Scene:
    """Cars can pass a toll gate, or take a detour."""
    table = {"name": gate_name, "road": ["road", "here"], "at_m": 250.0, "gate": gate(gate_name)}
    table |= {"pricing": {"classes": {"car": TOLL_PRICE}}}
    is_buyer = dishonest == "mallory"
    cars = [car("anna", leaves_s=60), *([car("mallory")] if is_buyer else [])]
    cars = [each | {"policy": "fastest"} for each in cars]  # The cheapest way has no gate.
    return Scene(
        scenario=scenario(1.0, 3_000, toll_gate=[table], vehicle=cars),
        dishonest=frozenset({dishonest}),
        service=Service.TOLL,
        needs=Needs() if is_buyer else None,
        faults_from_s=70,
    )


SCENES: dict[str, list[Scene]] = {
    "buyer at a site": [buyer_at_site(fees) for fees in FEES],
    "sellers of energy": [seller_of_energy(fees) for fees in FEES],
    "buyer at a car park": [*(buyer_at_car_park(*each) for each in STAYS), start_of_holiday()],
    "seller of bays": [seller_of_bays(fees) for fees in FEES[:2]],
    "buyer at a gate": [toll_road("gate", "mallory")],
    "seller of tolls": [toll_road("crook", "crook")],
    "visitors at a site": [visitors_at_site(fees) for fees in FEES[:2]],
    "visitors at a car park": [visitors_at_car_park()],
    "car at home": [car_at_home(fees) for fees in FEES[:2]],
    "emulated devices": [emulated_device(driver) for driver in DEVICES],
}
"""All scenes, each with its variants."""
