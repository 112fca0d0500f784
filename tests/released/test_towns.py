"""A town that a release has left goes on: its network, validator, joined site, gate and car."""

import asyncio
from pathlib import Path

import pytest

from tests.integration.town_owners import TownOwners
from tests.integration.whole_site import Owner
from tests.released.sites import put_folders_back
from tests.released.towns import JOIN, car_pays_gantry, car_pays_toll_and_energy, member_charges


@pytest.fixture
def town(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    owners = TownOwners()
    yield owners
    owners.stop()


@pytest.mark.parametrize(("release", "gantries"), [("7744058d", 0), ("c509a979", 1)])
def test_all_keep_their_money_and_sales_and_trade_again(town, tmp_path, release, gantries):
    before = put_folders_back(f"town_{release}.jsonl", tmp_path, home=tmp_path)
    site = Owner(tmp_path / "mill", tmp_path / "mill.log")
    town.type("ledger run street &")
    town.type("validator --config city/validator.toml &")
    town.type("site run mill &")
    town.type(f"toll --name bridge {JOIN} &")
    assert town.facts("wallet show --card anna.toml")["balance"] == before["balance"]

    asyncio.run(car_pays_toll_and_energy(town))
    site.until_sales(3)
    member_charges(site)
    if gantries:
        town.type("ledger credit street Anna 5")
        town.type(f"toll --name ring {JOIN} &")
        asyncio.run(car_pays_gantry())
        assert town.facts("wallet show --key-file ring/toll.key")["balance"] == 2_000_000

    assert town.facts("wallet show --key-file bridge/toll.key")["balance"] == 500_000
    sums = {each["receipt"]: each["EUR"] for each in site.sales()}
    assert {each["receipt"]: each["EUR"] for each in before["sales"]}.items() < sums.items()
    proofs = list(Path("state").rglob("receipts/*.json"))
    assert len(proofs) == 4 + 2 * gantries
    for proof in proofs:
        town.type(f"receipt verify {proof} --policy street/policy.toml")
