"""The screens of a car park and of a toll gate: lists below each other, with one cursor."""

from abc import abstractmethod
from collections.abc import Callable, Iterable
from typing import Any, ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from charger_agent.staff import moment_text
from parking_agent.gate_view import CarView, CheckView, LaneView
from tangleway.alerts.alert import Alert
from tangleway.alerts.catalogue import kinds_in
from tangleway.alerts.kinds import barriers
from tangleway.dashboard.drawing import gate_columns, gate_lines
from tangleway.dashboard.drawing.alert_texts import fitted_alerts
from tangleway.dashboard.drawing.booked_sales import whole_names
from tangleway.dashboard.drawing.site_lines import key_line, wrapped
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, width
from tangleway.dashboard.drawing.table import SortedTable
from tangleway.dashboard.export import View
from tangleway.dashboard.gate_link import GateLink, command_text
from tangleway.dashboard.model import count, money
from tangleway.dashboard.past_sales import BookedSession, JournalSales
from tangleway.dashboard.periods import Period
from tangleway.dashboard.screens.alert_places import AlertPlace, PlacesPane
from tangleway.dashboard.screens.gate_keys import COMMAND_KEYS, GateKeysPane
from tangleway.dashboard.screens.pane import Dashboard
from tangleway.dashboard.screens.sale_page import SalePagePane
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted
from tangleway.dashboard.widgets.stacked_tables import StackedTable, share_rows

ALERT_SHARE = 5
"""Alerts get at most one in so many rows."""

SALES_LISTED = 200
"""Number of sales in the list. A search covers today and the seven days before."""

CAR_PARK_SALES_ROWS = 6
"""The rows of a car park's sales while its cars need all others."""

COMMAND_ROWS = 5
"""Maximum number of the latest commands. They get only the rows that the lists leave."""

GATE_KINDS = frozenset(each.code for each in kinds_in(barriers))
"""The kinds of alerts that are handled on these screens, even if they name no barrier."""


