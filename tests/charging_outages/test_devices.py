"""The nights leave out no driver, and the manual names the devices that recognise a car."""

import re
import tomllib
from pathlib import Path

from charger_agent.drivers import modbus
from charger_agent.drivers.loading import DRIVERS
from tests.charging_outages.outlet import COUNTS_PER_CAR
from tests.support.modbus.boxes import BOXES

MANUAL = Path(__file__).parents[2] / "docs" / "reference/site-rules.md"

MAPS = {
    path.stem: "car_energy" in tomllib.loads(path.read_text())
    for path in Path(modbus.__file__).parent.rglob("*.toml")
}
"""Whether each register map tells cars apart."""


def test_outage_tests_cover_every_device_driver_and_emulated_register_map():
    """A simulated car is connected by its sale, so no other car can take its place."""
    emulated_maps = {name for name in BOXES if MAPS[name]}
    assert set(COUNTS_PER_CAR) == set(DRIVERS) - {"modbus", "simulated"} | emulated_maps


def test_manual_lists_exactly_the_modbus_wallboxes_that_can_detect_a_change_of_car():
    (row,) = re.findall(r"\| Modbus: (.*) \| this car's energy \|", MANUAL.read_text())
    assert set(re.findall(r"\w+", row)) == {name for name, tells_cars in MAPS.items() if tells_cars}
