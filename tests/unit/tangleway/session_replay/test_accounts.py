"""What `tw.replay` says about rows that it leaves out, and about values that look wrong."""

from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

import tangleway as tw
from ledger_core import InputError

CAR = {"arrival": 8, "departure": 17, "kwh": 11}
SIX = [CAR | {"kwh": 30}] * 6
DAYS = [
    {"arrival": f"2026-06-{day:02} 08:00", "departure": f"2026-06-{day:02} 17:00", "kwh": 11}
    for day in range(1, 11)
]
HOURLY = [0.2] * 8 + [0.4] * 12 + [0.2] * 4
JUNE = datetime.fromisoformat("2026-06-01")
PRICES = {JUNE + timedelta(hours=hour): HOURLY[hour % 24] for hour in range(12 * 24)}


def total(run, key):
    return round(sum(row[key] for row in run.sessions), 2)


def warned(match, rows, **more):
    with pytest.warns(UserWarning, match=match):
        run = tw.replay(rows, **more)
    assert len(run.warnings) == 1
    return run


@pytest.mark.parametrize(
    ("row", "kwh", "reason"),
    [
        (DAYS[0] | {"departure": "1970-01-01 00:00"}, 11, "that end before they begin"),
        (DAYS[0] | {"departure": "2027-01-01 00:00"}, 11, "longer than two months"),
        (DAYS[0] | {"arrival": None}, 11, "without a start"),
        (DAYS[0] | {"kwh": "#REF!"}, 0, "without energy"),
        (DAYS[0] | {"kwh": -3}, -3, "that have charged nothing"),
        (
            {"arrival": "1970-01-01 01:00", "departure": "1970-01-01 02:00", "kwh": 4},
            4,
            "that are decades from the others",
        ),
        ({"note": "closed"}, 0, "without a start"),
        ("no dict", 0, "without a start"),
    ],
)
def test_one_bad_row_is_left_out_with_its_reason(row, kwh, reason):
    run = warned("left out 1 session", [*DAYS[:3], row, *DAYS[3:]])
    assert run.left_out == [{"session": 3, "kwh": kwh, "reason": reason}]
    assert (run.rows_read, run.kwh_read, total(run, "kwh")) == (11, 110 + kwh, 110)
    assert "left out 1 of 11 rows" in repr(run)
    assert "probably" not in run.warnings[0]


@pytest.mark.parametrize(
    ("rows", "cause"),
    [
        ([CAR] * 3 + [CAR | {"departure": 7, "kwh": 1}], "25% of the rows.*add 24 hours"),
        ([*DAYS, DAYS[0] | {"departure": None, "kwh": 40}], "27% of the energy.*ends are empty"),
    ],
)
def test_warning_names_the_likely_cause_if_much_data_is_left_out(rows, cause):
    warned(cause, rows)


def test_totals_row_and_absurd_meter_value_do_not_trigger_the_warning_of_major_data_loss(tmp_path):
    lines = [f"{row['arrival']},{row['departure']},11" for row in DAYS]
    lines += ["Total,,110", "2026-06-20 08:00,2026-06-20 09:00,4294967.2"]
    (tmp_path / "export.csv").write_text("\n".join(["Start,End,kWh", *lines]))
    run = warned("more energy than a car can hold", tmp_path / "export.csv", max_kw=11)
    assert run.rows_read == 11
    assert "probably" not in run.warnings[0]


@pytest.mark.parametrize(
    ("rows", "more", "warning"),
    [
        ([row | {"arrival": 96, "departure": 204} for row in SIX], {}, "not minutes or periods"),
        ([CAR | {"kwh": 11_000, "max_kw": 11}], {}, "check that their energy is in kWh"),
        ([CAR | {"outlet": "A"}] * 2, {}, "repeat another one at the same outlet"),
        ([CAR | {"max_kw": "fast"}], {}, "values such as 'fast'"),
        (SIX, {"max_kw": 7_400}, "max_kw is 7400, which looks like watts"),
        (SIX, {"limit_kw": 22_000}, "limit_kw is 22000, which looks like watts"),
        (SIX, {"limit_kw": 3, "building_kw": [0, -4_000, 0]}, "check that both are in kW"),
        ([CAR], {"building_kw": -4_000}, "building_kw reaches 4000, which looks like watts"),
        ([CAR], {"prices": [20, 40]}, "looks like cents"),
        ([CAR], {"prices": {0: 0.2, 9: None, 20: 0.3}}, "lacks the time or the number in 1 "),
        ([CAR], {"prices": {0: 0.2, "0": 0.3}}, "prices repeats 1 of its times"),
        (
            DAYS,
            {"prices": {at: each for at, each in PRICES.items() if not 3 <= at.day <= 8}},
            "prices lacks 144 hours",
        ),
        (
            DAYS,
            {"building_kw": {at: 2 for at in PRICES if (at.day, at.hour) != (2, 9)}},
            "building_kw lacks 1 hours",
        ),
        (
            [DAYS[0], DAYS[1] | {"arrival": "2026-06-02 08:00Z"}],
            {},
            "only some times have a time zone",
        ),
    ],
)
def test_implausible_argument_or_session_value_gives_a_warning(rows, more, warning):
    warned(warning, rows, **more)


