"""What a driver can do besides is declared, never guessed."""

from charger_agent import Capability, cable_of
from charger_agent.drivers import shortest_limit_s
from charger_agent.drivers.contract import DeviceBudget
from charger_agent.drivers.simulated import SimulatedCharger
from tests.support.bench_clock import BenchClock
from tests.support.drivers.setups import driver_setup


class Undeclared(SimulatedCharger):
    """A driver that has a cable's calls and does not declare them."""

    capabilities = frozenset[Capability]()


def test_cable_control_is_used_only_if_the_driver_declares_that_capability() -> None:
    """Methods that merely have the right names are not used."""
    setup = driver_setup(power_w_max=1, clock=BenchClock())
    declared = SimulatedCharger(setup)
    assert cable_of(declared) is declared
    assert cable_of(Undeclared(setup)) is None


class Rested(SimulatedCharger):
    """A driver whose device is read each five seconds."""

    budget = DeviceBudget(read_s=5.0)


def test_minimum_limit_lifetime_is_longer_for_a_rarely_polled_device() -> None:
    driver = Rested(driver_setup(power_w_max=1, clock=BenchClock()))
    assert shortest_limit_s(driver, speed=1.0) == 15.0
    assert shortest_limit_s(driver, speed=60.0) == 0.0
