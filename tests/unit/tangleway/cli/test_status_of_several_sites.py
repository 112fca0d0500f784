"""In the status of several sites, a command in an alert acts on the site of that alert."""

from contextlib import chdir
from pathlib import Path

import pytest

from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.barriers import OUTLET_CLOSED
from tangleway.alerts.local_reports import LocalReport, report_file, write_report
from tangleway.basics.commands import command_line
from tangleway.operations.folders.own_sales import own_sellers
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port


def said_by(line):
    with chdir("."):  # Some commands change into the site's folder.
        done = run_here(*line.split())
    return done.stdout + done.stderr


@pytest.mark.parametrize("typed", ["mill north", "--config north --config mill"])
def test_command_in_an_alert_names_the_folder_of_its_own_site(tmp_path, monkeypatch, typed):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TZ", "UTC")  # Commands adopt the site's time zone.
    ports = f"--host 127.0.0.1 --port {free_port()}"
    said_by(f"ledger new street --currency EUR {ports}")
    for name, outlet in (("mill", "1"), ("north", "2")):
        said_by(f"site new {name} --yes --price 0.4 --join street/invitation.toml")
        (seller,) = own_sellers(Path(name))
        data = Path(seller.journal).parent
        data.mkdir(exist_ok=True)
        closed = OUTLET_CLOSED(command=command_line("site", "resume", outlet), why="")
        write_report(report_file(data, name), LocalReport.of(Faults({outlet: closed})))

    status = said_by(f"status {typed} --timeout 0.1")

    assert "tangleway site resume mill 1" in status
    assert "tangleway site resume north 2" in status
