"""Wallboxes with slow meters and passing troubles: Modbus, MQTT, and one for an own driver."""

import asyncio
from typing import ClassVar
from unittest.mock import patch

from umodbus.exceptions import ServerDeviceFailureError

from charger_agent import ChargerReading, SimpleCharger
from tangleway.lab.fakes.evcc import FakeEvcc
from tangleway.lab.fakes.everest import FakeEverest
from tangleway.lab.fakes.goe import FakeGoe
from tangleway.lab.fakes.openevse import FakeOpenEvse
from tests.ordinary.sites.cable import Bay, story_s
from tests.ordinary.sites.plan import ON_A_LINE
from tests.support.chargers import mqtt_site
from tests.support.chargers.memory_broker import MemoryBroker, cut_client
from tests.support.drivers.setups import fake_setup
from tests.support.modbus.boxes import BOXES
from tests.support.modbus.device import ModbusBox
from tests.support.modbus.modbus_site import Wires

STATE_METHODS = {"bender": "vehicle", "vestel": "letter", "schneider_pro_ac": "letter"}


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
            self.cable.break_down(trouble.code or "ground failure")
        self.changed()

    def end(self, trouble):
        super().end(trouble)
        if trouble.kind == "reboot":
            self.cable.supply(on=True)
            if "loses count" in self.device.habits:
                self.meter.begin_car()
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
        values["car_wh"] = (
            int(meter.session_wh) if "counts cars" in self._bay().device.habits else None
        )
        return ChargerReading(has_car=meter.is_plugged, fault=meter.fault, **values)

    async def set_current(self, amperes):
        bay = self._bay()
        if bay.refuses(allows_power=amperes):
            raise OSError("HTTP 503")
        if "limits ignored" not in bay.troubles:
            bay.cable.limit(amperes * bay.cable.ampere_w)
            bay.cable.switch(on=bool(amperes))


class ModbusBay(Wallbox):
    driver = "modbus"

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        bay, host = self, f"box{number}"

        class Box(BOXES[plan.driver]):
            phases = plan.phases

            def registers(self, table):
                """Take the values from the slow meter, but the state from the cable."""
                name = STATE_METHODS.get(plan.driver, "state")
                state = getattr(self, name)()
                vars(self).update({"outlet": bay.meter, name: lambda: state})
                try:
                    return super().registers(table)
                finally:
                    delattr(self, name)
                    self.outlet = bay.cable

            def write(self, table, address, value):
                if bay.refuses(allows_power=value):
                    raise ServerDeviceFailureError
                if "limits ignored" not in bay.troubles:
                    super().write(table, address, value)

        self._box = Box(site.clock)
        self._box.outlet = self.cable
        self._box.begin()
        self.options = {"map": plan.driver, "address": host}
        self._connect(host, number)

    def _connect(self, host, _number):
        self._listen(host, self._box)

    def _listen(self, host, box):
        loop, wires = asyncio.get_running_loop(), Wires(**{host: box})
        connect = loop.create_connection
        loop.create_connection = lambda protocol, *to, **more: (
            wires.connect if to[:1] == (host,) else connect
        )(protocol, *to, **more)

    def changed(self):
        self._box._link(not self.is_cut_off)
        self._box.changed()

    def lose_memory(self):
        self._box.begin()


class Adapter(ModbusBox):
    """An RS-485 adapter. It stays connected while one of its units is silent."""

    answer_s = 0.03

    def begin(self):
        self.units = {}

    def answer(self, unit, pdu):
        box = self.units[unit]
        return box.answer(box.unit, pdu) if box.is_linked else None


class LineBay(ModbusBay):
    """A Modbus wallbox on a line that all outlets share."""

    adapter = None

    def _connect(self, _host, number):
        self.meter.first_wh = 1_234_567  # The emulator counts from there since its power came.
        if number == 1:
            LineBay.adapter = Adapter(self.cable._clock)
            self._listen("adapter", LineBay.adapter)
        LineBay.adapter.units[number] = self._box
        self.options |= {"address": "rtu://adapter:4196", "unit": number}


