"""Earlier names, which programs may still import from the package."""

from tangleway.lab.fakes.device import Reporter
from tangleway.lab.fakes.errors import FakeOfflineError

FakeAwayError = FakeOfflineError
Tell = Reporter
