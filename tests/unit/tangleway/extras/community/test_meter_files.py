"""Files with readings give the same energies in every layout, or a question."""

import datetime as dt
import itertools
import random

import numpy as np
import pytest

from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.meter_files import KnownMeters, read_meter_file
from tangleway.extras.community.months import BillingMonth
from tangleway.extras.community.settings import Direction, MeterFileOptions
from tests.support.community.community_folder import (
    random_wh,
    report_rows,
    save_workbook,
    starts,
    table,
    wide,
)

pytestmark = pytest.mark.heavy

METERS = {"AT001": Direction.DRAWS, "04711": Direction.DRAWS, "Roof W 1": Direction.FEEDS}
QUARTER = dt.timedelta(minutes=15)


def read_wh(content, month="2026-06", *, name="a.csv", meters=None, **options):
    """Return the energies of each meter in a file, in the order of the file."""
    file = read_meter_file(
        content.encode() if isinstance(content, str) else content,
        name,
        month=BillingMonth(month, "Europe/Vienna"),
        meters=KnownMeters(meters or METERS.items(), are_all_own=False),
        options=MeterFileOptions(**options),
    )
    return [(series.energy / 1000).tolist() for series in file.series]


def end_of(start):
    return (start.astimezone(dt.UTC) + QUARTER).astimezone(start.tzinfo)


TIMES = {
    "ISO": (["time"], lambda t: [f"{t:%Y-%m-%d %H:%M}"]),
    "with zone": (["time"], lambda t: [t.isoformat()]),
    "UTC": (["Zeit (UTC)"], lambda t: [f"{t.astimezone(dt.UTC):%d.%m.%Y %H:%M}"]),
    "Unix": (["ts"], lambda t: [round(t.timestamp())]),
    "American": (["when"], lambda t: [f"{t:%m/%d/%Y %I:%M %p}"]),
    "two cells": (["Datum", "Uhrzeit"], lambda t: [f"{t:%d/%m/%Y}", f"{t:%H:%M}"]),
    "three cells": (
        ["Datum", "von", "bis"],
        lambda t: [f"{t:%d.%m.%Y}", f"{t:%H:%M}", f"{end_of(t):%H:%M}"],
    ),
    "range": (["Tid"], lambda t: [f"{t:%Y-%m-%d %H:%M} - {end_of(t):%H:%M}"]),
    "end, then start": (
        ["bis", "von"],
        lambda t: [f"{end_of(t):%d.%m.%Y %H:%M}", f"{t:%d.%m.%Y %H:%M}"],
    ),
    "end": (["time"], lambda t: [f"{end_of(t):%Y-%m-%d %H:%M}"]),
    "end by adding": (["Ende"], lambda t: [f"{t + QUARTER:%d.%m.%Y %H:%M}"]),
}


@pytest.mark.parametrize("times", TIMES)
def test_every_file_layout_gives_the_same_energy_across_daylight_saving_changes(times):
    headings, cells = TIMES[times]
    chance = random.Random(times)
    for month, is_long in zip(("2026-03", "2026-10"), chance.sample((False, True), 2), strict=True):
        energies = random_wh(month, METERS)
        separator = chance.choice(";\t,")
        unit, per_wh = chance.choice((("kWh", 1e-3), ("Wh", 1), ("kW", 4e-3)))
        mark = "." if separator == "," else chance.choice(".,")
        columns = {
            meter: [f"{round(wh * per_wh, 3):g}".replace(".", mark) for wh in values]
            for meter, values in energies.items()
        }
        if is_long:
            head = ["Zähler", *headings, f"Verbrauch [{unit}]", "Status"]
            rows = [
                [meter, *cells(start), values[at], "ok"]
                for at, start in enumerate(starts(month))
                for meter, values in columns.items()
            ]
        else:
            head = [*headings, *(f"{meter} ({unit})" for meter in columns)]
            rows = [
                [*cells(t), *values]
                for t, *values in zip(starts(month), *columns.values(), strict=True)
            ]

        step = chance.choice((1, -1))
        title = chance.choice(([], [["Export"], [], ["01.11.2026"], []]))
        found = read_wh(table([*title, head, *rows[::step]], separator), month)
        assert sorted(found) == sorted(energies.values()), (month, is_long, step, title, unit)


def test_cumulative_meter_readings_are_converted_to_energy_per_interval():
    energies = random_wh("2026-06", ["AT001"])["AT001"]
    counts = list(itertools.accumulate(energies, initial=5_000_000))
    text = wide("2026-06", {"AT001": counts[:-1]}) + f"2026-07-01 00:00,{counts[-1] / 1000}\n"
    assert read_wh(text) == [energies]


@pytest.mark.parametrize(
    "rows",
    [
        ["time,AT001", "{},0.3", "{},-0.2"],
        ["time,AT001 import,AT001 export", "{},0.3,0", "{},0,0.2"],
        ["time,meter,1.8.0,2.8.0", "{},AT001,0.3,0", "{},AT001,0,0.2"],
        ["time,meter,kind,value,unit", "{0},AT001,Bezug,300,Wh", "{1},AT001,Bezug,0,Wh",
         "{0},AT001,Einspeisung,0,Wh", "{1},AT001,Einspeisung,200,Wh"],
    ],
)  # fmt: skip
def test_import_and_export_of_one_meter_are_read_in_each_layout(rows):
    text = "\n".join(rows).format("2026-06-01 00:00", "2026-06-01 00:15")
    found = read_wh(text, meters=[("AT001", each) for each in Direction])
    assert [each[:2] for each in found] == [[300, 0], [0, 200]]


