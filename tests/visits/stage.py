"""The stage for ordinary visits: a site, its kiosk, and drivers with a phone, a cable and a card.

Sites have the settings of `tangleway example`, and the kiosk its defaults. Pages, OCPP and the
kiosk's socket are real, on loopback. Ledger and broker are in memory, and idle time is skipped.

A visit works if the driver does only what is usual elsewhere (and at most one more press of a
button), energy flows within `START_S`, the car gets `SHARE_MIN` of what it could have taken, and
the price is the one shown.
"""

import asyncio
import inspect
import re
import tempfile
from collections import deque
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest
from aiohttp import ClientSession, DummyCookieJar, TCPConnector
from msgspec.structs import replace as changed

from charger_agent import ChargerSettings
from charger_agent.agent import ChargerAgent
from ledger_core import TOKEN, Currency, remembered_signatures
from parking_agent import ParkingSettings
from parking_agent.agent import ParkingAgent
from parking_agent.toll import TollAgent
from scenarios.simulation.clock import SimulatedClock
from tangleway.buying import CardBuyer
from tangleway.kiosk import KioskSettings, desk_socket, run_kiosk
from tangleway.runtime import end_tasks
from tangleway.runtime.ledger.proofs import ReceiptFolder
from tangleway.settings import load
from tangleway.wallet import encode_address
from tests.support.drivers.setups import fake_setup
from tests.support.kiosk.stripe_checkout import checkout
from tests.support.parking.queued_gate import QUEUED_GATE, Lane, QueuedGate
from tests.support.processes.fake_station import KINDS
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.support.processes.servers import free_port
from tests.support.shares import marked
from tests.support.town.shopper import shopper
from tests.support.town.town import Town, key_of
from tests.visits.driver import Driver
from tests.visits.parker import Parker
from tests.visits.person import CARD_EUROS
from tests.visits.phone import ADDRESS
from tests.visits.virtual_time import MINUTE, SkippingLoop, rarer, wait

FRIDAY_18_US = 1_800_036_000 * 10**6
EURO = Currency("EUR")
PROTOCOLS = {"ocpp16": "ocpp1.6", "ocpp201": "ocpp2.0.1", "ocpp21": "ocpp2.1"}

KIOSK_REPORT_S = 120
"""How often the kiosk writes its alerts for `site run`, which does not take part here."""

ABOUT_OCPP = ("cards", "doctor_power", "late_messages", "outages", "small_site", "station_reports")
"""The files whose visits differ between OCPP 1.6 and 2.0.1."""

IN_EACH_VERSION = (
    "test_driver_plugs_in_pays_and_stops_the_charge_by_phone",
    "test_second_rfid_tap_stops_the_charge",
    "test_an_unknown_card_starts_nothing",
    "test_autocharge_starts_while_another_car_is_charging",
)
"""The visits that also use OCPP 2.1, which is costly: each of its frames is checked."""


def checked_drivers(scenario, drivers, chosen):
    """Return the drivers with which `make check` plays a visit; the others are `slow`.

    A visit is checked with its chosen version. Without one, that is both 1.6 and 2.0.1 in the files
    about OCPP, and its first version in all others.
    """
    file = scenario.__module__.rpartition(".")[2]
    older = [each for each in drivers if each != "ocpp21"]
    if not older or scenario.__name__ in IN_EACH_VERSION:
        return drivers
    if file.removeprefix("test_") in ABOUT_OCPP and not chosen:
        return older
    return [chosen or older[0]]


def visit(*, usual, drivers=tuple(PROTOCOLS), checked=None):
    """Turn `async def test_…(site, …)` into a test for each OCPP version; see `checked_drivers`.

    Args:
        usual: The number of actions that the visit takes elsewhere.
        drivers: The site's drivers. A visit that needs no station, or only one, names one.
        checked: The driver whose case is not slow. Spread the visits over 1.6 and 2.0.1 with it.
    """

    def as_test(scenario):
        quick = checked_drivers(scenario, drivers, checked)
        versions = [each if each in quick else marked(each, pytest.mark.slow) for each in drivers]

        @pytest.mark.parametrize("ocpp", versions)
        def test(ocpp, **cases):
            with asyncio.Runner(loop_factory=SkippingLoop) as runner:
                site = runner.run(_play(partial(scenario, **cases), ocpp))
            assert all(each.actions <= usual + 1 for each in site.people)

        # pytest reads the parameters of `parametrize` and the fixtures from the signature.
        first, *others = inspect.signature(scenario).parameters.values()
        test.__signature__ = inspect.Signature([first.replace(name="ocpp"), *others])
        test.__name__, test.__doc__ = scenario.__name__, scenario.__doc__
        test.pytestmark += getattr(scenario, "pytestmark", [])
        return test

    return as_test


