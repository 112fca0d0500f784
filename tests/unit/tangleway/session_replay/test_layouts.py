"""`tw.replay` on the layouts of published tables, and on files as people save them again."""

import gzip
import itertools
import json
import re
from random import Random

import pytest

import tangleway as tw
from ledger_core import InputError
from tangleway.session_replay import tables

pytestmark = pytest.mark.filterwarnings("ignore:the table has no charging times")

MORNING = [0.1] * 12 + [0.3] * 12


@pytest.fixture
def replay(tmp_path):
    def replay_lines(*lines, **more):
        (tmp_path / "sessions").write_text("\n".join(lines))
        return tw.replay(tmp_path / "sessions", **more)

    return replay_lines


def cells(run, *keys):
    return [tuple(row[key] for key in keys) for row in run.sessions]


@pytest.mark.parametrize(
    "heading",
    [
        "Start Date,Start Time,End Date,End Time",
        "BeginDate,BeginHour,EndDate,EndHour",
        "Charge start date,Charge start time,Charge end date,Charge end time",
    ],
)
@pytest.mark.parametrize("day", ["2019-05-{}T00:00:00", "{}/05/2019 00:00", "2019-05-{}"])
def test_separate_date_and_time_columns_are_combined(replay, heading, day):
    first, second = day.format(21), day.format(22)
    rows = f"{first},22:30,{second},07:15,20", f"{first},17:00,{first},17:30,14"
    run = replay(f"{heading},Total kWh", *rows)
    assert cells(run, "arrival_h", "departure_h", "kwh") == [(22.5, 31.25, 20), (17, 17.5, 14)]


def test_dates_without_times_are_read_as_midnight():
    run = tw.replay([{"arrival": "2027-01-04", "departure": "2027-01-05", "kwh": 5}])
    assert cells(run, "arrival_h", "departure_h") == [(0, 24)]


@pytest.mark.parametrize("names", ["CP ID,Connector", "Station,Outlet", "Site,Port Number"])
def test_outlet_name_combines_the_station_and_connector_columns(replay, names):
    run = replay(
        f"{names},Start,End,kWh",
        "70001,1,2018-08-21 08:00,2018-08-21 11:00,21",
        "70001,2,2018-08-21 08:00,2018-08-21 11:00,9",
        "70004,1,2018-08-21 14:00,2018-08-21 14:30,10",
    )
    assert cells(run, "outlet", "max_kw") == [("70001/1", 7), ("70001/2", 3), ("70004/1", 20)]


@pytest.mark.parametrize("days", [2, 30])
def test_one_implausible_session_does_not_set_the_power_of_its_outlet(replay, days):
    rows = [f"A,2019-05-{day + 1:02} 09:00,2019-05-{day + 1:02} 12:00,19.5" for day in range(days)]
    run = replay("Station,Start,End,kWh", *rows, "A,2019-05-31 09:00,2019-05-31 09:16,11.2")
    assert cells(run, "max_kw", "missing_kwh") == [(6.5, 0)] * days + [(42, 0)]
    assert run.powers_are_estimated
    assert "powers are estimated" in repr(run)


def test_measured_power_overrides_the_estimate_and_max_kw_overrides_both(replay):
    lines = ("Started,Ended,TotalEnergy,MaxPower", "2018-01-01 08:00,2018-01-01 18:00,7000,3500")
    assert cells(run := replay(*lines), "max_kw", "charged_h") == [(3.5, 10)]
    assert not run.powers_are_estimated
    assert cells(replay(*lines, max_kw=7), "max_kw") == [(7,)]


def acn_row(**more):
    return {
        "connectionTime": "Mon, 06 May 2019 16:00:00 GMT",
        "disconnectTime": "Mon, 06 May 2019 18:00:00 GMT",
        "kWhDelivered": 10,
        "timezone": "America/Los_Angeles",
        "userInputs": None,
    } | more


def test_time_zone_column_converts_utc_times_to_site_time(replay):
    run = replay(json.dumps({"_items": [acn_row()]}), prices=MORNING)
    assert cells(run, "arrival_h", "cost") == [(9, 1)]


