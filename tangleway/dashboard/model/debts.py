"""The open debts that agents report; see `tangleway.runtime.debts`."""

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from ledger_core import format_money
from tangleway.dashboard.model.numbers import whole
from tangleway.dashboard.plain_text import LINE_LENGTH_MAX, NAME_LENGTH_MAX, plain

DEBTS_KEPT = 20
"""Maximum number of debts kept for one agent; agents report no more."""

REPORTS_KEPT = 1_000
"""Maximum number of agents whose debts are kept, because anybody can publish on a broker."""

REPORT_VALID_US = 10_000_000
"""How long a report counts. Agents repeat it each second, as long as they have debts. [µs]"""

OVERDUE_S = 60
"""The age from which a debt raises an alert: longer than a node's restart. [s]"""

KEY_LENGTH = 64
"""Number of hexadecimal digits of an account's key."""

PURPOSES = {
    "payout": "for trip tokens",
    "token_sale": "for trip tokens",
    "refund": "as a refund",
    "voucher": "by a signed voucher",
    "promise": "at most, for parking",
    "visitor_refund": "as a refund",
    "unbilled": "at most, for unbilled energy",
}
"""What each kind of debt is for."""


class ShownDebt(msgspec.Struct, frozen=True, kw_only=True):
    """One open debt."""

    id: str
    """The public id of the session, request or sale."""
    kind: str
    debtor: str
    """The key or name of the account that owes."""
    creditor: str
    """The key or name of the account that is owed."""
    amount: int
    """The amount. [base units]"""
    age_s: int
    """How long it has been open. [s]"""
    obstacle: str
    """Why the latest attempt to pay it has failed."""

    @property
    def is_overdue(self) -> bool:
        """Whether it should be paid by now; unbilled energy waits for the next sale."""
        return self.age_s >= OVERDUE_S and self.kind != "unbilled"

    def sentence(self, name_of: Callable[[str], str]) -> str:
        """Return the debt as text, given a function that names an account by its key."""
        debtor, creditor = (
            name_of(each) if len(each) == KEY_LENGTH else each
            for each in (self.debtor, self.creditor)
        )
        purpose = PURPOSES.get(self.kind, self.kind)
        text = f"{debtor} owes {creditor} {format_money(self.amount)} {purpose} ({self.id})"
        return f"{text}: {self.obstacle}" if self.obstacle else text


class DebtReport(msgspec.Struct, frozen=True, kw_only=True):
    """The latest message of one agent about its debts."""

    heard_us: int
    """When it arrived. [µs]"""
    debts: tuple[ShownDebt, ...]
    """The oldest debts."""
    more: int
    """The number of the agent's open debts that are not in `debts`."""


def read_report(agent: str, fields: Mapping[str, Any], at_us: int) -> DebtReport:
    """Return the report in an agent's telemetry; whatever is invalid is left out."""
    listed = fields.get("debts")
    debts = tuple(
        ShownDebt(
            id=plain(each.get("id"), NAME_LENGTH_MAX),
            kind=plain(each.get("kind"), NAME_LENGTH_MAX),
            # A side that is not named is the reporting agent itself.
            debtor=plain(each.get("debtor"), NAME_LENGTH_MAX) or agent,
            creditor=plain(each.get("creditor"), NAME_LENGTH_MAX) or agent,
            amount=whole(each.get("amount")),
            age_s=whole(each.get("age_s")),
            obstacle=plain(each.get("obstacle"), LINE_LENGTH_MAX),
        )
        for each in (listed[:DEBTS_KEPT] if isinstance(listed, list) else ())
        if isinstance(each, dict)
    )
    more = max(0, whole(fields.get("count")) - len(debts))
    return DebtReport(heard_us=at_us, debts=debts, more=more)
