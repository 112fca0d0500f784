"""A day in the layout of each real portal gives the energies that it was made from.

The headings are those of the portals' exports; the values are invented.
"""

import datetime as dt
import itertools
import random
import tracemalloc

import numpy as np
import pytest

from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.headings import ESTIMATED, PROVISIONAL
from tangleway.extras.community.meter_files import KnownMeters, read_meter_file
from tangleway.extras.community.months import BillingMonth
from tangleway.extras.community.settings import Direction, MeterFileOptions
from tests.support.community.community_folder import starts

pytestmark = pytest.mark.heavy

DRAWS, FEEDS = Direction
QUARTER = dt.timedelta(minutes=15)
DAY = slice(9 * 96, 10 * 96)
"""The quarter hours of 10 June."""

_chance = random.Random(1)
DRAWN = [_chance.randrange(1, 900) for _ in range(96)]
FED = [_chance.randrange(1, 500) if 40 <= at < 60 else 0 for at in range(96)]


class Kwh(int):
    """Wh, which are written as kWh with a comma."""

    def __format__(self, _form):
        return f"{self / 1000:.3f}".replace(".", ",")


def day(head, *forms, quarters=range(96)):
    """Return a file with a head, and with some rows for each quarter hour."""
    lines = [head]
    for at in quarters:
        start = dt.datetime(2026, 6, 10) + at * QUARTER  # noqa: DTZ001
        drawn, fed, is_day = Kwh(DRAWN[at % 96]), Kwh(FED[at % 96]), 28 <= at < 88
        cells = {
            "start": f"{start:%d.%m.%Y %H:%M}",
            "end": f"{start + QUARTER:%d.%m.%Y %H:%M}",
            "drawn": drawn,
            "fed": fed,
            "kw": Kwh(4 * drawn),
            "w": 4 * drawn,
            "high": drawn if is_day else "",
            "low": "" if is_day else drawn,
            "tariff": "Dag" if is_day else "Nacht",
            "used": f"{fed:};kWh;Uitgelezen" if fed else ";kWh;Geen verbruik",
            "count": Kwh(2_000 + sum(DRAWN[:at])),
            "count_at_end": Kwh(2_000 + sum(DRAWN[: at + 1])),
            "fed_count": Kwh(300 + sum(FED[:at])),
            "t1": Kwh(900_000 + sum(DRAWN[: min(at, 28)])),
            "t2": Kwh(700_000 + sum(DRAWN[28:at])),
            "grade": {5: "L2", 6: "L3"}.get(at, "L1"),
            "sum": "10.06.2026 00:00;10.06.2026 23:59;42,5" if at == 0 else ";;",
            "id": "M1" if at == 0 else "",
        }
        lines += [form.format(**cells) for form in forms]
    return "\n".join(lines) + "\n"


def read(text, directions=(DRAWS,), *, month="2026-06", name="M1.csv", **options):
    return read_meter_file(
        text.encode(),
        name,
        month=BillingMonth(month, "Europe/Vienna"),
        meters=KnownMeters([("M1", each) for each in directions], are_all_own=False),
        options=MeterFileOptions(**options),
    )


def energies(file):
    return {each.direction: (each.energy[DAY] / 1000).tolist() for each in file.series}


def row_of_a_day(date, values_wh):
    return ";".join([date, *(f"{Kwh(wh):}" for wh in values_wh)])


TIMES_OF_DAY = "Giorno;" + ";".join(f"{at // 4:02}:{at % 4 * 15:02}" for at in range(96))

