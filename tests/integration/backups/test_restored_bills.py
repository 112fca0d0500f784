"""A site is backed up during a charge, sells to another member, and goes back to that backup.

The station is a process of its own, and outlives the site. No car is plugged in at the restore.
"""

import re
import subprocess
from decimal import Decimal

import pytest

from tangleway.runtime import read_sessions
from tests.integration.support.whole_site import owner_in, released_sources, wait_for
from tests.released.releases import LAST_RELEASE
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, END_S
from tests.support.shares import slow_after

MEMBERS = "name,badge\nFirst,04A1B2C3\nSecond,9F00C1D2\n"

SECOND_WH = 70
"""More than the 50 Wh from which an outlet lists unsold energy."""


@pytest.fixture
def owner(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with owner_in(tmp_path) as owner:
        yield owner


@pytest.fixture
def at_station(owner, tmp_path):
    """Create the site, and return a function that types a line at its station."""
    owner.create()
    owner.edit("emulated = true", "emulated = false")
    (owner.folder / "members.csv").write_text(MEMBERS)
    url = re.findall(r'"(ws://127.0.0.1:\d+/ocpp)"', (owner.folder / "site.toml").read_text())[0]
    words = ["fake", "ocpp16", "--url", f"{url}/CP1", "--name", "CP1", "--set", "connectors=2"]
    with (tmp_path / "station.log").open("w") as log:
        station = forked_process.start(
            [COMMAND, *words], stdin=subprocess.PIPE, stdout=log, stderr=log, text=True
        )
    yield lambda line: print(line, file=station.stdin, flush=True)
    station.terminate()
    station.wait(END_S)
    station.stdin.close()


def charge(owner, at_station, badge, *, energy_wh):
    def charged_wh():
        return owner.ask("site show")["outlets"][0]["energy_wh"]

    owner.until_outlet("1", "free")
    at_station("plug 1 22000")
    at_station(f"tap 1 {badge}")
    wait_for(lambda: (charged_wh() or 0) >= energy_wh, "energy in the car")


def sell_after_backup(owner, at_station):
    """Return the first member's true sale, and leave only the backup of the site."""
    owner.start()
    charge(owner, at_station, "04A1B2C3", energy_wh=15)
    journal = owner.folder / "data/journal.db"  # It lags behind what the site shows.
    wait_for(lambda: any(each.quantity for each in read_sessions(journal)), "a saved reading")
    owner.do("backup . -o ../backup")
    at_station("unplug 1")
    (first,) = owner.until_sales(1)
    charge(owner, at_station, "9F00C1D2", energy_wh=SECOND_WH)
    at_station("unplug 1")
    owner.until_sales(2)
    assert owner.stop() == 0
    owner.folder.rename(owner.folder.with_name("lost"))
    owner.folder.mkdir()
    return first


@pytest.mark.parametrize("is_rollback", slow_after(1, [False, True]))
def test_restored_sale_costs_at_most_its_own_energy_and_the_rest_is_unsold(
    owner, at_station, tmp_path, is_rollback
):
    sources = released_sources(LAST_RELEASE, tmp_path / "released") if is_rollback else None
    owner.sources = sources
    true = sell_after_backup(owner, at_station)
    owner.sources = None
    owner.do("restore ../backup --to .")
    owner.sources = sources
    owner.start()

    (sale,) = owner.until_sales(1)
    assert sale["receipt"] == true["receipt"]
    assert 0 < Decimal(sale["kWh"]) <= Decimal(true["kWh"])
    assert Decimal(sale["EUR"]) <= Decimal(true["EUR"])

    def unsold_wh():
        events = owner.ask("site show 1")["events"]
        return sum(each["energy_wh"] for each in events if each["kind"] == "unsold")

    wait_for(lambda: unsold_wh() >= SECOND_WH, "the unsold energy")
    charge(owner, at_station, "9F00C1D2", energy_wh=10)
