"""A disk that fills up raises an alert weeks before it is full."""

import asyncio
import dataclasses
from types import SimpleNamespace

import pytest

from tangleway.dashboard.model import take
from tangleway.runtime import disk_watch
from tangleway.runtime.disk_watch import DAY_US, DiskSample, days_left, watch_disk
from tests.support.dashboard.received import model_of, news, until
from tests.support.patience import beside
from tests.support.town.shops import charger
from tests.support.town.town import Town

GB = 1_000_000_000


def daily(*free_gb):
    return [DiskSample(day * DAY_US, free * GB) for day, free in enumerate(free_gb)]


def test_days_left_forecast_uses_typical_daily_growth_and_ignores_outliers():
    assert days_left(daily(20, 19, 18, 17), 17 * GB) == 17
    assert days_left(daily(20, 10), 10 * GB) is None, "too early to say"
    assert days_left(daily(20, 20, 5, 5), 5 * GB) is None, "one large copy"
    assert days_left(daily(9, 8, 20, 19, 18), 18 * GB) == 18, "one clean-up"


async def test_disk_warning_comes_six_weeks_ahead_even_with_daily_restarts(tmp_path, monkeypatch):
    town, reports = Town(speed=1), []
    telemetry = SimpleNamespace(publish=lambda kind, **facts: reports.append((kind, facts)))
    for day in range(12):
        usage = SimpleNamespace(free=(52 - day) * GB)
        monkeypatch.setattr(disk_watch.shutil, "disk_usage", lambda _, usage=usage: usage)
        async with town.runtime(charger(), "charger") as runtime:
            on_disk = dataclasses.replace(runtime, folder=tmp_path)
            async with beside(watch_disk(on_disk, telemetry)):
                await asyncio.sleep(0)
        await town.clock.advance(86_400)

    assert reports == [("disk", {"free_mb": 41_000, "days_left": 41})]


@pytest.mark.alerts("disk-low")
def test_dashboard_shows_the_low_disk_space_alert_only_while_agents_keep_reporting_it():
    model = until(model_of(news(0, "mill", "disk", free_mb=1_200, days_left=30)), 2)
    (alert,) = model.alerts.open
    assert alert.subject == "mill"
    assert alert.text.startswith("disk: only 1,200 MB are left, enough for about 30 days: ")

    take(model, news(3, "kiosk-1", "disk", free_mb="much", days_left=None))
    assert "fault kiosk-1 disk disk-low" in until(model, 12).alerts.present
    assert not until(model, 15).alerts.open