ONE_WAY = {
    "kW in the title": day("Zählpunkt;M1\nEinheit;kW\n\nZeit;Wert", "{start};{kw}"),
    "a rating in the title": day("Anschluss;11 kW\n\nZeit;Wert", "{start};{drawn}"),
    "a unit below the heading": day("Zeit;Wert\n;[kW]", "{start};{kw}"),
    "a row of units": day("Zeit;Bezug kW;Preis\n;-;[ct]", "{start};{kw};30"),
    "ends until noon": day("Zeit;Verbrauch (kWh)", "{end};{drawn}", quarters=range(140)),
    "EKZ": day("sep=;\nZeitraum;HT [kWh];NT [kWh]", "{start};{high};{low}"),
    "tariffs and their total": day("Zeit;HT;NT;Total", "{start};{high};{low};{drawn}"),
    "a total without a direction": day(
        "Zeit;Verbrauch HT;Verbrauch NT;Gesamt", "{start};{high};{low};{drawn}"
    ),
    "Enedis": day(
        "Identifiant PRM;Grandeur metier;Unite\nM1;Consommation;W\nHorodate;Valeur",
        "{end};{w}",
    ),
    "Netz NÖ": day(
        "Messzeitpunkt;Verbrauch (kWh);Restnetzbezug (kWh);Eigendeckung (kWh);",
        "{end};{drawn};{fed};0,000;",
    ),
    "Netz OÖ": day("Datum;kWh;kW;Status", "{start};{drawn};{kw};VALID"),
    "Graz": day(
        "Zeit;Zaehlerstand Gesamt - 1.8.0;Verbrauch Gesamt - 1.8.0;Status Gesamt - 1.8.0",
        "{end};{count_at_end};{drawn};VAL",
        quarters=range(-1, 96),
    ),
    "Steiermark": day(
        "Anlagennummer;Zählpunkt;Tarif;Zeitraum Beginn;Zeitraum Ende;Leistung;Einheit;Messwert",
        "55500101;{id};;{start};{end};{kw};KW;VAL",
    ),
    "Tirol": day(
        "M1;;;M1;;\nkWh;;;kWh;;\nDATE_FROM;DATE_TO;VALUE;DATE_FROM;DATE_TO;VALUE",
        "{sum};{start};{end};{drawn}",
    ),
    "Wels": day(
        "BeginDate;EndDate;Gesamtverbrauch;Unit\n10.06.2026 00:00;11.06.2026 00:00;42,5;kWh",
        "{start};{end};{drawn};kWh",
    ),
    "E-REDES": day(
        "Início;2026-06-10\nFim;2026-06-11\nContador;Data;Consumo registado, Ativa (kW);Estado",
        "0012;{end};{kw};Real",
    ),
    "Enel": f"{TIMES_OF_DAY}\n{row_of_a_day('10/06/2026', DRAWN)}\n",
    "reactive energy in rows": day(
        "Zeit;Wert;Einheit", "{start};{drawn};kWh", "{start};{kw};kvarh"
    ),
}

BOTH_WAYS = {
    "BKW": day(
        "Messpunkt;Datum;Strombezug [kWh];Stromeinspeisung [kWh];Messdatengüte",
        "M1;{start};{drawn};{fed};W",
    ),
    "W without a heading": day("Datum;Bezug [kWh];Lieferung [kWh];", "{start};{drawn};{fed};W"),
    "Fluvius": day(
        "Van;Tot;EAN-code;Meter;Register;Volume;Eenheid;Validatiestatus",
        '{start};{end};="M1";1SAG01;Afname {tariff};{drawn};kWh;Uitgelezen',
        '{start};{end};="M1";1SAG01;Injectie {tariff};{used}',
    ),
    "levering": day(
        "tijd;levering_normaal;levering_laag;teruglevering;buitentemperatuur",
        "{start};{high};{low};{fed};8,10",
    ),
    "low registers": day(
        "time;Import kWh;Export kWh;L1 max W", "{start};{count};{fed_count};7", quarters=range(97)
    ),
    "registers of tariffs": day(
        "time;Import T1 kWh;Import T2 kWh;Export T1 kWh;Export T2 kWh",
        "{start};{t1};{t2};{fed_count};1500,700",
        quarters=range(97),
    ),
    "E.ON": day(
        "Starttidpunkt;Sluttidpunkt;Energiriktning;Kvalitet;Kvantitet",
        "{start};{end};Förbrukning;Uppmätt;{drawn}",
        "{start};{end};Produktion;Uppmätt;{fed}",
    ),
    "one id above both": day(";M1;\nZeit;Bezug;Einspeisung", "{start};{drawn};{fed}"),
    "an inverter": day(
        "Time;Produced (kWh);Consumed (kWh);Exported to Grid (kWh);Imported from Grid (kWh)",
        "{start};{kw};{kw};{fed};{drawn}",
    ),
}


@pytest.mark.parametrize("portal", ONE_WAY)
def test_portal_files_with_only_consumption_are_read_correctly(portal):
    assert energies(read(ONE_WAY[portal])) == {DRAWS: DRAWN}


@pytest.mark.parametrize("portal", BOTH_WAYS)
def test_portal_files_with_consumption_and_feed_in_are_read_correctly(portal):
    file = read(BOTH_WAYS[portal], Direction)
    assert (energies(file), file.notes) == ({DRAWS: DRAWN, FEEDS: FED}, [])


def test_energy_direction_is_read_from_the_title_row():
    text = day("Energierichtung;Einspeisung\n\nDatum;kWh", "{start};{fed}")
    assert energies(read(text, Direction)) == {FEEDS: FED}


def test_feed_in_column_is_not_read_as_consumption():
    file = read(day("Datum;Einspeisung (kWh)", "{start};{fed}"))
    assert (file.series, file.unknown) == ([], ["M1 (feeds)"])


def test_quality_flags_are_read_from_the_column_next_to_the_values():
    [series] = read(day("Start;Wert;Einheit;Qualität", "{start};{drawn};kWh;{grade}")).series
    assert np.nan_to_num(series.quality[DAY])[4:8].tolist() == [0, ESTIMATED, PROVISIONAL, 0]


