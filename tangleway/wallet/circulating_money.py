"""Tokens in circulation: the tokens that a treasury has issued, and that have not returned to it.

All tokens of a network are created at once for its treasury. They are issued as prepaid credit by
the treasury's owner, and return when somebody pays the treasury. So the state of this one account
shows whether the credit is trustworthy, to everybody who asks a node.

The treasury's key may have been replaced by a successor. Then the successor is the treasury, and
the earlier key counts only until its replacement.
"""

from collections import Counter
from dataclasses import dataclass

from tangleway.node.client import successions
from tangleway.wallet.account_statement import Event, StatementLine, statement
from tangleway.wallet.ledger_port import WalletLedger


@dataclass(frozen=True, slots=True, kw_only=True)
class Circulation:
    """The distribution of a network's tokens. All amounts are in base units."""

    supply: int
    """The whole supply."""
    treasury: int
    """The treasury's balance."""
    held: int
    """Amount in open holds (reserved money). When a hold closes, it goes to the payer or the
    payee."""
    handed_out: int
    """Total of all payments from the treasury."""
    spent_back: int
    """Total of all payments to the treasury."""
    first: int
    """Position of the first record that these totals include. The node has pruned earlier
    records."""

    @property
    def circulating(self) -> int:
        """All tokens in accounts and holds (reserved money), without those of the treasury."""
        return self.supply - self.treasury


async def circulation(ledger: WalletLedger, treasury: bytes) -> Circulation:
    """Return the distribution of a network's tokens.

    Args:
        ledger: The node.
        treasury: The account that got all tokens in the genesis record, 32 bytes.

    Raises:
        UnavailableError: The node is offline.
    """
    info = await ledger.info()
    changes = await successions(ledger, treasury)
    keys = [treasury, *(change.key for change in changes)]
    ends = [*(change.position for change in changes), info.size]

    lines: list[StatementLine] = []
    for key, end in zip(keys, ends, strict=True):
        of_key = await statement(ledger, key, after=info.first - 1, latest=info.size)
        lines += [line for line in of_key if line.position < end]
    # A payment from one treasury key to the next one is in both statements, and issues nothing.
    statements = Counter(line.position for line in lines)
    lines = [line for line in lines if statements[line.position] == 1]

    paid = sum(line.amount for line in lines if line.event in (Event.PAID, Event.SETTLED))
    received = sum(line.amount for line in lines if line.event in (Event.RECEIVED, Event.EARNED))
    return Circulation(
        supply=info.supply,
        treasury=(await ledger.account(keys[-1])).balance,
        held=info.holds,
        handed_out=paid,
        spent_back=received,
        first=info.first,
    )
