"""The same two hours of prices, as exchanges and grid operators publish them."""

import json
import math
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from tangleway.table_readers import (
    DateOrder,
    PlaceClock,
    TableOptions,
    on_one_clock,
    prices_in_utc,
    read_prices,
    read_sessions,
)
from tangleway.table_readers.errors import PastFileError

HOUR_S = 1_704_067_200  # 1 January 2024, 00:00

SAME = {
    "two clocks": (
        "Country,Datetime (UTC),Datetime (Local),Price (EUR/MWhe)\n"
        "Netherlands,2023-12-31 23:00:00,2024-01-01 00:00:00,45.4\n"
        "Netherlands,2024-01-01 00:00:00,2024-01-01 01:00:00,-5.0\n"
    ),
    "from and until in one cell": (
        '"MTU (CET/CEST)","Day-ahead Price [EUR/MWh]","Currency","BZN|NL"\n'
        '"01.01.2024 00:00 - 01.01.2024 01:00","45.40","EUR",""\n'
        '"01.01.2024 01:00 - 01.01.2024 02:00","-5.00","EUR",""\n'
    ),
    "German": (
        "Datum von;Datum bis;Deutschland/Luxemburg [€/MWh] Originalauflösungen\n"
        "01.01.2024 00:00;01.01.2024 01:00;45,40\n"
        "01.01.2024 01:00;01.01.2024 02:00;-5,00\n"
    ),
    "days and hours": "Date;Time;ct/kWh\n2024-01-01;00:00;4,54\n2024-01-01;01:00;-0,5\n",
    "hours that are counted": (
        "Datum;Stunde;€/MWh\n01.01.2024;1;45,4\n01.01.2024;2;-5\n01.01.2024;24;n/a\n"
    ),
    "a list for each column": (
        '{"unix_seconds":[1704067200,1704070800],"price":[45.4,-5.0],"unit":"EUR / MWh"}'
    ),
    "an answer with lists in lists": (
        '{"data":{"homes":[{"priceInfo":{"today":[{"energy":0.0454,"startsAt":'
        '"2024-01-01T00:00:00Z"},{"energy":-0.005,"startsAt":"2024-01-01T01:00:00Z"}]}}]}}'
    ),
    "a document of an exchange": (
        '<?xml version="1.0"?><Publication_MarketDocument><TimeSeries>'
        "<currency_Unit.name>EUR</currency_Unit.name><price_Measure_Unit.name>MWH"
        "</price_Measure_Unit.name><Period><timeInterval><start>2024-01-01T00:00Z</start>"
        "<end>2024-01-01T02:00Z</end></timeInterval><resolution>PT60M</resolution><Point><position>1"
        "</position><price.amount>45.4</price.amount></Point><Point><position>2</position>"
        "<price.amount>-5</price.amount></Point></Period></TimeSeries></Publication_MarketDocument>"
    ),
    "an answer in JSON": (
        '{"object":"list","data":[{"start_timestamp":1704067200000,"end_timestamp":1704070800000,'
        '"marketprice":45.4,"unit":"Eur/MWh"},{"start_timestamp":1704070800000,'
        '"end_timestamp":1704074400000,"marketprice":-5.0,"unit":"Eur/MWh"}]}'
    ),
}


@pytest.mark.parametrize("form", SAME)
def test_every_published_format_gives_the_same_prices_per_kwh(form: str) -> None:
    found = read_prices(SAME[form])
    assert found.times_s == (HOUR_S, HOUR_S + 3600)
    assert found.per_kwh == pytest.approx((0.0454, -0.005))
    assert found.currency == "EUR"


def test_day_and_month_order_is_inferred_from_consecutive_prices() -> None:
    """A single day is not enough to decide."""
    times = [f"{day:02}/03/2024 {hour:02}:00:00" for day in (1, 2, 3) for hour in range(24)]
    text = "\n".join(["MTU (UTC),Price (EUR/MWh)", *(f"{each},50" for each in times)])
    found = read_prices(text)
    assert found.times_s[-1] - found.times_s[0] == 71 * 3600
    with pytest.raises(PastFileError, match="dmy or --dates mdy"):
        read_prices("\n".join(text.split("\n")[:25]))


