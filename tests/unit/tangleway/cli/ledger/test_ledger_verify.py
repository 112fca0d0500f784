"""The verbs `ledger`: what they print, and where."""

import json
from pathlib import Path

import pytest
import structlog

from tangleway.cli.command import run_command


def test_logs_go_to_stderr_and_keep_json_output_clean(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:

    def facts(_: object) -> dict[str, int]:
        structlog.get_logger().warning("tree_made_anew", size=5)
        return {"records": 5}

    monkeypatch.setattr("tangleway.node.audit.find_ledger", lambda folder: folder)
    monkeypatch.setattr("tangleway.node.audit.stored_facts", facts)
    assert run_command(["ledger", "info", str(tmp_path), "--json"]) == 0
    reported = capsys.readouterr()
    assert json.loads(reported.out) == {"records": 5}
    assert "tree_made_anew" in reported.err
