"""Measures the direction, interval and lag of a building's meter with a short test charge.

The meter must move by the car's power when the charge starts, and back when it stops. The lag is
measured at the stop, because a car stops at once, but starts when it likes. A meter that
moves by a thousandth of that power reports kilowatts.
"""

import statistics
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager
from itertools import pairwise
from typing import Literal, NamedTuple

from ledger_core.units import W_PER_KW
from tangleway.capacity import BuildingMeter, MeterSettings
from tangleway.capacity.building_meter import reversal_remedy
from tangleway.capacity.meter_checks import VISIBLE_W, GridValue, opposed_phases
from tangleway.capacity.meter_delay import SAMPLED_S, SETTLES_S
from tangleway.capacity.setup_checks import OVERLOAD_MAX, SizeCheck, size_remedy
from tangleway.runtime import Clock

FAST_S = 12.0
"""The longest interval or lag without a warning: the recommended 10 s, and some jitter.
[simulated s]"""

STEADY_S = 10.0
"""How long the meter must show the test charge before that is stopped. [simulated s]"""

MATCH_SHARE = 0.25
"""How closely the meter's change must match the car's power; the building has its own changes."""

POLL_S = 0.25
"""The interval between two looks at the meter and the car. [simulated s]"""

KILOWATT_REMEDIES = {"http": 'set `unit = "kW"`', "mqtt": 'set `unit = "kW"`'}
"""What to do about a meter that reports kilowatts, for the drivers that can convert them."""

IMPOSSIBLE_SHARE = 5 * OVERLOAD_MAX
"""A multiple of the connection's power that no meter shows, even if `site_power_w` is cautious."""

VALUES_MAX = 10_000
"""How many of the meter's values are kept."""

Verdict = Literal["ok", "warning", "failed", "skipped"]


class MeterFinding(NamedTuple):
    """One result about the meter, with the fields of a `Check`."""

    name: str
    verdict: Verdict
    text: str
    measured: float | None = None


