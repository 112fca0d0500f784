"""The errors of this package.

```
InputError (ledger_core)
└── RecordSettingsError   the settings lack data that a record needs
```
"""

from ledger_core import InputError


class RecordSettingsError(InputError):
    """The settings lack data that a record needs."""
