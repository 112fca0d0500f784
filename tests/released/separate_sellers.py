"""Records the folders of a separate car park and a separate toll gate, each with an open debt.

Copy this file into a release's source, and run `python -m tests.released.separate_sellers FILE`
there. Ben's car is inside, but its buyer was killed. Anna's last toll was taken while the node was
down. The town's keys are only for tests, and protect nothing.
"""

import asyncio
import json
import os
import signal
import sys
import tempfile
from contextlib import chdir
from pathlib import Path

import tangleway as tw
from tests.integration.support.town_owners import TownOwners
from tests.integration.support.whole_site import wait_for
from tests.released.sites import PASSING, as_json
from tests.released.towns import JOIN
from tests.support.processes import forked_process
from tests.support.processes.forked_process import template

TOLL = 250_000
"""The price of a crossing. [base units]"""


def shown(town, seller):
    return town.facts(f"gate show --config {seller}")


def park_and_crash(town):
    words = ["buy", "square", "--time", "10 min", "--card", "ben.toml", "--yes"]
    buyer = forked_process.start([sys.executable, "-m", "tangleway", *words])
    try:
        wait_for(lambda: "delivering" in Path("square.log").read_text(), "the parked car")
        wait_for(lambda: "bay-1" in json.dumps(shown(town, "square/parking.toml")), "its bay")
    finally:
        buyer.send_signal(signal.SIGKILL)
        buyer.wait()


async def pay_tolls(town):
    async with tw.Vehicle.open("car.toml") as car:
        await car.toll("bridge")
        await car.toll("bridge")
        await asyncio.to_thread(wait_for, lambda: len(receipts("bridge")) == 2, "the receipts")
        await asyncio.to_thread(town.stop, "street")
        await car.toll("bridge")


def receipts(seller):
    return list(Path(seller, "receipts").glob("*.json"))


def recorded_sellers(folder):
    """Return the facts that tests compare, and each file as text."""
    os.environ["XDG_STATE_HOME"] = str(folder / "state")
    town = TownOwners()
    try:
        town.found()
        town.type(f"parking --name square --price 2 --bays 3 {JOIN} &")
        town.type(f"toll --name bridge --price 0.25 --offline 5 {JOIN} &")
        town.type("ledger card street 20 -o anna.toml --name Anna")
        town.type("ledger card street 20 -o ben.toml --name Ben")
        town.type("vehicle car.toml --from-card anna.toml --seller bridge")
        park_and_crash(town)
        asyncio.run(pay_tolls(town))
        facts = {
            "square": shown(town, "square/parking.toml"),
            "bridge": shown(town, "bridge/toll.toml"),
        }
    finally:
        town.stop()
    return {"facts": facts} | {
        str(each.relative_to(folder)): as_json(each, folder)
        for each in sorted(folder.rglob("*"))
        if each.is_file() and not each.name.endswith(PASSING) and "logs" not in each.parts
    }


if __name__ == "__main__":
    output = Path(sys.argv[1]).absolute()
    try:
        with tempfile.TemporaryDirectory() as temporary, chdir(temporary):
            lines = [json.dumps(each) for each in recorded_sellers(Path(temporary)).items()]
    finally:
        template().close()
    output.write_text("\n".join(lines) + "\n", "utf-8")
