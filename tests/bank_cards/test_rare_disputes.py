"""Disputes that Stripe's documents describe as rare, and repeated refunds. Sums are cents."""

from types import SimpleNamespace

import pytest

from ledger_core import RefusedError
from tangleway.accounting.bank_accounts import bank_payments_table
from tests.support.kiosk.bank_card_town import CENT
from tests.support.kiosk.bank_office import open_office
from tests.support.kiosk.stripe_account import DAY_S


@pytest.fixture
async def office(tmp_path):
    async with open_office(tmp_path) as found:
        yield found


def kept_in_export(office):
    settings = SimpleNamespace(data=office.folder, records="")
    table = bank_payments_table(settings, since=None, until=None)
    rows = [dict(zip(table.head, each, strict=True)) for each in table.rows]
    return sum(100 * (each["paid"] - each["refunded"]) for each in rows)


@pytest.mark.parametrize(("rate", "later_rate"), [(None, None), (1.1, 1.1), (1.1, 1.4)])
async def test_partly_won_dispute_is_booked_with_what_stripe_has_kept(office, rate, later_rate):
    stripe, payment = office.stripe, await office.sell(250)
    stripe.exchange_rate = rate
    stripe.refund(payment, 50)
    stripe.dispute(payment, 250, "lost")
    stripe.exchange_rate = later_rate
    stripe.win_partly(payment, 50)
    await office.wait()
    assert (payment.kept, office.booked(payment), office.alerts()) == (0, 0, {})


@pytest.mark.alerts("bank-sum-unbooked")
async def test_dispute_above_its_payment_is_an_alert_for_a_week_and_stays_in_the_export(office):
    payments = [await office.sell(250) for _ in range(3)]
    office.stripe.dispute(payments[-1], 750, "lost")
    for _ in range(2):
        await office.wait(3 * DAY_S)
        assert [office.booked(each) for each in payments] == [250, 250, 0]
        words = f"taken 5.00 € more than the receipt of the payment {payments[-1].id}"
        assert words in office.alerts()["bank-sum-unbooked"]
        await office.start()
    await office.wait(5 * DAY_S)
    assert (office.alerts(), kept_in_export(office)) == ({}, 0)


async def test_lost_dispute_of_a_refunded_payment_is_an_alert_until_it_is_won(office):
    payment = await office.sell(250)
    await office.refund(payment)
    office.stripe.dispute(payment, 250, "under_review")
    await office.wait(60 * DAY_S)
    assert office.alerts() == {}

    office.stripe.close_dispute(payment, "lost")
    await office.wait()
    assert "taken 2.50 € more" in office.alerts()["bank-sum-unbooked"]
    assert (office.booked(payment), kept_in_export(office), payment.kept) == (0, -250, -250)

    office.stripe.close_dispute(payment, "won")
    await office.wait()
    assert (office.booked(payment), kept_in_export(office), office.alerts()) == (0, 0, {})


async def test_two_partial_disputes_are_both_booked(office):
    payment = await office.sell(250)
    for cents in (100, 50):
        office.stripe.dispute(payment, cents, "lost")
    await office.wait()
    assert (office.booked(payment), office.alerts()) == (100, {})


async def test_dispute_is_booked_when_it_is_lost_after_200_days_among_foreign_refunds(office):
    stripe, payment = office.stripe, await office.sell(250)
    stripe.dispute(payment, status="under_review")
    other = await office.sell_elsewhere(300)
    for _ in range(250):
        stripe.refund(other, 1)
    await office.wait(200 * DAY_S)
    stripe.close_dispute(payment, "lost")
    await office.wait()
    assert (office.booked(payment), office.alerts()) == (0, {})


async def test_refund_that_fails_after_25_days_is_corrected(office):
    payment = await office.sell(250)
    refund = office.stripe.refund(payment, 250)
    await office.wait(25 * DAY_S)
    office.stripe.fail_refund(payment, refund)
    await office.wait()
    assert (office.booked(payment), [*office.alerts()]) == (250, ["bank-refund-failed"])


@pytest.mark.cures("bank-dispute-open")
async def test_inquiry_advises_a_refund_which_ends_it(office):
    payment = await office.sell(250)
    office.stripe.dispute(payment, status="warning_needs_response")
    await office.wait()
    assert "inquiry about 2.50 €" in office.alerts()["bank-dispute-open"]
    assert "refund its whole receipt" in office.alerts()["bank-dispute-open"]

    assert (await office.refund(payment)).ordered == 250 * CENT
    office.stripe.close_dispute(payment, "warning_closed")
    await office.wait()
    assert (payment.kept, office.booked(payment), office.alerts()) == (0, 0, {})


@pytest.mark.parametrize("cents", [100, 60])
async def test_refund_saved_on_the_ledger_is_ordered_after_a_refused_one(office, cents):
    stripe, payment = office.stripe, await office.sell(250)
    stripe.refund_status = "failed"
    with pytest.raises(RefusedError, match="has not paid the refund"):
        await office.refund(payment, cents=100)

    stripe.refund_status = "succeeded"
    await office.payments.refund(payment.number, cents * CENT)
    await office.wait()
    assert (payment.kept, office.booked(payment), office.alerts()) == (250 - cents,) * 2 + ({},)


async def test_failed_refund_from_the_ledger_is_not_ordered_again_after_a_restart(office):
    stripe, payment = office.stripe, await office.sell(250)
    stripe.refund_status = "failed"
    for _ in range(2):
        await office.payments.refund(payment.number, 100 * CENT)
        await office.start()
    assert stripe.requests.count("POST refunds") == 1
