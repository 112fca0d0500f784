"""Alerts are posted once they have lasted, and so is their end."""

import time
from itertools import pairwise
from types import SimpleNamespace

import pytest
import structlog
from structlog.testing import capture_logs

from charger_agent.staff import notifications_in
from charger_agent.staff.notifications import site_notifier
from tangleway.alerts.alert import Alert, alert_of
from tangleway.alerts.kinds.barriers import OUTLET_CLOSED
from tangleway.alerts.kinds.outlets import METER_DEAD, UNSOLD_POWER
from tangleway.basics.http_requests import HttpAnswer, HttpRequester

ADDRESS = "https://joe:p%40ss@ntfy.example/topic"

DEAD_METER = METER_DEAD(closing="close", stopping="stop")


class Bench:
    """A notifier whose time and faults the test sets."""

    def __init__(self):
        self.now_s, self.faults, self.posts, self.is_failing = 1, {}, [], False
        self.events, self.attempts_s, self.failure = [], [], HttpAnswer(503)
        self.restart()

    def restart(self):
        outlets = [SimpleNamespace(name=each) for each in "12"]
        settings = SimpleNamespace(name="mill", notify=ADDRESS, notify_after_s=120, outlets=outlets)
        clock = SimpleNamespace(now_us=lambda: self.now_s * 10**6)
        log = structlog.get_logger()
        self.notifier = site_notifier(settings, clock=clock, log=log, record=self.events.append)
        self.notifier.restore(
            notifications_in({(each.target, each.reason): each for each in self.events}.values())
        )
        self.faults.clear()

    def receive(self, url, *, headers, body):
        self.attempts_s.append(self.now_s)
        if self.is_failing:
            if isinstance(self.failure, OSError):
                raise self.failure
            return self.failure
        self.posts.append(body.decode())
        self.url, self.headers = url, headers
        return HttpAnswer(200)

    def fail(self, name, text):
        self.faults[name] = Alert(about=name, problem=text, at_us=self.now_s * 10**6)

    def raise_alert(self, name, problem):
        self.faults[name, problem.kind] = alert_of(problem, about=name, at_us=self.now_s * 10**6)

    async def wait(self, seconds, **state):
        for _ in range(seconds // 15):
            self.now_s += 15
            await self.notifier.update(self.faults.values(), **state)


@pytest.fixture
def bench(monkeypatch):
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    found = Bench()
    monkeypatch.setattr(HttpRequester, "request", found.receive)
    return found


async def test_short_fault_triggers_no_notification(bench):
    bench.fail("1", "too hot")
    await bench.wait(105)
    bench.faults.clear()
    await bench.wait(300)

    assert not bench.posts


async def test_lasting_fault_and_its_end_are_each_notified_once(bench):
    for name in "12":
        bench.fail(name, "=1+1 [bold]\x1b\nis offline")
    await bench.wait(600)
    bench.faults.clear()
    await bench.wait(600)

    text = "outlet 1, 2: =1+1 [bold]  is offline"
    assert bench.posts == [text, f"Ended: {text}"]
    assert bench.url == "https://ntfy.example/topic"
    assert bench.headers["Authorization"] == "Basic am9lOnBAc3M="


async def test_outlets_of_one_station_share_a_notification_although_one_was_offline_before(bench):
    bench.fail("2", "is offline")
    await bench.wait(60)
    bench.faults.clear()
    await bench.wait(60)
    for name in "12":
        bench.fail(name, "is offline")
    await bench.wait(600)

    assert bench.posts == ["outlet 1, 2: is offline"]


async def test_fault_that_returns_within_its_wait_is_not_notified_as_ended(bench):
    bench.fail("kiosk", "it is down")
    await bench.wait(120)
    bench.faults.clear()
    await bench.wait(105)
    bench.fail("kiosk", "it is down")
    await bench.wait(600)

    assert bench.posts == ["kiosk: it is down"]


@pytest.mark.alerts("notify-fails")
async def test_failed_webhook_notifications_are_delivered_later(bench):
    bench.is_failing = True
    bench.fail("kiosk", "it is down")
    with capture_logs() as lines:
        await bench.wait(300)
    assert "(HTTP status 503)" in bench.notifier.faults["notify"]
    bench.faults.clear()
    bench.is_failing = False
    await bench.wait(150)

    assert bench.posts == [
        "Ended: kiosk: it is down (began 1 Jan 00:00 UTC, ended 1 Jan 00:05 UTC)"
    ]
    assert len(lines) == 1
    assert "topic" not in str(lines)
    assert not bench.notifier.faults


async def test_an_unsent_alert_and_an_unsent_end_survive_restarts(bench):
    bench.is_failing = True
    bench.fail("kiosk", "it is down")
    await bench.wait(300)
    bench.restart()
    bench.fail("kiosk", "it is down")
    bench.is_failing = False
    await bench.wait(15)
    assert bench.posts == ["kiosk: it is down (began 1 Jan 00:00 UTC, not ended yet)"]

    bench.is_failing = True
    bench.faults.clear()
    await bench.wait(300)
    bench.restart()
    bench.is_failing = False
    await bench.wait(150)
    assert bench.posts[1:] == ["Ended: kiosk: it is down"]


async def test_late_end_says_when_the_problem_has_ended(bench):
    bench.fail("kiosk", "it is down")
    await bench.wait(600)
    bench.is_failing = True
    bench.faults.clear()
    await bench.wait(3600)
    bench.is_failing = False
    await bench.wait(1800)

    times = "(began 1 Jan 00:00 UTC, ended 1 Jan 00:10 UTC)"
    assert bench.posts == ["kiosk: it is down", f"Ended: kiosk: it is down {times}"]


async def test_short_faults_with_long_gaps_never_add_up(bench):
    for _ in range(20):
        bench.fail("1", "too hot")
        await bench.wait(90)
        bench.faults.clear()
        await bench.wait(150)

    assert not bench.posts


@pytest.mark.parametrize("jump_s", [-86_400, 86_400])
async def test_clock_that_is_set_loses_no_alert(bench, jump_s):
    bench.now_s = 100_000
    bench.fail("1", "too hot")
    await bench.wait(60)
    bench.now_s += jump_s
    await bench.wait(90)

    assert len(bench.posts) == 1


async def test_closing_a_faulty_outlet_is_no_all_clear(bench):
    bench.raise_alert("2", DEAD_METER)
    await bench.wait(300)
    assert bench.headers["Priority"] == "high"

    bench.faults.clear()
    bench.raise_alert("2", closed := OUTLET_CLOSED(command="tangleway site resume 2", why=""))
    await bench.wait(3600)
    bench.restart()
    bench.raise_alert("2", closed)
    await bench.wait(3600)
    told = "outlet 2: this place is closed by staff: to sell again, resume it"
    assert bench.posts[1:] == [told]
    assert bench.headers["Priority"] == "low"

    bench.faults.clear()
    await bench.wait(300)
    assert bench.posts[2:] == [f"Ended: outlet 2: {DEAD_METER}\nEnded: {told}"]


async def test_a_restart_neither_ends_nor_repeats_an_alert(bench):
    bench.fail("members", "row 3 has no badge")
    await bench.wait(300)
    bench.restart()
    await bench.wait(300, is_starting=True)
    bench.fail("members", "row 3 has no badge")
    await bench.wait(300)

    assert bench.posts == ["members: row 3 has no badge"]


async def test_alert_whose_state_is_unknown_for_a_while_is_not_notified_as_ended_or_new(bench):
    bench.fail("1", "too hot")
    await bench.wait(300)
    bench.faults.clear()
    await bench.wait(300, may_last=lambda _: True)
    bench.fail("1", "too hot")
    await bench.wait(300)

    assert bench.posts == ["outlet 1: too hot"]


async def test_overlong_notification_is_truncated_with_a_count_of_omitted_alerts(bench):
    for number in range(1_000):
        bench.fail(f"gate-{number}", f"fault {number}")
    await bench.wait(300)

    (post,) = bench.posts
    *named, rest = post.splitlines()
    assert rest == f"and {1_000 - len(named)} more: see tangleway status"
    assert len(post) < 4_096


@pytest.mark.parametrize(
    ("failure", "pauses_s"),
    [
        (HttpAnswer(403), [30, 60, 120, 240, 480, 960, 1800, 1800]),
        (HttpAnswer(429, retry_after_s=2400), [2400, 2400]),
        (ConnectionRefusedError(), [30, 60, *[120] * 6]),
    ],
)
async def test_webhook_retries_back_off_until_one_succeeds(bench, failure, pauses_s):
    bench.failure = failure
    for name in "12":
        bench.is_failing, bench.attempts_s = True, []
        bench.fail(name, "too hot")
        await bench.wait(6000)
        assert [later - earlier for earlier, later in pairwise(bench.attempts_s)][:8] == pauses_s

        bench.is_failing = False
        await bench.wait(pauses_s[-1])
        assert bench.posts[-1].startswith(f"outlet {name}: too hot (began 1 Jan")


async def test_two_alerts_of_one_outlet_end_apart_also_after_a_restart(bench):
    bench.raise_alert("1", DEAD_METER)
    bench.raise_alert("1", UNSOLD_POWER())
    await bench.wait(300)
    bench.restart()
    bench.raise_alert("1", DEAD_METER)
    await bench.wait(300)

    assert bench.posts == [
        f"outlet 1: {DEAD_METER}\noutlet 1: {UNSOLD_POWER()}",
        f"Ended: outlet 1: {UNSOLD_POWER()}",
    ]


async def test_problem_that_keeps_changing_its_kind_is_sent_in_time(bench):
    for problem in (DEAD_METER, UNSOLD_POWER(), DEAD_METER):
        bench.faults.clear()
        bench.raise_alert("1", problem)
        await bench.wait(45)

    assert bench.posts == [f"outlet 1: {DEAD_METER}"]


async def test_alert_that_was_sent_without_a_kind_is_not_repeated_after_an_upgrade(bench):
    bench.fail("1", str(DEAD_METER))
    await bench.wait(300)
    bench.restart()
    bench.raise_alert("1", DEAD_METER)
    await bench.wait(300)
    bench.faults.clear()
    await bench.wait(300)

    assert bench.posts == [f"outlet 1: {DEAD_METER}", f"Ended: outlet 1: {DEAD_METER}"]
