"""A road to the east with a toll gate, a car park, and a charging site inside it.

Sellers and cars are the real agents with default settings, and the station speaks OCPP on loopback.
Ledger and broker are in memory, and idle time is skipped. Cars move only through open barriers.
"""

import asyncio
import inspect
import math
import tempfile
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import tangleway as tw
from charger_agent import OutletSettings
from charger_agent.agent import ChargerAgent
from charger_agent.policy import Pricing
from ledger_core import TOKEN, remembered_signatures
from parking_agent import BarrierSettings, ParkingPricing, TollPricing
from parking_agent.agent import ParkingAgent
from parking_agent.settings import CameraSettings
from parking_agent.toll import TollAgent
from scenarios.simulation.clock import SimulatedClock
from tangleway.buying.buyer import CardHolder
from tangleway.runtime import BuyerSessions, end_tasks
from tangleway.runtime.ledger.proofs import ReceiptFolder
from tests.support.drivers.setups import fake_setup
from tests.support.parking.queued_gate import QUEUED_GATE, QueuedGate
from tests.support.processes.fake_station import KINDS
from tests.support.processes.servers import free_port
from tests.support.town.shops import car_park, charger, gate, tariff
from tests.support.town.town import LEDGER, Town, key_of
from tests.visits.virtual_time import SkippingLoop, now, rarer, wait, wait_until
from vehicle_agent.real import CarBuyer

AT_M = {"bridge": 200, "entry": 500, "mill": 560, "exit": 620}
CAR_M = 7
TOLL, HOUR_PRICE, KWH_PRICE, MONEY = 2.5, 2.0, 0.4, 100
PLATES = {"anna": "M-AN 4711", "ben": "HH-XY 12", "carl": "K-CR 963"}


def place(east_m):
    return 48.0, 11 + east_m / 111_195 / math.cos(math.radians(48))


def entry_of(seller):
    return f"{seller}@{key_of(seller).public_key.hex()[:12]}"


def trip(scenario):
    """Turn `async def test_…(road, …)` into a test."""

    async def play(cases):
        async with AsyncExitStack() as stack:
            road = Road(stack)
            try:
                async with asyncio.timeout(2 * 86_400):
                    await scenario(road, **cases)
            finally:
                failed = [each for each in road.tasks if each.done() and not each.cancelled()]
                await end_tasks(*road.tasks)
                for task in failed:
                    task.result()

    def test(**cases):
        with asyncio.Runner(loop_factory=SkippingLoop) as runner:
            runner.run(play(cases))

    test.__signature__ = inspect.Signature([*inspect.signature(scenario).parameters.values()][1:])
    test.__name__, test.__doc__ = scenario.__name__, scenario.__doc__
    test.pytestmark = getattr(scenario, "pytestmark", [])
    return test


class RoadLane:
    """What the devices of one barrier see."""

    def __init__(self):
        self.queue, self.front, self.unread = [], None, ""
        self.open_until_s, self.openings = 0.0, 0
        self.coming = []
        """The cars that drive towards the queue, in their order."""
        self.free_riders = []
        """The plates of the strangers who have passed on another driver's opening."""

    def open(self, seconds):
        self.open_until_s, self.openings = now() + seconds, self.openings + 1

    def show(self, plate):
        """Let a car come onto the loop, or leave it for None."""
        self.front, self.unread = plate, plate or ""


class RoadCamera:
    """Reads each plate once."""

    is_online = True

    def __init__(self, setup):
        self._lane = QueuedGate.lanes[setup.options["lane"]]

    async def open(self):
        pass

    async def close(self):
        pass

    def take_plate(self):
        plate, self._lane.unread = self._lane.unread, ""
        return plate


