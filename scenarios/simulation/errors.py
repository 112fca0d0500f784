"""Errors of the simulation itself.

```
TanglewayError (ledger_core)
├── DeadlockError          all tasks wait for each other
├── LivelockError          events repeat endlessly while no time passes
└── SimulationFailedError  a worker process failed during a simulation
JournalUnavailableError (tangleway.runtime)
└── PowerLostError         a simulated machine is switched off
```
"""

from ledger_core import TanglewayError
from tangleway.runtime import JournalUnavailableError


class DeadlockError(TanglewayError):
    """All tasks wait for each other: a bug in the program."""


class LivelockError(TanglewayError):
    """Events repeat endlessly while no time passes: a bug in the program."""


class PowerLostError(JournalUnavailableError):
    """A simulated machine was switched off while a program on it was running."""


class SimulationFailedError(TanglewayError):
    """A worker process failed during a simulation: a bug in the program."""
