"""The price of each seller goes by the time at which a car comes, not by the one that it says."""

import random
from collections.abc import Callable
from typing import Any

import pytest

from charger_agent.policy import Pricing
from charger_agent.sale.charging_seller import ChargingSeller
from parking_agent import ParkingPricing, TollPricing
from parking_agent.gates.toll_seller import TollGateSeller
from parking_agent.parking_seller import ParkingSeller
from tangleway.negotiation import HourPrice, Needs, Service
from tangleway.runtime import DevicePorts
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.errors import EarlyArrivalError
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.town.shops import TOLL, car_park, charger, gate, tariff

HOURS = (HourPrice(from_hour=9, until_hour=24, percent=10),)
"""Cheap from nine o'clock on; the clock of the tests begins at eight."""

MINUTE_US = 60_000_000

SITES: dict[Service, Callable[[DevicePorts], Any]] = {
    Service.CHARGE: lambda ports: ChargingSeller(
        charger(pricing=Pricing(tariff=tariff(energy=400), hours=HOURS)), ports, account=bytes(32)
    ),
    Service.PARK: lambda ports: ParkingSeller(
        car_park(pricing=ParkingPricing(tariff=tariff(time=600, parking_time=600), hours=HOURS)),
        ports,
        account=bytes(32),
    ),
    Service.TOLL: lambda ports: TollGateSeller(
        gate(pricing=TollPricing(classes={"car": TOLL}, hours=HOURS)), ports, account=bytes(32)
    ),
}


@pytest.mark.parametrize("service", SITES)
async def test_car_that_arrives_early_cannot_use_the_price_agreed_for_a_later_hour(
    service: Service,
) -> None:
    """It has to ask again; a few minutes early, or at the same price, it is served."""
    clock = ManualClock()
    seller = SITES[service](DevicePorts(clock=clock, random=random.Random(1)))
    await seller.open()
    at_nine_us = clock.now_us() + 61 * MINUTE_US
    needs = Needs(time_s=1_800, energy_wh=5_000, arrival_us=at_nine_us)
    memory = memory_of(service, needs)
    terms = agreed(memory, seller.offer_or_refuse(memory, call_of(memory), None))
    assert seller.reserve_or_refuse(terms) is None
    with pytest.raises(EarlyArrivalError, match="ask for a new offer"):
        await seller.arrived(memory)
    await clock.advance(57 * 60)
    await seller.arrived(memory)
    await seller.close()


@pytest.mark.parametrize("service", SITES)
async def test_a_car_that_is_early_for_the_same_price_is_served(service: Service) -> None:
    """Nothing is gained by sending it away."""
    clock = ManualClock()
    seller = SITES[service](DevicePorts(clock=clock, random=random.Random(1)))
    await seller.open()
    needs = Needs(time_s=600, energy_wh=5_000, arrival_us=clock.now_us() + 30 * MINUTE_US)
    memory = memory_of(service, needs)
    assert (
        seller.reserve_or_refuse(
            agreed(memory, seller.offer_or_refuse(memory, call_of(memory), None))
        )
        is None
    )
    await seller.arrived(memory)
    await seller.close()


async def test_toll_price_is_agreed_at_most_12_hours_ahead() -> None:
    """Otherwise, a car could name the cheapest hour of the week."""
    clock = ManualClock()
    seller = SITES[Service.TOLL](DevicePorts(clock=clock, random=random.Random(1)))
    memory = memory_of(Service.TOLL, Needs(arrival_us=clock.now_us() + 13 * 60 * MINUTE_US))
    answer = seller.offer_or_refuse(memory, call_of(memory), None)
    assert answer.reason == "prices are agreed at most 12 hours ahead: ask again later"