@pytest.mark.parametrize(
    "more",
    [
        {"prices": {0: 0.2, 7: 0.4, 22: 0.2}},
        {"prices": {hour + 24 * day: 0.3 for day in range(4) for hour in (0, 6, 22)}},
        {"prices": {0: 0.2, 1: 0.3, 2: 0.2, 3: 0.3} | {at / 4: 0.3 for at in range(16, 96)}},
        {"limit_kw": 1e9, "building_kw": "5"},
        {"limit_kw": 11, "building_kw": -15},
    ],
)
def test_usual_values_give_no_warning(more):
    assert not tw.replay([CAR], **more).warnings


def test_max_kw_of_7400_is_read_as_watts_but_1200_stays_kilowatts():
    run = warned("read as watts", [row | {"max_kw": 7_400} for row in SIX])
    assert max(row["kw"] for row in run.power) == 44.4
    assert tw.replay([CAR | {"kwh": 700, "max_kw": 1_200}]).sessions[0]["max_kw"] == 1_200


def test_utc_timestamps_give_a_warning_unless_the_sites_time_zone_is_set():
    times = {key: JUNE.replace(hour=CAR[key] - 2, tzinfo=ZoneInfo("UTC")) for key in [*CAR][:2]}
    for prices in (HOURLY, PRICES, [{"Time": at, "EUR/kWh": each} for at, each in PRICES.items()]):
        warned("hours are in UTC", [CAR | times], prices=prices)
    assert total(tw.replay([CAR | times], prices=HOURLY, time_zone="Europe/Berlin"), "cost") == 4.4


def test_solar_surplus_lowers_the_cost_of_all_cars_that_charge_at_that_time():
    rows = [CAR | {"max_kw": 2, "kwh": 2}, CAR | {"max_kw": 6, "kwh": 12}]
    run = tw.replay(rows, prices=1, building_kw=-6)
    assert [row["cost"] for row in run.sessions] == [0.5, 1.5]


@pytest.mark.parametrize("load", [{"Use (kWh)": 0.5}, {"Load K W": 2}, {"P (W)": 2_000}])
def test_building_load_is_accepted_as_power_or_as_energy_per_interval(load):
    rows = [{"Time": JUNE + timedelta(minutes=15 * at)} | load for at in range(96)]
    assert tw.replay(DAYS[:1], building_kw=[*rows, {}]).power[0]["building_kw"] == 2


@pytest.mark.heavy
def test_series_without_times_is_read_as_hourly_unless_it_has_96_values():
    import pandas as pd

    load_kw = [21.5 if 32 <= quarter < 72 else 2 for quarter in range(96)]
    run = warned("quarter hours", [CAR], limit_kw=22, building_kw=pd.Series(load_kw))
    assert total(run, "kwh") == 4.5
    assert total(warned("48 hours", [CAR], prices=pd.Series(HOURLY * 2)), "cost") == 4.4
    assert total(tw.replay([CAR], prices=pd.Series(HOURLY)), "cost") == 4.4


@pytest.mark.heavy
def test_result_sessions_keep_the_index_labels_of_the_dataframe():
    import pandas as pd

    frame = pd.DataFrame([CAR | {"kwh": kwh} for kwh in range(9)], index=list("ihgfedcba"))
    run = warned("left out", frame[frame.kwh != 4])
    joined = run.to_pandas().join(frame.add_suffix("_given"), on="session")
    assert list(joined.kwh) == list(joined.kwh_given) == [1, 2, 3, 5, 6, 7, 8]
    assert run.left_out[0]["session"] == "i"
    warned("reset_index", pd.concat([frame[1:], frame[1:]]))


@pytest.mark.heavy
def test_results_convert_to_pandas_and_plot_with_matplotlib():
    from matplotlib.figure import Figure

    run = tw.replay(DAYS[:2], limit_kw=20, building_kw=2)
    assert list(run.to_pandas("left_out")) == ["session", "kwh", "reason"]
    assert run.to_pandas().cost.dtype == float
    power = run.to_pandas("power")
    assert (power.time.diff()[1:] == timedelta(minutes=15)).all()
    assert power.kw.sum() / 4 == 22
    with pytest.raises(InputError, match="choose 'sessions' or"):
        run.to_pandas("sales")

    lines = run.plot(Figure().subplots()).lines
    peaks = {line.get_label(): max(line.get_ydata()) for line in lines}
    assert peaks == {"cars": 11, "building": 2, "total": 13, "limit": 20}
