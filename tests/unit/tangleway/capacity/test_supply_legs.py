"""On split-phase and 208 V supplies of 100 A, the busiest leg decides what the cars get."""

import random

import pytest
import structlog

from charger_agent import OutletSettings
from charger_agent.power.grid_connection import connection_parts
from tangleway.capacity import ImportCapacity, MeterSettings
from tangleway.capacity.building_load import PhasePowers
from tangleway.runtime import DevicePorts
from tangleway.runtime.clock import ManualClock
from tests.support.town.shops import charger

AC = OutletSettings(name="a", power_w_max=6_656)


def free_w(volts, legs_w, *, cars_w=0, outlet=AC, site_w=0):
    settings = charger(
        outlets=(outlet,),
        site_power_w=site_w or 100 * volts,
        site_phases=1,
        site_voltage_v=volts,
        meter=MeterSettings(options={"topic": "meter"}),
    )
    ports = DevicePorts(clock=ManualClock(), random=random.Random(1), log=structlog.get_logger())
    capacity = ImportCapacity(settings.site_power_w, clock=ports.clock)
    meter, _ = connection_parts(settings, capacity, ports, outlets_w=lambda: cars_w)
    meter.receive(PhasePowers(legs_w))
    return capacity.power_w()


@pytest.mark.parametrize("cars_a", [0, 24])
@pytest.mark.parametrize(
    ("volts", "legs_a", "free_a"),
    [
        (240, (70, 20), 30),
        (240, (0, 70), 30),
        (240, (70, 20, 0.1), 30),
        (208, (55, 55, 55), 45),
        (208, (55, 40, 40), 45),
        (208, (20, 70), 30),
    ],
)
def test_cars_get_the_current_left_on_the_most_loaded_leg(volts, legs_a, free_a, cars_a):
    cars_w = cars_a * volts
    legs_w = [120 * amperes + (cars_w / 2 if leg < 2 else 0) for leg, amperes in enumerate(legs_a)]
    assert free_w(volts, legs_w, cars_w=cars_w) / volts == pytest.approx(free_a, abs=0.1)


@pytest.mark.parametrize(("volts", "channels_w"), [(240, (2, 918, 0)), (230, (500, 420))])
def test_channels_of_a_single_phase_supply_are_summed_not_treated_as_legs(volts, channels_w):
    assert free_w(volts, channels_w) == 100 * volts - 920


@pytest.mark.parametrize(
    "outlet",
    [
        OutletSettings(name="a", power_w_max=30_000),
        OutletSettings(name="a", power_w_max=15_000, options={"phases": "dc"}),
    ],
)
def test_a_dc_station_at_208_volts_loads_all_three_legs(outlet):
    legs_w = [120 * amperes + 3_000 for amperes in (70, 20, 20)]
    assert free_w(208, legs_w, cars_w=9_000, outlet=outlet, site_w=36_000) == 3 * 120 * 30
