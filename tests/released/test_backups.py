"""A release's backup is restored on a new machine, and the site sells again."""

import asyncio
import csv
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.released.releases import newest_first, record_file, record_files
from tests.released.stored import put_back
from tests.support.processes.owners_business import START_KIOSK, START_SITE, Shop, new_shop
from tests.support.shares import slow_after

*LATER, OLDEST = newest_first("backup")


@pytest.fixture
def backup(request: pytest.FixtureRequest) -> dict:
    """Return what `backups.py` has recorded. The site's bill is in the packed format."""
    return dict(map(json.loads, record_file("backup", request.param).read_bytes().splitlines()))


@pytest.fixture
def facts(backup: dict) -> dict:
    return backup.pop("facts")


@pytest.fixture
def shop(tmp_path: Path, backup: dict, facts: dict) -> Iterator[Shop]:
    """Return the restored folder, whose settings name ports that are free here."""
    for name, text in backup.items():
        put_back(text, tmp_path / name)
    with new_shop(tmp_path / "new machine") as shop:
        shop.do("tangleway restore ../backup --to mill")
        shop.folder /= "mill"
        free = {str(port): str(shop.ports[name]) for name, port in facts["ports"].items()}
        for file in shop.folder.rglob("*.toml"):
            text = re.sub(rf"\b({'|'.join(free)})\b", lambda old: free[old[0]], file.read_text())
            file.write_text(text)
        yield shop


def sold(shop: Shop) -> list[int]:
    """Return what each sale has earned. [base units]"""
    table = shop.do("tangleway sessions export --data site.toml --format csv")
    return [round(float(row["tokens"]) * 1e6) for row in csv.DictReader(table.splitlines())]


@pytest.mark.parametrize("backup", record_files("backup"), indirect=True)
def test_all_sales_are_restored(shop: Shop, facts: dict) -> None:
    (receipt,) = shop.folder.glob("data/receipts/*.json")
    shop.do(f"tangleway receipt verify '{receipt}' --policy data/policy.toml")
    shop.do("tangleway ledger verify data")
    assert sold(shop) == [facts["cards"]["spent"]]


@pytest.mark.parametrize("backup", slow_after(2, [OLDEST, *LATER]), indirect=True)
def test_prepaid_card_can_pay_for_a_charge_after_the_restore(shop: Shop, facts: dict) -> None:
    shop.do("tangleway ledger confirm-clock")  # The last payment is more than a day old.
    shop.start(START_SITE)
    shop.start(START_KIOSK)
    assert shop.ask("tangleway kiosk cards kiosk.toml")["owed"] == facts["cards"]["owed"]

    asyncio.run(shop.charge(facts["code"]))

    cards = shop.ask("tangleway kiosk cards kiosk.toml")
    assert cards["sum_holds"]
    assert cards["spent"] == sum(sold(shop)) > facts["cards"]["spent"]
