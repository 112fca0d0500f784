"""Refunds from both sides, disputes, failed requests, crashes and restored backups, at random.

The judge reads only Stripe's balance, the file of the book of receipts, and the kiosk's alerts.
Sums are cents.
"""

import random
import re
import sqlite3
from collections import Counter
from contextlib import closing, suppress

import pytest

from ledger_core import RefusedError, UnavailableError
from tangleway.kiosk.bank import bookings, stripe
from tangleway.kiosk.bank.provider import Repayments
from tests.support.kiosk.bank_card_town import CENT
from tests.support.kiosk.bank_office import AUTHORISED, HOUR_S, open_office
from tests.support.kiosk.stripe_account import DAY_S, DISPUTE_STATUSES, UNPAID_REFUNDS, Refusal

FAULTS = ("offline", "429", "500", "late 500", "lost")

NEXT_STATUSES = {
    "warning_needs_response": ["warning_under_review", "warning_closed", "needs_response"],
    "warning_under_review": ["warning_closed", "needs_response"],
    "needs_response": ["under_review", "lost", "won"],
    "under_review": ["lost", "won"],
    "lost": ["won"],
}


class Crash(BaseException):
    """Ends the kiosk at once: nothing in it catches this."""


class Case:
    """Two payments of this site, and one of another site with the same account."""

    def __init__(self, seed, office):
        self.chance, self.office, self.stripe = random.Random(seed), office, office.stripe
        self.story, self.overpaid, self.writes_left = [], 0, None
        self.has_late_failure = False

    async def sell(self):
        chance, office = self.chance, self.office
        self.stripe.exchange_rate = chance.choice([None, None, 1.17])
        self.own = []
        for _ in range(2):
            cost = chance.choice([20, 150, 200, 300, chance.randint(1, 300)])
            if chance.random() < 0.2:
                await self.fail_request()
            payment = await office.sell(cost, is_old=cost >= 50 and chance.random() < 0.3)
            # Without a reason, nothing tells a refund of the released rest from that rest.
            payment.rest = payment.refunds[:1] if payment.received == cost else []
            payment.ordered = payment.most_refunded = 0
            self.own.append(payment)
            if payment.kept == cost and chance.random() < 0.3:
                await self.book_as_released(payment)
        self.foreign = await office.sell_elsewhere(200)
        self.foreign.rest, self.foreign.cost = [], 200
        await office.back_up()

        usual = self.stripe.refund

        def watched(payment, cents, **more):
            refund = usual(payment, cents, **more)
            if "metadata" in more and refund["status"] not in UNPAID_REFUNDS:
                self.overpaid = max(self.overpaid, payment.cost - payment.ordered - payment.kept)
            return refund

        self.stripe.refund = watched

    async def book_as_released(self, payment):
        cents = self.chance.randint(1, payment.cost)
        if self.chance.random() < 0.5:
            self.stripe.refund(payment, cents)
        else:
            self.stripe.dispute(payment, cents, self.chance.choice(["needs_response", "lost"]))
        await self.office.book_as_released(payment, cents)

    def any_payment(self):
        return self.chance.choice([*self.own, *self.own, self.foreign])

    def new_order(self):
        payment = self.chance.choice(self.own)
        sums = [payment.cost, payment.ordered or 1, self.chance.randint(1, payment.cost)]
        cents = self.chance.choice(sums)
        payment.ordered = max(payment.ordered, cents)
        return payment, cents

    async def refund_by_staff(self):
        payment, cents = self.new_order()
        with suppress(RefusedError, UnavailableError):
            await self.office.refund(payment, cents=cents)

    async def refund_by_seller(self):
        payment, cents = self.new_order()
        with suppress(UnavailableError):
            await self.office.payments.refund(payment.number, cents * CENT)

    async def refund_in_dashboard(self):
        payment = self.any_payment()
        sums = [payment.kept, AUTHORISED - payment.cost, self.chance.randint(1, payment.cost)]
        with suppress(Refusal):
            reason = self.chance.choice([None, "requested_by_customer"])
            self.stripe.refund(payment, self.chance.choice(sums), reason=reason)

    async def dispute(self):
        payment = self.any_payment()
        if payment.disputes and (later := NEXT_STATUSES.get(payment.disputes[-1]["status"])):
            self.stripe.close_dispute(payment, self.chance.choice(later))
        elif payment.kept > 0:
            sums = [payment.kept, payment.received, self.chance.randint(1, payment.kept)]
            status = self.chance.choice(sorted(DISPUTE_STATUSES))
            # A dispute that is prevented may have cost nothing.
            has_left = self.chance.random() < 0.7 if status == "prevented" else None
            self.stripe.dispute(payment, self.chance.choice(sums), status, has_left=has_left)

    async def send_refund_back(self):
        payment = self.any_payment()
        paid = [it for it in payment.refunds if it["status"] not in UNPAID_REFUNDS]
        if real := [each for each in paid if each not in payment.rest]:
            status = self.chance.choice(sorted(UNPAID_REFUNDS))
            self.stripe.fail_refund(payment, refund := self.chance.choice(real), status)
            self.has_late_failure |= self.office.now_s > refund["created"] + 89 * DAY_S

    async def fail_request(self):
        self.stripe.faults.append((self.chance.choice(FAULTS), "refunds"))

    async def change_balance(self):
        statuses = ["succeeded", "succeeded", "pending", "requires_action", "failed"]
        self.stripe.refund_status = self.chance.choice(statuses)

    async def change_connection(self):
        self.stripe.is_offline = self.chance.random() < 0.3
        self.stripe.forbidden = {"GET disputes"} if self.chance.random() < 0.3 else set()

    async def wait(self):
        await self.office.wait(self.chance.choice([15, HOUR_S, HOUR_S, DAY_S, 40 * DAY_S]))

    async def crash_soon(self):
        """Let the kiosk die just before or after one of its next writes or requests."""
        self.writes_left = self.chance.randint(0, 8)
        office = self.office

        def count():
            self.writes_left -= 1
            if self.writes_left == -1:
                raise Crash

        def counted(usual):
            async def call(*values, **named):
                count()
                result = await usual(*values, **named)
                count()
                return result

            return call

        office.journal.transact = counted(office.journal.transact)
        office.payments.note_booked = counted(office.payments.note_booked)
        office.payments.provider.refund = counted(office.payments.provider.refund)

    async def play(self):
        office = self.office
        await self.sell()
        steps = [self.refund_by_staff, self.dispute, self.wait] * 3
        steps += [self.refund_in_dashboard, self.send_refund_back, self.fail_request] * 2
        steps += [self.refund_by_seller, self.change_balance, self.change_connection]
        steps += [self.crash_soon, self.crash_soon, office.start, office.back_up, office.restore]
        for step in self.chance.choices(steps, k=24):
            try:
                await step()
            except Crash:
                await office.start()
            self.story.append((step.__name__, *((it.ordered, it.kept) for it in self.own)))
            for each in self.own:
                paid = [it for it in each.refunds if it["status"] not in UNPAID_REFUNDS]
                refunded = sum(it["amount"] for it in paid if it not in each.rest)
                each.most_refunded = max(each.most_refunded, refunded)

        self.writes_left = -1
        self.stripe.is_offline, self.stripe.faults, self.stripe.forbidden = False, [], set()
        for payment in self.own:
            if any(it["status"] in {"needs_response", "under_review"} for it in payment.disputes):
                self.stripe.close_dispute(payment, self.chance.choice(["won", "lost"]))
        for _ in range(2):
            await office.wait(HOUR_S)
        if self.has_late_failure:  # Such old refunds are read only once a day.
            await office.wait(DAY_S)

    def judge(self):
        office = self.office
        assert not self.overpaid, ("the kiosk has paid more than was ordered", self.story)
        assert not office.documents(self.foreign)
        alerts = [str(each) for _, each in office.payments.alerts.problems()]
        for payment in self.own:
            documents = office.documents(payment)
            facts = payment.cost, documents, payment.balance, alerts, self.story
            kept = min(max(payment.kept, 0), payment.cost)
            assert office.booked(payment) == kept, ("the books differ from Stripe", facts)

            sums = Counter()
            for name, total in documents:
                sums[name] -= total
            for each in (*payment.refunds, *payment.disputes):
                assert sums[each["id"]] <= each["amount"], ("it was booked twice", facts)

            excess = payment.received - payment.cost
            promised = max(payment.ordered + excess, payment.most_refunded)
            lacking = promised - (payment.received - payment.kept)
            pattern = rf"refund of ([\d.]+) € for the payment {payment.id} has failed"
            for told in re.findall(pattern, " ".join(alerts)):
                assert round(float(told) * 100) <= lacking, ("staff would pay too much", facts)

        with closing(sqlite3.connect(office.book.file)) as book:
            numbers = book.execute("SELECT series, number FROM document").fetchall()
        assert len(set(numbers)) == len(numbers)