class MeterTrial:
    """Records the values of a building's meter, and compares them with a test charge.

    Args:
        connection_w: The power of the grid connection. [W]
    """

    def __init__(
        self, meter: BuildingMeter, settings: MeterSettings, clock: Clock, *, connection_w: int
    ) -> None:
        self._meter = meter
        self._settings = settings
        self._connection_w = connection_w
        self._size = SizeCheck(connection_w, counts_outlets=settings.counts_outlets)
        self._clock = clock
        self._values: deque[GridValue] = deque(maxlen=VALUES_MAX)
        self._results: list[MeterFinding] = []
        meter.on_value = self._record

    def _record(self, phases_w: tuple[float, ...]) -> None:
        """Record a value that the meter has just sent. [W]"""
        self._values.append(GridValue(self._clock.story_s(), phases_w, cars_w=0))
        self._size.add(self._values[-1])

    async def await_value(self) -> None:
        """Wait until the meter has sent a value, or seems to be silent."""
        until_s = self._clock.story_s() + SAMPLED_S
        while not self._values and self._clock.story_s() < until_s:
            await self._clock.sleep_story(POLL_S)

    @property
    def needs_charge(self) -> bool:
        """Whether a test charge can show more."""
        return bool(self._values) and self._settings.counts_outlets and not self._results

    async def measure(
        self, charge: AbstractAsyncContextManager[None], car_w: Callable[[], Awaitable[int]]
    ) -> None:
        """Watch the meter during a test charge.

        Args:
            charge: Lets a car charge during its block.
            car_w: Reads that car's power. [W]
        """
        idle = self._values[-1]
        async with charge:
            charging = await self._await_start(idle, car_w)
            stopped_s = self._clock.story_s()
        if charging.cars_w <= VISIBLE_W:
            return

        opposed = opposed_phases(idle, charging, match_share=MATCH_SHARE)
        stop = None if opposed is None else await self._await_stop(charging, opposed)
        if opposed is not None and stop is not None:
            self._results = [_direction(opposed, charging), self._lag(stopped_s, stop)]
        elif await self._has_shown_kilowatts(idle, charging):
            self._results = [self._kilowatts(idle, charging)]
        else:
            self._results = [self._not_followed(idle, charging)]

    async def _await_start(self, idle: GridValue, car_w: Callable[[], Awaitable[int]]) -> GridValue:
        """Return the meter's value once it has shown the car for a while, or the time is up."""
        now_s = self._clock.story_s()
        differed_at_s = now_s
        until_s = now_s + SETTLES_S + STEADY_S
        while True:
            latest = self._values[-1]._replace(cars_w=await car_w())
            now_s = self._clock.story_s()
            if opposed_phases(idle, latest, match_share=MATCH_SHARE) is None:
                differed_at_s = now_s
            if now_s >= min(until_s, differed_at_s + STEADY_S):
                return latest
            await self._clock.sleep_story(POLL_S)

    async def _await_stop(self, charging: GridValue, opposed: tuple[int, ...]) -> GridValue | None:
        """Return the first value that shows the end of the charge; None if none does in time."""
        until_s = self._clock.story_s() + SETTLES_S
        while self._clock.story_s() < until_s:
            for value in (each for each in self._values if each.at_s > charging.at_s):
                if opposed_phases(charging, value, match_share=MATCH_SHARE) == opposed:
                    return value
            await self._clock.sleep_story(POLL_S)
        return None

    async def _has_shown_kilowatts(self, idle: GridValue, charging: GridValue) -> bool:
        """Return whether the meter has followed a charge that has just ended, but in kilowatts.

        Beside a home battery, a few watts of noise can look like that. So all values must agree,
        both at the end of the charge and after it.
        """
        car_kw = charging.cars_w / W_PER_KW

        def is_steady_at(step_kw: float, until_s: float) -> bool:
            last = (each for each in self._values if until_s - STEADY_S <= each.at_s <= until_s)
            steps_kw = (abs(sum(each.phases_w) - sum(idle.phases_w)) for each in last)
            return all(abs(each - step_kw) <= MATCH_SHARE * car_kw for each in steps_kw)

        if not is_steady_at(car_kw, charging.at_s):
            return False
        await self._clock.sleep_story(SETTLES_S)
        return is_steady_at(0, self._values[-1].at_s)

    def _kilowatts(self, idle: GridValue, charging: GridValue) -> MeterFinding:
        remedy = KILOWATT_REMEDIES.get(self._settings.driver, "let its map or driver report watts")
        text = (
            f"it went from {sum(idle.phases_w):.1f} to {sum(charging.phases_w):.1f} with a charge"
            f" of {charging.cars_w:.0f} W, so it reports kilowatts: {remedy}"
        )
        return MeterFinding("building_direction", "failed", text)

    def _not_followed(self, idle: GridValue, charging: GridValue) -> MeterFinding:
        text = (
            f"it did not follow a charge of {charging.cars_w:.0f} W, and went from"
            f" {sum(idle.phases_w):.0f} to {sum(charging.phases_w):.0f} W:"
            f" {size_remedy(self._settings.driver)}, and `counts_outlets`, or run this again with a"
            " steady building and no home battery"
        )
        return MeterFinding("building_direction", "warning", text)

    def _lag(self, stopped_s: float, stop: GridValue) -> MeterFinding:
        """Report the lag, which lies between the last value with the charge and the next one."""
        before_s = max(each.at_s for each in self._values if each.at_s < stop.at_s)
        least_s = max(0.0, before_s - stopped_s)
        most_s = max(0.0, stop.at_s - stopped_s)
        text = f"it showed the end of the charge after {most_s:.0f} s"
        if least_s <= FAST_S:
            return MeterFinding("building_lag", "ok", text, most_s)
        remedy = "switch off its averaging, or read it without a gateway or cloud"
        return MeterFinding(
            "building_lag", "warning", f"{text}, so overloads last: {remedy}", most_s
        )

    @property
    def findings(self) -> list[MeterFinding]:
        """All results so far."""
        if not self._values:
            text = "it has sent no value: check its power, its network and its options"
            reports_rarely = self._settings.valid_for_s > MeterSettings().valid_for_s
            verdict: Verdict = "warning" if reports_rarely else "failed"
            return [MeterFinding("building_interval", verdict, text), *self._mistakes()]
        direction = self._results or [self._untested_direction()]
        return [self._interval(), *direction, *self._mistakes()]

    def _mistakes(self) -> list[MeterFinding]:
        """Return the mistake in the meter's set-up that shows without a test charge, if any."""
        if fault := self._meter.silence_cause:
            return [MeterFinding("building_setup", "failed", fault)]
        if not self._values:
            return []

        shown_w = sum(self._values[-1].phases_w)
        remedy = size_remedy(self._settings.driver)
        if abs(shown_w) > IMPOSSIBLE_SHARE * self._connection_w:
            text = f"it shows {shown_w:.0f} W at a connection of {self._connection_w} W: {remedy}"
            return [MeterFinding("building_setup", "failed", text)]
        if not self._size.has_shown_power and not self._results:
            text = f"it shows only {shown_w:.1f} W, which may be kilowatts: {remedy}"
            return [MeterFinding("building_setup", "warning", text)]
        return []

    def _interval(self) -> MeterFinding:
        gaps_s = [after.at_s - before.at_s for before, after in pairwise(self._values)]
        waited_s = self._clock.story_s() - self._values[0].at_s
        if not gaps_s and waited_s <= FAST_S:
            return MeterFinding("building_interval", "skipped", "it has sent only one value so far")

        interval_s = statistics.median(gaps_s or [waited_s])
        text = f"a value every {interval_s:.1f} s" if gaps_s else f"one value in {waited_s:.0f} s"
        if interval_s <= FAST_S:
            return MeterFinding("building_interval", "ok", text, interval_s)
        text += (
            ", so the breaker may trip before the site sees a load: set 10 s or less, unless the"
            " meter reports each change at once"
        )
        return MeterFinding("building_interval", "warning", text, interval_s)

    def _untested_direction(self) -> MeterFinding:
        text = f"it shows {sum(self._values[-1].phases_w):.0f} W from the grid"
        if self._settings.counts_outlets:
            text += "; its direction and lag need a test charge: plug in a car and run this again"
        else:
            text += " without the outlets, so no car can test it: compare that with its display"
        return MeterFinding("building_direction", "skipped", text)


def _direction(opposed: tuple[int, ...], charging: GridValue) -> MeterFinding:
    charge = f"a charge of {charging.cars_w:.0f} W"
    if not opposed:
        return MeterFinding("building_direction", "ok", f"it rose and fell with {charge}")
    remedy = reversal_remedy(opposed, len(charging.phases_w))
    return MeterFinding("building_direction", "failed", f"it fell with {charge}: {remedy}")
