"""The books follow Stripe's refunds and disputes, whoever has begun them. Sums are cents."""

import sqlite3
from contextlib import closing
from types import SimpleNamespace

import pytest
from structlog.testing import capture_logs

from ledger_core import InputError, RefusedError, UnavailableError
from tangleway.alerts.problem import Severity
from tangleway.kiosk import stored_bank_payments
from tangleway.runtime.accounts import ReceiptBook
from tests.support.kiosk.bank_card_town import CENT
from tests.support.kiosk.bank_office import HOUR_S, open_office
from tests.support.kiosk.stripe_account import DAY_S, DISPUTE_STATUSES


@pytest.fixture
async def office(tmp_path):
    async with open_office(tmp_path) as found:
        yield found


@pytest.fixture
def stripe(office):
    return office.stripe


@pytest.fixture
async def payment(office):
    """Return a payment of 2.50 €, after the kiosk's first reading."""
    sold = await office.sell(250)
    await office.wait(1)
    return sold


def orders(stripe):
    return stripe.requests.count("POST refunds")


async def test_each_refund_in_the_dashboard_gets_a_credit_note_within_an_hour(
    office, stripe, payment
):
    first, second = stripe.refund(payment, 100), stripe.refund(payment, 30)
    for _ in range(2):
        await office.wait(HOUR_S)
        assert office.documents(payment)[1:] == [(first["id"], -100), (second["id"], -30)]
        await office.start()
    assert (orders(stripe), office.alerts()) == (0, {})