class MqttBay(Wallbox):
    """One of the product's emulators, behind a broker that all outlets share."""

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        self._site = site
        if number == 1:
            broker = MemoryBroker()
            for module in mqtt_site.MQTT_CLIENTS:
                site.stack.enter_context(patch(f"{module}.client_of", broker.client_of))
                site.stack.enter_context(patch(f"{module}.cut_client", cut_client))

    def start(self, kind, name, **options):
        clock, power_w = self._site.clock, self.cable.rated_w
        setup = fake_setup(mqtt_site.URL, name=name, clock=clock, power_w=power_w, options=options)
        self.fake = kind(setup)
        self.fake.outlet = self.cable
        self.changed()
        self._site.beside(self.fake.run())

    def changed(self):
        self.fake.link.allow(not self.is_cut_off)
        self.fake._update_simulation()

    def lose_memory(self):
        self.fake._lose_memory()


class GoeBay(MqttBay):
    driver = "goe"

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        bay, serial = self, f"01234{number}"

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

        self.start(Goe, serial, beat="1", phases=str(plan.phases))
        self.options = {"broker": mqtt_site.URL, "serial": serial}


class EverestBay(MqttBay):
    """EVerest's MQTT API, which answers no limit or token: to refuse one is to ignore it."""

    driver = "everest"

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        bay, name = self, f"evse_{number}"
        self.ends_s = []
        beat_s = 10 if "slow heartbeat" in self.device.habits else 1

        class Everest(FakeEverest):
            def module(self, kind):
                return f"everest_api/1/{kind}/{name}"

            async def _publish_heartbeats(self):
                topic = f"{self.module('evse_manager_consumer')}/e2m/heartbeat"
                number, rest = divmod(self._heartbeat, beat_s)
                if not rest:
                    await self.link.publish(topic, str(number))

            def _dataset(self):
                return super()._dataset() | {
                    "energy_Wh_import": {"total": round(bay.meter.energy_wh, 3)},
                    "power_W": {"total": bay.meter.power_w},
                }

            def _end_transaction(self, reason):
                bay.ends_s += [story_s()] * self._has_transaction
                super()._end_transaction(reason)

            def _run_command(self, command, message):
                is_deaf = bay.troubles & {"limits refused", "limits ignored"}
                if command == "set_external_limits" and is_deaf:
                    return True
                if command == "provided_token" and "starts refused" in bay.troubles:
                    return False
                return super()._run_command(command, message)

        self.start(Everest, name, latches="false", phases=str(plan.phases))
        modules = ("evse_manager", "auth", "limits", "cost", "errors")
        self.options = {"broker": mqtt_site.URL} | dict.fromkeys(modules, name)


class OpenEvseBay(MqttBay):
    """Only for scripted cases: its meter has no flaws, and it follows all commands."""

    driver = "openevse"

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        name = f"openevse-000{number}"
        self.start(FakeOpenEvse, name, phases=str(plan.phases))
        self.options = {"broker": mqtt_site.URL, "base_topic": name}
        self.options |= {"cars_use_all_phases": True} if plan.names_phases else {}

    def end(self, trouble):
        if trouble.code == "ground fault":  # Only the controller itself resets that trip.
            self.troubles.discard(trouble.kind)
        else:
            super().end(trouble)


class EvccBay(MqttBay):
    """Only for scripted cases, like `OpenEvseBay`."""

    driver = "evcc"

    def __init__(self, site, plan, number):
        super().__init__(site, plan, number)
        self.start(FakeEvcc, f"evcc{number}", phases=str(plan.phases))
        self.options = {"broker": mqtt_site.URL, "topic": f"evcc{number}"}

    def lose_memory(self):
        self.cable.switch(on=False)
        self.fake._is_starting = True


WALLBOXES = {
    "own": OwnBay,
    **dict.fromkeys(("alfen", "keba", "bender", "vestel", "schneider_pro_ac"), ModbusBay),
    ON_A_LINE: LineBay,
    "goe": GoeBay,
    "everest": EverestBay,
    "openevse": OpenEvseBay,
    "evcc": EvccBay,
}
