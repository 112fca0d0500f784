"""A connector of a scripted station: its meter, its car, and how much its profiles let flow.

Profiles count as OCPP 1.6 has it in section 3.13 (2.0.1: Part 2, K01 and 3.1): of one purpose the
highest stack level that is active now leads, a TxProfile goes before a TxDefaultProfile, and a
ChargePointMaxProfile caps both. All of it by the station's own clock, whatever that shows.
"""

import itertools
import math
from dataclasses import dataclass, field

PHASES_V = 3 * 230
"""Volts of three phases together: so many watts is an ampere. [V]"""

S_PER_HOUR = 3600

TX, TX_DEFAULT, MAXIMUM = "TxProfile", "TxDefaultProfile", "maximum"
"""Purposes; the last has another name in each version."""


@dataclass(frozen=True)
class Profile:
    """One schedule of a charging profile."""

    id: int
    purpose: str
    level: int
    periods: tuple
    """Beginnings [s] and limits [W], in order."""
    starts_s: float | None
    """By the station's clock; None: with the transaction."""
    lasts_s: float = math.inf

    @classmethod
    def read(cls, reported, schedule, *, starts_s, dc=False):
        """Return what a profile of either version says.

        Args:
            reported: The profile.
            schedule: Its schedule.
            starts_s: When that says it starts.
            dc: Whether amperes are those of a battery, where a watt is a matter of its voltage.
        """
        assert not (dc and schedule["chargingRateUnit"] == "A"), "direct current is told in watts"
        factor = PHASES_V if schedule["chargingRateUnit"] == "A" else 1
        purpose = reported["chargingProfilePurpose"]
        return cls(
            id=reported.get("chargingProfileId", reported.get("id")),
            purpose=purpose if purpose in {TX, TX_DEFAULT} else MAXIMUM,
            level=reported["stackLevel"],
            periods=tuple(
                (each["startPeriod"], each["limit"] * factor)
                for each in schedule["chargingSchedulePeriod"]
            ),
            starts_s=starts_s if reported["chargingProfileKind"] == "Absolute" else None,
            lasts_s=schedule.get("duration", math.inf),
        )

    def limit_w(self, own_s, began_s):
        """Return the limit at a time by the station's clock, None where it is not active."""
        since_s = own_s - (began_s if self.starts_s is None else self.starts_s)
        if not self.periods[0][0] <= since_s < self.lasts_s:
            return None
        return [limit_w for from_s, limit_w in self.periods if from_s <= since_s][-1]

    def turns_s(self, began_s):
        """Return when its limit changes, by the station's clock."""
        start_s = began_s if self.starts_s is None else self.starts_s
        ends = (self.lasts_s,) if math.isfinite(self.lasts_s) else ()
        return [start_s + at_s for at_s in (*(from_s for from_s, _ in self.periods), *ends)]


NOMINAL_V = 230
"""By which currents and limits in watts are told from each other. [V]"""


@dataclass
class Plug:
    """One connector.

    Args:
        number: As the station counts them.
        car_w: What the car takes if it may. [W]
        register_wh: What its meter shows at first. [Wh]
    """

    number: int
    car_w: float
    register_wh: float = 1_234_000.0
    voltage_v: float = NOMINAL_V
    """Of a phase: what it holds is a current."""
    delivered_wh: float = 0.0
    """What has really flowed."""
    is_on: bool = False
    """Whether the contactor is closed."""
    obeys: bool = True
    """Whether profiles count."""
    transaction: object = None
    """The one that runs."""
    began_at_s: float = 0.0
    """When it began. [virtual s]"""
    began_wh: float = 0.0
    """What the meter showed then."""
    profiles: list = field(default_factory=list)
    ended_at_s: float = 0.0
    """When the latest transaction ended. [virtual s]"""
    idle_s: float = 0.0
    """How long nothing flowed while it was on. [s]"""
    _at_s: float = 0.0

    def end(self):
        """Open the contactor, and forget the transaction with its profiles (1.6, 3.13)."""
        self.is_on, self.transaction, self.ended_at_s = False, None, self._at_s
        self.profiles = [each for each in self.profiles if each.purpose != TX]

    def keep(self, profile):
        """Take a profile: the same id, or the same purpose and level, is replaced (1.6, 5.16)."""
        taken = (profile.purpose, profile.level)
        self.profiles = [
            each
            for each in self.profiles
            if each.id != profile.id and (each.purpose, each.level) != taken
        ]
        self.profiles.append(profile)

    def allowed_w(self, at_s, ahead_s):
        """Return what may flow. [W]

        Args:
            at_s: When. [virtual s]
            ahead_s: How far ahead the station's clock is. [s]
        """
        limits = {}
        for each in sorted(self.profiles, key=lambda profile: profile.level):
            limit_w = each.limit_w(at_s + ahead_s, self.began_at_s + ahead_s)
            if limit_w is not None:
                limits[each.purpose] = limit_w
        leading = limits.get(TX, limits.get(TX_DEFAULT, math.inf))
        return min(leading, limits.get(MAXIMUM, math.inf))

    def power_w(self, at_s, ahead_s):
        """Return what flows. [W]"""
        if not self.is_on:
            return 0.0
        allowed_w = self.allowed_w(at_s, ahead_s) * self.voltage_v / NOMINAL_V
        return min(self.car_w, allowed_w) if self.obeys else self.car_w

    def run(self, to_s, ahead_s):
        """Let time pass until then, and count what flows; exact, as power changes in steps."""
        began_s = self.began_at_s + ahead_s
        turns = {turn_s - ahead_s for each in self.profiles for turn_s in each.turns_s(began_s)}
        steps = [self._at_s, *sorted(turn for turn in turns if self._at_s < turn < to_s), to_s]
        for from_s, until_s in itertools.pairwise(steps):
            power_w = self.power_w((from_s + until_s) / 2, ahead_s)
            self.delivered_wh += power_w * (until_s - from_s) / S_PER_HOUR
            self.register_wh += power_w * (until_s - from_s) / S_PER_HOUR
            if self.is_on and not power_w:
                self.idle_s += until_s - from_s
        self._at_s = to_s
