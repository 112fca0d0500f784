"""The status of data sources, as the status bar shows it; it depends on their last message.

::

    WAIT ──▶ LIVE ◀──▶ QUIET        messages arrive, with news or without
               │  ▲                 no message for 2.5 s, or for 6 s
               ▼  │
             STALE ──▶ LOST         at once if the connection is known to be broken
                        │
    any of them ──▶ ENDED           the run is over; the last data stay visible

Each source sends something at least once a second: the node sends its metrics, the broker shows its
open connection. So a source without news is not mistaken for a lost one, and a quiet night raises
no alarm.
"""

from enum import StrEnum

import msgspec

from ledger_core.units import US_PER_S

STALE_AFTER_S = 2.5
"""Time without a message after which data is old: two heartbeats were missed, and half of the next
interval has passed. [s]"""

LOST_AFTER_S = 6.0
"""If a source sends nothing for this long, it counts as lost. A node never pauses for so long.
[s]"""

QUIET_AFTER_S = 10.0
"""Time without new data after which a source is shown as quiet, without an alarm. [s]"""


class SourceState(StrEnum):
    """Status of a data source."""

    WAIT = "WAIT"
    """Nothing was received yet."""
    LIVE = "LIVE"
    """The source sends new data."""
    QUIET = "QUIET"
    """The source is online, but has no new data."""
    STALE = "STALE"
    """The source has missed heartbeats."""
    LOST = "LOST"
    """The source is offline."""
    ENDED = "ENDED"
    """The source's run is over."""
    REPLAY = "REPLAY"
    """The data comes from a recording."""


SILENT = frozenset({SourceState.STALE, SourceState.LOST})
"""States in which the data of a source or an agent is old."""

ANSWERING = frozenset({SourceState.LIVE, SourceState.QUIET})

FIRST_NEWS_US = 1_500_000
"""How long a new connection takes to bring a message of each agent. [µs]"""

RECONNECT_US = 30 * US_PER_S
"""How long agents may take to reconnect to a source that has returned. [µs]"""


class ShownSource(msgspec.Struct, kw_only=True):
    """A data source."""

    name: str
    """`ledger`, `broker` or `run`."""
    place: str = ""
    """The source's address, for display."""
    has_standby: bool = False
    """Whether the source runs on several machines, which replace each other."""
    heard_us: int = 0
    """When the source's last message arrived; 0 if none has arrived. [µs]"""
    news_us: int = 0
    """When the source last sent new data, not only a heartbeat; 0 if it has sent none. [µs]"""
    lost_us: int = 0
    """When the connection was lost; 0 while it is up. [µs]"""
    settled_us: int = 0
    """From when on the silence of others is no longer explained by this source's. [µs]"""
    stalled_us: int = 0
    """When the viewer's latest stall ended. [µs]"""
    excused_us: int = 0
    """Until when a lost connection may be the result of the viewer's own stall. [µs]"""
    attempts: int = 0
    """Number of failed attempts to reconnect since the connection was lost."""
    reason: str = ""
    """The reason why the connection was lost."""
    ended: bool = False
    """Whether the run is over."""
    dismissed: bool = False
    """Whether the run is stopping this data source. The source is then expected to send nothing
    more."""

    def record_message(self, at_us: int, *, is_news: bool) -> None:
        """Record that a message has arrived from this source.

        Args:
            at_us: When the message arrived. [µs]
            is_news: Whether the message is more than a heartbeat.
        """
        offline_us = at_us - (self.heard_us or self.lost_us or at_us)
        if (self.heard_us and self.lost_us) or offline_us > LOST_AFTER_S * US_PER_S:
            self.expect_reconnections(at_us)
        self.settled_us = self.settled_us or at_us + FIRST_NEWS_US
        self.heard_us = at_us
        self.lost_us = 0
        self.attempts = 0
        self.reason = ""
        if is_news:
            self.news_us = at_us

    def skip_stall(self, since_us: int, until_us: int) -> None:
        """Do not count a time in which the viewer itself has not run as this source's silence."""
        if not self.heard_us or self.state(since_us) is SourceState.LOST:
            return
        if self.heard_us > self.stalled_us:  # The stall may have cost a working connection.
            self.excused_us = until_us + round(STALE_AFTER_S * US_PER_S)
        self.heard_us += until_us - since_us
        self.stalled_us = until_us

    def expect_reconnections(self, now_us: int) -> None:
        """Give agents time to find this source, which has just started or returned."""
        self.settled_us = now_us + RECONNECT_US

    def record_loss(self, at_us: int, reason: str) -> None:
        """Record that the connection was lost, or that an attempt to reconnect has failed.

        Args:
            at_us: When this happened. [µs]
            reason: The problem.
        """
        if at_us < self.excused_us:
            return
        self.lost_us = self.lost_us or at_us
        self.attempts += 1
        self.reason = reason or self.reason

    def age_s(self, now_us: int) -> float:
        """Return the time since the source's last message. [s]"""
        return max(0, now_us - self.heard_us) / US_PER_S if self.heard_us else 0.0

    def quiet_s(self, now_us: int) -> float:
        """Return how long the source has not sent new data. [s]"""
        since_us = self.news_us or self.heard_us
        return max(0, now_us - since_us) / US_PER_S if since_us else 0.0

    def state(self, now_us: int) -> SourceState:
        """Return the source's status."""
        if self.ended:
            return SourceState.ENDED
        if not self.heard_us:
            return SourceState.WAIT
        if self.lost_us or self.age_s(now_us) > LOST_AFTER_S:
            return SourceState.ENDED if self.dismissed else SourceState.LOST
        if self.age_s(now_us) > STALE_AFTER_S:
            return SourceState.ENDED if self.dismissed else SourceState.STALE
        if self.quiet_s(now_us) > QUIET_AFTER_S:
            return SourceState.QUIET
        return SourceState.LIVE
