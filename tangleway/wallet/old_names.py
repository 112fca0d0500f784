"""Earlier names, which programs may still import from the package."""

from tangleway.wallet.account_group import AccountGroup
from tangleway.wallet.account_statement import StatementLine
from tangleway.wallet.errors import ForeignLedgerError, PaymentDeclinedError
from tangleway.wallet.ledger_port import WalletLedger

Purse = AccountGroup
Entry = StatementLine
NetworkMismatchError = ForeignLedgerError
PaymentRefusedError = PaymentDeclinedError
LedgerPort = WalletLedger