class GatePane(GateKeysPane, PlacesPane):
    """The figures and alerts of one seller, its lists, and its latest commands."""

    BINDINGS: ClassVar[list[BindingType]] = [
        # With priority, like the commands, so that quickly typed keys keep their order.
        Binding("up,k", "move(-1)", "Up", show=False, priority=True),
        Binding("down,j", "move(1)", "Down", show=False, priority=True),
        Binding("tab", "app.focus_next", "Next list", key_display="Tab", priority=True),
        Binding("enter", "app.open", "Open", show=False),
    ]

    def __init__(self, dashboard: Dashboard, link: GateLink, past: JournalSales | None) -> None:
        super().__init__(dashboard, link, past)
        lanes = SortedTable[LaneView](
            gate_columns.lane_columns(lambda: self.gate_view), lambda it: it.name, signs=self.signs
        )
        sales = SortedTable(
            gate_columns.sale_columns(lambda: self.model, is_car_park=link.is_car_park),
            lambda each: each.dialogue,
            descending=True,
            signs=self.signs,
            names=whole_names,
            is_fixed=lambda _: True,
        )
        self._lanes = self._stacked(lanes, lambda: self.gate_view.lanes)
        self._sales = StackedTable(sales, self._sale_rows, source="journal")
        self._searched = [*self.own_tables(), self._sales]
        self._tables = [self._lanes, *self._searched]
        self._head = Painted(classes="gate-head")
        self._notices = Painted()
        self._commands = Painted(classes="from-gate")
        self._keys = Painted(classes="site-keys")
        self._had_lanes = False

    @abstractmethod
    def own_tables(self) -> list[StackedTable]:
        """Create the lists between the barriers and the sales."""

    def _stacked(self, table: SortedTable[Any], rows: Callable[[], Iterable[Any]]) -> StackedTable:
        return StackedTable(table, rows, source="gate")

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield self._head
        yield self._notices
        yield from self._tables
        yield self._commands
        yield self._keys

    def _sale_rows(self) -> list[BookedSession]:
        rows = self.past.recent_of(self.link.name, self.model.now_us) if self.past else []
        return rows if self.wanted else rows[-SALES_LISTED:]

    # The selection.

    @property
    def main_table(self) -> LiveTable:
        """The list with the cursor, or else the first one that has rows."""
        tables = self._searched if self._sales.table.wanted else self._tables
        filled = [each for each in tables if each.display and each.table.order]
        focused = (each for each in filled if each is self.screen.focused)
        return next(focused, filled[0] if filled else self._sales)

    @property
    def table(self) -> LiveTable:
        """The list with the cursor. The screen knows that sooner than the list itself."""
        focused = self.screen.focused
        return next((each for each in self._tables if each is focused), self.main_table)

    @property
    def selected(self) -> object:
        """The row with the cursor; while the screen is hidden, the barrier of an alert."""
        return (self.table if self.display else self._lanes).table.chosen

    @property
    def subject(self) -> str:
        """The id of the selected car's session or sale's receipt, or a barrier's name."""
        row = self.selected
        return row.receipt if isinstance(row, BookedSession) else super().subject

    def open_chosen(self) -> bool:
        """Open the selected sale's page. Other rows have none, so name the keys instead."""
        if isinstance(row := self.selected, BookedSession):
            self.screen.query_one(SalePagePane).enter(
                row, Period.around(row.sale.ended.date()), tab=self.NAME
            )
        else:
            keys = ", ".join(f"{key} {name}" for key, name in self.key_names.items())
            self.notify(f"press a key for the selected row: {keys}", markup=False)
        return True

    def action_move(self, rows: int) -> None:
        """Move the cursor."""
        self.table.action_move(rows)

    def take_focus(self) -> None:
        """Move the keyboard focus to the main table; at once, because keys may be waiting."""
        self.screen.set_focus(self.main_table)

    def _keep_cursor(self) -> None:
        """Move the cursor to the first list if its own is empty, or the barriers have just come."""
        focused = self.screen.focused
        if focused is not None and focused not in self._tables:
            return  # The user is typing a search.
        has_lanes = bool(self._lanes.table.order)
        if has_lanes and not self._had_lanes and not self.wanted:
            self.screen.set_focus(self._lanes)
        elif not isinstance(focused, LiveTable) or not (focused.display and focused.table.order):
            self.screen.set_focus(self.main_table)
        self._had_lanes = has_lanes

    # The places of alerts.

    def place_of(self, alert: Alert) -> AlertPlace | None:
        """Return the barrier that an alert is about, or else this seller if it is about that."""
        if alert.subject != self.link.name or self.link.view is None:
            return None
        part = alert.about.partition(", ")[0]
        is_lane = any(each.name == part for each in self.gate_view.lanes)
        if not is_lane and alert.kind not in GATE_KINDS:
            return None
        wanted = "ocO" if is_lane else "cOG"
        names = self.key_names
        keys = {key: (names[key], COMMAND_KEYS[key][1]) for key in wanted if key in names}
        return AlertPlace(self, part if is_lane else "", part if is_lane else self.link.name, keys)

    def select(self, name: str) -> None:
        """Move the barriers' cursor to one of them."""
        self._lanes.table.update_rows(self.gate_view.lanes)
        if name:
            self._lanes.table.cursor = name

    def open_place(self, name: str) -> None:
        """Show this screen, with the cursor on a barrier."""
        self.select(name)
        self.dashboard.action_go(self.NAME)
        if name:
            self.screen.set_focus(self._lanes)

    # The search.

    @property
    def wanted(self) -> str:
        """The filter."""
        return self._sales.table.wanted

    def look_for(self, text: str) -> None:
        """Only show matching cars and sales. The barriers always stay."""
        self.link.searched = text
        for each in self._searched:
            each.filter(text)
        self._divide_rows()

    @property
    def matches(self) -> str:
        """The number of matches, shown beside the filter."""
        found = sum(len(each.table.order) for each in self._found())
        return f"{found} of {sum(each.table.total for each in self._searched)}"

    def _found(self) -> list[StackedTable]:
        """Return the lists with matches. A complete name, such as `17`, hides partial matches."""
        exact = [each for each in self._searched if each.table.has_exact_match]
        return exact or [each for each in self._searched if each.table.order]

    def view(self) -> View:
        """Return the list with the cursor, for an export."""
        return self._table_view(self.table.table)

    # The content.

    def update_content(self) -> None:
        """Update everything."""
        self.set_class(bool(self.link.trouble), "stale-gate")
        for each in self._tables:
            each.update_content()
        self._head.show(self.signs.show([self._headline()]))
        self._keys.show(self.signs.show([key_line(self.key_names)]))
        self._divide_rows()
        self._keep_cursor()

    def on_resize(self) -> None:
        """Divide the new height."""
        if self.is_seen:
            self.update_content()

    def _divide_rows(self) -> None:
        """Show the notices, then give each list its rows; the commands get what is left."""
        notices = self._notice_lines()
        self._notices.styles.height = len(notices)
        self._notices.show(self.signs.show(notices))
        rows = self.size.height - len(notices) - 2

        shown = [self._lanes] if self._lanes.table.order else []
        shown += self._found()
        if not self.wanted and self._sales not in shown:
            shown.append(self._sales)
        wanted = [len(each.table.order) + 1 for each in shown]
        if self.link.is_car_park and self._sales in shown:
            wanted[-1] = min(wanted[-1], max(CAR_PARK_SALES_ROWS, rows - sum(wanted[:-1])))
        heights = dict(zip(shown, share_rows(wanted, rows), strict=True))

        rows -= sum(heights.values())
        has_gaps = rows >= len(shown)
        for each in self._tables:
            each.display = each in heights
            each.styles.height = heights.get(each, 0)
            each.set_class(has_gaps, "spaced")
        rows -= len(shown) if has_gaps else 0
        self._commands.show(self.signs.show(self._command_lines(rows)))

    def _headline(self) -> Line:
        spans = gate_lines.figures(self.link, self.model)
        if earned := self.model.booked_earnings.get(self.link.name):
            amount = money(earned.sold_today - earned.refunded_today)
            spans.append(Span(f"today {amount} in {count(earned.sales_today, 'sale')}"))
        name = (Span(f" {self.link.name}", Tone.STRONG),)
        return *name, *gate_lines.fitted(spans, columns=self.size.width - width(name))

    def _notice_lines(self) -> list[Line]:
        """Return why the values are old, the alerts, and the sum of what is unpaid."""
        columns = self.dashboard.size.width
        lines = []
        if trouble := gate_lines.trouble_text(self.link):
            lines += wrapped(Span(trouble, Tone.WARN), columns=columns)
        alerts, _ = fitted_alerts(
            self.model,
            self.model.shown_alerts(),
            self.signs,
            columns=columns - 1,
            rows=self.size.height // ALERT_SHARE,
        )
        lines += [(Span(" "), *each) for each in alerts]
        if unpaid := gate_lines.unpaid_text(self.gate_view):
            lines.append((Span(f" unpaid: {unpaid}", Tone.WARN),))
        return lines

    def _command_lines(self, rows: int) -> list[Line]:
        view = self.gate_view
        latest = view.orders[::-1][: max(0, min(COMMAND_ROWS, rows - 1))]
        lines: list[Line] = [(Span(" Latest commands", Tone.HEAD),)] if latest else []
        for each in latest:
            at = f" {moment_text(each.at_us, now_us=view.as_of_us)}  "
            text = cut(command_text(each), self.dashboard.size.width - len(at))
            lines.append((Span(at, Tone.DIM), Span(text)))
        return lines


