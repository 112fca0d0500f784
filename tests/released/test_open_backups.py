"""A backup that a release has made during two charges is restored, and both get their bills."""

import json
import os
import time
from decimal import Decimal

import pytest

from tests.integration.support.whole_site import owner_in, wait_for
from tests.released.releases import newest_first, record_file
from tests.released.sites import put_folders_back
from tests.support.shares import slow_after

PRICE = Decimal(9)
"""The recorded site's price of a kWh."""

SAVED_WH = {"ed52550f": {"1": 31, "2": 15}, "44cc46f3": {"1": 30, "2": 14}}
"""The last reading of each outlet in a backup's journal. It lags behind the site's display."""

OUTAGE_S = 60

CLOCK = """
import time
real_ns = time.time_ns
time.time_ns = lambda: real_ns() + {shift_ns}
time.time = lambda: time.time_ns() / 1e9
"""


def environment_after(backup):
    """Return an environment whose clock is just after a backup, when its holds are valid."""
    made_ns = json.loads((backup / "backup.json").read_bytes())["made_at_us"] * 1_000
    shift_ns = made_ns + OUTAGE_S * 10**9 - time.time_ns()
    folder = backup.with_name("clock")
    folder.mkdir()
    (folder / "sitecustomize.py").write_text(CLOCK.format(shift_ns=shift_ns))
    return os.environ | {"PYTHONPATH": str(folder)}


@pytest.mark.parametrize("release", slow_after(1, newest_first("open_backups")))
def test_charges_that_were_open_in_a_backup_are_billed_for_their_saved_energy(
    release, tmp_path, monkeypatch
):
    """The new machine's station has no cars, so nothing is charged after the backup."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    facts = put_folders_back(record_file("open_backups", release), tmp_path, home=tmp_path)
    with owner_in(tmp_path) as owner:
        owner.folder.mkdir()
        owner.do("restore ../backup --to .")
        owner.start(env=environment_after(tmp_path / "backup"))
        sales = {each["receipt"]: each for each in owner.until_sales(3)}

        (ended,) = facts["sales"]
        assert sales.pop(ended["receipt"])["EUR"] == ended["EUR"]
        assert sales.keys() == facts["before"].keys()
        for receipt, sale in sales.items():
            kwh = Decimal(sale["kWh"])
            assert kwh * 1_000 == SAVED_WH[release][sale["place"]] <= facts["after"][receipt]
            assert Decimal(sale["EUR"]) == round(kwh * PRICE, 2)

        (by_card,) = (each for each in sales.values() if each["place"] == "1")
        spent = (Decimal(ended["EUR"]) + Decimal(by_card["EUR"])) * 10**6

        def cards_have_paid():
            book = owner.ask("kiosk cards")
            return book["sum_holds"] and (book["held"], book["spent"]) == (0, spent)

        wait_for(cards_have_paid, "the cards' bills")
        wait_for(lambda: all(each["number"] for each in owner.sales()), "all receipts")
        owner.do("ledger verify data")
