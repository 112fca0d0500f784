"""From the package alone: a first charge is sold, and a station that is switched off is named."""

import csv
import json
import subprocess
from contextlib import ExitStack
from decimal import Decimal
from pathlib import Path
from typing import IO, Any

import pytest

from tangleway.cli.example import EXAMPLES
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, END_S, run_command, run_here
from tests.support.processes.servers import free_port

PORTS = (9016, 19016, 19017, 19018)
"""Those of the example; the test takes free ones."""


def started(stack: ExitStack, *words: str) -> "forked_process.ForkedProcess":
    """Start the command until the test ends."""
    process = forked_process.start(
        [COMMAND, *words],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    stack.callback(process.communicate)
    stack.callback(process.kill)
    return process


def until(stream: IO[str] | None, words: str) -> None:
    """Read what a process says until a line has these words."""
    assert stream is not None
    assert any(words in line for line in stream), f"it has ended and never said {words!r}"


def status(folder: Path) -> dict[str, Any]:
    """Return how the site stands."""
    done = run_command("status", "--config", str(folder), "--json")
    found: dict[str, Any] = json.loads(done.stdout)
    return found


def test_an_emulated_station_sells_its_first_charge(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The status shows the earnings, and an alert once the station is off."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    assert run_command("example", "ocpp16", "--to", str(tmp_path / "site")).returncode == 0
    file, data = tmp_path / "site" / "charger.toml", tmp_path / "data"
    text, ports = file.read_text("utf-8"), {port: free_port() for port in PORTS}
    for port, free in ports.items():
        text = text.replace(f":{port}", f":{free}")
    file.write_text(text, "utf-8")
    assert EXAMPLES["ocpp16"].commands[0].startswith("tangleway charger charger.toml --with-ledger")
    with ExitStack() as stack:
        site = started(stack, "charger", str(file), "--with-ledger", "--data", str(data))
        until(site.stdout, '"ready"')
        url = f"ws://127.0.0.1:{ports[9016]}/ocpp"
        station = started(stack, "fake", "ocpp16", "--name", "CP1", "--url", url)
        until(station.stdout, "is connected")
        card = str(tmp_path / "card.toml")
        assert run_command("ledger", "card", str(data), "10", "-o", card).returncode == 0
        assert station.stdin is not None
        station.stdin.write("plug 1 22000\n")
        station.stdin.flush()
        order = ("site-ocpp16", "--outlet", "1", "--energy", "50 Wh", "--yes", "--card", card)
        bought = run_command("buy", *order)
        assert "tokens for 0.05 kWh at site-ocpp16, outlet 1" in bought.stdout + bought.stderr
        shown = status(data)
        [seller] = shown["agents"]
        assert seller["sales_today"] == 1
        assert seller["sold_today"] > 0
        exported = run_here("sessions", "export", "--data", file, "--format", "csv", "--by", "day")
        day = next(csv.DictReader(exported.stdout.splitlines()))
        assert [day["seller"]] == shown["earnings"]["sellers"] == ["site-ocpp16"]
        assert Decimal(day["tokens"]) * 1_000_000 == shown["earnings"]["sold_today"]
        assert day["network"] == shown["ledger"]["network"]
        station.kill()
        station.wait(END_S)
        reason = "1: station 'CP1' is offline since"
        assert any(reason in alert["text"] for alert in status(data)["alerts"])
        site.terminate()
        assert site.wait(END_S) == 0
