"""Day-ahead prices of a site, from a file that is renewed."""

import asyncio
import math
import os
from concurrent.futures import wait
from pathlib import Path

import openpyxl
import pytest
import structlog

from charger_agent.day_ahead.price_file import PriceFile
from tangleway.capacity import QuarterClock
from tangleway.runtime import ClockSettings
from tangleway.runtime.clock import ManualClock

FAST_CLOCK = ClockSettings(speed=60)
AREAS = (("North", 50), ("South", 80))


async def test_updated_price_file_is_reread_and_old_prices_stay_if_it_is_corrupt(
    tmp_path: Path,
) -> None:
    """Scenarios begin on 1 January 2024."""
    path, clock = tmp_path / "prices.csv", ManualClock(speed=60)
    with structlog.testing.capture_logs() as reported:
        prices = PriceFile(path, QuarterClock(clock, FAST_CLOCK), structlog.get_logger())
        assert prices.ahead() == prices.ahead() == ()
        path.write_text("Time,EUR/kWh\n01/01/2024 00:00,0.3\n01/01/2024 01:00,0.2\n")
        ahead = prices.ahead()
        assert ahead[:5] == [0.3] * 4 + [0.2]
        assert math.isnan(ahead[-1])
        path.write_text("nothing")
        os.utime(path, (1, 1))
        assert prices.ahead()[0] == 0.3
    assert [each["event"] for each in reported] == ["cannot read the energy prices"] * 2


async def test_cp1252_file_is_read_and_each_new_corruption_is_logged(tmp_path: Path) -> None:
    """Spreadsheets save files in this encoding."""
    path, clock = tmp_path / "prices.csv", ManualClock(speed=60)
    good = "Time;Price €/kWh\n2024-01-01 00:00;0,3\n2024-01-01 01:00;0,2\n".encode("cp1252")
    path.write_bytes(good)
    with structlog.testing.capture_logs() as reported:
        prices = PriceFile(path, QuarterClock(clock, FAST_CLOCK), structlog.get_logger())
        for changed_s, content in enumerate((good, b"nothing", good, b"nothing")):
            path.write_bytes(content)
            os.utime(path, (changed_s, changed_s))
            assert prices.ahead()[0] == 0.3
    assert [each["event"] for each in reported] == ["cannot read the energy prices"] * 2


async def test_stray_byte_keeps_the_last_prices_and_raises_an_alert(tmp_path: Path) -> None:
    path, clock = tmp_path / "prices.csv", ManualClock(speed=60)
    good = "Time;øre/kWh\n2024-01-01 00:00;45\n2024-01-01 01:00;40\n".encode()
    path.write_bytes(good)
    prices = PriceFile(path, QuarterClock(clock, FAST_CLOCK), structlog.get_logger())
    path.write_bytes(good + "© Strøm AS\n".encode("cp1252"))

    assert prices.ahead()[0] == pytest.approx(0.45)
    assert "its earlier prices hold: in prices.csv, line 4 is not UTF-8" in prices.alert


@pytest.mark.heavy
async def test_excel_workbook_is_read_in_the_background_while_old_prices_apply(
    tmp_path: Path,
) -> None:
    book = openpyxl.Workbook()
    for row in (["Time", "EUR/kWh"], ["2024-01-01 00:00", 0.2], ["2024-01-01 01:00", 0.1]):
        book.active.append(row)
    path, clock = tmp_path / "prices", ManualClock(speed=60)
    path.write_text("Time,EUR/kWh\n01/01/2024 00:00,0.3\n01/01/2024 01:00,0.2\n")
    prices = PriceFile(path, QuarterClock(clock, FAST_CLOCK), structlog.get_logger())
    assert prices.ahead()[0] == 0.3
    book.save(path)
    os.utime(path, (1, 1))
    assert prices.ahead()[0] == 0.3
    assert prices._reading is not None
    await asyncio.to_thread(wait, [prices._reading])
    assert prices.ahead()[0] == 0.2


async def test_time_zone_in_the_column_heading_is_converted_to_the_sites_time(
    tmp_path: Path,
) -> None:
    """A column that names Central European Time is an hour behind a site in Helsinki."""
    path = tmp_path / "prices.csv"
    clock = ManualClock(now_us=1_704_096_000_000_000)  # 10:00 there, 1 January 2024
    quarters = QuarterClock(clock, ClockSettings(), zone="Europe/Helsinki")
    rows = [f"2024-01-01 {hour:02}:00,{hour / 100}" for hour in range(24)]
    for name, price in (("Start", 0.1), ("MTU (CET/CEST)", 0.09), ("Start (UTC)", 0.08)):
        path.write_text("\n".join([f"{name},EUR/kWh", *rows]))
        prices = PriceFile(path, quarters, structlog.get_logger())
        assert prices.ahead()[:4] == [price] * 4


async def test_warning_about_the_assumed_price_area_is_logged_only_once(tmp_path: Path) -> None:
    """The file may be renewed every day."""
    path, clock = tmp_path / "prices.csv", ManualClock(speed=60)
    areas = [f"2024-01-01 0{hour}:00;{area};{price}" for hour in (0, 1) for area, price in AREAS]
    path.write_text("\n".join(["Time;Area;EUR/MWh", *areas]))
    with structlog.testing.capture_logs() as reported:
        prices = PriceFile(path, QuarterClock(clock, FAST_CLOCK), structlog.get_logger())
        for changed_s in (1, 2):
            os.utime(path, (changed_s, changed_s))
            assert prices.ahead()[0] == 0.05
    [warning] = reported
    assert "using 'North', not 'South'" in warning["reason"]
