"""The command: help without a database, and one sentence for what is wrong."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tangleway.node.__main__ import main

HEAVY = "sqlalchemy"
"""What a help text needs nothing of."""


def test_help_shows_an_example_without_importing_heavy_modules() -> None:
    program = (
        "import sys; from tangleway.node.__main__ import main\n"
        "try: main(['--help'])\n"
        f"finally: assert {HEAVY!r} not in sys.modules"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert "Example: python -m tangleway.node --config node.toml" in done.stdout
    assert "Exit codes" in done.stdout


def test_missing_config_option_is_a_usage_error(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as end:
        main([])
    assert end.value.code == 2
    assert "--config" in capsys.readouterr().err


@pytest.mark.heavy
def test_missing_config_file_logs_one_error_line_and_exits_with_2(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "tangleway.node", "--config", str(tmp_path / "none.toml")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    (line,) = done.stderr.splitlines()
    said = json.loads(line)
    assert (done.returncode, done.stdout) == (2, "")
    assert said["error"] == "SettingsError"
    assert "none.toml" in said["message"]
