"""The same two stays, as back ends, spreadsheets and people write them."""

import io
import json
from datetime import UTC, date, datetime, time, timedelta
from zipfile import ZipFile

import openpyxl
import pytest

from ledger_core import TOKENS
from tangleway.accounting.sales_accounts import AccountTables, Movement
from tangleway.basics.workbooks import csv_text
from tangleway.negotiation import Service
from tangleway.records import charge_records
from tangleway.runtime.accounts import BookedSale, SaleOrigin
from tangleway.table_readers import (
    DateOrder,
    PastSession,
    TableOptions,
    read_sessions,
    table_text,
)
from tangleway.table_readers.errors import PastFileError
from tests.support.records.sold import SETTINGS, as_json, sold
from tests.unit.tangleway.table_readers.past_sessions import cdr

FIRST = (1_545_387_600, 1_545_416_760, 29_870)  # 21 December 2018, 10:20 to 18:26
SECOND = (1_545_495_300, 1_545_583_200, 1_234)  # 22 December, 16:15, to 23 December, 16:40


def reported(text: str, **options) -> list[tuple[int, int, int]]:
    """Return what a file tells of each stay."""
    found = read_sessions(text, TableOptions(**options))
    return [(each.start_s, each.end_s, round(each.energy_wh)) for each in found.sessions]


SAME = {
    "published": (
        "session_ID;Garage_ID;User_ID;Start_plugin;Start_plugin_hour;End_plugout;End_plugout_hour;"
        "El_kWh;Duration_hours\n"
        "1;Ad;Ad-4;21.12.2018 10:20;10;21.12.2018 18:26;18;29,87;8,1\n"
        "2;Ad;Ad-2;22.12.2018 16:15;16;23.12.2018 16:40;16;1,234;24,4\n"
        "3;Ad;Ad-2;24.12.2018 16:15;16;NA;NA;12,5;NA\n"
    ),
    "SteVe": (
        "transaction_pk,charge_box_id,connector_id,id_tag,start_timestamp,start_value,"
        "stop_timestamp,stop_value\n"
        "7,CP1,1,AB,2018-12-21T10:20:00.000Z,1000,2018-12-21T18:26:00.000Z,30870\n"
        "8,CP1,2,CD,2018-12-22T16:15:00.000Z,5,2018-12-23T16:40:00.000Z,1239\n"
    ),
    "evcc": (
        "\ufeffCreated,Finished,Loadpoint,Identifier,Vehicle,Odometer,Meter Start (kWh),"
        "Meter Stop (kWh),Charged Energy (kWh),Charge Duration,Solar (%),Price,Price/kWh\n"
        "2018-12-21 10:20:00,2018-12-21 18:26:00,Hof,,E-Golf,,1.0,30.87,29.87,4h3m,10,3.1,0.1\n"
        "2018-12-22 16:15:00,2018-12-23 16:40:00,Garage,,E-Golf,,1.0,2.234,1.234,1h3m,0,0.3,0.1\n"
    ),
    "Virta": (
        "Created\tCharge ID\tStation ID\tStart time\tStop time\tDuration\tEnergy (Wh)\tPrice\n"
        "21/12/2018 10:21\t1\t17\t21/12/2018 10:20\t21/12/2018 18:26\t08:06:00\t29870\t3.1\n"
        "22/12/2018 16:16\t2\t17\t22/12/2018 16:15\t23/12/2018 16:40\t24:25:00\t1234\t3.1\n"
    ),
    "American": (
        "Sessions of the north garage\n\n"
        '"Start Date","End Date","Energy (kWh)"\n'
        '"12/21/2018 10:20 AM","12/21/2018 6:26 PM","29.870"\n'
        '"12/22/2018 4:15 PM","12/23/2018 4:40 PM","1.234"\n'
        '"Total",,"31.104"\n'
    ),
    "a spreadsheet by hand": (
        "Datum;Beginn;Ende;Verbrauch kWh\n21.12.18;10:20;18:26;29,87\n22.12.18;16:15;16:40;1,234\n"
    ),
    "go-e": (
        "Session Nummer;Start;Ende;Dauer;Max. Leistung [kW];Energie [kWh];Zählerstand Start [kWh];"
        "Zählerstand Ende [kWh]\n"
        "1;21.12.2018 10:20:00;21.12.2018 18:26:00;08:06:00;11;29,870;1,000;30,870\n"
        "2;22.12.2018 16:15:00;23.12.2018 16:40:00;24:25:00;11;1,234;30,870;32,104\n"
    ),
    "French": (
        '"Borne";"Date de début";"Heure de début";"Date de fin";"Heure de fin";"Énergie (Wh)"\n'
        '"A";"21/12/2018";"10:20";"21/12/2018";"18:26";"29\u202f870"\n'
        '"B";"22/12/2018";"16:15";"23/12/2018";"16:40";"1\u202f234"\n'
    ),
    "minutes": (
        "Station,Start Time,Duration (min),Energy (Wh)\n"
        "A,2018-12-21 10:20,486,29870\nB,2018-12-22 16:15,1465,1234\n"
    ),
    "lengths in words": (
        "Charger,Plugged in,Time connected,Consumption\n"
        "A,2018-12-21T10:20:00Z,8 h 6 min,29.87 kWh\n"
        "B,2018-12-22T16:15:00Z,1 day 0:25,1.234 kWh\n"
    ),
    "days and clocks": (
        "Plug-in date|Plug-in time|Total duration|Energy\n"
        "21 Dec 2018|10:20|8:06|29.87 kWh\n"
        "22 Dec 2018|16:15|24:25|1.234 kWh\n"
    ),
    "a page that is called a spreadsheet": (
        "<html><table><tr><th>Start<th>End<th>kWh</tr><tr><td>2018-12-21 10:20</td>"
        "<td>2018-12-21 18:26</td><td>29.87</td></tr><tr><td>2018-12-22 16:15</td>"
        "<td>2018-12-23 16:40</td><td>1.234</td></tr></table></html>"
    ),
    "numbers of days": (
        "Start;Stop;kWh\n43455,430555556;43455,768055556;29,87\n"
        "43456,677083333;43457,694444444;1,234\n"
    ),
}