@pytest.mark.parametrize(
    ("summer", "winter"), [("PDT", "PST"), ("-07:00", "-08:00"), ("America/Los_Angeles",) * 2]
)
def test_time_zone_columns_apply_to_local_times_across_a_dst_change(replay, summer, winter):
    run = replay(
        "Start Date,Start Time Zone,End Date,End Time Zone,Energy (kWh)",
        f"2019-11-02 22:00,{summer},2019-11-03 10:00,{winter},5",
        f"2019-11-03 11:00,{winter},2019-11-03 12:00,{winter},5",
        prices=MORNING,
    )
    assert cells(run, "arrival_h", "departure_h") == [(22, 35), (36, 37)]
    assert run.sessions[1]["cost"] == 0.5


def first_car_seen(replay):
    seen = []
    run = replay(lambda site: seen.append(site.cars[0]) or {})
    return (seen[0].leaves_in_s / 3_600, seen[0].wanted_wh, seen[-1].missing_wh), run


def test_controller_sees_the_drivers_stated_departure_and_kwh_but_cars_use_the_actual_ones():
    row = {"arrival": 8, "departure": 10, "kwh": 20, "announced_departure": 17, "announced_kwh": 5}
    seen, run = first_car_seen(lambda control: tw.replay([row], control=control))
    assert seen == (9, 5_000, 0)
    assert cells(run, "departure_h", "kwh") == [(10, 20)]

    hidden = {"announced_departure": "", "announced_kwh": ""}
    seen, _ = first_car_seen(lambda control: tw.replay([row], control=control, columns=hidden))
    assert seen[:2] == (2, 20_000)


def test_announced_departure_accounts_for_a_dst_change():
    row = {"arrival": "2027-03-28 00:00", "departure": "2027-03-28 01:00", "kwh": 5}
    rows = [row | {"announced_departure": "2027-03-28 06:00"}]
    seen, _ = first_car_seen(lambda control: tw.replay(rows, control=control, time_zone="CET"))
    assert seen[:2] == (5, 5_000)


def test_acn_data_requested_departure_and_kwh_come_from_the_drivers_first_input(replay):
    answers = [
        {"kWhRequested": kwh, "requestedDeparture": f"Mon, 06 May 2019 {hour}:00:00 GMT"}
        for kwh, hour in ((25.0, 23), (40.0, 20))
    ]
    rows = [acn_row(userInputs=answers)]
    for read in (
        lambda control: replay(json.dumps({"_items": rows}), control=control),
        lambda control: tw.replay(rows, control=control),
    ):
        seen, run = first_car_seen(read)
        assert (seen[:2], cells(run, "departure_h", "kwh")) == ((7, 25_000), [(11, 10)])

    with pytest.warns(UserWarning, match="1 of 2 sessions lack an announced value"):
        tw.replay([*rows, acn_row(kWhDelivered=3)], control=lambda _: {})


@pytest.mark.parametrize(
    "text",
    [
        "Our sessions\n\narrival,departure,kwh,max_kw\n2026-06-01 08:00,2026-06-01 17:00,11,3.7",
        "Arrival,DEPARTURE,kWh,Max_kW\n2026-06-01 08:00,2026-06-01 17:00,11,3.7",
        "sep=;\narrival;departure;kwh;max_kw\n01.06.2026 08:00;01.06.2026 17:00;11;3,700",
        "arrival\tdeparture\tkwh\tmax kw\n46174.333333333\t46174.708333333\t11\t3.7",
        "arrival;departure;kwh;max_kw\n8;17,0;11;3,7",
        "date,arrival,departure,kwh,max_kw\n2026-06-01,08:00,17:00,11,3.7",
    ],
)
def test_max_kw_column_is_read_from_any_csv_dialect(replay, text):
    assert cells(replay(text), "arrival_h", "departure_h", "kwh", "max_kw") == [(8, 17, 11, 3.7)]


