"""Power that is free reaches visitors' cars: a roof's surplus, and the rest of a supply's legs."""

from dataclasses import dataclass

import pytest
from msgspec.structs import replace

from charger_agent import ChargerSettings
from charger_agent.agent import ChargerAgent
from tangleway.capacity import MeterSettings
from tangleway.capacity.building_load import PhasePowers
from tangleway.settings import load
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.support.processes.servers import free_port
from tests.support.shares import slow_after
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, rarer, wait

LATER = {"ready_by": "07:00", "kwh": 20}


@dataclass
class Building:
    """A building with OCPP stations. At 208 V, they lie between the first two of three legs."""

    load_w: int
    volts: int = 230
    phases: int = 3
    outlet_a: int = 16
    fuse_a: int = 100
    stations: tuple = ()

    @property
    def cars_w(self):
        return [each.connectors[1].outlet.power_w for each in self.stations]

    @property
    def shown_w(self):
        cars_w = sum(self.cars_w)
        if self.volts == 208:
            return [self.load_w / 3 + cars_w / 2] * 2 + [self.load_w / 3]
        return [(self.load_w + cars_w) / self.phases] * self.phases

    async def open(self, site, *, outlets=1, control="surplus"):
        site.stack.enter_context(rarer(POLL_MAX_S=2.0))
        example = load("examples/ocpp16/charger.toml", ChargerSettings)
        url, rated_w = f"ws://127.0.0.1:{free_port()}/ocpp", self.outlet_a * self._ampere_w
        names = [str(number + 1) for number in range(outlets)]
        settings = replace(
            example,
            outlets=tuple(
                replace(
                    example.outlets[0],
                    name=name,
                    power_w_max=rated_w,
                    options={"station": f"CP{name}", "listen": url, "phases": self.phases},
                )
                for name in names
            ),
            meter=MeterSettings(driver=f"{__name__}:Meter", silent_w=6 * self._ampere_w),
            control=control,
            site_power_w=self.fuse_a * self._ampere_w,
            site_phases=self.phases,
            site_voltage_v=self.volts,
        )

        Meter.building = self
        await site._prepare_kiosk(example.name)
        await site._open(settings, ChargerAgent, "charger")
        options = {"connectors": "1", "phases": str(self.phases), "voltage_v": str(self.volts)}
        keys = {"clock": site.clock, "power_w": rated_w, "options": options | {"unit": "A"}}
        self.stations = [KINDS["ocpp1.6"](fake_setup(url, name=f"CP{it}", **keys)) for it in names]
        for station in self.stations:
            site.beside(station.run())

    async def arrive(self, site, number, kw, *, needs_wh=20_000, order=LATER):
        await wait(MINUTE)
        site.station = self.stations[number - 1]
        driver = await site.driver(1, kw=kw)
        site.station.plug_in(1, round(kw * 1_000), needs_wh=needs_wh)
        await driver.scan(f"/at/{site.name}/{number}")
        await driver.press("charge for up to", code=driver.code, **order)

    @property
    def _ampere_w(self):
        return self.volts * self.phases


class Meter:
    """Shows the building every ten seconds, with a little ripple."""

    building = None

    def __init__(self, _setup):
        pass

    async def run(self, receive):
        for count in range(10**6):
            receive(PhasePowers([each + count * 3 % 7 for each in self.building.shown_w]))
            await wait(10)


@pytest.mark.parametrize(
    ("sun_w", "kw", "needs_wh", "least_w"),
    slow_after(
        2, [(8_000, 11, 300, 6_000), (10_500, 4.8, 20_000, 8_900), (10_500, 11, 20_000, 8_900)]
    ),
    ids=["full", "slow", "takes all"],
)
@visit(usual=5, drivers=["ocpp16"])
async def test_the_surplus_that_the_first_car_leaves_goes_to_the_second(
    site, *, sun_w, kw, needs_wh, least_w
):
    building = Building(-sun_w)
    await building.open(site, outlets=2)
    await building.arrive(site, 1, kw, needs_wh=needs_wh)
    await building.arrive(site, 2, 11, order=LATER | {"kwh": 10})
    await wait(15 * MINUTE)
    assert least_w <= sum(building.cars_w) <= sun_w


@pytest.mark.parametrize("outlet_a", slow_after(1, [48, 32, 30]))
@visit(usual=5, drivers=["ocpp16"])
async def test_single_phase_240_v_outlet_follows_the_solar_surplus(site, *, outlet_a):
    building = Building(-3_500, volts=240, phases=1, outlet_a=outlet_a, fuse_a=200)
    await building.open(site)
    await building.arrive(site, 1, outlet_a * 0.24, order=LATER | {"kwh": 10})
    await wait(5 * MINUTE)
    assert 2_800 <= sum(building.cars_w) <= 3_500

    building.load_w = -2_000
    await wait(6 * MINUTE)
    assert 1_440 <= sum(building.cars_w) <= 2_100


@pytest.mark.parametrize(("used_a", "car_a"), slow_after(1, [(55, 32), (20, 32), (79.5, 20)]))
@visit(usual=5, drivers=["ocpp16"])
async def test_at_208_v_a_car_gets_the_current_that_the_building_leaves_on_its_phases(
    site, *, used_a, car_a
):
    building = Building(used_a * 3 * 120, volts=208, phases=1, outlet_a=32)
    await building.open(site, control=None)
    await building.arrive(site, 1, 11.5, order={})
    await wait(4 * MINUTE)
    assert building.cars_w == [car_a * 208]