@pytest.mark.parametrize("form", SAME)
def test_every_file_format_gives_the_same_sessions_without_options(form: str) -> None:
    first, second = reported(SAME[form])
    assert first == FIRST
    if form == "a spreadsheet by hand":  # It says nothing of the second day.
        assert second == (SECOND[0], SECOND[0] + 25 * 60, SECOND[2])
    else:
        assert second == SECOND


def test_ocpi_cdrs_are_read_and_a_credited_one_is_replaced() -> None:
    """They may be a list, a page of a response, or JSON lines."""
    records = [
        cdr("1", "2018-12-21T10:20:00Z", "2018-12-21T18:26:00Z", 29.87),
        cdr("2", "2018-12-22T16:15:00Z", "2018-12-23T16:40:00Z", 99, session_id="B"),
        cdr("2-C", "2018-12-22T16:15:00Z", "2018-12-23T16:40:00Z", 99, credit=True,
            credit_reference_id="2"),
        cdr("3", "2018-12-22T17:15:00+01:00", "2018-12-23T17:40:00+01:00", 1.234, session_id="B"),
    ]  # fmt: skip
    for document in (records, {"data": records, "status_code": 1000}):
        assert reported(json.dumps(document)) == [FIRST, SECOND]
    assert reported("\n".join(map(json.dumps, records))) == [FIRST, SECOND]
    found = read_sessions(json.dumps(records))
    assert found.is_zoned
    assert found.sessions[0] == PastSession(*FIRST[:2], 29_870.0, "1", 4.84, row=0)


def test_rows_without_an_end_are_skipped_and_counted() -> None:
    found = read_sessions(SAME["published"])
    assert found.left_out == {"without an end": 1}
    assert found.columns["start"] == "Start_plugin"