@pytest.mark.parametrize(
    ("date", "month", "count"), [("29/03/2026", "2026-03", 92), ("25/10/2026", "2026-10", 100)]
)
def test_one_row_per_day_layout_is_read_on_daylight_saving_days(date, month, count):
    values = (DRAWN * 2)[:count]
    [series] = read(f"{TIMES_OF_DAY}\n{row_of_a_day(date, values)}\n", month=month).series
    assert (series.energy[~np.isnan(series.energy)] / 1000).tolist() == values


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (day("Zeit;Verbrauch (W)", "{start};{drawn}"), "kWh in 24 hours, which is implausible"),
        (day("Zeit;Verbrauch (MWh)", "{start};{drawn}"), "implausible"),
        (day("Zeit;Restverbrauch (kWh)", "{start};{drawn}"), "only a part"),
        (day("Zeit;kWh", "{start};{fed_count}", quarters=range(39, 49)), "if they are counts"),
        (day("Zeit;kWh", "{start};{drawn}", quarters=range(97)), "read as starts"),
    ],
    ids=["low", "high", "part", "register", "times"],
)
def test_suspicious_data_is_read_with_a_warning(text, words):
    [note] = read(text).notes
    assert words in note


@pytest.mark.parametrize(
    ("text", "key", "answer"),
    [
        (day("Zeit;A;B", "{start};{high};{low}") + "11.06.2026 00:00;1;1", "column", ["a", "B"]),
        (day("Zeit;kWh;kWh", "{start};{kw};{drawn}"), "column", "#3"),
        (day("Zeit;Leistung", "{start};{kw}"), "unit", "kW"),
    ],
    ids=["tariffs", "equal headings", "power"],
)
def test_setting_suggested_by_the_error_message_makes_the_file_readable(text, key, answer):
    with pytest.raises(CommunityError, match=rf'set {key} in \[files."M1.csv"]'):
        read(text)
    assert energies(read(text, **{key: answer})) == {DRAWS: DRAWN}


def test_row_with_a_mistyped_year_does_not_affect_the_other_readings():
    text = day("Zeit;kWh", "{start};{drawn}") + "01.01.0001 00:00;0,5"
    assert sum(energies(read(text, times="start"))[DRAWS]) == sum(DRAWN)
    assert read(text).series


def test_settings_define_custom_labels_for_consumption_and_feed_in_rows():
    text = day("Zeit;Art;kWh", "{start};in;{drawn}", "{start};out;{fed}")
    assert energies(read(text, Direction, draws="in", feeds="out")) == {DRAWS: DRAWN, FEEDS: FED}


def test_settings_can_be_overridden_per_meter_file(street):
    street.put(street.steady(AT002=100, AT003=200))
    (street.files / "Anna (1).csv").write_text(day("Zeit;Verbrauch (kWh)", "{start};{kw}"))
    assert 'set meter in [files."Anna (1).csv"]' in street.bills()[1]

    own = '[files."anna*"]\nmeter = "AT001"\nunit = "kW"\n[files."gone.csv"]\ntimes = "end"'
    street.set(more=f'[files]\ntimes = "start"\n{own}')
    result = street.result()

    assert result["anna"]["drawn_milli_wh"] == sum(DRAWN) * 1000
    assert result["ben"]["drawn_milli_wh"] == 288e6
    assert '[files."gone.csv"] fits no file of this month' in result["notes"]
    assert result["files"][0]["read"] == [
        {
            "meter": "AT001",
            "direction": "draws",
            "columns": ["Verbrauch (kWh)"],
            "unit": "kW",
            "is_unit_assumed": False,
            "times": "start",
            "total_milli_wh": sum(DRAWN) * 1000,
        }
    ]


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ('[files]\nunit = "kwatt"', 'write "Wh" or "kWh"'),
        ('[files]\ncolum = "a"', "has no key colum: use unit"),
        ('[files."a.csv"]\ntimes = "late"', "times"),
        ("[members.Müller]", 'in quotes, like "Müller"'),
        ("[files.my file.csv]", 'in quotes, like "my file"'),
    ],
)
def test_a_mistyped_setting_gets_a_hint(street, line, words):
    street.set(more=line)
    code, output = street.bills()
    assert (code, words in output) == (2, True), output


def test_a_long_file_needs_little_more_memory_than_its_size():
    """So the largest file that is allowed fits into 1 GB."""
    ids = [f"AT{number:031}" for number in range(30)]
    rows = itertools.product([f"{each:%d.%m.%Y %H:%M}" for each in starts("2026-06")], ids)
    content = "".join(f"{time};{meter};0,{len(time)}5\n" for time, meter in rows).encode()
    meters = KnownMeters([(each, DRAWS) for each in ids], are_all_own=False)
    month, options = BillingMonth("2026-06", "Europe/Vienna"), MeterFileOptions()

    tracemalloc.start()
    try:
        file = read_meter_file(content, "a.csv", month=month, meters=meters, options=options)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    assert len(file.series) == len(ids)
    assert peak < 3.5 * len(content)
