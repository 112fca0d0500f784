"""`gate prices` at car parks and toll gates that do not run."""

import json
import re
from pathlib import Path

import pytest

from tangleway.cli.command import run_command

AGENT = f"""\
name = "square"
network = "pilot"
key_file = "site.key"
ledger = {{ endpoint = "tcp://127.0.0.1:1", node_key = "{"3c" * 32}" }}
"""

MANUAL = Path("docs/parking/tariffs.md").read_text("utf-8")

CAR_PARK, TOLL = re.findall(r"(?s)```toml\n(.*?)```", MANUAL)


@pytest.fixture
def car_park(tmp_path):
    prices = CAR_PARK.replace("[car_park.pricing]", '[pricing]\ntime_zone = "Europe/Berlin"')
    (tmp_path / "parking.toml").write_text(f"{AGENT}bays = 3\n{prices}", "utf-8")
    return tmp_path / "parking.toml"


def prices(config, *options):
    return run_command(["gate", "prices", "--config", str(config), *options])


def test_the_manuals_example_prints_what_the_manual_shows(tmp_path, capsys):
    site = f'name = "lot"\ntime_zone = "Europe/Berlin"\n[car_park]\nbays = 3\n{CAR_PARK}'
    (tmp_path / "site.toml").write_text(site, "utf-8")
    options = ("--at", "2027-03-01 10:00", "--stay", "90 min", "--stay", "2 d")
    assert prices(tmp_path, *options) == 0
    shown = MANUAL.partition('--stay "90 min" --stay "2 d"\n')[2].partition("```")[0]
    assert capsys.readouterr().out == shown != ""


def test_toll_listing_shows_each_price_change_in_the_next_24_hours(tmp_path, capsys):
    site = f'name = "bridge"\ntime_zone = "America/New_York"\n{TOLL}'
    (tmp_path / "site.toml").write_text(site, "utf-8")
    assert prices(tmp_path, "--at", "2027-03-01 4:00", "--json") == 0
    (gate,) = json.loads(capsys.readouterr().out)["sellers"]
    tolls = [(each["from"][11:16], each["prices"]["car"]) for each in gate["crossings"]]
    assert tolls == [("04:00", 1_650_000), ("05:30", 1_950_000), ("09:00", 1_650_000)]


def test_car_park_prices_use_the_time_zone_of_their_site(tmp_path, capsys):
    site = f'name = "mill"\ntime_zone = "Asia/Tokyo"\n[car_park]\nbays = 3\n{CAR_PARK}'
    (tmp_path / "site.toml").write_text(site, "utf-8")
    assert prices(tmp_path, "--at", "2027-03-01T10:00Z", "--stay", "3 h", "--json") == 0
    (park,) = json.loads(capsys.readouterr().out)["sellers"]
    assert park["at"] == "2027-03-01T19:00:00+09:00"
    assert park["stays"] == [{"stay_s": 10_800, "price": 3_000_000}]


@pytest.mark.alerts("holidays-unused")
def test_holidays_that_no_rate_uses_get_a_warning(car_park, capsys):
    car_park.write_text(car_park.read_text().replace(', "holiday"]', "]"))
    assert prices(car_park) == 0
    assert "pricing.holidays has no effect" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("option", "text"),
    [
        ("--at", "tomorrow"),
        ("--at", "25:00"),
        ("--at", "0001-01-01 00:00"),
        ("--stay", "90"),
        ("--stay", "0 min"),
        ("--stay", "2 kWh"),
        ("--stay", "99999 d"),
    ],
)
def test_invalid_time_or_duration_option_is_refused_with_a_message(car_park, capsys, option, text):
    assert prices(car_park, option, text) == 2
    printed = capsys.readouterr()
    assert not printed.out
    assert f"{option} {text!r} is not" in printed.err


@pytest.mark.parametrize("command", ["gate prices", "config show toll"])
def test_prices_in_a_table_that_the_site_ignores_get_a_warning(tmp_path, capsys, command):
    tolls = 'toll_gate.pricing.classes = { car = "2" }\npricing.classes = { car = "3" }'
    (tmp_path / "site.toml").write_text(f'name = "bridge"\n{tolls}\n')

    run_command([*command.split(), "--config", str(tmp_path)])

    assert re.search(r"\[pricing] has no effect.*\[toll_gate.pricing]", capsys.readouterr().err)