@pytest.mark.parametrize(
    ("text", "words", "options"),
    [
        (
            "Start,End,kWh\n03/04/2018 10:20,03/04/2018 18:26,1\n",
            (
                "column 'Start': 03/04/2018 10:20 can mean two days, and so can all others: add"
                " --dates dmy or --dates mdy"
            ),
            {"dates": DateOrder.DAY_FIRST},
        ),
        (
            "Start;End;kWh;Paid\n2018-04-03 10:20;2018-04-03 18:26;12;1,234\n",
            "column 'Paid': 1,234 can mean 1234 or 1.234",
            {"decimal": ","},
        ),
        (
            "Start A;Start B;End;kWh\n2018-04-03 10:20;2018-04-03 10:30;2018-04-03 18:26;1,2\n",
            "'Start A' and 'Start B' can both be the time at which a car was plugged in",
            {"columns": {"start": "Start A"}},
        ),
        (
            "X;Y;End;kWh\n2018-04-03 10:20;2018-04-03 11:20;2018-04-03 18:26;1,2\n",
            "no column name looks like the time at which a car was plugged in",
            {"columns": {"start": "X"}},
        ),
    ],
)
def test_ambiguous_column_raises_an_error_that_names_the_option_to_set(
    text: str, words: str, options: dict
) -> None:
    """With that option, the file is read."""
    with pytest.raises(PastFileError) as refused:
        read_sessions(text)
    assert words in str(refused.value)
    assert "--" in str(refused.value)
    [(start_s, _, _)] = reported(text, **options)
    assert start_s == 1_522_750_800


@pytest.mark.parametrize("text", ["", "\n\n", "hello", "[]", "{", "Start;End;kWh\n", "a;b\n1;2\n"])
def test_file_without_sessions_is_refused(text: str) -> None:
    with pytest.raises(PastFileError):
        read_sessions(text)


@pytest.mark.parametrize("credited", [0, 500, 2_000])
def test_own_ocpi_export_is_read_back_as_one_session_even_if_refunded(credited: int) -> None:
    session = sold(credited=credited)
    records = as_json(charge_records(session, SETTINGS))
    [found] = read_sessions(json.dumps(records)).sessions
    assert found.energy_wh == session.bill.usage.energy_wh
    assert found.end_s == session.ended_at_us // 1_000_000
    cost = [each for each in records if not each.get("credit")][-1]["total_cost"]
    assert found.paid == pytest.approx(
        cost["before_taxes"] + sum(each["amount"] for each in cost["taxes"])
    )


@pytest.mark.parametrize(
    "cell",
    [
        "12.5",
        "12,50",
        "12.5 kWh",
        "12.5kWh",
        "1.25E+01",
        "\uff11\uff12.5",
        "+12.5",
        " 12.5 ",
        "0012.5",
    ],
)
def test_energy_is_parsed_in_any_number_notation(cell: str) -> None:
    """With a unit, a power of ten, or the digits of another keyboard."""
    text = f'Start;End;Energy\n2018-12-21 10:20;2018-12-21 18:26;"{cell}"\n'
    assert reported(text) == [(*FIRST[:2], 12_500)]


@pytest.mark.parametrize("cell", ["nan", "inf", "-3", "0", "#REF!", "12.5.1", "1,5", "twelve"])
def test_row_with_invalid_energy_is_skipped_and_counted(cell: str) -> None:
    text = f"Start;End;kWh\n2018-12-21 10:20;2018-12-21 18:26;{cell}\n"
    text += "".join(f"2018-12-2{day} 16:15;2018-12-23 16:40;1.5\n" for day in range(3))
    found = read_sessions(text)
    assert (len(found.sessions), sum(found.left_out.values())) == (3, 1)


@pytest.mark.parametrize(
    "cell",
    ["€ 12.40", "EUR 12.40", "12.40 €", "$12.40", "kr 12.40", "CHF 12.40", "12.40 zł", "R$ 12.40"],
)
def test_amount_paid_is_read_with_any_currency_sign_and_encoding(cell: str) -> None:
    """The encoding may have lost the sign."""
    saved = f"Start,End,kWh,Paid\n2018-12-21 10:20,2018-12-21 18:26,12.5,{cell}\n"
    for encoding in ("utf-8", "cp1250", "cp1251", "cp1252", "cp949", "gb18030"):
        text = table_text(saved.encode(encoding, "replace"), name="sessions.csv")
        assert read_sessions(text).sessions[0].paid == 12.4, encoding


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-be", "utf-16-le"])
def test_truncated_utf_16_file_is_refused(encoding: str) -> None:
    with pytest.raises(PastFileError, match="damaged or cut off"):
        table_text("Start,End,kWh\n".encode(encoding)[:-1], name="sessions.csv")


