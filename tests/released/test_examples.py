"""The examples of the last release, and the programs of its manual, run unchanged on today's code.

`test_live_examples.py` has those that need a seller or a device.
"""

import json
import re
import sys
from pathlib import PurePath

import pytest

from tests.released.manual import copy_example, programs_in, released_files, released_programs
from tests.support.processes import forked_process
from tests.support.processes.running_command import RUN_S
from tests.support.shares import slow_after

QUICK_SCRIPTS = (
    "ledger/payments.py",
    "one_charge/one_charge.py",
    "scenarios/auction.py",
    "scenarios/battery_swap.py",
    "scenarios/busy_price.py",
    "scenarios/cheap_hours.py",
    "scenarios/evening_peak.py",
    "scenarios/haggling.py",
    "scenarios/price_sweep.py",
    "scenarios/reporting_fleet.py",
    "scenarios/robotaxis.py",
    "scenarios/site_battery.py",
    "scenarios/toll_road.py",
    "scenarios/traffic_toll.py",
)

COSTLY_SCRIPTS = (
    "drive/drive.py",
    "scenarios/compare_strategies.py",
    "scenarios/congestion.py",
    "scenarios/grid_town.py",
    "scenarios/learning.py",
    "scenarios/notebook.ipynb",
    "scenarios/parallel_sweep.py",
    "scenarios/smallest_connection.py",
    "scenarios/solar_depot.py",
    "scenarios/solar_office.py",
    "scenarios/tangle_graph.py",
    "scenarios/tournament.py",
)

OTHER_SCRIPTS = (
    r"scenarios/(car|buy)_wash\.py|(sensor|serial_charger|web_charger)/.*|.*/sumo_cars\.py"
)
"""These are live examples, apart from `sumo_cars.py`, which needs SUMO."""

SESSIONS = "arrival,departure,kwh\n2026-05-04 08:00,2026-05-04 17:00,12\n"
PRICES = "time,price\n" + "".join(f"2026-05-04 {hour:02}:00,0.30\n" for hour in range(24))

TOWN = """
import datetime
import tangleway as tw
town = tw.read_scenario("town.toml")
"""

PAGES = {
    "README.md": [0],
    "docs/concepts/ledger-core.md": [0, 1, 2, 3],
    "docs/start/own-seller.md": [
        *(0, 1, 2),
        'assert tw.simulate(town | {"shop": [{"seller": RestockedSwap}]}).sales',
    ],
    "docs/start/stepping.md": [
        *(0, 1, 2, 3, 5),
        "env = Charging(); env.reset(seed=1); assert env.step([1])[1] < 0",
        'cars = [{"arrival": 8, "departure": 9, "kwh": 5, "outlet": 0}]',
        'assert tw.replay(cars, control=within_lines).sessions[0]["kwh"] == 5',
    ],
    "docs/start/strategies.md": [
        *(0, 1, 2),
        "assert tw.replay(sessions, limit_kw=22, sharing=earliest_departure).sessions",
    ],
    "docs/start/streets.md": [0, 1, 2, 3, 4],
    "docs/charging/prices.md": [
        *(TOWN, 0),
        'town["charger"][0]["pricing"] = {"hook": price_for}',
        'assert tw.simulate(town | {"begins_at": "17:00"}).sales',
    ],
    "docs/start/car-logic.md": [
        *("import datetime", 0, 1, 2, 3, 4),
        """
places = [{"name": "home", "position_m": [0, 0]}, {"name": "office", "position_m": [2_000, 0]}]
gate = {"road": ["home", "office"], "at_m": 1_000, "price": "2", "pricing": {"hook": capped_toll}}
town = {"begins_at": "15:00", "place": places, "road": [{"ends": ["home", "office"]}]}
town |= {"toll_gate": [gate], "vehicle": [{"place": "home", "itinerary": next_step}]}
assert round(sum(sale["paid"] for sale in tw.simulate(town, seed=1).sales), 2) == 5

park = {"bays": 2, "price": "2", "pricing": {"hook": lambda request: 1 + parked(request)}}
stay = {"step": "park", "duration_s": "1 h"}
cars = [{"starts_s": starts_s, "itinerary": [stay]} for starts_s in (0, 3_600)]
first, second = tw.simulate({"car_park": [park], "vehicle": cars}).sales
assert second["paid"] > first["paid"]

charger = {"outlets": 1, "price": "0.30", "funds": "20", "control": lambda site: {}}
depot = {"begins_at": "18:00", "charger": [charger], "vehicle": [{"itinerary": [charge]}]}
assert tw.simulate(depot).sales
""",
    ],
    "docs/start/scripts.md": [0, 1, 2, 3],
    "docs/start/studies.md": [0],
    "docs/start/sweeps.md": [
        0,
        'assert {(row["outlets"], row["kw"]) for row in rows} >= {(2, 22), (4, 44)}',
    ],
}
"""The numbers of a page's programs, and our lines that call what they only define.

The last two pages are costly.
"""

