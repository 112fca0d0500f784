"""A table's encoding, units and zone are used, or a message says that they are not."""

import random

import pytest

from tangleway.table_readers import TableOptions, read_prices, read_sessions, table_text
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.timed_values import read_load

GARBLED_ORE = "øre".encode().decode("cp1252")
HEAD = "Station;Beginn;Ende;Energie (kWh)\r\n"
ROW = "Hof Süd;13.06.2026 08:00;13.06.2026 16:00;12,5\r\n"


@pytest.mark.parametrize(
    ("content", "line"),
    [
        ((HEAD + ROW).encode("utf-8-sig") + ROW.encode("cp1252"), 3),
        ((HEAD + ROW + ROW).encode() + ROW.encode("cp1252") + ROW.encode(), 4),
        (HEAD.encode("utf-8-sig") + ROW.encode("cp1252"), 2),
        ("Zeit;€/kWh\r1;2\r".encode() + b"\xa9 2026", 3),
        ((HEAD + ROW + "Hof Sü").encode()[:-1], 3),
    ],
    ids=["appended row", "no mark", "only a mark", "footer", "cut inside a letter"],
)
def test_table_that_is_only_partly_utf_8_is_refused_with_its_line(content, line):
    with pytest.raises(PastFileError, match=f"^in a.csv, line {line} is not UTF-8 text"):
        table_text(content, name="a.csv")


def test_stray_byte_never_garbles_the_text_before_it():
    chance = random.Random(1)
    for _ in range(200):
        text = "".join(chance.choices("a;1\nøü€", k=chance.randrange(12)))
        content = text.encode() + bytes([chance.randrange(128, 256)]) + b";1"
        if text.isascii():
            assert table_text(content, name="a.csv").startswith(text)
        else:
            with pytest.raises(PastFileError, match=f"line {text.count(chr(10)) + 1} "):
                table_text(content, name="a.csv")


def prices(heading, price, **columns):
    text = f"Time;{heading}\n2026-06-13 08:00;{price}\n2026-06-13 09:00;{price}\n"
    return read_prices(text, TableOptions(columns=columns))


@pytest.mark.parametrize(
    ("heading", "named"),
    [
        (f"Pris ({GARBLED_ORE}/kWh)", GARBLED_ORE),
        ("Pris ?re/kWh", "?re"),
        ("Pris (\ufffdre/kWh)", "\ufffdre"),
        ("Price mills/kWh", "mills"),
        ("Price (mills per kWh)", "mills"),
        ("Price (EUR/100 kWh)", "100 kWh"),
        ("Price (ct/Wh)", "Wh"),
        ("Price [EUR/GJ]", "GJ"),
        ("Price (p per therm)", "therm"),
    ],
)
def test_prices_in_a_unit_that_is_not_understood_are_refused_unless_the_user_names_one(
    heading, named
):
    with pytest.raises(PastFileError) as caught:
        prices(heading, 45)
    assert repr(named) in str(caught.value)
    assert prices(heading, 45, unit="ct/kWh").per_kwh[0] == pytest.approx(0.45)


@pytest.mark.parametrize(
    ("heading", "value", "per_kwh"),
    [
        ("Pris øre/kWt", 45, 0.45),
        ("Prijs in euro per kilowattuur", 0.45, 0.45),
        ("Preis Euro/Megawattstunde", 90, 0.09),
    ],
)
def test_prices_for_an_energy_in_another_language_are_read(heading, value, per_kwh):
    assert prices(heading, value).per_kwh[0] == pytest.approx(per_kwh)


@pytest.mark.parametrize(
    ("heading", "price", "per_kwh"),
    [
        ("Pris (øre/kWh)", 45, 0.45),
        ("DE/LU [€/MWh]", 45, 0.045),
        ("Price (EUR/MW)", 45, 0.045),
        ("Price (KES/kWh)", 45, 45),
        ("Price ₹/kWh", 8, 8),
        ("Spot price/kWh", 1.5, 1.5),
        ("Day ahead/kWh", 0.2, 0.2),
    ],
)
def test_usual_units_of_prices_are_read(heading, price, per_kwh):
    assert prices(heading, price).per_kwh[0] == pytest.approx(per_kwh)


def sessions(heading, cells="12.5", times="Start;End"):
    return read_sessions(f"{times};{heading}\n2026-06-13 08:00;2026-06-13 16:00;{cells}\n")


def load(heading):
    text = f"Time;{heading}\n2026-06-13 08:00;12.5\n2026-06-13 09:00;11.5\n"
    return read_load(text, TableOptions())


@pytest.mark.parametrize(
    "heading",
    ["Energy (J)", "energy_kj", "Energy [Ah]", "Energy (GWh)", "Energy (0.1 kWh)", "Energy Wh x10"],
)
def test_energy_in_a_unit_that_is_not_understood_is_refused(heading):
    with pytest.raises(PastFileError, match="is not understood: convert its values to kWh"):
        sessions(heading)


@pytest.mark.parametrize("heading", ["Load (A)", "Load (%)", "Load GW", "Load (100 W)"])
def test_load_in_a_unit_that_is_not_understood_is_refused(heading):
    with pytest.raises(PastFileError, match="is not understood: convert its values to kW,"):
        load(heading)


@pytest.mark.parametrize(
    ("heading", "cells", "named"),
    [
        ("Energy (kVAh)", "12.5", "'kVAh'"),
        ("Energy (кВтч)", "12.5", "'кВтч'"),
        (f"kWh;Cost ({GARBLED_ORE})", "12.5;450", repr(GARBLED_ORE)),
        ("kWh;Max power (A)", "12.5;16", "'A'"),
        ("kWh;Requested energy (mi)", "12.5;40", "'mi'"),
        ("Energy (total)", "12.5", ""),
        ("Energy (AC);Cost (incl. VAT)", "12.5;4", ""),
        ("Energy (kW);Cost (KES)", "12.5;4", ""),
        ("Energy (CP1) [kWh];Max power (kW)", "12.5;11", ""),
    ],
)
def test_possible_unit_that_is_not_understood_is_reported(heading, cells, named):
    notes = [each for each in sessions(heading, cells).notes if "not understood" in each]

    assert [each.split()[0] for each in notes] == ([named] if named else [])


def test_possible_unit_of_a_load_is_reported():
    assert "'kVA' in column" in load("Load (kVA)").notes[0]
    assert load("Load (kW)").notes == ()


@pytest.mark.parametrize(
    "zone",
    [
        "(SGT)",
        "(PT)",
        "(WIB)",
        "IST",
        "(Berlin time)",
        "(UTC+15)",
        "(GMT+5.5)",
        "(Africa/Atlantis)",
    ],
)
def test_zone_that_is_not_understood_is_reported(zone):
    of_prices = read_prices(f"Time {zone};EUR/kWh\n2026-06-13 08:00;0.2\n2026-06-13 09:00;0.3\n")

    assert (of_prices.is_zoned, of_prices.zone) == (False, "")
    assert zone.strip("()") in of_prices.zone_note
    for times in (f"Start {zone};End", f"Start;End {zone}"):
        assert any(zone.strip("()") in each for each in sessions("kWh", times=times).notes)


@pytest.mark.parametrize(
    ("times", "is_reported"),
    [
        ("Start (UTC);End (CET)", True),
        ("Start;End (UTC)", True),
        ("Start (UTC);End (UTC)", False),
        ("Start (CET);End", False),
        ("Start (local time);End (LT)", False),
    ],
)
def test_ends_in_another_zone_than_the_starts_are_reported(times, is_reported):
    assert any("time zone" in each for each in sessions("kWh", times=times).notes) is is_reported