@pytest.mark.parametrize("cell", ["12,-", "12,--", "€ 12,\u2013", "12,- €", "12.- CHF"])
def test_dash_in_place_of_the_cents_is_not_read_as_a_minus(cell: str) -> None:
    text = f"Start;End;kWh;Paid\n2018-12-21 10:20;2018-12-21 18:26;12,5;{cell}\n"
    assert read_sessions(text).sessions[0].paid == 12


@pytest.mark.heavy
def test_mostly_empty_payment_column_is_still_read() -> None:
    """Only some drivers pay, and only later ones."""
    free = [f"2018-12-21 10:20,2018-12-21 18:26,{at / 10 + 1},NA\n" for at in range(400)]
    text = "Start,End,kWh,Paid\n" + "".join(free) + free[0].replace("1.0,NA", "99.5,2.5")
    assert [each.paid for each in read_sessions(text).sessions[-2:]] == [None, 2.5]


def workbook(*sheets: list[list]) -> bytes:
    """Return an Excel workbook as openpyxl writes it."""
    book = openpyxl.Workbook()
    book.remove(book.active)
    for number, rows in enumerate(sheets):
        sheet = book.create_sheet(f"Sheet {number}")
        for row in rows:
            sheet.append(row)
    content = io.BytesIO()
    book.save(content)
    return content.getvalue()


@pytest.mark.heavy
def test_sessions_are_read_from_the_largest_sheet_of_a_workbook() -> None:
    """Its cells have types, so no value is ambiguous."""
    rows = [
        ["Our garage", None, None, None],
        [],
        ["Start", "End", "Energy (kWh)", "Paid"],
        [*map(datetime.fromisoformat, ("2018-12-21T10:20", "2018-12-21T18:26")), 29.87, 12.4],
        [*map(datetime.fromisoformat, ("2018-12-22T16:15", "2018-12-23T16:40")), 1.234, None],
    ]
    text = table_text(workbook([["About this file"]], rows, []), name="sessions.xlsx")
    assert reported(text) == [FIRST, SECOND]
    assert [each.paid for each in read_sessions(text).sessions] == [12.4, None]


@pytest.mark.heavy
def test_workbook_with_date_time_and_duration_cells_is_read() -> None:
    rows = [
        ["Day", "Start", "Total duration", "kWh"],
        [date(2018, 12, 21), time(10, 20), timedelta(hours=8, minutes=6), 29.87],
        [date(2018, 12, 22), time(16, 15), timedelta(hours=24, minutes=25), 1.234],
    ]
    assert reported(table_text(workbook(rows), name="sessions.xlsx")) == [FIRST, SECOND]


@pytest.mark.heavy
@pytest.mark.parametrize("content", [b"PK\x03\x04 and more", workbook([["Start"]])[:400]])
def test_zip_archive_or_truncated_workbook_is_refused(content: bytes) -> None:
    with pytest.raises(PastFileError, match=r"sessions\.xlsx is an archive or a damaged workbook"):
        table_text(content, name="sessions.xlsx")


@pytest.mark.parametrize("last", ["XFD1048576", "ZZ20000"])
@pytest.mark.heavy
def test_workbook_with_a_very_distant_cell_is_refused_to_save_memory(last: str) -> None:
    """The library allocates all cells in between, which once crashed a charging site."""
    content = io.BytesIO()
    with ZipFile(io.BytesIO(workbook([["Start"], ["End"]]))) as old, ZipFile(content, "w") as new:
        for name in old.namelist():
            new.writestr(name, old.read(name).replace(b'"A2"', f'"{last}"'.encode()))
    with pytest.raises(PastFileError, match="has a sheet with too many cells"):
        table_text(content.getvalue(), name="sessions.xlsx")


