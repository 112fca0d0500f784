"""The errors of this package, all caused by files with mistakes.

```
InputError (ledger_core)
├── EndpointError     an address is invalid, or not on this machine
├── SettingsError     a settings file is missing, not TOML, or has an unknown key or wrong value
└── KeyFileError      a key file is missing, incomplete, or readable by other users
UnavailableError (ledger_core)
└── PortInUseError    another program uses the port
```
"""

from ledger_core import InputError
from tangleway.basics.errors import EndpointError as EndpointError, PortInUseError as PortInUseError


class SettingsError(InputError):
    """A settings file is invalid; the message names the file, the key and the valid values."""

    detail = ""
    """The message without file and line, for a site's file."""


class KeyFileError(InputError):
    """A key file is invalid; the message never shows its content."""
