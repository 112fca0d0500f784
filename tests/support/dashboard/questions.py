"""Waits as a person does who reads a question of the dashboard before answering it."""

from textual.message import Message

from tangleway.dashboard.screens.confirm import ConfirmScreen
from tests.support.patience import until


async def read_question(app):
    """Return when an Enter counts; at once for a question that may be answered ahead."""
    await until(lambda: isinstance(app.screen, ConfirmScreen), "the question")
    if (question := app.screen)._is_far_reaching:
        await until(lambda: Message().time > question.accepts_enter_from_s, "the time to read it")


async def answer(pilot, reason=""):
    """Read the question, type a reason, and press Enter."""
    for keys in (reason, ["enter"]):
        await read_question(pilot.app)
        await pilot.press(*keys)
