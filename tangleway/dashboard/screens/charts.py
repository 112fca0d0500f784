"""The screen of a town's figures: load, prices, occupancy, queues and revenue over the day."""

import math
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from textual.app import ComposeResult
from textual.containers import Horizontal

from tangleway.basics.quantity_text import kw_text
from tangleway.dashboard.drawing.bars import gauge
from tangleway.dashboard.drawing.canvas import LEFT, RIGHT
from tangleway.dashboard.drawing.figure_charts import (
    LIMIT,
    SCALE,
    FigureChart,
    chart_lines,
    sparkline,
)
from tangleway.dashboard.drawing.figure_rows import (
    ALL,
    GRID,
    FigureRow,
    figure_rows,
    price_text,
    price_unit,
)
from tangleway.dashboard.drawing.mark_lines import mark_lines
from tangleway.dashboard.drawing.paragraphs import paragraph
from tangleway.dashboard.drawing.spans import Line, Span, Tone
from tangleway.dashboard.drawing.table import Column, SortedTable
from tangleway.dashboard.drawing.timeline import MARKS, TimeAxis
from tangleway.dashboard.export import View, view_of
from tangleway.dashboard.model import money, price, tokens
from tangleway.dashboard.model.amounts import TOKEN, exact
from tangleway.dashboard.model.figures import QUARTER_S, QUARTERS_KEPT, DayClock, TimeMark
from tangleway.dashboard.playback import Playback
from tangleway.dashboard.screens.pane import Dashboard, Pane
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted
from tangleway.dashboard.widgets.titled_frame import BORDERS, TitledFrame

HOUR_S = 4 * QUARTER_S

TABLE_SHARE = 0.33
"""The most of the screen's height that the list of sellers takes."""

GAUGE_COLUMNS = 8

SPARKLINE_COLUMNS_MIN = 7

LOAD_TITLES = {ALL: "Load of all sites", GRID: "Load under the shared limit"}

EXPORTED = ("seller", "hour", "kw", "limit_kw", "price", "taken", "queue", "revenue")


