"""A viewer that plays a town in virtual time: it pauses, goes to any time, and changes the town.

The town computes in the dashboard's own thread, in short slices between two pictures. How it is
sliced never changes its result. Its past is shown from its recording; only a change in the past
starts the town again.
"""

import math
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple, Protocol

from ledger_core import InputError
from ledger_core.units import S_PER_HOUR
from tangleway.dashboard.errors import RecordingError
from tangleway.dashboard.model import Model, advance
from tangleway.dashboard.model.figures import DayClock, TimeMark
from tangleway.dashboard.observed import AgentNews
from tangleway.dashboard.playback import Notice, PlaybackPosition, mark_notice, sale_notice
from tangleway.dashboard.recording import Recording
from tangleway.dashboard.recording_cursor import RecordingCursor
from tangleway.dashboard.steering import Ability
from tangleway.runtime import Clock, monotonic_s

SPEEDS = (1.0, 5.0, 15.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1800.0, math.inf)
"""The speeds that keys choose: simulated seconds in a real second."""

USUAL_SPEED = 60.0
"""The speed at the start: an hour takes a minute."""

STEP_S = 60.0
"""How far a town moves for each second that a recording would. [simulated s]"""

IDLE_S = 0.04
"""How long the viewer sleeps if the town has nothing to catch up on. [real s]"""

SLICE_S = 0.012
"""How long the town computes before the screen gets its turn. [real s]"""

TURN_S = 0.001
"""The screen's turn between two slices. If it uses half of that, it gets another. [real s]"""

KEY_S = 0.15
"""The longest that a busy town rests after a key, so that the answer is painted first. [real s]"""

PAST_STRIDE_S = 15.0
"""How far the past is played between two looks at the real clock. [simulated s]"""

SAME_S = 1e-3
"""Times that are closer together are the same. [simulated s]"""


def checked_speed(speed: object, *, name: str) -> float:
    """Return a speed that a user has given as the option or argument `name`.

    Raises:
        InputError: It is no number above 0.
    """
    if not (isinstance(speed, int | float) and speed > 0):
        raise InputError(
            f"{name} must be a number above 0: 60 shows an hour in a minute, and inf is full speed"
        )
    return float(speed)


class TownPlan(NamedTuple):
    """What a scenario says about its day in advance."""

    begins_s: float
    """Its beginning, from the first midnight. [simulated s]"""
    lasts_s: float
    """How long it lasts at least; 0 if that is unknown. [simulated s]"""
    changes: Sequence[tuple[float, str, str]]
    """Each change's time since the beginning [simulated s], its subject, and its sentence."""


class TownRecord(Protocol):
    """What has been seen of a town so far."""

    latest_sale: AgentNews | None
    """The report of the sale that was agreed last."""

    def recording(self) -> Recording:
        """Return the recording up to now.

        Raises:
            RecordingError: It cannot be written or read.
        """


class SteppedTown(Protocol):
    """A simulation that stands still between calls. Times count from its beginning."""

    @property
    def time_s(self) -> float:
        """The present. [simulated s]"""

    @property
    def has_ended(self) -> bool:
        """Whether nothing more can happen in it."""

    @property
    def warnings(self) -> Sequence[str]:
        """All warnings so far."""

    def plan(self) -> TownPlan:
        """Return its times and changes."""

    def watch(self) -> TownRecord:
        """Record the town. To record its past, it may go back to its beginning."""

    def run_slice(self, goal_s: float, *, is_enough: Callable[[], bool]) -> None:
        """Run up to a time, or to the end; but stop soon after `is_enough` has returned True."""

    def change_at(self, at_s: float, keys: Mapping[str, object]) -> None:
        """Make a change; for one in the past, the town goes back to its beginning."""

    def save(self, path: Path, /) -> None:
        """Write the scenario with its changes."""

    def dashboard_model(self) -> Model:
        """Return the dashboard's model of the present moment."""


