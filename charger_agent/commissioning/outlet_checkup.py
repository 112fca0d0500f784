"""The checks of one outlet, in order.

`Checkup.phases` lists the steps; each step reports any number of results, each as a `Check`.
"""

import contextlib
from collections.abc import (
    Awaitable,
    Callable,
    Coroutine,
    Iterator,
    Mapping,
)
from functools import partial

from charger_agent.commissioning.phase_check import phase_hint
from charger_agent.commissioning.powered_tests import PoweredTests, keeps_limit_forever
from charger_agent.commissioning.results import Check, CheckReport, CheckVerdict, OutletCheckup
from charger_agent.commissioning.side_by_side import SharedChecks
from charger_agent.commissioning.watchdog_check import WatchdogFeeder
from charger_agent.drivers import (
    Arriving,
    ChargerDriver,
    DeviceFacts,
    Inspectable,
    Reconnecting,
    Releasable,
    budget_of,
    fail_safe_of,
    metered_w_max,
)
from charger_agent.drivers.loading import DRIVERS
from charger_agent.errors import DriverImplausibleError
from charger_agent.power.meter_trial import MeterTrial
from charger_agent.sale.outlet_watch import loss_at_risk, unlimited_loss_warning
from charger_agent.settings import ChargerSettings
from charger_agent.station_outlet import station_of
from ledger_core import TanglewayError, UnavailableError
from ledger_core.units import US_PER_S, WH_PER_KWH
from tangleway.basics.commands import command_line
from tangleway.runtime import (
    Clock,
)

CLOCK_OFF_MAX_S = 10.0
"""The greatest tolerated error of the device's clock. With a larger one, power limits would end at
wrong times, and meter values would have wrong dates. [s]"""

RECONNECT_MAX_S = 30.0
"""The time within which a device should reconnect, since it follows no new limit meanwhile. [s]"""


