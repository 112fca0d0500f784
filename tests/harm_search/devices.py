"""Real drivers with the emulated devices of `tests/support`.

A *habit* is a subclass of a device beside the test of it. Each new one is tried at once.
"""

import asyncio
import importlib
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from functools import cache
from typing import Any
from unittest import mock

from scenarios.simulation.trouble import Trouble
from tangleway.lab.fakes import find_fake
from tests.harm_search.extras import Extras
from tests.support.chargers import mqtt_site as chargers
from tests.support.chargers.memory_broker import MemoryBroker, cut_client
from tests.support.drivers.setups import fake_setup
from tests.support.ocpp import ocpp_site as stations
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.memory_link import Street as StationStreet
from tests.support.project import ROOT

STATIONS = {"ocpp16": ChargePoint, "ocpp201": ChargingStation}
"""The plain station for each driver."""

STATION_HABITS = ("tests/ocpp_stations/test_*.py", "tests/support/ocpp/*habits.py")
CHARGER_HABITS = ("tests/mqtt_chargers/test_*.py",)

LEFT_OUT = {"Writer", "GoesOn", "RefusesToStop", "FallsDeaf", "ForcedInVain"}
"""A base class, and devices that deliver whatever the site tells them."""


@cache
def habits_of(plain: type, files: tuple[str, ...]) -> dict[str, type]:
    """Return the habits of a device that these files define, by name."""
    habits = {}
    for file in (each for pattern in files for each in sorted(ROOT.glob(pattern))):
        module = importlib.import_module(".".join(file.relative_to(ROOT).with_suffix("").parts))
        for name, habit in vars(module).items():
            is_habit = isinstance(habit, type) and issubclass(habit, plain)
            if is_habit and habit.__module__ == module.__name__ and name not in LEFT_OUT:
                habits[f"{file.stem}.{name}"] = habit
    assert habits, f"no habit of {plain.__name__} in {files}"
    return habits


class Cable:
    """What flows through the cable of an emulated device into anna's car."""

    idle_s = 0.0

    def __init__(self, energy_wh: Callable[[], float], power_w: Callable[[], float]) -> None:
        self._energy_wh, self._power_w = energy_wh, power_w

    @property
    def sold_wh(self) -> Counter[bytes]:
        """The energy for each car. [Wh]"""
        return Counter({b"anna": self._energy_wh()})

    @property
    def power_w(self) -> float:
        """The power that flows now. [W]"""
        return self._power_w()


class EmulatedDevice(Extras):
    """The device at the only outlet of a site, with the driver that the site's settings name."""

    handles_cables = True

    def install(self, stack: ExitStack) -> None:
        """Connect the device and the site in memory."""
        (outlet,) = self.world.process("site").settings.outlets
        if outlet.driver in STATIONS:
            self._install_station(STATIONS[outlet.driver])
        else:
            self._install_charger(outlet, stack)

    def _pick_habit(self, plain: type, files: tuple[str, ...]) -> type:
        return self.plan.pick("site device.has the habit", plain, habits_of(plain, files))

    def _install_station(self, plain: type) -> None:
        line = StationStreet()
        station = self._pick_habit(plain, STATION_HABITS)(line, "odd", self.clock)
        self._bench = stations.Bench(self.world, {"odd": station}, line)
        self._run_device, self._plug_in = station.run_forever, lambda: asyncio.sleep(0)

        def energy_wh() -> float:
            station.run()
            return station.plug.delivered_wh

        self.street.outlets["site", "odd"] = Cable(
            energy_wh, lambda: station.plug.power_w(station.now_s, station.ahead_s)
        )

    def _install_charger(self, outlet: Any, stack: ExitStack) -> None:
        broker = MemoryBroker()
        for module in chargers.MQTT_CLIENTS:
            stack.enter_context(mock.patch(f"{module}.client_of", broker.client_of))
            stack.enter_context(mock.patch(f"{module}.cut_client", cut_client))

        name, power_w = chargers.NAMES[outlet.driver], outlet.power_w_max
        setup = fake_setup(chargers.URL, name=name, clock=self.clock, power_w=power_w, options={})
        charger = self._pick_habit(find_fake(outlet.driver).load(), CHARGER_HABITS)(setup)
        bench = self._bench = chargers.Bench(self.world, charger, broker)
        bench.car_w, bench.first_wh = power_w, charger.outlet.energy_wh
        self._run_device, self._plug_in = charger.run, bench.plug
        self.street.outlets["site", "odd"] = Cable(
            lambda: bench.delivered_wh, lambda: charger.outlet.power_w
        )

    async def act(self) -> None:
        """Switch the device on, and plug the car in before it asks for energy."""
        self._device_task = asyncio.create_task(self._run_device())
        await self.clock.sleep(chargers.PLUGGED_S)
        await self._plug_in()

    async def strike(self, trouble: Trouble) -> None:
        """Carry out a fault; a site that crashes also loses its connection to the device."""
        if (trouble.kind, trouble.whom) != ("crash", "site"):
            await super().strike(trouble)
            return
        await self.clock.sleep(trouble.at_s)
        if self._bench.site.is_running:
            await self._bench.restart(trouble.lasts_s)
