"""Wallboxes with slow meters and passing troubles: Modbus, MQTT, and one for an own driver."""

import asyncio
from typing import ClassVar
from unittest.mock import patch

from umodbus.exceptions import ServerDeviceFailureError

from charger_agent import ChargerReading, SimpleCharger
from tangleway.lab.fakes.goe import FakeGoe
from tests.ordinary.sites.cable import Bay
from tests.ordinary.sites.plan import AMPERE_W
from tests.support.chargers import mqtt_site
from tests.support.chargers.memory_broker import MemoryBroker, cut_client
from tests.support.drivers.setups import fake_setup
from tests.support.modbus.boxes import BOXES
from tests.support.modbus.modbus_site import Wires


class Wallbox(Bay):
    """A device with one outlet, and without transactions."""

    def plug_in(self, stay):
        self.meter.begin_car()
        self.cable.receive(stay)
        self.cable.plug_in(self.cable.rated_w, needs_wh=stay.needs_wh or None)
        self.cable.switch(on=self.cable.is_closed)
        self.changed()

    def unplug(self):
        self.cable.unplug()
        self.meter.read_now()
        self.changed()

    def begin(self, trouble):
        super().begin(trouble)
        if trouble.kind == "reboot":
            self.cable.supply(on=False)
        elif trouble.kind == "fault":
            self.cable.break_down()
        self.changed()

    def end(self, trouble):
        super().end(trouble)
        if trouble.kind == "reboot":
            self.cable.supply(on=True)
            self.lose_memory()
        elif trouble.kind == "fault":
            self.cable.repair()
        self.changed()

    def refuses(self, *, allows_power):
        is_start = allows_power and not self.cable.is_closed
        return "limits refused" in self.troubles or (is_start and "starts refused" in self.troubles)

    def changed(self):
        """Let the device react to its cable and its troubles."""

    def lose_memory(self):
        self.cable.switch(on=False)


class OwnBay(Wallbox):
    """A wallbox that is polled, and keeps its last current until it loses power."""

    driver = f"{__name__}:OwnDriver"
    by_outlet: ClassVar[dict] = {}

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        self.options, self.by_outlet[number] = {"bay": number}, self


class OwnDriver(SimpleCharger):
    def _bay(self):
        if (bay := OwnBay.by_outlet[self.options["bay"]]).is_cut_off:
            raise OSError("no route")
        return bay

    async def read(self):
        meter = self._bay().meter
        values = {"power_w": meter.power_w, "energy_wh": int(meter.energy_wh)}
        values["power_w"] *= "no power values" not in self._bay().device.habits
        return ChargerReading(has_car=meter.is_plugged, fault=meter.fault, **values)

    async def set_current(self, amperes):
        bay = self._bay()
        if bay.refuses(allows_power=amperes):
            raise OSError("HTTP 503")
        if "limits ignored" not in bay.troubles:
            bay.cable.limit(amperes * AMPERE_W)
            bay.cable.switch(on=bool(amperes))


class ModbusBay(Wallbox):
    driver = "modbus"

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        bay, host = self, f"box{number}"

        class Box(BOXES[plan.driver]):
            def registers(self, table):
                state = self.state()
                metered = {"outlet": bay.meter, "state": lambda: state}
                vars(self).update(metered)
                registers = super().registers(table)
                del self.state
                self.outlet = bay.cable
                return registers

            def write(self, table, address, value):
                if bay.refuses(allows_power=value):
                    raise ServerDeviceFailureError
                if "limits ignored" not in bay.troubles:
                    super().write(table, address, value)

        self._box = Box(site.clock)
        self._box.outlet = self.cable
        self._box.begin()
        self.options = {"map": plan.driver, "address": host, "phases": 3}

        loop, wires = asyncio.get_running_loop(), Wires(**{host: self._box})
        connect = loop.create_connection
        loop.create_connection = lambda protocol, *to, **more: (
            wires.connect if to[:1] == (host,) else connect
        )(protocol, *to, **more)

    def changed(self):
        self._box._link(not self.is_cut_off)
        self._box.changed()

    def lose_memory(self):
        self._box.begin()


class GoeBay(Wallbox):
    driver = "goe"

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        bay, serial = self, f"01234{number}"
        if number == 1:
            broker = MemoryBroker()
            for module in mqtt_site.MQTT_CLIENTS:
                site.stack.enter_context(patch(f"{module}.client_of", broker.client_of))
                site.stack.enter_context(patch(f"{module}.cut_client", cut_client))

        class Goe(FakeGoe):
            def _set_energy_limit(self):
                """Compare `dwo` with the slow meter: a charger has no other."""
                limit_wh = self._keys["dwo"]
                self._is_energy_limit_reached = limit_wh is not None and (
                    bay.meter.session_wh >= limit_wh
                )

            def _read_keys(self):
                self._set_energy_limit()
                self._update_simulation()
                state, self.outlet = super()._car_state(), bay.meter
                keys = super()._read_keys()
                self.outlet = bay.cable
                return keys | {"car": state}

            def _write(self, key, payload):
                if bay.refuses(allows_power=key == "trx" or (key, payload) == ("frc", b"0")):
                    return "internal error"
                is_ignored = "limits ignored" in bay.troubles
                return "success" if is_ignored else super()._write(key, payload)

        power_w, options = self.cable.rated_w, {"beat": "1"}
        self._goe = Goe(
            fake_setup(
                mqtt_site.URL, name=serial, clock=site.clock, power_w=power_w, options=options
            )
        )
        self._goe.outlet = self.cable
        self.changed()
        self.options = {"broker": mqtt_site.URL, "serial": serial}
        site.beside(self._goe.run())

    def changed(self):
        self._goe.link.allow(not self.is_cut_off)
        self._goe._update_simulation()

    def lose_memory(self):
        self._goe._lose_memory()


WALLBOXES = {"own": OwnBay, "alfen": ModbusBay, "keba": ModbusBay, "goe": GoeBay}
