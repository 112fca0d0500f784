"""Keeps the charging profiles of the owner's own back end from raising the site's limits.

A *guest* is a customer of that back end. The site limits a guest with the connector's default
profile, which a `TxProfile` of the back end would override. So the site saves such a profile, and
sends the station a copy that is capped at the site's limit and expires with it. Each new limit
renews the copy. A profile that would replace or override another one of the site is rejected.
"""

import contextlib
import math
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec

from charger_agent.drivers.agent_ports import DriverNotes
from charger_agent.drivers.ocpp.connection.payloads import Payload, format_time, parse_time
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.limits.charging_profiles import (
    DEFAULT_ID,
    GUARD_ID,
    LIMIT_ID,
    TX,
    TX_DEFAULT,
)
from charger_agent.drivers.ocpp.limits.possible_limits import PowerLimit
from charger_agent.drivers.ocpp.limits.station_profiles import LimitedStation, StationProfiles
from ledger_core.units import US_PER_S
from tangleway.runtime import DriverRefusedError, JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind, forget_damaged

KEPT_MAX = 32
"""How many profiles are kept for a station; stations themselves store fewer."""

STARTS = frozenset({"RemoteStartTransaction", "RequestStartTransaction"})
OVERRIDES = frozenset({"UpdateDynamicSchedule", "UsePriorityCharging"})
"""The requests of OCPP 2.1 that change a limit without a profile."""

REJECTED = {"status": "Rejected"}


class _KeptProfile(msgspec.Struct, frozen=True):
    connector: int
    profile: dict[str, Any]
    """As the back end has sent it. One from a request to start names no transaction."""


NOTE = NoteKind(
    "ocpp_back_end_profiles/", list[_KeptProfile], if_damaged=forget_damaged, of_driver=True
)
"""Prefix of the journal key. The station's identity follows it."""


