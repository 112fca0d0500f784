"""The question before a command to a seller, which asks for its reason, and shows its error."""

from collections.abc import Awaitable, Callable
from typing import Any, ClassVar, cast

from textual.actions import SkipAction
from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.notifications import SeverityLevel
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from ledger_core import TanglewayError
from tangleway.basics.visible_text import visible
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.screens.pane import Dashboard

TEXT_LENGTH_MAX = 200
"""Maximum length of a reason or an amount. [characters]"""

OUTCOME_SHOWN_S = 12.0
"""How long a command's outcome stays on the screen; the seller's journal keeps it. [s]"""

ONLY_ONCE = "Only one refund is possible, except to a bank card: there, name the total."


class ConfirmScreen(ModalScreen[bool]):
    """A question whose result is whether it was confirmed.

    Args:
        details: What the command will affect.
        asks_amount: Whether it is about a refund, whose amount can be typed.
        send: Carries out the command with its typed fields, and returns the outcome. After a
            `TanglewayError`, the question stays open. Without it, no reason is asked for.
    """

    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss(False)", "Cancel"),
        # With priority, so that quickly typed keys reach the field that follows Enter.
        Binding("enter", "confirm", "Confirm", show=False, priority=True),
    ]

    def __init__(
        self,
        question: str,
        details: str,
        *,
        asks_amount: bool = False,
        send: Callable[[dict[str, str]], Awaitable[str]] | None = None,
    ) -> None:
        super().__init__()
        self._question = visible(question)
        self._details = visible(details)
        self._send = send
        self._is_sending = False
        self._fields = {"amount": "Amount; leave it empty for all"} if asks_amount else {}
        if send is not None:
            self._fields["reason"] = "Reason (required)"

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        with Vertical(id="confirm"):
            yield Static(self._plain(self._question), id="question", markup=False)
            yield Static(self._plain(self._details), id="details", markup=False)
            if "amount" in self._fields:
                yield Static(ONLY_ONCE, id="notice")
            for name, hint in self._fields.items():
                yield Input(placeholder=hint, id=name, max_length=TEXT_LENGTH_MAX, compact=True)
            yield Static(id="error", markup=False)
            steps = "goes on to the reason, then " if "amount" in self._fields else ""
            yield Static(f"Enter {steps}confirms, Esc cancels", id="hint")

    def action_confirm(self) -> None:
        """Confirm a question that has no fields, or go on from the amount to the missing reason.

        Raises:
            SkipAction: The field gets the key, after the characters that it has yet to read.
        """
        if not self._fields:
            self.dismiss(True)
            return
        is_in_amount = self.focused is not None and self.focused.id == "amount"
        if not is_in_amount or self.query_one("#reason", Input).value.strip():
            raise SkipAction
        self.set_focus(self.query_one("#reason"))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Send the command once it has a reason."""
        event.stop()
        values = {name: self.query_one(f"#{name}", Input).value.strip() for name in self._fields}
        if not values["reason"]:
            self.query_one("#hint", Static).update("Type a reason first; Esc cancels")
            self.set_focus(self.query_one("#reason"))
        elif not self._is_sending:
            self._is_sending = True
            self.query_one("#error").display = False
            self.query_one("#hint", Static).update("Sent; waiting for the answer. Esc hides this")
            self.app.run_worker(self._send_and_report(self.app, values))

    async def _send_and_report(self, app: App[Any], values: dict[str, str]) -> None:
        """Close after a success, and stay after an error. The user may have closed it meanwhile."""
        assert self._send is not None, "it asks for a reason"
        try:
            text = await self._send(values)
            has_failed = False
        except TanglewayError as error:
            text = str(error)
            has_failed = True
        text = _signs_of(app).plain(visible(text))
        self._is_sending = False

        if has_failed and self in app.screen_stack:
            self.query_one("#error", Static).update(text)
            self.query_one("#error").display = True
            self.query_one("#hint", Static).update("Enter sends it again, Esc closes")
            self.set_focus(self.query(Input).first())
            return
        if app.screen is self:
            self.dismiss(True)
        severity: SeverityLevel = "error" if has_failed else "information"
        app.notify(text, severity=severity, timeout=OUTCOME_SHOWN_S, markup=False)

    def _plain(self, text: str) -> str:
        return _signs_of(self.app).plain(text)


def refuse_second_refund(app: App[Any], name: str, refunded: str) -> None:
    """Say that a sale has a refund already, instead of asking for another one."""
    text = f"{name} already has a refund of {refunded}, and cannot be refunded again"
    app.notify(
        _signs_of(app).plain(text), severity="warning", timeout=OUTCOME_SHOWN_S, markup=False
    )


def _signs_of(app: App[Any]) -> Signs:
    return cast("Dashboard", app).signs