def test_meter_id_is_read_from_the_title_row_or_the_file_name():
    text = wide("2026-06", {"kWh": [250] * 2880})
    assert read_wh(text, name="export_4711.csv", meters=[("4711", Direction.DRAWS)]) == [
        [250] * 2880
    ]
    assert read_wh(f"Zählpunkt: AT001\n{text}") == [[250] * 2880]


@pytest.mark.parametrize(
    ("rows", "sentence", "answer"),
    [
        (["time,AT001", "{0}:00,250", "{0}:15,310"], "may be Wh or kWh", {"unit": "Wh"}),
        (["time;AT001", "{0}:00;1,250"], "decimals or thousands", {"decimal": ","}),
        (["time,id,a,b", "{0}:00,AT001,0.1,0.2"], "no single column", {"column": "b"}),
        (["time,AT001", "{0}:00,0.1", "{0}:05,0.1"], "5 minutes apart", None),
        (["time,AT001", *(f"2026-06-01 0{hour}:00,0.1" for hour in range(5))], "60 minutes", None),
        (["time,AT001", "{0}:00,0.1", "{0}:00,0.2"], "two different values", None),
        (["time,AT001 kWh", "{0}:00,3000.5"], "impossible: check its unit", None),
        (["time,AT001", "{0}:00,-0.1"], "impossible", None),
        (["time,AT001", "{0}:00,0.1", "{0}:15,0.1", "Total,7.5"], "row of sums says 7.500", None),
        (["time,kWh", "{0}:00,0.1"], "does not name a meter", None),
        (["a letter"], "no row has a time", None),
    ],
)
def test_ambiguous_or_implausible_file_is_refused_with_an_explanation(rows, sentence, answer):
    text = "\n".join(rows).format("2026-06-01 10")
    with pytest.raises(CommunityError, match=f"^a.csv: .*{sentence}"):
        read_wh(text)
    if answer:
        assert np.nansum(read_wh(text, **answer)) > 0


DRAWN = "Gesamtverbrauch lt. Messung (bei Teilnahme gem. Erzeugung)"
BOUGHT = "Eigendeckung gemeinschaftliche Erzeugung"
FED = "Gesamte gemeinschaftliche Erzeugung"
LEFT = "Gesamt/Überschusserzeugung, Gemeinschaftsüberschuss"


def put_report(street, *, anna_bought=0.15, qualities=None, more=None):
    def steady(kwh):
        return [kwh] * 2880

    anna = {DRAWN: steady(0.3), "Anteil gemeinschaftliche Erzeugung": steady(9)}
    anna[BOUGHT] = [anna_bought, *steady(0.15)[1:]]
    # Ben's roof takes part with half of its energy.
    roof = {FED: steady(0.4), LEFT: steady(0.1), "Restüberschuss bei EG und je ZP": steady(0)}
    roof["Erzeugung lt. Messung entsprechend dem Teilnahmefaktor und EC-ID"] = steady(0.2)
    points = {
        "AT001": ("CONSUMPTION", anna, qualities),
        "AT002": ("CONSUMPTION", {DRAWN: steady(0.1), BOUGHT: steady(0.05)}, None),
        "AT003": ("GENERATION", roof, None),
    }
    save_workbook(street.files / "report.xlsx", report_rows(street.month, points | (more or {})))
    return street.files / "report.xlsx"


def test_shares_are_taken_from_the_grid_operators_portal_report(street):
    put_report(street, more={"AT009": ("CONSUMPTION", {DRAWN: [0] * 2880}, None)})
    result = street.result()
    assert (result["anna"]["bought_milli_wh"], result["ben"]["sold_milli_wh"]) == (432e6, 576e6)
    assert result["notes"][:2] == [
        "report.xlsx: left out, because no member has it: AT009 (draws)",
        "the shares are those of the grid operator",
    ]


def test_bill_follows_the_grid_operators_energy_split_and_notes_where_ours_differs(street):
    report = put_report(street, anna_bought=0.25, qualities=["L2", "L3", *["L1"] * 2878])
    assert (
        "only a provisional value (L3) for 1 quarter hour on 1 June" in street.bills("--issue")[1]
    )
    result = street.result("--issue", "--provisional")
    assert (result["anna"]["bought_milli_wh"], result["anna"]["estimated_quarters"]) == (432.1e6, 1)
    assert "differ from ours in 1 quarter hour (01 Jun 00:00)" in result["notes"][0]

    assert street.check("bills-1/anna-1.json", report)[0] == 0
    own = street.put(street.steady(AT001=300, AT002=100, AT003=200), "z.csv")
    assert street.check("bills-1/ben-1.json", own)[0] == 0
    code, output = street.check("bills-1/anna-1.json", own)
    assert (code, "check it with the operator's file" in output) == (6, True)


def test_billing_is_refused_if_owners_would_get_more_than_members_pay(street):
    put_report(street)
    street.set(anna="until = 2026-06-02")
    code, output = street.bills("--issue")
    assert (code, "owners get more than members pay" in output) == (2, True)
