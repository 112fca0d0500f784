"""Refunds by staff and in Stripe's dashboard, disputes, failed requests and restarts, at random.

The judge reads only Stripe's books and the kiosk's alerts.
"""

import random
import re
from contextlib import suppress
from types import SimpleNamespace

import pytest
import structlog
from aiohttp import ClientSession

from ledger_core import UnavailableError
from tangleway.alerts.alert import fault_alerts
from tangleway.kiosk.bank import refunds
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.bank.provider import PageOrder, Repayments
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.stripe import Stripe
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.runtime import SqlJournal
from tests.support.kiosk.bank_card_town import CENT, EURO
from tests.support.kiosk.stripe_account import DAY_S, OLD_VERSION, Refusal
from tests.support.kiosk.stripe_checkout import KEY, checkout
from tests.support.town.shops import tariff

AUTHORISED = 300
FAULTS = ("offline", "429", "500", "late 500", "lost")
START_S = 1_800_000_000


class Case:
    """One payment. Sums are cents."""

    def __init__(self, seed, client, journal):
        self.chance, self.client, self.journal = random.Random(seed), client, journal
        self.now_s, self.ordered, self.overpaid, self.story = START_S, 0, 0, []
        self.cost = self.chance.choice([20, 150, 200, 300, self.chance.randint(1, 300)])

    async def restart(self):
        clock = SimpleNamespace(now_us=lambda: self.now_s * 10**6)
        runtime = SimpleNamespace(
            journal=self.journal, clock=clock, log=structlog.get_logger(), currency=EURO
        )
        provider = Stripe(self.client, address=self.stripe.address, key=KEY, clock=clock)
        self.kiosk = BankPayments(runtime, provider, cards=None)
        await self.kiosk.load()

    async def sell(self):
        """Let a visitor pay; in one case of three, 0.10.0 has captured the cost."""
        self.is_old = self.cost >= 50 and self.chance.random() < 1 / 3
        texts = dict.fromkeys(("key", "title", "note", "language", "return_address"), "en")
        until_us = (self.now_s + 3_600) * 10**6
        order = PageOrder(amount=AUTHORISED * CENT, currency="EUR", until_us=until_us, **texts)
        page = await self.kiosk.provider.open_page(order)
        self.payment = self.stripe.authorise(self.stripe.sessions[page.id])
        if self.is_old:
            self.stripe.capture(self.payment, self.cost, OLD_VERSION)

        quote = ShownPrice(seller="mill", place="", tariff=tariff(flat=1), at_most=order.amount)
        facts = {"page": page, "payment_id": self.payment.id, "may_list_rest": self.is_old}
        record = BankPayment(number="1", payer="", quote=quote, order=order, opened_us=0, **facts)
        await self.kiosk.records.set("1", record)

        usual = self.stripe.refund

        def watched(payment, cents, **more):
            refund = usual(payment, cents, **more)
            if "metadata" in more:
                self.overpaid = max(self.overpaid, -self.lacking)
            return refund

        self.stripe.refund = watched

    @property
    def lacking(self):
        """What the visitor lacks of all that was ordered; negative for too much."""
        return self.payment.kept - (self.cost - self.ordered)

    async def wait(self, seconds=None):
        """Let time pass, while the kiosk repeats what is not done."""
        for step_s in 0, seconds or self.chance.choice([15, 15, 60, 3_600]):
            self.now_s += step_s
            with suppress(UnavailableError):
                await self.kiosk.capture("1", self.cost * CENT)
                await self.kiosk.refund("1", self.ordered * CENT)
            await self.kiosk.refunds.check_next()

    async def order(self):
        self.ordered = self.chance.choice([self.cost, self.chance.randint(self.ordered, self.cost)])
        await self.wait(1)

    async def refund_in_dashboard(self):
        sums = [self.lacking, AUTHORISED - self.cost, self.chance.randint(1, self.cost)]
        with suppress(Refusal):
            reason = self.chance.choice([None, "requested_by_customer"])
            self.stripe.refund(self.payment, self.chance.choice(sums), reason=reason)

    async def dispute(self):
        payment = self.payment
        if payment.kept > 0 and not payment.disputes:
            cents = self.chance.choice([payment.kept, self.chance.randint(1, payment.kept)])
            status = self.chance.choice(["needs_response"] * 2 + ["warning_needs_response"])
            self.stripe.dispute(payment, cents, status)
        elif payment.disputes and payment.disputes[0]["status"] == "needs_response":
            self.stripe.close_dispute(payment, self.chance.choice(["won", "lost"]))

    async def send_refund_back(self):
        real = self.payment.refunds[self.is_old and self.cost < AUTHORISED :]
        if real := [each for each in real if each["status"] != "failed"]:
            self.stripe.fail_refund(self.payment, self.chance.choice(real))

    async def fail_request(self):
        self.stripe.faults.append((self.chance.choice(FAULTS), "refunds"))

    async def change_balance(self):
        self.stripe.refund_status = self.chance.choice(["succeeded", "pending", "failed"])

    async def play(self):
        await self.restart()
        await self.sell()
        steps = [self.order, self.refund_in_dashboard, self.fail_request] * 2
        steps += [self.dispute, self.dispute, self.send_refund_back, self.change_balance]
        await self.wait(1)
        for step in self.chance.choices([*steps, self.restart, self.wait], k=10):
            await step()
            self.story.append((step.__name__, self.ordered, self.payment.kept))
        self.stripe.faults.clear()
        for _ in range(3):
            await self.wait(DAY_S)

    def judge(self):
        alerts = {each.kind: each.problem for each in fault_alerts(self.kiosk.alerts)}
        facts = self.cost, self.story, alerts
        assert self.payment.kept >= 0, facts
        assert not self.overpaid, ("the kiosk has paid more than was ordered", facts)
        if self.lacking > 0:
            assert alerts.keys() - {"bank-refund-unbooked"}, ("money is missing in silence", facts)
        elif all(each["status"] != "pending" for each in self.payment.refunds):
            assert alerts.keys() <= ({"bank-refund-unbooked"} if self.lacking else set()), facts
        for told in re.findall(r"refund of ([\d.]+)", alerts.get("bank-refund-failed", "")):
            assert round(float(told) * 100) <= self.lacking, ("staff would pay too much", facts)


async def play(seed, folder):
    journal = await SqlJournal.open(folder / f"{seed}.db")
    try:
        async with ClientSession() as client:
            case = Case(seed, client, journal)
            async with checkout(lambda: case.now_s) as case.stripe:
                await case.play()
                case.judge()
    finally:
        await journal.close()


@pytest.mark.parametrize(
    "seeds", [range(60), pytest.param(range(60, 1_000), marks=pytest.mark.slow)], ids=str
)
async def test_visitor_gets_back_what_was_ordered_or_staff_get_an_alert(seeds, tmp_path):
    for seed in seeds:
        try:
            await play(seed, tmp_path)
        except AssertionError as error:
            error.add_note(f"The seed is {seed}.")
            raise


async def test_judge_notices_a_kiosk_that_overlooks_refunds_in_the_dashboard(tmp_path, monkeypatch):
    def blind(orders, found):
        return usual(orders, Repayments(refunds=tuple(it for it in found.refunds if it.purpose)))

    usual = refunds.compared
    monkeypatch.setattr(refunds, "compared", blind)
    with pytest.raises(AssertionError, match="paid more than was ordered|would pay too much"):  # noqa: PT012, RUF043
        for seed in range(60):
            await play(seed, tmp_path)
