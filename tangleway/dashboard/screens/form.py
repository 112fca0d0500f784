"""A small form: a list to pick from, a few fields, and the error of what it sends."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, ClassVar, NamedTuple

from textual import events
from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from ledger_core import TanglewayError
from tangleway.basics.visible_text import visible
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone, fit
from tangleway.dashboard.widgets.painted import Painted

CHOICES_SHOWN = 8
"""The length of the list; with more choices, it scrolls. [lines]"""

LABEL_COLUMNS = 26
NOTE_COLUMNS = 36

TEXT_LENGTH_MAX = 400
"""Maximum length of a field, which may be a path. [characters]"""


class FormChoice(NamedTuple):
    """An entry of a form's list."""

    name: str
    note: str = ""
    """Its present state."""
    values: Mapping[str, str] = {}
    """What it puts into the fields, by their names."""


class FormField(NamedTuple):
    """A line of text that the user can change."""

    name: str
    label: str
    value: str = ""


class Form(NamedTuple):
    """The content of a form."""

    title: str
    send: Callable[[str, Mapping[str, str]], Awaitable[str]]
    """Gets the choice's name and the fields, and returns what to tell the user. After a
    `TanglewayError`, the form stays open."""
    fields: Sequence[FormField] = ()
    choices: Sequence[FormChoice] = ()
    note: str = ""


class FormScreen(ModalScreen[None]):
    """Shows a form.

    Args:
        chosen: The name of the choice to begin with.
        warning: A consequence that the user may not expect.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss", "Cancel"),
        Binding("enter", "send", "Send"),
        # With priority, so that quickly typed text reaches the field after the choice's values.
        Binding("up", "pick(-1)", "Up", priority=True),
        Binding("down", "pick(1)", "Down", priority=True),
        Binding("tab", "next_field", "Next field", priority=True),
    ]

    def __init__(self, form: Form, signs: Signs, *, chosen: str = "", warning: str = "") -> None:
        super().__init__()
        self._form = form
        self._signs = signs
        self._warning = warning
        names = [each.name for each in form.choices]
        self._index = names.index(chosen) if chosen in names else 0
        self._first = 0
        self._is_sending = False

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        form = self._form
        with Vertical(id="form", classes="ascii" if self._signs.is_ascii else "") as box:
            box.border_title = self._signs.plain(form.title)
            yield Painted(id="choices")
            for field in form.fields:
                with Horizontal(classes="field"):
                    yield Static(self._signs.plain(field.label), markup=False)
                    yield Input(
                        field.value, id=field.name, max_length=TEXT_LENGTH_MAX, compact=True
                    )
            for name, text in (("note", form.note), ("notice", self._warning)):
                if text:
                    yield Static(self._signs.plain(text), id=name, markup=False)
            yield Static(id="error", markup=False)

    def on_mount(self) -> None:
        """Show the first choice, and take the keys."""
        form = self._form
        keys = ["Enter confirms", "Esc cancels"]
        keys[:0] = ["Tab next field"] if len(form.fields) > 1 else []
        keys[:0] = ["Up, Down choose"] if len(form.choices) > 1 else []
        self.query_one("#form").border_subtitle = "   ".join(keys)
        choices = self.query_one(Painted)
        choices.display = bool(form.choices)
        choices.styles.height = min(CHOICES_SHOWN, len(form.choices))
        self.action_pick(0)
        if form.fields:
            self._focus(self.query(Input).first())

    def action_pick(self, steps: int) -> None:
        """Move to another choice, and show its values."""
        choices = self._form.choices
        if not choices:
            return
        self._index = (self._index + steps) % len(choices)
        self._first = max(min(self._first, self._index), self._index - CHOICES_SHOWN + 1)
        shown = range(self._first, min(len(choices), self._first + CHOICES_SHOWN))
        self.query_one(Painted).show(self._signs.show(map(self._choice_line, shown)))
        for name, value in choices[self._index].values.items():
            field = self.query_one(f"#{name}", Input)
            field.value = value
            field.select_all()

    def action_next_field(self) -> None:
        """Move to the next field."""
        if fields := list(self.query(Input)):
            index = fields.index(self.focused) if isinstance(self.focused, Input) else -1
            self._focus(fields[(index + 1) % len(fields)])

    def on_click(self, event: events.Click) -> None:
        """Pick the choice that was clicked."""
        choices = self.query_one(Painted)
        if event.widget is choices:
            self.action_pick(self._first + event.screen_y - choices.region.y - self._index)

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Send the form."""
        event.stop()
        self.action_send()

    def action_send(self) -> None:
        """Send the form, once the screen says so: a town may take seconds to start again."""
        if not self._is_sending:
            self._is_sending = True
            self._show_status("one moment", is_error=False)
            app = self.app
            values = {each.id or "": each.value.strip() for each in self.query(Input)}
            self.call_after_refresh(lambda: app.run_worker(self._send_and_report(app, values)))

    async def _send_and_report(self, app: App[Any], values: Mapping[str, str]) -> None:
        """Close after a success, and stay after an error. The user may have closed it meanwhile."""
        choices = self._form.choices
        try:
            text = await self._form.send(choices[self._index].name if choices else "", values)
        except TanglewayError as error:
            if self in app.screen_stack:
                self._show_status(str(error), is_error=True)
                self._is_sending = False
                return
            text = str(error)
        if app.screen is self:
            self.dismiss()
        if text:
            app.notify(self._signs.plain(visible(text)), markup=False)

    def _show_status(self, text: str, *, is_error: bool) -> None:
        status = self.query_one("#error", Static)
        status.update(self._signs.plain(visible(text)))
        status.set_class(not is_error, "waiting")
        status.display = True

    def _focus(self, field: Input) -> None:
        self.set_focus(field)
        field.select_all()

    def _choice_line(self, index: int) -> Line:
        choices = self._form.choices
        is_last_shown = index == self._first + CHOICES_SHOWN - 1
        more = len(choices) - index - 1 if is_last_shown else 0
        name = f" {fit(choices[index].name, LABEL_COLUMNS)} "
        note = fit(choices[index].note, NOTE_COLUMNS)
        rest = Span(f" +{more}" if more else "", Tone.DIM)
        if index == self._index:
            return Span(name + note, Tone.CHOSEN), rest
        return Span(name), Span(note, Tone.DIM), rest
