"""The lines of a log, for people and for programs."""

import json
import sys

import pytest

from tangleway.settings import log_renderer

FAILED = {"event": "failed", "level": "critical", "error": "PortError", "reason": "it is taken"}


@pytest.mark.parametrize("is_terminal", [True, False])
def test_fatal_error_is_plain_text_on_a_terminal_and_json_otherwise(
    monkeypatch, is_terminal
) -> None:
    monkeypatch.setattr(sys.stderr, "isatty", lambda: is_terminal, raising=False)
    line = log_renderer()(None, "critical", dict(FAILED))
    assert line == "it is taken" if is_terminal else json.loads(line) == FAILED


def test_terminal_log_line_shows_time_level_agent_reason_and_traceback_in_order(
    monkeypatch,
) -> None:
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True, raising=False)
    event = {
        "event": "a step is left out", "level": "warning", "agent": "car", "role": "vehicle",
        "timestamp": "2026-01-02T03:04:05.678Z", "reason": "all is taken", "step": 0,
        "exception": "Traceback",
    }  # fmt: skip
    line = log_renderer()(None, "warning", event)
    assert line == "03:04:05 warning car: a step is left out: all is taken (step 0)\nTraceback"
