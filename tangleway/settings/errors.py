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

    file = ""
    """The file whose table failed its check; empty for other errors."""
    detail = ""
    """The message without file and line, if that is known."""
    key = ""
    """The key with which `detail` begins, such as `outlets[2].name`; empty if there is none."""
    lacks_key = False
    """Whether the table at `key` lacks a required key."""


class KeyFileError(InputError):
    """A key file is invalid; the message never shows its content."""
