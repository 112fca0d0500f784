"""The errors of this package; those of drivers and places are in `tangleway.runtime`.

```
UnavailableError (ledger_core)
└── DriverError (tangleway.runtime)
    ├── RetainedCommandError   the broker retains a command for the gate
    └── DriverFaultedError (tangleway.runtime)
        └── GateOpenError      a relay keeps its gate open, according to the settings
RefusedError (ledger_core)
├── UnknownCrossingError       a crossing is unknown or already decided
├── PassbackError              a car enters twice, or leaves without having entered
└── SiteClosedError            the operator has closed the site
```
"""

from ledger_core import RefusedError
from tangleway.runtime import (
    DriverError as DriverError,
    DriverFaultedError as DriverFaultedError,
    DriverRefusedError as DriverRefusedError,
)


class RetainedCommandError(DriverError):
    """A gate's broker retains a command, which would be carried out at each reconnect."""


class GateOpenError(DriverFaultedError):
    """A relay keeps its gate open, if the gate is wired as its settings say."""


class PassbackError(RefusedError):
    """A car wants to enter although it is inside, or to leave although it never entered."""


class SiteClosedError(RefusedError):
    """The operator has closed the site or opened all barriers, so nothing is sold."""


class UnknownCrossingError(RefusedError):
    """A crossing is unknown, or was already decided."""
