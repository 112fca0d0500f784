"""The errors of this package.

```
InputError (ledger_core)
├── UnknownFakeError   there is no fake device with this name
└── FakeOptionError    an option or command of a fake device is invalid
UnavailableError (ledger_core)
└── FakeOfflineError   a fake device is not connected
```
"""

from ledger_core import InputError, UnavailableError


class UnknownFakeError(InputError):
    """There is no fake device of that name."""


class FakeOptionError(InputError):
    """An option or a command of a fake device is invalid."""


class FakeOfflineError(UnavailableError):
    """A fake device has no connection now; it reconnects by itself."""
