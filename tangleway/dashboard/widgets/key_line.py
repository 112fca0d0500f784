"""The last line of the screen, which lists the keys that work now.

Clicking a key has the same effect as pressing it.

Textual's own `Footer` creates a widget for each key whenever the focus changes, which took two
thirds of the time to switch screens.
"""

from collections.abc import Callable
from itertools import accumulate

from textual import events
from textual.binding import Binding

from tangleway.dashboard.drawing.spans import Line, Span, Tone, width
from tangleway.dashboard.widgets.painted import Painted


class KeyLine(Painted):
    """Shows the keys.

    Args:
        listed: Returns the visible screen's own choice of keys, if it has one.
        spare: Returns further keys by importance, which are shown if there is room.
        renamed: Returns the names of the keys whose effect is not the usual one now.
    """

    def __init__(
        self,
        listed: Callable[[], dict[str, str]],
        spare: Callable[[], dict[str, str]],
        renamed: Callable[[], dict[str, str]],
    ) -> None:
        super().__init__(id="keys")
        self._listed = listed
        self._spare = spare
        self._renamed = renamed
        self._keys: list[tuple[int, str]] = []
        """The shown keys, each with the column after its text."""

    def on_mount(self) -> None:
        """Subscribe to changes of the active keys."""
        self.screen.bindings_updated_signal.subscribe(self, lambda _: self.update_content())

    def update_content(self) -> None:
        """Update the line.

        If it is too long, keys are left out, but not the last two: they lead to help and the exit.
        """
        shown = [each.binding for each in self.screen.active_bindings.values() if each.binding.show]
        if listed := self._listed():
            names = listed | {"question_mark": "Help", "q": "Quit"}
            shown = [Binding(key, "", name) for key, name in names.items()]
        labels = [(binding.key, self._label(binding)) for binding in shown]
        room = self.app.size.width + 1  # The last label ends with a space.
        while sum(width(label) for _, label in labels) > room:
            del labels[max(0, len(labels) - 3) if listed else 0]
        for key, name in self._spare().items():
            label = self._label(Binding(key, "", name))
            has_room = width(label) + sum(width(each) for _, each in labels) <= room
            if has_room and key not in dict(labels):
                labels.insert(len(labels) - 2, (key, label))

        ends = accumulate(width(label) for _, label in labels)
        self._keys = [(end, key) for end, (key, _) in zip(ends, labels, strict=True)]
        self.show([tuple(span for _, label in labels for span in label)])

    def on_resize(self) -> None:
        """Fit the line to the terminal's new width."""
        self.update_content()

    def _label(self, binding: Binding) -> Line:
        key = "Enter" if binding.key == "enter" else self.app.get_key_display(binding)
        name = self._renamed().get(binding.key, binding.description)
        return Span(f" {key}", Tone.MARK), Span(f" {name} ")

    def on_click(self, event: events.Click) -> None:
        """Press the key that was clicked."""
        key = next((name for end, name in self._keys if event.x < end), None)
        if key is not None:
            self.app.simulate_key(key)