class TownViewer:
    """Plays a town. It is a `Viewer`, a `Playback` and its own `Steering`.

    Args:
        finish: Checks the town once it has ended, which adds the result to its model.
        speed: Simulated seconds in a real second; infinite for as fast as possible.
    """

    is_paused = False
    """The display is never frozen: a pause stops the town itself."""

    def __init__(
        self,
        town: SteppedTown,
        *,
        clock: Clock,
        finish: Callable[[], object],
        speed: float = USUAL_SPEED,
        is_playing: bool = False,
    ) -> None:
        self._town = town
        self._clock = clock
        self._finish = finish
        self._speeds = sorted({*SPEEDS, speed})
        self.speed = speed
        self._is_playing = is_playing
        self.is_held = False
        self.notices: list[Notice] = []
        self.on_arrival: Callable[[], None] = lambda: None
        """Called when a step is complete, and at the town's end."""
        self.unsaved_changes = 0
        """The number of changes since the scenario was last saved."""
        self.saved_as: Path | None = None
        self.least_s = town.time_s
        """The time that the town must reach again, if the user leaves while it is played again."""

        self._goal_s = town.time_s
        self._from_s = 0.0  # Where the way to the goal has begun.
        self._awaited: Literal["sale", "mark"] | None = None
        self._rests_until_s = 0.0
        self.is_behind = False
        """Whether the town computes all the time."""
        self._warnings_told = len(town.warnings)
        self._past: RecordingCursor | None = None
        self._past_s = 0.0
        self._follow_town()

    @property
    def shown(self) -> Model:
        """The model to show."""
        return self._present if self._past is None else self._past.model

    @property
    def steering(self) -> "TownViewer":
        """The viewer itself."""
        return self

    @property
    def playback_state(self) -> str:
        """What the town does, for the status bar."""
        if self._past is None and self._town.has_ended:
            return "END"
        if not self._is_playing:
            pace = "COMPUTING" if self._has_work else "PAUSED"
        elif math.isinf(self.speed):
            pace = "FULL SPEED"
        else:
            pace = f"x{self.speed:g}{' BEHIND' if self.is_behind else ''}"
        return pace if self._past is None else f"PAST {pace}"

    @property
    def timeline(self) -> PlaybackPosition:
        """See `Playback`."""
        town = self._town
        begins_s = self._plan.begins_s
        is_travelling = self._has_work and not self._is_playing
        end_s = town.time_s
        if not town.has_ended:
            goal_s = self._goal_s if self._has_destination else 0
            hours = (begins_s + max(town.time_s, goal_s)) // S_PER_HOUR + 1
            is_in_plan = max(town.time_s, goal_s) < self._plan.lasts_s
            end_s = self._plan.lasts_s if is_in_plan else hours * S_PER_HOUR - begins_s
        planned = [
            TimeMark(self._at_us(at_s), "change", name, text)
            for at_s, name, text in self._plan.changes
            if at_s > town.time_s
        ]
        return PlaybackPosition(
            clock=self._day_clock,
            begin_s=begins_s,
            end_s=begins_s + end_s,
            known_s=begins_s + town.time_s,
            now_s=begins_s + self._now_s,
            marks=[*self._present.figures.marks, *planned],
            trip=(begins_s + self._from_s, begins_s + self._goal_s) if is_travelling else None,
        )

    def tick(self) -> None:
        """Show the town's present moment, unless its past is shown."""
        if self._past is None and self._read_s != self._town.time_s:
            self._read_present()
        advance(self.shown, self.shown.now_us)
        new_warnings = self._town.warnings[self._warnings_told :]
        self._warnings_told += len(new_warnings)
        self.notices += map(Notice, new_warnings)

    def toggle_pause(self) -> None:
        """Stop the town, also on its way to a later time; or let it run."""
        if self._past is None and self._town.has_ended:
            self._tell_end()
            return
        self._is_playing = not (self._is_playing or self._has_work)
        self._goal_s = self._now_s
        self._awaited = None
        self.tick()

    def give_way(self) -> None:
        """Let a town that computes all the time rest for a moment, because a key was pressed."""
        if self.is_behind:
            self._rests_until_s = monotonic_s(self._clock) + KEY_S

    def go_on(self) -> None:
        """End that rest, because a picture has been painted."""
        self._rests_until_s = 0.0

    def acknowledge(self, name: str | None) -> int:
        """Clear evidence of a wrong ledger; return how many alerts that has ended."""
        return (self._past or self._present.alerts).acknowledge(name)

    def seek(self, seconds: float) -> bool:
        """Move by a step for each of a recording's seconds."""
        self.go_to(self.timeline.goal_s + seconds * STEP_S)
        return True

    def go_to(self, time_s: float) -> None:
        """See `Playback`. The past is shown at once, and `run` computes a later time."""
        goal_s = time_s - self._plan.begins_s
        self._is_playing = False
        self._awaited = None
        if goal_s <= -1:
            self._tell(f"the town begins at {self._text(0)}")
        elif goal_s >= self._town.time_s + 1 and self._town.has_ended:
            self._tell_end()
        self._show(max(0, min(goal_s, self._town.time_s)))
        self._from_s = self._now_s
        self._goal_s = self._now_s if goal_s < self._town.time_s else goal_s

    def go_to_sale(self) -> None:
        """See `Playback`."""
        if self._past is not None and (sale := self._past.next_sale()) is not None:
            self._go_to_event(sale.at_us)
            self.notices.append(sale_notice(sale, self.shown, self._day_clock))
        else:
            self._run_to("sale")

    def go_to_mark(self) -> None:
        """See `Playback`."""
        now_us = self._at_us(self._now_s)
        mark = next((each for each in self._present.figures.marks if each.at_us > now_us), None)
        if self._past is not None and mark is not None:
            self._go_to_event(mark.at_us)
            self.notices.append(mark_notice(mark, self._day_clock))
        else:
            self._run_to("mark")

    def hurry(self, steps: int) -> bool:
        """Choose another of the speeds; a negative number makes the town slower."""
        index = self._speeds.index(self.speed) + steps
        self.speed = self._speeds[max(0, min(len(self._speeds) - 1, index))]
        return True

    def refusal(self, ability: Ability) -> str:
        """See `Steering`."""
        if ability is Ability.CHANGE and self._past is None and self._town.has_ended:
            return "the town has ended: to change it, go back with g"
        return ""

    async def change(self, row: Mapping[str, object]) -> None:
        """Make a change at the time that is shown, or is being computed; see `Steering`."""
        goal_s = self._goal_s if self._has_destination else self._now_s
        while self._has_destination and self._goal_s == goal_s:
            self._play_slice(until_s=monotonic_s(self._clock) + SLICE_S)
            await self._until_screen_is_idle()

        at_s = math.ceil(goal_s)
        was_past = self._past is not None or at_s < self._town.time_s
        self._leave_past()  # A new start replaces the recording's file.
        try:
            self._town.change_at(at_s, row)
        except InputError:
            self._show(at_s if was_past else self._town.time_s)
            raise
        self.unsaved_changes += 1
        self._follow_town()
        if was_past:
            self.least_s = at_s
            self.go_to(self._plan.begins_s + at_s)

    async def save(self, path: Path) -> None:
        """See `Steering`."""
        self._town.save(path)
        self.unsaved_changes = 0
        self.saved_as = path

    async def ask_account(self, key: str) -> None:
        """Do nothing, because the model has all balances."""

    async def run(self) -> None:
        """Play the town until cancelled."""
        before_s = monotonic_s(self._clock)
        try:
            while True:
                now_s = monotonic_s(self._clock)
                if self._is_playing and now_s > before_s:  # Lost time is not made up for later.
                    self._goal_s = self._now_s + (now_s - before_s) * self.speed
                before_s = now_s
                if not self.is_held and now_s >= self._rests_until_s:
                    self._play_slice(until_s=now_s + SLICE_S)
                if self.is_behind and not self.is_held:
                    await self._until_screen_is_idle()
                else:
                    await self._clock.sleep(IDLE_S)
        finally:
            self._leave_past()

    async def _until_screen_is_idle(self) -> None:
        """Let the screen finish its work. A key passes many tasks, and must not wait at each."""
        until_s = time.thread_time() + KEY_S
        while (before_s := time.thread_time()) < until_s:
            await self._clock.sleep(TURN_S)
            if time.thread_time() - before_s < TURN_S / 2:
                return

    @property
    def _now_s(self) -> float:
        """The time that is shown, since the beginning. [simulated s]"""
        return self._town.time_s if self._past is None else self._past_s

    @property
    def _has_work(self) -> bool:
        can_go_on = self._past is not None or not self._town.has_ended
        return can_go_on and self._now_s < self._goal_s - SAME_S

    @property
    def _has_destination(self) -> bool:
        """Whether the town is on its way to a certain time, at which it will pause."""
        return self._has_work and not self._is_playing and self._goal_s < math.inf

    def _follow_town(self) -> None:
        """Read a town that has been changed, or has started again."""
        self._record = self._town.watch()
        self._plan = self._town.plan()
        self._is_finished = False
        self._read_present()
        self._day_clock = DayClock.of(self._present.run, now_us=self._present.now_us)

    def _play_slice(self, *, until_s: float) -> None:
        """Move towards the goal until a real time. [s]"""
        had_work = self._has_work
        while self._has_work and monotonic_s(self._clock) < until_s:
            if self._past is None:
                self._compute(until_s=until_s)
            else:
                self._show(min(self._goal_s, self._past_s + PAST_STRIDE_S, self._town.time_s))
        self.is_behind = self._has_work

        has_arrived = had_work and not (self._is_playing or self._has_work)
        if self._town.has_ended and not self._is_finished:
            self._is_finished = True
            self._finish()
            self._read_present()
            has_arrived = True
            if self._awaited is not None:
                self._tell_end()
        if has_arrived:
            self.tick()
            self.on_arrival()

    def _compute(self, *, until_s: float) -> None:
        """Run the town until a real time, its goal, its next change, or the awaited event. [s]"""
        sale = self._record.latest_sale
        marks = self._present.figures.marks[-1:]

        def awaited_notice() -> Notice | None:
            latest = self._record.latest_sale
            if self._awaited == "sale" and latest is not None and latest is not sale:
                return sale_notice(latest, self._present, self._day_clock)
            if self._awaited == "mark" and self._present.figures.marks[-1:] != marks:
                return mark_notice(self._present.figures.marks[-1], self._day_clock)
            return None

        def is_enough() -> bool:
            return monotonic_s(self._clock) >= until_s or awaited_notice() is not None

        changes_s = (at_s for at_s, _, _ in self._plan.changes if at_s > self._town.time_s)
        try:
            self._town.run_slice(min((self._goal_s, *changes_s)), is_enough=is_enough)
        except Exception:  # An error that ends the town is part of its result.
            if not self._town.has_ended:
                raise
        if notice := awaited_notice():
            self._stop_at(notice)

    def _run_to(self, event: Literal["sale", "mark"]) -> None:
        if self._town.has_ended:
            self._tell(f"there is no further {'sale' if event == 'sale' else 'fault or change'}")
        else:
            self.go_to(math.inf)
            self._awaited = event

    def _go_to_event(self, at_us: int) -> None:
        self.go_to(self._day_clock.time_s(at_us) + 0.01)  # The time is rounded.

    def _stop_at(self, notice: Notice) -> None:
        self._awaited = None
        self._goal_s = self._now_s
        self.notices.append(notice)

    def _show(self, time_s: float) -> None:
        """Show a time up to the town's present, or the nearest one that was recorded."""
        if time_s >= self._town.time_s - SAME_S:
            self._leave_past()
            self.tick()
            return
        at_us = self._at_us(time_s)
        if self._past is None:
            self.tick()
            try:
                self._past = RecordingCursor(self._record.recording(), at_us=at_us)
            except RecordingError as error:
                self._tell(str(error))
                return
        self._past.move_to(at_us)

        first_s = self._day_clock.time_s(self._past.recording.began_us) - self._plan.begins_s
        self._past_s = max(time_s, first_s)
        if time_s < first_s - 1:
            self._tell(
                f"the town was not recorded before {self._text(first_s)}: start it with record=FILE"
            )
            self._show(first_s)
            return
        run = self._past.model.run  # Nothing else moves the clock between two readings.
        run.story_s = self._plan.begins_s + time_s
        run.story_at_us = at_us

    def _leave_past(self) -> None:
        if self._past is not None:
            self._past.recording.close()
            self._past = None

    def _read_present(self) -> None:
        self._read_s = self._town.time_s
        self._present = self._town.dashboard_model()

    def _at_us(self, time_s: float) -> int:
        return self._day_clock.at_us(self._plan.begins_s + time_s)

    def _text(self, time_s: float) -> str:
        return self._day_clock.text(self._plan.begins_s + time_s)

    def _tell(self, text: str) -> None:
        self.notices.append(Notice(text))

    def _tell_end(self) -> None:
        self._awaited = None
        self._tell(f"the town has ended at {self._text(self._town.time_s)}: g goes back")
