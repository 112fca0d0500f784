"""Sites with a car park or a toll gate: their files, and how commands find their sellers."""

import io
import re
from contextlib import chdir
from pathlib import Path

import pytest

from tangleway.cli.arguments.folder_argument import with_site_folder
from tangleway.operations.sites.barrier_uptime import PeriodRow, _advance, _save, barrier_reports
from tangleway.operations.sites.finding import find_layout
from tangleway.operations.sites.gates import find_gates
from tangleway.operations.sites.preparing import checked_site
from tangleway.operations.sites.site_file import read_parts
from tests.support.processes.running_command import run_here

HOUR_US = 3_600 * 10**6


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def new_site(options):
    addresses = ["--address", "http://127.0.0.1:8080", "--postal-address", "1 Quay"]
    done = run_here("site", "new", "lot", *addresses, *options.split())
    assert done.returncode == 0, done.stderr
    return read_parts(find_layout(Path("lot")))


def edit(pattern, replacement):
    file = Path("lot", "site.toml")
    file.write_text(re.sub(pattern, replacement, file.read_text()))


@pytest.mark.parametrize(
    ("options", "sellers"),
    [
        ("", ["charger"]),
        ("--bays 40", ["car_park"]),
        ("--toll 2.50 --gantry --emulated", ["toll_gate"]),
        ("--bays 40 --driver ocpp201", ["charger", "car_park"]),
        ("--toll 2.50 --bays 4 --station CP1 --emulated", ["charger", "car_park", "toll_gate"]),
    ],
)
def test_site_new_options_select_charger_car_park_and_toll_gate(options, sellers):
    site = new_site(options)
    assert list(site.sellers) == sellers
    assert not any("no effect" in each for each in site.settings_warnings())


def test_interactive_setup_of_parking_and_toll_skips_the_outlet_questions(monkeypatch):
    common = ["Lot Ltd", "", "", "", "UTC"]
    answers = ["petrol", "parking and toll", *common, "many", "40", "1,50", "3"]
    keyboard = io.StringIO("".join(f"{each}\n" for each in answers))
    keyboard.isatty = lambda: True
    monkeypatch.setattr("sys.stdin", keyboard)

    car_park, toll = new_site("").sellers.values()

    assert (car_park.bays, car_park.pricing.tariff.elements[0].price) == (40, 1_500_000)
    assert toll.pricing.classes == {"car": 3_000_000}


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("--bays 0", "write 1 to 10000"),
        ("--bays 40 --price 2", "--price is for outlets"),
        ("--toll much", "much"),
        ("--bays 4 --currency TRY", "add --parking-price"),
    ],
)
def test_a_wrong_option_is_named_and_nothing_is_written(options, words):
    done = run_here("site", "new", "lot", *options.split())
    assert (done.returncode, words in done.stderr) == (2, True), done.stderr
    assert not Path("lot").exists()


def test_commented_out_barrier_examples_are_valid_when_uncommented():
    new_site("--bays 4 --toll 1")
    edit(r"(?m)^# (?=\[|driver|options|sensor|opens_on)", "")
    barriers = checked_site(Path("lot")).barriers
    assert {each.driver for each in barriers.values()} == {"tasmota"}


def test_non_emulated_site_refuses_to_start_while_its_toll_gate_is_set_to_emulated():
    new_site("--toll 1 --emulated")
    edit("emulated = true", "emulated = false")
    done = run_here("site", "run", "lot")
    assert done.returncode == 2
    assert re.search(r"line \d+: toll_gate.gate is still emulated", done.stderr)


def test_site_without_outlets_warns_that_its_power_settings_have_no_effect():
    new_site("")
    edit(r"(?s)outlets = \[.*?(?=# What receipts)", "")
    assert "sells nothing" in run_here("site", "run", "lot").stderr

    edit(r"(?m)^# (?=\[car_park|bays|pricing\.)", "")
    warnings = "\n".join(checked_site(Path("lot")).settings_warnings())
    assert "no effect: site_power_w, site_phases, site_voltage_v" in warnings


def test_seller_option_selects_the_toll_gate_of_a_site_that_also_has_a_car_park():
    new_site("--bays 4 --toll 1")
    assert [each.name for each in find_gates(Path("lot"))] == ["lot-parking", "lot-toll"]
    assert [each.name for each in find_gates(Path("lot"), seller="toll")] == ["lot-toll"]


@pytest.mark.parametrize("name", ["parking", "toll"])
def test_commands_default_to_the_standalone_seller_file_in_the_current_folder(name):
    run_here("example", name)
    with chdir(name):
        assert {each.name for each in Path().iterdir()} == {f"{name}.toml", f"{name}_car.toml"}
        for command in ("status", "dashboard", "gate show"):
            words = command.split()
            assert with_site_folder(words) == [*words, "--config", f"{name}.toml"]
        assert with_site_folder(["status", "--run", "x"]) == ["status", "--run", "x"]


def test_barrier_uptime_counts_faults_and_times_when_the_site_was_off_as_downtime(tmp_path):
    current, periods = {}, []
    for hour, is_up in [(0, True), (2, False), (3, True), (4, True)]:
        periods += _advance(current, {("toll_gate", "gate"): is_up}, now_us=hour * HOUR_US)
    after_a_stop = PeriodRow(
        part="toll_gate", barrier="gate", from_us=7 * HOUR_US, until_us=9 * HOUR_US, is_up=True
    )
    _save(tmp_path, [*periods, *current.values(), after_a_stop])

    [gate] = barrier_reports(tmp_path, "toll_gate", since_us=HOUR_US, until_us=9 * HOUR_US)

    assert (gate.known_s, gate.up_s, gate.uptime) == (8 * 3_600, 4 * 3_600, 0.5)
