"""The lines of a run: what a person reads of what happens, each thing once."""

from pathlib import Path

import pytest

from scenarios import AgentSaid, ScenarioBegan
from scenarios.run.events import (
    DatabaseFaultInjected,
    DatabaseFollowed,
    FinalityMoved,
    LieBegan,
    ProcessFaultInjected,
    ScenarioStepBegan,
    TimeIsUp,
)
from tangleway.cli.terminal.run_lines import RunLines
from tangleway.supervision.events import (
    LieFound,
    NodeTookOver,
    ProcessDied,
    ProcessEnded,
    ProcessReady,
    ProcessRestarts,
)

ANNA, MILL = "aa" * 32, "bb" * 32


def news(agent: str, state: str, **more: object) -> AgentSaid:
    """Return one side's news of a charging session between Anna and the mill."""
    buyer = agent == "anna"
    fields: dict[str, object] = {
        "dialogue": "d1",
        "role": "buyer" if buyer else "seller",
        "service": "charge",
        "partner": MILL if buyer else ANNA,
        "state": state,
        "unit": "Wh",
    }
    return AgentSaid("vehicle" if buyer else "charger", agent, "session", fields | more)


@pytest.fixture
def lines() -> RunLines:
    """Return the lines of a run that has just begun."""
    fresh = RunLines()
    agents = (("vehicle", "anna"), ("charger", "mill"))
    names = {ANNA: "anna", MILL: "mill"}
    said = fresh.take(ScenarioBegan("Test", agents, names, 3, Path("/run")))
    assert list(said) == ["Test begins"]
    return fresh


@pytest.mark.parametrize(
    ("happening", "line"),
    [
        (ScenarioStepBegan("starting the ledger"), "starting the ledger"),
        (ProcessReady("node", 7, 0.52), "node is ready: after 0.5 s (process 7)"),
        (
            ProcessReady("second-node", 7, 0.52, stands_by=True),
            "second-node is on standby, and follows the ledger: after 0.5 s (process 7)",
        ),
        (NodeTookOver("second-node"), "second-node has taken over the ledger"),
        (
            DatabaseFaultInjected(2.0),
            "database is killed by the scenario: for 2.0 s",
        ),
        (DatabaseFollowed(), "database is ready: with a replica again"),
        (
            ProcessDied("node", "signal SIGKILL", ""),
            "node ended unexpectedly: signal SIGKILL",
        ),
        (ProcessRestarts("node", 0.5), "node restarts: in 0.5 s"),
        (ProcessEnded("node"), "node has ended"),
        (ProcessFaultInjected("city", 5.6), "city is killed by the scenario: for 5.6 s"),
        (LieBegan("toll"), "toll starts to lie: it signs a false ledger"),
        (TimeIsUp(60.0), "time limit of 60 s reached"),
    ],
)
def test_each_process_event_is_formatted_as_one_line(
    lines: RunLines, happening: ScenarioStepBegan, line: str
) -> None:
    assert list(lines.take(happening)) == [line]


def test_session_step_reported_by_both_sides_is_printed_once(lines: RunLines) -> None:
    assert list(lines.take(news("anna", "called"))) == []
    assert list(lines.take(news("mill", "confirmed"))) == ["anna books a charge at mill"]
    assert list(lines.take(news("anna", "confirmed"))) == []
    assert list(lines.take(news("mill", "delivering", quantity=3000))) == []
    paid = {"quantity": 4000, "paid": 1_500_000, "ended": True}
    assert list(lines.take(news("mill", "settled", **paid))) == [
        "anna has paid mill 1.50 tokens for 4.00 kWh"
    ]
    assert list(lines.take(news("anna", "closing"))) == []
    assert list(lines.take(news("anna", "settled", **paid))) == []


def test_failed_session_is_printed_with_its_reason(lines: RunLines) -> None:
    said = lines.take(news("anna", "failed", reason="the meter fell"))
    assert list(said) == ["anna and mill fail: the meter fell"]


def test_routine_status_and_finality_events_print_no_line(lines: RunLines) -> None:
    reported = (
        AgentSaid("vehicle", "anna", "vehicle", {"doing": "parking", "charge_percent": 8}),
        AgentSaid("toll", "gate", "rumour", {"x": None}),
        FinalityMoved(9, ("city",), 84.0),
    )
    assert [line for one in reported for line in lines.take(one)] == []


def test_repeated_alarm_is_printed_only_once(lines: RunLines) -> None:
    alarm = LieFound("node", "toll", 25, "toll signed another ledger")
    [line] = lines.take(alarm)
    assert line.startswith("toll its ledger differs")
    assert line.endswith("(alarm by node: toll signed another ledger)")
    assert list(lines.take(alarm)) == []
    assert list(lines.take(LieFound("city", "node", 7, "another root"))) == [
        "node alarm by city: another root"
    ]
