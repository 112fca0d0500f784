"""Quantities, series and times from other tools are read correctly, or give a warning."""

import datetime as dt
import re
from typing import get_args

import msgspec
import numpy as np
import pandas as pd
import pytest

import tangleway as tw
from charger_agent.drivers.simulated import SimulatedChargerOptions
from ledger_core import InputError
from scenarios import Scenario
from tangleway.capacity.simulated_meter import SimulatedMeterOptions
from tangleway.capacity.simulated_operator import SimulatedOperatorOptions
from tangleway.settings.bare_numbers import PLAUSIBLE_FROM, unit_warnings
from tangleway.settings.quantities import marked_value
from tangleway.settings.shapes import bare, fields_of, values_of
from tests.support.depot import depot, meter, outlets, pricing, read, van

QUARTERS_W = [20_000 if 32 <= quarter < 72 else 2_000 for quarter in range(96)]
HOURS_W = QUARTERS_W[::4]
SUN_W = [11_000 * (7 <= hour < 18) for hour in range(24)]
JUNE = "2026-06-03 08:00"
TRUCK = {"capacity_wh": "600 kWh"}

WITHOUT_OTHER_UNIT = re.compile(
    r"""must\..* | trouble\..* | .*_(port|hour|hz|kmh|v|us)
    | (.*\.)?(seed|speed|river|number|nodes|levels|bays|location|heading|pack|homes|roofs|late_home
    |count|phases|car_phases|ripple|car_id|loadpoint|free_min|outlet|messages|quorum|step
    |booths|lat|lon)""",
    re.VERBOSE,
)
"""Counts, names and numbers whose range is checked. A tariff's `step` has a case of its own."""


def numeric_keys(annotation, path=""):
    """Yield the key of each number that is not money."""
    kind = bare(annotation)
    if marked_value(annotation, "unit"):
        return
    if kind in (int, float):
        yield path
    elif isinstance(kind, type) and issubclass(kind, msgspec.Struct):
        for field in fields_of(kind):
            yield from numeric_keys(field.type, f"{path}.{field.encode_name}".lstrip("."))
    elif (values := values_of(kind)) is not None:
        yield from numeric_keys(values, f"{path}.name")
    else:
        for inner in get_args(kind):
            yield from numeric_keys(inner, path)


def test_each_numeric_key_warns_about_a_probably_wrong_unit_or_is_exempt():
    shapes = Scenario | SimulatedChargerOptions | SimulatedMeterOptions | SimulatedOperatorOptions
    exempt = tuple(f".{key}" for key, least in PLAUSIBLE_FROM.items() if not least)
    keys = set(numeric_keys(shapes))

    silent = {
        key
        for key in keys
        if not (f".{key}".endswith(exempt) or WITHOUT_OTHER_UNIT.fullmatch(key))
        and key not in "".join(unit_warnings({key: 0.8 if "per" in key else 8}, {}))
    }

    assert {"building_w", "vehicle.itinerary.energy_wh", "feeder.sites.name"} <= keys
    assert silent == set()


def series(values, start, step):
    return pd.Series(values, index=pd.date_range(start, periods=len(values), freq=step))


def with_road(length_m, *, east_m=9_000, toll=None):
    town = depot() | {"road": [{"ends": ["yard", "farm"], "length_m": length_m}]}
    town["place"].append({"name": "farm", "position_m": [east_m, 0]})
    gate = {"name": "gate", "road": ["yard", "farm"], "at_m": 500}
    return town | {"toll_gate": [gate | {"pricing": {"classes": {"car": toll}}}] if toll else []}