class ParkingPane(GatePane):
    """A car park: its barriers, the list for staff, the cars inside, and its sales."""

    NAME = "parking"

    def own_tables(self) -> list[StackedTable]:
        """Create the list for staff, and that of the cars inside."""
        checks = SortedTable[CheckView](
            gate_columns.check_columns(lambda: self.gate_view),
            lambda line: line.session or f"{line.at_us} {line.text}",
            signs=self.signs,
            names=self._car_names,
        )
        cars = SortedTable[CarView](
            gate_columns.car_columns(lambda: self.gate_view),
            lambda car: car.session,
            signs=self.signs,
            names=self._car_names,
            is_fixed=lambda _: True,  # Each answer has new rows.
        )
        return [
            self._stacked(checks, lambda: self.gate_view.to_check),
            self._stacked(cars, lambda: self.gate_view.inside),
        ]

    def _car_names(self, car: CarView | CheckView) -> tuple[str, ...]:
        """Return a car's names, and the typed plate once the car park has matched it."""
        plate = " ".join(self.link.found.get(car.session, "").split())
        return *gate_columns.car_names(car), plate


class TollPane(GatePane):
    """A toll gate or gantry: its barrier, what is unpaid, and its latest crossings."""

    NAME = "toll"

    def own_tables(self) -> list[StackedTable]:
        """Create the list of unpaid crossings."""
        unpaid = SortedTable[gate_columns.UnpaidRow](
            gate_columns.unpaid_columns(lambda: self.gate_view),
            lambda row: row.key,
            descending=True,
            signs=self.signs,
        )
        return [self._stacked(unpaid, lambda: gate_columns.unpaid_rows(self.gate_view))]
