"""The question before a command to a seller, which asks for its reason, and shows its error."""

import math
from collections.abc import Awaitable, Callable
from typing import Any, ClassVar, cast

from textual import events
from textual.actions import SkipAction
from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.message import Message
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

READING_S = 0.5
"""How long a far-reaching question must be visible before Enter confirms it. A scanner or a slow
console needs less for a plate. [s]"""

PASTE_GAP_S = 0.05
"""An Enter that follows a character sooner belongs to a pasted or scanned text. [s]"""

TOO_EARLY = "Nothing was sent: read the question, then press Enter again, or Esc"

ONLY_ONCE = "Only one refund is possible, except to a bank card: there, name the total."


class _Field(Input):
    """A field that shows each typed character's event to its question."""

    def on_key(self, event: events.Key) -> None:
        if event.is_printable:
            cast("ConfirmScreen", self.screen).notice_typing(event)


class ConfirmScreen(ModalScreen[bool]):
    """A question whose result is whether it was confirmed.

    Args:
        details: What the command will affect.
        asks_amount: Whether it is about a refund, whose amount can be typed.
        send: Carries out the command with its typed fields, and returns the outcome. After a
            `TanglewayError`, the question stays open. Without it, no reason is asked for.
        is_far_reaching: Whether it affects all cars, all barriers or a whole station. Text that
            was typed or pasted ahead then cannot confirm it.
    """

    class Drawn(Message):
        """The question is on the terminal. Its time is comparable with that of keys."""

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
        is_far_reaching: bool = False,
    ) -> None:
        super().__init__()
        self._question = visible(question)
        self._details = visible(details)
        self._send = send
        self._is_sending = False
        self._is_far_reaching = is_far_reaching
        self._readable_s = math.inf
        self._has_stray_text = False
        self._typed_s = -math.inf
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
                yield _Field(placeholder=hint, id=name, max_length=TEXT_LENGTH_MAX, compact=True)
            yield Static(id="error", markup=False)
            steps = "goes on to the reason, then " if "amount" in self._fields else ""
            yield Static(f"Enter {steps}confirms, Esc cancels", id="hint")

    def on_mount(self) -> None:
        """Notice when the question has been drawn."""
        self.call_after_refresh(lambda: self.post_message(self.Drawn()))

    def on_confirm_screen_drawn(self, drawn: Drawn) -> None:
        """Start the time for reading."""
        self._readable_s = drawn.time + READING_S

    def notice_typing(self, key: events.Key) -> None:
        """Note when a field has got a character, and whether the question was readable by then."""
        self._typed_s = key.time
        self._has_stray_text |= key.time < self._readable_s

    @property
    def accepts_enter_from_s(self) -> float:
        """The time of a key from which on Enter counts in a far-reaching question. [s]"""
        return max(self._readable_s, self._typed_s + PASTE_GAP_S)

    def on_key(self, event: events.Key) -> None:
        """Decide on Enter in a far-reaching question, by the time at which it was pressed."""
        if not self._is_far_reaching or not (event.is_printable or event.key == "enter"):
            return
        event.stop()
        if event.is_printable:  # No field has taken it, so it was meant for something else.
            self._has_stray_text = True
        elif self._has_stray_text or event.time < self.accepts_enter_from_s:
            self._has_stray_text = False
            self.query_one("#hint", Static).update(TOO_EARLY)
        elif self._fields:
            self._submit()
        elif self.is_current:
            self.dismiss(True)

    def action_confirm(self) -> None:
        """Confirm a question that has no fields, or go on from the amount to the missing reason.

        Raises:
            SkipAction: The field gets the key, after the characters that it has yet to read.
        """
        if self._is_far_reaching:
            raise SkipAction
        if not self._fields:
            self.dismiss(True)
            return
        is_in_amount = self.focused is not None and self.focused.id == "amount"
        if not is_in_amount or self.query_one("#reason", Input).value.strip():
            raise SkipAction
        self.set_focus(self.query_one("#reason"))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Send the command, unless `on_key` decides."""
        event.stop()
        if not self._is_far_reaching:
            self._submit()

    def _submit(self) -> None:
        """Send the command once it has a reason."""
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
