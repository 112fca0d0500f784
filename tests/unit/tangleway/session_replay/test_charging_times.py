"""An export's charging times give the power of its outlets; without them, a replay warns."""

import json
from datetime import datetime, timedelta

import pytest

import tangleway as tw
from ledger_core import InputError

KW = 10.8

NIGHTS = [
    (datetime(2026, 3, 2 + day, 18, 5 * outlet), timedelta(hours=11 + day % 3), outlet, kwh)  # noqa: DTZ001
    for day in range(20)
    for outlet in (1, 2)
    for kwh in [KW + 2.7 * (day % 7)]
]
"""The arrival, stay, outlet and energy of two cars that charge at once, and stay for the night."""


def export(**more):
    """Return evcc's columns, and others that functions compute from arrival, stay and charge."""
    return [
        {"Created": at, "Finished": at + stay, "Charging point": outlet, "Energy (kWh)": kwh}
        | {name: cell(at, stay, timedelta(hours=kwh / KW)) for name, cell in more.items()}
        for at, stay, outlet, kwh in NIGHTS
    ]


def peak_kw(run):
    return max(row["kw"] for row in run.power)


def charge_in(**unit):
    return lambda _at, _stay, charge: charge / timedelta(**unit)


CHARGING_COLUMNS = {
    "Duration": lambda _at, _stay, charge: f"{charge}s".replace(":", "h", 1).replace(":", "m"),
    "Charging Time (hh:mm:ss)": lambda _at, _stay, charge: charge,
    "Ladedauer (min)": charge_in(minutes=1),
    "ChargeTime": charge_in(hours=1),
    "Laadtijd": charge_in(days=1),
    "chargeDuration": lambda _at, _stay, charge: charge.seconds * 10**9,
    "doneChargingTime": lambda at, _stay, charge: at + charge,
}


@pytest.mark.parametrize("name", CHARGING_COLUMNS)
def test_peak_power_is_estimated_from_the_charging_time_column_not_the_plugged_in_time(name):
    others = {
        "Total Duration": lambda _at, stay, _charge: stay,
        "Idle duration": lambda _at, stay, charge: stay - charge,
    }
    run = tw.replay(export(**others, **{name: CHARGING_COLUMNS[name]}))
    assert peak_kw(run) == pytest.approx(2 * KW, abs=0.1)
    assert run.powers_are_estimated


@pytest.mark.parametrize(
    "more",
    [
        {},
        {"Duration": lambda _at, stay, _charge: stay},
        {"Duration": lambda _at, stay, _charge: stay.seconds / 60},
        {"Charging time": lambda _at, stay, _charge: stay},
        {"Charging time": lambda *_: "00:00"},
        {"Charging time": lambda *_: "75:00"},
    ],
    ids=[
        "none",
        "the stay",
        "the stay as a number",
        "the stay as charging",
        "zeros",
        "longer than the stay",
    ],
)
def test_replay_without_charging_times_warns_unless_max_kw_is_set(more):
    with pytest.warns(UserWarning, match="the peak may be too low: set max_kw"):
        assert peak_kw(tw.replay(export(**more))) < KW
    assert peak_kw(tw.replay(export(**more), max_kw=KW)) == 2 * KW


def test_one_wrong_charging_time_does_not_raise_an_outlets_power():
    rows = export(Duration=CHARGING_COLUMNS["Duration"])
    rows[12]["Duration"] = "0h0m5s"
    assert peak_kw(tw.replay(rows)) == pytest.approx(2 * KW, abs=0.1)


def test_charging_time_column_can_be_chosen_or_disabled():
    rows = export(Flow=charge_in(seconds=1), Note=lambda *_: "none")
    run = tw.replay(rows, columns={"charging_time": "Flow"})
    assert peak_kw(run) == pytest.approx(2 * KW, abs=0.1)
    with pytest.raises(InputError, match="'Note' has no lengths that fit"):
        tw.replay(rows, columns={"charging_time": "Note"})
    with pytest.warns(UserWarning, match="too low"):
        tw.replay(export(ChargeTime=charge_in(hours=1)), columns={"charging_time": ""})


def test_easee_export_gives_energy_and_peak_power(tmp_path):
    rows = [
        {
            "id": number,
            "carConnected": f"{at:%FT%T}Z",
            "carDisconnected": f"{at + stay:%FT%T}Z",
            "kiloWattHours": kwh,
            "actualDurationSeconds": round(kwh / KW * 3600),
        }
        for number, (at, stay, _, kwh) in enumerate(NIGHTS)
    ]
    (tmp_path / "sessions.json").write_text(json.dumps(rows))
    run = tw.replay(tmp_path / "sessions.json")
    assert [row["kwh"] for row in run.sessions] == pytest.approx([each[-1] for each in NIGHTS])
    assert peak_kw(run) == pytest.approx(2 * KW, abs=0.1)


def test_town_of_cary_export_gives_duration_and_power_from_the_charging_time(tmp_path):
    (tmp_path / "sessions.csv").write_text(
        "start_date;station_name;charging_time_hh_mm_ss;energy_kwh;address_1;zip_postal_code\n"
        "2023-01-03T17:00:00+00:00;HALL;01:30:00;9.0;1 Main Street;27513\n"
    )
    (row,) = tw.replay(tmp_path / "sessions.csv").sessions
    assert (row["departure_h"] - row["arrival_h"], row["max_kw"]) == (1.5, 6)
