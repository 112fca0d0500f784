"""The chronicle: what struck, with its end, and the first alarm of each kind."""

from scenarios import RunEvent
from scenarios.reporting import Chronicle
from scenarios.reporting.picture import PlotPoint
from scenarios.run.events import (
    FinalityMoved,
    LieBegan,
    ProcessFaultInjected,
    ScenarioStepBegan,
    TimeIsUp,
)
from tangleway.supervision.events import LieFound, ProcessDied, ProcessReady


def test_faults_crashes_lies_and_alarms_are_listed_in_time_order() -> None:
    """A kill lasts until the process is back. An unplanned exit is marked as such."""
    chronicle = Chronicle()
    happenings: list[RunEvent] = [
        ScenarioStepBegan("under way"),
        ProcessFaultInjected("node", 3.0),
        ProcessDied("node", "signal SIGKILL", ""),
        ProcessReady("node", 7, 1.0),
        ProcessDied("anna", "exit code 1", "why"),
        LieBegan("toll-op"),
        LieFound("node", "toll-op", 5, "another tree"),
        LieFound("node", "toll-op", 6, "another tree again"),
        FinalityMoved(5, ("a",), 80.5),
        FinalityMoved(6, ("a",), None),
        TimeIsUp(60.0),
    ]
    for at_us, happening in enumerate(happenings):
        chronicle.take(happening, at_us)
    assert [(one.kind, one.whom, one.from_us, one.until_us) for one in chronicle.moments] == [
        ("fault", "node", 2, 3),
        ("death", "anna", 4, None),
        ("lie", "toll-op", 5, None),
        ("alarm", "node", 6, None),
        ("death", "story", 10, None),
    ]
    assert chronicle.moments[3].words == "alarm about toll-op: another tree"
    assert chronicle.finals == [PlotPoint(8, 80.5)]
