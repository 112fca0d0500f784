"""Meters that speak Modbus, beside a wallbox and at the connection of a building."""

import os
import pty
import random
from contextlib import contextmanager

import pytest

from charger_agent.commissioning import Checkup
from charger_agent.power.grid_connection import connection_alerts
from tangleway.capacity import (
    BuildingMeter,
    CapacitySource,
    ConnectionSetup,
    ImportCapacity,
    MeterSettings,
)
from tangleway.devices.modbus import LineAddress, MeterMap, ModbusLine, load_map
from tangleway.runtime import DriverSilentError, SystemClock, UnknownDriverError
from tests.modbus.rig import BoxRig
from tests.support.modbus.boxes import WallbeBox
from tests.support.modbus.device import INPUT, ModbusBox, words_of
from tests.support.modbus.documented_boxes import placed
from tests.support.modbus.modbus_site import sell
from tests.support.modbus.vendor_boxes import PhoenixController


class MeterBox(ModbusBox):
    """An Eastron meter, by mbmd: floats in kilowatt-hours and watts."""

    def __init__(self, outlet):
        self.counted = outlet
        super().__init__(ClockOf(outlet))

    def registers(self, table):
        if table != INPUT:
            return {}
        power = words_of("f", self.counted.power_w)
        energy = words_of("f", self.counted.energy_wh / 1_000)
        return dict(enumerate(power, 0x34)) | dict(enumerate(energy, 0x48))


class ClockOf:
    """The clock of a box's physics."""

    def __init__(self, outlet):
        self.story_s = outlet._clock.story_s


def test_external_meter_is_used_for_billing():
    """The wallbox's own register does not count, and the car pays for the delivered energy."""

    class DeadMeter(WallbeBox):
        def values(self, table):
            return {at: words for at, words in super().values(table).items() if at != 904}

    meter = {"map": "eastron_sdm630", "address": "meter"}
    bench = sell("wallbe", DeadMeter, beside=MeterBox, meter=meter, slice_wh=200)
    bench.check(risk_wh=50)


def test_controller_without_a_meter_sells_with_an_external_one():
    """Its registers for state, limit and switch are those that another source names."""
    meter = {"map": "eastron_sdm630", "address": "meter"}
    bench = sell("phoenix_em_cp", PhoenixController, beside=MeterBox, meter=meter, slice_wh=200)
    bench.check(risk_wh=50)


class EthernetEm24(MeterBox):
    """By mbmd (`carlogavazzi-em24_e1.go`): 0x34 is the sum, and 0x42 only the second phase."""

    def registers(self, table):
        tenths = int(self.counted.energy_wh / 100)
        values = {0x28: self.counted.power_w * 10, 0x34: tenths, 0x42: tenths // 3}
        return placed({at: words_of("i", value, low_first=True) for at, value in values.items()})


def test_ethernet_em24_sells_with_its_own_map_and_the_wrong_map_logs_a_hint():
    meter = {"map": "carlo_gavazzi_em24_e1", "address": "meter"}
    sell("wallbe", WallbeBox, beside=EthernetEm24, meter=meter, slice_wh=200).check()

    meter["map"] = "carlo_gavazzi_em24"
    bench = sell("wallbe", WallbeBox, beside=EthernetEm24, meter=meter, limit_s=1)
    assert "if the meter has Ethernet, choose carlo_gavazzi_em24_e1" in str(bench.log)


async def test_the_doctor_shows_a_reading_to_compare_with_the_display():
    rig = BoxRig("wallbe", WallbeBox)
    await rig.fake.start()
    checkup = Checkup(
        "left", rig.driver, kind="modbus", power_w_max=11_040, fallback_w=0, clock=SystemClock()
    )
    checks = {check.name: check.text for check in (await checkup.run()).checks}
    await rig.fake.stop()
    assert checks["display"].startswith("the meter reads 1234.567 kWh: compare this with")


def connection(**options):
    """Return a meter at a connection of 100 kW, and what it leaves to the outlets."""
    clock = SystemClock()
    settings = MeterSettings(driver="modbus", options=options)
    capacity = ImportCapacity(100_000, clock=clock)
    setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
    return BuildingMeter(settings, capacity, setup=setup, outlets_w=lambda: 0), capacity


def test_wallbox_map_is_refused_as_a_meter_map():
    with pytest.raises(UnknownDriverError, match="there is no register map 'heidelberg'"):
        connection(map="heidelberg", address="10.0.0.5")


@contextmanager
def unprivileged():
    """Root may open any file."""
    own = os.geteuid()
    os.seteuid(own or 65_534)
    try:
        yield
    finally:
        os.seteuid(own)


@pytest.fixture
def denied_port():
    ours, theirs = pty.openpty()
    os.fchmod(theirs, 0)
    yield os.ttyname(theirs)
    os.close(ours)
    os.close(theirs)


async def test_serial_port_without_permission_is_reported_with_the_dialout_hint(denied_port):
    link = load_map("eastron_sdm630", MeterMap).link
    line = ModbusLine(LineAddress.of(denied_port, port=502), link, clock=SystemClock())
    meter, _ = connection(map="eastron_sdm630", address=denied_port)
    with unprivileged():
        with pytest.raises(DriverSilentError, match=f"{denied_port} is denied: .* dialout"):
            await line.read(1, "input", at=0, count=2)
        assert f"{denied_port} is denied" in meter.fault


def test_missing_serial_port_raises_an_alert_to_plug_in_the_adapter(tmp_path):
    meter, capacity = connection(map="eastron_sdm630", address=f"{tmp_path}/ttyUSB0")
    capacity.expect_answer(CapacitySource.METER, -1)
    [alert] = connection_alerts(capacity, meter, None).values()
    assert "ttyUSB0 does not exist: plug in its adapter" in alert
    assert alert.endswith("the outlets get no power")
