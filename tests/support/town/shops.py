"""Sellers of a town: their settings, and how they open for a test."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

from charger_agent import ChargerSettings, OutletSettings
from charger_agent.policy import Pricing
from charger_agent.sale.charging_seller import ChargingSeller
from parking_agent import (
    DevicePorts as GatePorts,
    ParkingPricing,
    ParkingSettings,
    TollPricing,
    TollSettings,
)
from parking_agent.gates.toll_seller import TollGateSeller
from parking_agent.parking_seller import ParkingSeller
from tangleway.negotiation import Element, ElementKind, Service, Tariff
from tangleway.runtime import BaseSeller, DevicePorts, Runtime, SellerSessions
from tests.support.patience import beside
from tests.support.town.town import LEDGER, Town, key_of

ENERGY_PRICE = 400
"""What a kilowatt-hour costs at an empty charger. [base units]"""

HOUR_PRICE = 600
"""What an hour in an empty car park costs. [base units]"""

TOLL = 250
"""What a car pays at a gate. [base units]"""


def tariff(**prices: int) -> Tariff:
    """Return a tariff with a price for each named kind. [base units]"""
    elements = (Element(kind=ElementKind(kind), price=price) for kind, price in prices.items())
    return Tariff(elements=tuple(elements))


def charger(name: str = "mill", **changes: Any) -> ChargerSettings:
    """Return the settings of a site with one outlet of 22 kW."""
    values: dict[str, Any] = {
        "name": name,
        "network": "town",
        "key_file": "unused",
        "ledger": LEDGER,
        "position_m": (0.0, 0.0),
        "outlets": (OutletSettings(name="left"),),
        "site_power_w": 50_000,
        "pricing": Pricing(tariff=tariff(energy=ENERGY_PRICE)),
    }
    return ChargerSettings(**(values | changes))


def car_park(name: str = "square", **changes: Any) -> ParkingSettings:
    """Return the settings of a car park with two bays."""
    values: dict[str, Any] = {
        "name": name,
        "network": "town",
        "key_file": "unused",
        "ledger": LEDGER,
        "position_m": (0.0, 0.0),
        "bays": 2,
        "pricing": ParkingPricing(tariff=tariff(time=HOUR_PRICE, parking_time=2 * HOUR_PRICE)),
    }
    return ParkingSettings(**(values | changes))


def gate(name: str = "gate", **changes: Any) -> TollSettings:
    """Return the settings of the toll gate that the town's road map has."""
    values: dict[str, Any] = {
        "name": name,
        "network": "town",
        "key_file": "unused",
        "ledger": LEDGER,
        "position_m": (3_000.0, 0.0),
        "pricing": TollPricing(classes={"car": TOLL}),
    }
    return TollSettings(**(values | changes))


@dataclass
class Shop:
    """A seller that is open."""

    runtime: Runtime
    """The agent's connections, journal and clock."""
    backend: Any
    """What it sells."""
    desk: SellerSessions
    """Where its dialogues live."""
    serving: asyncio.Task[None]
    """Its life."""


Settings = ChargerSettings | ParkingSettings | TollSettings


def seller_of(settings: Settings, runtime: Runtime) -> tuple[str, Service, BaseSeller]:
    """Return the role, the service and a new backend of a seller."""
    account = runtime.key_pair.public_key
    clock, chance = runtime.clock, runtime.random
    match settings:
        case ChargerSettings():
            ports = DevicePorts(clock=clock, random=chance, journal=runtime.journal)
            seller: BaseSeller = ChargingSeller(settings, ports, account=account)
            return "charger", Service.CHARGE, seller
        case ParkingSettings():
            return (
                "car_park",
                Service.PARK,
                ParkingSeller(
                    settings, GatePorts(clock=clock, random=chance, secret=b"k"), account=account
                ),
            )
        case _:
            return (
                "toll",
                Service.TOLL,
                TollGateSeller(settings, GatePorts(clock=clock, random=chance), account=account),
            )


def seller_with_journal(
    settings: Settings, runtime: Runtime, usual=seller_of
) -> tuple[str, Service, BaseSeller]:
    """Like `seller_of`, but a car park keeps its cars across restarts, as real ones do."""
    if not isinstance(settings, ParkingSettings):
        return usual(settings, runtime)
    ports = DevicePorts(
        clock=runtime.clock, random=runtime.random, journal=runtime.journal, secret=b"k"
    )
    seller = ParkingSeller(settings, ports, account=runtime.key_pair.public_key)
    return "car_park", Service.PARK, seller


CAR_PARK_DETAILS = {"lost_tickets": True, "exit_for_debt": True}

ROLES = {ChargerSettings: "charger", ParkingSettings: "car_park", TollSettings: "toll"}
"""What the sellers are called in topics."""


@asynccontextmanager
async def open_shop(town: Town, settings: Settings, *, port: int = 0) -> AsyncIterator[Shop]:
    """Open a seller for the length of a block; at its end it vanishes as in a crash.

    It listens where it listened before, or some ports further.
    """
    port += 40_000 + int.from_bytes(key_of(settings.name).public_key[:2], "big") % 9_000
    async with town.runtime(settings, ROLES[type(settings)]) as runtime:
        _, service, seller = seller_of(settings, runtime)
        await seller.open()
        desk = SellerSessions.open(runtime, seller, f"tcp://127.0.0.1:{port}")
        await runtime.discovery.advertise(
            endpoint=desk.endpoint,
            services=(service,),
            position_m=settings.position_m,
            details=CAR_PARK_DETAILS if hasattr(seller, "has_exit_sensor") else {},
        )
        async with beside(desk.run()) as serving:
            yield Shop(runtime, seller, desk, serving)
