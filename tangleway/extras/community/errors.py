"""The errors of this package.

```
InputError (ledger_core)
└── CommunityError        settings, readings or a bill are wrong, ambiguous or incomplete
DamagedError (ledger_core)
└── IssuedBillsError      the bills that were issued for a month cannot be read
```
"""

from ledger_core import DamagedError, InputError


class CommunityError(InputError):
    """Settings, readings or a bill are wrong, ambiguous or incomplete."""


class IssuedBillsError(DamagedError):
    """The bills that were issued for a month cannot be read."""
