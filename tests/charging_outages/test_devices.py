"""The nights leave out no driver, and the manual names the devices at which a charge ends."""

import re
import tomllib
from pathlib import Path

from charger_agent.drivers import modbus
from charger_agent.drivers.loading import DRIVERS
from tests.charging_outages.outlet import COUNTS_PER_CAR
from tests.support.modbus.boxes import BOXES

MANUAL = Path(__file__).parents[2] / "docs" / "charging/sessions.md"

MAPS = {
    path.stem: "car_energy" in tomllib.loads(path.read_text())
    for path in Path(modbus.__file__).parent.rglob("*.toml")
}
"""Whether each register map tells cars apart."""


def test_the_nights_play_each_device_that_tells_cars_apart():
    """A simulated car is connected by its sale, so no stranger can come."""
    emulated_maps = {name for name in BOXES if MAPS[name]}
    assert set(COUNTS_PER_CAR) == set(DRIVERS) - {"modbus", "simulated"} | emulated_maps


def test_the_manual_says_for_each_register_map_whether_a_charge_goes_on():
    rows = re.findall(
        r"^\| Modbus: (.*) \| .* \| (goes on|ends after 15 s) \|$", MANUAL.read_text(), re.MULTILINE
    )
    named = {name: end == "goes on" for names, end in rows for name in re.findall(r"\w+", names)}
    assert named == MAPS
