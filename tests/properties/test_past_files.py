"""Sessions and prices, written in one of many ways: they are read as they were, or asked about."""

import csv
import io
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given, settings, strategies as st

from tangleway.table_readers import PlaceClock, prices_in_utc, read_prices, read_sessions
from tangleway.table_readers.errors import PastFileError

SEEDED = settings(max_examples=80, deadline=None, derandomize=True)

BEGIN = datetime(2026, 1, 1, tzinfo=UTC)

DATES = [
    "%Y-%m-%d %H:%M:%S", "%d.%m.%Y %H:%M:%S", "%d/%m/%Y %H:%M:%S", "%m/%d/%Y %H:%M:%S",
    "%m/%d/%y %I:%M:%S %p", "%d-%m-%Y %H.%M.%S", "%Y%m%dT%H%M%S", "%d %b %Y %H:%M:%S",
    "%d.%m.%y-%H:%M:%S", "%d/%m/%Y | %Hh%M",
]  # fmt: skip

NAMES = [
    ("Start", "End", "Charger", "Energy", "Price"),
    ("Ladebeginn", "Ladeende", "Ladepunkt", "Energie", "Betrag"),
    ("Début", "Fin", "Borne", "Énergie", "Montant TTC"),
    ("Inicio", "Fin", "Punto de carga", "Energía", "Importe"),
    ("Inizio", "Fine", "Colonnina", "Energia", "Prezzo"),
    ("Starttijd", "Eindtijd", "Laadpaal", "Verbruik", "Kosten"),
    ("start_date_time", "end_date_time", "evse_uid", "total_energy", "total_cost"),
]

SESSIONS = st.lists(
    st.tuples(
        st.integers(0, 300 * 24 * 60),  # start [min]
        st.integers(30, 60 * 24 * 3),  # stay [min]
        st.integers(300, 10_999),  # energy [Wh]
        st.integers(5, 3_000),  # payment [ct]
    ),
    min_size=1,
    max_size=12,
    unique_by=lambda each: each[0],
)


def lines(separator: str, rows: list[list[str]]) -> str:
    """Return a table as a program writes it."""
    text = io.StringIO()
    csv.writer(text, delimiter=separator).writerows(rows)
    return text.getvalue()


@SEEDED
@given(
    SESSIONS,
    st.sampled_from(DATES),
    st.sampled_from(NAMES),
    st.sampled_from(";,\t|"),
    st.sampled_from(".,"),
    st.sampled_from(["kWh", "Wh", ""]),
    st.booleans(),
)
def test_session_file_in_any_format_is_read_correctly_or_refused_as_ambiguous(
    sessions, dates, names, separator, mark, unit, title
):
    """Separators, date formats, decimal marks and languages vary."""
    rows = [["Report", "", "", "", ""], []] if title else []
    start, end, outlet, energy, paid = names
    rows.append([start, end, outlet, f"{energy} ({unit})" if unit else energy, f"{paid} (EUR)"])
    expected = []
    for start_min, stay_min, energy_wh, cents in sessions:
        begins = BEGIN + timedelta(minutes=start_min)
        ends = begins + timedelta(minutes=stay_min)
        number = str(energy_wh) if unit == "Wh" else f"{energy_wh / 1000:.3f}".replace(".", mark)
        amount = f"{cents / 100:.2f}".replace(".", mark)
        rows.append([f"{begins:{dates}}", f"{ends:{dates}}", "Gate", number, amount])
        expected.append((begins.timestamp(), ends.timestamp(), energy_wh, cents / 100))
    try:
        found = read_sessions(lines(separator, rows))
    except PastFileError as error:
        assert "can mean two days" in str(error) or "unit" in str(error), rows  # noqa: PT017
        return
    assert [
        (each.start_s, each.end_s, round(each.energy_wh), each.paid) for each in found.sessions
    ] == sorted(expected)


@SEEDED
@given(
    st.integers(0, 364),
    st.sampled_from([15, 30, 60]),
    st.sampled_from(DATES[:3] + DATES[5:]),
    st.sampled_from([("EUR/MWh", 1, "EUR"), ("ct/kWh", 10, "EUR"), ("SEK/kWh", 1000, "SEK")]),
    st.booleans(),
)
def test_price_file_in_any_format_maps_each_price_to_the_right_utc_time(
    day, step_min, dates, unit, descending
):
    """Also on days on which clocks change, whichever way the file is sorted."""
    place = ZoneInfo("Europe/Amsterdam")
    begins = datetime(2026, 1, 1, tzinfo=place) + timedelta(days=day)
    until = begins + timedelta(days=3)
    name, factor, currency = unit
    at, rows, expected = begins.astimezone(UTC), [], {}
    while at < until.astimezone(UTC):
        price = 40 + len(rows) % 97
        rows.append([f"{at.astimezone(place):{dates}}", f"{price / factor:.5f}"])
        expected[int(at.timestamp())] = price / 1000
        at += timedelta(minutes=step_min)
    rows = rows[::-1] if descending else rows
    found = read_prices(lines(";", [["From", f"Price ({name})"], *rows]))
    moved = prices_in_utc(found, PlaceClock("Europe/Amsterdam"))
    assert moved.currency == currency
    assert dict(zip(moved.times_s, moved.per_kwh, strict=True)) == pytest.approx(expected)
