"""Charging profiles that expire, for stations of any version. All functions are pure.

A limit has two periods: the power for its duration, then the fallback. So it expires in the station
even if the connection is lost. The fallback is also set as default profile, in case the station
forgets the limit. Where power can be short, a long limit has a period with 6 A in between.

The schedule starts in the past, as OCPP recommends (1.6, 5.16): a station whose clock is slightly
behind would otherwise wait for its start, and give no power.
"""

import math
from typing import Any, NamedTuple

from charger_agent.drivers.contract import meant_w
from charger_agent.drivers.ocpp.connection.payloads import Payload, format_time
from ledger_core.units import US_PER_S

# Base ids of this driver's charging profiles. The connector's number is added to get a profile's
# id. A profile replaces an earlier profile with the same id. Only earlier releases have set a
# profile with `MAXIMUM_ID`, for the whole station.
LIMIT_ID = 1_000
DEFAULT_ID = 2_000
MAXIMUM_ID = 3_000
GUARD_ID = 4_000


PAST_S = 60
"""How far in the past a schedule starts. This is more than the error that a station's clock still
has after it was measured. [real s]"""

# Purposes of charging profiles. `TX` profiles limit one transaction; `TX_DEFAULT` profiles also
# limit later transactions.
TX = "TxProfile"
TX_DEFAULT = "TxDefaultProfile"

Period = dict[str, Any]


class Allowance(NamedTuple):
    """The power or current that a transaction may take."""

    limit: float
    """The limit that applies first, in `unit`."""
    duration_s: float
    """How long the limit applies; infinite if it has no end. [simulated s]"""
    fallback: float
    """The limit that applies after `duration_s`, in `unit`."""
    unit: str
    """`A` or `W`."""
    step_down: tuple[float, float] | None = None
    """A lower limit for the rest of the duration: after how long it applies, and its value."""
    is_one_phase: bool = False
    """Whether to say so. Stations assume three, and libocpp divides a power among them."""

    def periods(self, *, since_s: float = 0.0) -> list[Period]:
        """Return the periods of the schedule.

        Args:
            since_s: How long ago the schedule has started. [simulated s]
        """
        periods: list[Period] = [{"startPeriod": 0, "limit": self.limit}]
        if self.step_down is not None:
            after_s, lower = self.step_down
            if lower < self.limit and max(1.0, after_s) + 1 <= self.duration_s:
                start_s = max(1, math.floor(after_s)) + math.floor(since_s)
                periods.append({"startPeriod": start_s, "limit": lower})
        if math.isfinite(self.duration_s) and self.fallback != periods[-1]["limit"]:
            # At least 1: if both periods started at 0, the limit would never apply.
            end_s = max(1, math.floor(self.duration_s)) + math.floor(since_s)
            periods.append({"startPeriod": end_s, "limit": self.fallback})
        return [each | {"numberPhases": 1} for each in periods] if self.is_one_phase else periods


def schedule_start(now_us: int) -> tuple[int, float]:
    """Return the start of a schedule that is sent now, and how long ago that is.

    If a station's clock was never set, it may show a time in 1970. A schedule cannot start before
    1970.

    Args:
        now_us: The present time of the station's own clock. [µs since 1970]

    Returns:
        The start [µs since 1970], and the time since then [real s].

    >>> schedule_start(100_000_000), schedule_start(10_000_000)
    ((40000000, 60.0), (0, 10.0))
    """
    begins_us = max(0, now_us - PAST_S * US_PER_S)
    return begins_us, (now_us - begins_us) / US_PER_S


class ChargingProfile(NamedTuple):
    """A charging profile, which each OCPP version writes in its own format."""

    id: int
    """The id; a profile replaces the earlier one with the same id."""
    purpose: str
    """The purpose, for example `TX` or `TX_DEFAULT`."""
    periods: list[Period]
    """The periods of the schedule, each with its limit."""
    unit: str
    """`A` or `W`."""
    transaction: str = ""
    """The transaction that the profile applies to; empty if it names no transaction."""
    begins_us: int | None = None
    """The start of the schedule by the station's clock; None if it starts with the transaction. [µs
    since 1970]"""
    valid_to_us: int | None = None
    """When the station drops the profile, by its own clock; None for never. [µs since 1970]"""
    level: int = 0
    """The stack level: of several profiles with one purpose, the highest applies."""

    @property
    def fields(self) -> Payload:
        """The fields that are the same in every version."""
        end = {} if self.valid_to_us is None else {"validTo": format_time(self.valid_to_us)}
        return end | {
            "stackLevel": self.level,
            "chargingProfilePurpose": self.purpose,
            "chargingProfileKind": "Relative" if self.begins_us is None else "Absolute",
        }

    @property
    def schedule(self) -> Payload:
        """The schedule, without its id."""
        start = {} if self.begins_us is None else {"startSchedule": format_time(self.begins_us)}
        return {"chargingRateUnit": self.unit, "chargingSchedulePeriod": self.periods} | start


def limit_profile(
    connector: int,
    allowance: Allowance,
    *,
    transaction: str = "",
    station_now_us: int | None = 0,
    age_s: float = 0.0,
    speed: float = 1.0,
    purpose: str = TX,
) -> ChargingProfile:
    """Return a profile that expires by itself.

    Its duration starts now. A schedule without a date (`Relative`) is different: it starts with the
    transaction, no matter when the profile arrives.

    Args:
        connector: The number of the connector or EVSE.
        allowance: The limit with its duration.
        transaction: The transaction's id; empty before it starts.
        station_now_us: The current time by the station's own clock; None for a schedule without a
            date. [µs since 1970]
        age_s: How long the transaction has been running, for a schedule without a date.
            [simulated s]
        speed: The simulated seconds per real second.
        purpose: `TX`, or `TX_DEFAULT` for a station that follows no other.
    """
    # Without a date, the schedule starts with the transaction.
    begins_us = None
    since_s = age_s if transaction else 0.0
    if transaction and station_now_us is not None:
        begins_us, real_s = schedule_start(station_now_us)
        since_s = real_s * speed
    return ChargingProfile(
        id=(LIMIT_ID if purpose == TX else DEFAULT_ID) + connector,
        purpose=purpose,
        periods=allowance.periods(since_s=since_s),
        unit=allowance.unit,
        transaction=transaction if purpose == TX else "",
        begins_us=begins_us,
    )


def power_in_unit(power_w: int, *, unit: str, voltage_v: int) -> float:
    """Return a power in the unit of a schedule, rounded down.

    Amperes are whole: some firmware refuses 10.6 A, which in floating point is no multiple of 0.1.

    Args:
        power_w: The power. [W]
        unit: `A` or `W`.
        voltage_v: The watts per ampere: the voltage of all phases together, or a battery's. [V]
    """
    return float(power_w if unit == "W" else meant_w(power_w) // voltage_v)


def first_limit(schedule: Payload) -> tuple[float, str] | None:
    """Return the limit with which a station's schedule begins, and its unit; None without one."""
    periods = schedule.get("chargingSchedulePeriod", ())
    if not periods or periods[0].get("startPeriod") or periods[0].get("limit", -1) < 0:
        return None
    return float(periods[0]["limit"]), schedule.get("chargingRateUnit", "A")