class Checkup:
    """The checks of one outlet.

    Args:
        driver: The driver, not opened yet.
        kind: The driver's name.
        power_w_max: The rated power. [W]
        fallback_w: The power after a limit has expired. [W]
        clock: The clock for measurements.
        site: The site's settings, from which the possible loss by a fault is calculated; None if
            there is no site.
        carried_w: The most that the site's limits allow this outlet; None for its rating. [W]
        ask_power_cut: Tells a person to cut the power; None to leave that test out.
        shared: What it shares with the checkups of other outlets, which run at the same time.
        tell: Called with a message about each long step.
    """

    def __init__(
        self,
        outlet: str,
        driver: ChargerDriver,
        *,
        kind: str,
        power_w_max: int,
        fallback_w: int,
        clock: Clock,
        site: ChargerSettings | None = None,
        carried_w: int | None = None,
        ask_power_cut: Callable[[str], None] | None = None,
        shared: SharedChecks | None = None,
        tell: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._tell: Callable[[str], None] = lambda text: tell(f"outlet {outlet}: {text}")
        self._shared = shared or SharedChecks()
        self._station = station_of(driver)
        # Other devices may share a broker's connection or a bus.
        self._device = self._station.device if self._station else ""
        self._outlet = outlet
        self._driver = driver
        self._kind = kind
        self._power_w_max = power_w_max
        self._clock = clock
        self._site = site
        self._report = CheckReport()
        self._is_own_driver = kind not in DRIVERS
        self._disturbed: dict[int, set[str]] = {}  # the outlets that blocked during each check
        self._facts: DeviceFacts | None = None
        self._is_open = False
        self._is_reached = False
        self._powered = PoweredTests(
            outlet,
            driver,
            report=self._report,
            is_own_driver=self._is_own_driver,
            power_w_max=power_w_max,
            fallback_w=fallback_w,
            carried_w=power_w_max if carried_w is None else carried_w,
            clock=clock,
            site=site,
            ask_power_cut=ask_power_cut,
            shared=self._shared,
            show_progress=self._tell,
        )

    async def open(self) -> None:
        """Connect to the device, or wait until the device connects.

        Errors are reported as results of the checkup.
        """
        await self._watching_the_loop(self._open())

    async def _open(self) -> None:
        try:
            await self._driver.open()
            self._is_open = True
            if isinstance(self._driver, Arriving):
                await self._driver.arrive()
            self._is_reached = True
            self._tell("its device answers")
        except TanglewayError as error:
            is_offline = isinstance(error, UnavailableError)
            self._report.add(
                "reach", CheckVerdict.AWAY if is_offline else CheckVerdict.FAILED, str(error)
            )

    async def run(self) -> OutletCheckup:
        """Run all checks, opening the device if necessary, and switch it off afterwards."""
        # `open` reports a result only if it fails, so an empty list means no failure so far.
        if not self._is_open and not self._report.checks:
            await self.open()
        try:
            for phase in self.phases:
                await phase()
        finally:
            await self.close()
        return self.result()

    @property
    def phases(self) -> list[Callable[[], Coroutine[None, None, None]]]:
        """The groups of checks. All outlets must finish one before any begins the next."""
        phases = (
            {"reach": self._check_status, "inspect": self._inspect_device},
            {"limit": self._powered.test_limits, "limit_form": self._report_limit_form},
            {"reconnect": self._test_reconnection},
            {"second_start": self._powered.test_second_start},
            {"power_cut": self._powered.test_power_cut},
            {"fallback": self._report_fallback, "at_risk": self._report_possible_loss},
        )
        return [partial(self._run_checks, each) for each in phases]

    async def test_building_meter(self, trial: MeterTrial) -> None:
        """Give the building's meter a test charge, if this outlet has a car."""
        if self._is_reached:
            await self._powered.test_building_meter(trial)

    async def close(self) -> None:
        """Undo the driver's changes in the device, and close it. Repeating this does nothing."""
        async with self._shared.locks[self._device]:
            if not self._is_open:
                return
            self._is_open = False
            try:
                if isinstance(self._driver, Releasable):
                    await self._restore_device(self._driver)
            finally:
                with contextlib.suppress(TanglewayError):
                    await self._driver.close()

    async def _restore_device(self, driver: Releasable) -> None:
        try:
            released = await driver.release()
        except TanglewayError as error:
            if not self._report.has("reach", CheckVerdict.AWAY):
                command = command_line("site", "release", self._outlet)
                remedy = f"it may give no power until you run {command}"
                self._report.add("restore", CheckVerdict.FAILED, f"{remedy}, because {error}")
        else:
            verdict = CheckVerdict.FAILED if released.remedy else CheckVerdict.OK
            self._report.add("restore", verdict, released.remedy or released.summary)

    async def _run_checks(self, checks: Mapping[str, Callable[[], Awaitable[None]]]) -> None:
        """Run some checks in order; one to which the device does not answer has failed."""
        for name, check in checks.items() if self._is_reached else ():
            await self._watching_the_loop(self._run_check(name, check))
            if self._shared.blocks.is_blocking(self._outlet):
                finding = self._shared.blocks.finding(self._outlet)
                self._report.add("blocking", CheckVerdict.FAILED, finding)
                self._is_reached = False  # Its further checks would spoil those of the others.
                return

    async def _run_check(self, name: str, check: Callable[[], Awaitable[None]]) -> None:
        try:
            await check()
        except DriverImplausibleError as error:
            hint = "; if the unit is wrong, let the driver return Wh" if self._is_own_driver else ""
            self._report.add(name, CheckVerdict.FAILED, f"{error}{hint}{phase_hint(self._driver)}")
        except TanglewayError as error:
            self._report.add(name, CheckVerdict.FAILED, str(error))

    async def _watching_the_loop(self, work: Awaitable[None]) -> None:
        """Run a step, and note whose driver has blocked the event loop meanwhile."""
        blocks = self._shared.blocks
        first = len(self._report.checks)
        before = blocks.counts.copy()
        await (blocks.timed(self._outlet, work, clock=self._clock) if self._is_own_driver else work)
        others = set(blocks.counts - before) - {self._outlet}
        self._disturbed |= dict.fromkeys(range(first, len(self._report.checks)), others)

    def _undisturbed_checks(self) -> Iterator[Check]:
        """Yield the checks; a failure during another driver's blocking proves nothing."""
        for number, check in enumerate(self._report.checks):
            blocking = sorted(
                filter(self._shared.blocks.is_blocking, self._disturbed.get(number, ()))
            )
            if blocking and check.verdict is CheckVerdict.FAILED:
                text = f"the driver of outlet {blocking[0]} disturbed it: correct that one first"
                yield Check(name=check.name, verdict=CheckVerdict.SKIPPED, text=text)
            else:
                yield check

    async def _check_status(self) -> None:
        status = await self._driver.status()
        if self._shared.blocks.counts[self._outlet] == 1:  # Find out now if it blocks each time.
            await self._clock.sleep(budget_of(self._driver).read_s)
            status = await self._driver.status()
        if status.fault:
            self._report.add("reach", CheckVerdict.FAILED, status.fault)
        elif self._station is not None and not self._station.reported_at_us:
            text = "it answers, but reports no state, so it is taken to be free: restart it"
            self._report.add("reach", CheckVerdict.WARNING, text)
        elif self._station is not None and not self._station.is_state_current:
            text = f"it answers, but reports no state; the site last saw it {status.connection}"
            self._report.add("reach", CheckVerdict.WARNING, f"{text}: restart it")
        else:
            self._report.add("reach", CheckVerdict.OK, f"it answers: {status.connection}")

    async def _report_limit_form(self) -> None:
        """Report how a station gets its limits, by what the site and this checkup have learned."""
        if self._station is not None and self._station.limit_form:
            self._report.add(
                "profiles", self._report.if_measured("limit"), self._station.limit_form
            )
        if self._station is not None and self._station.station_alert:
            self._report.add("station", CheckVerdict.WARNING, str(self._station.station_alert))

    async def _inspect_device(self) -> None:
        if not isinstance(self._driver, Inspectable):
            self._report.add(
                "clock", CheckVerdict.SKIPPED, "the driver gives no details of its device"
            )
            return
        async with self._shared.locks[self._device or self._outlet]:
            facts = await self._driver.inspect()
            self._facts = facts
        self._report.add("protocol", CheckVerdict.OK, f"{facts.protocol} {facts.firmware}".strip())
        if facts.register_wh is not None:
            self._report.add(
                "display",
                CheckVerdict.SKIPPED,
                f"the meter reads {facts.register_wh / WH_PER_KWH:.3f} kWh: compare this with its"
                " display or app, and sell nothing if they differ",
            )
        if facts.own_limit_w is not None and metered_w_max(facts.own_limit_w) < self._power_w_max:
            self._report.add(
                "own_limit",
                CheckVerdict.WARNING,
                f"by itself it gives {facts.own_limit_w} W, and a sale may override that with"
                f" {self._power_w_max} W: if that limit protects a fuse, lower power_w_max",
            )
        if facts.clock_off_s is None:
            is_station = self._station is not None
            text = "it has not told its time" if is_station else "the device needs no clock"
            self._report.add("clock", CheckVerdict.SKIPPED, text)
            return
        is_right = abs(facts.clock_off_s) <= CLOCK_OFF_MAX_S
        text = f"its clock is wrong by {facts.clock_off_s:+z.1f} s" + (
            "" if is_right else ": set up NTP"
        )
        self._report.add_measured("clock", is_right, text=text, measured=facts.clock_off_s)

    async def _test_reconnection(self) -> None:
        """Disconnect the device; a station only once, for all of its outlets."""
        if not isinstance(self._driver, Reconnecting):
            self._report.add(
                "reconnect", CheckVerdict.SKIPPED, "this driver cannot test a lost connection"
            )
            return

        known = self._shared.reconnections
        key = self._device or self._outlet
        async with self._shared.locks[self._device]:
            began_us = self._clock.now_us()
            try:
                if key not in known:
                    self._tell("closing the connection, and waiting for a new one")
                    await self._driver.reconnect()
                    known[key] = (self._clock.now_us() - began_us) / US_PER_S
            except TanglewayError as error:
                known[key] = error
        if isinstance(took_s := known[key], Exception):
            raise took_s

        text = f"it answers again after {took_s:.1f} s"
        verdict = CheckVerdict.OK
        if took_s > RECONNECT_MAX_S:
            text += ", and follows no new limit meanwhile: shorten its retry interval if you can"
            verdict = CheckVerdict.WARNING
        self._report.add("reconnect", verdict, text, measured=took_s)

    async def _report_fallback(self) -> None:
        """Report what the device does without the agent, as its driver declares."""
        fail_safe = fail_safe_of(self._driver)
        if fail_safe is None:
            self._report.add(
                "fallback",
                CheckVerdict.SKIPPED,
                "the driver does not report what the device does if the agent fails",
            )
            return

        text = f"a limit expires by {fail_safe.dies_by}, then the device {fail_safe.then}"
        last_will = None if self._facts is None else self._facts.last_will
        if last_will is not None:
            reports = "reports" if last_will else "does not report"
            text += f", and the broker {reports} a lost connection"

        if self._report.has("limit", CheckVerdict.FAILED) and not keeps_limit_forever(self._driver):
            text = "its limits have failed, so nothing is known to stop the power without the agent"
            self._report.add("fallback", CheckVerdict.WARNING, text)
        elif self._report.has("watchdog", CheckVerdict.WARNING):
            return  # That check has shown the declaration to be wrong.
        elif not keeps_limit_forever(self._driver):
            if self._report.has(self._fallback_proof, CheckVerdict.OK):
                self._report.add("fallback", CheckVerdict.OK, text)
            else:
                self._report.add(
                    "fallback", CheckVerdict.SKIPPED, f"not measured; by its driver, {text}"
                )
        elif self._site is None:
            text = f"nothing stops the power if the agent fails: the device {fail_safe.then}"
            self._report.add("fallback", CheckVerdict.WARNING, text)
        else:
            text = unlimited_loss_warning(self._site, self._site.outlet(self._outlet), fail_safe)
            self._report.add("fallback", CheckVerdict.WARNING, text)

    async def _report_possible_loss(self) -> None:
        """Report how much the site may lose at the outlet if its agent fails.

        If the device would keep its last limit forever, or has not followed it, the loss has no
        upper bound, and nothing is reported.
        """
        fail_safe = fail_safe_of(self._driver)
        is_unbounded = keeps_limit_forever(self._driver) or self._report.has(
            "limit", CheckVerdict.FAILED
        )
        is_unbounded |= self._report.has("watchdog", CheckVerdict.WARNING)
        if self._site is not None and fail_safe is not None and not is_unbounded:
            text = loss_at_risk(self._site, self._site.outlet(self._outlet), fail_safe)
            self._report.add("at_risk", self._report.if_measured(self._fallback_proof), text)

    @property
    def _fallback_proof(self) -> str:
        """The name of the check that shows what the device does without the agent."""
        return "watchdog" if isinstance(self._driver, WatchdogFeeder) else "limit_dies"

    def result(self) -> OutletCheckup:
        """Return the results so far."""
        return OutletCheckup(
            outlet=self._outlet,
            driver=self._kind,
            checks=tuple(self._undisturbed_checks()),
            capabilities=tuple(sorted(map(str, self._driver.capabilities))),
            fail_safe=fail_safe_of(self._driver),
            facts=self._facts,
        )
