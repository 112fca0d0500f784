"""The question before a command to a site, which also asks for its reason."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from tangleway.basics.visible_text import visible

TEXT_LENGTH_MAX = 200
"""Maximum length of a reason or an amount. [characters]"""

OUTCOME_SHOWN_S = 12.0
"""How long a command's outcome stays on the screen; the seller's journal keeps it. [s]"""


class ConfirmScreen(ModalScreen[dict[str, str] | None]):
    """A question whose result is the typed fields of the command; None if it is cancelled.

    Args:
        details: What the command will affect.
        asks_amount: Whether a sum of money can be typed.
        asks_reason: Whether a reason must be typed.
    """

    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss(None)", "Cancel"),
        Binding("enter", "confirm", "Confirm", show=False),
    ]

    def __init__(
        self, question: str, details: str, *, asks_amount: bool = False, asks_reason: bool = True
    ) -> None:
        super().__init__()
        self._question, self._details = visible(question), visible(details)
        self._fields = {"amount": "Amount; leave it empty for all"} if asks_amount else {}
        if asks_reason:
            self._fields["reason"] = "Reason, for the record"

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        with Vertical(id="confirm"):
            yield Static(self._question, id="question", markup=False)
            yield Static(self._details, id="details", markup=False)
            for name, hint in self._fields.items():
                yield Input(placeholder=hint, id=name, max_length=TEXT_LENGTH_MAX, compact=True)
            steps = "goes on to the reason, then " if "amount" in self._fields else ""
            yield Static(f"Enter {steps}confirms, Esc cancels", id="hint")

    def action_confirm(self) -> None:
        """Confirm a question that has no fields."""
        if not self._fields:
            self.dismiss({})

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Confirm the command once it has a reason."""
        event.stop()
        values = {name: self.query_one(f"#{name}", Input).value.strip() for name in self._fields}
        if values["reason"]:
            self.dismiss(values)
            return
        self.query_one("#hint", Static).update("Type a reason first; Esc cancels")
        self.set_focus(self.query_one("#reason"))
