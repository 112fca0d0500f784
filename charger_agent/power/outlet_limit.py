"""The limits that were sent to one outlet, and how long they last."""

import asyncio
import math
from dataclasses import dataclass, field
from typing import NamedTuple

import msgspec

from charger_agent.drivers import metered_w_max
from charger_agent.power.allocation import PowerClaim
from ledger_core.units import S_PER_HOUR
from tangleway.runtime import DeviceCallQueue


class LimitDuration(NamedTuple):
    """How long the limits of an outlet last."""

    longest_s: float
    """The longest duration. [simulated s]"""
    energy_wh: float = math.inf
    """The most energy that a limit may allow. [Wh]"""
    shortest_s: float = 0.0
    """The shortest duration, even if that allows more energy. [simulated s]"""
    drawn_w: int = 0
    """The measured power, which exceeds the limit at a high voltage. [W]"""

    def at_s(self, limit_w: int) -> float:
        """Return the duration of a limit. [W, simulated s]"""
        power_w = max(1, limit_w, min(self.drawn_w, metered_w_max(limit_w)))
        return min(self.longest_s, max(self.shortest_s, self.energy_wh * S_PER_HOUR / power_w))


class SavedLimit(msgspec.Struct, frozen=True, array_like=True):
    """The saved limit of an outlet, for a restart after a crash."""

    power_w: int = 0
    """The highest limit that may still be valid at the outlet. [W]"""
    life_s: float = 0.0
    """The longest duration of that limit. [simulated s]"""


@dataclass(slots=True)
class OutletLimit:
    """The limits that were sent to one outlet's device."""

    claim: PowerClaim
    calls: DeviceCallQueue
    """The queue for calls to the outlet's device."""
    fallback_w: int = 0
    """The power that the outlet may use after its limit has expired. This power is always reserved.
    [W]"""
    confirmed_w: int | None = None
    """The last limit that the outlet has confirmed, None before the first one. [W]"""
    sent_at_s: float = 0.0
    """When the limit `confirmed_w` was sent. The time of its renewal is calculated from this.
    [simulated s]"""
    expires_at_s: float = 0.0
    """The latest time at which the limit `confirmed_w` expires. [simulated s]"""
    pending_w: int = 0
    """The limit that is being sent, 0 if there is none. [W]"""
    pending_since_s: float = 0.0
    """When the limit `pending_w` was sent. [simulated s]"""
    unanswered_w: int = 0
    """The highest limit that the outlet may have accepted without confirming it. [W]"""
    unanswered_until_s: float = 0.0
    """The latest time at which a limit expires that the device has not confirmed. [simulated s]"""
    never_expires: bool = False
    """Whether the outlet's device keeps a limit forever, unless it gets a new one."""
    unconfirmed_w: int = 0
    """The power that the outlet may use despite its limit, according to its driver or its meter.
    Unlike `unanswered_w`, this does not come from a failed call. [W]"""
    lasting_w: int = 0
    """The most that the outlet may use once its car has had time to follow. [W]"""
    reserved_w: int = 0
    """The reserved power: the most that the outlet may use. [W]"""
    sending: asyncio.Task[None] | None = None
    """The task that is sending a limit to the outlet."""
    saved: SavedLimit = field(default_factory=SavedLimit)
    """The saved limit, which survives a crash."""
    duration: LimitDuration | None = None
    """How long the next limits last, if that is less than the site allows."""
    trim_w: int = 0
    """How much less than `confirmed_w` the device was asked for; see `OutletDraw.trim_w`. [W]"""
    quiet_w: range = range(0)
    """The shares that the outlet may get without a meter reading; see `QUIET_SHARE`. [W]"""
    silent_since_s: float | None = None
    """Since when its device has left limits unanswered. [simulated s]"""

    @property
    def planned_w(self) -> int:
        """The outlet's share of the site's power. [W]"""
        return self.claim.limit_w

    @property
    def is_share_sent(self) -> bool:
        """Whether the latest limit is the outlet's whole share, confirmed or still on its way."""
        return self.claim.limit_w == (self.confirmed_w if self.sending is None else self.pending_w)

    def device_limit_w(self, now_s: float) -> int:
        """Return the highest limit that may be valid in the device. [W]"""
        confirmed_w = self.confirmed_w or 0
        return max(
            self.pending_w,
            confirmed_w if self.never_expires or now_s < self.expires_at_s else 0,
            self.unanswered_w if self.never_expires or now_s < self.unanswered_until_s else 0,
        )

    def add_unanswered(self, power_w: int, *, now_s: float, expires_at_s: float) -> None:
        """Store a limit that was sent but not confirmed. [W, simulated s]"""
        is_valid = self.never_expires or now_s < self.unanswered_until_s
        self.unanswered_w = max(power_w, self.unanswered_w if is_valid else 0)
        self.unanswered_until_s = max(expires_at_s, self.unanswered_until_s)

    def is_unreached(self, now_s: float) -> bool:
        """Return whether the outlet's limit should have expired, but its device is still silent."""
        return self.never_expires and now_s >= max(self.expires_at_s, self.unanswered_until_s)