async def play(seed, folder):
    (folder := folder / str(seed)).mkdir()
    async with open_office(folder) as office:
        case = Case(seed, office)
        try:
            await case.play()
            case.judge()
        except AssertionError as error:
            error.add_note(f"The seed is {seed}.")
            raise


@pytest.fixture(autouse=True)
def _short_pages(monkeypatch):
    monkeypatch.setattr(stripe, "LIST_SIZE", 2)


SLOW = [pytest.param(range(it, it + 245), marks=pytest.mark.slow) for it in range(20, 1_000, 245)]


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seeds", [range(20), (176, 470, 595, 854, 861, 980), *SLOW], ids=str)
async def test_books_end_equal_to_stripe_and_nobody_is_paid_twice(seeds, tmp_path):
    for seed in seeds:
        await play(seed, tmp_path)


def without_dashboard(found):
    return sum(each.paid for each in found.refunds if each.purpose)


@pytest.mark.parametrize(
    ("owner", "name", "error", "verdict"),
    [
        (Repayments, "refunded", property(without_dashboard), "paid more|would pay too much"),
        (bookings, "_without_id", lambda *_: [], "differ from Stripe"),
    ],
)
async def test_judge_notices_a_planted_error(owner, name, error, verdict, tmp_path, monkeypatch):
    monkeypatch.setattr(owner, name, error)
    with pytest.raises(AssertionError, match=verdict):  # noqa: PT012
        for seed in range(40):
            await play(seed, tmp_path)
