"""A month at a joined site with all four ways to pay, played by real processes with a set clock.

The player notes each sum as its customer knows it, and calculates with none of the product's code.
"""

import datetime as dt
import re
import time
from decimal import ROUND_HALF_UP, Decimal
from functools import partial
from typing import NamedTuple

from tests.integration.support.whole_site import wait_for
from tests.sites.gate_site import create, park, passes, pay_toll
from tests.support.kiosk.bank_card_site import add_stripe, pay
from tests.support.processes.running_command import run_here

TOLL = Decimal("2.50")
CENT = Decimal("0.01")


class Document(NamedTuple):
    way: str
    total: Decimal
    percent: int
    month: str
    number: int
    kept_before: Decimal = Decimal(0)

    @property
    def vat(self):
        """The change of the VAT in what the seller keeps of the sale."""
        before, after = (
            (kept * self.percent / (100 + self.percent)).quantize(CENT, ROUND_HALF_UP)
            for kept in (self.kept_before, self.kept_before + self.total)
        )
        return after - before


class MonthOfSales:
    """Plays the last whole month, and the nights on which it begins and ends."""

    def __init__(self, town, mill, set_clock):
        self.town, self.mill, self._set_clock = town, mill, set_clock
        self.end = dt.datetime.combine(dt.datetime.now(dt.UTC), dt.time(), dt.UTC).replace(day=1)
        self.start = (self.end - dt.timedelta(days=1)).replace(day=1)
        self.name = f"{self.start:%Y-%m}"
        self.documents, self.percent = [], 19

    def play(self):
        self._open()
        early = self.member_charge()
        # A car enters ten minutes before the month, and leaves ten minutes into it.
        later = partial(self.restart_at, self.start + dt.timedelta(minutes=10))
        park(self.mill, meanwhile=later, button="Pay and open the exit")
        self._note("prepaid card")
        self.refund(early, Decimal("0.01"))
        self.refund(self.prepaid_toll(), Decimal("0.70"))
        self.refund(self.town_toll(), Decimal(1))
        self.member_charge()
        disputed, disputed_payment = self.bank_toll(), self.mill.stripe.latest

        self.mill.edit('percentage = "19"', 'percentage = "7"')
        self.percent = 7
        self.mill.stripe.dispute(disputed_payment, status="lost")
        self.restart_at(self.start + dt.timedelta(days=15, hours=10))
        self._note("bank card", -TOLL, of=disputed)
        self.prepaid_toll()
        self.town_charge()
        self.member_charge()
        self.refund(self.bank_toll(), Decimal("0.40"))
        late = self.bank_toll()
        self.town.type("ledger cash-out mill 1")

        self.restart_at(self.end)
        self.refund(late, Decimal("1.10"))
        self.town_toll()

    def _open(self):
        self._set_clock(self.start - dt.timedelta(minutes=10))
        receipts = ("--operator", "Old Mill GmbH", "--postal-address", "Weir 1, Brook")
        create(self.mill, ["charge", "park", "toll"], *receipts, "--tax-number", "DE123456789")
        self.mill.edit('price = "36"', 'price = "6"')
        add_stripe(self.mill)
        (self.mill.folder / "members.csv").write_text("name,badge\nEva Kern,04A1B2C3\n")
        self.town.found()
        self.town.type("ledger card street 200 -o anna.toml --name Anna")
        self.town.type("site join mill street/invitation.toml")
        self.mill.start()

    def restart_at(self, moment):
        self.mill.stop()
        self.town.stop()
        self._set_clock(moment)
        for folder in ("street", "mill"):
            self.town.type(f"ledger confirm-clock {folder}")
        self.town.type("ledger run street &")
        self.mill.start()

    def member_charge(self):
        self.mill.until_outlet("1", "free")
        self.mill.do("site plug 1")
        self.mill.until_outlet("1", "plugged")
        self.mill.do("site tap 1 04A1B2C3")
        self.mill.until_charged("1")
        self.mill.do("site unplug 1")
        return self._note("member")

    def prepaid_toll(self):
        pay_toll(self.mill)
        return self._note("prepaid card", TOLL)

    def bank_toll(self):
        self._cross(lambda: pay(self.mill, "mill-toll"))
        return self._note("bank card", TOLL)

    def town_toll(self):
        self._cross(lambda: self._buy("mill-toll"))
        return self._note("town", TOLL)

    def town_charge(self):
        """Buy energy whose price has a fraction of a cent."""
        self.mill.until_outlet("2", "free")
        self.mill.do("site plug 2")
        self._buy("mill", "--outlet 2 --energy 13Wh")
        self.mill.do("site unplug 2")
        return self._note("town")

    def refund(self, sale, amount):
        self.mill.do(f"site refund {sale.number} {amount} --reason goodwill")
        self._note(sale.way, -amount, of=sale)

    def _cross(self, pay_for_it):
        before = passes(self.mill, "gate")
        self.mill.do("site drive gate")
        pay_for_it()
        wait_for(lambda: passes(self.mill, "gate") > before, "the open gate")

    def _buy(self, seller, options=""):
        advert = re.compile(rf"{seller}(?!-)")
        wait_for(lambda: advert.search(run_here("buy", "--card", "anna.toml").stdout), seller)
        self.town.type(f"buy {seller} {options} --yes --card anna.toml")

    def _note(self, way, total=None, *, of=None):
        """Wait for the next document. A metered sale's total is read from its printed receipt."""
        number = len(self.documents) + 1
        wait_for(lambda: str(number) in [it["number"] for it in self.mill.sales()], f"no. {number}")
        if total is None:
            total = Decimal(re.search(r"Total +(\S+) €", self.mill.do(f"receipt show {number}"))[1])
        month = f"{dt.datetime.fromtimestamp(time.time(), dt.UTC):%Y-%m}"
        percent, before = (of.percent, of.total) if of else (self.percent, Decimal(0))
        self.documents.append(Document(way, total, percent, month, number, before))
        return self.documents[-1]