def test_utc_column_is_used_for_sessions_with_a_time_zone() -> None:
    found = read_prices(SAME["two clocks"], is_zoned=True)
    assert found.times_s == (HOUR_S - 3600, HOUR_S)
    assert found.is_zoned


def test_price_applies_until_the_next_one_but_not_a_day_later() -> None:
    """It also covers the hour that clocks skip in spring."""
    found = read_prices(SAME["German"])
    assert found.at(HOUR_S + 1800) == found.at(HOUR_S) == pytest.approx(0.0454)
    assert found.at(HOUR_S + 3 * 3600) == pytest.approx(-0.005)
    assert math.isnan(found.at(HOUR_S - 1))
    assert math.isnan(found.at(HOUR_S + 86_400))


def test_file_with_two_price_columns_requires_choosing_one() -> None:
    """The error names both columns and the option."""
    text = "Time;DE (EUR/MWh);NL (EUR/MWh)\n2024-01-01 00:00;45,4;46,5\n2024-01-01 01:00;1,5;2,5\n"
    with pytest.raises(PastFileError, match=r"'DE \(EUR/MWh\)' and 'NL \(EUR/MWh\)'.*price=NAME"):
        read_prices(text)
    found = read_prices(text, TableOptions(columns={"price": "NL (EUR/MWh)"}))
    assert found.per_kwh[0] == pytest.approx(0.0465)


CDR = (
    '[{"start_date_time":"2024-01-01T00:10:00Z","end_date_time":"2024-01-01T03:00:00Z","energy":3}]'
)


def test_utc_sessions_and_local_prices_need_a_time_zone_to_be_aligned() -> None:
    past, prices = read_sessions(CDR), read_prices(SAME["German"])
    with pytest.raises(PastFileError, match=r"sessions are in UTC.*--time-zone"):
        on_one_clock(past, prices)
    with pytest.raises(PastFileError, match="Atlantis is not a time zone"):
        on_one_clock(past, prices, "Atlantis")
    same, moved = on_one_clock(past, prices, "Europe/Berlin")
    assert same.sessions == past.sessions
    assert moved.times_s == (HOUR_S - 3600, HOUR_S)
    assert moved.is_zoned


@pytest.mark.parametrize("cell", ["\u221212.5", "\u201312.5", "(12.5)", "12.5-", "€ -12.5"])
def test_negative_prices_are_read_in_any_notation(cell: str) -> None:
    """Accountants, back ends and word processors each write them differently."""
    text = f"From;EUR/MWh\n2026-06-01 12:00 \u2013 13:00;{cell}\n2026-06-01 13:00 - 14:00;40.5\n"
    assert read_prices(text).per_kwh == pytest.approx((-0.0125, 0.0405))


UNITS = {
    "Price (p/kWh)": ("18.5", 0.185, "GBP"),
    "Pris (øre/kWh)": ("85", 0.85, "kr"),
    "Price (CZK/MWh)": ("1900", 1.9, "CZK"),
    "SEK_per_kWh": ("0.85", 0.85, "SEK"),
    "Preis ct/kWh": ("28.5", 0.285, "EUR"),
    "SE1 Price (EUR)": ("1.31", 0.00131, "EUR"),
    "Price": ("0.31", 0.31, "EUR"),
}


@pytest.mark.parametrize("name", UNITS)
def test_unit_and_currency_are_read_from_the_column_heading(name: str) -> None:
    """A sunny day costs one or two euros a megawatt-hour, never as much a kilowatt-hour."""
    cell, per_kwh, currency = UNITS[name]
    found = read_prices(f"Tid;{name}\n2024-01-01 00:00;{cell}\n2024-01-01 01:00;{cell}\n")
    assert found.per_kwh == pytest.approx((per_kwh, per_kwh))
    assert found.currency == currency


