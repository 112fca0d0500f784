"""Scripted stations that start once for each cable, in a town with a kiosk.

They refuse a start after a transaction until the cable is out, as EVerest does (EVerest/EVerest
issue 2699). `ChangeAvailability` follows OCPP 1.6 (5.2, and F8 and H2 in 4.9) and 2.0.1 (G03), as
in MicroOcpp's `Connector::getStatus`: after `Unavailable`, a connected cable is `Preparing`.
"""

from contextlib import AsyncExitStack, asynccontextmanager

import msgspec

from charger_agent import OutletSettings
from scenarios.simulation.world import BEGAN_US
from tests.support.kiosk.cables import MILL
from tests.support.kiosk.town_kiosk import TownKiosk, town_kiosk
from tests.support.ocpp.charge_point import CONNECTION_S, ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.memory_link import Endpoint, Street
from tests.support.ocpp.ocpp_site import DRIVERS, URL
from tests.support.ocpp.scripted_station import US_PER_S
from tests.support.patience import beside
from tests.support.town.shops import Shop, open_shop
from tests.support.town.town import Town


class OneStart:
    """The habit, for both versions."""

    with_cable = ""
    """The status of a connector whose cable has not had a transaction."""
    after_stop = ""
    """The status after a transaction."""
    signs = False
    """Whether the meter signs the values of each transaction."""
    refuses_second_order = False
    """Whether it refuses a start while it still has an earlier one (MicroOcpp issue 315)."""
    has_cable = is_used = is_ordered = False
    is_operative = True

    @property
    def now_s(self):
        return (self.clock.now_us() - BEGAN_US) / US_PER_S

    async def report_state(self, plug, state=""):
        if not self.is_operative:
            state = "Unavailable"
        elif not self.has_cable:
            state = "Available"
        elif plug.transaction is None:
            state = self.after_stop if self.is_used else self.with_cable
        await super().report_state(plug, state)

    async def plug_in(self):
        self.has_cable, self.is_used = True, False
        await self.report_state(self.plug)

    async def unplug(self):
        self.has_cable = False
        await self.stop(self.plug, "EVDisconnected")
        await self.report_state(self.plug)

    def remote_start(self, payload):
        is_spent = self.has_cable and self.is_used
        if is_spent or not self.is_operative or (self.is_ordered and self.refuses_second_order):
            return "Rejected"
        return super().remote_start(payload)

    async def begin(self, plug, request):
        self.is_ordered, until_s = True, self.now_s + CONNECTION_S
        while not self.has_cable and self.now_s < until_s:
            await self.clock.sleep(1)
        if self.has_cable and not self.is_used:  # Otherwise an earlier order was quicker.
            self.is_used = True
            await super().begin(plug, request)
        self.is_ordered = False

    async def start(self, plug, order):
        """Start, unless the connector has gone out of service or got a transaction meanwhile."""
        if self.is_operative and plug.transaction is None:
            self.is_used = True
            await super().start(plug, order)

    async def answer(self, action, payload):
        if action != "ChangeAvailability":
            return await super().answer(action, payload)
        return self.change_availability("Operative" in payload.values())

    def change_availability(self, is_operative):
        self.is_used &= self.is_operative
        self.is_operative = is_operative
        self.later(self.report_availability())
        return {"status": "Accepted"}

    async def report_availability(self):
        await self.clock.sleep(0.5)
        await self.report_state(self.plug)

    def signature(self, plug):
        """Return a stand-in for signed data, which names its transaction by its start."""
        return f"OCMF|{plug.began_at_s}|{self.register(plug)}"


class OneStart16(OneStart, ChargePoint):
    with_cable, after_stop = "Preparing", "Finishing"

    def sampled(self, plug, context):
        signed = [{"value": self.signature(plug), "format": "SignedData"}] if self.signs else []
        return super().sampled(plug, context) + signed


class OneStart201(OneStart, ChargingStation):
    with_cable = after_stop = "Occupied"

    def sampled(self, plug, context):
        signed = {"signedMeterData": self.signature(plug), "encodingMethod": "OCMF"}
        signed |= {"signingMethod": "", "publicKey": ""}
        more = {"signedMeterValue": signed} if self.signs else {}
        return [each | more for each in super().sampled(plug, context)]


class Kerb:
    """A station, its site and their kiosk."""

    at: TownKiosk
    shop: Shop

    def __init__(self, town, kind, settings):
        self.street, self.site = Street(), AsyncExitStack()
        self.station = kind(self.street, "box", town.clock)
        self._town, self._settings = town, settings

    async def start_site(self):
        self.shop = await self.site.enter_async_context(open_shop(self._town, self._settings))
        await self.site.enter_async_context(beside(self.shop.backend.watch()))

    async def crash_site(self):
        self.street.shut()
        await self.site.aclose()

    @property
    def delivered_wh(self):
        self.station.run()
        return self.station.plug.delivered_wh

    def asked(self, action):
        return [each.payload for each in self.station.asked if each.action == action]


@asynccontextmanager
async def open_kerb(town: Town, monkeypatch, kind, **options):
    """Run a site with the real OCPP driver, one such station and a kiosk."""
    options = {"station": "box", "listen": URL, "starts_once": True} | options
    outlet = OutletSettings(name="left", driver=DRIVERS[kind.protocol], options=options)
    kerb = Kerb(town, kind, msgspec.structs.replace(MILL, outlets=(outlet,)))

    def listener(url, *, clock, log, **_):
        kerb.street.open(Endpoint(url, clock=clock, log=log))
        return kerb.street.endpoint

    monkeypatch.setattr("charger_agent.drivers.ocpp.charger.StationListener", listener)
    monkeypatch.setattr("tests.support.ocpp.memory_link.LATENCY_S", 0)
    async with town.playing(10**6, step_s=0.1), beside(kerb.station.run_forever()), kerb.site:
        await kerb.start_site()
        async with town_kiosk(town, "mill") as kerb.at:
            await town.clock.sleep(20)
            yield kerb
