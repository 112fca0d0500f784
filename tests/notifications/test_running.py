"""Notifications of running programs: their rhythm, their own faults, and the heartbeat."""

import asyncio
import sys
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import pytest
import structlog
from structlog.testing import capture_logs

from tangleway.alerts.alert import Alert
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.operations import NOTIFY_FAILS
from tangleway.alerts.local_reports import LocalReport, report_file, write_report
from tangleway.basics.http_requests import HttpAnswer, HttpRequester
from tangleway.operations.networks import town_services
from tangleway.operations.networks.alert_service import AlertService
from tangleway.operations.processes import runner_watch
from tangleway.operations.sites.layout import whole_site
from tangleway.operations.sites.site_file import read_parts
from tangleway.runtime import end_tasks
from tangleway.supervision.notification_book import NotificationBook
from tangleway.supervision.notifier import Notifier, Recipient
from tests.integration.support.whole_site import owner_in
from tests.ordinary.nights.plan import Night, Stay
from tests.ordinary.nights.staffed_garage import watch
from tests.released.releases import record_file
from tests.released.sites import put_folders_back
from tests.visits.virtual_time import SkippingLoop, wait

NTFY = "http://127.0.0.1:1/topic"
HEARTBEAT = "http://127.0.0.1:1/beat"

FAULT = Alert(about="kiosk", problem="it is down: start it")


class LoopClock:
    def now_us(self):
        return round((10**9 + asyncio.get_running_loop().time()) * 10**6)

    async def sleep(self, seconds):
        await wait(seconds)


class Internet:
    """Answers this process's requests."""

    def __init__(self):
        self.titles, self.beats, self.status = [], 0, 200

    def request(self, url, *, headers, body=None):
        if url == HEARTBEAT:
            self.beats += 1
            return HttpAnswer(200)
        if self.status == 200:
            self.titles.append(headers["Title"])
        return HttpAnswer(self.status)

    async def beats_within(self, seconds):
        before = self.beats
        await wait(seconds)
        return self.beats - before


@pytest.fixture
def internet(monkeypatch):
    monkeypatch.setattr(HttpRequester, "request", (found := Internet()).request)
    return found


@pytest.fixture
def site(tmp_path, monkeypatch):
    """The settings of a site for whose `site run` time is virtual, and whose node serves."""
    with owner_in(tmp_path) as owner:
        owner.create()
        owner.edit("^emulated = true", f'notify = "{NTFY}"\nheartbeat = "{HEARTBEAT}"')
        settings = read_parts(whole_site(owner.folder))
        settings.layout.run_folder.mkdir(parents=True, exist_ok=True)
        monkeypatch.setattr(runner_watch, "SystemClock", LoopClock)
        monkeypatch.setattr(runner_watch, "is_node_serving", is_serving)
        yield settings


def in_virtual_time(work):
    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        return runner.run(work())


@asynccontextmanager
async def beside(work):
    task = asyncio.create_task(work)
    try:
        yield
    finally:
        await end_tasks(task)


async def is_serving(*_):
    return True


def notifier_for(address):
    recipient = Recipient("mill", address, 120)
    return Notifier(recipient, clock=LoopClock(), log=structlog.get_logger(), save=lambda _: None)


