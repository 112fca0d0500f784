"""Records the folders of a town: treasury, validator, joined site, two tolls, a shop and a car.

Run `python tests/released/towns.py FILE` with a release's source on `PYTHONPATH`. The town's keys
are only for tests, and protect nothing.
"""

import asyncio
import json
import os
import sys
import tempfile
from contextlib import chdir, suppress
from pathlib import Path

import tangleway as tw
from tangleway.buying import SellerUnavailableError
from tests.integration.support.town_owners import TownOwners
from tests.integration.support.whole_site import Owner
from tests.released.sites import PASSING, as_json
from tests.support.patience import PATIENCE_S

JOIN = "--join street/invitation.toml"


async def car_pays_toll_and_energy(town):
    await asyncio.to_thread(town.type, "site plug mill 1")
    async with tw.Vehicle.open("car.toml") as car:
        await car.toll("bridge")
        await car.charge("mill", energy="10 Wh", outlet="1")
    await asyncio.to_thread(town.type, "site unplug mill 1")


async def car_pays_gantry():
    async with tw.Vehicle.open("car.toml") as car:
        await car.toll("ring")


class Swap(tw.Seller):
    """Its price is the number of packs that it has sold, plus one."""

    item = "pack"
    stock = 2
    sold = ()

    def quote(self, request):
        return 1 + len(self.sold)

    def deliver(self, sale):
        self.sold += (sale.id,)


async def buy_a_pack():
    """Open the shop for one purchase, and return its price."""
    selling = asyncio.create_task(tw.sell_async(Swap, name="swap", card="swap.toml"))
    try:
        async with asyncio.timeout(PATIENCE_S):
            while True:
                with suppress(SellerUnavailableError):
                    return (await tw.buy_async("swap", at_most="5", card="ben.toml")).paid
    finally:
        selling.cancel()
        with suppress(asyncio.CancelledError):
            await selling


def member_charges(site):
    count = len(site.sales())
    site.do("site plug 2")
    site.do("site tap 2 04A1B2C3")
    site.until_charged("2")
    site.do("site unplug 2")
    site.until_sales(count + 1)


def trade(town, site):
    town.follow("network.md", "The network")
    town.type(f"site new mill --emulated --yes --price 9 --time-zone UTC {JOIN}")
    town.type("site run mill &")
    town.type(f"toll --name bridge --price 0.25 --location 48.14,11.59 --offline 5 {JOIN} &")
    town.type(f"toll --name ring --gantry --price 1 --location 48.2,11.6 --heading 90 {JOIN} &")
    town.type("ledger card street 20 -o anna.toml --name Anna")
    sellers = "--seller bridge --seller mill --seller ring"
    town.type(f"vehicle car.toml --from-card anna.toml {sellers} --plate M-A1")
    asyncio.run(car_pays_gantry())
    asyncio.run(car_pays_toll_and_energy(town))
    site.until_sales(1)
    member_charges(site)
    town.type("ledger card street 1 -o swap.toml")
    town.type("ledger card street 10 -o ben.toml")
    asyncio.run(buy_a_pack())


def recorded_town(folder):
    """Return the facts that tests compare, and each file as text."""
    os.environ["XDG_STATE_HOME"] = str(folder / "state")
    town, site = TownOwners(), Owner(folder / "mill", folder / "mill.log")
    try:
        trade(town, site)
        facts = {"balance": town.facts("wallet show --card anna.toml")["balance"]}
        town.stop("mill", "bridge", "ring")
    finally:
        town.stop()
    return {"facts": facts | {"sales": site.sales()}} | {
        str(each.relative_to(folder)): as_json(each, folder)
        for each in sorted(folder.rglob("*"))
        if each.is_file() and not each.name.endswith(PASSING) and "logs" not in each.parts
    }


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary, chdir(temporary):
        lines = [json.dumps(each) for each in recorded_town(Path(temporary)).items()]
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