LANGUAGES = {
    "English": "Created,Finished,Charging point,Meter start (kWh),Meter stop (kWh),Energy (kWh),"
    "Price,Price/kWh,CO\u2082/kWh,Solar (%)",
    "German": "Ladebeginn,Ladeende,Ladepunkt,Zählerstand Start (kWh),Zählerstand Ende (kWh),"
    "Geladene Energie (kWh),Kosten,Kosten/kWh,CO2/kWh (gCO2eq),Sonne (%)",
    "French": "Créé,Terminé,Point de charge,Début de compteur (kWh),Fin de compteur (kWh),"
    "Énergie (kWh),Coût,Prix/kWh,CO\u2082/kWh,Solaire (%)",
    "Spanish": "Hora de inicio,Hora de finalización,Punto de carga,Inicio del contador (kWh),"
    "Fin del contador (kWh),Energía (kWh),Precio,Precio/kWh,CO\u2082/kWh,Solar (%)",
    "Italian": "Creato,Finito,Punto di ricarica,Inizio contatore (kWh),Fine contatore (kWh),"
    "Energia (kWh),Prezzo,Prezzo/kWh,CO\u2082/kWh,Solare (%)",
    "Portuguese": "Hora de início,Hora final,Ponto de carga,Início do contador (kWh),"
    "Contagem final (kWh),Energia (kWh),Preço,Preço/kWh,CO\u2082/kWh,Solar (%)",
    "Dutch": "Aangemaakt,Beëindigd,Oplaadpunt,Beginwaarde meter (kWh),Eindwaarde meter (kWh),"
    "Energie (kWh),Kosten,Prijs/kWh,CO\u2082/kWh,Zonne-energie (%)",
    "Swedish": "Starttid,Sluttid,Laddplats,Mätare start (kWh),Mätare slut (kWh),Energi (kWh),"
    "Pris,Pris/kWh,CO\u2082/kWh,Sol (%)",
    "Danish": "Oprettet,Færdig,Ladepunkt,Målerstart (kWh),Målerstop (kWh),Energi (kWh),Pris,"
    "Pris/kWh,CO\u2082/kWh,Sol (%)",
    "Polish": "Początek,Koniec,Punkt ładowania,Licznik początek (kWh),Licznik koniec (kWh),"
    "Energia (kWh),Cena,Cena/kWh,CO\u2082/kWh,Udział słońca (%)",
    "a language of no list": "Mwanzo,Mwisho,Kituo,Mita A,Mita B,Nishati (kWh),Bei (KES),x,y,z",
}


@pytest.mark.parametrize("language", LANGUAGES)
def test_column_headings_are_recognised_in_european_languages(language: str) -> None:
    """Meter readings, shares, prices and emissions per kWh are not taken as the energy."""
    text = (
        f"{LANGUAGES[language]}\n"
        "2018-12-21 10:20,2018-12-21 18:26,Yard,1000.5,1030.37,29.87,11.95,0.4,181,12.5\n"
        "2018-12-22 16:15,2018-12-23 16:40,Yard,1030.37,1031.604,1.234,0.49,0.4,181,100\n"
    )
    found = read_sessions(text)
    assert [(each.start_s, each.end_s, round(each.energy_wh)) for each in found.sessions] == [
        FIRST,
        SECOND,
    ]
    if "no list" not in language:
        assert [each.paid for each in found.sessions] == [11.95, 0.49]
        assert {each.outlet for each in found.sessions} == {"Yard"}


@pytest.mark.parametrize(
    "times",
    [
        "12/21/2018 10:20,12/21/2018 18:26",
        "2018-12-21 10:20,21/12/2018 6:26 PM",
        "21.12.18-10:20,21.12.18-18:26",
        "21.12.2018 | 10:20,21.12.2018 | 18:26",
        "20181221T102000,20181221T182600",
        '"December 21, 2018 10:20 AM","Friday, 21 December 2018 18:26"',
        "10:20 21/12/2018,18:26 21/12/2018",
        "21/12/2018 à 10h20,21.12.2018 18:26 Uhr",
    ],
)
def test_times_are_parsed_in_many_formats_even_mixed_in_one_file(times: str) -> None:
    text = f"Start,End,kWh\n{times},29.87\n"
    text += "2018-12-22 16:15:00,2018-12-23 16:40:00,1.234\n"
    assert reported(text) == [FIRST, SECOND]


