"""A power limit, and all the limits that a station may still follow at a connector."""

import contextlib
import math
from dataclasses import dataclass

from charger_agent.drivers.agent_ports import DriverClock, DriverNotes
from tangleway.runtime import JournalDamagedError, JournalNotes, JournalUnavailableError
from tangleway.runtime.journal.note_kinds import NoteKind

LIMITS_NOTE = NoteKind(
    "ocpp_limits/", dict[int, float], encoding="msgpack", of_driver=True, follows_station=True
)
"""Prefix of the journal key. The station's identity and the connector follow it."""

CLOCK_ERROR_S = 60.0
"""How long a limit counts after its expiry, because the station's clock decides. [simulated s]"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PowerLimit:
    """The power that a session may take."""

    power_w: int
    until_s: float
    """When the limit expires. [simulated s]"""
    station_until_s: float = 0.0
    """The latest time at which the limit expires in the station. It includes the time that the
    station needs to accept the limit. [simulated s]"""
    voltage_v: int = 0
    """With direct current: the voltage that was known when the limit was sent. [V]"""
    is_in_amperes: bool = False
    """Whether the limit was sent as a current."""
    steps_down_s: float = math.inf
    """When the limit falls to `stepped_down_w`, unless it expires before. [simulated s]"""
    stepped_down_w: int = 0

    def power_at_w(self, at_s: float, *, fallback_w: int) -> int:
        """Return the power that the limit allows at a time. [simulated s, W]"""
        if at_s >= self.until_s:
            return fallback_w
        return min(self.power_w, self.stepped_down_w) if at_s >= self.steps_down_s else self.power_w


class PossibleLimits:
    """The power limits that a station may still follow at one connector, saved across restarts.

    The site gives power to other outlets only if it is not counted here. A limit counts from before
    it is sent, because its answer may be lost. It stops counting when the station accepts another
    one or reports the transaction's end, or a minute after its expiry.

    Args:
        name: The station's identity and the connector, for the journal.
    """

    def __init__(self, name: str, *, clock: DriverClock, notes: DriverNotes) -> None:
        self._clock = clock
        self._note = JournalNotes(notes, LIMITS_NOTE.of(name))
        self.until_s: dict[int, float] = {}
        """For each power, until when it counts. [W, simulated s]"""
        self._saved: dict[int, float] | None = None  # None until the journal was read

    @property
    def highest_w(self) -> int:
        now_s = self._clock.story_s()
        return max((w for w, until_s in self.until_s.items() if now_s < until_s), default=0)

    def add(self, power_w: int, *, until_s: float) -> None:
        """Count a limit beside the earlier ones. [W, simulated s]"""
        now_s = self._clock.story_s()
        self.until_s = {w: end_s for w, end_s in self.until_s.items() if now_s < end_s}
        if power_w:
            self.until_s[power_w] = max(until_s + CLOCK_ERROR_S, self.until_s.get(power_w, 0.0))

    def add_limit(self, limit: PowerLimit) -> None:
        """Count a limit that is sent, and what it steps down to."""
        self.add(limit.power_w, until_s=min(limit.station_until_s, limit.steps_down_s))
        self.add(min(limit.power_w, limit.stepped_down_w), until_s=limit.station_until_s)

    def clear(self) -> None:
        self.until_s = {}

    async def save(self) -> None:
        """Save the limits if they have changed, with their durations: the clock may be reset."""
        if self._saved is None or self._saved == self.until_s:
            return
        self._saved = dict(self.until_s)
        now_s = self._clock.story_s()
        lasts_s = {power_w: until_s - now_s for power_w, until_s in self.until_s.items()}
        # A lower limit must be sent even if the journal fails; the seller notices that, too.
        with contextlib.suppress(JournalDamagedError, JournalUnavailableError):
            await self._note.set("", lasts_s or None)

    async def restore(self) -> None:
        """Count the limits that an earlier run has saved, from now on."""
        lasts_s = await self._note.get() or {}
        if self._saved is None:
            self.until_s = {w: self._clock.story_s() + each_s for w, each_s in lasts_s.items()}
            self._saved = dict(self.until_s)