class Road:
    def __init__(self, stack):
        self.stack, self.tasks = stack, []
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        loop = asyncio.get_running_loop()
        self.clock = SimulatedClock(
            loop, began_us=1_800_036_000 * 10**6, began_simulated_s=0, speed=1
        )
        patches = {
            "tests.support.town.memory_ledger.SUPPLY": 10_000 * TOKEN,
            "tests.support.town.town.ManualClock": lambda **_: self.clock,
            "tangleway.lab.fakes.ocpp_link._schema_fault": lambda *_, **__: "",  # It is slow.
            "vehicle_agent.real.car_buyer.CarBuyer.open": self._buyer,
        }
        for module in ("vehicle", "buying"):
            patches[f"tangleway.scripting.{module}.read_card"] = lambda file: Path(file).name
            patches[f"tangleway.scripting.{module}.folder_of"] = lambda _: None
            patches[f"tangleway.scripting.{module}.log_quietly"] = lambda: None
        for name, value in patches.items():
            stack.enter_context(patch(name, value))
        stack.enter_context(rarer(TELEMETRY_S=3600.0, POLL_MAX_S=2.0))
        stack.enter_context(remembered_signatures())
        self.town = Town()
        self.town.is_private = True
        self.lanes = QueuedGate.lanes = {each: RoadLane() for each in ("bridge", "entry", "exit")}

    def beside(self, work):
        self.tasks.append(asyncio.create_task(work))
        return self.tasks[-1]

    def gate_settings(self, *, has_camera=True, has_sensor=True, **changes):
        pricing = TollPricing(classes={"car": int(TOLL * TOKEN)})
        barrier = self._barrier("bridge", has_camera, has_sensor=has_sensor)
        return gate("bridge", pricing=pricing, gate=barrier, **changes)

    async def toll_gate(self, **changes):
        await self._open(self.gate_settings(**changes), TollAgent, "toll")

    async def car_park(self, *, has_camera=True):
        barriers = {each: self._barrier(each, has_camera) for each in ("entry", "exit")}
        price = int(HOUR_PRICE * TOKEN)
        pricing = ParkingPricing(published=True, tariff=tariff(time=price, parking_time=2 * price))
        await self._open(car_park(bays=20, pricing=pricing, **barriers), ParkingAgent, "car_park")

    async def site(self, *, power_w=11_040, outlets=3, start_fee=0, options=None, **pricing):
        fee = {"flat": int(start_fee * TOKEN)} if start_fee else {}
        url = f"ws://127.0.0.1:{free_port()}/ocpp"
        outlet_settings = tuple(
            OutletSettings(
                name=str(number),
                power_w_max=power_w,
                driver="ocpp16",
                options={"station": "CP1", "connector": number, "listen": url} | (options or {}),
            )
            for number in range(1, outlets + 1)
        )
        settings = charger(
            outlets=outlet_settings,
            site_power_w=outlets * power_w,
            pricing=Pricing(
                published=True, tariff=tariff(energy=int(KWH_PRICE * TOKEN), **fee), **pricing
            ),
            location=place(AT_M["mill"]),
        )
        await self._open(settings, ChargerAgent, "charger")
        station = {"connectors": str(outlets), "unit": "A" if power_w < 23_000 else "W"}
        setup = fake_setup(url, clock=self.clock, power_w=power_w, options=station)
        self.station = KINDS["ocpp1.6"](setup)
        self.beside(self.station.run())
        await wait(30)

    def outlet(self, number):
        return self.station.connectors[number].outlet

    def earned(self, seller):
        return self.town.balance(seller) / TOKEN

    async def car(self, name="anna", **settings):
        await self.town.grant(name, MONEY * TOKEN)
        sellers = [entry_of(each) for each in ("bridge", "square", "mill")]
        car = DrivenCar(self, name, {"plate": PLATES[name], "sellers": sellers} | settings)
        await car.start()
        self.beside(car.keep_reporting())
        return car

    def _barrier(self, name, has_camera, *, has_sensor=True):
        camera = CameraSettings(driver=f"{__name__}:RoadCamera", options={"lane": name})
        return BarrierSettings(
            driver=QUEUED_GATE,
            opens_on_fault=False,
            options={"sensor": has_sensor},
            camera=camera if has_camera else None,
            location=place(AT_M[name]),
            heading=90,
        )

    async def _open(self, settings, agent, role):
        runtime = await self.stack.enter_async_context(self.town.runtime(settings, role))
        self.beside(agent(settings, runtime).run())
        await wait(2)

    @asynccontextmanager
    async def _buyer(self, name, **_):
        receipts = self.folder / name
        settings = CardHolder(
            telemetry=False,
            name=name,
            network="town",
            key_file="",
            ledger=LEDGER,
            receipts=str(receipts),
        )
        async with self.town.runtime(settings, "vehicle") as in_memory:
            runtime = replace(in_memory, receipts=ReceiptFolder(receipts))
            async with BuyerSessions.open(runtime) as sessions:
                yield CarBuyer(runtime, sessions)


