"""SunSpec meters: their registers are found wherever a device has them."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from tangleway.capacity import BuildingMeter, ConnectionSetup, ImportCapacity, MeterSettings
from tangleway.devices.modbus import (
    LineAddress,
    MeterMap,
    ModbusLine,
    RegisterMeter,
    RegisterReader,
    load_map,
)
from tangleway.runtime import DriverRefusedError, DriverSilentError, SystemClock, end_tasks
from tests.modbus.rig import BoxRig
from tests.support.modbus.boxes import WallbeBox
from tests.support.modbus.device import SocketBox
from tests.support.modbus.meters import SunSpecMeter
from tests.support.modbus.modbus_site import sell
from tests.support.patience import until


@asynccontextmanager
async def reading(box):
    """Yield what reads a meter's energy and power."""
    server, clock = SocketBox(box), SystemClock()
    await server.start()
    map_ = load_map("sunspec", MeterMap)
    line = ModbusLine(LineAddress.of(server.address, port=502), map_.link, clock=clock)
    meter = RegisterMeter(map_, RegisterReader(line, 1, map_.link))

    async def values():
        return meter.values(await meter.reader.read(meter.registers))

    line.join()
    yield values
    await line.leave()
    await server.stop()


SCALED = {"W": 1_104, "W_SF": 1, "TotWhImp": 1_234_567, "TotWhExp": 99, "TotWh_SF": -1}
FLOATING = {"W": 11_040, "TotWhImp": 123_456.7, "TotWhExp": 99}


@pytest.mark.parametrize("start", [40_000, 50_000, 0])
@pytest.mark.parametrize(("model", "points"), [(201, SCALED), (204, SCALED), (211, FLOATING)])
async def test_meter_is_discovered_at_each_base_address_with_scaled_or_float_values(
    start, model, points
):
    box = SunSpecMeter(SystemClock(), start=start, model=model, **points)
    async with reading(box) as values:
        energy_wh, power_w = await values()
        assert energy_wh == pytest.approx(123_456.7)
        assert power_w == 11_040
        searched = len(box.asked)
        await values()
        assert len(box.asked) == searched + 1  # The models are searched once.


@pytest.mark.parametrize(
    ("model", "points"),
    [
        (203, SCALED | {"TotWhImp": 0}),
        (203, SCALED | {"TotWh_SF": -0x8000}),
        (213, {"W": 11_040}),
    ],
)
async def test_unimplemented_energy_register_raises_an_error(model, points):
    """Nothing is billed from it."""
    async with reading(SunSpecMeter(SystemClock(), model=model, **points)) as values:
        with pytest.raises(DriverSilentError, match="reports no energy"):
            await values()


async def test_unimplemented_power_register_reads_as_none():
    """The driver calculates it from the energy."""
    points = {"TotWhImp": 5, "TotWh_SF": 3}
    async with reading(SunSpecMeter(SystemClock(), **points)) as values:
        assert await values() == (5_000, None)


async def test_device_without_a_meter_model_raises_a_clear_error():
    """An inverter alone has other models."""
    async with reading(SunSpecMeter(SystemClock(), model=160)) as values:
        with pytest.raises(DriverRefusedError, match="none of the SunSpec models 201, 202"):
            await values()


async def test_meter_is_rediscovered_after_its_register_layout_changes():
    """Inverters have a setting for the kind of numbers."""
    box = SunSpecMeter(SystemClock(), **SCALED)
    async with reading(box) as values:
        await values()
        box.model, box.points = 213, {"W": 500, "TotWhImp": 123_457}
        with pytest.raises(DriverSilentError, match="rearranged"):
            await values()
        assert await values() == (123_457, 500)


def test_sale_is_billed_correctly_with_a_meter_in_100_wh_steps():
    """Its step of 100 Wh is known only from its scale factor."""

    class Beside(SunSpecMeter):
        def __init__(self, outlet):
            super().__init__(outlet._clock)
            self.counted = outlet

        def registers(self, table):
            power_w, energy_wh = self.counted.power_w, self.counted.energy_wh
            self.points = {"W": round(power_w / 10), "W_SF": 1}
            self.points |= {"TotWhImp": int(energy_wh / 100), "TotWh_SF": 2}
            return super().registers(table)

    meter = {"map": "sunspec", "address": "meter"}
    bench = sell("wallbe", WallbeBox, beside=Beside, meter=meter, wanted_wh=1_000, slice_wh=0)
    bench.check(risk_wh=200)


async def test_meter_resolution_comes_from_its_scale_factor_and_1_kwh_steps_are_refused():
    """The slices follow from it."""
    meter = SunSpecMeter(SystemClock(), TotWhImp=1_234, TotWh_SF=2)
    server = SocketBox(meter)
    await server.start()
    options = {"map": "sunspec", "address": server.address}
    async with BoxRig("wallbe", WallbeBox, meter=options) as rig:
        assert rig.driver.budget.meter_step_wh == 100
    meter.points["TotWh_SF"] = 3
    rig = BoxRig("wallbe", WallbeBox, meter=options)
    await rig.fake.start()
    with pytest.raises(DriverRefusedError, match="in steps of 1000 Wh"):
        await rig.driver.open()
    await rig.fake.stop()
    await server.stop()


@pytest.mark.parametrize(
    ("phases", "left_w"),
    [({"WphA": 100, "WphB": 400, "WphC": -50}, 100_000 - 3 * 4_000), ({}, 100_000 - 4_500)],
)
async def test_available_power_follows_the_buildings_most_loaded_phase_or_its_total(phases, left_w):
    clock = SystemClock()
    server = SocketBox(SunSpecMeter(clock, W=450, W_SF=1, **phases))
    await server.start()
    options = {"map": "sunspec", "address": server.address}
    capacity = ImportCapacity(100_000, clock=clock)
    setup = ConnectionSetup(options=options, clock=clock, random=None)
    settings = MeterSettings(driver="modbus", options=options)
    meter = BuildingMeter(settings, capacity, setup=setup, outlets_w=lambda: 0)
    following = asyncio.create_task(meter.run())
    await until(lambda: capacity.power_w() == left_w)
    await end_tasks(following)
    await server.stop()
