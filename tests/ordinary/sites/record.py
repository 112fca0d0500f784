"""What was observed during a play: at the cables, on the visitors' pages and in `site show`."""

from bisect import bisect_right
from dataclasses import dataclass, field
from typing import NamedTuple


class Trace:
    """The true power in a cable, as steps. Times are seconds of the scenario."""

    def __init__(self, *steps):
        self._times_s, self._steps = [-1e9], [(0, 0.0)]
        self.measured_w = {}
        """What a meter has read at each time. Two limits in one instant leave no step for it."""
        for at_s, power_w in steps:
            self.add(at_s, power_w)

    def add(self, at_s, power_w):
        if power_w != self._steps[-1][0]:
            self._steps.append((power_w, self.energy_wh(at_s)))
            self._times_s.append(at_s)

    def power_w(self, at_s):
        return self._steps[bisect_right(self._times_s, at_s) - 1][0]

    def energy_wh(self, at_s):
        index = bisect_right(self._times_s, at_s) - 1
        power_w, energy_wh = self._steps[index]
        return energy_wh + power_w * (at_s - self._times_s[index]) / 3_600

    def between_wh(self, from_s, to_s):
        return self.energy_wh(to_s) - self.energy_wh(from_s)

    def powers_w(self, from_s, to_s):
        """Return each power that has flowed within some time."""
        first, last = (bisect_right(self._times_s, each) for each in (from_s, to_s))
        return [power_w for power_w, _ in self._steps[first - 1 : last]]

    @property
    def changes_s(self):
        return self._times_s[1:]


class Row(NamedTuple):
    """An outlet in `site show`."""

    power_w: int
    text: str = ""
    alert: str = ""
    is_estimate: bool = False
    is_unknown: bool = False


@dataclass
class Visit:
    plugged_s: float | None = None
    unplugged_s: float | None = None
    tried_s: float | None = None
    """When the outlet's page first answered its driver."""
    refusal: str = ""
    """The outlet's page, if it has let its driver buy nothing."""
    has_paid: bool = False
    """Whether the page has shown a running sale, and its driver has not stopped it."""
    had_transaction: bool = False
    """Whether a station's transaction was running when the car left."""
    page: str = ""
    """The page at the judgement."""
    is_running: bool = False
    """Whether that page shows a running sale."""
    last_page: str = ""
    """The page in the end."""
    staff_text: str = ""
    """What `site show` says about the outlet's sales in the end."""
    held: float = 0
    """What has left the card at the judgement, if the car has left. [€]"""
    paid: float = 0
    """What has left the card in the end. [€]"""
    refunded: float = 0
    """What has come back to the card after staff have refunded the excess of that. [€]"""
    was_replugged: bool = False
    """Whether the page has asked for a replug after the judgement, and got one."""
    later_wh: float | None = None
    """What a car without power gets after the others have left, if necessary by paying again."""


class Form(NamedTuple):
    """The form of a charging profile."""

    purpose: str
    level: int
    kind: str


@dataclass
class Record:
    traces: dict = field(default_factory=dict)
    visits: dict = field(default_factory=dict)
    """The visit of each stay, and of those that test the free outlets after the judgement."""
    shown: dict = field(default_factory=dict)
    """For each time at which staff have looked, each outlet's `Row`."""
    other_alerts: list = field(default_factory=list)
    """The alerts at the judgement that are about no outlet."""
    earlier_alerts: dict = field(default_factory=dict)
    """The same, for each time at which staff have looked."""
    unsold_wh: dict = field(default_factory=dict)
    """The energy without a sale that the site has recorded at each outlet."""
    forms: dict = field(default_factory=dict)
    """For each outlet, the form of its limit at the judgement, and of each transaction's first."""
    ends_s: dict = field(default_factory=dict)
    """For each outlet, when a transaction has ended, or has lost the start that gives it an id."""
    tried_forms: set = field(default_factory=set)
    """All forms that any outlet has got."""
    lost_profiles: set = field(default_factory=set)
    """The outlets that no longer have their owner's charging profile."""
