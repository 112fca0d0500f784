"""The sessions screen: all sales, and the selected one from its request to its settlement."""

from collections import Counter
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical

from ledger_core.units import US_PER_S
from tangleway.basics.staff_text import staff_text
from tangleway.dashboard.drawing.bar import seen_since
from tangleway.dashboard.drawing.followed_purchase import STAYS_S
from tangleway.dashboard.drawing.sale_figures import offer_lines, payment_lines
from tangleway.dashboard.drawing.sequence import sequence_lines
from tangleway.dashboard.drawing.session_columns import export_columns, session_columns
from tangleway.dashboard.drawing.sessions_title import sessions_title
from tangleway.dashboard.drawing.spans import Line, Span, Tone
from tangleway.dashboard.drawing.table import SortedTable
from tangleway.dashboard.drawing.words import price_unit
from tangleway.dashboard.export import View
from tangleway.dashboard.model import ShownSession, count
from tangleway.dashboard.model.numbers import whole
from tangleway.dashboard.screens.pane import Dashboard, Pane
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted
from tangleway.dashboard.widgets.titled_frame import BORDERS, TitledFrame

# The diagram's usual height. After long bargaining it grows, until the table has these rows.
DIAGRAM_ROWS = 17
TABLE_ROWS_MIN = 6

SUMS_ROWS = 3
"""The height for a sale without a diagram."""

FIGURES_FROM_COLUMNS = 110
"""A narrower terminal shows no figures beside the diagram."""

VERBS = {"charge": "charges at", "park": "parks at", "toll": "pays a toll at"}


class SessionsPane(Pane):
    """A table of sales. If the terminal is too small for the diagram, Enter opens it."""

    NAME = "sessions"
    SOURCE: ClassVar[str] = "broker"
    """Where the rows come from."""
    BINDINGS: ClassVar[list[BindingType]] = [Binding("v", "quotes", "Quotes")]

    def __init__(self, dashboard: Dashboard) -> None:
        super().__init__(dashboard)
        self._shows_quotes = False
        self.has_selected = False
        self.sessions = self.new_table()
        self._head = Painted(id="sale-head")
        self._list = LiveTable(self.sessions, self._listed, id="session-table", source=self.SOURCE)
        self._sales = TitledFrame(dashboard, self._list, id="sale-list")
        self._diagram, self._offers, self._payment = (
            TitledFrame(dashboard, Painted(classes="from-broker"), id=f"sale-{name}")
            for name in ("diagram", "offers", "payment")
        )
        self._figures = Vertical(self._offers, self._payment, id="sale-figures")
        self._details = Horizontal(self._diagram, self._figures)

    def new_table(self) -> SortedTable[ShownSession]:
        return SortedTable(
            session_columns(lambda: self.model),
            lambda session: session.dialogue,
            sort="time",
            descending=True,
            signs=self.signs,
        )

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield self._head
        yield self._sales
        yield self._details

    def action_quotes(self) -> None:
        """Show or hide the negotiations that have not led to an agreement."""
        self._shows_quotes = not self._shows_quotes
        self.update_content()

    def on_live_table_moved(self) -> None:
        """Show the sale that the user has selected, and stay on it."""
        self.has_selected = True
        self.update_content()

    def update_content(self) -> None:
        """Update everything. Until the user selects a sale, each is followed to its end."""
        shown = self.sessions.chosen
        over_us = self.model.now_us - STAYS_S * US_PER_S
        if not self.has_selected and shown and shown.ended and shown.since_us < over_us:
            self.sessions.cursor = None
        super().update_content()
        visible = (Span(self._list.visible_range, Tone.DIM),)
        self._sales.show_edges(self.title_line(), right=visible, foot=self.foot_line())
        self._head.styles.height = len(head := self.head_lines())
        self._head.show(self.signs.show(head))

        session = self.detailed()
        self._details.display = session is not None and self.screen.has_class("-tall")
        self._figures.display = self.dashboard.size.width >= FIGURES_FROM_COLUMNS
        if session is not None and self._details.display:
            self._show_diagram(session)
            self._show_figures(session)

    def view(self) -> View:
        """Return all sessions that match the filter, hidden quotes included."""
        shown = self.sessions
        sort = shown.columns[shown.sort_index].name
        table = SortedTable[ShownSession](
            export_columns(shown.columns),
            lambda session: session.dialogue,
            sort="sess" if sort == "time" else sort,
            descending=shown.descending,
            names=shown.names,
        )
        table.wanted = shown.wanted
        table.update_rows(self.all_sessions())
        return self._table_view(table)

    def all_sessions(self) -> list[ShownSession]:
        """Return the rows, hidden quotes included."""
        return list(self.model.sessions.values())

    def detailed(self) -> ShownSession | None:
        """Return the session that is drawn below the table."""
        return self.sessions.chosen

    def head_lines(self) -> list[Line]:
        """Return the lines above the table: outside a scenario, what it cannot know."""
        if self.model.run.began_us or not self.model.now_us:
            return []
        text = (
            f" Only sales {seen_since(self.model)} are listed; each seller's machine has them all."
        )
        return [(Span(text, Tone.DIM),)]

    def title_line(self) -> Line:
        return sessions_title(self.model)

    def foot_line(self) -> Line:
        """Return the number of quotes, and the key that shows or hides them."""
        quotes = Counter(each.service for each in self.model.sessions.values() if each.is_quote)
        if not quotes:
            return ()
        kinds = ", ".join(f"{number} {name}" for name, number in quotes.most_common(3))
        state, action = ("shown", " hide") if self._shows_quotes else ("hidden", " show")
        text = f"{count(quotes.total(), 'quote')} {seen_since(self.model)}, {state}: {kinds}  "
        return Span(text, Tone.DIM), Span("v", Tone.MARK), Span(action)

    def _listed(self) -> list[ShownSession]:
        return [each for each in self.all_sessions() if self._shows_quotes or not each.is_quote]

    def _show_diagram(self, session: ShownSession) -> None:
        frame = self._diagram
        rows = max(DIAGRAM_ROWS, self.size.height // 2)
        rows = rows if session.moves else SUMS_ROWS
        lines = sequence_lines(self.model, session, self.signs, columns=frame.size.width, rows=rows)
        rows = max(rows, min(len(lines), self.size.height - TABLE_ROWS_MIN - BORDERS))
        self._details.styles.height = rows + BORDERS

        verb = "asks" if session.is_quote else VERBS.get(session.service, "buys from")
        title = (
            Span(session.buyer or "A buyer", Tone.STRONG),
            Span(f" {verb} "),
            Span(session.seller, Tone.STRONG),
        )
        note = f"ended: {staff_text(session.reason)}" if session.ended and session.reason else ""
        note = "Enter shows the rest" if len(lines) > rows else note
        frame.show_edges(title, foot=(Span(note, Tone.DIM),))
        frame.show(lines)

    def _show_figures(self, session: ShownSession) -> None:
        columns, rows = self._payment.size
        model = self.model
        signs = self.signs
        offers = offer_lines(model, session, signs, columns=columns)
        self._offers.display = bool(offers)
        self._offers.styles.height = len(offers) + BORDERS
        self._offers.label("Offers compared", price_unit(session))
        self._offers.show(offers)

        signed = [whole(each.body.get("index")) + 1 for each in session.vouchers[-1:]]
        self._payment.label("Payment", *(f"{count(it, 'voucher')}, off-ledger" for it in signed))
        self._payment.show(payment_lines(model, session, signs, columns=columns, rows=rows))
