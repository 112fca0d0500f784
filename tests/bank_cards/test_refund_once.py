"""A toll of 2.50 € is refunded by staff, after money has gone back in other ways."""

import sqlite3
from contextlib import closing
from dataclasses import replace

import pytest

from ledger_core import RefusedError
from parking_agent import TollPricing
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.kiosk.bank.refunds import BankRefunds
from tangleway.runtime import Refunds, SqlJournal
from tests.support.kiosk.bank_card_town import CENT, EURO, open_street
from tests.support.town.shops import gate


@pytest.fixture
async def street(tmp_path):
    async with open_street(tmp_path, gate(pricing=TollPricing(classes={"car": 250 * CENT}))) as it:
        it.driver = await it.visitor()
        await it.driver.choose_bank("/at/gate")
        await it.driver.pay()
        await it.driver.until("The toll is paid")
        await it.until_ended()
        yield it


async def order(street, cents):
    given = Refunds(street.shop.runtime)
    entry = max(await street.town.entries("gate"), key=lambda each: each.changed_at_us)
    await given.give_back(entry, cents * CENT, within_s=30)
    await given.close()
    await street.town.clock.sleep(30)


async def book(street, cents):
    """Refund as staff do; the sale counts it, which gives it a credit note."""
    await order(street, cents)
    assert (await street.sale()).refunded == cents * CENT


@pytest.mark.parametrize(("by_hand", "booked"), [(100, 100), (250, 250), (100, 150)])
async def test_booking_a_refund_from_the_dashboard_pays_only_the_rest(street, by_hand, booked):
    street.stripe.refund(street.stripe.latest, by_hand)
    await book(street, booked)
    assert (street.stripe.latest.kept, street.alerts()) == (250 - booked, {})


@pytest.mark.alerts("bank-refund-unbooked")
async def test_booking_less_than_the_dashboard_has_refunded_raises_an_alert(street):
    street.stripe.refund(street.stripe.latest, 100)
    await book(street, 40)
    assert street.stripe.latest.kept == 150
    assert "0.60 € more back" in street.alerts()["bank-refund-unbooked"]


async def test_dashboard_refund_after_a_booked_one_is_not_paid_again_and_staff_learn_its_sum(
    street,
):
    await book(street, 50)
    street.stripe.refund(street.stripe.latest, 100)
    await street.until(street.alerts)
    alert = street.alerts()["bank-refund-unbooked"]
    assert "1.00 € more back than its credit note says: tell your accountant" in alert
    with pytest.raises(RefusedError):
        await order(street, 150)
    assert street.stripe.latest.kept == 100


@pytest.mark.parametrize("status", ["needs_response", "lost", "warning_needs_response"])
async def test_booking_a_disputed_payment_leaves_the_visitor_with_its_sum_once(street, status):
    """An inquiry has moved no money, so the kiosk refunds it."""
    street.stripe.dispute(street.stripe.latest, status=status)
    await book(street, 250)
    assert (street.stripe.latest.kept, street.alerts()) == (0, {})


@pytest.mark.alerts("bank-refund-waiting", "bank-refund-failed")
async def test_rest_of_a_partial_dispute_is_an_alert_until_the_dashboard_has_paid_it(street):
    payment = street.stripe.latest
    street.stripe.dispute(payment, 100)
    await book(street, 250)
    assert "refund of 1.50 €" in street.alerts()["bank-refund-waiting"]
    street.stripe.close_dispute(payment, "won")
    await street.until(lambda: "refund of 2.50 €" in street.alerts().get("bank-refund-failed", ""))
    street.stripe.refund(payment, 250)
    await street.until(lambda: not street.alerts())


async def test_dispute_is_booked_with_an_alert_if_the_key_may_not_read_it(street):
    street.stripe.forbidden.add("GET disputes")
    street.stripe.dispute(street.stripe.latest)
    await book(street, 250)
    assert "read Disputes" in street.alerts()["bank-refund-waiting"]
    street.stripe.forbidden.clear()
    await street.until(lambda: not street.alerts())


async def test_failed_refund_names_only_what_the_visitor_still_lacks(street):
    street.stripe.refund(street.stripe.latest, 100)
    street.stripe.refund_status = "failed"
    await book(street, 250)
    assert "refund of 1.50 €" in street.alerts()["bank-refund-failed"]


async def test_refund_that_cannot_be_ordered_is_an_alert_until_the_key_works_again(street):
    keys, street.stripe.keys = street.stripe.keys, set()
    await order(street, 100)
    await street.until(lambda: "cannot refund 1.00 €" in str(street.alerts()))
    street.stripe.keys = keys
    await street.until(lambda: not street.alerts())
    assert street.stripe.latest.kept == 150


@pytest.mark.parametrize("by_hand", [250, 100])
async def test_refund_that_0_10_0_has_left_to_staff_is_booked_if_the_visitor_has_it(
    street, monkeypatch, by_hand
):
    """Otherwise it stays with them, and is not ordered: they may have paid it in cash."""

    async def refuse(*_):
        raise RefusedError("the provider has not accepted the refund")

    with monkeypatch.context() as released:
        released.setattr(BankPayments, "refund", refuse)
        await order(street, 250)
    await street.kill()
    street.stripe.refund(street.stripe.latest, by_hand)
    await street.start()
    await street.town.clock.sleep(30)
    assert (await street.sale()).refunded == (250 * CENT if by_hand == 250 else 0)
    assert street.stripe.latest.kept == 250 - by_hand


async def test_refund_in_the_table_of_0_10_0_is_still_followed(street):
    payment, file = street.stripe.latest, street.folder / "journal.db"
    await (await SqlJournal.open(file)).close()
    with closing(sqlite3.connect(file)) as old, old:
        old.execute(
            "CREATE TABLE bank_refund (payment_id, purpose, amount, status, since_us, checked_us,"
            " PRIMARY KEY (payment_id, purpose))"
        )
        row = payment.id, 250 * CENT, street.town.clock.now_us()
        old.execute("INSERT INTO bank_refund VALUES (?, 'refund', ?, 'failed', ?, 0)", row)

    journal = await SqlJournal.open(file)
    try:
        runtime = replace(street.shop.runtime, journal=journal, currency=EURO)
        refunds = BankRefunds(runtime, street.payments.provider)
        await refunds.load()
        assert "refund of 2.50 €" in str(refunds.alerts)
        street.stripe.refund(payment, 250)
        await street.town.clock.sleep(10)
        await refunds.check_next()
        assert not refunds.alerts
    finally:
        await journal.close()
