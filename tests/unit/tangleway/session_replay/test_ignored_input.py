"""A replay uses, or names in a warning, whatever would change its power or energy."""

import warnings

import pytest

import tangleway as tw
from tangleway.table_readers import read_sessions

CAR = {"arrival": 8, "departure": 9, "kwh": 5}
EXPORTED = {"Start": "2027-01-04 08:00", "End": "2027-01-04 09:00", "Energy": 5, "MaxPower": 7}

HEADINGS = {
    "control function, or use tw.simulate": "phases,phase,phase_rotation,n_phases,Phasen,ev_phases",
    "how far a battery may": "soc,SoC arrival,initial_soc,capacity_kwh,batteryCapacity,min_soc",
    "column max_kw": "power_kw,min_kw,kW,Power (W),max_current,amps,voltage,charging_rate,p_max",
    "round_trip_percent": "efficiency,eta,discharge_efficiency,losses,round_trip_percent",
    "spare_kwh": "v2g,V2G,is_v2g,max_discharge_kw,bidirectional,sells,selling_price,export_kw",
    "the energy in kwh": "energy_needed,min_kwh,demand",
}


def warnings_of(row, **arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return tw.replay([row], **arguments).warnings


@pytest.mark.parametrize(("remedy", "headings"), HEADINGS.items())
def test_ignored_column_with_a_physical_quantity_gets_a_warning(remedy, headings):
    for heading in headings.split(","):
        [warning] = warnings_of(CAR | {heading: 1})

        assert f"ignoring column {heading!r}" in warning
        assert remedy in warning


def test_related_ignored_columns_share_one_warning():
    [warning] = warnings_of(CAR | {"soc": 0.95, "capacity_kwh": 40})

    assert "columns 'soc', 'capacity_kwh'" in warning


def test_id_price_and_empty_columns_give_no_warning():
    ids = "user,vehicle,battery_id,consumer,seller,Unnamed: 0,index,sessionid,Charge point no."
    prices = "price_per_kwh,energy_cost,paid,EUR/kWh"
    row = CAR | dict.fromkeys(f"{ids},{prices}".split(","), 1) | {"soc": None, "v2g": False}
    row |= {"model": "Zoe", "note": "late", "licence": "ABC123", "line": "L1"}

    assert warnings_of(row) == ()
    assert warnings_of(CAR | {"max_kw": 3}, columns={"max_kw": ""}) == ()


NUMBERS = {
    "charger_kw": 2.3, "charger_power": 2.3, "station_kw": 2.3, "evse_max_kw": 2.3,
    "outlet_kw": 2.3, "connector_power_kw": 2.3, "obc_kw": 2.3, "max_ac": 2.3, "p_ac": 2.3,
    "rate": 2.3, "rating": 2.3, "level": 1, "charger_amps": 10, "energy_needed": 5, "e_req": 5,
    "miles_requested": 20, "trip_km": 30, "n_phases": 1, "charger_phases": 1, "three_phase": False,
    "1p3p": "1p", "battery_size": 40, "soc_start": 0.95, "initial_charge": 0.95, "pack_size": 10,
    "start_pct": 95, "target": 0.5, "charger_efficiency": 0.9, "charger_rating": 11, "charger": 7.4,
    "station": "11 kW", "car_size": 40, "carbon": 120, "portion": 1, "number_of_cars": 2, "day": 3,
    "km_per_kwh": 6, "co2": 80, "meter_start": 100, "v2g": 0, "battery": 40, "count": 2, "zone": 2,
}  # fmt: skip


@pytest.mark.parametrize("heading", NUMBERS)
def test_unknown_numeric_column_gets_a_warning_and_is_not_taken_as_the_outlet(heading):
    with pytest.warns(UserWarning, match=repr(heading)):
        run = tw.replay([CAR | {heading: NUMBERS[heading], "user": 17}])

    assert run.sessions[0]["outlet"] == "17"


@pytest.mark.parametrize("heading", ["charger", "EVSE ID", "station_no", "Ladepunkt", "port"])
def test_numeric_charger_column_is_used_as_the_outlet_name(heading):
    assert tw.replay([CAR | {heading: 12}]).sessions[0]["outlet"] == "12"


@pytest.mark.parametrize(
    ("heading", "names"),
    [
        ("connector", ["1.1", "1.2", "2.1"]),
        ("charger", ["1E", "1W", "2W"]),
        ("outlet_no", ["3.7", "7.4", "11"]),
        ("power_outlet", ["A", "B", "C"]),
        ("power_outlet", ["7", "8", "9"]),
    ],
)
def test_outlet_names_that_look_like_quantities_are_kept(heading, names):
    run = tw.replay([CAR | {heading: name} for name in names])

    assert [each["outlet"] for each in run.sessions] == names


@pytest.mark.parametrize("powers", [[3.7, 7.2], [11.1, 22], [11.1, 11.1], ["3700 W", "7400 W"]])
def test_charger_column_that_holds_power_values_gets_a_warning(powers):
    with pytest.warns(UserWarning, match="'charger'"):
        tw.replay([CAR | {"charger": each} for each in powers])


def test_a_user_may_choose_any_column_for_the_outlets():
    row = CAR | {"charger_kw": 11}

    assert tw.replay([row], columns={"outlet": "charger_kw"}).sessions[0]["outlet"] == "11"
    assert len(warnings_of(row, columns={"outlet": ""})) == 1


def test_measurement_columns_of_an_export_give_no_warning():
    readings = """SoC Start (%),SOC arrival,start_battery_level,Avg. power (kW),Preq_max (W),
        Energy capacity (Wh),Efficiency_WhKm,connector_power_type,Battery (kWh),Voltage"""
    row = EXPORTED | {each.strip(): 1 for each in readings.split(",")} | {"Discharged": 0}

    assert warnings_of(row) == ()


@pytest.mark.parametrize("heading", ["Phases", "V2G", "Min power (kW)", "soc", "capacity_kwh"])
def test_ignored_configuration_columns_of_an_export_get_a_warning(heading):
    [warning] = warnings_of(EXPORTED | {heading: 1})

    assert f"ignoring column {heading!r}" in warning


def test_max_power_column_gives_a_warning_if_a_session_needs_more_power():
    [warning] = warnings_of(CAR | {"max_power": 3.7})

    assert "'max_power' is read as a measurement" in warning
    assert warnings_of(CAR | {"max_power": 7}) == ()


def test_session_file_reader_reports_that_it_ignores_the_spare_kwh_column():
    [note] = read_sessions("arrival,departure,kwh,spare_kwh\n8,9,5,10").notes

    assert "ignoring column 'spare_kwh'" in note


OVERLAPPING = [
    {"arrival": 8, "departure": 8.05, "kwh": 0.5, "outlet": "a"},
    {"arrival": 8.1, "departure": 12, "kwh": 30, "outlet": "a"},
]


def test_stepping_warns_once_if_an_outlets_limit_does_not_reach_the_second_car_there():
    site = tw.ReplaySite(OVERLAPPING)

    with pytest.warns(UserWarning, match="outlet 'a', which miss the car that is called 'a#2'"):
        site.step({"a": 2_000})
    while site.state:
        site.step({"a": 2_000})

    assert len(site.result().warnings) == 1


def test_control_function_gets_a_warning_if_an_outlets_limit_misses_the_second_car_there():
    with pytest.warns(UserWarning, match="control returned watts for outlet 'a', which miss"):
        tw.replay(OVERLAPPING, step_s=900, control=lambda _: {"a": 2_000})


def test_power_limits_keyed_by_each_present_cars_own_outlet_name_give_no_warning():
    site = tw.ReplaySite(OVERLAPPING)
    while site.state:
        site.step({car.outlet: 2_000 for car in site.state.cars})

    run = tw.replay(OVERLAPPING, step_s=900, control=lambda site: {site.cars[0].outlet: 2_000})

    assert site.result().warnings == run.warnings == ()
