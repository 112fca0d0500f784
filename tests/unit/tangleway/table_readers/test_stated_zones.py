"""Sessions follow the same rule for time zones as prices and meter files."""

import random

import pytest

from tangleway.table_readers import PlaceClock, read_sessions, sessions_in_utc, stated_zone
from tangleway.table_readers.errors import PastFileError

NOON_S = 1_783_684_800  # 2026-07-10 12:00 UTC


@pytest.mark.parametrize(
    ("head", "hour"),
    [
        ("Start", 14),
        ("Time zone: UTC\nStart", 12),
        ("Start (UTC+1)", 13),
        ("Start (+01:00)", 13),
        ("Start (CET without DST)", 13),
        ("Start (UK time)", 13),
        ("Start (Weltzeit)", 12),
        ("all times utc\nStart", 12),
        ("Greenwich Mean Time\nStart", 12),
        ("Times in EEST\nStart", 15),
    ],
)
def test_stated_zone_comes_before_that_of_the_site(head, hour):
    past = read_sessions(f"{head},End,kWh\n2026-07-10 {hour}:00,2026-07-10 18:00,9.5")

    assert sessions_in_utc(past, "Europe/Berlin").sessions[0].start_s == NOON_S


@pytest.mark.parametrize(
    ("heading", "column", "zone", "unknown"),
    [
        ("Time", ("Offset", ["+01:00"]), "Etc/GMT-1", ""),
        ("Time", ("Offset", ["5"]), "", ""),
        ("Time", ("UTC offset (min)", ["60", "120"]), "", "'120, 60'"),
        ("Time (JST)", ("kWh", ["5"]), "", "'JST'"),
        ("Zeit [Normalzeit]", ("kWh", ["5"]), "", "'Normalzeit'"),
    ],
)
def test_stated_zone_is_used_or_reported(heading, column, zone, unknown):
    found = stated_zone(heading, columns=[column], title="")

    assert (found.name, unknown in found.note, bool(found.note)) == (zone, True, bool(unknown))


def test_start_that_the_zone_skips_is_refused():
    past = read_sessions("Start,End,kWh\n2026-03-29 02:20,2026-03-29 08:00,9.5")

    with pytest.raises(PastFileError, match=r"02:20 does not exist in Europe/Berlin.*--time-zone"):
        sessions_in_utc(past, "Europe/Berlin")
    assert len(sessions_in_utc(past, "Etc/GMT-1").sessions) == 1


def test_energies_that_differ_from_most_meter_readings_are_reported():
    rows = (f"2026-07-1{n} 08:00,2026-07-1{n} 18:00,7.5,{n}00.5,{n}11.5" for n in range(1, 5))
    past = read_sessions("\n".join(("Start,End,kWh,Meter start (kWh),Meter end (kWh)", *rows)))

    assert any("in 4 sessions, the energy differs" in note for note in past.notes)


def test_any_text_gives_a_real_zone_or_none():
    chance = random.Random(1)
    pieces = [
        "UTC",
        "GMT",
        "CET",
        "EST",
        "+",
        "-",
        "/",
        "(",
        ")",
        ":",
        "1",
        "05",
        "30",
        "14",
        "99",
        "Europe",
        "Vienna",
        "Etc",
        "..",
        "Z",
        "tz",
        "local",
    ]
    for _ in range(300):
        texts = ["".join(chance.choices([*pieces, " "], k=chance.randrange(7))) for _ in range(4)]
        found = stated_zone(
            texts[0], columns=[(chance.choice(["tz", ""]), texts[1:3])], title=texts[3]
        )

        assert abs(PlaceClock(found.name).shown_s(NOON_S) - NOON_S) <= 14 * 3_600, texts
