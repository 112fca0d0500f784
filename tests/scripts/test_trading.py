"""Scripts buy and sell beside a real site, with an emulated station."""

import asyncio
import json
import os
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

import tangleway as tw
from ledger_core import InputError, RefusedError
from tangleway.buying.errors import SellerUnavailableError
from tangleway.cli.example import examples_folder
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, run_command, run_here
from tests.support.processes.servers import free_port

EXAMPLES = examples_folder() / "scenarios"
SITE = "site-ocpp16"
PRICES = """
from busy_price import price_for as busy

def price_for(request):
    if request.needs.energy_wh == 13:
        raise ValueError("unlucky")
    return busy(request)
"""


def start(stack, *words, **options):
    process = forked_process.start(
        [*map(str, words)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **options
    )
    stack.callback(process.communicate)
    stack.callback(process.terminate)
    return process


def read_until(process, words):
    return next(line for line in process.stdout if words in line)


class Street:
    def __init__(self, stack, folder):
        self.data = folder / "data"
        text = (examples_folder() / "ocpp16" / "charger.toml").read_text()
        ports = {port: free_port() for port in (9016, 19016, 19017, 19018)}
        for port, free in ports.items():
            text = text.replace(f":{port}", f":{free}")
        (folder / "prices.py").write_text(PRICES)
        file = folder / "charger.toml"
        file.write_text(text.replace("[pricing]\n", '[pricing]\nhook = "prices:price_for"\n'))
        env = os.environ | {"PYTHONPATH": f"{folder}{os.pathsep}{EXAMPLES}"}
        words = ("charger", file, "--with-ledger", "--data", self.data)
        read_until(start(stack, COMMAND, *words, env=env, stderr=subprocess.DEVNULL), '"ready"')
        url = f"ws://127.0.0.1:{ports[9016]}/ocpp"
        self._station = start(stack, COMMAND, "fake", "ocpp16", "--name", "CP1", "--url", url)
        read_until(self._station, "is connected")

    def card(self, name, amount=30):
        assert run_here("ledger", "card", self.data, amount, "-o", name).returncode == 0

    def plug_in(self):
        self._station.stdin.write("unplug 1\nplug 1 22000\n")
        self._station.stdin.flush()


@pytest.fixture(scope="module")
def street(tmp_path_factory):
    with ExitStack() as stack:
        yield Street(stack, tmp_path_factory.mktemp("street"))


@pytest.fixture
def stack(street, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    street.card("anna.toml")
    street.card("foam.toml", 1)
    with ExitStack() as stack:
        yield stack


def balance(card):
    return json.loads(run_here("wallet", "show", "--card", card, "--json").stdout)["balance"] / 1e6


def test_price_function_gives_the_same_price_at_a_real_charger_as_in_a_simulation(
    street, stack, monkeypatch
):
    monkeypatch.syspath_prepend(EXAMPLES)
    town = tw.read_story(EXAMPLES / "town.toml")
    town["charger"][0]["pricing"] = {"hook": "busy_price:price_for"}
    town["vehicle"][0] |= {"count": 1, "vary": {"energy_wh": ["100 Wh", "100 Wh"]}}
    [simulated] = tw.simulate(town).sales

    street.plug_in()
    order = {"outlet": "1", "at_most": 6, "card": "anna.toml"}
    seen = []
    bought = tw.buy(SITE, energy="30 Wh", is_my_car=True, watch=seen.append, **order)
    assert bought.paid / bought.energy_wh * 1_000 == pytest.approx(simulated["price"]) == 0.3
    assert seen[-1].has_begun  # So short a charge may end before its second reading.
    assert bought.receipt.is_file()

    street.plug_in()
    bought = tw.buy(SITE, energy="13 Wh", is_my_car=True, **order)
    assert bought.paid / bought.energy_wh * 1_000 == pytest.approx(0.4, abs=0.05)
    alerts = json.loads(run_command("status", "--config", str(street.data), "--json").stdout)
    assert "the list price holds, because pricing.hook failed" in str(alerts["alerts"])


def test_car_wash_example_sells_a_wash_and_refunds_one_that_fails(street, stack):
    start(stack, sys.executable, EXAMPLES / "car_wash.py")
    done = subprocess.run(
        [sys.executable, EXAMPLES / "buy_wash.py"], capture_output=True, text=True
    )
    assert (done.stdout.partition(" Receipt: ")[0], done.stderr) == ("Paid 8.00 for a wash.", "")
    receipt = done.stdout.split()[-1]
    proof = run_here("receipt", "verify", receipt, "--policy", street.data / "policy.toml")
    assert proof.stdout.startswith("valid: ")

    by_command = run_command("buy", "foam", "--at-most", "8", "--card", "anna.toml")
    assert "Paid 8.00 tokens for the item at foam, wash." in by_command.stdout
    with pytest.raises(RefusedError, match="your limit is 7"):
        tw.buy("foam", at_most="7", card="anna.toml")
    Path("broken").touch()
    with pytest.raises(RefusedError, match="the payment was given back"):
        tw.buy("foam", at_most="10", card="anna.toml")
    assert (balance("anna.toml"), len([*Path("washed").iterdir()])) == (14, 2)


SELLER = """
import os, pathlib, signal, tangleway as tw

def deliver(sale):
    print("deliver", sale.id, flush=True)
    if not pathlib.Path("crashed").exists():
        pathlib.Path("crashed").touch()
        os.kill(os.getpid(), signal.SIGKILL)

tw.sell("swap", name="depot", price="8", card="foam.toml", deliver=deliver)
"""

BUYER = "import tangleway as tw; print(tw.buy('depot', at_most='20', card='anna.toml').paid)"


def test_item_is_delivered_and_paid_once_after_buyer_and_seller_both_crash(stack):
    seller = start(stack, sys.executable, "-c", SELLER)
    buyer = start(stack, sys.executable, "-c", BUYER)
    interrupted = read_until(seller, "deliver")
    buyer.kill()
    buyer.wait()
    seller.wait()

    assert read_until(start(stack, sys.executable, "-c", SELLER), "deliver") == interrupted
    assert tw.buy("depot", at_most="20", card="anna.toml").paid == 8
    assert balance("anna.toml") == 22


OWN_SELLER = """
import os, pathlib, signal, sys, tangleway as tw

class Swap(tw.Seller):
    item = "pack"
    stock = int(sys.argv[1])
    price = 5

    def deliver(self, sale):
        self.price += 1
        if self.stock == 0 and not pathlib.Path("crashed").exists():
            pathlib.Path("crashed").touch()
            os.kill(os.getpid(), signal.SIGKILL)

tw.sell(Swap, name="swap", card="foam.toml")
"""


def buy_once_online(seller):
    while True:
        assert seller.poll() is None
        with suppress(SellerUnavailableError):
            return tw.buy("swap", at_most="20", card="anna.toml")


def test_a_sellers_state_changes_once_for_each_sale_despite_a_crash(stack):
    seller = start(stack, sys.executable, "-c", OWN_SELLER, 2)
    assert buy_once_online(seller).paid == 5
    buyer = start(stack, sys.executable, "-c", BUYER.replace("depot", "swap"))
    seller.wait()
    buyer.kill()
    buyer.wait()

    edited = start(stack, sys.executable, "-c", OWN_SELLER, 9, stderr=subprocess.STDOUT)
    read_until(edited, "stock was edited, but its saved value applies")
    assert buy_once_online(edited).paid == 6
    with pytest.raises(RefusedError, match="sold out"):
        buy_once_online(edited)
    assert balance("anna.toml") == 19


async def test_async_seller_and_buyer_can_share_one_event_loop(stack):
    sales = []

    async def deliver(sale):
        sales.append(sale.item)

    selling = asyncio.create_task(
        tw.sell_async("locker", name="station", price=0.5, card="foam.toml", deliver=deliver)
    )
    try:
        with pytest.raises(RefusedError, match="only 'locker' is sold here"):
            await tw.buy_async("station", item="wash", card="anna.toml")
        assert (await tw.buy_async("station", card="anna.toml")).paid == 0.5
    finally:
        selling.cancel()
        await asyncio.wait([selling])
    assert sales == ["locker"]


@pytest.mark.parametrize(
    ("wrong", "reported"), [({"name": "my wash"}, "name"), ({"price": "0"}, "the price is 0")]
)
def test_error_from_sell_names_the_invalid_argument(stack, wrong, reported):
    with pytest.raises(InputError, match=reported):
        tw.sell(
            "wash", **{"name": "a", "price": "8", "card": "foam.toml", "deliver": print} | wrong
        )
