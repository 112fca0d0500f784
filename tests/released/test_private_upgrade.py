"""A town of 0.12.0 follows the changelog to a private ledger, while its customers are there.

Anna, Carl and Dora park with agents of 0.12.0. Carl leaves while the ledger is public. When it is
private, Dora upgrades her agent, and staff let Anna out. Ben charges with an agent that he
upgrades, and a visitor charges by the page.
"""

import os
import signal
import sys
from contextlib import ExitStack
from decimal import Decimal
from pathlib import Path

from ledger_core import TOKEN
from ledger_core.units import US_PER_S
from tangleway.runtime import SystemClock
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import owner_in, released_sources, wait_for
from tests.support.patience import PATIENCE_S
from tests.support.processes import forked_process

CAR_PARK = """
[car_park]
bays = 3
pricing.published = true
pricing.tariff.elements = [{ kind = "time", price = "36.00", whole_stay = true }]
"""
"""A second costs a cent."""

NAMES = ("anna", "ben", "carl", "dora")
CARD = 500 * TOKEN
CENT = TOKEN // 100
WH_PRICE = 9 * TOKEN // 1000
PARKING = "mill-parking --time 1h"
CHARGING = "mill --outlet 2 --at-most 100"


class Driver:
    """A member of the town who runs `tangleway buy` with a card file."""

    def __init__(self, name, town, stack):
        self._card = f"{name}.toml"
        self._log = Path(f"{name}-buy.log")
        self._town = town
        self._stack = stack
        self.process = None
        town.type(f"ledger card street 500 -o {self._card}")

    def buy(self, words, *, env):
        command = [sys.executable, "-m", "tangleway", "buy", *words.split(), "--yes"]
        with self._log.open("w") as log:
            self.process = forked_process.start(
                [*command, "--card", self._card], env=env, stdout=log, stderr=log
            )
        self._stack.callback(self.process.wait)
        self._stack.callback(self.process.kill)

    def until_said(self, text):
        wait_for(lambda: text in self._log.read_text() or self.process.poll() is not None, text)
        assert text in self._log.read_text()

    def until_delivery(self):
        self.until_said("\n  ")  # Only the lines of progress are indented.

    def until_ended(self, text, *, exit_code=0):
        assert self.process.wait(PATIENCE_S) == exit_code, self._log.read_text()
        assert text in self._log.read_text()

    @property
    def paid(self):
        """What the card lacks, including money on hold. [base units]"""
        return CARD - self._town.facts(f"wallet show --card {self._card}")["balance"]


def restart_node(town, settings):
    Path("street/node/node.toml").write_text(settings)
    town.stop("street")
    town.type("ledger run street &")


def parked_cars(mill):
    return {each["bay"]: each for each in mill.ask("gate show")["inside"]}


def until_energy_flows(mill):
    """Wait until both charges have grown, and return the ids of their receipts."""

    def outlets():
        return mill.ask("site show")["outlets"]

    before = {each["name"]: each["energy_wh"] or 0 for each in outlets()}

    def flows(outlet):
        return outlet["state"] == "charging" and outlet["energy_wh"] > before[outlet["name"]]

    wait_for(lambda: all(map(flows, outlets())), "energy at both outlets")
    return [each["receipt"] for each in outlets()]


def assert_price_of_stay(amount, car, *, ended_after_us):
    """Compare an amount with the tariff, for a stay that has ended between a moment and now.

    A stay has two parts, before and after the site's restart, and each counts whole seconds.
    """
    shortest_s = (ended_after_us - car["since_us"]) / US_PER_S
    longest_s = (SystemClock().now_us() - car["since_us"]) / US_PER_S
    assert shortest_s - 2 <= amount / CENT <= longest_s


def leave_by_agent(mill, driver, bay, *, env):
    """Pay for the rest of a stay at the exit; return the price of the whole stay. [base units]"""
    car = parked_cars(mill)[bay]
    asked_us = SystemClock().now_us()
    driver.buy(PARKING, env=env)
    driver.until_delivery()
    driver.process.send_signal(signal.SIGINT)
    driver.until_ended("stopped by the buyer")
    wait_for(lambda: bay not in parked_cars(mill), "the exit")
    paid = driver.paid
    assert_price_of_stay(paid, car, ended_after_us=asked_us)
    return paid


