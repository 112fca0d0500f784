"""A ready rig for a driver and its fake device: it moves the clock while the driver runs.

Your own rig inherits `FakeRig` and creates the driver and the device. It uses the `controls` of the
fake device: those of `lab.fakes.charger_controls` (`plug`, `unplug`, `fault`, `cut`, `join`),
and the device's own `reboot` and `repeat`. The rig lacks the abilities for which the device has no
control.
"""

import inspect
import random
from collections.abc import Mapping, Sequence
from typing import Any, Protocol, Self

from charger_agent import ChargerDriver, DriverSetup
from tangleway.lab.driver_suite.bench_clocks import WireClock
from tangleway.lab.driver_suite.charger_suite import ChargerRig

WORDS = frozenset({"cut", "join", "reboot", "repeat"})
"""Abilities that a rig has only if its fake device has a control of the same name."""


class Act(Protocol):
    """A control of a fake device."""

    async def act(self, words: Sequence[str]) -> None:
        """Run the control's command. The words are those that were typed after its name."""


class MeteredOutlet(Protocol):
    """The simulated outlet of a fake device."""

    @property
    def energy_wh(self) -> float:
        """The exact energy delivered so far. [Wh]"""


class Fake(Protocol):
    """A fake device; `start` and `stop` may be coroutines."""

    outlet: MeteredOutlet
    """The device's physics, `tangleway.lab.fakes.OutletPhysics`."""
    controls: Mapping[str, Any]
    """The device's controls, by name."""

    def start(self) -> object:
        """Start the device."""

    def stop(self) -> object:
        """Stop the device."""


class FakeRig(ChargerRig):
    """A driver and its fake device, with one clock that tests move.

    Use it with `async with`: the device runs and the driver is open during the block.

    Args:
        driver: The driver's class.
        fake: The fake device, created with the same clock.
        clock: The clock that tests move; the driver's own timers use it too.
        options: The driver's options.
        power_w_max: Rated power. [W]
        fallback_w: Power that remains when a limit has expired. [W]
    """

    def __init__(
        self,
        driver: type[ChargerDriver],
        fake: Fake,
        *,
        clock: WireClock,
        options: Mapping[str, Any],
        power_w_max: int,
        fallback_w: int = 0,
    ) -> None:
        self.clock = clock
        self.fake = fake
        self.power_w_max = power_w_max
        self.fallback_w = fallback_w
        self.driver = driver(
            DriverSetup(
                outlet="bench",
                power_w_max=power_w_max,
                fallback_w=fallback_w,
                options=options,
                clock=clock,
                random=random.Random(1),
            )
        )

    async def __aenter__(self) -> Self:
        """Start the device, and open the driver."""
        await _await_if_awaitable(self.fake.start())
        await self.driver.open()
        return self

    async def __aexit__(self, *reason: object) -> None:
        """Close the driver, and stop the device."""
        try:
            await self.driver.close()
        finally:
            await _await_if_awaitable(self.fake.stop())

    async def wait(self, story_s: float) -> None:
        """Let simulated time pass while the driver runs. [s]"""
        await self.clock.pass_time(story_s)

    async def plug_in(self, demand_w: int) -> None:
        """Plug in a car that asks for this power. [W]"""
        await self._do("plug", str(demand_w))

    async def unplug(self) -> None:
        """Unplug the car."""
        await self._do("unplug")

    async def break_down(self) -> None:
        """Make the device report a fault."""
        await self._do("fault")

    async def cut(self) -> None:
        """Break the connection."""
        await self._do("cut")

    async def join(self) -> None:
        """Restore the connection."""
        await self._do("join")

    async def reboot(self) -> None:
        """Restart the device."""
        await self._do("reboot")

    async def next_car(self) -> None:
        """Replace the car by another one."""
        await self.unplug()
        await self.plug_in(self.power_w_max)

    async def repeat(self) -> None:
        """Deliver the device's messages again."""
        await self._do("repeat")

    def delivered_wh(self) -> float | None:
        """Return the energy delivered so far. [Wh]"""
        return self.fake.outlet.energy_wh

    def lacks(self, ability: str) -> bool:
        """Return whether the fake device has no control for this ability."""
        return ability in WORDS and ability not in self.fake.controls

    async def _do(self, word: str, *words: str) -> None:
        control: Act = self.fake.controls[word]
        await control.act(words)


async def _await_if_awaitable(result: object) -> None:
    """Wait for the result of `start` or `stop` if it is a coroutine."""
    if inspect.isawaitable(result):
        await result