def test_prices_without_a_recognisable_unit_require_the_unit_option() -> None:
    """Prices with taxes are those of consumers, in euros or in cents."""
    text = (
        '{"results":[{"value_exc_vat":18.2,"value_inc_vat":19.1,"valid_from":"2024-01-01T00:00Z"},'
        '{"value_exc_vat":17.2,"value_inc_vat":18.1,"valid_from":"2024-01-01T00:30Z"}]}'
    )
    with pytest.raises(PastFileError, match="unit=ct/kWh"):
        read_prices(text)
    found = read_prices(text, TableOptions(columns={"unit": "p/kWh"}))
    assert (found.per_kwh[0], found.currency) == (pytest.approx(0.191), "GBP")


def quarters(day: str, *, marked: bool) -> str:
    """Return a price for each quarter hour of a day, as a clock in Brussels shows them."""
    brussels = ZoneInfo("Europe/Brussels")
    at = datetime.fromisoformat(day).replace(tzinfo=brussels).astimezone(UTC)
    lines = ["MTU (CET/CEST),Price (EUR/MWh)"]
    while (shown := at.astimezone(brussels)).date().isoformat() == day:
        mark = f" ({shown.tzname()})" if marked and shown.hour == 2 else ""
        lines.append(f"{shown:%d/%m/%Y %H:%M}{mark},{len(lines) + 99}")
        at += timedelta(minutes=15)
    return "\n".join(lines)


@pytest.mark.parametrize("marked", [True, False])
def test_quarter_hour_prices_on_dst_change_days_map_to_continuous_utc(*, marked: bool) -> None:
    for day, many, second_s in (("2026-10-25", 100, 3600), ("2026-03-29", 92, 0)):
        found = read_prices(quarters(day, marked=marked), TableOptions(dates=DateOrder.DAY_FIRST))
        assert (len(found.times_s), found.zone) == (many, "Europe/Brussels")
        midnight_s = int(datetime.fromisoformat(f"{day}T00:00+00:00").timestamp())
        assert found.at(midnight_s + 90 * 60) == pytest.approx(0.106)
        assert found.times_s.count(midnight_s + 2 * 3600) == (2 if second_s else 0)
        moved = prices_in_utc(found, PlaceClock(found.zone))
        assert moved.per_kwh == pytest.approx(tuple(0.1 + at / 1000 for at in range(many)))
        assert moved.times_s == tuple(range(moved.times_s[0], moved.times_s[-1] + 1, 900))


@pytest.mark.parametrize(("day", "hours"), [("2026-10-25", 25), ("2026-03-29", 23)])
def test_numbered_hours_on_dst_change_days_map_to_continuous_utc(day: str, hours: int) -> None:
    """The third hour is the repeated one, or the first after the gap."""
    before = (datetime.fromisoformat(day) - timedelta(days=1)).date()
    rows = [f"{before};{at};{at}" for at in range(1, 25)]
    rows += [f"{day};{at};{at}" for at in range(1, hours + 1)]
    found = read_prices("\n".join(["Day;Hour;EUR/MWh", *rows]))
    moved = prices_in_utc(found, PlaceClock("Europe/Brussels"))
    assert len(moved.times_s) == 24 + hours
    assert moved.times_s == tuple(range(moved.times_s[0], moved.times_s[-1] + 1, 3600))
    assert moved.per_kwh[24:] == pytest.approx(tuple(at / 1000 for at in range(1, hours + 1)))


