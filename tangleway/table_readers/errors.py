"""The errors of this package.

```
InputError (ledger_core)
└── PastFileError   a file of sessions or prices is unreadable or ambiguous
```
"""

from ledger_core import InputError


class PastFileError(InputError):
    """A file of sessions or prices cannot be read, or is ambiguous."""
