"""The screen of the ledger: supply, rates, and validators."""

from textual.app import ComposeResult

from tangleway.dashboard.drawing.ledger_lines import ledger_lines
from tangleway.dashboard.screens.pane import Pane
from tangleway.dashboard.screens.transactions import transaction_list
from tangleway.dashboard.widgets.painted import Painted


class LedgerPane(Pane):
    """The ledger as reported by its node."""

    NAME = "ledger"

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield Painted(id="ledger-lines", classes="from-ledger")
        yield transaction_list(self, id="ledger-list")

    def update_content(self) -> None:
        """Update everything."""
        lines = ledger_lines(self.model, self.signs, window_s=self.window_s)
        upper = self.query_one(Painted)
        upper.styles.height = len(lines)
        upper.show(lines)
        super().update_content()
