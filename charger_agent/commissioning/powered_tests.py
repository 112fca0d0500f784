"""The tests that need a car: meter, limits, watchdog, second start and power cut.

Power flows only if a car is already connected, and only while a test needs it.
"""

import contextlib
from collections.abc import (
    AsyncIterator,
    Callable,
)
from functools import partial
from itertools import pairwise
from statistics import median_high

from charger_agent.commissioning.phase_check import (
    PhaseFinding,
    may_have_wrong_phases,
    phase_finding,
    phase_hint,
)
from charger_agent.commissioning.results import CheckReport, CheckVerdict
from charger_agent.commissioning.side_by_side import SharedChecks
from charger_agent.commissioning.unit_check import UnitCheck
from charger_agent.commissioning.watchdog_check import WatchdogFeeder, watchdog_finding
from charger_agent.devices import always_has_room
from charger_agent.drivers import (
    LEAST_A,
    VALID_FOR_S_MAX,
    ChargerDriver,
    ConnectionState,
    LimitExpiry,
    MeterValue,
    budget_of,
    fail_safe_of,
    keeps_limits,
    least_limit_w,
    metered_w_max,
    phases_of,
    runs_alone,
    session_of,
    session_token,
    voltage_of,
)
from charger_agent.errors import StartRefusedError
from charger_agent.policy import METER_STEPS
from charger_agent.power.meter_trial import MeterTrial
from charger_agent.settings import ChargerSettings
from charger_agent.station_outlet import OutletLoad, station_of
from ledger_core import TanglewayError, UnavailableError
from ledger_core.units import S_PER_HOUR, US_PER_S, ceil_div
from tangleway.devices.delays import CAR_FOLLOWS_S, NEXT_VALUE_S, USUAL_EFFECT_S
from tangleway.negotiation import StopReason
from tangleway.runtime import (
    Clock,
    DriverError,
)

READINGS = 8
"""How many meter readings are made to measure how long one takes."""

STEPS = 4
"""How many changes of the register are observed to measure its interval and its steps."""

WATCH_S = 30.0
"""How long to watch the meter's register for changes. This is longer than the longest acceptable
interval between two changes. [s]"""

WATCH_MAX_S = 120.0
"""Longest time for which a meter with coarse steps is watched to measure them. Steps of 1 kWh take
longer, so they are not measured. [s]"""

INTERVAL_MAX_S = 10.0
"""The longest acceptable interval between two values of a meter: with a longer one, too much unpaid
energy may flow before it is noticed. [s]"""

REACTION_MAX_S = USUAL_EFFECT_S
"""Longest acceptable time until the power follows a new limit: a car has 5 s to follow a new
current (IEC 61851), and the device and its connection need some time, too. [s]"""

RAMP_S = CAR_FOLLOWS_S
"""How long a car takes to reach the current that it is offered. [simulated s]"""

PAUSE_S = 5.0
"""The length of the pause after which power must return; a shorter one may go unnoticed. [s]"""

LIMIT_LIFE_S = 8.0
"""The duration of the limit whose expiry is tested. [s]"""

LONG_S = 600.0
"""The duration of a limit that does not expire during the check. [s]"""

POLL_S = 0.25
"""The interval between two readings while waiting for a change. [s]"""

FOLLOWS_SHARE_MAX = 1.1
"""Tolerance factor, since devices use whole amperes. A device counts as following its limit if its
power is at most the limit times this factor."""

STOPPED_W = 500
"""The power up to which a car counts as stopped: a power that is calculated from the register only
approaches 0. [W]"""

RARE_VALUE_S = NEXT_VALUE_S
"""How long a station that runs a session alone may take for its next meter value. [s]"""

# How long to wait for a power cut, how long the station then gets no answer, and how long it may
# take to send its stored messages. [s]
POWER_CUT_WAIT_S = 300.0
ALONE_S = 25.0
QUEUE_S = 15.0