def test_day_and_month_order_is_inferred_from_consecutive_days() -> None:
    """No site has sessions only on the third of each month."""
    rows = "".join(f"3/{day}/2026 5:00 AM,3/{day}/2026 9:00 AM,{day}.5\n" for day in range(2, 7))
    first, *_, last = reported("Start,End,kWh\n" + rows)
    assert last[0] - first[0] == 4 * 86_400


def test_energy_unit_is_inferred_from_the_heading_the_cell_or_the_magnitude() -> None:
    row = "2018-12-21 10:20,2018-12-21 18:26"
    for name, cell in (("Energy", "29870"), ("Energy (Wh)", "29870"), ("Energy", "29870 Wh")):
        assert reported(f"Start,End,{name}\n{row},{cell}\n") == [FIRST]
    text = f"Start,End,Energy\n{row},29.87 kWh\n2018-12-22 16:15,2018-12-23 16:40,1234 Wh\n"
    assert reported(text) == [FIRST, SECOND]


def test_duplicate_sessions_and_impossible_energies_are_skipped() -> None:
    """An overflowed counter or a meter's lifetime total gives such an energy."""
    row = "2018-12-2{} 10:20,2018-12-2{} 11:20,{},Gate\n"
    text = "Start,End,kWh,Outlet\n"
    text += "".join(row.format(day, day, f"{day}.5") for day in range(1, 8))
    text += row.format(3, 3, "3.5") + row.format(8, 8, "4294864.989") + row.format(9, 9, "998")
    found = read_sessions(text)
    assert sum(each.energy_wh for each in found.sessions) == pytest.approx(31_500)
    assert found.left_out == {
        "that are listed twice": 1,
        "with more energy than a car can hold": 2,
    }


@pytest.mark.parametrize(
    ("name", "cell", "currency"),
    [
        ("Cost (NOK)", "12.5", "NOK"), ("Paid", "$12.5", "USD"), ("Cena (Kč)", "12.5", "CZK"),
        ("Kosten (ct)", "1250", "EUR"), ("Fee,Currency", "12.5,GBP", "GBP"), ("Paid", "12.5", ""),
    ],
)  # fmt: skip
def test_currency_is_read_from_the_heading_the_cell_or_its_own_column(
    name: str, cell: str, currency: str
) -> None:
    """Euros are not assumed."""
    text = f"Start,End,kWh,{name}\n2018-12-21 10:20,2018-12-21 18:26,29.87,{cell}\n"
    found = read_sessions(text)
    assert (found.sessions[0].paid, found.currency) == (12.5, currency)


def test_one_error_lists_the_options_for_all_unrecognised_columns() -> None:
    """With those options, the file is read."""
    text = "A,B,C,D\n03/04/2018 10:20,03/04/2018 11:20,03/04/2018 18:26,12.5\n"
    with pytest.raises(PastFileError) as refused:
        read_sessions(text)
    for option in (
        "--column start=NAME",
        "--column end=NAME",
        "--column energy=NAME",
    ):
        assert option in str(refused.value)
    columns = {"start": "A", "end": "C", "energy": "D"}
    assert len(reported(text, columns=columns, dates=DateOrder.DAY_FIRST)) == 1


def test_time_zone_is_inferred_from_ocpi_or_from_the_column_heading() -> None:
    """OCPI times without an offset are in UTC."""
    record = cdr("1", "2018-12-21T10:20:00", "2018-12-21T18:26:00", 29.87)
    assert read_sessions(json.dumps([record])).is_zoned
    row = "2018-12-21 10:20;2018-12-21 18:26;29,87\n"
    for name, is_zoned, zone in (
        ("UTCTransactionStart", True, ""),
        ("Start (GMT)", True, ""),
        ("Start (CET)", False, "Europe/Brussels"),
        ("Start", False, ""),
    ):
        found = read_sessions(f"{name};UTCTransactionStop;TotalEnergy\n{row}")
        assert (found.is_zoned, found.zone) == (is_zoned, zone)


