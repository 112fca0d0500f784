"""The errors of this package.

```
InputError (ledger_core)
├── ReplayError            a site's past cannot be replayed with this input
├── ScenarioError          a scenario is invalid
├── ResultFileError        the result cannot be written to this path
└── DataFolderError        the folder for the run's data is in use or cannot be written
UnavailableError (ledger_core)
├── NoBrokerError          there is no broker at this address
└── DatabaseMissingError   the scenario needs a PostgreSQL server, and there is none
```
"""

from ledger_core import InputError, UnavailableError


class ScenarioError(InputError):
    """A scenario is invalid; the message names the file, the key and the valid values."""


class ReplayError(InputError):
    """A site's past cannot be replayed with this input."""


class DataFolderError(InputError):
    """The folder for the run's data cannot be used."""


class ResultFileError(InputError):
    """The result cannot be written to this path."""


class NoBrokerError(UnavailableError):
    """There is no broker at this address."""


class DatabaseMissingError(UnavailableError):
    """The scenario needs a PostgreSQL server, which is not installed or does not start."""
