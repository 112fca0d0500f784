"""What viewers are told of a run's processes."""

import pytest

from scenarios.run.observations import observed
from tangleway.dashboard.observed import ProcessChanged
from tangleway.supervision.child import describe_exit
from tangleway.supervision.events import ProcessDied


@pytest.mark.parametrize(
    ("code", "last_line", "reported"),
    [
        (3, "", "exit code 3"),
        (3, "ready", "exit code 3"),
        (3, "disk full", "exit code 3: disk full"),
        (-9, "receipt", "signal SIGKILL"),
    ],
)
def test_crash_report_shows_exit_code_or_signal_and_a_relevant_last_line(
    code: int, last_line: str, reported: str
) -> None:
    """The last line of a killed process says nothing about the cause."""
    [changed] = observed(ProcessDied("node", describe_exit(code), last_line, code), 1)
    assert isinstance(changed, ProcessChanged)
    assert changed.text == reported
