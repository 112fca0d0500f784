"""`site new` and its file: valid defaults, and mistakes that are named with their line."""

import asyncio
import io
import random
import re
import socket
import sys
import tomllib
from contextlib import chdir
from pathlib import Path

import pytest

from ledger_core import TOKEN
from tangleway.cli.arguments.folder_argument import with_site_folder
from tangleway.operations.sites.finding import find_layout
from tangleway.operations.sites.key_lines import line_of
from tangleway.operations.sites.preparing import checked_site
from tangleway.operations.sites.site_file import read_parts
from tangleway.runtime import SqlJournal
from tests.support.manual_pages import ROOT
from tests.support.processes.running_command import run_here

pytestmark = pytest.mark.heavy

CAR_PARK = """[car_park]
bays = 2
pricing.tariff.elements = [{ kind = "time", price = "1", whole_stay = true }]
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr("sys.path", [*sys.path])
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with chdir(tmp_path):
        yield tmp_path


def new_site(*options, name="mill"):
    done = run_here("site", "new", name, "--emulated", *options)
    assert done.returncode == 0, done.stderr
    return read_parts(find_layout(Path(name)))


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("site_power_w", "site_powr_w", "did you mean site_power_w"),
        ('site_power_w = "22 kW"', 'site_power_w = "lots"', "site_power_w"),
        ('currency = "EUR"', 'currency = "Euro"', "not a currency"),
        ('time_zone = "UTC"', 'time_zone = "Berlin"', "time_zone"),
        ('{ name = "2", power', '{ name = "1", power', "two outlets"),
        ("connector = 2", "conector = 2", "conector"),
        (
            'name = "2", power_w_max = "22 kW", driver = "ocpp16"',
            'name = "2", driver = "ocp"',
            "ocp",
        ),
        ('listen = "ws:', 'listen = "http:', "listen must be"),
        ('price = "0.49"', 'price = "0.49 SEK"', "pricing.tariff.elements[0].price"),
        ('percentage = "19"', 'percentage = "much"', "records.taxes[0]"),
        ('address = "http://', 'address = "', "kiosk: address must be"),
        ('# language = "de"', 'langauge = "de"', "kiosk.langauge is unknown"),
        ('# language = "de"', 'logo = "logo.png"', "does not exist"),
        ("published = true  #", 'time_zone = "Europe/Rome"  #', "not the site's time_zone"),
        ("bays = 2\n", 'bays = "two"\n', "car_park.bays"),
        ("bays = 2\n", 'entry.driver = "none"\nbays = 2\n', "car_park.entry"),
        ("emulated = true", "emulated = yes", "not valid TOML"),
    ],
)
def test_invalid_setting_is_reported_with_its_line_number_and_creates_no_files(
    folder, old, new, words
):
    new_site("--time-zone", "UTC")
    file = folder / "mill" / "site.toml"
    text = file.read_text() + CAR_PARK
    line = text[: text.index(old)].count("\n") + 1
    file.write_bytes(text.replace(old, new, 1).replace("\n", "\r\n").encode("utf-8-sig"))

    done = run_here("site", "run", "mill")

    assert done.returncode == 2
    assert re.search(rf"line {line}\b", done.stderr), done.stderr
    assert words in done.stderr
    assert {each.name for each in file.parent.iterdir()} == {"site.toml", "members.csv"}


def test_line_number_of_any_toml_key_is_found():
    chance = random.Random(1)
    for _ in range(30):
        lines, places = [], {}
        for table in ("a", "b", "c"):
            lines += [f"[{table}]", *["# key0 = 1"] * chance.randrange(2)]
            for key in (f"key{number}" for number in range(3)):
                places[table, key] = len(lines) + 1
                if chance.random() < 0.5:
                    lines.append(f'{key} = "[{table}]"')
                    continue
                lines.append(f"{key} = [")
                for index in range(chance.randrange(3)):
                    places[table, key, index, "x"] = len(lines) + 1
                    lines.append("  { x = 1 },  # ]")
                lines.append("]")
        path = chance.choice(list(places))
        assert line_of("\n".join(lines), path) == places[path]


@pytest.mark.parametrize(
    ("options", "up_to"),
    [
        ("", 80),
        ("--currency sek", 800),
        ("--currency HUF", 32_000),
        ("--currency KES --price 60", 9_600),
    ],
)
def test_default_purchase_limit_scales_with_the_currency(options, up_to):
    assert new_site(*options.split()).kiosk.up_to == up_to * TOKEN


@pytest.mark.parametrize(
    "options",
    [
        "--currency KES",
        "--vat lots",
        "--time-zone Mars",
        "--station A:0",
        "--address mill",
        "--supply 80A",
        "--supply 1x80A --phases 3",
        "--supply 1x16A --grid-limit 11kW",
        "--phases dc --rating 125A",
    ],
)
def test_site_new_with_an_invalid_option_prints_one_error_line_and_creates_no_folder(
    folder, options
):
    done = run_here("site", "new", "mill", *options.split())
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert not (folder / "mill").exists()


def test_interactive_setup_repeats_each_question_until_the_answer_is_valid(monkeypatch):
    answers = ['Müller "&" $Söhne', "Weir 1", "chf", "8,1", "", "Zurich", "Europe/Zurich", "11"]
    typed = ["", *answers, "0,60", "", "A:2 B", "fast", "7,4", "2", "1", ""]
    keyboard = io.StringIO("\n".join(typed))
    keyboard.isatty = lambda: True
    monkeypatch.setattr("sys.stdin", keyboard)

    site = new_site(name="Alte Mühle")

    assert (site.charger.name, site.charger.site_power_w) == ("Alte-Muhle", 11_000)
    assert (site.records.operator, site.records.taxes[0].percentage) == (answers[0], "8.1")
    assert site.records.time_zone == site.charger.pricing.time_zone == "Europe/Zurich"
    assert (site.charger.ledger.currency, site.charger.pricing.tariff.elements[0].price) == (
        "CHF",
        600_000,
    )
    assert (list(site.stations), len(site.charger.outlets)) == (["A", "B"], 3)
    assert {(it.power_w_max, it.options["phases"]) for it in site.charger.outlets} == {(7_400, 1)}


@pytest.mark.parametrize(
    ("options", "phases", "is_asked_for"),
    [
        ("--rating 3.7kW", 1, False),
        ("--rating 4.2kW", None, True),
        ("--rating 7.4kW --phases 3", 3, False),
        ("--rating 7.4kW --supply 1x40A", 1, False),
        ("--rating 11kW", None, False),
    ],
)
def test_site_new_writes_only_the_phases_that_it_knows(folder, options, phases, is_asked_for):
    done = run_here("site", "new", "mill", "--emulated", *options.split())
    outlets = read_parts(find_layout(folder / "mill")).charger.outlets
    assert {each.options.get("phases") for each in outlets} == {phases}
    assert ("set phases in each outlet's options" in done.stdout) == is_asked_for


@pytest.mark.parametrize(("phases", "lines"), [((), []), (("--phases", "1"), ["    phases = 1"])])
def test_new_custom_driver_for_a_low_rating_declares_only_known_phases(folder, phases, lines):
    run_here("site", "new", "mill", "--driver", "box:Box", "--rating", "7.4kW", *phases)
    source = (folder / "mill" / "box.py").read_text().splitlines()
    assert [each for each in source if "phases =" in each] == lines


def test_real_stations_get_a_hexadecimal_password_in_an_owner_only_file():
    run_here("site", "new", "mill", "--address", "http://127.0.0.1:8080")
    password = Path("mill", "stations.password")
    assert (len(bytes.fromhex(password.read_text())), password.stat().st_mode & 0o77) == (16, 0)


@pytest.mark.parametrize("example", ["ocpp16", "ocpp201", "goe", "openevse", "evcc", "everest"])
def test_example_charger_files_are_valid_site_files(folder, example):
    text = (ROOT / "examples" / example / "charger.toml").read_text()
    (folder / "charger.toml").write_text(text)
    site = checked_site(folder)
    assert site.layout.has_own_ledger
    assert site.charger.ledger.endpoint == tomllib.loads(text)["ledger"]["endpoint"]


def test_emulated_stations_never_connect_to_another_site_on_the_same_port(folder):
    new_site()
    file = folder / "mill" / "site.toml"
    with socket.create_server(("127.0.0.1", 0)) as other:
        listen = f"ws://127.0.0.1:{other.getsockname()[1]}"
        file.write_text(re.sub(r"ws://[\d.:]+", listen, file.read_text()))
        done = run_here("site", "run", "mill")
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()
    assert "another port for listen in" in done.stderr


def test_kiosk_refuses_to_start_a_new_journal_beside_an_existing_one(folder):
    new_site()
    old = folder / "mill" / "desk"
    old.mkdir()
    (old / "kiosk.key").touch()

    async def create():
        await (await SqlJournal.open(old / "journal.db")).close()

    asyncio.run(create())
    done = run_here("site", "run", "mill")
    assert done.returncode == 2
    assert f"beside its old one, {old}/journal.db: name that in kiosk.data" in done.stderr


@pytest.mark.parametrize(
    ("address", "warning"),
    [
        ("http://localhost:8080", "this machine only"),
        ("http://mill.local:8080", "only phones in this machine's network"),
        ("https://charge.example", ""),
    ],
)
def test_stickers_warn_of_an_address_that_phones_cannot_reach(folder, address, warning):
    new_site("--address", address)
    with (folder / "mill" / "site.toml").open("a") as file:
        file.write(CAR_PARK)

    done = run_here("site", "stickers", "mill")

    links = re.findall('href="(.*?)"', (folder / "mill" / "stickers.html").read_text())
    places = ["at/mill/1", "at/mill/2", "at/mill-parking", "exit/mill-parking"]
    assert links == [f"{address}/{each}" for each in places]
    assert warning in done.stderr
    assert bool(warning) == bool(done.stderr)


@pytest.mark.parametrize(
    ("where", "typed", "meant"),
    [
        (".", "site show mill 2", "site show --config mill 2"),
        (".", "status", "status"),
        (".", "status a.toml b.toml --check", "status --config a.toml --config b.toml --check"),
        (".", "watch --notify u --config a b", "watch --notify u --config a --config b"),
        (".", "doctor charger mill", "doctor charger --config mill"),
        ("mill", "status", "status --config ."),
        ("mill", "status --run x", "status --run x"),
        ("mill", "kiosk card 20", "kiosk card . 20"),
        ("mill", "kiosk card other.toml 20", "kiosk card other.toml 20"),
        ("mill", "sessions export --by month", "sessions export --data . --by month"),
    ],
)
def test_commands_take_the_site_folder_as_argument_or_use_the_current_one(where, typed, meant):
    new_site()
    with chdir(where):
        assert with_site_folder(typed.split()) == meant.split()


@pytest.mark.parametrize("driver", ["box", "box.py:Box", "../box:Box", "box:class", "json:Box"])
def test_custom_driver_needs_a_name_that_python_can_import(folder, driver):
    assert run_here("site", "new", "yard", "--driver", driver).returncode == 2
    assert not (folder / "yard").exists()


def test_existing_custom_driver_file_is_kept_and_its_syntax_error_is_reported(folder):
    (folder / "yard").mkdir()
    (folder / "yard/typo.py").write_text("class Box\n")
    assert run_here("site", "new", "yard", "--driver", "typo:Box").returncode == 0
    done = run_here("site", "run", "yard")
    assert done.returncode == 2
    assert "typo.py, line 1" in done.stderr


@pytest.mark.parametrize(
    ("options", "limit"),
    [
        (["COP", "--bays", "9", "--parking-price", "6000"], 140_000),
        (["IDR", "--price", "2500"], 400_000),
        (["IDR", "--toll", "150000", "--up-to", "2000000"], 2_000_000),
    ],
)
def test_site_new_takes_the_large_sums_of_some_currencies(folder, options, limit):
    assert new_site("--currency", *options).kiosk.up_to == limit * TOKEN


def test_site_new_refuses_yen_because_they_have_no_cents(folder):
    done = run_here("site", "new", "mill", "--emulated", "--currency", "JPY", "--price", "50")
    assert (done.returncode, "not a currency with cents" in done.stderr) == (2, True)