async def test_kiosk_without_news_reads_two_lists_an_hour(office, stripe, payment):
    stripe.refund(payment, 100)
    stripe.requests.clear()
    for _ in range(12):
        await office.wait(HOUR_S // 6)
    assert stripe.requests == ["GET refunds", "GET disputes"] * 2


async def test_refunds_of_weeks_offline_are_found_among_other_sites_on_many_pages(
    office, stripe, payment
):
    other = await office.sell_elsewhere(300)
    stripe.refund(payment, 40)
    for _ in range(250):
        stripe.refund(other, 1)
    stripe.dispute(other)
    office.now_s += 120 * DAY_S
    await office.start()
    await office.wait(1)
    assert (office.booked(payment), office.alerts()) == (210, {})


async def test_payment_whose_sale_was_deleted_is_still_booked_and_refunded(office, stripe, payment):
    await office.payments.forget(payment.number)
    await office.wait(200 * DAY_S)
    await office.refund(payment, cents=50)
    stripe.dispute(payment, status="lost")
    await office.wait()
    (record,) = stored_bank_payments(office.folder)
    assert (office.booked(payment), record.refunded) == (0, 250 * CENT)


async def test_refund_before_the_receipt_is_booked_when_that_is_issued(office, stripe):
    parked = await office.sell(250, has_receipt=False)
    stripe.refund(parked, 100)
    await office.wait()
    office.issue_receipt(parked)
    await office.wait(60)
    assert office.booked(parked) == 150


@pytest.mark.parametrize("has_left", [False, True])
@pytest.mark.parametrize("status", sorted(DISPUTE_STATUSES))
async def test_closed_dispute_is_booked_by_its_balance_transactions(
    office, stripe, payment, status, has_left
):
    stripe.dispute(payment, status=status, has_left=has_left)
    await office.wait()
    is_closed = status in {"won", "lost", "prevented", "warning_closed"}
    assert office.booked(payment) == (0 if is_closed and has_left else 250)
    assert [*office.alerts()] == (["bank-dispute-open"] if "needs_response" in status else [])


@pytest.mark.alerts("bank-dispute-open")
@pytest.mark.cures("bank-dispute-open")
@pytest.mark.parametrize("answer", ["under_review", "lost"])
async def test_dispute_is_an_alert_until_it_is_answered_or_accepted(
    office, stripe, payment, answer
):
    stripe.dispute(payment)
    await office.wait()
    assert f"disputes 2.50 € of the payment {payment.id}" in office.alerts()["bank-dispute-open"]
    stripe.close_dispute(payment, answer)
    await office.wait()
    assert office.alerts() == {}


@pytest.mark.parametrize("exchange_rate", [None, 1.17])
async def test_dispute_that_is_won_late_gets_a_correction_and_no_alert(
    office, stripe, payment, exchange_rate
):
    stripe.exchange_rate = exchange_rate
    name = stripe.dispute(payment, status="lost")["id"]
    assert (await office.refund(payment)).ordered == 0
    await office.wait(150 * DAY_S)
    stripe.exchange_rate = exchange_rate and 1.09
    stripe.close_dispute(payment, "won")
    await office.wait()
    assert office.documents(payment) == [(None, 250), (name, -250), (name, 250)]
    taxes = [each.content.taxes[0].amount // CENT for each in office.book.of_sale(payment.number)]
    assert (taxes, orders(stripe), office.alerts()) == ([40, -40, 40], 0, {})


async def test_corrections_keep_their_sale_and_numbers_when_books_are_joined(
    office, stripe, payment
):
    stripe.dispute(payment, status="lost")
    await office.wait()
    stripe.close_dispute(payment, "won")
    await office.refund(payment)
    joined = ReceiptBook(office.folder / "joined")
    for _ in range(2):
        joined.adopt(office.book)
    documents = joined.of_session(payment.number * 12)
    assert documents == office.book.of_sale(payment.number)
    assert [(each.number, each.refunded // CENT) for each in documents] == [
        (1, 0),
        (2, 250),
        (3, 0),
        (4, 250),
    ]


@pytest.mark.cures("bank-refund-failed")
@pytest.mark.parametrize("is_by_staff", [False, True])
@pytest.mark.parametrize("remedy", ["site refund", "dashboard"])
async def test_failed_refund_gets_a_correction_and_either_remedy_ends_its_alert(
    office, stripe, payment, is_by_staff, remedy
):
    other = await office.sell(200)
    if is_by_staff:
        await office.refund(payment, cents=100)
    else:
        stripe.refund(payment, 100)
    await office.wait(20 * DAY_S)
    stripe.fail_refund(payment, payment.refunds[0])
    await office.wait()
    assert office.booked(payment) == 250
    assert "refund of 1.00 €" in office.alerts()["bank-refund-failed"]

    if remedy == "dashboard":
        stripe.refund(payment, 100)
    else:
        await office.refund(payment, cents=100)
    await office.wait()
    assert [total for _, total in office.documents(payment)] == [250, -100, 100, -100]
    assert (payment.kept, office.alerts()) == (150, {})
    assert (other.kept, office.booked(other)) == (200, 200)


async def test_failed_refund_that_was_replaced_meanwhile_raises_no_alert(office, stripe, payment):
    refund = stripe.refund(payment, 100)
    await office.wait()
    stripe.fail_refund(payment, refund)
    stripe.refund(payment, 100)
    await office.wait()
    assert (office.booked(payment), office.alerts()) == (150, {})


@pytest.mark.parametrize(("cost", "is_old"), [(20, False), (100, True), (150, True)])
async def test_excess_of_a_capture_and_released_rest_get_no_credit_note(
    office, stripe, cost, is_old
):
    sold = await office.sell(cost, is_old=is_old)
    await office.wait()
    assert (len(sold.refunds), office.documents(sold)) == (1, [(None, cost)])
    await office.refund(sold)
    assert (sold.kept, office.documents(sold)[1:]) == (0, [(sold.refunds[1]["id"], -cost)])


async def test_dispute_about_more_than_was_kept_is_booked_up_to_the_receipt(
    office, stripe, payment
):
    stripe.refund(payment, 100)
    stripe.dispute(payment, 250, "lost")
    await office.wait()
    assert [total for _, total in office.documents(payment)] == [250, -100, -150]


async def test_receipt_with_several_payments_keeps_what_0_11_0_has_booked_for_each(office, stripe):
    entry, way_out = [await office.sell(100, has_receipt=False) for _ in range(2)]
    office.issue_receipt(entry, way_out, by_prepaid_card=70)
    stripe.refund(entry, 60)
    await office.book_as_released(entry, 60, on=way_out)
    await office.start()
    name = stripe.refund(way_out, 60)["id"]
    for _ in range(2):
        await office.wait()
        assert office.documents(way_out) == [(None, 270), (None, -60), (name, -60)]
        await office.start()


@pytest.mark.alerts("bank-disputes-unread")
@pytest.mark.cures("bank-disputes-unread")
async def test_key_that_may_not_read_disputes_gives_one_warning_and_refunds_are_booked(
    office, stripe, payment
):
    stripe.forbidden.add("GET disputes")
    stripe.refund(payment, 100)
    stripe.dispute(payment, status="lost")
    with capture_logs() as logs:
        for _ in range(3):
            await office.wait()
    assert [each["log_level"] for each in logs].count("warning") == 1
    ((_, problem),) = office.books.alerts().problems()
    assert (problem.kind, problem.severity) == ("bank-disputes-unread", Severity.WARNING)
    assert office.booked(payment) == 150
    with pytest.raises(RefusedError, match="read Disputes"):
        await office.refund(payment)

    stripe.forbidden.clear()
    await office.wait()
    assert (office.booked(payment), office.alerts(), orders(stripe)) == (0, {}, 0)


@pytest.mark.alerts("bank-books-behind")
@pytest.mark.cures("bank-books-behind")
async def test_hour_with_an_expired_key_is_an_alert_until_a_new_one_is_saved(
    office, stripe, payment
):
    stripe.keys = {"rk_live_new"}
    stripe.refund(payment, 100)
    await office.wait()
    assert office.alerts() == {}
    await office.wait()
    assert "check the key in stripe_key_file" in office.alerts()["bank-books-behind"]

    office.key = "rk_live_new"
    await office.start()
    await office.wait(1)
    assert (office.booked(payment), office.alerts()) == (150, {})


async def test_outage_of_stripe_is_caught_up_within_ten_minutes(office, stripe, payment):
    stripe.is_offline = True
    stripe.refund(payment, 100)
    for _ in range(3):
        await office.wait()
    stripe.is_offline = False
    await office.wait(600)
    assert (office.booked(payment), office.alerts()) == (150, {})


async def test_staff_refund_several_times_and_each_command_pays_only_the_difference(
    office, stripe, payment
):
    stripe.refund(payment, 30)
    done = [await office.refund(payment, cents=each) for each in (50, 50, 20, 120, None, None)]
    assert [each.ordered // CENT for each in done] == [20, 0, 0, 70, 130, 0]
    assert [total for _, total in office.documents(payment)] == [250, -30, -20, -70, -130]
    assert (payment.kept, orders(stripe)) == (0, 3)


async def test_receipt_that_a_prepaid_card_has_paid_in_part_is_left_to_the_ledger(
    office, stripe, payment
):
    by_prepaid_card = SimpleNamespace(number="9")
    assert await office.refund(payment, by_prepaid_card) is None
    await office.payments.forget(payment.number)
    with pytest.raises(RefusedError, match="no longer has this sale"):
        await office.refund(payment, by_prepaid_card)
    assert orders(stripe) == 0


async def test_refund_of_a_stay_is_divided_among_its_payments(office, stripe):
    entry, way_out = [await office.sell(100, has_receipt=False) for _ in range(2)]
    office.issue_receipt(entry, way_out)
    stripe.refund(way_out, 30)
    for _ in range(2):
        await office.refund(entry, way_out, cents=150)
    assert (entry.kept, way_out.kept, office.booked(way_out)) == (0, 50, 50)


@pytest.mark.parametrize(
    ("status", "cents", "error", "words"),
    [
        ("", 251, RefusedError, "only 2.50 € were paid"),
        ("", 0, InputError, "cannot be refunded"),
        ("needs_response", 250, RefusedError, "the payment is disputed"),
        ("lost", 250, RefusedError, "after a lost dispute"),
    ],
)
async def test_impossible_refund_is_refused_and_never_paid_later(
    office, stripe, payment, status, cents, error, words
):
    if status:
        stripe.dispute(payment, 100, status)
    with pytest.raises(error, match=words):
        await office.refund(payment, cents=cents)
    if status:
        stripe.close_dispute(payment, "won")
    await office.wait()
    assert (office.booked(payment), orders(stripe), office.alerts()) == (250, 0, {})


@pytest.mark.parametrize("fault", ["offline", "429", "lost"])
async def test_refund_without_an_answer_is_paid_once_after_a_restart(
    office, stripe, payment, fault
):
    stripe.faults = [(fault, "refunds")]
    with pytest.raises(UnavailableError, match="safe to repeat"):
        await office.refund(payment, cents=100)
    await office.start()
    await office.wait(15)
    assert (await office.refund(payment, cents=100)).ordered == 0
    assert (payment.kept, office.booked(payment), office.alerts()) == (150, 150, {})


async def test_unconfirmed_refund_is_requested_with_one_key_even_after_a_restored_backup(
    office, stripe, payment
):
    await office.back_up()
    stripe.faults = [("500", "refunds")]
    for step in office.start, office.restore, office.start:
        with pytest.raises(UnavailableError, match="do not pay"):
            await office.refund(payment, cents=100)
        await step()
    assert payment.refunds == [], "Stripe may still pay the first request"

    before = orders(stripe)
    await office.wait(DAY_S + 2 * HOUR_S)
    assert (orders(stripe), [*office.alerts()]) == (before, ["bank-refund-unconfirmed"])
    await office.refund(payment, cents=100)
    assert (payment.kept, office.alerts()) == (150, {})


@pytest.mark.parametrize(
    ("status", "dispute", "alerts"),
    [("failed", "", ["bank-refund-failed"]), ("failed", "won", []), ("disputed", "won", [])],
)
async def test_order_in_the_table_of_0_10_0_is_followed_but_not_paid_again(
    office, stripe, payment, status, dispute, alerts
):
    await office.book_as_released(payment, 250)
    if dispute:
        stripe.dispute(payment)
        stripe.close_dispute(payment, dispute)
    await office.stop()
    with closing(sqlite3.connect(office.folder / "journal.db")) as old, old:
        old.execute(
            "CREATE TABLE bank_refund (payment_id, purpose, amount, status, since_us, checked_us,"
            " PRIMARY KEY (payment_id, purpose))"
        )
        row = payment.id, 250 * CENT, status, (office.now_s - DAY_S) * 10**6
        old.execute("INSERT INTO bank_refund VALUES (?, 'refund', ?, ?, ?, 0)", row)
        old.execute("PRAGMA user_version = 3")

    await office.start()
    assert not (dispute and office.alerts())
    await office.wait(15)
    assert ([*office.alerts()], orders(stripe), office.booked(payment)) == (alerts, 0, 250)