OTHER_PROGRAMS = {
    "docs/cars/programs.md": {0, 1},
    "docs/charging/own-driver.md": {0},
    "docs/extras/channels.md": {0},
    "docs/parking/own-barrier.md": {0},
    "docs/start/scripts.md": {4},
    "docs/start/stepping.md": {4},  # It needs pandapower.
    "docs/start/sweeps.md": {1},  # It needs a cluster of Dask at a fixed address.
}
"""Those without a comment are live examples."""

OUTPUT = re.compile(r"^print\(.*\)  # ([-\d.,\[\] ]+)$", re.MULTILINE)
"""A comment that is the exact output of its line."""


def output_of(script, monkeypatch):
    """Run a script in its folder, and return what it has printed."""
    monkeypatch.setenv("MPLBACKEND", "agg")
    monkeypatch.setenv("XDG_STATE_HOME", str(script.parent / "state"))
    done = forked_process.run([sys.executable, script.name], cwd=script.parent, timeout=RUN_S)
    assert done.returncode == 0, done.stdout + done.stderr
    assert not re.search("Traceback|DeprecationWarning", done.stderr), done.stderr
    return done.stdout


@pytest.mark.parametrize("path", slow_after(len(QUICK_SCRIPTS), QUICK_SCRIPTS + COSTLY_SCRIPTS))
def test_script_of_the_last_release_runs(path, tmp_path, monkeypatch):
    example, name = path.split("/")
    script = copy_example(example, tmp_path) / name
    if script.suffix == ".ipynb":
        cells = [it for it in json.loads(script.read_bytes())["cells"] if it["cell_type"] == "code"]
        script = tmp_path / "cells.py"
        code = "\n".join("".join(each["source"]) for each in cells)
        script.write_text(f"{code}\nprint(rows)", "utf-8")  # A notebook shows that by itself.
    files = set(tmp_path.iterdir())

    assert output_of(script, monkeypatch) or set(tmp_path.iterdir()) - files


@pytest.mark.parametrize("page", slow_after(len(PAGES) - 2, PAGES))
def test_programs_of_the_last_releases_page_print_what_it_says(page, tmp_path, monkeypatch):
    programs = released_programs(page)
    code = "\n".join(programs[each] if isinstance(each, int) else each for each in PAGES[page])
    script = copy_example("scenarios", tmp_path) / "page.py"
    script.write_text(code, "utf-8")
    (tmp_path / "sessions.csv").write_text(SESSIONS)
    (tmp_path / "prices.csv").write_text(PRICES)

    printed = output_of(script, monkeypatch).splitlines()

    assert [line for line in OUTPUT.findall(code) if line not in printed] == []


def test_each_script_and_program_of_the_last_release_is_listed_here():
    scripts = {
        path.removeprefix("examples/")
        for path in released_files()
        if path.startswith("examples/") and PurePath(path).suffix in {".py", ".ipynb"}
    }
    unlisted = scripts - {*QUICK_SCRIPTS, *COSTLY_SCRIPTS}
    assert [each for each in unlisted if not re.fullmatch(OTHER_SCRIPTS, each)] == []

    for page, text in released_files().items():
        if page.endswith(".md") and page != "docs/reference/python.md":
            listed = {*PAGES.get(page, ()), *OTHER_PROGRAMS.get(page, ())}
            assert set(range(len(programs_in(text.decode())))) <= listed, page