@pytest.mark.heavy
def test_sheets_with_the_same_columns_are_combined_and_others_are_reported() -> None:
    names = ["Beginn", "Ende", "Energie (kWh)"]
    first, second = (
        [*map(datetime.fromisoformat, times), energy]
        for *times, energy in (
            ("2018-12-21T10:20", "2018-12-21T18:26", 29.87),
            ("2018-12-22T16:15", "2018-12-23T16:40", 1.234),
        )
    )
    text = table_text(
        workbook(
            [["Notes"], ["Nothing here is guaranteed"]],
            [names, first],
            [names, second],
            [["Time", "Meter (kWh)"], *([first[0], reading] for reading in range(9))],
        ),
        name="sessions.xlsx",
    )
    assert reported(text) == [FIRST, SECOND]
    [note] = read_sessions(text).notes
    assert "'Sheet 3', 'Sheet 0'" in note


def test_session_list_is_found_anywhere_in_a_json_document() -> None:
    rows = [
        {"begin": "2018-12-21 10:20", "end": "2018-12-21 18:26", "charged": {"energy": 29.87}},
        {"begin": "2018-12-22 16:15", "end": "2018-12-23 16:40", "charged": {"energy": 1.234}},
    ]
    names = [{"key": "begin", "type": "text"}, {"key": "end", "type": "text"}]
    sites = [{"station": "A", "sessions": rows[:1]}, {"station": "B", "sessions": rows[1:]}]
    for document in ({"columns": names, "data": rows}, {"sites": sites}):
        assert reported(json.dumps(document)) == [FIRST, SECOND]


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("", "the file is empty"),
        ("Start;End;kWh\n", "the file has column names"),
        ("<html><p>Start</p></html>", "save it as CSV"),
        ("2026-01-01 10:00;2026-01-01 11:00;5\n", "write the column names into the first row"),
    ],
)
def test_empty_headerless_or_html_file_is_refused_with_the_cause(text: str, words: str) -> None:
    with pytest.raises(PastFileError, match=words):
        read_sessions(text)


def test_own_accounting_export_is_read_with_payments_net_of_refunds() -> None:
    """Its price column is per kWh."""
    began, ended = (datetime(2018, 12, 21, hour, 20, tzinfo=UTC) for hour in (10, 18))
    booked = BookedSale("cd", Service.CHARGE, sold().terms, "ab", 0, 0, 29_870, paid=10_000_000)
    sale = Movement(booked, SaleOrigin("mill", "street", TOKENS), began, ended)
    found = read_sessions(csv_text(AccountTables([sale]).sales_table()))
    released = (
        "began,ended,site,place,service,kWh,hours,start fee,price,at least,tokens,given back,buyer,"
        "session\n2018-12-21 10:20:00,2018-12-21 18:20:00,,mill-1,charge,29.87,0,0.5,0.4,0,12.448,"
        "2.448,ab,cd"
    )
    assert [each.paid for each in read_sessions(released).sessions] == [pytest.approx(10)]
    assert found.currency == "tokens"
    assert found.sessions == (
        PastSession(
            int(began.timestamp()),
            int(ended.timestamp()),
            29_870.0,
            "mill-1",
            pytest.approx(10),
            row=0,
        ),
    )


def test_price_per_kwh_column_is_not_mistaken_for_the_amount_paid() -> None:
    """Without a column of totals, a note points out the identical payments."""
    rows = [
        f"2018-12-2{day} 10:20,2018-12-2{day} 18:26,{day * 7.5},0.4,{day * 3}"
        for day in range(1, 8)
    ]
    found = read_sessions("\n".join(["Start,End,kWh,Price,Total", *rows]))
    assert [each.paid for each in found.sessions] == [3 * day for day in range(1, 8)]
    alone = read_sessions(
        "\n".join(["Start,End,kWh,Price", *(row.rpartition(",")[0] for row in rows)])
    )
    assert "every driver paid 0.4" in alone.notes[0]


def test_json_with_nan_values_is_read() -> None:
    """Python writes them for missing values, although JSON has no NaN."""
    row = {"start": "2018-12-21 10:20", "end": "2018-12-21 18:26", "energy": 29.87}
    assert reported(
        json.dumps([row | {"price": float("nan")}, row | {"energy": float("nan")}])
    ) == [FIRST]
