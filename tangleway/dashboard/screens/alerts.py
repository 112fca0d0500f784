"""The screen with all alerts in full. For a town or a fleet, it also lists who should be there."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from ledger_core import TanglewayError, currency_in_use, format_sum
from tangleway.alerts.alert import AlertCode
from tangleway.basics.quantity_text import rough_duration
from tangleway.basics.text_width import cell_len
from tangleway.basics.visible_text import visible
from tangleway.dashboard.drawing.alert_texts import alert_lines, explanation, sign_of
from tangleway.dashboard.drawing.alerts_bar import alerts_bar, is_informed
from tangleway.dashboard.drawing.query import parse
from tangleway.dashboard.drawing.spans import Line, Span, Tone
from tangleway.dashboard.drawing.table import Column, SortedTable
from tangleway.dashboard.drawing.words import latest_outcome
from tangleway.dashboard.model import WELL, RosterRow, roster_of, tokens, urgency
from tangleway.dashboard.screens.alert_places import PLACE_KEYS, AlertPlace, PlacesPane, place_of
from tangleway.dashboard.screens.confirm import ConfirmScreen
from tangleway.dashboard.screens.pane import Dashboard, Pane
from tangleway.dashboard.widgets.alert_list import AlertList
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted
from tangleway.dashboard.widgets.titled_frame import TitledFrame

# The cells that a frame takes, with its padding.
FRAME_WIDTH = 4
FRAME_HEIGHT = 2

NAME_WIDTH_MIN = 8

LIST_ROWS_MIN = 6
"""The rows that the alerts keep, with their frame, however long an explanation is."""

ROSTER_ROWS_MIN = 7
"""The rows that the roster keeps, with its frame, however many alerts there are."""


class AlertsPane(Pane):
    """The alerts, what to do about the chosen one, and a row for each part; the worst come first.

    Args:
        forget: Removes a seller from the town, and returns a sentence about that. None unless the
            dashboard has the folder of `ledger run`.
    """

    NAME = "alerts"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("tab", "next_list", "List", key_display="Tab"),
        Binding("d", "forget", "Has left"),
        Binding("1", "first_screen", "Screens", key_display="1-7"),
        *(Binding(key, f"at_place({key!r})", show=False) for key in PLACE_KEYS),
    ]

    def __init__(self, dashboard: Dashboard, forget: Callable[[str], str] | None) -> None:
        super().__init__(dashboard)
        self._forget = forget
        self._rows: list[RosterRow] = []
        self._shape: tuple[int, bool, bool] | None = None
        self._list = AlertList(self.update_content)
        table = SortedTable(self._columns(NAME_WIDTH_MIN), lambda row: row.name, signs=self.signs)
        self._table = LiveTable(table, lambda: self._rows, id="roster")
        self._top_frame = TitledFrame(dashboard, self._list, leads_to=self.NAME, id="alert-frame")
        self._help_frame = TitledFrame(dashboard, Painted(), id="alert-help")
        self._lower_frame = TitledFrame(
            dashboard, self._table, leads_to="agents", id="roster-frame"
        )

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield self._top_frame
        yield self._help_frame
        if self.dashboard.is_on_call:
            yield self._lower_frame

    def own_bar(self, *, playback_state: str, columns: int) -> Line | None:
        """Return the line that replaces status bar and tabs above a roster."""
        if not self.dashboard.is_on_call:
            return None
        return alerts_bar(
            self.model,
            roster_of(self.model),
            self.signs,
            playback_state=playback_state,
            columns=columns,
        )

    def update_content(self) -> None:
        """Update both lists. The roster keeps a few rows, and more while it has the focus."""
        rows = self.size.height or self.dashboard.size.height
        if not self.dashboard.is_on_call:
            self._show_alerts(rows)
            return
        self._show_alerts(rows * 2 // 5 if self._table.has_focus else rows - ROSTER_ROWS_MIN)
        self._show_roster()

    def on_resize(self) -> None:
        """Divide the new height."""
        if self.is_seen:
            self.update_content()

    def _show_roster(self) -> None:
        model = self.model
        rows = roster_of(model)
        self._rows = rows
        longest = max([NAME_WIDTH_MIN, *(cell_len(each.name) for each in rows)])
        name_width = min(longest, self.dashboard.size.width // 6)
        if (shape := (name_width, model.is_fleet, bool(model.cars()))) != self._shape:
            self._table.table.columns = self._columns(name_width)
            self._shape = shape
            self._table.table.sort_index = 0
            self._table.refresh()
        if not self._table.has_focus:
            self._table.table.cursor = None  # It begins at the worst row.
        self._table.update_content()
        well = sum(each.state == WELL for each in rows)
        note = f"{well} of {len(rows)} are well"
        self._lower_frame.label("Who should be there", note, foot=self._chosen_outcome())

    def _chosen_outcome(self) -> Line:
        """Return the latest purchase or refusal of the chosen car, or else of any: rows cut it."""
        rows = [each for each in self._rows if each.latest]
        if not rows:
            return ()
        cursor = self._table.table.cursor
        row = max(rows, key=lambda each: (each.name == cursor, each.latest_us))
        outcome = latest_outcome(row.latest, age_us=self.model.now_us - row.latest_us)
        return (Span(f"{row.name}, {outcome}", Tone.PLAIN),)

    def _show_alerts(self, rows: int) -> None:
        model = self.model
        columns = self.dashboard.size.width - FRAME_WIDTH
        alerts = model.shown_alerts()
        query = parse(self.wanted or "")
        wanted = [each for each in alerts if query.matches(f"{each.subject} {each.text}")]

        draw = partial(alert_lines, model, signs=self.signs, columns=columns)
        self._list.choose_among(wanted)
        rows -= self._show_help(rows_max=rows - LIST_ROWS_MIN, columns=columns)
        used = self._list.show_alerts(draw, rows_max=max(2, rows - FRAME_HEIGHT))
        if not wanted:
            is_known = is_informed(model) or model.site.heard_us or model.run.ended_us
            calm = "Nothing is wrong." if is_known else "Waiting for everybody's report."
            self._list.show([(Span("No alert matches." if alerts else calm, Tone.DIM),)])

        frame = self._top_frame
        town = model.town if model.shows_town else None
        frame.styles.height = max(1, used) + FRAME_HEIGHT
        frame.colour(sign_of(alerts[0]).tone if alerts else Tone.PLAIN)
        place = f"{self._list.place + 1} of {len(wanted)}; the arrow keys show the others"
        notes = [] if self._list.is_complete else [place]
        frame.label("Alerts now", *notes, foot=(Span(town.posts, Tone.DIM),) if town else ())

    def _show_help(self, *, rows_max: int, columns: int) -> int:
        """Explain the chosen alert if that fits; return the rows that it takes."""
        alert = self._list.chosen
        is_chosen = not self._table.has_focus
        lines = explanation(self.model, alert, columns=columns) if alert and is_chosen else []
        lines = lines[-(rows_max - FRAME_HEIGHT) :] if rows_max > FRAME_HEIGHT else []
        frame = self._help_frame
        frame.display = bool(lines)
        if alert is None or not lines:
            return 0
        frame.styles.height = len(lines) + FRAME_HEIGHT
        frame.label("What to do", alert.kind, foot=self._place_hint())
        frame.show(lines)
        return len(lines) + FRAME_HEIGHT

    @property
    def _place(self) -> AlertPlace | None:
        """The outlet or barrier of the chosen alert, if this dashboard can command it."""
        alert = self._list.chosen
        if alert is None or self._table.has_focus:
            return None
        return place_of(alert, (it for it in self.siblings if isinstance(it, PlacesPane)))

    def _place_hint(self) -> Line:
        if (place := self._place) is None:
            return ()
        return (Span(f"the keys below act on {visible(place.label)}"),)

    @property
    def listed_keys(self) -> dict[str, str]:
        """The keys of the chosen alert's place."""
        place = self._place
        return {"enter": "Show"} | place.key_names if place else {}

    async def action_at_place(self, key: str) -> None:
        """Do what a key does at the chosen alert's place."""
        if (place := self._place) is not None:
            await place.press(key)

    @property
    def main_table(self) -> LiveTable | None:
        """The roster, if there is one."""
        return self._table if self.dashboard.is_on_call else None

    def _columns(self, name_width: int) -> tuple[Column[RosterRow], ...]:
        def tone(row: RosterRow) -> Tone:
            return Tone.PLAIN if row.state == WELL else sign_of(row.alert, is_known=False).tone

        def received(row: RosterRow) -> str:
            return (
                rough_duration(round((self.model.now_us - row.heard_us) / 1e6))
                if row.heard_us
                else "-"
            )

        column = Column[RosterRow]
        is_fleet = self.model.is_fleet
        sums = [] if is_fleet else [_sums("today", lambda row: row.sold_today, rank=3)]
        if self.model.cars():
            sums.append(_sums("balance", lambda row: row.balance, rank=1))
            sums.append(_sums("may spend", lambda row: row.limit_left, rank=2))
        return (
            column(
                name="!",
                width=2,
                text=lambda row: self.signs.of(sign_of(row.alert, is_known=row.is_known)),
                key=lambda row: (0, *urgency(row.alert)) if row.alert else (1,),
                tone=lambda row: sign_of(row.alert, is_known=row.is_known).tone,
            ),
            column(name="name", width=name_width + 1, text=lambda row: row.name, tone=tone),
            column(
                name="kind", width=10, text=lambda row: row.kind, tone=lambda _: Tone.DIM, rank=4
            ),
            column(
                name="state", width=8 if is_fleet else 11, text=lambda row: row.state, tone=tone
            ),
            column(
                name="signal" if is_fleet else "heard",
                width=7,
                text=received,
                key=lambda row: -row.heard_us,
                tone=tone,
                right=True,
            ),
            column(
                name="now",
                head=" now",
                width=22 if is_fleet else 18,
                text=lambda row: " " + "; ".join(filter(None, (row.activity, row.latest))),
                grows=True,
            ),
            *sums,
        )

    @property
    def subject(self) -> str:
        """The name in the chosen alert or row."""
        alert = self._list.chosen
        return alert.subject if alert and not self._table.has_focus else super().subject

    def look_for(self, text: str) -> None:
        """Only show matching alerts and rows."""
        super().look_for(text)
        self.update_content()

    def take_focus(self) -> None:
        """Move the keyboard focus to the alerts."""
        self._list.focus()

    def open_chosen(self) -> bool:
        """Open an outlet or a barrier, a seller's page, the ledger's screen, or else the log."""
        if (place := self._place) is not None:
            place.pane.open_place(place.name)
        elif not super().open_chosen():
            is_ledger = self.subject in {"ledger", *self.model.ledger.validators}
            self.dashboard.action_go("ledger" if is_ledger else "log")
        return True

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Offer keys only where they work."""
        if action == "at_place":
            return (place := self._place) is not None and parameters[0] in place.keys
        if action == "forget":
            return self._forget is not None
        return action not in {"next_list", "first_screen"} or self.dashboard.is_on_call

    def action_next_list(self) -> None:
        """Move the keyboard focus to the other list."""
        self.screen.focus_next()

    def action_first_screen(self) -> None:
        """Open the overview, whose tabs name all screens."""
        self.dashboard.action_go("overview")

    def action_forget(self) -> None:
        """Ask whether the chosen seller has left for good."""
        if not self.model.alerts.has(AlertCode.SILENT, name := self.subject):
            self.notify("select a silent seller first")
            return
        details = "Its alert ends. If it runs again, it is expected again."
        question = ConfirmScreen(f"Has {name} left for good?", details)
        self.app.push_screen(question, partial(self._forget_seller, name))

    async def _forget_seller(self, name: str, is_confirmed: bool | None) -> None:
        if is_confirmed and self._forget is not None:
            try:
                self.notify(await asyncio.to_thread(self._forget, name), markup=False)
            except TanglewayError as error:
                self.notify(str(error), severity="error", markup=False)


def _sums(name: str, amount: Callable[[RosterRow], int | None], *, rank: int) -> Column[RosterRow]:
    def text(row: RosterRow) -> str:
        if (value := amount(row)) is None:
            return ""
        return format_sum(value) if currency_in_use() else tokens(value)

    return Column(
        name=name,
        width=max(9, len(name) + 1),
        text=text,
        key=lambda row: amount(row) or 0,
        right=True,
        rank=rank,
    )
