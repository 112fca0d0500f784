"""What a runner sees from outside its processes."""

from types import SimpleNamespace

import pytest

from tangleway.alerts.alert import fault_alerts
from tangleway.node.process.clock import CLOCK_WARNING_FILE
from tangleway.runtime import disk_watch
from tangleway.supervision.events import ProcessDied
from tangleway.supervision.runner_faults import RunnerFaults


@pytest.fixture
def runner(tmp_path):
    return RunnerFaults(tmp_path, ledger=tmp_path, notify_after_s=8)


def kinds(runner):
    return {each.about: each.kind for each in fault_alerts(runner.present())}


@pytest.mark.alerts("process-dying")
def test_third_crash_within_an_hour_raises_an_alert(runner):
    for _ in range(3):
        assert not kinds(runner)
        runner.observe(ProcessDied("kiosk", "signal SIGKILL", "", -9))

    assert kinds(runner) == {"kiosk process": "process-dying"}


@pytest.mark.alerts("process-stopped")
def test_process_with_damaged_data_raises_an_alert_at_once(runner):
    runner.observe(ProcessDied("node", "exit code 5", "the log is damaged", 5))

    assert kinds(runner) == {"node process": "process-stopped"}
    assert "the log is damaged" in runner.present()["node process"]


@pytest.mark.alerts("disk-full", "clock-unconfirmed")
def test_full_disk_and_unconfirmed_clock_have_an_alert_each(runner, tmp_path, monkeypatch):
    monkeypatch.setattr(disk_watch.shutil, "disk_usage", lambda _: SimpleNamespace(free=0))
    (tmp_path / CLOCK_WARNING_FILE).touch()

    assert kinds(runner) == {"disk space": "disk-full", "date": "clock-unconfirmed"}