@pytest.mark.parametrize(("offline_s", "online_s"), [(100, 20), (150, 60)])
def test_station_with_a_weak_network_is_notified_once(offline_s, online_s, internet):
    async def observe(garage):
        await wait(60)
        link = garage.bays[1].station.link
        for _ in range(3_600 // (offline_s + online_s)):
            link.cut()
            await wait(offline_s)
            link.restore()
            await wait(online_s)
        during = list(internet.titles)
        await wait(300)
        return during

    during = watch(Night([Stay(1, "nobody", 20, 23, 5)]), observe, is_exact=True, notify=NTFY)

    (alert,) = during
    assert "is offline" in alert
    assert [": ended: " in each for each in internet.titles] == [False, True]


@pytest.mark.parametrize("present_s", [7, 30, 100, 150, 600])
@pytest.mark.parametrize("gone_s", [3, 20, 60, 113])
def test_problem_that_keeps_returning_is_notified_once(present_s, gone_s, internet):
    async def play():
        alerts = []
        async with beside(notifier_for(NTFY).run(lambda: alerts)):
            for _ in range(3_600 // (present_s + gone_s)):
                alerts.append(FAULT)
                await wait(present_s)
                alerts.clear()
                await wait(gone_s)
            assert internet.titles == ["mill: kiosk: it is down"]
            await wait(150)

    in_virtual_time(play)

    assert internet.titles[1:] == ["mill: ended: kiosk: it is down"]


@pytest.mark.alerts("notify-needs-extra", "notify-fails")
def test_address_that_cannot_work_raises_an_alert_before_any_other(monkeypatch, internet):
    def kinds_for(address):
        async def play():
            notifier = notifier_for(address)
            async with beside(notifier.run(list)):
                await wait(60)
            return [each.kind for _, each in notifier.faults.problems()]

        return in_virtual_time(play)

    assert kinds_for(NTFY) == kinds_for("tgram://123456789:token/1") == []
    assert kinds_for("htps://ntfy.example/topic") == ["notify-fails"]
    monkeypatch.setitem(sys.modules, "apprise", None)
    assert kinds_for("tgram://123456789:token/1") == ["notify-needs-extra"]
    assert kinds_for("https://hooks.slack.com/services/T/B/token") == ["notify-needs-extra"]


def test_exception_does_not_end_the_notifications_of_site_run(site, internet):
    errors = [RuntimeError("a report is broken")] * 2

    def alerts():
        if errors:
            raise errors.pop()
        return [FAULT]

    async def play():
        runner = runner_watch.RunnerWatch(site)
        runner.alerts = alerts
        async with runner.open():
            await wait(200)

    with capture_logs() as lines:
        in_virtual_time(play)

    assert internet.titles == ["mill: kiosk: it is down"]
    assert [each["event"] for each in lines] == ["background task failed; restarting it"] * 2


@pytest.mark.parametrize("sender", ["site run", "charger"])
def test_heartbeat_pauses_after_ten_minutes_of_failed_notifications(sender, site, internet):
    report = report_file(Path(site.charger.journal).parent, "mill")

    async def play():
        runner = runner_watch.RunnerWatch(site)
        runner._running = {"charger", "kiosk"}
        runner.alerts = lambda: [FAULT] if sender == "site run" else []
        internet.status = 400
        async with runner.open(), beside(runner.send_heartbeats(site)):
            await wait(125)
            if sender == "charger":
                write_report(report, LocalReport.of(Faults({"notify": NOTIFY_FAILS(reason="")})))
            assert await internet.beats_within(540) == 9
            await wait(120)
            assert await internet.beats_within(3_600) == 0

            internet.status = 200
            write_report(report, LocalReport())
            await wait(1_800)
            assert await internet.beats_within(600) == 10

    in_virtual_time(play)


def test_heartbeat_of_ledger_run_pauses_too(tmp_path, monkeypatch, internet):
    class WatchWithoutSockets:
        def __init__(self, *_, service, **__):
            self.run = partial(service.notifier.run, lambda: [FAULT])

    put_folders_back(record_file("town", "53238072"), tmp_path, home=tmp_path)
    folder = tmp_path / "street"
    monkeypatch.setattr(town_services, "SystemClock", LoopClock)
    monkeypatch.setattr(town_services, "is_node_serving", is_serving)
    monkeypatch.setattr(town_services, "TownWatch", WatchWithoutSockets)
    monkeypatch.setattr(town_services, "INVITATION_INTERVAL_S", 600)

    async def play():
        book, has_broker = NotificationBook(folder, "town"), asyncio.Event()
        service = AlertService(Recipient("street", NTFY, 120), book, LoopClock())
        has_broker.set()
        internet.status = 400
        async with beside(
            town_services.watch_town(
                folder, service, Faults, has_broker=has_broker, heartbeat=HEARTBEAT
            )
        ):
            await wait(125)
            assert await internet.beats_within(540) == 9
            await wait(120)
            assert await internet.beats_within(3_600) == 0

            internet.status = 200
            await wait(1_800)
            assert await internet.beats_within(600) == 10

    in_virtual_time(play)

    assert internet.titles == ["street: kiosk: it is down"]
