"""The outlets screen of a charging site: one row for each outlet, and the latest events."""

from abc import abstractmethod
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from charger_agent.staff import (
    OutletView,
    SiteView,
)
from ledger_core import currency_in_use
from tangleway.alerts.alert import Alert
from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing.alert_texts import fitted_alerts
from tangleway.dashboard.drawing.outlet_columns import (
    NAME_WIDTH_MAX,
    NameWidths,
    OutletColumn,
    outlet_columns,
)
from tangleway.dashboard.drawing.site_lines import (
    event_span,
    headline,
    who_and_why,
    wrapped,
)
from tangleway.dashboard.drawing.spans import Line, Span, cut
from tangleway.dashboard.drawing.table import SortedTable
from tangleway.dashboard.screens.alert_places import AlertPlace, PlacesPane
from tangleway.dashboard.screens.outlet_page import OutletPagePane
from tangleway.dashboard.screens.site_keys import SitePane, keys_at
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted

NOTE_ROWS_MAX = 5
"""Maximum number of lines for alerts; the selected outlet's text has its own."""

CHOSEN_ROWS = 2
"""Number of lines for the whole text of the selected outlet."""

EVENT_ROWS_MIN = 9
"""Lines that a tall terminal keeps for the latest events, however many outlets there are."""


class OutletTablePane(SitePane):
    """A screen with a table of all outlets, in which one is selected for commands."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "page('past')", "History", key_display="Enter")
    ]

    _columns_made_for: object = None

    @abstractmethod
    def columns(self, widths: NameWidths) -> tuple[OutletColumn, ...]:
        """Return the table's columns."""

    def new_table(self) -> LiveTable:
        """Create the table."""
        table = SortedTable(self.columns(NameWidths()), lambda each: each.name, signs=self.signs)
        return LiveTable(table, lambda: self.site_view.outlets, source="site")

    @property
    def outlet(self) -> OutletView | None:
        """The selected outlet."""
        chosen: OutletView | None = self.query_one(LiveTable).table.chosen
        return chosen

    @property
    def receipt(self) -> str:
        """The selected outlet's latest sale that has ended."""
        return self.outlet.last_receipt if self.outlet else ""

    def action_page(self, subject: str) -> None:
        """Open a page about the selected outlet, or the site's report."""
        self.screen.query_one(OutletPagePane).enter(subject, self.outlet)

    def open_chosen(self) -> bool:
        """Open the selected outlet's past."""
        self.action_page("past")
        return True

    def update_content(self) -> None:
        """Update the table; its columns follow the site's names, its currency and the terminal."""
        self.fetch_if_due()
        room = self.query_one(LiveTable).room or self.dashboard.size.width
        widths = NameWidths.of(self.site_view, room=room)
        if (wanted := (widths, currency_in_use(), self.dashboard.size)) != self._columns_made_for:
            self._columns_made_for = wanted
            self.query_one(LiveTable).table.columns = self.columns(widths)
            self.query_one(LiveTable).refresh()
        super().update_content()


class OutletsPane(OutletTablePane, PlacesPane):
    """All outlets of a site, and its latest events."""

    NAME = "outlets"

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield Painted(id="site-headline", classes="from-site")
        yield Painted(id="site-notices")
        yield self.new_table()
        yield Painted(id="outlet-chosen")
        yield Painted(id="site-events")
        yield Painted(classes="site-keys")

    def columns(self, widths: NameWidths) -> tuple[OutletColumn, ...]:
        """Return the table's columns."""
        return outlet_columns(widths, lambda: self.model.now_us)

    def place_of(self, alert: Alert) -> AlertPlace | None:
        """Return the first outlet that an alert is about, or the first one of its station."""
        view = self.site_view
        part = alert.about.partition(", ")[0]
        outlets = view.outlets if part and alert.subject == view.name else ()
        named = [each for each in outlets if each.name == part]
        for each in named or [each for each in outlets if each.station == part]:
            return AlertPlace(self, each.name, f"outlet {each.name}", keys_at(each))
        return None

    def select(self, name: str) -> None:
        """Move the cursor to an outlet, whatever was searched for."""
        table = self.query_one(LiveTable).table
        table.wanted = ""
        table.update_rows(self.site_view.outlets)
        table.cursor = name

    def open_place(self, name: str) -> None:
        """Open an outlet's past."""
        self.select(name)
        self.action_page("past")

    def update_content(self) -> None:
        """Update everything."""
        super().update_content()
        view = self.site_view
        columns = self.dashboard.size.width

        notes = self._alert_lines(columns)
        self._show("#site-headline", [headline(view, columns=columns)])
        self._show("#site-notices", notes, rows=len(notes))
        self._show("#outlet-chosen", self._chosen_lines(columns), rows=CHOSEN_ROWS)
        self._show(".site-keys", [self.key_line()])

        # The table takes what it needs, and the events take the rest.
        rows = self.size.height - len(notes) - CHOSEN_ROWS - 2
        spared = EVENT_ROWS_MIN if self.screen.has_class("-tall") else 0
        table_rows = max(2, min(len(view.outlets) + 1, rows - spared))
        self.query_one(LiveTable).styles.height = table_rows
        event_rows = max(0, rows - table_rows)
        self._show("#site-events", self._event_lines(view, event_rows, columns), rows=event_rows)

    def on_resize(self) -> None:
        """Divide the new height."""
        if self.is_seen:
            self.update_content()

    def _show(self, selector: str, lines: list[Line], *, rows: int = 1) -> None:
        part = self.query_one(selector, Painted)
        part.styles.height = rows
        part.show(self.signs.show(lines))

    def _alert_lines(self, columns: int) -> list[Line]:
        model = self.model
        size = {"columns": columns - 1, "rows": NOTE_ROWS_MAX}
        lines, _ = fitted_alerts(model, model.shown_alerts(), self.signs, **size)
        return [(Span(" "), *line) for line in lines]

    def _chosen_lines(self, columns: int) -> list[Line]:
        """Return the selected outlet's whole text, which its row may cut."""
        if (outlet := self.outlet) is None:
            return []
        text = f"outlet {outlet.name}, {outlet.state}: {who_and_why(outlet)}".removesuffix(": ")
        return wrapped(Span(text), columns=columns)

    def _event_lines(self, view: SiteView, rows: int, columns: int) -> list[Line]:
        outlet_width = max((cell_len(each.outlet) for each in view.events), default=0)
        spans = [
            event_span(each, now_us=view.as_of_us, outlet_width=min(outlet_width, NAME_WIDTH_MAX))
            for each in view.events[::-1][:rows]
        ]
        return [(Span(cut(f" {each.text}", columns), each.tone),) for each in spans]
