"""The table of events is bounded, and the report is computed from it."""

from functools import partial

import pytest

from charger_agent.staff import STARTED, SiteEvent, SiteEventKind, events, site_report
from charger_agent.staff.wording import event_words
from tangleway.runtime import SqlJournal

pytestmark = pytest.mark.heavy

MINUTE_US = 60 * 10**6


@pytest.fixture
async def log(tmp_path):
    journal = await SqlJournal.open(tmp_path / "journal.db")
    found = events.EventLog(journal)
    await found.open()
    yield found
    await journal.close()


def event(minute, kind, code="", outlet="1", **more):
    return SiteEvent(
        at_us=minute * MINUTE_US, kind=SiteEventKind(kind), code=code, outlet=outlet, **more
    )


async def report_of(log, tmp_path, happened, *, since, until, is_running=False):
    for each in happened:
        log.add(each)
    await log.flush()
    period = {"since_us": since * MINUTE_US, "until_us": until * MINUTE_US}
    return site_report(tmp_path / "journal.db", **period, is_running=is_running)


async def test_flapping_outlet_does_not_evict_commands_or_other_outlets_events(log, monkeypatch):
    monkeypatch.setitem(events.EVENTS_KEPT, SiteEventKind.STATE, 10)
    log.add(event(0, "command", "close"))
    log.add(event(0, "state", "free", outlet="2"))
    for minute in range(events.PRUNED_EVERY):
        log.add(event(minute + 1, "state", "faulted"))

    kept = await log.read(partial(events.latest_events, count=1_000))

    assert [each.code for each in kept] == ["close", "free", *["faulted"] * 10]


async def test_event_about_energy_delivered_without_a_sale_stays_listed_despite_newer_events(log):
    log.add(event(0, "unsold", "77", energy_wh=18_400))
    for minute in range(20):
        log.add(event(minute + 1, "state", "free"))

    first, *_ = await log.read(partial(events.latest_events, count=10))

    assert event_words(first) == ("unsold", "18.40 kWh without a sale, transaction 77")


async def test_charge_attempt_reported_twice_is_stored_once(log):
    for _ in range(2):
        log.add(event(0, "attempt", STARTED), once="a")
        await log.flush()

    assert len(await log.read(partial(events.latest_events, count=10))) == 1


@pytest.mark.parametrize(("is_running", "up_minutes"), [(False, 40), (True, 60)])
async def test_uptime_report_counts_outlet_faults_and_time_with_the_site_stopped_as_downtime(
    log, tmp_path, is_running, up_minutes
):
    happened = [
        event(0, "run", outlet="", until_us=150 * MINUTE_US),
        event(1, "state", "free"),
        event(110, "state", "faulted"),
        event(130, "state", "charging"),
        event(170, "run", outlet="", until_us=180 * MINUTE_US),
        event(300, "state", "offline"),
    ]

    report = await report_of(log, tmp_path, happened, since=100, until=200, is_running=is_running)

    assert (report.total.known_s, report.total.up_s) == (100 * 60, up_minutes * 60)


async def test_first_try_success_rate_does_not_count_a_charge_started_soon_after_a_failed_try(
    log, tmp_path
):
    happened = [
        event(0, "attempt", STARTED),
        event(1, "attempt", "no_cable", text="no cable was plugged in"),
        event(3, "attempt", "no_cable", text="no cable was plugged in"),
        event(5, "attempt", STARTED),
        event(6, "attempt", "unknown_badge", outlet="2"),
        event(60, "attempt", STARTED, outlet="2"),
    ]

    report = await report_of(log, tmp_path, happened, since=0, until=100)

    assert (report.total.attempts, report.total.started, report.total.first_try_share) == (
        6,
        3,
        0.5,
    )
    assert [(each.code, each.count) for each in report.reasons] == [
        ("no_cable", 2),
        ("unknown_badge", 1),
    ]
