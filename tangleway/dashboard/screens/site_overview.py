"""The first screen of a charging site: power, prices, today's figures, alerts and outlets."""

import datetime as dt
from collections.abc import Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical

from charger_agent.staff import OutletView, SiteHistory, SiteView
from tangleway.basics.text_width import cell_len
from tangleway.dashboard.drawing import site_figures as figures
from tangleway.dashboard.drawing.booked_sales import days_line, latest_lines
from tangleway.dashboard.drawing.outlet_columns import NameWidths, OutletColumn, overview_columns
from tangleway.dashboard.drawing.signs import CHECKED
from tangleway.dashboard.drawing.site_charts import (
    AXIS,
    power_chart,
    power_legend,
    price_chart,
    price_legend,
)
from tangleway.dashboard.drawing.site_day import SiteDay, has_varying_price
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, width
from tangleway.dashboard.export import View
from tangleway.dashboard.gate_link import GateLink
from tangleway.dashboard.model import money, sales_total, unreported_sellers
from tangleway.dashboard.model.amounts import money_unit
from tangleway.dashboard.past_sales import JournalSales, open_sales
from tangleway.dashboard.screens.outlets import OutletTablePane
from tangleway.dashboard.screens.overview_frames import AlertsFrame, GateFrame, list_rows_of
from tangleway.dashboard.screens.pane import Dashboard
from tangleway.dashboard.site_link import SiteLink
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted
from tangleway.dashboard.widgets.titled_frame import BORDERS, TitledFrame

# A terminal of at least this size has room for the frames beside the chart.
WIDE_COLUMNS = 110
TALL_ROWS = 30

FIGURE_ROWS = 12
"""The rows that the figures keep, however long the lists are."""

GATE_CHART_ROWS = 6
"""Maximum height of the chart of a car park or a toll gate."""

CHART_ROWS_MIN = 3
"""If alerts leave fewer rows, the power's frame has only its title."""

ROOMY_TOP_ROWS = 20
"""With this many rows, the prices have a frame of their own, and the week's revenue is shown."""

SMALL_SITE_OUTLETS = 8
"""A site with at most this many outlets shows its latest sales below its charts."""

# The rows that the power's frame then keeps.
CHART_ROWS = 11
SMALL_CHART_ROWS = 8

PRICE_ROW_FROM = 7
"""The height of the power's frame from which it has room for a row of prices."""


