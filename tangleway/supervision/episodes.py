"""The rule for a problem that comes and goes.

A problem is over when it has been gone for as long as a new one must last. Shorter gaps only pause
its wait. The time from its first appearance until it is over is an *episode*.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from tangleway.alerts.alert import Alert


@dataclass(kw_only=True, slots=True)
class Episode:
    """One problem, with its gaps."""

    alert: Alert
    """In its latest words."""
    began_us: int
    """0 if an earlier run has not recorded it. [µs since 1970]"""
    lasted_us: int = 0
    """How long it has been present in all. [µs]"""
    gone_us: int | None = None
    """How long it has been gone; None while it is present or hidden. [µs]"""
    ended_us: int = 0
    """When it was first missed; 0 if this run has not seen it vanish. [µs since 1970]"""
    is_present: bool = False
    is_delayed: bool = False
    """Whether its next notification was due, but could not be delivered."""


class Episodes(dict[str, Episode]):
    """The episodes by their alerts' keys. Times are summed up, so that the clock may be set.

    Args:
        after_us: How long a problem must last, and how long it must be gone.
        step_us: The most that one look adds for a problem which the previous look has missed.
    """

    def __init__(self, *, after_us: int, step_us: int) -> None:
        super().__init__()
        self._after_us = after_us
        self._step_us = step_us
        self._looked_us: int | None = None

    def has_lasted(self, episode: Episode) -> bool:
        return episode.lasted_us >= self._after_us

    def is_current(self, episode: Episode) -> bool:
        """Return whether a problem is present, hidden, or was present a moment ago."""
        return episode.gone_us is None or episode.gone_us < self._step_us

    def is_over(self, episode: Episode) -> bool:
        return episode.gone_us is not None and episode.gone_us >= self._after_us

    def look(
        self,
        present: Mapping[str, Alert],
        now_us: int,
        *,
        hidden: Collection[str],
        kept: Collection[str],
    ) -> None:
        """Count the time since the previous look.

        Args:
            hidden: The missing alerts of which it is unknown whether they last.
            kept: The alerts that were due. Their episodes stay until the caller deletes them.
        """
        passed_us = 0 if self._looked_us is None else max(0, now_us - self._looked_us)
        self._looked_us = now_us

        waited_us: dict[str, int] = {}
        for key in self.keys() - present.keys():
            episode = self[key]
            if episode.is_present and key not in kept:
                waited_us[episode.alert.place] = episode.lasted_us + passed_us
            self._count_absence(episode, now_us, passed_us, is_hidden=key in hidden)
            if self.is_over(episode) and key not in kept:
                del self[key]

        for key, alert in present.items():
            began_us = min(now_us, alert.at_us or now_us)
            if (known := self.get(key)) is None:
                known = Episode(alert=alert, began_us=began_us, lasted_us=now_us - began_us)
                self[key] = known
            else:
                known.lasted_us += passed_us if known.is_present else min(passed_us, self._step_us)
            if not known.is_present:  # If a part's problem turns into another, the wait goes on.
                known.lasted_us = max(known.lasted_us, waited_us.get(alert.place, 0))
            known.alert = alert
            known.is_present = True
            known.gone_us = None
            known.ended_us = 0

    @staticmethod
    def _count_absence(episode: Episode, now_us: int, passed_us: int, *, is_hidden: bool) -> None:
        if is_hidden:
            episode.gone_us = None
            episode.ended_us = 0
        elif episode.gone_us is None:
            episode.gone_us = 0
            episode.ended_us = now_us if episode.is_present else 0
        else:
            episode.gone_us += passed_us
        episode.is_present = False
