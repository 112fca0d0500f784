"""The first screen: whether everything works, current rates, and the latest events."""

from dataclasses import replace

from textual.app import ComposeResult
from textual.containers import Horizontal

from tangleway.dashboard.drawing.figures import figure_lines, health
from tangleway.dashboard.drawing.happenings import happenings
from tangleway.dashboard.drawing.sales_lines import sales_lines
from tangleway.dashboard.drawing.spans import PageLink
from tangleway.dashboard.drawing.story_lines import story_lines
from tangleway.dashboard.model import ShownSession
from tangleway.dashboard.screens.pane import Pane
from tangleway.dashboard.screens.sessions import session_table
from tangleway.dashboard.widgets.city_map import CityMap
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted

FIGURE_ROWS = 2
"""Number of rows in which the six key figures are shown."""

FUTILE = frozenset({"refused", "rejected", "expired"})
"""Sessions in these states are hidden on this screen. There are many, because a car asks eight
sellers and chooses only one."""

RANKS = {"sess": 99, "rnd": 99, "for": 5, "price": 6, "last": 7}
"""Ranks for some columns of the session table. In a narrow terminal, columns with a high rank are
hidden first. These columns matter less here than on the screen of sessions, so their ranks
differ."""


class OverviewPane(Pane):
    """Six key figures, the latest purchases, the map if it fits, and the latest log lines."""

    NAME = "overview"

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield Painted(id="health", classes="values")
        yield Painted(id="story")
        yield Painted(id="figures", classes="values")
        table = session_table(self)
        table.columns = tuple(
            replace(column, rank=RANKS.get(column.name, column.rank)) for column in table.columns
        )
        with Horizontal():
            yield LiveTable(table, self._purchases, id="newest-table")
            city = CityMap(self, id="small-city")
            city.can_focus = False
            yield city
        yield Painted(id="happenings")

    def update_content(self) -> None:
        """Update everything."""
        super().update_content()
        model, signs = self.model, self.signs
        checks = self.query_one("#health", Painted)
        checks.show([health(model, signs, columns=checks.size.width)])

        has_run = bool(model.run.began_us)
        is_opening = not model.now_us
        self.set_class(is_opening, "opening")
        self.set_class(has_run or bool(model.own_sellers()), "story")

        story = self.query_one("#story", Painted)
        if story.size.height:
            columns = story.size.width
            lines = story_lines(model, signs, columns=columns) if has_run else None
            story.show(lines or sales_lines(model, signs, columns=columns))

        curves = self.query_one("#figures", Painted)
        columns, rows = curves.size
        bars = rows // FIGURE_ROWS - 1
        curves.show(
            figure_lines(model, columns=columns, rows=bars, signs=signs, window_s=self.window_s)
        )

        city = self.query_one(CityMap)
        if city.display:
            city.draw()

        newest = self.query_one("#happenings", Painted)
        newest.show(happenings(model, signs, rows=newest.size.height, columns=newest.size.width))

    @property
    def chosen(self) -> PageLink | None:
        """The selected session."""
        return PageLink("session", self.subject) if self.subject else None

    def on_city_map_chosen(self, message: CityMap.Chosen) -> None:
        """Show an agent on the large map after a click on the small one."""
        self.dashboard.locate(message.name)

    def _purchases(self) -> list[ShownSession]:
        """Return the sessions that have led to a purchase, or still may."""
        return [session for session in self.model.sessions.values() if session.state not in FUTILE]