def test_first_of_several_price_areas_is_used_unless_another_is_chosen() -> None:
    """A note names the area that is used."""
    rows = [
        f"2024-01-01 0{hour}:00;{area};{price + hour}"
        for hour in range(3)
        for area, price in (("North", 50), ("South", 80))
    ]
    text = "\n".join(["Time;Area;EUR/MWh", *rows])
    found = read_prices(text)
    assert found.per_kwh == pytest.approx((0.05, 0.051, 0.052))
    assert "using 'North', not 'South'" in found.notes[0]
    chosen = read_prices(text, TableOptions(columns={"series": "South"}))
    assert chosen.per_kwh == pytest.approx((0.08, 0.081, 0.082))
    assert not chosen.notes
    with pytest.raises(PastFileError, match="series=West"):
        read_prices(text, TableOptions(columns={"series": "West"}))


def test_table_with_a_row_per_day_and_a_column_per_hour_is_read() -> None:
    hours = ",".join(f"{at:02}:00 - {(at + 1) % 24:02}:00" for at in range(24))
    days = [
        f"2024-01-0{day}," + ",".join(str(day * 100 + at) for at in range(24)) for day in (1, 2)
    ]
    found = read_prices("\n".join([f"Date,{hours}", *days]))
    assert found.times_s == tuple(range(HOUR_S, HOUR_S + 48 * 3600, 3600))
    assert found.at(HOUR_S + 26 * 3600) == pytest.approx(0.202)


def test_euro_column_and_matching_time_column_are_chosen_among_alternatives() -> None:
    text = (
        "HourUTC;HourDK;SpotPriceDKK;SpotPriceEUR\n"
        "2023-12-31 23:00;2024-01-01 00:00;339,0;45,4\n"
        "2024-01-01 00:00;2024-01-01 01:00;-37,0;-5,0\n"
    )
    for is_zoned, begins_s in ((False, HOUR_S), (True, HOUR_S - 3600)):
        found = read_prices(text, is_zoned=is_zoned)
        assert (found.times_s[0], found.currency) == (begins_s, "EUR")
        assert found.per_kwh == pytest.approx((0.0454, -0.005))


def test_json_lists_for_today_and_tomorrow_are_joined() -> None:
    """The separate entry for the current hour is ignored."""
    hours = [{"total": 0.2 + at / 100, "energy": 0.1 + at / 100, "tax": 0.1} for at in range(4)]
    hours = [each | {"startsAt": f"2024-01-01T0{at}:00:00+01:00"} for at, each in enumerate(hours)]
    found = read_prices(
        json.dumps({"now": hours[1], "today": hours[:2], "tomorrow": hours[2:], "currency": "SEK"})
    )
    assert found.per_kwh == pytest.approx((0.2, 0.21, 0.22, 0.23))
    assert found.currency == "SEK"


def test_session_in_the_repeated_dst_hour_gets_a_duration_and_a_price() -> None:
    """Its duration is what the clock shows, and its price that of one of the two hours."""
    hours = ["00:00,100", "01:00,100", "02:00,10", "02:00,20", "03:00,300", "04:00,300"]
    rows = [f"2026-10-25 {each}" for each in (*hours[1:], hours[0])]
    prices = read_prices("\n".join(["MTU (CET/CEST),EUR/MWh", *rows]))
    text = "Start,End,kWh\n2026-10-25 {},2026-10-25 {},4\n"
    for stay, lasts_h, price in ((("02:00", "03:00"), 1, 0.02), (("01:30", "03:30"), 3, 0.1)):
        past, costs = on_one_clock(read_sessions(text.format(*stay)), prices)
        [session] = past.sessions
        assert session.end_s - session.start_s == lasts_h * 3600
        assert costs.at(session.start_s) == pytest.approx(price)


def test_hour_ending_timestamps_are_shifted_to_the_start_of_the_hour() -> None:
    """American markets and some suppliers publish prices this way."""
    rows = [f"2024-01-01 0{hour}:00,{hour}" for hour in (1, 2, 3)]
    found = read_prices("\n".join(["Hour Ending,EUR/MWh", *rows]))
    assert found.times_s == (HOUR_S, HOUR_S + 3600, HOUR_S + 7200)
