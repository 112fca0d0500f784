"""An invented wallbox with the habits of real ones, the right driver for it, and wrong ones.

The box is in this process, so that nothing but the driver's own conduct is judged. Its habits:

- it has three phases, and its register counts since it started;
- it forgets all that it was told when it loses its power (as most do);
- a limit that was reached blocks it until the limit is cleared, and a car that leaves takes the
  limit with it, but not the order to be on unless that was said so (OpenEVSE's gateway at 1797b7a,
  limit.cpp and evse_man.cpp);
- it speaks unasked, and its words may come twice or late (any broker).

Each wrong driver breaks one rule of the contract.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from charger_agent import (
    Capability,
    ChargerStatus,
    ConnectionState,
    DriverFaultedError,
    DriverRefusedError,
    DriverSetup,
    DriverSilentError,
    MeterValue,
)
from charger_agent.drivers import VALID_FOR_S_MAX, PlausibleRegister
from tangleway.lab.driver_suite import FakeRig, WireClock
from tangleway.lab.fakes import Control, OutletPhysics, Timer, charger_controls

RATED_W = 11_040
"""Three phases of 16 A. [W]"""


@dataclass(frozen=True)
class News:
    """What the box says unasked."""

    number: int
    """Grows with each."""
    starts: int
    """How often it has started."""
    register_wh: float
    """Energy since then. [Wh]"""
    power_w: int
    """Power now. [W]"""


class Wallbox:
    """The box."""

    def __init__(self, clock: WireClock) -> None:
        self.outlet = OutletPhysics(clock, rated_w=RATED_W)
        self.receive: Callable[[News], None] = lambda news: None
        self.starts = 1
        self._said: list[News] = []
        self._began_wh = 0.0
        self._is_linked = True
        self._forget()
        self.controls = charger_controls(self.outlet, changed=self._changed, link=self._link)
        self.controls["reboot"] = Control("reboot", self._reboot)
        self.controls["repeat"] = Control("repeat", self._repeat)

    def start(self) -> None:
        """Begin to answer."""

    def stop(self) -> None:
        """Answer no more."""
        self._is_linked = False

    def order(self, *, on: bool | None = None, releases: bool = False) -> None:
        """Let power flow or not; `releases`: until the car leaves."""
        self._check()
        if on is not None:
            self._is_on, self._releases = on, releases
        self._settle()

    def limit(self, power_w: int, *, life_s: float | None = None, then_w: int = 0) -> None:
        """Limit the power for a while, for ever without `life_s`; a blocked box stays blocked."""
        self._check()
        self._limit_w = power_w
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None
        if life_s is not None:
            self._timer = self.outlet.after(life_s, lambda: self._reached(then_w))
        self._settle()

    def clear(self) -> None:
        """Forget the limit that was reached."""
        self._check()
        self._is_blocked = False
        self._settle()

    def look(self) -> tuple[bool, str]:
        """Return whether a car is there, and the fault."""
        self._check()
        return self.outlet.is_plugged, self.outlet.fault

    def say(self) -> None:
        """Say how it stands."""
        register_wh = self.outlet.energy_wh - self._began_wh
        news = News(len(self._said), self.starts, register_wh, self.outlet.power_w)
        self._said.append(news)
        if self._is_linked:
            self.receive(news)

    def _check(self) -> None:
        if not self._is_linked:
            raise ConnectionError("no link")

    def _forget(self) -> None:
        self._is_on, self._releases, self._is_blocked = False, False, False
        self._limit_w, self._timer = RATED_W, None
        self._was_plugged = self.outlet.is_plugged

    def _reached(self, then_w: int) -> None:
        self._limit_w, self._is_blocked = then_w, then_w == 0
        self._settle()

    def _settle(self) -> None:
        self.outlet.limit(0 if self._is_blocked else self._limit_w)
        self.outlet.switch(on=self._is_on)

    def _changed(self) -> None:
        if self._was_plugged and not self.outlet.is_plugged:
            self._limit_w, self._is_blocked = RATED_W, False
            self._is_on &= not self._releases
            if self._timer is not None:
                self._timer.cancel()
        self._was_plugged = self.outlet.is_plugged
        if self.outlet.fault:
            self._is_on = False
        self._settle()
        self.say()

    def _link(self, connected: bool) -> None:
        self._is_linked = connected
        self.say()

    async def _reboot(self, words: Sequence[str]) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._forget()
        self._began_wh = self.outlet.energy_wh
        self.starts += 1
        self._settle()
        self.say()

    async def _repeat(self, words: Sequence[str]) -> None:
        for news in (self._said[-1], self._said[0], self._said[len(self._said) // 2]):
            self.receive(news)

    _timer: Timer | None


class RightDriver:
    """The driver that keeps the contract.

    Args:
        setup: What it is made from; its option `box` is the box.
    """

    capabilities: frozenset[Capability] = frozenset()
    phases = 3
    """How many its register has. The box tells that of all."""
    releases = True
    """Whether the order to be on ends with the car."""

    def __init__(self, setup: DriverSetup) -> None:
        self._setup = setup
        self.box: Wallbox = setup.options["box"]
        self._register = PlausibleRegister(setup.power_w_max)
        self._enabled = False
        self._limit_w, self._until_s = setup.fallback_w, float("inf")
        self._starts = self._number = 0
        self._power_w = 0

    async def open(self) -> None:
        """Begin safe."""
        self.box.receive = self.take
        self._starts = self.box.starts
        self._enabled, self._until_s = False, float("inf")
        self._limit_w = self._setup.fallback_w
        self._order(on=False)
        self.box.limit(self._setup.fallback_w)
        self.box.say()

    async def close(self) -> None:
        """Stop power."""
        self._enabled = False
        if self.box._is_linked:
            self._order(on=False)

    async def status(self) -> ChargerStatus:
        """Return how it stands."""
        plugged, fault = self._look()
        self._enabled &= not fault
        connection = ConnectionState.CONNECTED if plugged else ConnectionState.AVAILABLE
        if plugged and self._power_w:
            connection = ConnectionState.CHARGING
        return ChargerStatus(
            connection=ConnectionState.FAULTED if fault else connection,
            enabled=self._enabled,
            limit_w=self._limit_now_w,
            fault=fault,
        )

    async def enable(self, on: bool) -> None:
        """Switch."""
        self._check_works(needed=on)
        self._order(on=on)
        self._enabled = on
        self.box.say()

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        """Limit."""
        if power_w < 0 or not 0 < valid_for_s <= VALID_FOR_S_MAX:
            raise DriverRefusedError("no such limit: give 0 W or more for up to a day")
        self._check_works(needed=True)
        self._limit_w = min(power_w, self._setup.power_w_max)
        self._until_s = self._setup.clock.story_s() + valid_for_s
        self.report_limit()
        self.box.say()

    async def meter(self) -> MeterValue:
        """Return what the box has said last."""
        self._look()
        at_s = self._setup.clock.story_s()
        return MeterValue(at_s=at_s, energy_wh=self._register.energy_wh, power_w=self._power_w)

    def take(self, news: News) -> None:
        """Take what the box says, once and in its order."""
        if news.number <= self._number and self._register.is_known:
            return
        self.count(news, has_restarted=news.starts != self._starts)
        self._number = news.number

    def count(self, news: News, *, has_restarted: bool) -> None:
        """Count what it says."""
        at_s = self._setup.clock.story_s()
        share = self.phases / 3
        self._register.take(news.register_wh * share, at_s=at_s, has_restarted=has_restarted)
        self._power_w = int(news.power_w * share)

    def take_up(self) -> None:
        """Set anew what a box has forgotten that has started anew."""
        self.report_limit()
        self._order(on=self._enabled)

    def report_limit(self) -> None:
        """Tell what is left of the limit."""
        self.box.clear()
        life_s = self._until_s - self._setup.clock.story_s()
        if 0 < life_s < float("inf"):
            self.box.limit(self._limit_w, life_s=life_s, then_w=self._setup.fallback_w)
        else:
            self.box.limit(self._setup.fallback_w)

    @property
    def _limit_now_w(self) -> int:
        is_alive = self._setup.clock.story_s() < self._until_s
        return self._limit_w if is_alive else self._setup.fallback_w

    def _look(self) -> tuple[bool, str]:
        try:
            found = self.box.look()
        except ConnectionError as error:
            raise DriverSilentError("the box does not answer: see to its link") from error
        if self.box.starts != self._starts:
            self.take_up()
            self._starts = self.box.starts
            self.box.say()
        return found

    def _check_works(self, *, needed: bool) -> None:
        _, fault = self._look()
        if fault and needed:
            raise DriverFaultedError(f"the box is faulted ({fault}): have it repaired")

    def _order(self, *, on: bool) -> None:
        self.box.order(on=on, releases=self.releases)


class ForgetsReboots(RightDriver):
    """It goes on believing what it has told a box that has forgotten it."""

    def take_up(self) -> None:
        """Do nothing."""


class LengthensLimits(RightDriver):
    """After a reboot it lets each limit live anew."""

    def take_up(self) -> None:
        """Set all anew, for a day."""
        self._until_s = self._setup.clock.story_s() + VALID_FOR_S_MAX
        super().take_up()


class SwitchesOn(RightDriver):
    """After a reboot it switches the box on, whoever is there."""

    def take_up(self) -> None:
        """Set all anew, at full power."""
        self._enabled, self._limit_w = True, RATED_W
        self._until_s = self._setup.clock.story_s() + VALID_FOR_S_MAX
        super().take_up()


class CountsOnePhase(RightDriver):
    """It takes a third for the whole."""

    phases = 1


class TakesOldNews(RightDriver):
    """It takes whatever comes for the present."""

    def take(self, news: News) -> None:
        self._register.energy_wh = int(news.register_wh)
        self._power_w = news.power_w


class LeavesItOn(RightDriver):
    """Its order to be on outlives the car."""

    releases = False


class ClearsNothing(RightDriver):
    """It sets new limits on top of one that was reached."""

    def report_limit(self) -> None:
        """Tell the limit alone."""
        clear, self.box.clear = self.box.clear, lambda: None  # type: ignore[method-assign]
        super().report_limit()
        self.box.clear = clear  # type: ignore[method-assign]


class WallboxRig(FakeRig):
    """A driver and its box; the box speaks whenever time has passed."""

    fake: Wallbox

    def __init__(self, driver: type[RightDriver], *, fallback_w: int = 0) -> None:
        clock = WireClock()
        box = Wallbox(clock)
        super().__init__(
            driver,
            box,
            clock=clock,
            options={"box": box},
            power_w_max=RATED_W,
            fallback_w=fallback_w,
        )

    async def wait(self, story_s: float) -> None:
        """Let time pass. [s]"""
        await super().wait(story_s)
        self.fake.say()
