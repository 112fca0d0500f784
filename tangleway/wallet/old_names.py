"""Earlier names, which programs may still import from the package."""

from tangleway.wallet.account_group import AccountGroup

Purse = AccountGroup