async def _play(scenario, driver):
    async with AsyncExitStack() as stack:
        for name, value in {
            "tests.support.town.memory_ledger.SUPPLY": 10_000 * TOKEN,
            "tangleway.kiosk.own_alerts.LOCAL_REPORT_S": KIOSK_REPORT_S,
            "tangleway.runtime.own_report.LOCAL_REPORT_S": KIOSK_REPORT_S,
            "tangleway.kiosk.process.read_card": lambda _: None,
            "tangleway.kiosk.process.require_kiosk_journal": lambda _: None,  # It is in memory.
        }.items():
            stack.enter_context(patch(name, value))
        if driver != "ocpp21":  # Checking each frame against its schema is slow.
            stack.enter_context(
                patch("tangleway.lab.fakes.ocpp_link._schema_fault", lambda *_, **__: "")
            )
        stack.enter_context(rarer(TELEMETRY_S=3600.0))
        stack.enter_context(remembered_signatures())
        site = Site(stack, Path(stack.enter_context(tempfile.TemporaryDirectory())), driver)
        try:
            await scenario(site)
            if driver == "ocpp21":
                assert site.station.link.complaints == []
        finally:
            while running := [each for each in site.tasks if each.cancel()]:
                await asyncio.wait(running, timeout=30)
    return site


