"""The page of a sale in an owner's journals, and the question before its refund."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from tangleway.dashboard.drawing.booked_sales import sale_lines, sale_name, sale_summary, sums_text
from tangleway.dashboard.drawing.page import row
from tangleway.dashboard.drawing.sequence import sequence_lines
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone
from tangleway.dashboard.model import ShownSession
from tangleway.dashboard.past_sales import BookedSession, JournalSales
from tangleway.dashboard.periods import Period
from tangleway.dashboard.screens.confirm import ConfirmScreen, refuse_second_refund
from tangleway.dashboard.screens.pane import Dashboard, Pane
from tangleway.dashboard.widgets.linked_text import LinkedText
from tangleway.dashboard.widgets.painted import Painted
from tangleway.records.listed_sales import SALE


class SalePagePane(Pane):
    """One row of the journals, and its negotiation if this dashboard has seen it."""

    NAME = "sale"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("b", "refund", "Refund"),
        Binding("escape", "app.back", "Back", key_display="Esc"),
        # These work as everywhere, but rarely have a use here.
        Binding("enter", "app.open", "Open", show=False),
        Binding("slash", "app.find", "Find", show=False),
    ]

    _session: BookedSession
    _period: Period
    _tab = "sessions"

    def __init__(self, dashboard: Dashboard, past: JournalSales) -> None:
        super().__init__(dashboard)
        self._past = past

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield Painted(id="sale-trail")
        yield LinkedText(id="sale-text")

    @property
    def tab(self) -> str:
        return self._tab

    @property
    def subject(self) -> str:
        """The id of the receipt."""
        return self._session.receipt

    @property
    def chosen(self) -> PageLink | None:
        """The target of the selected link."""
        return self.query_one(LinkedText).chosen

    def enter(self, session: BookedSession, period: Period, *, tab: str = "sessions") -> None:
        """Open the page of a row of a period; Escape leads back to the screen `tab`."""
        self._session = session
        self._period = period
        self._tab = tab
        self.query_one(LinkedText).begin([])
        self.dashboard.action_go(self.NAME)

    def take_focus(self) -> None:
        """Move the keyboard focus to the text."""
        self.query_one(LinkedText).focus()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Return whether this screen offers a key now."""
        return action != "refund" or self._session.sale.kind == SALE

    def action_refund(self) -> None:
        """Ask for an amount and a reason, then refund the sale."""
        ask_for_refund(self, self._past, self._session)

    def update_content(self) -> None:
        """Show the sale as it is now: it may have been refunded meanwhile."""
        rows = read.rows if (read := self._past.request(self._period)) else ()
        key = self._session.dialogue
        self._session = next((each for each in rows if each.dialogue == key), self._session)
        trail = (Span(f" {self._tab} / ", Tone.DIM), Span(sale_name(self._session), Tone.STRONG))
        self.query_one(Painted).show(self.signs.show([trail]))
        lines = [
            *sale_lines(self._session, columns=self.dashboard.size.width - 1),
            *self._negotiation_lines(),
        ]
        self.query_one(LinkedText).show(self.signs.show(lines))

    def _negotiation_lines(self) -> list[Line]:
        key = self._session.dialogue
        columns = self.dashboard.size.width - 2
        seen = next((it for it in self.model.sessions.values() if it.number == key), None)
        if seen is None or not seen.moves:
            return []
        link = Span("messages and transactions", Tone.PLAIN, PageLink("session", seen.dialogue))
        diagram = sequence_lines(self.model, seen, self.signs, columns=columns)
        return [row("details", link), (), *((Span(" "), *line) for line in diagram)]


def ask_for_refund(pane: Pane, past: JournalSales, session: ShownSession | None) -> None:
    """Refund a sale after a question, or say why that is not possible."""
    if not isinstance(session, BookedSession) or session.sale.kind != SALE:
        pane.notify(past.trouble or "select a finished sale first", markup=False)
        return
    sale = session.sale
    name = sale_name(session)
    if sale.refunded and not sale.is_by_bank:
        refuse_second_refund(pane.app, name, sums_text({sale.currency: sale.refunded}))
        return
    if not sale.amount:
        pane.notify(f"{name} was free", markup=False)
        return

    async def refund(fields: dict[str, str]) -> str:
        return (await past.refund(sale, **fields)).replace(f"receipt {session.receipt}", name)

    details = sale_summary(session)
    pane.app.push_screen(ConfirmScreen(f"Refund {name}?", details, asks_amount=True, send=refund))
