"""Counts bad outcomes without an alert, and alerts without a reason (guarantee 14).

Outcomes come from the emulated cables and lanes, and alerts from what staff see. The judge uses
none of the product's code. Times are seconds.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

NO_POWER, OVERLOAD, STUCK = "no-power", "overload", "car-stuck"
HELD_UP = "car-held-up"
"""The codes of alerts that claim an outcome."""

SILENT_S = 1_200
"""How long an outcome may last without an alert."""

CLAIMED_S = {NO_POWER: 840, OVERLOAD: 240, STUCK: 110, HELD_UP: 0}
"""How long an outcome must have lasted for its alert to be true; a little less than it says."""

LATE_S = 180
"""How long an alert may outlast its outcome, because meters are slow."""

TURN_S = 3_600
"""The longest turn of one car."""

HOLDS = 1.13
"""A breaker holds this multiple of its rating for an hour (IEC 60898-1)."""


class Outcome(NamedTuple):
    kind: str
    place: str
    """An outlet or a barrier; empty for the whole site."""
    from_s: float
    to_s: float
    is_visible: bool = True
    """Whether a working device could show it."""
    is_bad: bool = True
    """Whether it needs an alert. A fair turn does not, nor an excess that a breaker holds."""


class Seen(NamedTuple):
    """An alert that fails `status --check`."""

    at_s: float
    place: str
    kind: str
    text: str = ""


@dataclass
class Run:
    causes: list
    """The failures and mistakes in its plan; none if it is healthy."""
    outcomes: list = field(default_factory=list)
    alerts: list = field(default_factory=list)

    @property
    def lasting(self):
        return [
            each for each in self.outcomes if each.is_bad and each.to_s - each.from_s >= SILENT_S
        ]

    @property
    def silent(self):
        """The visible outcomes that have lasted for `SILENT_S` on end without an alert."""
        return [it for it in self.lasting if it.is_visible and self._silence_s(it) >= SILENT_S]

    @property
    def untrue(self):
        """The alerts that claim an outcome which has not happened."""
        return [it for it in self.alerts if it.kind in CLAIMED_S and not self._is_true(it)]

    @property
    def needless(self):
        """The alerts of a healthy run, apart from those about an outcome that has happened."""
        return [] if self.causes else [it for it in self.alerts if not self._is_true(it)]

    def _silence_s(self, outcome):
        times_s = sorted(
            it.at_s
            for it in self.alerts
            if outcome.from_s <= it.at_s <= outcome.to_s and _may_explain(it, outcome)
        )
        gaps = zip([outcome.from_s, *times_s], [*times_s, outcome.to_s], strict=True)
        return max(to_s - from_s for from_s, to_s in gaps)

    def _is_true(self, alert):
        return alert.kind in CLAIMED_S and any(
            each.kind == (NO_POWER if alert.kind == HELD_UP else alert.kind)
            and (each.is_bad or alert.kind != NO_POWER)
            and (alert.kind in {OVERLOAD, HELD_UP} or each.place == alert.place)
            and min(alert.at_s, each.to_s) - each.from_s >= CLAIMED_S[alert.kind]
            and alert.at_s <= each.to_s + LATE_S
            for each in self.outcomes
        )


def _may_explain(alert, outcome):
    """Return whether an alert leads staff to an outcome. The same one elsewhere does not."""
    if outcome.kind == STUCK:
        return alert.place == outcome.place
    return alert.kind != NO_POWER or (alert.kind, alert.place) == (outcome.kind, outcome.place)


def spans(times_s, step_s, *, gap_s=0):
    """Return the start and end of each period in some rising times; short gaps do not count."""
    found = []
    for at_s in times_s:
        if found and at_s - found[-1][1] <= gap_s:
            found[-1][1] = at_s + step_s
        else:
            found.append([at_s, at_s + step_s])
    return found


def overloads(shares, step_s, *, is_visible=True):
    """Yield the times above a limit, from the highest share of a limit in use at each time."""
    for share in (HOLDS, 1):
        for span in spans((at_s for at_s, it in shares.items() if it > share), step_s, gap_s=60):
            yield Outcome(OVERLOAD, "", *span, is_visible, is_bad=share == HOLDS)


def seen_in(view, at_s):
    """Return the alerts in a site's answer to `show`."""
    return [Seen(at_s, place, it.kind, it.text) for it in view.alerts for place in it.about]
