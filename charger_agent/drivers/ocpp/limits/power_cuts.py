"""Knows whether a station forgets its limits in a power cut, and charges on without them.

The firmware, the doctor's test or the station's register can show that. The verdict is a learned
quirk, so it lasts until the station has passed the doctor's test, or has another firmware.
"""

from typing import NamedTuple

from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.learned_quirks import PowerCutVerdict
from charger_agent.drivers.ocpp.limits.station_profiles import LimitedStation
from charger_agent.drivers.plausibility import metered_w_max
from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.devices.delays import EFFECT_SHOWN_MAX_S, VALUE_INTERVAL_MAX_S

CERTAIN = frozenset({PowerCutVerdict.FIRMWARE, PowerCutVerdict.FAILED})


class _BeforeOutage(NamedTuple):
    """A transaction's last register value before its station was offline."""

    transaction: str
    register_wh: float
    at_s: float
    """When it was measured. [simulated s]"""
    limit_w: int
    """The highest limit that the station may have followed since. [W]"""
    unread_wh: float
    """What may have flowed earlier, although that value does not show it. [Wh]"""
    back_at_us: int
    """When the station connected again. [µs since 1970]"""


class PowerCuts:
    """The evidence about one station."""

    def __init__(self, station: LimitedStation) -> None:
        self._station = station
        self._clock = station.clock
        self._quirks = station.learned_quirks
        self._before: dict[int, _BeforeOutage] = {}  # by connector

    @property
    def lift_limits(self) -> bool:
        """Whether a power cut must be expected to lift the station's limits."""
        return self.surely_lift_limits or self._quirks.known.power_cut is PowerCutVerdict.SEEN

    @property
    def surely_lift_limits(self) -> bool:
        """Whether the firmware or the doctor's test has shown that."""
        return self._quirks.known.power_cut in CERTAIN

    async def record_firmware(self) -> None:
        """Save what the station's settings show, unless the doctor has tested it."""
        is_untested = self._quirks.known.power_cut in {None, PowerCutVerdict.SEEN}
        if self._station.features.is_microocpp and is_untested:
            await self._quirks.learn(power_cut=PowerCutVerdict.FIRMWARE)

    async def record_test(self, *, has_passed: bool) -> None:
        """Save the result of the doctor's test."""
        if has_passed:
            await self._quirks.learn(power_cut=PowerCutVerdict.PASSED, loses_default=False)
        else:
            await self._quirks.learn(power_cut=PowerCutVerdict.FAILED)

    def record_connection(self) -> None:
        """Remember the registers of a station that is back, before it sends new values."""
        for number, connector in self._station.connectors.items():
            if number not in self._before and (before := self._before_outage(connector)):
                self._before[number] = before

    def _before_outage(self, connector: Connector) -> _BeforeOutage | None:
        meter = connector.meter
        register_wh = meter.counter.latest_value_wh
        if connector.transaction is None or register_wh is None or meter.counter.stands_still:
            return None
        accepted = connector.session.accepted_limit
        limits_w = (connector.fallback_w, connector.least_limit_w, meter.allowed_w_max)
        limit_w = max(*limits_w, *connector.possible_limits.until_s)
        limit_w = max(limit_w, accepted.power_w) if accepted else limit_w
        limit_w = max(limit_w, meter.register.power_w)  # Some cars draw more than is offered.

        # A slow meter's last value may still lack energy that flowed under a higher limit.
        steady_s = (meter.current_value_at_us - connector.power_changed_at_us) / US_PER_S
        unread_w = limit_w if steady_s > EFFECT_SHOWN_MAX_S else connector.power_w_max
        unread_s = VALUE_INTERVAL_MAX_S * (2 if connector.session.is_inherited else 1)
        return _BeforeOutage(
            connector.transaction.id,
            register_wh,
            at_s=meter.times.measured_s,
            limit_w=limit_w,
            unread_wh=unread_w * unread_s / S_PER_HOUR + meter.step_wh,
            back_at_us=self._clock.now_us(),
        )

    async def check_register(self, connector: Connector, *, booted_at_us: int) -> None:
        """Save the verdict if a register has risen by more than the limits allowed across a boot.

        Args:
            booted_at_us: When the station last reported a boot. [µs since 1970]
        """
        meter = connector.meter
        before = self._before.get(connector.number)
        if before is None or meter.times.is_catching_up:
            return
        is_same = connector.transaction and connector.transaction.id == before.transaction
        if is_same and meter.current_value_at_us <= max(before.back_at_us, booted_at_us):
            return
        del self._before[connector.number]

        register_wh = meter.counter.latest_value_wh
        if not is_same or register_wh is None or booted_at_us < before.back_at_us:
            return
        allowed_w = metered_w_max(max(before.limit_w, connector.allowed_w))
        allowed_wh = allowed_w * (self._clock.story_s() - before.at_s) / S_PER_HOUR
        is_too_much = register_wh - before.register_wh > allowed_wh + before.unread_wh
        if is_too_much and not self.lift_limits:
            self._station.log.warning("the station exceeded its limits after a restart")
            await self._quirks.learn(power_cut=PowerCutVerdict.SEEN)
