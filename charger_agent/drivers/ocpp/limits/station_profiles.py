"""Writes charging profiles in the form that one station follows, and sends them.

Such a form is a *way* (`LimitWay`): a choice of unit, stack level, dates and purpose.
"""

import contextlib
import math
from functools import partial
from typing import Protocol

from structlog.typing import FilteringBoundLogger

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.contract import LEAST_A
from charger_agent.drivers.ocpp.connection.wire import StationConnection
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.learned_quirks import LearnedQuirksStore
from charger_agent.drivers.ocpp.limits.charging_profiles import (
    DEFAULT_ID,
    TX,
    TX_DEFAULT,
    Allowance,
    ChargingProfile,
    limit_profile,
    power_in_unit,
    schedule_start,
)
from charger_agent.drivers.ocpp.limits.limit_ways import WAYS, Dated, LimitWay, other_ways
from charger_agent.drivers.ocpp.limits.possible_limits import PowerLimit
from charger_agent.drivers.ocpp.options import OcppOptions
from charger_agent.drivers.ocpp.provisioning import StationFeatures
from ledger_core.units import US_PER_DAY
from tangleway.runtime import DriverRefusedError, DriverSilentError

# The voltages of most cars, and the highest that CCS allows. [V]
LOW_BATTERY_V = 400
HIGH_BATTERY_V = 1_000

DUPLICATE = "DuplicateProfile"
"""The reason code of OCPP 2.0.1 for a profile whose stack level another one has."""


class LimitedStation(Protocol):
    """What the modules about limits need of a station."""

    identity: str
    log: FilteringBoundLogger
    options: OcppOptions
    clock: DriverClock
    features: StationFeatures
    connection: StationConnection
    connectors: dict[int, Connector]
    learned_quirks: LearnedQuirksStore

    @property
    def takes_limits(self) -> bool: ...

    @property
    def gives_direct_current(self) -> bool: ...

    async def set_profile(self, number: int, profile: ChargingProfile) -> None: ...

    async def clear_profile(self, profile: int) -> bool: ...


