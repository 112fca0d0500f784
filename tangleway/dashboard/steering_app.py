"""The keys that move through a town's day, and those that change the town."""

import math
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from textual.binding import Binding, BindingType

from tangleway.basics.quantity_text import rough_duration
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.playback import Playback
from tangleway.dashboard.steering import Ability
from tangleway.dashboard.view_app import ViewApp

if TYPE_CHECKING:
    from tangleway.dashboard.screens.form import Form

STEP_S = 60
"""The length of a step, on the town's clocks. [s]"""

CHANGE_KEYS = {
    "p": ("price", "Price"),
    "plus": ("cars", "Cars"),
    "X": ("failure", "Fail"),
    "w": ("limit", "Limit"),
    "c": ("closure", "Close"),
}
"""The method of `ChangeForms` and the name of each key, by importance."""

TIME_ACTIONS = frozenset({"step", "ask_time", "next_sale", "next_mark"})

PLAYS_AGAIN = "This changes the past, so the day is played again up to {time}. Later changes stay."

APPLIES_LATER = "The town is still on its way to {time}. The change applies at that time."


class SteeringApp(ViewApp):
    """The part of the app for presenting a town."""

    # Keys that open a form have priority, so that text typed right after them reaches the form.
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("full_stop", "step(1)", show=False),
        Binding("comma", "step(-1)", show=False),
        Binding("N", "next_sale", show=False),
        Binding("F", "next_mark", show=False),
        Binding("g", "ask_time", show=False, priority=True),
        *(
            Binding(key, f"change({form!r})", show=False, priority=True)
            for key, (form, _) in CHANGE_KEYS.items()
        ),
        Binding("s", "save", show=False, priority=True),
    ]

    signs: Signs
    """The characters that this terminal can show."""
    has_staff_keys = False
    """Whether the letters command a site's outlets or barriers instead."""

    _saved: set[Path] | None = None

    @property
    def playback(self) -> Playback | None:
        """The viewer, if its time can be controlled."""
        return self.viewer if isinstance(self.viewer, Playback) else None

    @property
    def can_change(self) -> bool:
        """Whether keys can change the town now."""
        return not (self.has_staff_keys or self.viewer.steering.refusal(Ability.CHANGE))

    @property
    def spare_keys(self) -> dict[str, str]:
        """The keys that work now with their names, by importance, for room in the last line."""
        has_time = self.playback is not None
        keys = {"g": "Go to", "full_stop": "Step"} if has_time else {}
        if self.can_change:
            keys |= {key: name for key, (_, name) in CHANGE_KEYS.items()}
        if has_time:
            keys |= {"right_parenthesis": "Faster", "N": "Next sale", "F": "Next event"}
        if self.can_change:
            keys["s"] = "Save"
        return keys

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Return whether a key exists now. Those for changes only exist in scenarios."""
        if action not in {"change", "save", *TIME_ACTIONS}:
            return super().check_action(action, parameters)
        if self.has_staff_keys or len(self.screen_stack) > 1:
            return False
        return action in TIME_ACTIONS or bool(self.viewer.shown.run.began_us)

    def action_hurry(self, steps: int) -> None:
        """Play faster or slower, and say what the new speed means."""
        super().action_hurry(steps)
        if (playback := self.playback) is not None:
            hour = f"an hour takes {rough_duration(3_600 / playback.speed)}"
            self.clear_notifications()
            self.notify("full speed" if math.isinf(playback.speed) else hour, timeout=2)

    def action_step(self, steps: int) -> None:
        """Pause a minute later or earlier."""
        if playback := self._playback_or_refusal():
            self.action_go_to_time(round(playback.timeline.goal_s) + steps * STEP_S)

    def action_go_to_time(self, time_s: float) -> None:
        """Pause at a time on the town's clocks."""
        if playback := self._playback_or_refusal():
            playback.go_to(time_s)
            self.update_view()

    def action_next_sale(self) -> None:
        """Pause when the next sale has been agreed."""
        if playback := self._playback_or_refusal():
            playback.go_to_sale()
            self.update_view()

    def action_next_mark(self) -> None:
        """Pause at the next fault or change."""
        if playback := self._playback_or_refusal():
            playback.go_to_mark()
            self.update_view()

    async def action_ask_time(self) -> None:
        """Ask for a time of day, and go there."""
        from ledger_core import InputError
        from tangleway.dashboard.screens.form import Form, FormField

        if (playback := self._playback_or_refusal()) is None:
            return

        async def send(_: str, values: Mapping[str, str]) -> str:
            if (time_s := playback.timeline.time_in(values["time"])) is None:
                raise InputError("this is no time: write one such as 18:00, or 6:30 day 2")
            self.action_go_to_time(time_s)
            return ""

        timeline = playback.timeline
        field = FormField("time", "Time of day", timeline.clock.text(timeline.now_s))
        note = "Type a time such as 18:00. For another day, add its number: 6:30 day 2."
        await self._open(Form("Go to", send, [field], note=note))

    async def action_change(self, name: str) -> None:
        """Open one of the forms that change the town."""
        from ledger_core import InputError
        from tangleway.dashboard.change_forms import ChangeForms

        if self.is_refused(Ability.CHANGE):
            return
        self.viewer.tick()
        try:
            form = getattr(ChangeForms(self.viewer.shown, self.viewer.steering), name)()
        except InputError as error:
            self.notify(str(error), markup=False)
            return
        warning = ""
        if self.playback is not None:
            timeline = self.playback.timeline
            if timeline.goal_s != timeline.known_s:
                text = PLAYS_AGAIN if timeline.goal_s < timeline.known_s else APPLIES_LATER
                warning = text.format(time=timeline.clock.text(timeline.goal_s))
        await self._open(form, warning=warning)

    async def action_save(self) -> None:
        """Ask for a file, and save the scenario with its changes."""
        from tangleway.dashboard.change_forms import ChangeForms

        if not self.is_refused(Ability.SAVE):
            self._saved = self._saved or set()
            forms = ChangeForms(self.viewer.shown, self.viewer.steering)
            await self._open(forms.saving(saved=self._saved))

    def _playback_or_refusal(self) -> Playback | None:
        return None if self.is_refused(Ability.SEEK) else self.playback

    async def _open(self, form: "Form", *, warning: str = "") -> None:
        """Show a form. Time stands still meanwhile, if it can."""
        from tangleway.dashboard.screens.form import FormScreen

        playback = self.playback

        def hold(*, is_held: bool) -> None:
            if playback is not None:
                self.viewer.tick()
                playback.is_held = is_held
            self.update_view()

        hold(is_held=True)
        screen = FormScreen(form, self.signs, chosen=self.pane.agent, warning=warning)
        await self.push_screen(screen, lambda _: hold(is_held=False))
