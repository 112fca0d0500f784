"""Files of sessions in every European format, with counters, refunds and changing clocks."""

import json
import random
import subprocess
import sys
from datetime import UTC, datetime

import pytest
from babel.dates import format_datetime

from tangleway.table_readers.clocks import sessions_in_utc
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.sessions import read_sessions
from tangleway.table_readers.times import TimeColumn, is_time
from tests.unit.tangleway.table_readers.past_sessions import cdr

LANGUAGES = """bg bs ca cs cy da de de_AT el en_GB es et eu fi fr ga gl hr hu is it lb lt lv mk mt
nb nl pl pt_PT ro ru sk sl sq sr sr_Latn sv tr uk"""

MOMENTS = [datetime(2026, month, 21, 2 * month - 2, 17, tzinfo=UTC) for month in range(1, 13)]


@pytest.mark.heavy
def test_the_dates_of_european_languages_are_read() -> None:
    """Browsers and spreadsheets take their formats from the CLDR, as Babel does."""
    for language in LANGUAGES.split():
        for style in ("medium", "long"):
            cells = [format_datetime(each, style, locale=language) for each in MOMENTS]
            column = TimeColumn("Start", cells)
            assert [column.read(cell) for cell in cells] == [m.timestamp() for m in MOMENTS], cells


@pytest.mark.parametrize(
    ("cell", "moment"),
    [
        ("1.2.2026 klo 11.17.00", "2026-02-01 11:17"),
        ("2026. 02. 01. 11:17", "2026-02-01 11:17"),
        ("1 Şub 2026 11:17", "2026-02-01 11:17"),
        ("21/2/2026, 1:17:00 μ.μ.", "2026-02-21 13:17"),
        ("3 lip 2026, 11:17", "2026-07-03 11:17"),
        ("3. lip 2026. 11:17", "2026-06-03 11:17"),
        ("mar, 3 de feb de 2026, 11:17:00 GMT+1", "2026-02-03 10:17"),
    ],
)
def test_localised_date_is_parsed_from_a_single_sample(cell: str, moment: str) -> None:
    expected = datetime.fromisoformat(moment).replace(tzinfo=UTC)
    assert TimeColumn("Start", [cell]).read(cell) == expected.timestamp()


def test_arbitrary_text_parses_to_a_time_or_none_without_raising() -> None:
    chance = random.Random(1)
    parts = ["1", "21", "2026", ".", ". ", " ", ":17", "/", "(", "lip", "klo", "μ.μ.", "GMT+1", "²"]
    for _ in range(3_000):
        text = "".join(chance.choices(parts, k=chance.randrange(12)))
        at_s = TimeColumn("", [], order=None).read(text)
        assert at_s is None or is_time(text), text


def test_error_for_an_unreadable_time_column_quotes_an_example_value() -> None:
    with pytest.raises(PastFileError, match=r"column 'Start' looks like .* such as 'day 4, noon'"):
        read_sessions('Start,End,kWh\n"day 4, noon",2026-02-01 11:17,5\n')


def test_note_about_a_few_unreadable_times_quotes_an_example() -> None:
    rows = [f"{day} 2026 10:00,{day} 2026 12:00,5" for day in ("1 May", "2 May", "3 Xyz")]
    [note] = read_sessions("\n".join(["Start,End,kWh", *rows])).notes
    assert "'3 Xyz 2026 10:00'" in note


def test_empty_row_is_not_taken_as_the_header() -> None:
    text = "Bericht\nAlgus;Lõpp;kWh\n\n2026-02-01 10:00;2026-02-01 12:00;5\n"
    with pytest.raises(PastFileError, match="'Algus', 'Lõpp', 'Kogus'"):
        read_sessions(text.replace("kWh", "Kogus"))


@pytest.mark.parametrize(
    ("energies_kwh", "is_doubtful"),
    [
        ((16.2, 428.3, 441.0, 455.9), True),
        ((428.3, 441.0, 455.9), True),
        ((9, 21, 30, 44, 51, 66, 80), True),
        ((9, 21, 30, 14, 51, 66, 80), False),
        ((310, 280, 420, 350), False),  # lorries
    ],
)
def test_energies_that_look_like_cumulative_meter_readings_get_a_warning(
    energies_kwh, is_doubtful
) -> None:
    rows = [
        f"2026-02-0{day} 10:00,2026-02-0{day} 14:00,{kwh}"
        for day, kwh in enumerate(energies_kwh, 1)
    ]
    notes = read_sessions("\n".join(["Start,End,Energy (kWh)", *rows])).notes
    assert any("please check" in note for note in notes) is is_doubtful


def test_a_charge_that_was_refunded_in_full_earns_nothing() -> None:
    stay = ("2026-02-01T10:00:00Z", "2026-02-01T12:00:00Z", 10)
    records = [
        cdr("1", *stay, session_id=None),
        cdr("1-C", *stay, session_id=None, credit=True, credit_reference_id="1"),
        cdr("2", "2026-02-02T10:00:00Z", "2026-02-02T12:00:00Z", 10, session_id=None),
    ]
    assert [each.paid for each in read_sessions(json.dumps(records)).sessions] == [0, 4.84]


@pytest.mark.parametrize(
    ("rows", "paid"), [(["-10,-4"], 0), (["10,-1"], 3), (["-10,-4", "10,3.5"], 3.5)]
)
def test_refund_row_reduces_the_amount_paid_for_its_session(rows, paid) -> None:
    lines = [f"2026-02-01 10:00,2026-02-01 12:00,{row}" for row in ("10,4", *rows)]
    [session] = read_sessions("\n".join(["Start,End,Energy (kWh),Cost", *lines])).sessions
    assert session.paid == paid


@pytest.mark.parametrize(
    ("column", "stay", "minutes"),
    [
        ("End", "2026-10-25 02:40,2026-10-25 02:20", 40),
        ("End", "2026-10-25 01:00,2026-10-25 04:00", 240),
        ("End", "2026-03-29 01:00,2026-03-29 04:00", 120),
        ("Duration", "2026-10-25 01:00,3:00", 180),
        ("Duration", "2026-03-29 01:30,1:00", 60),
    ],
)
def test_session_duration_is_correct_across_a_dst_change(column, stay, minutes) -> None:
    usual = "2026-01-01 10:00," + ("2:00" if column == "Duration" else "2026-01-01 12:00")
    local = read_sessions(f"Start,{column},kWh\n{usual},5\n{stay},5\n")
    past = sessions_in_utc(local, "Europe/Berlin")
    assert past.sessions[1].end_s - past.sessions[1].start_s == minutes * 60
    assert not past.left_out


def test_time_zones_work_without_a_system_time_zone_database() -> None:
    program = "import zoneinfo; zoneinfo.reset_tzpath([]); zoneinfo.ZoneInfo('Europe/Berlin')"
    subprocess.run([sys.executable, "-c", program], check=True)
