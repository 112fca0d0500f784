"""The errors of this package; those of drivers and places are in `tangleway.runtime`.

```
UnavailableError (ledger_core)
└── DriverError (tangleway.runtime)
    ├── DriverSilentError (tangleway.runtime)
    │   └── StationAwaitedError it has not connected and reported its state yet
    └── DriverImplausibleError  its meter value is implausible
RefusedError (ledger_core)
├── CallRefusedError           a device's request does not follow its protocol
└── DriverRefusedError (tangleway.runtime)
    └── StartRefusedError      it does not start for the cable that is in
```
"""

from ledger_core import RefusedError
from tangleway.runtime import (
    DriverError as DriverError,
    DriverFaultedError as DriverFaultedError,
    DriverRefusedError as DriverRefusedError,
    DriverSilentError as DriverSilentError,
    UnknownDriverError as UnknownDriverError,
)


class StationAwaitedError(DriverSilentError):
    """A station has not connected, or not reported its state yet, as at each start of a site."""


class DriverImplausibleError(DriverError):
    """A device's meter value is implausible: it decreased, or jumped above rated power x time."""

    says_why = True
    """The message is also shown to users who ask why a session has ended."""


class StartRefusedError(DriverRefusedError):
    """A device does not start for the cable that is in. Many do after it is plugged in again."""


class CallRefusedError(RefusedError):
    """A device's request does not follow its protocol.

    The device gets an error message as the answer.

    Args:
        fault: The kind of error, in the terms of the protocol.
        message: The id of the device's request, for the answer; empty if the code that sends the
            answer already knows it.
    """

    def __init__(self, sentence: str, *, fault: str, message: str | int = "") -> None:
        super().__init__(sentence)
        self.fault = fault
        self.message = message
