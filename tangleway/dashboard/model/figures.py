"""The sellers' figures by quarter hours, and the changes and faults that mark the day.

Figures are sampled from telemetry once a second. In a simulation, the meters' own quarter hours
then replace the sampled load, so that it equals the table `power` of the result.
"""

import math
import time
from collections.abc import Iterable
from typing import Literal, NamedTuple, Self

import msgspec

from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE, US_PER_S
from tangleway.dashboard.model.agents import ShownAgent
from tangleway.dashboard.model.run import LONGEST_SCENARIO_S, ShownRun

QUARTER_S = 900

QUARTERS_KEPT = 2 * S_PER_DAY // QUARTER_S
"""Two days, so that a day and its night fit."""

SELLERS_KEPT = 200
"""Maximum number of sellers with figures; each state in a recording contains all of them."""

MARKS_KEPT = 500
"""Maximum number of changes and faults; the oldest are deleted first."""

SAME_FAULT_US = 5 * US_PER_S
"""A fault so soon after another one is probably its consequence, and gets no mark. [µs]"""


class DayClock(NamedTuple):
    """Converts between the viewer's time and the time on a town's clocks.

    In a scenario, that is the simulated time since its first midnight, and else the real time since
    1970. [s]
    """

    zero_us: float
    speed: float
    offset_s: int = 0
    """The time zone of a real town. [s]"""
    begins_s: float = -math.inf
    """The time at which a live run's clock stands until all agents are ready."""

    @classmethod
    def of(cls, run: ShownRun, *, now_us: int) -> Self:
        """Return the clock of a scenario, or else this machine's."""
        if run.story_s is None or not run.began_us or not 1e-3 < run.speed < S_PER_DAY:
            return cls(0, 1, time.localtime(now_us // US_PER_S % 2**32).tm_gmtoff)
        if run.epoch_us:
            return cls(run.epoch_us, run.speed, begins_s=run.begins_s)
        story_s = max(0, min(LONGEST_SCENARIO_S, run.story_s))
        return cls(run.story_at_us - story_s / run.speed * US_PER_S, run.speed)

    def time_s(self, at_us: float) -> float:
        """Return the town's time, to the hundredth of a second that agents report reliably."""
        return max(self.begins_s, round((at_us - self.zero_us) / US_PER_S * self.speed, 2))

    def at_us(self, time_s: float) -> int:
        """Return the viewer's time at which everything up to a town's time has happened."""
        return round(self.zero_us + (time_s + 0.004) / self.speed * US_PER_S)

    def text(self, time_s: float) -> str:
        """Return a time of day, such as `17:05`."""
        hours, rest_s = divmod(math.floor(time_s + self.offset_s) % S_PER_DAY, S_PER_HOUR)
        return f"{hours:02}:{rest_s // S_PER_MINUTE:02}"


class TimeMark(msgspec.Struct, frozen=True, array_like=True):
    """A change or a fault."""

    at_us: int
    kind: Literal["change", "fault"]
    name: str
    """The agent that it concerns."""
    text: str


class QuarterFigures(msgspec.Struct, array_like=True):
    """One seller in a quarter hour. None is what the viewer may not see, or does not apply."""

    power_w: float | None = None
    """The mean load. [W]"""
    limit_w: float | None = None
    """The highest limit. [W]"""
    price: int | None = None
    """The latest price. [base units]"""
    taken: int | None = None
    """The most outlets or bays in use."""
    queue: int | None = None
    """The longest queue."""
    revenue: int | None = None
    """The revenue up to its end: since a scenario's beginning, or else since midnight."""
    samples: int = 0
    """The number of values in the mean."""
    is_metered: bool = False
    """Whether load and limit are final."""

    def add(self, now: Self) -> None:
        """Count the values of one moment."""
        if not self.is_metered:
            if now.power_w is not None:
                self.samples += 1
                before_w = self.power_w or 0.0
                self.power_w = round(before_w + (now.power_w - before_w) / self.samples, 1)
            if now.limit_w is not None:
                self.limit_w = max(self.limit_w or 0, now.limit_w)
            self.price = now.price
        if now.taken is not None:
            self.taken = max(self.taken or 0, now.taken)
        if now.queue is not None:
            self.queue = max(self.queue or 0, now.queue)
        self.revenue = now.revenue


class TownFigures(msgspec.Struct, kw_only=True):
    """The figures of all sellers."""

    sellers: dict[str, dict[int, QuarterFigures]] = {}
    """By name, and by the quarter hour's number on the `DayClock`."""
    grid_sites: tuple[str, ...] = ()
    """The charging sites that share a limit."""
    grid_limits_w: tuple[int, ...] = ()
    """That limit in equal parts of a day. [W]"""
    marks: list[TimeMark] = []
    """Changes and faults, oldest first."""

    def quarter_of(self, seller: str, quarter: int) -> QuarterFigures | None:
        """Return a seller's quarter hour, and add it if it is new; None if there is no room."""
        if seller not in self.sellers and len(self.sellers) >= SELLERS_KEPT:
            return None
        quarters = self.sellers.setdefault(seller, {})
        if quarter not in quarters:
            quarters[quarter] = QuarterFigures()
            if len(quarters) > QUARTERS_KEPT:
                del quarters[min(quarters)]
        return quarters.get(quarter)

    def sample(self, agents: Iterable[ShownAgent], run: ShownRun, *, now_us: int) -> None:
        """Count the second that has just ended."""
        if run.ended_us or (run.began_us and not run.has_clock):
            return
        clock = DayClock.of(run, now_us=now_us)
        first = math.floor(clock.time_s(now_us - US_PER_S) / QUARTER_S)
        end = math.ceil(clock.time_s(now_us) / QUARTER_S)
        for agent in agents:
            if "seller" in agent.news and agent.is_present(now_us):
                now = present_figures(agent, run)
                for quarter in range(first, end):
                    if figures := self.quarter_of(agent.name, quarter):
                        figures.add(now)

    def grid_limit_w(self, time_s: float) -> int:
        """Return the shared limit at a time of a scenario. [W]"""
        return self.grid_limits_w[int(time_s % S_PER_DAY * len(self.grid_limits_w) // S_PER_DAY)]

    def add_mark(self, mark: TimeMark) -> None:
        """Remember a change or a fault."""
        for latest in self.marks[-1:]:
            if latest.kind == mark.kind == "fault" and mark.at_us - latest.at_us < SAME_FAULT_US:
                return
        self.marks.append(mark)
        del self.marks[:-MARKS_KEPT]


def present_figures(seller: ShownAgent, run: ShownRun) -> QuarterFigures:
    """Return a seller's values in its latest report."""
    status = seller.news.get("seller", {})
    now = QuarterFigures(price=seller.price, taken=seller.places_taken if seller.places else None)
    if "outlets" in status:
        now.power_w = seller.power_w - sum(seller.fed_w.values())
        now.limit_w = seller.own_limit_w
        if now.limit_w is None and seller.limit_w is not None:
            now.limit_w = max(0.0, seller.limit_w - (seller.building_w or 0))
    elif "limit_w" in status:
        now.power_w = seller.power_w
        now.limit_w = seller.limits.last
    if "queue" in status or "conditions" in status:
        now.queue = seller.queue
    if run.totals is not None:
        now.revenue = seller.earned
    elif seller.sold is not None:
        now.revenue = seller.sold_today - seller.refunded_today
    return now
