"""The remedies for a stopped kiosk, stopped backups and a missing library bring their work back."""

import asyncio
import re
import sys
import time
from importlib.metadata import requires
from pathlib import Path

import pytest
import structlog

from tangleway.alerts.alert import Alert
from tangleway.kiosk import run_kiosk
from tangleway.operations.backups import backup_history
from tangleway.operations.backups.backup_history import backup_faults, note_backup
from tangleway.runtime import SystemClock, end_tasks
from tangleway.supervision.notifier import Notifier, Recipient
from tests.integration.support.town_owners import owners_in
from tests.notifications.receivers import SLACK, chat_services
from tests.ordinary.nights.plan import Night, Stay
from tests.ordinary.nights.staffed_garage import watch
from tests.support.patience import until
from tests.support.processes.running_command import run_here

DAY_US = 86_400 * 10**6


@pytest.mark.cures("kiosk-down")
def test_visitors_charge_again_after_the_kiosk_is_started():
    neighbour, later = Stay(1, "visitor", 20, 21, 50), Stay(2, "visitor", 20.3, 21, 50)

    async def kinds_at(garage, hour):
        await garage.until(hour)
        return {each.kind for each in (await garage.ask()).alerts}

    async def observe(garage):
        assert await kinds_at(garage, 20.1) == set()
        await end_tasks(garage.kiosk_task)
        assert "kiosk-down" in await kinds_at(garage, 20.2)

        garage.kiosk_task = garage.site.beside(run_kiosk(garage.site.kiosk))

        assert await kinds_at(garage, 20.5) == set()
        before_kwh = [garage.bays[each].kwh for each in (1, 2)]
        await garage.until(20.8)
        assert all(garage.bays[each].kwh > before_kwh[each - 1] + 0.5 for each in (1, 2))
        await garage.until(21.3)
        return garage.outcomes

    for outcome in watch(Night([neighbour, later]), observe).values():
        assert outcome.billed_kwh == pytest.approx(outcome.kwh, abs=0.05)
        assert not outcome.is_open


@pytest.mark.cures("backup-overdue")
@pytest.mark.parametrize("are_ended_on_purpose", [False, True])
def test_overdue_backups_are_resumed_or_given_up(are_ended_on_purpose, tmp_path, monkeypatch):
    monkeypatch.setattr(backup_history, "uptime_s", lambda: 1e6)
    street, copy = tmp_path / "street", tmp_path / "copy"
    with owners_in(tmp_path, monkeypatch) as town:
        town.found()
    assert run_here("backup", street, "-o", tmp_path / "first").returncode == 0
    (file,) = street.rglob(backup_history.HISTORY_FILE)
    now_us = time.time_ns() // 1_000
    for days in (9, 8, 7, 6):
        note_backup([file.parent], copy, made_at_us=now_us - days * DAY_US)
    (problem,) = backup_faults(file.parent, now_us).values()

    if are_ended_on_purpose:
        Path(re.search("delete (.*) if", problem.remedy)[1]).unlink()
    else:  # The timer's command.
        assert run_here("backup", street, "-o", copy).returncode == 0

    assert backup_faults(file.parent, now_us + DAY_US) == {}
    assert (copy / "backup.json").exists() is not are_ended_on_purpose
    assert run_here("backup", street, "-o", tmp_path / "later").returncode == 0


@pytest.mark.cures("notify-needs-extra")
async def test_chat_gets_notifications_with_the_extra_that_the_alert_names(monkeypatch):
    """No test reaches a registry: hiding the extra's library stands for not having installed it."""

    async def run_until(holds):
        recipient, log = Recipient("mill", SLACK, 1), structlog.get_logger()
        notifier = Notifier(recipient, clock=SystemClock(), log=log, save=lambda _: None)
        task = asyncio.create_task(notifier.run(lambda: [Alert(about="2", problem="it is hot")]))
        await until(lambda: holds(notifier), "the notifier")
        await end_tasks(task)
        return [each for _, each in notifier.faults.problems()]

    with chat_services() as shown:
        with monkeypatch.context() as without:
            without.setitem(sys.modules, "apprise", None)
            (problem,) = await run_until(lambda notifier: notifier.faults)
        extra = re.search(r"pip install .*\[(\w+)]", problem.remedy)[1]
        assert any(re.match(f"apprise.*extra == .{extra}.", it) for it in requires("tangleway"))

        assert await run_until(lambda _: "it is hot" in str(shown)) == []