class ChartsPane(Pane):
    """Charts of the selected seller, or of all, above a list of the sellers."""

    NAME = "charts"

    def __init__(self, dashboard: Dashboard) -> None:
        super().__init__(dashboard)
        self._rows: list[FigureRow] = []
        self._period = TimeAxis(DayClock(0, 1), 0, HOUR_S, 1)
        self._marks: Sequence[TimeMark] = ()
        table = SortedTable[FigureRow](self._columns(), lambda row: row.name, signs=self.signs)
        self._table = LiveTable(table, lambda: self._rows, id="figure-table", source="broker")
        self._sellers = TitledFrame(dashboard, self._table, id="figure-sellers")
        self._frames = {
            name: TitledFrame(dashboard, Painted(), id=f"figure-{name}")
            for name in ("load", "price", "taken", "queue", "revenue", "marks")
        }

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        load, *small, marks = self._frames.values()
        yield load
        yield Horizontal(*small, id="figure-small")
        yield Horizontal(self._sellers, marks, id="figure-lists")

    def update_content(self) -> None:
        """Update everything."""
        self._rows = figure_rows(self.model)
        self._find_period()
        room = max(3, round(TABLE_SHARE * self.size.height) - BORDERS)
        self.query_one("#figure-lists").styles.height = BORDERS + min(room, len(self._rows) + 1)
        self._table.update_content()
        visible = self._table.visible_range
        self._sellers.label("Sellers", "Up and Down choose", foot=(Span(visible, Tone.DIM),))
        self._show_marks()

        if (row := self._table.table.chosen) is None:
            for frame in self._frames.values():
                frame.show([])
            self._frames["load"].label("Load")
            self._frames["load"].show([(Span("No seller has reported yet.", Tone.DIM),)])
        else:
            self._show_load(row)
            self._show_small_charts(row)

    def on_live_table_moved(self) -> None:
        """Show the charts of another seller."""
        self.update_content()

    def view(self) -> View:
        """Return each seller's quarter hours, for an export."""
        clock = self._period.clock
        midnight_s = self._period.begin_s - (self._period.begin_s + clock.offset_s) % (24 * HOUR_S)
        first_s = midnight_s if not self.model.run.began_us else 0
        rows = (
            (
                row.name,
                f"{(number * QUARTER_S - first_s) / HOUR_S:g}",
                *(_cell(lambda w: f"{w / 1_000:.3f}", w) for w in (each.power_w, each.limit_w)),
                _cell(_plain_sum, each.price),
                *(_cell(str, cars) for cars in (each.taken, each.queue)),
                _cell(_plain_sum, each.revenue),
            )
            for row in self._table.table.rows.values()
            for number, each in sorted(row.quarters.items())
        )
        return view_of(self.model, self.NAME, columns=EXPORTED, rows=rows)

    def _find_period(self) -> None:
        """Choose the whole quarter hours of the timeline, or else the hours with figures."""
        model = self.model
        viewer = self.dashboard.viewer
        if isinstance(viewer, Playback):
            timeline = viewer.timeline
            clock, begin_s, end_s, _, now_s, self._marks, _ = timeline
        else:
            clock = DayClock.of(model.run, now_us=model.now_us)
            now_s = clock.time_s(model.run.ended_us or model.now_us)
            known = self._rows[0].quarters if self._rows else ()
            begin_s = min((now_s, *(QUARTER_S * each for each in known)))
            end_s = (now_s // HOUR_S + 1) * HOUR_S
            self._marks = model.figures.marks
        first = math.floor(max(begin_s, now_s - (QUARTERS_KEPT - 1) * QUARTER_S) / QUARTER_S)
        end = max(first + 1, min(first + QUARTERS_KEPT, math.ceil(end_s / QUARTER_S)))
        self._period = TimeAxis(clock, first * QUARTER_S, end * QUARTER_S, 1)

    def _show_load(self, row: FigureRow) -> None:
        frame = self._frames["load"]
        loads_w = _series(row, "power_w")
        title = LOAD_TITLES.get(row.name, f"Load of {row.name}")
        if not loads_w and row.now.power_w is None:
            frame.label(title)
            frame.show([(Span("Only charging sites and feeders have a load.", Tone.DIM),)])
            return

        now = row.state
        if row.now.power_w is not None:
            limit = "" if row.now.limit_w is None else f" of {kw_text(row.now.limit_w)}"
            now = f"{kw_text(row.now.power_w)}{limit} kW now"
        peak: Line = ()
        if any(loads_w.values()):
            number = max(loads_w, key=lambda each: round(loads_w[each], -2))
            peak = (
                Span("peak ", Tone.DIM),
                Span(f"{kw_text(loads_w[number])} kW", Tone.STRONG),
                Span(f" at {self._period.clock.text(number * QUARTER_S)}", Tone.DIM),
            )
        head = (Span(title, Tone.STRONG), Span(f"  {now}", Tone.OK))
        frame.show_edges(head, right=peak, foot=self._legend(loads_w))
        chart = FigureChart(values=loads_w, limits=_series(row, "limit_w"), text=_scale_kw)
        self._draw(frame, chart, row, is_labelled=True)

    def _legend(self, loads_w: dict[int, float]) -> Line:
        signs = self.signs
        entries = [
            (signs.bars[-1], Tone.BAR, "kW by quarter hours"),
            (signs.box[LEFT | RIGHT], LIMIT, "limit"),
            *((signs.of(sign), sign.tone, kind) for kind, sign in MARKS.items()),
        ]
        if min(loads_w.values(), default=0) < 0:
            entries.insert(1, (signs.bars[-1], Tone.MARK, "sold by cars"))
        pairs = ((Span(f" {sign}", tone), Span(f" {it} ", Tone.DIM)) for sign, tone, it in entries)
        return tuple(span for pair in pairs for span in pair)

    def _show_small_charts(self, row: FigureRow) -> None:
        now = row.now
        is_sum = row.rank < 2
        mean = "mean " if is_sum else ""
        asked = "" if now.price is None else price(now.price)
        prices = (f"{mean}{asked}/{price_unit(row.role)}", asked) if asked else ()
        taken = () if now.taken is None else (f"{now.taken} of {row.places}", f"{now.taken}")
        queue = () if now.queue is None else (f"{now.queue} waiting", f"{now.queue}")
        revenue = () if now.revenue is None else (money(now.revenue), tokens(now.revenue, digits=0))
        chart = partial(FigureChart, text=_scale_number)
        sums = partial(FigureChart, text=_scale_money)
        charts = (
            ("price", "Price", prices, partial(sums, tones=(Tone.MARK,), is_level=True)),
            ("taken", "In use", taken, partial(chart, top=row.places, tones=(Tone.INFO,))),
            ("queue", "Queues", queue, partial(chart, top=1, tones=(Tone.WARN,))),
            ("revenue", "Revenue", revenue, partial(sums, tones=(Tone.BAR, Tone.OK))),
        )
        for name, title, notes, new_chart in charts:
            frame = self._frames[name]
            foot = _pending_line(row) if name == "revenue" else ()
            frame.label(title, *map(self.signs.plain, notes), foot=foot)
            if (values := _series(row, name)) or notes:
                self._draw(frame, new_chart(values=values), row)
            else:
                is_hidden = name != "taken" and not self.model.run.began_us
                text = "The seller does not tell this viewer." if is_hidden else "None."
                frame.show(paragraph(text, max(1, frame.size.width), Tone.DIM))

    def _draw(
        self, frame: TitledFrame, chart: FigureChart, row: FigureRow, *, is_labelled: bool = False
    ) -> None:
        """Draw a chart. A small one of a single seller only has that seller's marks."""
        columns, rows = frame.size
        if columns > SCALE and rows:
            axis = self._period._replace(columns=columns - SCALE)
            has_all = is_labelled or row.rank < 2
            marks = [each for each in self._marks if has_all or each.name == row.name]
            draw = partial(chart_lines, rows=rows, marks=marks, is_labelled=is_labelled)
            frame.show(draw(chart, axis, self.signs))

    def _show_marks(self) -> None:
        frame = self._frames["marks"]
        columns, rows = frame.size
        frame.label("Changes and faults")
        lines = mark_lines(
            self._marks,
            self._period.clock,
            self.signs,
            now_us=self.model.now_us,
            columns=columns,
            rows=rows,
        )
        frame.show(lines or [(Span("None so far.", Tone.DIM),)])

    def _columns(self) -> Iterator[Column[FigureRow]]:
        yield Column(
            name="seller",
            width=14,
            text=lambda row: f"{row.name} ({row.state})" if row.state else row.name,
            key=lambda row: (row.rank, row.name),
            tone=_name_tone,
        )
        for name, figure, width, rank, text in (
            ("kW", "power_w", 6, 0, lambda row: kw_text(row.now.power_w)),
            ("limit", "limit_w", 6, 3, lambda row: kw_text(row.now.limit_w)),
            ("price", "price", 9, 0, lambda row: price_text(row.now.price, row.role)),
            ("in use", "taken", 7, 1, lambda row: f"{row.now.taken}/{row.places}"),
            ("queue", "queue", 6, 2, lambda row: str(row.now.queue)),
            ("revenue", "revenue", 8, 0, lambda row: tokens(row.now.revenue)),
        ):
            yield Column(
                name=name,
                width=width,
                text=partial(_figure_text, figure, text),
                key=partial(_figure_key, figure),
                right=True,
                rank=rank,
            )
        yield Column(
            name="pending",
            width=8,
            text=partial(_figure_text, "revenue", lambda row: tokens(row.pending)),
            key=lambda row: row.pending,
            right=True,
            rank=1,
        )
        yield Column(
            name="day",
            head="use",
            width=GAUGE_COLUMNS,
            text=lambda _: "",
            draw=self._usage,
            grows=True,
            rank=4,
        )

    def _usage(self, row: FigureRow, columns: int) -> Line:
        """Return a gauge of the load or the places in use, and a small chart if it fits."""
        now = row.now
        used, whole = (now.power_w, now.limit_w) if now.limit_w else (now.taken, row.places)
        tone = Tone.WARN if whole and (used or 0) >= 0.95 * whole else Tone.OK
        bar: Line = (Span(" " * GAUGE_COLUMNS),)
        if whole:
            bar = gauge(
                max(0, used or 0), whole, columns=GAUGE_COLUMNS, signs=self.signs, tone=tone
            )
        axis = self._period._replace(columns=columns - GAUGE_COLUMNS - 1)
        if axis.columns < SPARKLINE_COLUMNS_MIN:
            return bar
        values = _series(row, "power_w") or _series(row, "taken") or _series(row, "queue")
        return (*bar, Span(f" {sparkline(values, axis, self.signs)}", Tone.BAR))


def _series(row: FigureRow, figure: str) -> dict[int, float]:
    values = ((number, getattr(each, figure)) for number, each in row.quarters.items())
    return {number: value for number, value in values if value is not None}


def _pending_line(row: FigureRow) -> Line:
    if not row.pending or row.now.revenue is None:
        return ()
    return Span(tokens(row.pending), Tone.STRONG), Span(" pending", Tone.DIM)


def _name_tone(row: FigureRow) -> Tone:
    if row.state:
        return Tone.ERROR if row.state == "offline" else Tone.WARN
    return Tone.STRONG if row.rank < 2 else Tone.PLAIN


def _figure_text(figure: str, text: Callable[[FigureRow], str], row: FigureRow) -> str:
    return "-" if getattr(row.now, figure) is None else text(row)


def _figure_key(figure: str, row: FigureRow) -> float:
    return getattr(row.now, figure) or 0


def _cell(text: Callable[[float], str], value: float | None) -> str:
    return "" if value is None else text(value)


def _plain_sum(amount: float) -> str:
    return exact(round(amount)).replace(" ", "")


def _scale_number(value: float) -> str:
    if value >= 100_000:
        return f"{value / 1_000:.0f}k"
    return f"{value:.0f}" if value >= 10 else f"{value:.2g}"


def _scale_kw(power_w: float) -> str:
    return _scale_number(power_w / 1_000)


def _scale_money(amount: float) -> str:
    return _scale_number(amount / TOKEN) if amount >= 10 * TOKEN else tokens(round(amount))