class StationProfiles:
    """The form of one station's profiles: their unit, stack level, dates and purpose.

    Args:
        has_room: Whether the site always carries the rated power of all its outlets at once.
    """

    def __init__(self, station: LimitedStation, *, has_room: bool) -> None:
        self._station = station
        self.has_room = has_room
        self._clock = station.clock
        self._log = station.connection.log
        self._quirks = station.learned_quirks
        self.usual_level = 0
        """The stack level of the usual way."""
        self.stored_max = math.inf
        """How many profiles the station stores."""
        self.taken_level: int | None = None
        """The stack level at which another profile is in the way of the site's default."""
        self._stored: set[int] = set()  # the ids that the station has accepted

    @property
    def way(self) -> LimitWay:
        """The station's way to get limits."""
        way = WAYS[self._quirks.known.way]
        is_forced = self._station.options.limits == "default" and self.sets_default
        return way._replace(purpose=TX_DEFAULT) if is_forced else way

    def way_of(self, connector: Connector) -> LimitWay:
        """Return the way in which a connector gets its limits now."""
        return connector.session.trial_way or self.way

    def unit_of(self, way: LimitWay) -> str:
        """Return the unit of limits in a way: `A` or `W`.

        If the station leaves the choice, this is normally `A`, since most are built for it. With
        direct current it is `W`, because the amperes depend on the battery's voltage.
        """
        station = self._station
        prefers_watts = station.gives_direct_current != way.has_other_unit
        return station.options.rate_unit or station.features.unit or ("W" if prefers_watts else "A")

    @property
    def description(self) -> str:
        """How the station gets its limits, for the doctor."""
        way = self.way
        known = self._quirks.known
        parts = [f"{way.purpose} in {self.unit_of(way)} at stack level {self.level(way)}"]
        parts.append(way.dated.value)
        parts += [f"never below {known.least_a} A"] if known.least_a else []
        parts += ["repeated when power starts"] if known.loses_limit_at_resume else []
        proof = "its meter has agreed" if known.is_way_proven else "no charge has shown that yet"
        return f"{', '.join(parts)}; {proof}"

    def other_ways(self, *fixed: str) -> list[LimitWay]:
        """Return the other ways that the settings allow, with some of their fields unchanged."""
        station = self._station
        is_fixed = {
            "has_other_unit": station.options.rate_unit or station.features.unit,
            "is_level_zero": not self.usual_level,
            "purpose": station.options.limits == "default" or not self.sets_default,
        }
        return other_ways(
            self.way,
            fixed={*fixed, *filter(is_fixed.get, is_fixed)},
            is_clock_off=station.connection.station_clock.is_off,
        )

    @property
    def sets_default(self) -> bool:
        """Whether the site sets default profiles: not with both `forward` and `has_room`."""
        return not (self._station.options.forward and self.has_room)

    def level(self, way: LimitWay) -> int:
        return 0 if way.is_level_zero else self.usual_level

    def now_us(self, way: LimitWay) -> int | None:
        """Return the present time as the station reads it in a profile; None without dates."""
        return {
            Dated.BY_STATION: self._station.connection.station_clock.now_us,
            Dated.BY_US: self._clock.now_us(),
        }.get(way.dated)

    def in_unit(self, connector: Connector, power_w: int, unit: str) -> float:
        """Return a power as a limit that the station accepts, in `A` or `W`."""
        return _in_unit(connector, power_w, unit=unit, least_a=self._quirks.known.least_a)

    def lasting_profile(
        self, connector: Connector, power_w: int, way: LimitWay, *, least_a: int = 0
    ) -> ChargingProfile:
        unit = self.unit_of(way)
        limit = _in_unit(connector, power_w, unit=unit, least_a=least_a)
        lasting = Allowance(
            limit, math.inf, limit, unit, is_one_phase=connector.names_one_phase(unit)
        )
        profile = limit_profile(connector.number, lasting, purpose=way.purpose)
        return profile._replace(level=self.level(way))

    def default_forms(
        self, connector: Connector, way: LimitWay, least_a: int
    ) -> list[ChargingProfile]:
        """Return the forms of a default, the best first: one without a date needs no clock."""
        way = way._replace(purpose=TX_DEFAULT)
        profile = self.lasting_profile(connector, connector.fallback_w, way, least_a=least_a)
        now_us = self.now_us(way) or self._station.connection.station_clock.now_us
        undated = [profile]
        if self.has_room:
            profile = profile._replace(valid_to_us=now_us + US_PER_DAY)
            undated.insert(0, profile)
        dated = profile._replace(begins_us=schedule_start(now_us)[0])
        return [dated, *undated] if self._quirks.known.dates_default else [*undated, dated]

    def allowance(
        self, connector: Connector, limit: PowerLimit, way: LimitWay, *, least_a: int
    ) -> Allowance:
        """Return a limit that is sent now in the unit of a way."""
        now_s = self._clock.story_s()
        unit = self.unit_of(way)
        in_unit = partial(_in_unit, connector, unit=unit, least_a=least_a)
        step_down = (limit.steps_down_s - now_s, in_unit(limit.stepped_down_w))
        return Allowance(
            limit=in_unit(limit.power_w),
            duration_s=limit.station_until_s - now_s,
            fallback=in_unit(connector.fallback_w),
            unit=unit,
            step_down=step_down if limit.stepped_down_w else None,
            is_one_phase=connector.names_one_phase(unit),
        )

    async def send(self, number: int, profile: ChargingProfile) -> bool:
        """Send a profile; return False if there is no answer, although it may have been accepted.

        Raises:
            DriverRefusedError: The station refuses the profile.
            DriverSilentError: The station is offline.
        """
        try:
            await self._set(number, profile)
        except DriverSilentError as error:
            if not self._station.connection.is_open:
                raise
            self._log.info(
                "the station did not answer when a power limit was set", reason=str(error)
            )
            return False
        return True

    async def _set(self, number: int, profile: ChargingProfile) -> None:
        try:
            await self._station.set_profile(number, profile)
        except DriverRefusedError as error:
            if DUPLICATE in str(error) and profile.purpose == TX_DEFAULT:
                self.taken_level = profile.level
            if not (self._may_be_full(number, profile) and await self.remove(profile.id)):
                raise
            await self._station.set_profile(number, profile)
        self._stored.add(profile.id)
        if profile.purpose == TX_DEFAULT:
            self.taken_level = None

    def _may_be_full(self, number: int, profile: ChargingProfile) -> bool:
        """Return whether to make room for a new limit: a full libocpp refuses even a replacement.

        The default holds the car back in between. The owner may have one profile per connector.
        """
        is_guarded = profile.purpose == TX and DEFAULT_ID + number in self._stored
        stored = len(self._stored | {profile.id}) + len(self._station.connectors)
        return is_guarded and stored >= self.stored_max

    async def remove(self, profile: int) -> bool:
        """Remove a profile, and return whether the station no longer has it."""
        with contextlib.suppress(DriverRefusedError):
            await self._station.clear_profile(profile)
            self._stored.discard(profile)
            return True
        return False

    @property
    def are_unsupported(self) -> bool:
        """Whether the station has answered that it does not implement charging profiles."""
        return "SetChargingProfile" in self._station.connection.unsupported


def _in_unit(connector: Connector, power_w: int, *, unit: str, least_a: int) -> float:
    """Convert a power to a unit, not below the lowest current that the station accepts. [W, A]"""
    voltage_v = connector.ampere_w
    if connector.gives_direct_current:
        # Until the voltage is known, only the station's own rating bounds a low guess.
        is_unlimited = power_w >= connector.power_w_max
        assumed_v = LOW_BATTERY_V if is_unlimited else HIGH_BATTERY_V
        voltage_v = connector.meter.transaction.voltage_v or assumed_v
    limit = power_in_unit(power_w, unit=unit, voltage_v=voltage_v)
    if unit == "A" and limit < LEAST_A and not connector.gives_direct_current:
        limit = 0.0  # No car charges with it, and some stations would round it up.
    return max(limit, float(least_a if unit == "A" else least_a * connector.ampere_w))