class DrivenCar:
    """A car with a driver. It reports its signals each second, and its agent does the rest."""

    def __init__(self, road, name, settings):
        self.road, self.name, self.settings = road, name, settings
        self.plate, self.lines, self.agent = PLATES[name], [], None
        self.at_m, self.speed_kmh, self.heading, self.outlet = 0, 0, 90, None
        self.silent = set()
        """The signals that it does not report."""

    async def start(self):
        async def run():
            opening = tw.Vehicle.open(card=self.name, tell=self.lines.append, **self.settings)
            async with opening as self.agent:
                await asyncio.Event().wait()

        self._running = self.road.beside(run())
        await self.until(lambda: self.agent)

    async def restart(self, *, after_s=5):
        self.agent = None
        await end_tasks(self._running)
        await wait(after_s)
        await self.start()

    async def keep_reporting(self):
        while True:
            latitude, longitude = place(self.at_m)
            signals = {
                "latitude": latitude,
                "longitude": longitude,
                "speed_kmh": self.speed_kmh,
                "heading": self.heading,
                "plugged": self.outlet is not None,
                "charging": self.is_charging(),
            }
            if self.agent:
                self.agent.report(**{key: signals[key] for key in signals.keys() - self.silent})
            await wait(1)

    def lose_position(self):
        self.silent |= {"latitude", "longitude", "speed_kmh", "heading"}

    def report_nothing(self):
        self.lose_position()
        self.silent |= {"plugged", "charging"}

    async def drive_to(self, east_m):
        while self.at_m != east_m:
            self.speed_kmh, self.heading = 50, 90 if east_m > self.at_m else 270
            self.at_m += max(-14, min(14, east_m - self.at_m))
            await wait(1)
        self.speed_kmh = 0

    async def pass_barrier(self, name, *, within_s=10, jam_s=0, behind_m=70):
        """Queue up, wait as the first car until the barrier is open, and drive through."""
        lane = self.road.lanes[name]
        lane.queue.append(self)
        while ahead := lane.queue.index(self):
            await self.drive_to(AT_M[name] - 2 - ahead * CAR_M)
            await wait(1)
        await self.drive_to(AT_M[name] - 2)
        lane.show(self.plate)
        await wait(jam_s)
        await self.until(lambda: now() < lane.open_until_s, within_s)

        await self.drive_to(AT_M[name] + 5)
        lane.show(None)
        lane.open_until_s = 0
        lane.queue.remove(self)
        await self.drive_to(AT_M[name] + behind_m)

    def plug(self, outlet):
        self.outlet = outlet
        self.road.station.plug_in(outlet, 11_000)

    def unplug(self):
        self.road.station.unplug(self.outlet)
        self.outlet = None

    def is_charging(self):
        return bool(self.outlet and self.road.outlet(self.outlet).power_w)

    @property
    def spent(self):
        return (MONEY * TOKEN - self.road.town.balance(self.name)) / TOKEN

    async def until(self, condition, within_s=30):
        assert await wait_until(condition, within_s=within_s), self.lines
