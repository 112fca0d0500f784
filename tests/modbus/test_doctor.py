"""The doctor says that a wallbox stops without the site only if it has seen that."""

import re
from unittest import mock

import pytest

from charger_agent import OutletSettings, check_up
from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.world import World
from tests.support.chargers.virtual_site import site_scenario, virtual_loop
from tests.support.modbus.boxes import BOXES
from tests.support.modbus.device import known_map
from tests.support.modbus.modbus_site import Wires
from tests.support.town.shops import charger

STOPPING = [name for name in BOXES if "fallback" in known_map(name)]


def verdicts(map_name, box):
    """Return the doctor's verdicts on a wallbox with a car, by their checks."""
    options = {"map": str(map_name), "address": "box", "unit": box.unit}
    outlet = {"name": "1", "power_w_max": 11_040, "driver": "modbus", "options": options}
    with virtual_loop() as loop:
        tables = site_scenario([outlet], [("car", 1, 0)], slice_wh=0, limit_s=600)
        clock = World(tables, loop=loop).new_clock()

        async def examine():
            device = box(clock)
            device.outlet.plug_in(11_040)
            connect = staticmethod(Wires(box=device).connect)
            with mock.patch.object(VirtualLoop, "create_connection", connect):
                return await check_up(charger(outlets=(OutletSettings(**outlet),)), clock)

        (found,) = loop.run_until_complete(examine())
    return {each.name: str(each.verdict) for each in found.checks}


@pytest.mark.parametrize("family", STOPPING)
def test_wallbox_that_stops_by_itself_passes(family):
    found = verdicts(family, BOXES[family])
    assert found["watchdog"] == found["fallback"] == "ok"
    assert not {"warning", "failed"} & set(found.values())


@pytest.mark.parametrize("has_power", [True, False])
@pytest.mark.parametrize(("timeout_at", "verdict"), [(257, "ok"), (260, "warning")])
def test_map_with_the_wrong_timeout_register_is_noticed(tmp_path, timeout_at, verdict, has_power):
    class WithoutTimeout(BOXES["heidelberg"]):
        def begin(self):
            super().begin()
            self.written[257] = 0

    text = known_map("heidelberg").replace("at = 257", f"at = {timeout_at}")
    file = tmp_path / "my-box.toml"
    file.write_text(text if has_power else re.sub(r"(?m)^power = .*", "", text))
    found = verdicts(file, WithoutTimeout)
    assert found["watchdog"] == verdict
    assert ("fallback" in found) == ("at_risk" in found) == (verdict == "ok")


def test_wallbox_without_a_watchdog_is_not_left_alone():
    found = verdicts("wallbe", BOXES["wallbe"])
    assert "watchdog" not in found
    assert found["fallback"] == "warning"