class BackEndProfiles:
    """The requests of a back end that concern one station's limits.

    Args:
        restore_limits: Sends all of the site's own profiles again.
    """

    def __init__(
        self,
        station: LimitedStation,
        profiles: StationProfiles,
        *,
        notes: DriverNotes,
        restore_limits: Callable[[], Awaitable[None]],
    ) -> None:
        self._station = station
        self._profiles = profiles
        self._restore_limits = restore_limits
        self._note = JournalNotes(notes, NOTE.of(station.identity))

    async def forward(self, action: str, request: Payload) -> Payload:
        """Send a request of the back end to the station, as far as it is safe; return its answer.

        Raises:
            DriverRefusedError: The station refuses.
            DriverSilentError: The station does not answer.
        """
        if self._station.takes_limits:
            if action == "SetChargingProfile":
                return await self._set(request)
            if action == "ClearChargingProfile":
                return await self._clear(request)
            if action in OVERRIDES and not self._profiles.has_room:
                return REJECTED
            if action in STARTS and "chargingProfile" in request and not self._profiles.has_room:
                return await self._start(action, request)
        return await self._station.connection.call(action, request)

    async def _set(self, request: Payload) -> Payload:
        number = _number_in(request)
        profile = request.get("csChargingProfiles") or request["chargingProfile"]
        connector = self._station.connectors.get(number)
        purpose = profile["chargingProfilePurpose"]
        if self._is_sites(_id_of(profile)) or self._would_override(connector, number, profile):
            return REJECTED
        if purpose != TX or connector is None or connector.token or self._profiles.has_room:
            return await self._station.connection.call("SetChargingProfile", request)

        transaction = connector.guest.transaction
        if not transaction or str(profile.get("transactionId", transaction)) != transaction:
            return REJECTED
        kept = _KeptProfile(number, profile)
        answer = {"status": "Accepted"}
        if connector.guest.limit is not None:  # Otherwise it follows with the first limit.
            answer = await self._send_capped(connector, kept, connector.guest.limit)
        if answer["status"] == "Accepted":
            await self._keep(kept)
        return answer

    def _is_sites(self, profile_id: object) -> bool:
        bases = (LIMIT_ID, DEFAULT_ID, GUARD_ID)
        return any(profile_id == base + each for base in bases for each in self._station.connectors)

    def _would_override(self, connector: Connector | None, number: int, profile: Payload) -> bool:
        """Return whether a profile that is not capped could take the place of the site's."""
        purpose = profile["chargingProfilePurpose"]
        if purpose == TX and connector is not None and connector.token:
            way = self._profiles.way_of(connector)
            return way.purpose != TX or profile["stackLevel"] >= self._profiles.level(way)
        if not self._profiles.sets_default or (number and connector is None):
            return False
        level = self._profiles.level(self._profiles.way)
        guard_level = level - 1 if level > 1 else level
        is_above_default = purpose == TX_DEFAULT and profile["stackLevel"] >= guard_level
        return bool(is_above_default or purpose == "PriorityCharging")

    async def _start(self, action: str, request: Payload) -> Payload:
        """Forward a request to start without its profile, which follows with the first limit."""
        connectors = self._station.connectors
        number = _number_in(request) or (next(iter(connectors)) if len(connectors) == 1 else 0)
        if number and number not in connectors:
            return await self._station.connection.call(action, request)
        rest = {key: value for key, value in request.items() if key != "chargingProfile"}
        profile = request["chargingProfile"]
        if not number or self._is_sites(_id_of(profile)):
            return REJECTED
        answer = await self._station.connection.call(action, rest)
        if answer["status"] == "Accepted":
            await self._keep(_KeptProfile(number, profile))
        return answer

    async def _clear(self, request: Payload) -> Payload:
        profile_id = _id_of(request)
        if self._is_sites(profile_id):
            return {"status": "Unknown"}
        wanted = request.get("chargingProfileCriteria", request)

        def is_meant(kept: _KeptProfile) -> bool:
            if profile_id is not None:
                return bool(_id_of(kept.profile) == profile_id)
            keys = wanted.keys() & {"chargingProfilePurpose", "stackLevel"}
            is_here = _number_in(wanted) in {0, kept.connector}
            return is_here and all(wanted[key] == kept.profile[key] for key in keys)

        await self._forget(is_meant)
        try:
            return await self._station.connection.call("ClearChargingProfile", request)
        finally:
            if profile_id is None:  # It may have removed the site's profiles, too.
                await self._restore_limits()

    async def renew(self, connector: Connector, limit: PowerLimit) -> None:
        """Cap the profiles of a connector's guest at the limit that the site is about to send.

        Raises:
            DriverSilentError: The station does not answer.
        """
        for kept in await self._note.get() or ():
            named = str(kept.profile.get("transactionId", connector.guest.transaction))
            if kept.connector == connector.number and named == connector.guest.transaction:
                answer = REJECTED
                with contextlib.suppress(DriverRefusedError):
                    answer = await self._send_capped(connector, kept, limit)
                if answer["status"] != "Accepted":  # Its earlier copy may allow more.
                    await self._profiles.remove(_id_of(kept.profile))

    async def forget_guest(self, number: int) -> None:
        """Forget the profiles of a connector's guest, whose transaction has ended."""
        await self._forget(lambda kept: kept.connector == number)

    async def _keep(self, new: _KeptProfile) -> None:
        """Save a profile, which replaces those with its id or its place, as in a station."""
        others = [
            each
            for each in await self._note.get() or ()
            if _id_of(each.profile) != _id_of(new.profile) and _place(each) != _place(new)
        ]
        await self._note.set("", [*others, new][-KEPT_MAX:])

    async def _forget(self, is_meant: Callable[[_KeptProfile], bool]) -> None:
        before = await self._note.get() or []
        if (kept := [each for each in before if not is_meant(each)]) != before:
            await self._note.set("", kept or None)

    async def _send_capped(
        self, connector: Connector, kept: _KeptProfile, limit: PowerLimit
    ) -> Payload:
        station = self._station
        schedules = kept.profile["chargingSchedule"]
        transaction = connector.guest.transaction
        now_s = station.clock.story_s()
        power_w = limit.power_at_w(now_s, fallback_w=connector.fallback_w)

        profile = dict(kept.profile)
        ends_s = min(limit.until_s, limit.steps_down_s if now_s < limit.steps_down_s else math.inf)
        if math.isfinite(ends_s):
            left_us = round(max(1.0, (ends_s - now_s) / station.clock.speed) * US_PER_S)
            end_us = station.connection.station_clock.now_us + left_us
            own_end_us = parse_time(profile.get("validTo", ""))
            profile["validTo"] = format_time(min(end_us, own_end_us or end_us))

        if isinstance(schedules, list):  # OCPP 2
            capped = [self._capped(connector, each, power_w) for each in schedules]
            profile |= {"chargingSchedule": capped, "transactionId": transaction}
            request = {"evseId": connector.number, "chargingProfile": profile}
        else:
            profile["chargingSchedule"] = self._capped(connector, schedules, power_w)
            profile["transactionId"] = int(transaction)
            request = {"connectorId": connector.number, "csChargingProfiles": profile}
        return await station.connection.call("SetChargingProfile", request)

    def _capped(self, connector: Connector, schedule: Payload, power_w: int) -> Payload:
        """Return a schedule none of whose periods allows more than a power. [W]"""
        unit = schedule["chargingRateUnit"]
        periods = []
        for period in schedule["chargingSchedulePeriod"]:
            cap = self._profiles.in_unit(connector, power_w, unit)
            if unit == "W" and connector.phases:  # On fewer phases, a power is a higher current.
                cap = cap * min(period.get("numberPhases", 3), connector.phases) // connector.phases
            limits = {"limit": cap} | {
                key: period[key] for key in period if key.startswith("limit")
            }
            periods.append(period | {key: min(each, cap) for key, each in limits.items()})
        return schedule | {"chargingSchedulePeriod": periods}


def _number_in(request: Payload) -> int:
    """Return the connector or EVSE that a request of either version names; 0 for all."""
    return int(request.get("evseId") or request.get("connectorId") or 0)


def _id_of(payload: Payload) -> Any:  # noqa: ANN401 (a number, or None without one)
    return payload.get("chargingProfileId", payload.get("id"))


def _place(kept: _KeptProfile) -> tuple[int, int]:
    return kept.connector, kept.profile["stackLevel"]
