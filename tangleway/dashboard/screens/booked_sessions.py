"""The sessions screen of an owner whose journals can be read: sales by day, week and month."""

import datetime as dt
from typing import ClassVar

from textual.binding import Binding, BindingType

from tangleway.dashboard.drawing import booked_sales as drawing
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone
from tangleway.dashboard.drawing.table import SortedTable
from tangleway.dashboard.model import ShownSession, count
from tangleway.dashboard.past_sales import BookedSession, JournalSales, ReadPeriod
from tangleway.dashboard.periods import DAY, MONTH, WEEK, Period
from tangleway.dashboard.screens.pane import Dashboard
from tangleway.dashboard.screens.sale_page import SalePagePane, ask_for_refund
from tangleway.dashboard.screens.sessions import SessionsPane
from tangleway.records.listed_sales import SalesSum


class BookedSessionsPane(SessionsPane):
    """The sales of one period. While the journals cannot be read, it is the usual screen."""

    SOURCE = "journal"
    BINDINGS: ClassVar[list[BindingType]] = [
        # With priority, because the table would scroll sideways, and keys must keep their order.
        Binding("left,h", "browse(-1)", "Earlier", show=False, priority=True),
        Binding("right,l", "browse(1)", "Later", show=False, priority=True),
        *(Binding(it[0], f"unit('{it}')", show=False, priority=True) for it in (DAY, WEEK, MONTH)),
        Binding("t", "today", "Today", show=False, priority=True),
        Binding("b", "refund", "Refund"),
        Binding("slash", "app.find", "Find", priority=True),
    ]

    def __init__(self, dashboard: Dashboard, past: JournalSales) -> None:
        super().__init__(dashboard)
        self.add_class("booked")
        self._past = past
        self._unit = DAY
        self._day: dt.date | None = None
        """A day of the shown period; None follows today."""

    def new_table(self) -> SortedTable[ShownSession]:
        """Return a table in which a sale keeps its key when it ends."""
        return SortedTable(
            drawing.booked_columns(lambda: self.model),
            lambda each: each.dialogue if isinstance(each, BookedSession) else each.number,
            sort="time",
            descending=True,
            signs=self.signs,
            names=drawing.whole_names,
            is_fixed=lambda each: isinstance(each, BookedSession),
        )

    @property
    def _today(self) -> dt.date:
        return self._past.day_of(self.model.now_us)

    @property
    def _period(self) -> Period:
        return Period.around(self._day or self._today, self._unit)

    @property
    def _read(self) -> ReadPeriod | None:
        before = Period.around(self._period.first - dt.timedelta(days=1), self._unit)
        return self._past.request(self._period, ahead=before) if self.model.now_us else None

    def action_browse(self, step: int) -> None:
        """Show the period before or after this one, but not the future."""
        edge = self._period.first if step < 0 else self._period.last
        self._show_period(edge + dt.timedelta(days=step), self._unit)

    def action_unit(self, unit: str) -> None:
        """Show the day, week or month of the selected sale, or else of the shown period."""
        chosen = self.sessions.chosen if self.has_selected else None
        day = chosen.sale.ended.date() if isinstance(chosen, BookedSession) else self._day
        self._show_period(day or self._today, unit)

    def action_today(self) -> None:
        self._show_period(self._today, DAY)

    def action_refund(self) -> None:
        """Ask for an amount and a reason, then refund the selected sale."""
        ask_for_refund(self, self._past, self.sessions.chosen)

    def _show_period(self, day: dt.date, unit: str) -> None:
        self._day = day if day < self._today else None
        self._unit = unit
        self.has_selected = False
        self.sessions.cursor = None
        self.dashboard.update_view()
        if (table := self.main_table) is not None:
            table.scroll_home(animate=False)

    @property
    def subject(self) -> str:
        """The id of the selected sale's receipt."""
        return self.sessions.chosen.number if self.sessions.chosen else ""

    @property
    def chosen(self) -> PageLink | None:
        """The page of the selected sale's negotiation, if this dashboard has seen it."""
        return PageLink("session", seen.dialogue) if (seen := self._seen()) else None

    def open_chosen(self) -> bool:
        """Open the page of a finished sale, or the negotiation of any other session."""
        if isinstance(chosen := self.sessions.chosen, BookedSession):
            self.screen.query_one(SalePagePane).enter(chosen, self._period)
        elif chosen is not None and self.chosen is None:
            self.notify("this sale still runs, and began before the dashboard was opened")
        else:
            return super().open_chosen()
        return True

    def detailed(self) -> ShownSession | None:
        """Return the selected session, unless the journals have more about it than telemetry."""
        seen = self._seen()
        is_booked = isinstance(self.sessions.chosen, BookedSession)
        return None if is_booked and not (seen and seen.moves) else seen

    def all_sessions(self) -> list[ShownSession]:
        """Return the period's rows, its running sales, and its dialogues without a sale."""
        if self._past.trouble:
            return super().all_sessions()
        rows = read.rows if (read := self._read) else ()
        return [*rows, *self._past.unbooked(self.model, self._period)]

    def head_lines(self) -> list[Line]:
        """Return the period with its keys, and the revenue of each day of a week."""
        if self._past.trouble:
            return [*super().head_lines(), (Span(f" {self._past.trouble}", Tone.WARN),)]
        if not self.model.now_us:
            return []
        period = self._period
        columns = self.dashboard.size.width
        lines = [
            drawing.period_bar(period.name(self._unit), self._unit, self.signs, columns=columns)
        ]
        if self._unit == WEEK:
            days = [each for each in period.days if each <= self._today]
            revenue = {day: read.by_day[day] for day in days} if (read := self._read) else {}
            lines.append(drawing.days_line(revenue, columns=columns))
        return lines

    def title_line(self) -> Line:
        """Return the period's count, revenue and energy."""
        if self._past.trouble:
            return super().title_line()
        if (read := self._read) is None:
            return (Span("Reading the sales…", Tone.DIM),)
        running = self._past.running(self.model) if self._period.has(self._today) else []
        when = self._period.in_sentence(self._unit, self._today)
        room = self.dashboard.size.width - len("+-  -+")
        return drawing.period_title(read.total, when, running=len(running), columns=room)

    def foot_line(self) -> Line:
        """Return the sum of the sales that were found, or what the list lacks."""
        if (read := self._read) is not None and self.wanted:
            rows = self.sessions.rows.values()
            if found := [each.sale for each in rows if isinstance(each, BookedSession)]:
                return drawing.period_title(SalesSum.of(found), "found")
            if not rows:
                hint = f"nothing found in this {self._unit}: press Enter, then an arrow, w or m"
                return (Span(hint, Tone.WARN),)
        if read is not None and read.missing:
            return (Span(f"{count(read.missing, 'old sale')} deleted, not listed", Tone.WARN),)
        return super().foot_line() if self._period.has(self._today) else ()

    def _seen(self) -> ShownSession | None:
        """Return the telemetry of the selected sale."""
        chosen = self.sessions.chosen
        number = chosen.dialogue if isinstance(chosen, BookedSession) else self.subject
        return next(
            (it for it in reversed(self.model.sessions.values()) if it.number == number), None
        )