@pytest.mark.heavy
def test_swapped_days_and_months_are_noticed(replay):
    rows = [f"2018-0{day}-05 23:00,2018-0{day + 1}-05 07:00,{9 - day}" for day in (1, 3, 5)]
    with pytest.warns(UserWarning, match="3 sessions last a month.*day and month were swapped"):
        replay("Start,End,kWh", *rows, max_kw=11)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (gzip.compress(b"arrival,departure,kwh\n" * 9)[:-12], "is damaged or cut off"),
        (b"PAR1\x00\xff", "install polars or pyarrow, or save it as CSV"),
    ],
    ids=["gzip", "parquet"],
)
def test_unreadable_gzip_or_parquet_file_gets_a_specific_error(
    tmp_path, monkeypatch, content, message
):
    monkeypatch.setattr(tables, "find_spec", lambda _: None)
    (tmp_path / "sessions").write_bytes(content)
    with pytest.raises(InputError, match=re.escape(message)):
        tw.replay(tmp_path / "sessions")


def test_endless_iterators_are_refused(monkeypatch):
    monkeypatch.setattr(tables, "ITERATOR_ROWS_MAX", 100)
    car = {"arrival": 8, "departure": 17, "kwh": 12}
    with pytest.raises(InputError, match="sessions does not end"):
        tw.replay(itertools.repeat(car))
    for argument in ("prices", "building_kw"):
        with pytest.raises(InputError, match="more than 96 values"):
            tw.replay([car], **{argument: itertools.cycle([0.3, 0.2])})
    assert len(tw.replay([car] * 101).sessions) == 101


@pytest.mark.heavy
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_one_bad_cell_never_makes_the_whole_table_fail():
    cells = [None, "", "x", "0", "-1", "1e99", "1,5", "24:00", "PDT", "+99:00", "a/../b", {}, [1]]
    cells += ["0001-01-01T00:00+01:00", "0001-01-01", "9999-12-31 23:59-08:00", 45_000, 1e300]
    own = {"arrival": "2019-05-06 08:00-07:00", "departure": "2019-05-06 12:00-07:00", "kwh": 5}
    city = {"Start Date": "2019-05-16T00:00", "Start Time": "08:00", "End Time": "09:00"}
    layouts = [
        own | {"max_kw": 7, "announced_departure": own["departure"], "announced_kwh": 9},
        {"arrival": 8, "departure": 12, "kwh": 5, "announced_departure": 17},
        city | {"Energy": 5, "Time zone": "America/Denver", "Connector": 1},
        acn_row(),
    ]
    dice = Random(130_000)
    for _ in range(100):
        layout = dice.choice(layouts)
        rows = [layout | {"station": name} for name in "ABCDEF"]
        rows[0][dice.choice([*layout])] = dice.choice(cells)
        run = tw.replay(rows, prices=MORNING, sharing=lambda car: car.leaves_in_s, limit_kw=9)
        assert [row["session"] for row in run.sessions[-5:]] == [1, 2, 3, 4, 5], rows[0]


@pytest.mark.parametrize(
    ("name", "energy"),
    [("ConsumedkWh", 12), ("TotalkWh", 12), ("VerbruikkWh", 12), ("VerbruikWh", 12_000)],
)
def test_energy_unit_is_recognised_without_a_separator_in_the_heading(replay, name, energy):
    run = replay(f"Start,End,{name}", f"2018-03-14 18:00,2018-03-15 07:00,{energy}")
    assert cells(run, "kwh") == [(12,)]


def test_wh_per_km_column_is_not_mistaken_for_the_charged_energy(replay):
    run = replay("Start,End,kwhTotal,Efficiency_WhKm", "2018-03-14 18:00,2018-03-15 07:00,7,161")
    assert cells(run, "kwh") == [(7,)]


@pytest.mark.parametrize("names", ["Connected Time,Disconnected Time", "Start Time,End Time"])
def test_end_time_column_is_preferred_to_the_charging_duration(replay, names):
    run = replay(f"Date,{names},Charge Duration (min),kWh", "08/21/2023,22:30:00,01:15:00,60,20")
    assert cells(run, "arrival_h", "departure_h") == [(22.5, 25.25)]


def test_unrecognised_duration_column_gives_an_error_that_says_how_to_map_it(replay):
    lines = ("start_date;elapsed;energy_kwh", "2022-07-06T12:00:00;08:15:00;27")
    with pytest.raises(InputError, match=re.escape('columns={"duration": "NAME"}')):
        replay(*lines)
    run = replay(*lines, columns={"duration": "elapsed"})
    assert cells(run, "arrival_h", "departure_h") == [(12, 20.25)]
