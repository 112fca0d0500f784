"""What `ledger run` and `watch` do with a viewer's alerts, and with wrong options."""

import asyncio
import os
from types import SimpleNamespace
from urllib.request import urlopen

import pytest

from tangleway.alerts.alert import Alert, AlertCode
from tangleway.operations.networks.alert_service import serving_metrics
from tangleway.supervision.events import ProcessDied
from tangleway.supervision.notification_book import NotificationBook
from tangleway.supervision.notifier import ENDED, OPEN, UNSENT, Notification
from tangleway.supervision.runner_faults import RunnerFaults
from tests.support.patience import PATIENCE_S
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port

SILENT = Alert(subject="bridge", code=AlertCode.SILENT, problem="is silent: start it")
HOT = Alert(subject="mill", about="1", problem="hot: wait")


def test_notifications_of_active_alerts_are_stored_and_those_of_ended_alerts_are_dropped(tmp_path):
    NotificationBook(tmp_path, "town").save([Notification(SILENT, UNSENT), Notification(HOT, OPEN)])
    NotificationBook(tmp_path, "town").save([Notification(SILENT, OPEN), Notification(HOT, ENDED)])

    assert NotificationBook(tmp_path, "town").load() == [Notification(SILENT, OPEN)]


@pytest.mark.heavy
async def test_alert_is_exported_as_a_prometheus_metric():
    bind = f"127.0.0.1:{free_port()}"
    with (
        serving_metrics(bind, [SimpleNamespace(alerts=lambda: [SILENT])]),
        await asyncio.to_thread(urlopen, f"http://{bind}/metrics", timeout=PATIENCE_S) as page,
    ):
        text = page.read().decode()

    assert 'tangleway_fault{about="silent",reason="is silent: start it",who="bridge"} 1.0' in text


@pytest.mark.alerts("disk-unusable")
def test_read_only_disk_is_one_fault_however_often_processes_crash(tmp_path, monkeypatch):
    faults = RunnerFaults(tmp_path, ledger=None, notify_after_s=8)
    with monkeypatch.context() as disk:
        disk.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=os.ST_RDONLY))
        for _ in range(5):
            faults.observe(ProcessDied("charger", "exit code 3", "", 3))
        (problem,) = faults.present().values()

    assert "is read-only" in problem
    assert not faults.present()


@pytest.mark.heavy
@pytest.mark.parametrize("verb", ["watch", "ledger run"])
@pytest.mark.parametrize("option", ["--notify ntfy.example/secret", "--notify-after nan"])
def test_invalid_notify_option_is_reported_without_leaking_the_url(verb, option):
    done = run_here(*verb.split(), *option.split())

    assert done.returncode == 2
    assert option.split()[0] in done.stderr
    assert "secret" not in done.stderr