class Site:
    """One seller with its kiosk."""

    def __init__(self, stack, folder, driver):
        self.stack, self.folder, self.driver_name = stack, folder, driver
        self.people, self.tasks, self.stripe = [], [], None
        loop = asyncio.get_running_loop()
        self.clock = SimulatedClock(loop, began_us=FRIDAY_18_US, began_simulated_s=0, speed=1)
        with patch("tests.support.town.town.ManualClock", lambda **_: self.clock):
            self.town = Town()

    def beside(self, work):
        self.tasks.append(asyncio.create_task(work))
        return self.tasks[-1]

    async def charger(
        self,
        *,
        kw=22,
        phases=3,
        outlets=1,
        every_s=0,
        answers=True,
        more="",
        habit=object,
        blocking_fee=0,
        fees="",
        site_kw=0,
        forward="",
        **kiosk,
    ):
        """Open a site. With `every_s`, its station accepts no other interval for meter values.

        Args:
            answers: Whether the station sends a meter value on request.
            more: Further lines for the table `pricing`.
            habit: A class whose methods replace those of the emulated station.
            blocking_fee: The price of an hour in which a car takes no power.
            fees: Further elements of the tariff, as TOML.
            site_kw: The site's power; by default, enough for all outlets.
            forward: The address of the owner's own back end.
        """
        self.stack.enter_context(rarer(POLL_MAX_S=2.0) if kw <= 22 else rarer())
        example = "ocpp16" if self.driver_name == "ocpp16" else "ocpp201"
        text = Path(f"examples/{example}/charger.toml").read_text() + fees
        if blocking_fee:
            text += f'[[pricing.tariff.elements]]\nkind = "parking_time"\nprice = "{blocking_fee}"'
        (self.folder / "site.toml").write_text(text.replace("[pricing]", f"[pricing]\n{more}"))
        settings = load(self.folder / "site.toml", ChargerSettings)
        await self._prepare_kiosk(settings.name, **kiosk)
        url = f"ws://127.0.0.1:{free_port()}/ocpp"
        own = {"station": "CP1", "listen": url, "kiosk": str(desk_socket(self.kiosk))}
        own |= {"forward": forward, "phases": phases}
        outlet_settings = tuple(
            changed(
                each,
                power_w_max=round(kw * 1000),
                options=each.options | own | {"connector": number},
            )
            for number, each in enumerate(settings.outlets[:outlets], 1)
        )
        power_w = site_kw * 1000 or max(settings.site_power_w, outlets * round(kw * 1000))
        await self._open(
            changed(settings, outlets=outlet_settings, site_power_w=power_w),
            ChargerAgent,
            "charger",
        )

        habits = () if habit is object else (habit,)

        class Station(*habits, KINDS[PROTOCOLS[self.driver_name]]):
            def set_value(self, name, value):
                is_fixed = every_s and re.search("SampleInterval|TxUpdatedInterval", str(name))
                return not is_fixed and super().set_value(name, value)

            def trigger(self, message, chosen):
                if answers or message not in {"MeterValues", "TransactionEvent"}:
                    return super().trigger(message, chosen)
                return {"status": "NotImplemented"}

        options = {"connectors": str(outlets), "sample_s": str(every_s or 60)}
        options |= {"unit": "A" if kw <= 22 else "W", "phases": str(phases)}
        self.station = Station(
            fake_setup(url, clock=self.clock, power_w=round(kw * 1000), options=options)
        )
        self.station.link.sent_frames = deque(maxlen=200)
        self.beside(self.station.run())
        await wait(MINUTE)

    async def car_park(self, *, has_sensors=True, pricing=(), settings=(), **kiosk):
        """Open the example's car park, with some changes of its `pricing` or other `settings`."""
        example = load("examples/gates/parking.toml", ParkingSettings)
        prices = changed(example.pricing, **dict(pricing))
        settings = changed(example, pricing=prices, **dict(settings))
        QueuedGate.lanes = {each: Lane(self.clock) for each in ("entry", "exit")}
        gate = {"driver": QUEUED_GATE, "options": {"sensor": has_sensors}}
        gates = {each: changed(getattr(settings, each), **gate) for each in QueuedGate.lanes}
        await self._prepare_kiosk(settings.name, **kiosk)
        await self._open(changed(settings, **gates), ParkingAgent, "car_park")
        await wait(MINUTE)

    async def toll_gate(self, settings):
        await self._prepare_kiosk(settings.name)
        await self._open(settings, TollAgent, "toll")
        await wait(MINUTE)

    async def driver(self, outlet=1, *, kw=11, euros=CARD_EUROS):
        code = await new_card(self.kiosk, euros * TOKEN)
        self.people.append(Driver(self, code, outlet, kw, euros))
        return self.people[-1]

    async def parker(self, *, euros=CARD_EUROS):
        self.people.append(Parker(self, await new_card(self.kiosk, euros * TOKEN), euros))
        return self.people[-1]

    async def restart_kiosk(self, *, off_s=5, starts_s=5):
        await end_tasks(self._kiosk_task)
        await wait(off_s)
        self._kiosk_task = self.beside(run_kiosk(self.kiosk))
        await wait(starts_s)
        assert not self._kiosk_task.done(), self._kiosk_task.result()

    async def _prepare_kiosk(self, seller, *, bank=False, **more):
        if bank:
            self.stripe = await self.stack.enter_async_context(
                checkout(lambda: self.clock.now_us() / 1e6)
            )
            more |= self.stripe.settings(self.folder)
        self.name, listen, data = seller, f"127.0.0.1:{free_port()}", str(self.folder)
        self.kiosk = KioskSettings(
            card="", sellers=(seller,), address=ADDRESS, listen=listen, data=data, **more
        )

    async def _open(self, settings, agent, role):
        enter = self.stack.enter_async_context
        own = (encode_address(key_of("kiosk").public_key, network=settings.network),)
        in_memory = "tcp://127.0.0.1:40000"
        settings = changed(
            settings, pricing=changed(settings.pricing, kiosks=own), listen=in_memory
        )
        runtime = replace(await enter(self.town.runtime(settings, role)), currency=EURO)
        self.runtime = runtime
        self.agent = agent(settings, runtime)
        self.beside(self.agent.run())
        await self.town.grant("kiosk", 2000 * TOKEN)
        self.town.receipts["kiosk"] = ReceiptFolder(self.folder / "receipts")

        @asynccontextmanager
        async def buyer(*_, **__):
            same = {"ledger": settings.ledger, "network": settings.network}
            async with shopper(self.town, "kiosk", **same) as at:
                yield CardBuyer(replace(at.runtime, currency=EURO), at.desk)

        self.stack.enter_context(patch.object(CardBuyer, "open", buyer))
        self._kiosk_task = self.beside(run_kiosk(self.kiosk))
        connector = TCPConnector(force_close=True)
        self.http = await enter(ClientSession(cookie_jar=DummyCookieJar(), connector=connector))
        await wait(5)
        for task in self.tasks:
            if task.done():
                task.result()