def leave_by_staff(mill, bay):
    """Let a car out, which waives its debt and nothing else; return what it has paid before."""
    car = parked_cars(mill)[bay]
    asked_us = SystemClock().now_us()
    answer = mill.do(f"gate open exit --who {bay} --reason upgrade")
    start = f"exit opens for one car: {bay} is free, "
    waived = Decimal(answer.removeprefix(start).removesuffix(" € were not paid\n")) * TOKEN
    assert waived >= car["owed"] > 0
    assert_price_of_stay(car["paid"] + waived, car, ended_after_us=asked_us)
    assert not parked_cars(mill)
    return car["paid"]


def assert_exact_books(town, mill, drivers, *, parked):
    """Compare cards, sellers' accounts and sales, given the price of each stay. [base units]"""
    wait_for(lambda: len(mill.sales()) == 5, "three stays and two charges")
    rows = mill.ask("sessions list --since 2020-01-01")["rows"]
    sales = {each["place"]: each for each in rows}
    bills = parked | {"2": sales["2"]["quantity"] * WH_PRICE}
    wait_for(lambda: drivers["2"].paid <= bills["2"], "the refund of the unused advance")
    assert {place: driver.paid for place, driver in drivers.items()} == bills
    assert town.facts("ledger supply street")["held"] == 0

    def balance(key_file):
        return town.facts(f"wallet show --key-file mill/data/{key_file}")["balance"]

    assert balance("charger.key") == bills["2"]
    assert balance("car_park/car_park.key") == sum(parked.values())

    # The ledger has exact amounts, while receipts and lists round them to cents.
    for place, bill in (bills | {"1": sales["1"]["quantity"] * WH_PRICE}).items():
        assert sales[place]["amount"] == (bill + CENT // 2) // CENT * CENT
    wait_for(lambda: not mill.ask("kiosk cards")["held"], "the end of the visitor's hold")
    assert mill.ask("kiosk cards")["spent"] == sales["1"]["amount"]


def test_town_becomes_private_with_parked_cars_and_running_charges(tmp_path, monkeypatch):
    sources = released_sources("ed52550f3", tmp_path / "sources")
    with ExitStack() as stack:
        town = stack.enter_context(owners_in(tmp_path, monkeypatch))
        mill = stack.enter_context(owner_in(tmp_path))
        old = town.released = os.environ | {"PYTHONPATH": str(sources), "PYTHONUNBUFFERED": "1"}
        town.found("city")
        anna, ben, carl, dora = (Driver(name, town, stack) for name in NAMES)
        mill.sources = sources
        mill.create()
        mill.edit(r"\Z", CAR_PARK)
        town.type("site join mill street/invitation.toml")
        mill.start()
        town.released = mill.sources = None  # From here on, the owners type today's commands.

        for driver in (anna, carl, dora):
            driver.buy(PARKING, env=old)
            driver.until_delivery()
        mill.until_outlet("2", "free")
        mill.do("site plug 2")
        ben.buy(CHARGING, env=old)
        ben.until_delivery()
        mill.begin_long_charge("1")
        mill.until_charged("2")
        receipts = until_energy_flows(mill)

        # The validator, the site and Ben's car come first. Parked cars pay for their time so far.
        town.stop("city")
        town.type("validator --name city --join street/invitation.toml &")
        mill.restart()
        for driver in (anna, carl, dora):
            driver.until_ended("Your car is still inside")
        ben.process.kill()
        ben.process.wait()
        ben.buy(CHARGING, env=os.environ)
        ben.until_said("Your charge was never interrupted")

        # The node comes last, and stays public for the old cars.
        settings = Path("street/node/node.toml").read_text()
        restart_node(town, f"public = true\n{settings}")
        parked = {"bay-2": leave_by_agent(mill, carl, "bay-2", env=old)}

        # The founder makes it private, although two old cars are still inside.
        restart_node(town, settings)
        parked["bay-3"] = leave_by_agent(mill, dora, "bay-3", env=os.environ)
        anna.buy(PARKING, env=old)
        anna.until_ended("upgrade Tangleway on this machine", exit_code=4)
        parked["bay-1"] = leave_by_staff(mill, "bay-1")
        assert parked["bay-1"] > 0

        assert until_energy_flows(mill) == receipts
        for outlet in "12":
            mill.do(f"site unplug {outlet}")
        ben.until_ended("the charger has ended the session: cable")
        drivers = {"bay-1": anna, "bay-2": carl, "bay-3": dora, "2": ben}
        assert_exact_books(town, mill, drivers, parked=parked)
