"""The command palette: all commands by name, and all items by name or start of the id."""

from contextlib import suppress
from functools import partial
from typing import cast

from textual.command import CommandPalette, Hit, Hits, Provider
from textual.content import Content
from textual.css.query import NoMatches

from tangleway.dashboard.drawing.finder import found
from tangleway.dashboard.screens.pane import Dashboard

SCORE = 1.0
"""Score of agents, sessions and transactions that match the typed text. It lists them above all
commands, because a user who types an id is not looking for a command."""


class SteadyPalette(CommandPalette):
    """Textual's palette, without its crashes before the list is ready, and after it is gone."""

    def _action_command_list(self, action: str) -> None:
        with suppress(KeyError):  # Textual 8 raises this for a page key in an empty list
            super()._action_command_list(action)

    async def _watch__show_busy(self) -> None:
        with suppress(NoMatches):  # It runs later, when Escape may have closed the palette.
            await super()._watch__show_busy()

    def _watch__list_visible(self) -> None:
        with suppress(NoMatches):
            super()._watch__list_visible()


class Things(Provider):
    """Finds agents, sessions and transactions for the command palette."""

    async def search(self, query: str) -> Hits:
        """Yield the matches.

        Args:
            query: The typed text.
        """
        dashboard = cast("Dashboard", self.app)
        for thing in found(dashboard.viewer.shown, query):
            name = Content(thing.text)  # a plain string would be parsed as markup
            yield Hit(SCORE, name, partial(dashboard.open, thing.link), help=thing.about)
