"""Records a site with two OCPP stations: one charges under a limit, and one has a fault.

Copy this file and `debts.py` into a release's source, and run
`python -m tests.released.stations FILE` there. Each case stops as if site and kiosk were killed.
The stations are recorded too, because they continue during an upgrade.
"""

import asyncio
import json
import sys
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import asdict
from itertools import count, product
from pathlib import Path
from unittest.mock import patch

from charger_agent import OutletSettings, SharedParts
from charger_agent.agent import ChargerAgent
from charger_agent.sale.charging_seller import ChargingSeller
from scenarios.simulation.clock import SimulatedClock
from scenarios.simulation.loop import VirtualLoop
from tangleway.runtime import DevicePorts
from tests.released.debts import KilledError, kill, until
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.memory_link import Endpoint, Street
from tests.support.ocpp.ocpp_site import DRIVERS, URL
from tests.support.ocpp.plug import TX, Plug, Profile
from tests.support.ocpp.scripted_station import BEGAN_US, Transaction
from tests.support.patience import beside
from tests.support.town.shops import charger
from tests.support.town.town import Town

SITE_W = 11_040
"""Half of what a car would take."""

KINDS = {"1.6": ChargePoint, "2.0.1": ChargingStation}

FORMS = {
    "any profile": lambda _: True,
    "only defaults": lambda profile: profile.purpose != TX,
    "only level zero": lambda profile: profile.level == 0,
    "only relative": lambda profile: profile.starts_s is None,
}
"""The profiles that a station follows. It accepts the others too, so only its meter tells."""


class Choosy(Plug):
    follows = FORMS["any profile"]

    def keep(self, profile):
        if self.follows(profile):
            super().keep(profile)


class Broken:
    """Reports its fault when it boots, and never again."""

    async def greet(self, *, is_boot):
        await super().greet(is_boot=is_boot)
        if is_boot and self.protocol == "ocpp1.6":
            status = {"connectorId": 1, "status": "Faulted", "errorCode": "GroundFailure"}
            await self.tell("StatusNotification", status)
        elif is_boot:
            await super().report_state(self.plug, "Faulted")

    async def report_state(self, *_):
        pass


class Forecourt:
    """The stations of the case "VERSION, FORM", and their town."""

    def __init__(self, case, *, habits=()):
        version, form = case.split(", ")
        loop, kind = asyncio.get_running_loop(), KINDS[version]
        clock = SimulatedClock(loop, began_us=BEGAN_US, began_simulated_s=0, speed=1)
        clock.advance = clock.sleep
        with patch("tests.support.town.town.ManualClock", lambda **_: clock):
            self.town = Town()
        self.street = Street()
        self.left = type("Station", (*habits, kind), {})(self.street, "left", clock)
        self.right = type("Station", (Broken, kind), {})(self.street, "right", clock)
        self.left.plugs[1] = Choosy(1, car_w=2 * SITE_W)
        self.left.plug.follows = FORMS[form]

    @asynccontextmanager
    async def open(self):
        """Run the stations, the site and its kiosk, and yield the kiosk."""
        driver, stations = DRIVERS[self.left.protocol], (self.left, self.right)
        outlets = [
            OutletSettings(name=name, driver=driver, options={"station": name, "listen": URL})
            for name in ("left", "right")
        ]
        settings = charger(outlets=tuple(outlets), site_power_w=SITE_W)
        async with AsyncExitStack() as stack:
            runtime = await stack.enter_async_context(self.town.runtime(settings, "charger"))
            shared, door = SharedParts(), Endpoint(URL, clock=runtime.clock, log=runtime.log)
            self.street.open(shared.part(("ocpp listener", URL), lambda: door))
            ports = DevicePorts(clock=runtime.clock, random=runtime.random, journal=runtime.journal)
            account = runtime.key_pair.public_key
            self.seller = ChargingSeller(settings, ports, account=account, shared=shared)
            agent = ChargerAgent(settings, runtime, self.seller)
            for work in (agent.run(), *(each.run_forever() for each in stations)):
                await stack.enter_async_context(beside(work))
            await self.town.clock.sleep(5)
            yield await stack.enter_async_context(town_kiosk(self.town, "mill"))

    async def charge(self, at, number, card):
        """Begin a visitor's charge, and return it."""
        live = await at.kiosk.begin(number, card, await at.kiosk.quote("mill", "left"))
        await until(self.town, lambda: self.left.plug.transaction)
        return live

    def saved_stations(self):
        self.left.run()
        return [
            {"plug": asdict(each.plug), "settings": _settings_of(each)}
            for each in (self.left, self.right)
        ]

    def put_stations_back(self, saved):
        for station, state in zip((self.left, self.right), saved, strict=True):
            plug = station.plug
            vars(plug).update(state["plug"])
            plug.profiles = [Profile(**each) for each in plug.profiles]
            _settings_of(station).update(state["settings"])
            station._has_booted, station._transactions = True, count(2)
            if plug.transaction:
                plug.transaction = Transaction(**plug.transaction)
                station.later(station.samples(plug, plug.transaction))


def _settings_of(station):
    return station.keys if isinstance(station, ChargePoint) else station.values


def in_virtual_time(work):
    loop = VirtualLoop()
    try:
        return loop.run_until_complete(asyncio.wait_for(work, 7_200))
    finally:
        loop.end()


async def charging(case):
    """Return the town and the stations, a quarter of an hour into a charge."""
    court = Forecourt(case)
    await court.town.grant("mill")
    async with court.open() as at:
        await court.town.clock.sleep(60)
        card = await at.card()
        await court.charge(at, "first", card)
        await court.town.clock.sleep(900)
        assert court.left.plug.power_w(court.left.now_s, 0) == SITE_W
        try:
            kill(court.town)
        except KilledError as killed:
            return killed.args[0] | {"stations": court.saved_stations()}


if __name__ == "__main__":
    cases = [", ".join(each) for each in product(KINDS, FORMS)]
    lines = [json.dumps([case, in_virtual_time(charging(case))]) for case in cases]
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
