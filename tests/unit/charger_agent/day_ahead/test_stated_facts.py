"""A site uses the zone and unit that its prices state, and bills no placeholder."""

import datetime as dt
import math
from zoneinfo import ZoneInfo

import pytest
import structlog

from charger_agent.day_ahead.price_file import PriceFile
from charger_agent.day_ahead.reading import PriceReader
from ledger_core import InputError
from tangleway.capacity import QuarterClock
from tangleway.runtime import ClockSettings
from tangleway.runtime.clock import ManualClock

BERLIN = ZoneInfo("Europe/Berlin")
CET = dt.timezone(dt.timedelta(hours=1))
HOUR = dt.timedelta(hours=1)


def times(day="2026-07-10", zone=BERLIN, step=HOUR, days=2):
    """Return the starts of all intervals of some local days, in UTC."""
    first = dt.datetime.fromisoformat(day).replace(tzinfo=zone)
    first, end = (each.astimezone(dt.UTC) for each in (first, first + dt.timedelta(days=days)))
    return [first + number * step for number in range((end - first) // step)]


def read(heading, rows, starts, zone=BERLIN, **settings):
    """Return a delivery, and its price in cents at each start."""
    content = "\n".join((heading, *rows)).encode()
    reader = PriceReader(**{"currency": "EUR", "is_billed": True} | settings)
    found = reader.read(content, name="p.csv", now=starts[0].astimezone(zone))
    prices = (found.by_start_s.get(round(at.timestamp())) for at in starts)
    return found, [price and round(price * 100, 3) for price in prices]


def rows_in(zone, starts, beside=""):
    """Return rows whose prices count up from 10 cents."""
    return [f"{at.astimezone(zone):%Y-%m-%d %H:%M{beside}};{10 + n}" for n, at in enumerate(starts)]


def counting(starts):
    return list(range(10, 10 + len(starts)))


@pytest.mark.parametrize(
    ("heading", "zone", "beside"),
    [
        ("Time;Zeitzone von", dt.UTC, ";UTC"),
        ("Time;TZ", ZoneInfo("Europe/London"), ";%Z"),
        ("Time;UTC offset", ZoneInfo("Europe/Helsinki"), ";%z"),
        ("Time;Basis", ZoneInfo("Europe/Lisbon"), ";Europe/Lisbon"),
        ("Time (UTC+1)", CET, ""),
        ("Time Z", dt.UTC, ""),
        ("time_z", dt.UTC, ""),
        ("utctime", dt.UTC, ""),
        ("datetimeutc", dt.UTC, ""),
        ("Time Zurich", BERLIN, ""),
        ("Time (GMT+05:30)", ZoneInfo("Asia/Kolkata"), ""),
        ("Time (Europe/London)", ZoneInfo("Europe/London"), ""),
        ("Time zone;UTC\nTime", dt.UTC, ""),
        ("All times in EET\nTime", ZoneInfo("Europe/Helsinki"), ""),
        ("Zeitzone: (UTC+01:00) Amsterdam, Berlin\nTime", BERLIN, ""),
        ("Exported 2026-07-09 13:05 UTC\nTime", BERLIN, ""),
        ("Prices of Solarpark WEST\nTime;Zone", BERLIN, ";WEST"),
    ],
)
def test_zone_counts_in_the_heading_a_column_or_the_title(heading, zone, beside):
    starts = times("2026-10-24")
    found, cents = read(f"{heading};Price (ct/kWh)", rows_in(zone, starts, beside), starts)

    assert (cents, found.warning, found.notes) == (counting(starts), "", ())


def test_zone_that_is_not_understood_raises_an_alert():
    found, _ = read("Time zone: Atlantis\nTime;ct/kWh", rows_in(BERLIN, times()), times())
    assert found.warning.endswith("set prices_time_zone")


@pytest.mark.parametrize("heading", ["Time", "Time (CET)"])
def test_time_that_the_zone_skips_is_refused_until_the_setting_names_another(heading):
    starts = times("2026-03-28")
    table = (f"{heading};ct/kWh", rows_in(CET, starts), starts)
    with pytest.raises(InputError, match=r"03-29 02:00 does not exist.*set prices_time_zone"):
        read(*table)

    assert read(*table, time_zone="Etc/GMT-1")[1] == counting(starts)


@pytest.mark.parametrize("day", ["2026-07-10", "2026-03-28", "2026-10-24"])
@pytest.mark.parametrize("heading", ["SETTLEMENTDATE", "Interval ending"])
@pytest.mark.parametrize("is_by_clock", [True, False])
def test_end_times_give_the_price_to_the_interval_before(day, heading, is_by_clock):
    starts = times(day, step=HOUR / 2)
    ends = [(at if is_by_clock else at.astimezone(BERLIN)) + HOUR / 2 for at in starts]
    rows = (f"X1;{at.astimezone(BERLIN):%Y/%m/%d %H:%M:%S};{10 + n}" for n, at in enumerate(ends))

    assert read(f"REGION;{heading};Price (ct/kWh)", rows, starts)[1] == counting(starts)


@pytest.mark.parametrize("day", ["2026-03-29", "2026-10-25"])
@pytest.mark.parametrize("zone", ["Europe/London", "Europe/Berlin", "Europe/Helsinki"])
def test_numbered_periods_follow_each_other_when_clocks_change(day, zone):
    starts = times(day, ZoneInfo(zone), HOUR / 2, days=1)
    rows = (f"{day};{n + 1};{10 + n}" for n in range(len(starts)))
    _, cents = read("Settlement Date;Settlement Period;ct/kWh", rows, starts, ZoneInfo(zone))

    assert cents == counting(starts)


@pytest.mark.parametrize(
    "hours",
    [
        [0, 1, "2A", "2B", *range(3, 24)],
        [1, 2, "3a", "3b", *range(4, 25)],
        [1, 2, "2A", *range(3, 25)],
        [f"{hour}:00" for hour in (0, 1, "2A", "2B", *range(3, 24))],
    ],
)
def test_repeated_hour_may_have_letters(hours):
    starts = times("2026-10-25", days=1)
    rows = (f"25.10.2026;{hour};{10 + n}" for n, hour in enumerate(hours))

    assert read("Datum;Stunde;ct/kWh", rows, starts)[1] == counting(starts)


@pytest.mark.parametrize(("zeros", "price"), [(24, None), (22, None), (12, 0)])
def test_day_of_zeros_is_missing_but_some_hours_are_real(zeros, price):
    starts = times()
    rows = (f"{at.isoformat()};{0 if n >= 48 - zeros else 22}" for n, at in enumerate(starts))

    assert read("Time;ct/kWh", rows, starts)[1] == [22] * (48 - zeros) + [price] * zeros


@pytest.mark.parametrize(
    "unit", ["c€/kWh", "€c/kWh", "senti/kWh", "cEUR/kWh", "Eurocent/kWh", "cts €/kWh"]
)
def test_words_for_cents_are_understood(unit):
    found, cents = read(f"Time;Prix ({unit})", rows_in(BERLIN, times()), times())
    assert (cents, found.warning) == (counting(times()), "")


@pytest.mark.parametrize(
    ("unit", "currency", "prices"),
    [
        ("Price (λεπτά/kWh)", "EUR", [1.5] * 48),
        ("Price (EUR λεπτά/kWh)", "EUR", [1.5] * 48),
        ("Price (Rp/kWh)", "CHF", [1400] * 48),
        ("Price (EUR/kWh)", "EUR", [12] * 48),
        ("Price (EUR/kWh)", "EUR", [0.2] * 30 + [20] * 18),
        ("Price per kWh", "CZK", [300] * 48),
        ("Price (SEK/kWh)", "SEK", [85] * 48),
    ],
)
def test_prices_a_hundred_times_too_high_are_refused(unit, currency, prices):
    rows = (f"{at.isoformat()};{price}" for at, price in zip(times(), prices, strict=True))
    with pytest.raises(InputError, match=r"cents.*set prices_unit"):
        read(f"Time;{unit}", rows, times(), currency=currency)


@pytest.mark.parametrize(
    ("currency", "prices"), [("EUR", [0.3] * 44 + [4] * 4), ("HUF", [45] * 48), ("KES", [25] * 48)]
)
def test_peaks_and_currencies_of_little_worth_are_plausible(currency, prices):
    rows = (f"{at.isoformat()};{price}" for at, price in zip(times(), prices, strict=True))
    found, cents = read(f"Time;{currency}/kWh", rows, times(), currency=currency)

    assert (cents, found.warning) == ([100 * each for each in prices], "")


@pytest.mark.parametrize(("price", "cause"), [(26, "probably cents"), (0, "a day of zeros")])
async def test_site_keeps_its_list_price_and_raises_an_alert(tmp_path, price, cause):
    """Scenarios begin on 1 January 2024."""
    rows = (f"{at.isoformat()};{price}\n" for at in times("2024-01-01", dt.UTC))
    (path := tmp_path / "prices.csv").write_text(
        f"Time;EUR/kWh\n2023-12-31T23:00Z;1\n{''.join(rows)}"
    )
    quarters = QuarterClock(ManualClock(speed=60), ClockSettings(speed=60))
    prices = PriceFile(path, quarters, structlog.get_logger(), reader=PriceReader(is_billed=True))

    assert math.isnan(prices.price(quarters.now(), prices.refresh()))
    assert "the list price holds" in prices.alert
    assert cause in prices.alert


def test_saved_days_of_cents_or_zeros_are_not_restored():
    starts = times(step=HOUR / 4, days=3)
    saved = {round(at.timestamp()): (26, 0, 0.2)[n // 96] for n, at in enumerate(starts)}
    kept = PriceReader(currency="EUR").plausible(saved, starts[0].astimezone(BERLIN))

    assert list(kept.values()) == [0.2] * 96


@pytest.mark.parametrize(
    ("foot", "zone"),
    [
        ("\nAll times in UTC\n", dt.UTC),
        ("Average;33.5\nTime zone;Europe/Helsinki\nSource: exchange", ZoneInfo("Europe/Helsinki")),
        ("Exported 2026-07-09 13:05 UTC", BERLIN),
        ("Exported;2026-07-09 13:05 UTC", BERLIN),
    ],
)
def test_zone_counts_below_the_table(foot, zone):
    found, cents = read("Time;Price (ct/kWh)", [*rows_in(zone, times()), foot], times())
    assert (cents, found.warning) == (counting(times()), "")


@pytest.mark.parametrize(
    ("unit", "currency", "written", "price"),
    [
        ("EUR centů/kWh", "EUR", "1.5", 0.015),
        ("EUR brutto/kWh", "EUR", "1.5", 1.5),
        ("EUR Awattar/kWh", "EUR", "0.25", 0.25),
        ("Rp/kWh", "IDR", "1400", 1400),
        ("Rp/kWh", "IDR", "150", 150),
        ("Rp/kWh", "", "1400", 1400),
        ("Rp/MWh", "IDR", "1400000", 1400),
        ("Rp./kWh", "CHF", "14", 0.14),
        ("Rp./kWh", "", "14", 0.14),
    ],
)
def test_word_for_money_is_read_in_its_context(unit, currency, written, price):
    rows = (f"{at.isoformat()};{written}" for at in times())
    found, cents = read(f"Time;Price ({unit})", rows, times(), currency=currency)

    assert (cents, found.warning) == ([round(100 * price, 3)] * 48, "")
