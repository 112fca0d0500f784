"""An outlet counts with the power that really flows, whatever its device has confirmed."""

import asyncio

import pytest
from msgspec.structs import replace

from charger_agent import OutletSettings
from charger_agent.drivers import ChargerStatus, ConnectionState, MeterValue
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.power.outlet_draw import EXCEEDS_S, IGNORES_S
from charger_agent.sale.outlet_watch import WATCH_S
from tangleway.capacity import MeterSettings
from tangleway.runtime import DeliveryOverError, end_tasks
from tests.unit.charger_agent.site_bench import SPEED, Site

SITE_W = 22_000

READ_S = 5.0
"""How often the meters are read here. [simulated s]"""


class Overruled(SimulatedCharger):
    """A charger whose limits another program changes as soon as they are set."""

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        """Confirm a limit, and allow the rated power."""
        await super().set_limit(SITE_W, valid_for_s=valid_for_s)


class Lent(SimulatedCharger):
    """A charger at which somebody charges with the owner's card."""

    capabilities = frozenset()

    async def status(self) -> ChargerStatus:
        """Return that a car charges."""
        return ChargerStatus(connection=ConnectionState.CHARGING, enabled=False, limit_w=0)


def outlet(name: str, driver: type[SimulatedCharger] = SimulatedCharger) -> OutletSettings:
    """Return an outlet that may use all of the site's power."""
    return OutletSettings(
        name=name,
        power_w_max=SITE_W,
        driver=f"{driver.__module__}:{driver.__name__}",
        options={"ripple": 0.0},
    )


async def test_a_charger_that_ignores_its_limit_causes_no_lasting_overload() -> None:
    """The other car waits from then on, and the charger is off when the site has less power."""
    site = Site(outlets=(outlet("a", Overruled), outlet("b")), site_power_w=SITE_W)
    await site.backend.open()
    cars = [await site.charge(1), await site.charge(2)]
    over_s = []
    for turn in range(20):
        await site.run(READ_S, *cars)
        if sum(site.backend.power.powers_w.values()) > SITE_W:
            over_s.append((turn + 1) * READ_S)
    assert 0 < max(over_s) <= EXCEEDS_S + 2 * READ_S
    site.backend.site.capacity_w = SITE_W // 2
    site.backend.power.share(site_power_w=SITE_W // 2)
    await site.run(2 * READ_S, *cars)
    assert sum(site.backend.power.powers_w.values()) <= SITE_W // 2


async def test_charge_ends_if_a_charger_that_ignores_limits_needs_more_than_the_site_has() -> None:
    site = Site(outlets=(outlet("a", Overruled),), site_power_w=SITE_W // 2)
    await site.backend.open()
    car = await site.charge(1)
    await site.run(EXCEEDS_S + IGNORES_S, car)
    assert site.backend.drivers["a"].power_w == 0
    with pytest.raises(DeliveryOverError, match="its rated power is more than the site has"):
        await site.backend.deliver(car, SITE_W)


class SaysTooMuch(SimulatedCharger):
    """A charger that reports a thousand times its power."""

    async def meter(self) -> MeterValue:
        """Return the meter value, with a wrong power."""
        value = await super().meter()
        return replace(value, power_w=value.power_w * 1_000)


async def test_reported_power_that_the_energy_register_does_not_confirm_is_not_reserved() -> None:
    """The device uses a wrong unit, so both cars keep charging."""
    site = Site(outlets=(outlet("a", SaysTooMuch), outlet("b")), site_power_w=SITE_W)
    await site.backend.open()
    cars = [await site.charge(1), await site.charge(2)]
    await site.run(IGNORES_S + 2 * READ_S, *cars)
    assert site.limits_w() == {"a": SITE_W // 2, "b": SITE_W // 2}


async def test_a_charger_that_follows_its_limit_late_gets_limits_again() -> None:
    """It counts with its rated power for a moment, and is not taken for one without limits."""
    site = Site(outlets=(outlet("a", Overruled), outlet("b")), site_power_w=SITE_W)
    await site.backend.open()
    cars = [await site.charge(1), await site.charge(2)]
    await site.run(EXCEEDS_S + 2 * READ_S, *cars)
    assert site.limits_w()["b"] == 0
    Overruled.set_limit, deaf = SimulatedCharger.set_limit, Overruled.set_limit
    try:
        await site.run(IGNORES_S, *cars)
    finally:
        Overruled.set_limit = deaf
    assert site.limits_w() == {"a": SITE_W // 2, "b": SITE_W // 2}


@pytest.mark.parametrize("building_w", [None, 0])
async def test_power_of_a_car_without_a_sale_is_counted_once_with_or_without_a_site_meter(
    building_w: int | None,
) -> None:
    """A meter at the connection already includes that power."""
    meter = None
    if building_w is not None:
        meter = MeterSettings(driver="simulated", options={"building_w": [building_w]})
    site = Site(outlets=(outlet("a"), outlet("b", Lent)), site_power_w=SITE_W, meter=meter)
    await site.backend.open()
    watching = asyncio.create_task(site.backend.watch())
    await site.pass_time(3 * WATCH_S * SPEED)
    car = await site.charge(1)
    assert car.place == "a"
    await site.run(3 * WATCH_S * SPEED, car)
    await end_tasks(watching)
    assert site.backend.power.powers_w["a"] == (0 if meter is None else SITE_W)
