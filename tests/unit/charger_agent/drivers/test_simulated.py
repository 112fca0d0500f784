"""A charger made of physics counts what flows, and breaks when it is told to."""

import random

import pytest

from charger_agent import ConnectionState, DriverFaultedError, UnknownDriverError
from charger_agent.drivers.simulated import EnergyRegister, SimulatedCharger
from tests.support.bench_clock import BenchClock
from tests.support.drivers.setups import driver_setup


def test_register_integrates_power_over_time() -> None:
    """Eleven kilowatts for half an hour are five and a half kilowatt-hours."""
    meter = EnergyRegister(started_s=10, energy_wh=7)
    meter.advance(11_000, until_s=1_810)
    assert (meter.energy_wh, meter.at_s) == (5_507, 1_810)


def test_register_keeps_fractions_of_a_watt_hour_between_readings() -> None:
    """A thousand readings within one Wh add up to what one reading says."""
    often, once = EnergyRegister(started_s=0), EnergyRegister(started_s=0)
    for step in range(1, 1_001):
        often.advance(3_599, until_s=step / 250)
    once.advance(3_599, until_s=4)
    assert often.energy_wh == once.energy_wh == 3
    often.advance(3_600, until_s=4.004)
    assert often.energy_wh == 4


def test_register_does_not_count_time_twice_if_the_clock_is_set_back() -> None:
    meter = EnergyRegister(started_s=0)
    meter.advance(3_600, until_s=10)
    meter.advance(3_600, until_s=5)
    assert (meter.energy_wh, meter.at_s) == (10, 10)
    meter.advance(3_600, until_s=11)
    assert meter.energy_wh == 11


def charger(clock: BenchClock, *, seed: int = 1, **options: object) -> SimulatedCharger:
    """Return a simulated charger of 11 kW with some options."""
    return SimulatedCharger(
        driver_setup(power_w_max=11_000, options=options, clock=clock, random=random.Random(seed))
    )


async def charging(clock: BenchClock, *, seed: int = 1, **options: object) -> SimulatedCharger:
    """Return one at which a car takes all it gets."""
    driver = charger(clock, seed=seed, **options)
    await driver.open()
    driver.plug_in(99_000)
    await driver.set_limit(11_000, valid_for_s=86_400)
    await driver.enable(True)
    return driver


async def test_power_noise_is_determined_by_the_seed() -> None:
    powers = [
        (await (await charging(BenchClock(), seed=seed, ripple=0.05)).meter()).power_w
        for seed in (1, 1, 2)
    ]
    assert powers[0] == powers[1] != powers[2]


async def test_energy_does_not_depend_on_how_often_the_meter_is_read() -> None:
    energies = []
    for readings in (1, 1_000):
        clock = BenchClock()
        driver = await charging(clock, ripple=0.05)
        for _ in range(readings):
            clock.advance(3_600 / readings)
            await driver.meter()
        energies.append((await driver.meter()).energy_wh)
    assert energies[0] == pytest.approx(energies[1], abs=1)


async def test_energy_is_exact_without_noise() -> None:
    """Eleven kilowatts for an hour."""
    clock = BenchClock(50)
    driver = await charging(clock, ripple=0, energy_wh=10)
    clock.advance(3_600)
    value = await driver.meter()
    assert (value.at_s, value.energy_wh, value.power_w) == (3_650, 11_010, 11_000)


@pytest.mark.parametrize("valid_for_s", [60, 20.454545454545453, 1 / 3])
async def test_power_stops_exactly_when_a_limit_expires_between_readings(
    valid_for_s: float,
) -> None:
    clock = BenchClock()
    driver = await charging(clock, ripple=0)
    await driver.set_limit(11_000, valid_for_s=valid_for_s)
    clock.advance(3_600)
    energy_wh = (await driver.meter()).energy_wh
    assert energy_wh == pytest.approx(11_000 * valid_for_s / 3_600, abs=1)


async def test_power_stops_exactly_when_a_fault_occurs_between_readings() -> None:
    """The end of the fault does not restart the charge."""
    clock = BenchClock()
    driver = await charging(clock, ripple=0, fault_at_s=3_600, fault_for_s=60, fault="wet")
    clock.advance(3_630)
    assert (await driver.meter()).energy_wh == 11_000
    assert (await driver.status()).fault == "wet"
    with pytest.raises(DriverFaultedError, match=r"'bench' is faulted \(wet\): have it repaired"):
        await driver.enable(True)
    clock.advance(100)
    status = await driver.status()
    assert (status.connection, status.enabled) == (ConnectionState.CONNECTED, False)
    await driver.enable(True)
    clock.advance(3_600)
    assert (await driver.meter()).energy_wh == 22_000


async def test_fault_that_clears_between_two_readings_still_switches_the_charger_off() -> None:
    """Real devices behave the same way."""
    clock = BenchClock()
    driver = await charging(clock, ripple=0, fault_at_s=3_600, fault_for_s=60)
    clock.advance(7_200)
    assert (await driver.meter()).energy_wh == 11_000
    assert not (await driver.status()).enabled


async def test_charger_counts_no_energy_until_a_clock_that_was_set_back_has_caught_up() -> None:
    clock = BenchClock()
    driver = await charging(clock, ripple=0)
    clock.advance(3_600)
    await driver.meter()
    clock.advance(-1_800)
    assert (await driver.meter()).energy_wh == 11_000
    clock.advance(3_600)
    assert (await driver.meter()).energy_wh == 16_500


@pytest.mark.parametrize(
    "options",
    [{"ripple": 0.5}, {"energy_wh": -1}, {"fault_for_s": 0}, {"noise": 1}, {"ripple": "loud"}],
)
def test_invalid_driver_options_are_refused(options: dict[str, object]) -> None:
    with pytest.raises(UnknownDriverError, match=r"cannot load the driver 'simulated' .*options"):
        charger(BenchClock(), seed=1, **options)


async def test_meter_counts_from_zero_after_a_configured_reset() -> None:
    clock = BenchClock()
    driver = await charging(clock, ripple=0.0, energy_wh=500, reset_at_s=clock.story_s() + 3_600)
    clock.advance(1_800)
    assert (await driver.meter()).energy_wh == 500 + 5_500
    clock.advance(3_600)
    assert (await driver.meter()).energy_wh == 5_500


async def test_pulled_cable_stops_the_power_until_the_next_car_is_plugged_in() -> None:
    clock = BenchClock()
    driver = await charging(clock, ripple=0.0, pulled_at_s=clock.story_s() + 3_600)
    clock.advance(7_200)
    assert (await driver.meter()).energy_wh == 11_000
    assert (await driver.status()).connection is ConnectionState.AVAILABLE
    driver.plug_in(99_000)
    assert (await driver.status()).connection is ConnectionState.AVAILABLE
    driver.unplug()
    driver.plug_in(99_000)
    await driver.set_limit(11_000, valid_for_s=86_400)
    clock.advance(3_600)
    assert (await driver.meter()).energy_wh == 22_000
