"""The pages about a town's network, followed word by word from an empty folder."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import wait_for

pytestmark = pytest.mark.timeout(900)


@pytest.fixture
def town(tmp_path, monkeypatch):
    with owners_in(tmp_path, monkeypatch) as owners:
        yield owners


CAR = """
import asyncio, sys
import tangleway as tw

async def drive():
    async with tw.Vehicle.open(card="carl.toml") as car:
        while gate := (await asyncio.to_thread(sys.stdin.readline)).strip():
            await car.toll(gate)
            print("passed", gate, flush=True)

asyncio.run(drive())
"""


@contextmanager
def running_car():
    """Run Carl's car during a block, and yield a function that lets it pass a gate."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    environment = os.environ | {"XDG_STATE_HOME": str(Path("carl").absolute())}
    with subprocess.Popen([sys.executable, "-c", CAR], env=environment, text=True, **pipes) as car:

        def pass_gate(name):
            print(name, file=car.stdin, flush=True)
            assert f"passed {name}\n" in car.stdout

        yield pass_gate


def sellers_in(status):
    return {each["name"]: each for each in status["agents"] if each["role"] != "vehicle"}


def charge(town, site):
    town.type(f"site unplug {site} 1")
    town.type(f"site plug {site} 1")
    town.type(f'buy {site} --outlet 1 --energy "10 Wh" --yes --card anna.toml')


def check_receipts(town, count, *policies):
    receipts = list(Path("state").glob("**/receipts/*.json"))
    assert len(receipts) == count
    for file in receipts:
        for policy in policies:
            assert "city" in town.type(f"receipt verify {file} --policy {policy}")


def wait_for_devices(operator):
    """Wait until site, gate, Carl's car and dashboard have followed an operator."""
    began_s = time.monotonic()
    files = [Path(each, "network.json") for each in ("mill", "bridge")]
    files.append(next(Path("carl").rglob("network.json")))

    def have_followed():
        saved = {json.loads(file.read_text())["ordering"]["name"] for file in files}
        return saved == {operator} and f'"ordered_by":"{operator}"' in Path("watch.log").read_text()

    wait_for(have_followed, f"the move to {operator}")
    print(f"all followed {operator} in {time.monotonic() - began_s:.1f} s")  # noqa: T201


def found_the_town(town):
    headings = "The network", "The sellers", "A car pays"
    assert len([said for each in headings for said in town.follow("network.md", each)]) <= 16
    check_receipts(town, 3, "street/policy.toml")
    assert {file.name for file in Path("street").rglob("*.key")} == {"node.key", "treasury.key"}


@pytest.mark.slow
def test_cars_and_sellers_keep_working_after_two_node_takeovers(town):
    found_the_town(town)
    town.stop("harbour")
    a_validator_joins(town)
    town.type("ledger card street 5 -o carl.toml")
    with running_car() as pass_gate:
        pass_gate("bridge")
        city_takes_over(town)
        pass_gate("tunnel")
        energy_takes_over(town)
        pass_gate("bridge")

    # Without the port for changes, restarted devices have only what they saved.
    town.stop("street-3", "tunnel")
    node = Path("street-3/node.toml")
    node.write_text(re.sub(r"changes = .*", "", node.read_text()))
    town.type("ledger run street-3 &")
    town.type("toll --name tunnel --join street-2/invitation.toml &")
    with running_car() as pass_gate:
        pass_gate("tunnel")
    assert town.facts("wallet show --key-file tunnel/toll.key")["balance"] == 1_500_000
    assert town.facts("status mill/invitation.toml")["ledger"]["ordered_by"] == "energy"


def test_car_pays_three_sellers_and_each_owners_status_shows_only_their_own(town):
    found_the_town(town)
    street = town.facts("status street")
    assert street["ledger"]["ordered_by"] == "founder"
    west_to_east = sorted(sellers_in(street).values(), key=lambda each: each["position_m"])
    assert [each["name"] for each in west_to_east] == ["mill", "bridge", "harbour"]
    assert town.facts("wallet show --key-file bridge/toll.key")["balance"] == 250_000
    assert town.facts("ledger supply street")["circulating"] == 20_000_000

    town.stop("harbour", number=signal.SIGKILL)
    assert sellers_in(town.facts("status mill")).keys() == {"mill"}
    assert sellers_in(town.facts("status bridge --check")).keys() == {"bridge"}
    charge(town, "mill")


def a_validator_joins(town):
    town.stop("street")
    town.follow("node.md", "Join a running network")
    town.type("buy bridge --yes --card anna.toml")  # It is final once energy has caught up.
    for name in ("city", "energy"):
        town.type(f"ledger sign street/node/policy-N.change --config {name}/validator.toml")
    town.type("watch mill/invitation.toml --jsonl --type ledger.state &")


def city_takes_over(town):
    """The founder's node and broker are gone, and Anna finds a gate that she did not know."""
    town.stop("street", number=signal.SIGKILL)
    town.stop("city", "energy")
    shutil.rmtree("street/node")
    town.follow("takeover.md", "Take over")
    town.follow("takeover.md", "Sign")
    town.type("ledger sign street-2/policy-N.change --config energy/validator.toml")
    wait_for_devices("city")
    town.type("validator --config energy/validator.toml &")

    town.type("toll --name tunnel --price 0.5 --join street-2/invitation.toml &")
    town.type("buy tunnel --yes --card anna.toml")


def energy_takes_over(town):
    town.stop("street-2", "city", "energy")
    town.type("ledger take-over street-3 --config energy/validator.toml")
    town.type("ledger run street-3 &")
    for name in ("city", "energy"):
        town.type(f"ledger sign street-3/policy-N.change --config {name}/validator.toml")
    wait_for_devices("energy")
    for name in ("city", "energy"):
        town.type(f"validator --config {name}/validator.toml &")

    charge(town, "mill")
    check_receipts(town, 6, "street-3/policy.toml", "mill/policy.toml")
    assert "€" in town.type("ledger card street 5 -o ben.toml")
    assert "bridge" in town.type("buy --card ben.toml")
