"""The frames that the overviews of all sites share: alerts, and each car park or toll gate."""

from collections.abc import Sequence

from ledger_core.units import US_PER_S
from tangleway.dashboard.drawing import gate_lines
from tangleway.dashboard.drawing.alert_texts import fitted_alerts, sign_of
from tangleway.dashboard.drawing.bar import ALERTS_KEY
from tangleway.dashboard.drawing.day_chart import HOUR_US, QUARTER_US, DayCounts, day_chart
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut, cut_line, width
from tangleway.dashboard.gate_link import GateLink
from tangleway.dashboard.model import count
from tangleway.dashboard.past_sales import JournalSales
from tangleway.dashboard.screens.pane import Dashboard
from tangleway.dashboard.widgets.painted import Painted
from tangleway.dashboard.widgets.stacked_tables import share_rows
from tangleway.dashboard.widgets.titled_frame import BORDERS, TitledFrame
from tangleway.records.listed_sales import SALE

FRAME_COLUMNS = 4
"""The columns that a frame takes, with its padding."""


class AlertsFrame(TitledFrame):
    """The present alerts; hidden while there are none."""

    def __init__(self, dashboard: Dashboard) -> None:
        super().__init__(dashboard, Painted(), leads_to="alerts", id="site-alerts")

    def update_content(self, *, screen_rows: int) -> int:
        """Give the alerts up to half of the screen; return the rows that they take."""
        model = self._dashboard.viewer.shown
        alerts = model.shown_alerts()
        rows = (screen_rows + 1) // 2 - BORDERS
        self.display = bool(alerts) and rows > 0
        if not self.display:
            return 0

        columns = self._dashboard.size.width - FRAME_COLUMNS
        signs = self._dashboard.signs
        lines, is_complete = fitted_alerts(model, alerts, signs, columns=columns, rows=rows)
        more = " explains what to do" if is_complete else f" shows all {len(alerts)} in full"
        self.styles.height = len(lines) + BORDERS
        self.colour(sign_of(alerts[0]).tone)
        self.label("Alerts", foot=(Span(str(ALERTS_KEY), Tone.MARK), Span(more)))
        self.show(lines)
        return len(lines) + BORDERS


class GateFrame(TitledFrame):
    """A car park or a toll gate at a glance: its barriers, what needs staff, and today's chart."""

    def __init__(self, dashboard: Dashboard, link: GateLink, past: JournalSales | None) -> None:
        inside = Painted(classes="from-gate")
        super().__init__(dashboard, inside, leads_to=link.screen, id=f"site-{link.screen}")
        self._link = link
        self._past = past

    def list_lines(self) -> list[Line]:
        """Return the lines above the chart."""
        trouble = gate_lines.trouble_text(self._link)
        lines: list[Line] = [(Span(trouble, Tone.WARN),)] if trouble else []
        return lines + (gate_lines.summary_lines(self._link.view) if self._link.view else [])

    def update_content(self, *, list_rows: int, chart_rows: int) -> None:
        """Show the list and the chart in so many rows."""
        columns = self._dashboard.size.width - FRAME_COLUMNS
        lines = self.list_lines()
        if len(lines) > list_rows > 1:
            more = Span(f"and {len(lines) - list_rows + 1} more", Tone.WARN)
            lines = [*lines[: list_rows - 1], (more,)]
        lines = [cut_line(each, columns) for each in lines[:list_rows]]

        day, top, caption = self._today()
        if day is not None:
            signs = self._dashboard.signs
            lines += day_chart(day, signs, columns=columns, rows=chart_rows, top=top)
            if chart_rows and day.step_us == HOUR_US:
                caption += ", by the hour"
        self.styles.height = list_rows + chart_rows + BORDERS
        self.set_class(bool(self._link.trouble), "stale-gate")
        self.show(lines)

        kind = "Car park" if self._link.is_car_park else "Toll"
        key = Span(f"[{self._dashboard.key_of(self._link.screen)}] ", Tone.MARK)
        head = (key, Span(kind, Tone.STRONG))
        figures = gate_lines.figures(self._link, self._dashboard.viewer.shown)
        shown = gate_lines.fitted(figures, columns=columns - width(head) - BORDERS)
        self.show_edges((*head, *shown), foot=(Span(cut(caption, columns - BORDERS), Tone.DIM),))

    def _today(self) -> tuple[DayCounts | None, int, str]:
        """Return today's counts, the count of a full bar, and the chart's caption."""
        now_us = self._dashboard.viewer.shown.now_us
        view = self._link.view
        if self._link.is_car_park:
            if view is None or not view.occupancy:
                return None, 0, ""
            day = DayCounts.of(view.occupancy, step_us=QUARTER_US, now_us=view.as_of_us)
            return day, view.bays, f"occupancy today, at most {count(max(day.counts), 'car')}"

        if self._past is None or not self._past.recent(now_us):
            return None, 0, ""
        rows = self._past.recent_of(self._link.name, now_us, is_today_only=True)
        times = (each.sale.began for each in rows if each.sale.kind == SALE)
        crossings = ((int(each.timestamp()) * US_PER_S, 1) for each in times)
        day = DayCounts.of(crossings, step_us=HOUR_US, now_us=now_us)
        return day, 0, f"{count(sum(day.counts), 'paid crossing')} today"


def list_rows_of(frames: Sequence[GateFrame], *, rows: int) -> list[int]:
    """Return the rows of each frame's list, if all frames together may take so many rows."""
    wanted = [len(each.list_lines()) for each in frames]
    return share_rows(wanted, rows - BORDERS * len(frames))
