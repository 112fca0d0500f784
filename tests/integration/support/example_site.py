"""The example of an OCPP site, run by the real command."""

import json
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.processes.running_command import COMMAND, END_S
from tests.support.processes.servers import free_port

EXAMPLE = Path(__file__).parents[3] / "examples" / "ocpp16" / "charger.toml"


def config(folder: Path) -> Path:
    """Write the example with ports of this test's own."""
    text = EXAMPLE.read_text("utf-8")
    for port in (9016, 19016, 19017, 19018):
        text = text.replace(f":{port}", f":{free_port()}")
    file = folder / "charger.toml"
    file.write_text(text, "utf-8")
    return file


@contextmanager
def site(*arguments: str) -> Iterator[subprocess.Popen[str]]:
    """Run the command for the length of a block, and end it in order."""
    process = subprocess.Popen(
        [COMMAND, "charger", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    try:
        yield process
        process.send_signal(signal.SIGTERM)
        assert process.wait(END_S) == 0
    finally:
        process.kill()
        process.communicate()


def said(process: subprocess.Popen[str], event: str) -> dict[str, Any]:
    """Return what a process says of an event, and skip what it says before."""
    assert process.stdout is not None
    for line in process.stdout:
        facts: dict[str, Any] = json.loads(line)
        if facts["event"] == event:
            return facts
    raise AssertionError(f"it ended and never said {event}")
