"""What viewers are told of a run's processes."""

import pytest

from scenarios.run.observations import observed
from tangleway.dashboard.observed import ProcessChanged
from tangleway.supervision.events import ProcessDied


@pytest.mark.parametrize(
    ("how", "last_line", "reported"),
    [
        ("exit code 3", "", "exit code 3"),
        ("exit code 3", "ready", "exit code 3"),
        ("exit code 3", "disk full", "exit code 3: disk full"),
        ("signal SIGKILL", "receipt", "signal SIGKILL"),
    ],
)
def test_why_a_process_has_died(how: str, last_line: str, reported: str) -> None:
    """Its last line is told where it says why; what it did when it was killed says nothing."""
    [changed] = observed(ProcessDied("node", how, last_line), 1)
    assert isinstance(changed, ProcessChanged)
    assert changed.text == reported