@pytest.mark.parametrize(
    ("table", "words"),
    [
        (depot(meter=meter([w / 1e3 for w in HOURS_W])), 'building_w: .* "20 kW"'),
        (depot(meter=meter(np.array(HOURS_W) / 1e6)), "building_w: 0.02 W"),
        (depot(meter=meter([1_500]), site_power_w="2 MW"), 'building_w: .* "1500 kW"'),
        (depot(outlets=outlets(400, 400), site_power_w=2_000), 'site_power_w: .* "2000 kW"'),
        (depot(sun={"surplus_w": [w / 1e3 for w in SUN_W]}), 'surplus_w: .* "11 kW"'),
        (depot(van(step={"energy_wh": 13.235})), 'energy_wh: .* "13.2350 kWh"'),
        (depot(van(step={"energy_wh": 450}, battery=TRUCK)), 'energy_wh: .* "450 kWh"'),
        (depot(van(step={"leaves_s": 17.5})), 'leaves_s: .* "17.5 h".* "17:30"'),
        (depot(van(vary={"delay_s": (0, 2)})), 'delay_s: .* "2 h"'),
        (depot(van(step={"energy_wh": None, "to_percent": 1})), "to_percent: .* write 100"),
        (depot(*(van(it, charge_percent=0.2) for it in "abc")), "write 20 .* 2 more"),
        (depot(van(step={"within_m": 5})), "within_m: .* 5_000"),
        (depot(van(consumption={"rolling_wh_per_km": 15})), "write 150 for"),
        (depot(pricing=pricing({"kind": "time", "price": "1", "step": 15})), "step: .* 900"),
        (with_road(9.5), "length_m: .* 9_500"),
        (with_road(None, east_m=9), "position_m: .* kilometres"),
        (depot(meter=meter(QUARTERS_W)), 'building_w .* one day, set step_s = "15 min"'),
        (depot(meter=meter(QUARTERS_W * 365)), 'one year, set step_s = "15 min"'),
        (depot(meter=meter(HOURS_W, step_s="15 min")), 'one day, set step_s = "1 h"'),
        (depot(meter=meter(HOURS_W[8:])), "whole days from midnight"),
        (depot(meter=meter(HOURS_W * 365), begins_at=JUNE), "1 January, drop its first 3672"),
        (depot(meter=meter(HOURS_W * 7), begins_at=JUNE), "Monday, drop its first 48"),
        (depot(meter=meter(series(HOURS_W, JUNE, "h"))), "begins at 2026-06-03 08:00"),
        (depot(meter=meter(series(HOURS_W, JUNE[:10], "30min"))), 'step_s = "30 min"'),
        (depot(sun={"surplus_w": SUN_W * 4}), "surplus_w .* one day"),
        (depot(sun={"surplus_w": SUN_W[8:] + SUN_W[:8]}), "surplus_w .* from midnight"),
        (depot(begins_at=f"{JUNE}Z", pricing=pricing(time_zone="Europe/Oslo")), "T10:00:00"),
        (depot(van(battery=TRUCK), outlets=outlets(400)), "battery.curve"),
        (depot(van(phases=1), site_voltage_v=240), "site_phases = 1"),
        (depot(site_phases=1, drivers={"simulated": {"phases": 3}}), "single-phase supply"),
        (with_road(9_500, toll="45"), "purse.toll_max"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_value_with_a_probably_wrong_unit_or_time_base_gives_exactly_one_warning(table, words):
    [warning] = read(table).settings_warnings

    assert re.search(words, warning)


@pytest.mark.parametrize(
    "table",
    [
        depot(meter=meter([300, *HOURS_W[1:]])),
        depot(meter=meter(["300 W"])),
        depot(meter=meter(QUARTERS_W, step_s=pd.Timedelta("15min"))),
        depot(meter=meter(HOURS_W * 365)),
        depot(meter=meter(HOURS_W * 4, step_s="1 h"), begins_at=JUNE),
        depot(meter=meter(series(HOURS_W * 7, JUNE[:10], "h")), begins_at=JUNE),
        depot(van(step={"leaves_s": "05:00"}), meter=meter(HOURS_W * 2)),
        depot(van(starts_s=dt.timedelta(seconds=5), step={"energy_wh": "13.2350 kWh"})),
        depot(*(van(f"v{n}", starts_s=30 * n) for n in range(9))),
        depot(van(battery=TRUCK)),
    ],
)
def test_plausible_data_gives_no_warning(table):
    assert read(table).settings_warnings == ()


def test_building_load_given_in_quarter_hours_limits_the_charge():
    [step] = tw.simulate(depot(meter=meter(QUARTERS_W, step_s="15 min"))).steps

    assert step["kwh"] == pytest.approx(8, abs=0.05)


def test_steps_returned_by_an_itinerary_function_get_unit_warnings_too():
    charge = {"step": "charge", "energy_wh": 13.5, "budget": "9"}

    with pytest.warns(UserWarning, match='energy_wh: .* "13.5 kWh"'):
        tw.simulate(depot(van(itinerary=lambda car: None if car.step else charge)))


@pytest.mark.parametrize(
    "starts",
    [
        "09:45:41",
        "2026-06-03 09:45:41.250",
        "2026-06-03T07:45:41Z",
        "PT1H45M41S",
        "0 days 01:45:41",
        dt.time(9, 45, 41),
        dt.timedelta(seconds=6341),
        dt.datetime(2026, 6, 3, 7, 45, 41, tzinfo=dt.UTC),
        pd.Timestamp("2026-06-03 00:45:41", tz="America/Los_Angeles"),
        pd.Timedelta(seconds=6341),
        np.datetime64("2026-06-03T09:45:41", "ns"),
        np.timedelta64(6341 * 10**9, "ns"),
    ],
    ids=repr,
)
def test_start_time_is_accepted_in_many_string_datetime_and_numpy_formats(starts):
    [car] = read(depot(van(starts_s=starts), begins_at="2026-06-03T08:00:00+02:00")).story.vehicle

    assert (car.starts_s, car.steps[0].leaves_s) == (6341, 4 * 3600)


@pytest.mark.parametrize(
    ("begins_at", "meant", "starts_s"),
    [
        (None, "2026-06-03 06:30:15", 0),
        ("06:00", "2026-06-03 06:00", 1815),
        (dt.date(2026, 6, 2), "2026-06-02 08:00", 81_015),
        (pd.Timestamp("2026-06-03 06:30:05", tz="Europe/Oslo"), "2026-06-03 06:30:05", 10),
    ],
)
def test_scenario_start_takes_its_missing_date_or_time_from_the_first_cars_start(
    begins_at, meant, starts_s
):
    scenario = read(depot(van(starts_s="2026-06-03 06:30:15"), begins_at=begins_at)).story

    assert (scenario.begins_at, scenario.vehicle[0].starts_s) == (meant, starts_s)


def test_start_time_in_the_same_minute_as_begins_at_does_not_mean_the_next_day():
    assert read(depot(van(starts_s="08:00"), begins_at="08:00:30")).story.vehicle[0].starts_s == 0


def test_price_file_is_read_in_the_time_zone_of_begins_at(tmp_path):
    rows = (f"2026-06-03T{hour:02}:00Z,{100 if hour < 8 else 300}\n" for hour in range(24))
    (file := tmp_path / "prices.csv").write_text("Time,Price (EUR/MWh)\n" + "".join(rows))
    car = van(step={"leaves_s": None, "energy_wh": "10 kWh"})
    prices = pricing(prices_file=file, prices_plus="0.10")

    [step] = tw.simulate(depot(car, begins_at=f"{JUNE}+02:00", pricing=prices)).steps

    assert step["paid"] == pytest.approx(2)


@pytest.mark.parametrize(
    ("table", "key"),
    [
        (depot(begins_at="3 June, 8 am"), "begins_at"),
        (depot(begins_at=8), "begins_at"),
        (depot(begins_at=pd.NaT), "begins_at"),
        (depot(van(starts_s="25:00:00")), "vehicle[0].starts_s"),
        (depot(van(starts_s="2026-06-02 09:00"), begins_at=JUNE), "vehicle[0].starts_s"),
        (depot(van(step={"leaves_s": pd.NaT})), "vehicle[0].itinerary[0].leaves_s"),
        (
            depot(van(step={"leaves_s": np.datetime64("NaT", "ns")})),
            "vehicle[0].itinerary[0].leaves_s",
        ),
    ],
)
def test_error_for_an_invalid_time_names_its_key(table, key):
    with pytest.raises(InputError, match=re.escape(f": {key}")):
        read(table)
