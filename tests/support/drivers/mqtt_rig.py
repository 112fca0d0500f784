"""A driver on a bench with its fake device, over a real broker."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, Protocol

from charger_agent import load_driver
from charger_agent.drivers.mqtt_charger import MqttCharger
from tangleway.lab.driver_suite.bench_clocks import DeviceClock, WireClock
from tangleway.lab.driver_suite.charger_suite import ChargerRig
from tangleway.lab.fakes import FakeDevice, OutletPhysics, find_fake, obey
from tangleway.lab.fakes.broker_connection import BrokerConnection
from tangleway.lab.fakes.device import POWER_W
from tangleway.runtime import Clock, end_tasks
from tangleway.runtime.clock import pass_turns
from tests.support.drivers.setups import driver_setup, fake_setup
from tests.support.patience import PATIENCE_S, until


class PatientClock(WireClock):
    """Its time-outs pass only while the device is away: one that is there answers, if late.

    A busy machine may stand still for longer than any device takes to answer.
    """

    is_there: Callable[[], bool] = staticmethod(lambda: False)
    """Tells whether the device is connected."""

    @asynccontextmanager
    async def timeout(self, real_s: float) -> AsyncIterator[asyncio.Timeout]:
        """Return a block that is left with `TimeoutError` when it takes too long. [real s]"""
        loop = asyncio.get_running_loop()

        looks: list[asyncio.TimerHandle] = []

        def look(limit: asyncio.Timeout) -> None:
            if looks and self.is_there():
                limit.reschedule(loop.time() + real_s)
            looks[:] = [loop.call_later(real_s / 2, look, limit)]

        async with asyncio.timeout(real_s) as limit:
            look(limit)
            try:
                yield limit
            finally:
                looks[0].cancel()


class FakeCharger(FakeDevice, Protocol):
    """A fake with an outlet."""

    @property
    def outlet(self) -> OutletPhysics: ...

    @property
    def link(self) -> BrokerConnection: ...


@dataclass(frozen=True)
class LiveFake:
    """A fake that can be waited for."""

    fake: Any
    """It: a charger, or a gate."""
    told: asyncio.Event
    """Set once it is connected."""

    @classmethod
    def of(
        cls,
        kind: str,
        *,
        name: str,
        url: str,
        clock: Clock,
        power_w: int = POWER_W,
        options: Mapping[str, str],
    ) -> "LiveFake":
        """Return a fake of one kind that does not live yet."""
        reported = asyncio.Event()
        fake: Any = find_fake(kind).load()(
            fake_setup(
                url,
                name=name,
                clock=clock,
                tell=lambda line: reported.set(),
                power_w=power_w,
                options=options,
            )
        )
        return cls(fake, reported)

    @asynccontextmanager
    async def alive(self) -> AsyncIterator[None]:
        """Let it live for the length of a block, which begins once it is connected."""
        running = asyncio.create_task(self.fake.run())
        try:
            async with asyncio.timeout(PATIENCE_S):
                await self.told.wait()
            yield
        finally:
            await end_tasks(running)
            assert running.cancelled(), running.exception()

    def be_impatient(self) -> None:
        """Let it dial again at once, where a real one waits some seconds."""
        self.fake.link._reconnect_s = 0.02


class MqttRig(ChargerRig):
    """A driver and its fake.

    Args:
        kind: Name of both.
        url: The broker.
        options: The driver's own.
        fake_options: The fake's own.
    """

    def __init__(
        self,
        kind: str,
        url: str,
        *,
        name: str,
        options: Mapping[str, Any],
        power_w_max: int,
        fallback_w: int = 0,
        fake_options: Mapping[str, str] | None = None,
        clock: WireClock | None = None,
    ) -> None:
        self.clock = WireClock() if clock is None else clock
        self.power_w_max, self.fallback_w = power_w_max, fallback_w
        self.name = name
        self.live = LiveFake.of(
            kind,
            name=name,
            url=url,
            clock=DeviceClock(self.clock),
            power_w=power_w_max,
            options=fake_options or {},
        )
        self.fake: FakeCharger = self.live.fake
        if isinstance(self.clock, PatientClock):
            self.clock.is_there = lambda: self.fake.link.is_up
        driver = load_driver(kind)(
            driver_setup(
                power_w_max=power_w_max,
                fallback_w=fallback_w,
                options={"broker": url, **options},
                clock=self.clock,
            )
        )
        assert isinstance(driver, MqttCharger)
        self.driver: MqttCharger = driver

    async def wait(self, story_s: float) -> None:
        """Let simulated time pass, and the driver do what it does on the way. [s]"""
        until_s = self.clock.story_s() + story_s
        while (due_s := self.clock.next_due_s()) is not None and due_s <= until_s:
            self.clock.move_to(due_s)
            await pass_turns()
            async with self.driver._lock:
                pass
        self.clock.move_to(until_s)
        await self.heard()

    async def heard(self) -> None:
        """Wait until the driver has heard what the device says of now."""

    async def cut(self) -> None:
        """Take the device's Wi-Fi away."""
        self.live.be_impatient()
        await obey("cut", self.fake.controls)
        await self._linked(is_up=False)

    async def join(self) -> None:
        """Bring its Wi-Fi back."""
        await obey("join", self.fake.controls)
        await self._linked(is_up=True)

    async def reboot(self) -> None:
        """Take the device's power away for a moment."""
        self.live.be_impatient()
        await obey("reboot", self.fake.controls)
        await self._linked(is_up=False)
        await self._linked(is_up=True)
        await self.heard()

    async def next_car(self) -> None:
        """Let another car come, also while nobody hears the device."""
        await self.unplug()
        await self.plug_in(self.power_w_max)

    def delivered_wh(self) -> float:
        """Return what has really flowed. [Wh]"""
        return self.fake.outlet.energy_wh

    async def _linked(self, *, is_up: bool) -> None:
        """Wait until the device is connected, or no more."""
        await until(lambda: self.fake.link.is_up is is_up)

    async def plug_in(self, demand_w: int) -> None:
        await obey(f"plug {demand_w}", self.fake.controls)
        await self.heard()

    async def unplug(self) -> None:
        await obey("unplug", self.fake.controls)
        await self.heard()

    async def break_down(self) -> None:
        await obey("fault", self.fake.controls)
        await self.heard()

    async def energy_wh_in(self, story_s: float) -> int:
        """Return what the meter counts in some time, and hold it against what really flows."""
        before_wh = self.fake.outlet.energy_wh
        counted_wh = await super().energy_wh_in(story_s)
        assert abs(self.fake.outlet.energy_wh - before_wh - counted_wh) <= 1, "the meter is wrong"
        return counted_wh


@asynccontextmanager
async def fake_alive(rig: MqttRig) -> AsyncIterator[MqttRig]:
    """Let a rig's fake live for the length of a block; its driver is not opened."""
    async with rig.live.alive():
        yield rig


@asynccontextmanager
async def on_bench(rig: MqttRig) -> AsyncIterator[MqttRig]:
    """Let a rig's fake live and its driver be open for the length of a block."""
    async with fake_alive(rig):
        try:
            async with asyncio.timeout(PATIENCE_S):
                await rig.driver.open()
                await rig.heard()
            yield rig
        finally:
            await rig.driver.close()
