"""The command's exit code and output, for tests of what it checks."""

import json
from typing import Any

from tests.support.processes.running_command import run_here


def tangleway(*words: object) -> tuple[int, str, str]:
    """Run the command and return exit code, output and complaints."""
    done = run_here(*words)
    return done.returncode, done.stdout, done.stderr


def checked(*words: object) -> tuple[int, dict[str, Any]]:
    """Run a check and return exit code and what it found."""
    code, output, complaint = tangleway(*words, "--json")
    assert output, complaint
    found: dict[str, Any] = json.loads(output)
    assert {"ok", "reason", "position"} <= set(found)
    return code, found