class SiteOverviewPane(OutletTablePane):
    """A site at a glance. Without its history, only the live values are shown."""

    NAME = "overview"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("n", "next_purchase", "Next purchase", show=False)
    ]

    def __init__(
        self,
        dashboard: Dashboard,
        site: SiteLink,
        past: JournalSales | None,
        *,
        gates: Sequence[GateLink] = (),
    ) -> None:
        super().__init__(dashboard, site)
        self._past = past
        self._latest = TitledFrame(dashboard, Painted(), leads_to="sessions", id="site-latest")
        self._power, self._price, self._now, self._today = (
            TitledFrame(dashboard, Painted(classes="from-site"), id=f"site-{name}")
            for name in ("power", "price", "now", "today")
        )
        self._alerts = AlertsFrame(dashboard)
        self._calm = TitledFrame(dashboard, Painted(), leads_to="alerts", id="site-calm")
        self._gates = [GateFrame(dashboard, each, past) for each in gates]

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield self._alerts
        yield Painted(id="site-today-line", classes="from-site")
        yield Horizontal(
            Vertical(self._power, self._price, self._latest, id="site-charts"),
            Vertical(self._now, self._today, self._calm, id="site-figures"),
            id="site-top",
        )
        yield TitledFrame(self.dashboard, self.new_table(), leads_to="outlets", id="site-outlets")
        yield from self._gates

    def columns(self, widths: NameWidths) -> tuple[OutletColumn, ...]:
        """Return the table's columns."""
        is_wide = self.dashboard.size.width >= WIDE_COLUMNS
        return overview_columns(widths, lambda: self.model.now_us, self.signs, is_wide=is_wide)

    @property
    def listed_keys(self) -> dict[str, str]:
        """The commands, unless the site takes none."""
        return ({} if self.site.trouble else self.key_names) | {"enter": "History", "slash": "Find"}

    def action_next_purchase(self) -> None:
        """Select the next outlet that has a sale."""
        shown = self.query_one(LiveTable)
        place = shown.table.place
        outlets = shown.table.rows.values()
        if steps := [index - place for index, each in enumerate(outlets) if each.receipt]:
            shown.action_move(next((each for each in steps if each > 0), steps[0]))

    def view(self) -> View:
        """Return lines, like every overview; the outlets screen exports a table."""
        return self._lines_view(*map("  ".join, self.query_one(LiveTable).table.texts()))

    def update_content(self) -> None:
        """Update everything."""
        super().update_content()
        view = self.site_view
        history = self.site.history
        columns, rows = self.dashboard.size
        is_small = columns < WIDE_COLUMNS or rows < TALL_ROWS
        self.set_class(is_small, "small")
        self.set_class(history is None, "live-only")

        lines = self._small_lines(view, history) if is_small else []
        top = self.query_one("#site-today-line", Painted)
        top.styles.height = len(lines)
        top.show(self.signs.show(lines))

        alert_rows = self._show_alerts(view)
        least = len(lines) + BORDERS if is_small else FIGURE_ROWS
        others = alert_rows + self._show_gates(view, rows=self.size.height - alert_rows - least)
        top_rows = self._show_outlets(view, kept=least + others) - others
        is_roomy = top_rows >= ROOMY_TOP_ROWS and not is_small
        if history is not None:
            self._show_charts(view, history, is_roomy=is_roomy)
            price_rows = int(has_varying_price(history) and not is_roomy)
            self._show_latest(view, rows=top_rows - len(lines) - price_rows, is_small=is_small)
        if not is_small:
            self._show_figures(view, history, is_roomy=is_roomy)

    def _revenue_by_day(self) -> dict[dt.date, int]:
        """Return the revenue of the six days before today; nothing without journals."""
        return self._past.revenue_before(self.model.now_us) if self._past else {}

    def _small_lines(self, view: SiteView, history: SiteHistory | None) -> list[Line]:
        """Return the figures that a small terminal has above its chart."""
        today = figures.today_line(view, history, open_sales(self.model, self._past))
        lines = [(*today, *self._partial_note(" ")) if today else ()]
        if revenue := self._revenue_by_day():
            label = Span(" Past days", Tone.DIM)
            room = self.dashboard.size.width - len(label.text)
            lines.append((label, *days_line(revenue, columns=room)))
        return lines

    def _partial_note(self, gap: str = "") -> Line:
        unreported = sales_total(self.model).unreported
        return (Span(f"{gap}partial: {unreported[0]} is silent", Tone.WARN),) if unreported else ()

    def _show_latest(self, view: SiteView, *, rows: int, is_small: bool) -> None:
        """Give a small site's latest sales the rows that its charts do not need."""
        rows -= SMALL_CHART_ROWS if is_small else CHART_ROWS
        rows -= self._price.outer_size.height if self._price.display else 0
        recent = self._past.recent(self.model.now_us) if self._past else None
        frame = self._latest
        is_shown = len(view.outlets) <= SMALL_SITE_OUTLETS and rows >= BORDERS + 2
        frame.display = is_shown and recent is not None
        if frame.display and recent is not None:
            sales = [*recent[0].rows, *recent[1].rows][: BORDERS - rows - 1 : -1]
            frame.styles.height = max(1, len(sales)) + BORDERS
            frame.label("Latest sales")
            frame.show(latest_lines(sales, columns=frame.size.width))

    def _show_charts(self, view: SiteView, history: SiteHistory, *, is_roomy: bool) -> None:
        columns, rows = self._power.size
        signs = self.signs
        unit = money_unit()
        day = SiteDay(view, history, columns=columns - AXIS)
        has_prices = has_varying_price(history)
        price = figures.price_title(view)
        lowest = figures.lowest_price(history)

        self._price.display = has_prices and is_roomy
        has_row = has_prices and not is_roomy and rows >= PRICE_ROW_FROM
        below = price_chart(day, signs, rows=1, unit=unit) if has_row else []
        foot = (*price, Span(", " if lowest else "", Tone.DIM), *lowest)
        if self._price.display:
            self._price.show_edges(price, right=lowest, foot=price_legend(day, signs))
            self._price.show(price_chart(day, signs, rows=self._price.size.height, unit=unit))
            foot = ()
        title = figures.power_title(view)
        above, beside = (
            power_legend(day, signs, columns=columns - width(each) - 2 * BORDERS)
            for each in (title, foot)
        )
        if width(beside) > width(above):
            above = ()
            foot = (*beside, Span("   " if foot else ""), *foot)
        self._power.show_edges(title, right=above, foot=foot)
        chart = power_chart(day, view.outlets, signs, rows=rows - len(below))
        self._power.show([*chart, *below] if rows >= CHART_ROWS_MIN else [])

    def _show_figures(self, view: SiteView, history: SiteHistory | None, *, is_roomy: bool) -> None:
        now = figures.now_lines(view, self.signs, columns=self._now.size.width)
        no_data: list[Line] = [(Span("No data from the site", Tone.DIM),)]
        now = now if view.outlets else no_data
        running = open_sales(self.model, self._past)
        columns = self._today.size.width
        today = figures.today_lines(view, history, running, columns=columns)
        today = today if view.outlets or self.model.booked_earnings else no_data
        foot = self._partial_note()
        if history is not None and is_roomy and (revenue := self._revenue_by_day()):
            today += figures.revenue_lines(revenue, self.signs, columns=columns)
            foot = foot or (Span("revenue of the days before", Tone.DIM),)
        for frame, lines in ((self._now, now), (self._today, today)):
            is_last = frame is self._today and not self._calm.display
            frame.styles.height = len(lines) + BORDERS if history and not is_last else "1fr"
            frame.show(lines)

        price = () if history else figures.price_title(view)
        self._now.show_edges(_title("Now"), right=figures.limit_note(view), foot=price)
        earned = self.model.earnings()
        week = Span(f"this week {money(earned.sold_week - earned.refunded_week)}", Tone.DIM)
        is_known = earned.sellers and not unreported_sellers(self.model)
        self._today.show_edges(_title("Today"), right=(week,) if is_known else (), foot=foot)

    def _show_alerts(self, view: SiteView) -> int:
        """Show the alerts, or that there are none; return the rows that they take."""
        self._calm.display = not self.model.shown_alerts()
        calm = (Span(f"{self.signs.of(CHECKED)} No alerts", CHECKED.tone),)
        self._calm.label("Alerts")
        self._calm.show([calm] if view.outlets else [])
        return self._alerts.update_content(screen_rows=self.size.height)

    def _show_gates(self, view: SiteView, *, rows: int) -> int:
        """Share some rows between the outlets and the other sellers; return the latter's rows.

        Their charts and the power's share what all lists leave.
        """
        if not (frames := self._gates):
            return 0
        outlet_rows = len(view.outlets) + 1 + BORDERS
        list_rows = list_rows_of(frames, rows=max(rows - outlet_rows, rows * 2 // 3))
        taken = sum(list_rows) + BORDERS * len(frames)
        left = max(0, rows - outlet_rows - taken)
        chart_rows = min(GATE_CHART_ROWS, left // (len(frames) + 1))
        for frame, own_rows in zip(frames, list_rows, strict=True):
            frame.update_content(list_rows=own_rows, chart_rows=chart_rows)
        return taken + chart_rows * len(frames)

    def _show_outlets(self, view: SiteView, *, kept: int) -> int:
        """Give the outlets the rows that they need, but leave `kept`; return how many are left."""
        frame = self.query_one("#site-outlets", TitledFrame)
        table = self.query_one(LiveTable)
        table.head_rows = int(self.dashboard.size.width >= WIDE_COLUMNS)
        rows = self.size.height
        needed = len(view.outlets) + table.head_rows + BORDERS
        height = max(BORDERS + 1, min(needed, rows - kept))
        has_chart = self.site.history is not None and not self.screen.has_class("-tiny")
        frame.styles.height = height if has_chart else "1fr"

        columns = frame.size.width
        counts = figures.state_counts(view, columns=columns - len("- [1] Outlets -  -"))
        note = self._outlets_note(table, self.outlet)
        foot = (note._replace(text=cut(note.text, columns - 2 * BORDERS)),)
        frame.label("Outlets", right=counts, foot=foot)
        return rows - height

    def _outlets_note(self, table: LiveTable, chosen: OutletView | None) -> Span:
        """Return why keys do not work, the reason that a row has cut, or which rows are visible."""
        if self.site.trouble:
            return Span(f"read-only: {self.site.trouble}", Tone.WARN)
        if chosen and cell_len(chosen.why) > table.table.row_layout(chosen, table.room)[-1][1]:
            return Span(f"{chosen.name}: {chosen.why}")
        return Span(table.visible_range, Tone.DIM)


def _title(text: str) -> Line:
    return (Span(text, Tone.STRONG),)