SECOND_START_S = 25.0
"""How long to wait for a second transaction, after the driver has waited for it. [s]"""


class PoweredTests:
    """The test charges at one outlet, which add their results to `report`.

    The other arguments are those of `Checkup`.
    """

    def __init__(
        self,
        outlet: str,
        driver: ChargerDriver,
        *,
        report: CheckReport,
        is_own_driver: bool,
        power_w_max: int,
        fallback_w: int,
        carried_w: int,
        clock: Clock,
        site: ChargerSettings | None,
        ask_power_cut: Callable[[str], None] | None,
        shared: SharedChecks,
        show_progress: Callable[[str], None],
    ) -> None:
        self._outlet = outlet
        self._driver = driver
        self._station = station_of(driver)
        self._report = report
        self._is_own_driver = is_own_driver
        self._power_w_max = power_w_max
        self._fallback_w = fallback_w
        self._carried_w = carried_w
        self._clock = clock
        self._site = site
        self._ask_power_cut = ask_power_cut
        self._shared = shared
        self._show_progress = show_progress
        self._has_charged = False
        self._token = session_token(f"doctor {outlet}".encode())
        self._interval_s = RARE_VALUE_S if runs_alone(driver) else 0.0  # until it is measured
        if is_own_driver:
            self._interval_s = max(self._interval_s, budget_of(driver).read_s)
        self._is_power_estimated = False

    async def _measure_reading_time(self) -> None:
        """Measure how long it takes to read the meter, while no power flows."""
        if self._station is not None:  # Its driver would answer from memory.
            self._report.add(
                "meter", CheckVerdict.SKIPPED, "a station sends values only in a charge"
            )
            return
        began_us = self._clock.now_us()
        for _ in range(READINGS):
            await self._driver.meter()
        took_s = (self._clock.now_us() - began_us) / US_PER_S / READINGS
        text = (
            f"a reading takes {took_s:.2f} s; the steps of the meter are visible only while"
            " power flows"
        )
        self._report.add_measured("meter", took_s <= INTERVAL_MAX_S, text=text, measured=took_s)

    async def _watch_meter(self) -> bool:
        """Watch the register; return False if an own driver has a wrong unit, which spoils all."""
        if not self._is_own_driver:
            await self._watch_register()
            return True

        units = UnitCheck(self._driver, self._clock, power_w_max=self._power_w_max)
        first = len(self._report.checks)
        failure = None
        await units.start()
        try:
            await self._watch_register()
        except DriverError as error:
            failure = error
        if mistake := await units.mistake():
            del self._report.checks[first:]
            self._report.add("meter", CheckVerdict.FAILED, mistake)
        elif failure is not None:
            raise failure
        return not mistake

    async def _watch_register(self) -> None:
        """Watch the energy register while the car charges.

        This measures how often the register changes, and by how much.
        """
        first = await self._driver.meter()
        # A coarse meter changes rarely: it may take as long as `METER_STEPS` steps need to flow.
        step_wh = max(1, budget_of(self._driver).meter_step_wh)
        step_s = step_wh * S_PER_HOUR / max(first.power_w, 1)
        steps_s = METER_STEPS * step_s + budget_of(self._driver).read_s
        interval_max_s = max(INTERVAL_MAX_S, steps_s, self._interval_s)

        watch_s = max(WATCH_S, min(interval_max_s, WATCH_MAX_S))
        steps, interval_s = await self._register_steps(first, step_wh=step_wh, watch_s=watch_s)
        if not steps and step_wh > 1 and step_s > interval_s:
            text = f"a step of {step_wh} Wh takes too long at {first.power_w} W: check a first sale"
            self._report.add("meter", CheckVerdict.SKIPPED, text)
            return

        counts = f"by {min(steps)} Wh and more" if steps else "nothing, although power flows"
        text = f"it counts {counts}, every {interval_s:.1f} s"
        if not steps and self._is_own_driver:
            text += ": check that the driver returns Wh, not kWh"
        is_fine = bool(steps) and interval_s <= interval_max_s
        self._report.add_measured("meter", is_fine, text=text, measured=interval_s)
        self._interval_s = min(self._interval_s, interval_s)
        self._is_power_estimated = (await self._driver.meter()).is_power_estimated

    async def _register_steps(
        self, first: MeterValue, *, step_wh: int, watch_s: float
    ) -> tuple[list[int], float]:
        """Return the register's next steps, and their interval; without any, the time waited.

        The steps are in Wh, and the times in seconds.
        """
        began_us = self._clock.now_us()
        last_wh = self._reported(first).energy_wh
        changes_s = [self._reported(first).at_s]
        steps: list[int] = []
        while len(steps) < STEPS and self._clock.now_us() - began_us <= watch_s * US_PER_S:
            await self._clock.sleep(POLL_S)
            value = self._reported(await self._driver.meter())
            if value.energy_wh > last_wh:
                # A driver passes a coarse step on in small parts, which count as one step here.
                steps.append(ceil_div(value.energy_wh - last_wh, step_wh) * step_wh)
                changes_s.append(value.at_s)
                last_wh += steps[-1]
        if steps and self._station is not None:  # Its first value may be out of turn.
            gaps_s = (later - earlier for earlier, later in pairwise(changes_s))
            return steps, median_high(gaps_s) / self._clock.speed
        return steps, (self._clock.now_us() - began_us) / US_PER_S / max(len(steps), 1)

    def _reported(self, value: MeterValue) -> MeterValue | OutletLoad:
        """Return the device's own latest value. A station's driver passes it on in small parts."""
        return (self._station.load if self._station is not None else None) or value

    @property
    def _lag_s(self) -> float:
        """How long the meter may take to show a new power. [s]

        Some stations send a value one interval after they have measured it. A power that is
        calculated from the register needs one more interval in which it was steady.
        """
        if self._station is None:
            return self._interval_s
        return self._interval_s * (3 if self._is_power_estimated else 2)

    @property
    def _lasting_limit_s(self) -> float:
        """A duration for power limits that must not expire during the check. [simulated s]"""
        return min(VALID_FOR_S_MAX, LONG_S * self._clock.speed)

    @property
    def _least_w(self) -> int:
        """The lowest limit with which a car charges. [W]"""
        ampere_w = phases_of(self._driver) * voltage_of(self._driver)
        return max(LEAST_A * ampere_w, least_limit_w(self._driver))

    @property
    def _needed_w(self) -> int:
        """The least power for a test charge. [W]"""
        is_limited = keeps_limits(self._driver)
        return min(self._least_w, self._power_w_max) if is_limited else self._power_w_max

    async def test_building_meter(self, trial: MeterTrial) -> None:
        """Give the building's meter a test charge, if this outlet has a car."""

        async def car_w() -> int:
            return (await self._driver.meter()).power_w

        if self._needed_w > self._carried_w:
            return
        with contextlib.suppress(TanglewayError):  # The outlet's own checks report its faults.
            if (await self._driver.status()).connection is not ConnectionState.AVAILABLE:
                self._show_progress("testing the building's meter, for up to five minutes")
                await trial.measure(self._power_switched_on(charges_again=True), car_w)

    async def test_limits(self) -> None:
        """Test the power limits with a connected car.

        The power is switched on, then halved. Then a limit is left to expire.
        """
        if (await self._driver.status()).connection is ConnectionState.AVAILABLE:
            await self._measure_reading_time()
            self._report.add("limit", CheckVerdict.SKIPPED, "plug in a car and run this again")
            return
        least_w = self._least_w
        needed_w = self._needed_w
        if needed_w > self._carried_w:
            text = (
                f"a test needs {needed_w} W, but the site is only sure to have {self._carried_w} W"
            )
            self._report.add("limit", CheckVerdict.SKIPPED, text)
            return

        async with self._power_switched_on():
            self._show_progress("power flows; watching the meter")
            if not (await self._stays_within_phases() and await self._watch_meter()):
                return
            if not await self._check_phases():
                return
            if not keeps_limits(self._driver):
                text = "it accepts no power limits, so it is only switched on and off"
                self._report.add("limit", CheckVerdict.WARNING, text)
                return
            await self._restart_withheld_power()
            flowing_w = (await self._driver.meter()).power_w
            self._show_progress("testing a lower limit, and its expiry")
            # With a much lower limit, the car might stop charging.
            half_w = min(self._carried_w, max(least_w or self._carried_w // 4, flowing_w // 2))
            await self._test_lower_limit(half_w, flowing_w=flowing_w)
            await self._test_expiry(half_w)
            if flowing_w > STOPPED_W >= (await self._driver.meter()).power_w:
                await self._test_return_of_power()
            if isinstance(self._driver, WatchdogFeeder) and not keeps_limit_forever(self._driver):
                await self._test_watchdog(self._driver)

    async def _test_watchdog(self, feeder: WatchdogFeeder) -> None:
        if not self._report.has("limit_dies", CheckVerdict.OK):
            return
        stopped_w = max(self._fallback_w * FOLLOWS_SHARE_MAX, STOPPED_W)
        await self._driver.set_limit(self._carried_w, valid_for_s=self._lasting_limit_s)
        await self._wait_and_measure_s(
            lambda now_w: now_w > stopped_w, began_us=self._clock.now_us()
        )
        for _ in range(2):  # A power that is calculated from the energy first includes the pause.
            await self._clock.sleep(RAMP_S / self._clock.speed)
            flowing_w = (await self._driver.meter()).power_w
        if flowing_w <= stopped_w:
            text = f"the car takes only {flowing_w} W, too little to show a stop"
            self._report.add("watchdog", CheckVerdict.SKIPPED, text)
            return
        self._show_progress("testing whether it stops without the site")
        charge = await feeder.stay_silent(extra_s=REACTION_MAX_S)
        found = watchdog_finding(charge, flowing_w=flowing_w, stopped_w=stopped_w)
        self._report.add("watchdog", CheckVerdict(found.verdict), found.text)

    async def _stays_within_phases(self) -> bool:
        """Watch a charge begin; return False at once if it shows more phases than it should."""
        if not may_have_wrong_phases(self._driver, rated_w=self._power_w_max):
            return True
        for _ in range(round(RAMP_S / POLL_S)):
            if (found := await self._phase_finding()) and found.verdict == "failed":
                self._report.add("phases", CheckVerdict.FAILED, found.text)
                return False
            await self._clock.sleep(POLL_S / self._clock.speed)
        return True

    async def _check_phases(self) -> bool:
        """Report the phases of a steady charge; return False if it must not go on."""
        if not may_have_wrong_phases(self._driver, rated_w=self._power_w_max):
            return True
        if found := await self._phase_finding():
            self._report.add("phases", CheckVerdict(found.verdict), found.text)
        return not self._report.has("phases", CheckVerdict.FAILED)

    async def _phase_finding(self) -> PhaseFinding | None:
        power_w = (await self._driver.meter()).power_w
        return phase_finding(self._driver, power_w=power_w, limit_w=self._carried_w)

    async def _test_return_of_power(self) -> None:
        await self._clock.sleep(PAUSE_S)
        await self._driver.set_limit(self._carried_w, valid_for_s=self._lasting_limit_s)
        began_us = self._clock.now_us()
        if await self._wait_and_measure_s(bool, began_us=began_us) is None:
            text = (
                "the power does not return after a pause: try another car, and at EVerest set"
                " request_zero_power_in_idle to false"
            )
            self._report.add("pause", CheckVerdict.WARNING, text)

    async def _test_expiry(self, limit_w: int) -> None:
        flowing_w = (await self._driver.meter()).power_w
        if min(flowing_w, limit_w) <= max(self._fallback_w * FOLLOWS_SHARE_MAX, STOPPED_W):
            text = f"the car takes only {flowing_w} W, too little to show that a limit expires"
            self._report.add("limit_dies", CheckVerdict.SKIPPED, text)
            return

        life_s = LIMIT_LIFE_S * self._clock.speed
        took_s = await self._limit_and_measure_s(
            limit_w, valid_for_s=life_s, expected_w=self._fallback_w
        )
        text = (
            f"the power falls to {self._fallback_w} W after {{}}, with a limit of"
            f" {LIMIT_LIFE_S:g} s"
        )
        acceptable_s = LIMIT_LIFE_S + REACTION_MAX_S + self._lag_s
        good = CheckVerdict.OK
        if keeps_limit_forever(self._driver):
            good = CheckVerdict.WARNING
            text += ", but only the agent can end it: if the agent fails, the power stays on"
        self._report.add_time("limit_dies", took_s, text=text, acceptable_s=acceptable_s, good=good)

    async def _test_lower_limit(self, limit_w: int, *, flowing_w: int) -> None:
        if flowing_w <= limit_w * FOLLOWS_SHARE_MAX:
            text = f"the car takes only {flowing_w} W, too little to show a lower limit"
            self._report.add("limit", CheckVerdict.SKIPPED, text)
            return
        lower_limit = partial(
            self._limit_and_measure_s,
            limit_w,
            valid_for_s=self._lasting_limit_s,
            expected_w=limit_w,
        )
        took_s = await lower_limit()
        if await self._restart_withheld_power():  # That stop may have had another cause.
            took_s = await lower_limit()
        text = f"from {flowing_w} W to {limit_w} W in {{}}"
        if took_s is None:
            text += phase_hint(self._driver)
        self._report.add_time("limit", took_s, text=text, acceptable_s=REACTION_MAX_S + self._lag_s)

    async def _restart_withheld_power(self) -> bool:
        """Raise the limit of a station that withholds all power; return whether that was needed.

        A station that follows only the limit in the request to start stops when that expires. Its
        meter then shows the same as if it had followed a lower limit.

        Raises:
            DriverError: The station goes on withholding the power.
        """
        station = self._station
        if station is None or not station.withholds_power:
            return False
        await self._driver.set_limit(self._carried_w, valid_for_s=self._lasting_limit_s)
        await self._wait_and_measure_s(
            lambda now_w: now_w > STOPPED_W and not station.withholds_power,
            began_us=self._clock.now_us(),
        )
        if (await self._driver.meter()).power_w <= STOPPED_W and station.withholds_power:
            raise DriverError(
                f"it has stopped the power, although its limit allows {self._carried_w} W: check"
                " its own schedule and load management"
            )
        return True

    async def test_second_start(self) -> None:
        """Find out whether the test car can buy at its station without being plugged in again."""
        driver = self._driver
        station = self._station
        if station is None or not self._has_charged:
            return
        if (await driver.status()).connection is ConnectionState.AVAILABLE:
            return

        self._show_progress("testing a second start with the same cable")
        async with self._shared.power_for(self._outlet):
            await self._switch_off()  # The meter's test may have left a paused transaction.
            try:
                with contextlib.suppress(StartRefusedError):
                    await self._switch_on()
                    for _ in range(round(SECOND_START_S / POLL_S)):
                        if station.runs_session(self._token):
                            text = "it starts again with the same cable"
                            self._report.add("second_start", CheckVerdict.OK, text)
                            return
                        await self._clock.sleep(POLL_S)
                        await driver.meter()
            finally:
                await self._switch_off()
        text = "it starts only once for each cable: plug the test car in again before it buys"
        self._report.add("second_start", CheckVerdict.WARNING, text)

    async def test_power_cut(self) -> None:
        """Pause a charge, have the station's power cut, and read what flows before it is back."""
        driver = self._driver
        station = station_of(self._driver)
        if self._ask_power_cut is None:
            return
        skip = partial(self._report.add, "power_cut", CheckVerdict.SKIPPED)
        if station is None or not keeps_limits(driver):
            skip("this test is for OCPP stations that accept limits")
        elif (await driver.status()).connection is ConnectionState.AVAILABLE:
            skip("plug in a car and run this again")
        elif self._carried_w < self._power_w_max:
            skip(
                f"its {self._power_w_max} W could overload the site in this test: limit it in the"
                f" device, and set power_w_max to at most {self._carried_w} W"
            )
        elif not await self._has_unused_cable(self._ask_power_cut):
            skip(f"the car was not plugged in again within {POWER_CUT_WAIT_S:g} s")
        else:  # A person cuts the power of one station after another.
            async with self._shared.locks["power cut"], self._power_switched_on():
                flowing_w = (await driver.meter()).power_w
                await driver.set_limit(0, valid_for_s=self._lasting_limit_s)
                before_wh = await self._settled_register_wh()
                began_us = self._clock.now_us()
                self._ask_power_cut(
                    f"switch the station of outlet {self._outlet} off at its breaker, and on again"
                    " after ten seconds; leave the cable in"
                )
                if not await station.await_reboot(within_s=POWER_CUT_WAIT_S, alone_s=ALONE_S):
                    skip(f"the station did not restart within {POWER_CUT_WAIT_S:g} s")
                    return
                flowed_wh = await self._settled_register_wh() - before_wh
                took_s = (self._clock.now_us() - began_us) / US_PER_S
                verdict = self._judge_power_cut(flowed_wh, took_s, car_w=flowing_w)
                if verdict is not CheckVerdict.SKIPPED:
                    await station.record_power_cut_test(has_passed=verdict is CheckVerdict.OK)

    async def _has_unused_cable(self, ask: Callable[[str], None]) -> bool:
        """Have the car plugged in again if its station starts only once; return whether it is."""
        if not self._report.has("second_start", CheckVerdict.WARNING):
            return True
        ask(f"unplug the car at outlet {self._outlet}, and plug it in again")
        was_out = False
        for _ in range(round(POWER_CUT_WAIT_S / POLL_S)):
            if (await self._driver.status()).connection is ConnectionState.AVAILABLE:
                was_out = True
            elif was_out:
                return True
            await self._clock.sleep(POLL_S)
        return False

    async def _settled_register_wh(self) -> int:
        """Return the register after the station has had time to report all. [Wh]"""
        for _ in range(round(QUEUE_S + self._lag_s)):
            await self._clock.sleep(1.0)
            with contextlib.suppress(UnavailableError):
                await self._driver.meter()
        return (await self._driver.meter()).energy_wh

    def _judge_power_cut(self, flowed_wh: int, took_s: float, *, car_w: int) -> CheckVerdict:
        allowed_w = metered_w_max(max(self._fallback_w, least_limit_w(self._driver)))
        allowed_wh = (allowed_w * took_s + STOPPED_W * ALONE_S) / S_PER_HOUR
        visible_wh = allowed_wh + budget_of(self._driver).meter_step_wh
        text = f"{flowed_wh} Wh flowed after a power cut, with {ALONE_S:g} s without the site"
        if flowed_wh > visible_wh:
            is_safe = self._site is not None and always_has_room(self._site)
            verdict = CheckVerdict.WARNING if is_safe else CheckVerdict.FAILED
            text += ": it forgets its limits, so its cars take turns unless their ratings fit"
            text += ": limit the current in the device, and lower power_w_max"
        elif self._power_w_max * ALONE_S / S_PER_HOUR < 2 * visible_wh:
            verdict = CheckVerdict.SKIPPED
            text += ", but its meter's steps or its fallback power could hide a lost limit"
        elif car_w <= STOPPED_W:
            verdict = CheckVerdict.SKIPPED
            text += f", but the car took only {car_w} W before"
        else:
            verdict = CheckVerdict.OK
        self._report.add("power_cut", verdict, text)
        return verdict

    @contextlib.asynccontextmanager
    async def _power_switched_on(self, *, charges_again: bool = False) -> AsyncIterator[None]:
        """Switch power on during a `with` block, as soon as the site has room for it.

        Args:
            charges_again: Whether another test may follow. It continues the same transaction if
                possible, because some stations start only once for each cable.
        """

        def is_flowing(power_w: int) -> bool:
            return power_w > 0

        async with self._shared.power_for(self._outlet):
            self._show_progress("switching the power on")
            is_paused = False
            try:
                await self._switch_on()
                began_us = self._clock.now_us()
                if await self._wait_and_measure_s(is_flowing, began_us=began_us) is None:
                    raise DriverError(await self._why_no_power())
                self._has_charged = True
                yield
                is_paused = charges_again and await self._pause_transaction()
            finally:
                if not is_paused:
                    await self._switch_off()

    async def _switch_on(self) -> None:
        if (session := session_of(self._driver)) is not None:
            await session.begin(self._token)
        await self._driver.set_limit(self._carried_w, valid_for_s=self._lasting_limit_s)
        await self._driver.enable(True)

    async def _switch_off(self) -> None:
        with contextlib.suppress(TanglewayError):
            if (session := session_of(self._driver)) is not None:
                await session.finish(StopReason.SELLER)
            await self._driver.enable(False)

    async def _pause_transaction(self) -> bool:
        """Stop a station's power without ending its transaction; return whether that has worked."""
        driver = self._driver
        station = self._station
        if station is None or not keeps_limits(driver) or least_limit_w(driver):
            return False
        with contextlib.suppress(TanglewayError):
            took_s = await self._limit_and_measure_s(
                0, valid_for_s=self._lasting_limit_s, expected_w=0
            )
            return took_s is not None and station.runs_session(self._token)
        return False

    async def _why_no_power(self) -> str:
        remedy = "check whether the car is full"
        if self._station is not None and not self._station.runs_session(self._token):
            remedy = "the station did not start, so plug the car in again and repeat this"
        if (await self._driver.status()).is_start_delayed:
            remedy = "if the station has a random start delay, skip that delay and run this again"
        return f"no power flowed at outlet {self._outlet!r} within {REACTION_MAX_S:g} s: {remedy}"

    async def _limit_and_measure_s(
        self, limit_w: int, *, valid_for_s: float, expected_w: int
    ) -> float | None:
        """Set a limit and return the time until the power has fallen to `expected_w`. [s]

        Args:
            limit_w: The limit. [W]
            valid_for_s: The limit's duration. [simulated s]
            expected_w: The power to wait for: the limit, or the fallback after its expiry. [W]
        """
        began_us = self._clock.now_us()
        await self._driver.set_limit(limit_w, valid_for_s=valid_for_s)
        return await self._wait_and_measure_s(
            lambda now_w: now_w <= max(expected_w * FOLLOWS_SHARE_MAX, STOPPED_W), began_us=began_us
        )

    async def _wait_and_measure_s(
        self, fits: Callable[[int], bool], *, began_us: int
    ) -> float | None:
        """Wait until the measured power fulfils a condition; return how long that took. [s]

        Args:
            fits: The condition, which gets the power. [W]
            began_us: When the waiting time starts. [µs since the Unix epoch]

        Returns:
            The time, or None if the condition was not fulfilled in time.
        """
        timeout_s = LIMIT_LIFE_S + REACTION_MAX_S + self._lag_s
        while (took_s := (self._clock.now_us() - began_us) / US_PER_S) <= timeout_s:
            if fits((await self._driver.meter()).power_w):
                return took_s
            await self._clock.sleep(POLL_S)
        return None


def keeps_limit_forever(driver: ChargerDriver) -> bool:
    """Return whether a device keeps its last power limit forever if the agent fails."""
    fail_safe = fail_safe_of(driver)
    return fail_safe is not None and fail_safe.dies_by is LimitExpiry.AGENT
