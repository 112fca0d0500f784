"""The run: its scenario, and the state of its processes."""

import math

import msgspec

from ledger_core.units import US_PER_S

NODES = ("node", "second-node")
"""Names of a run's nodes."""

LONGEST_SCENARIO_S = 366 * 86_400
"""A recording may claim any speed, but no event is older than this. [simulated s]"""

DELAY_MAX_US = 2_000_000
"""A message that takes longer is late, or the clocks of agent and viewer differ. [µs]"""

ROUNDING_S = 0.002
"""Reported times are rounded, which must not turn 18:00 into 17:59. [simulated s]"""

PROCESSES_KEPT = 2_100
"""Maximum number of processes shown; the largest scenario has this many."""


class ShownProcess(msgspec.Struct, kw_only=True):
    """A process of the run."""

    name: str
    state: str = "starting"
    """`ready`, `standby`, `serves`, `ended`, `died`, `restarts`, `struck` (killed by the scenario)
    or `lies` (a validator that signs a false ledger)."""
    text: str = ""
    """Details, or the time of the process's next start."""
    process_id: int = 0
    starts: int = 0
    """How often the process was started."""
    since_us: int = 0
    """When the viewer received the process's current state. [µs]"""

    @property
    def is_node(self) -> bool:
        """Whether the process is one of the ledger's nodes."""
        return self.name in NODES


class ShownRun(msgspec.Struct, kw_only=True):
    """A running scenario."""

    title: str = ""
    about: str = ""
    story: str = ""
    """The scenario's name."""
    network: str = ""
    """The ledger's network."""
    speed: float = 1.0
    """Number of simulated seconds per real second."""
    step: str = ""
    """The runner's current step."""
    began_us: int = 0
    """When the viewer first received an event of the run; 0 if it has received none. [µs]"""
    ended_us: int = 0
    """When the run ended; 0 while it is still running. [µs]"""
    ok: bool | None = None
    """Whether all invariants held."""
    end: str = ""
    """A description of how the run ended."""
    totals: tuple[int, int] | None = None
    """The number and the sum of all purchases; None if the runner reports none. [base units]"""
    story_s: float | None = None
    """The scenario's latest known time; 0 is midnight. [simulated s]"""
    story_at_us: int = 0
    """The viewer's time at that moment. [µs]"""
    epoch_us: int = 0
    """The real time of the scenario's first midnight; 0 unless a runner has reported it. [µs]"""
    begins_s: float = 0.0
    """The scenario's beginning, if `epoch_us` is known. [simulated s]"""
    delay_us: int = 0
    """How long the latest message of an agent took to arrive. [µs]"""
    delay_at_us: int = 0
    """When it arrived. [µs]"""
    processes: dict[str, ShownProcess] = {}
    """The processes by name."""

    @property
    def has_clock(self) -> bool:
        """Whether this is a scenario whose simulated time is known."""
        return bool(self.began_us) and self.story_s is not None

    @property
    def clock(self) -> str:
        """The scenario's time of day; empty if unknown."""
        return self.clock_at(self.story_at_us)[: len("22:14")]

    @property
    def behind_s(self) -> int:
        """How old the agents' messages are when they arrive; 0 if they are in time. [real s]"""
        is_recent = self.story_at_us - self.delay_at_us < DELAY_MAX_US
        is_late = is_recent and self.delay_us >= DELAY_MAX_US and not self.ended_us
        return self.delay_us // US_PER_S if is_late else 0

    @property
    def clock_rate(self) -> float:
        """How many seconds pass on the clock that is shown, in one of the viewer's seconds."""
        return self.speed if self.has_clock and 0 < self.speed < LONGEST_SCENARIO_S else 1.0

    def follow_epoch(self, now_us: int) -> None:
        """Move the scenario's clock on, if its runner has started it."""
        if self.epoch_us and not (self.ended_us and self.story_s is not None):
            self.story_s = self._scenario_s(now_us)
            self.story_at_us = now_us

    def record_report(self, story_s: float, *, at_us: int, delay_us: int) -> None:
        """Use the time in an agent's message.

        Args:
            story_s: The scenario's time at which it was sent. [simulated s]
            at_us: When it arrived. [µs]
            delay_us: The viewer's time minus the agent's. [µs]
        """
        if self.epoch_us:
            self.delay_us = delay_us
            self.delay_at_us = at_us
        elif not self.began_us or self.story_s is None or story_s >= self.story_s:
            # A run's agents and its viewer share a machine, so a difference is a delay.
            is_delay = delay_us >= 0 and (self.began_us or delay_us < DELAY_MAX_US)
            self.story_s = story_s
            self.story_at_us = at_us - delay_us if is_delay else at_us

    def clock_at(self, at_us: int) -> str:
        """Return the scenario's time of day at one of the viewer's times; empty if unknown."""
        if self.story_s is None:
            return ""
        if self.epoch_us:
            time_s = min(self.story_s, self._scenario_s(at_us))
        else:
            earlier_s = (self.story_at_us - at_us) / US_PER_S * self.speed
            time_s = self.story_s - max(0, min(LONGEST_SCENARIO_S, earlier_s))
        minutes, seconds = divmod(math.floor(time_s + ROUNDING_S), 60)
        return f"{minutes // 60 % 24:02}:{minutes % 60:02}:{seconds:02}"

    def _scenario_s(self, at_us: int) -> float:
        """Return the scenario's time by its epoch; before it begins, the time of its beginning."""
        since_s = (at_us - self.epoch_us) / US_PER_S * self.speed
        return max(self.begins_s, min(self.begins_s + LONGEST_SCENARIO_S, since_s))
