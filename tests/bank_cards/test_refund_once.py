"""A seller refunds a toll of 2.50 € on the ledger, after money has gone back in other ways."""

import pytest

from ledger_core import RefusedError
from parking_agent import TollPricing
from tangleway.kiosk.bank.payments import BankPayments
from tangleway.runtime import Refunds
from tests.support.kiosk.bank_card_town import CENT, open_street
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
    """Refund on the ledger, and see that the kiosk has passed it on."""
    await order(street, cents)
    assert (await street.sale()).refunded == cents * CENT


@pytest.mark.parametrize(("by_hand", "booked"), [(100, 100), (250, 250), (100, 150)])
async def test_refund_after_one_in_the_dashboard_pays_only_the_rest(street, by_hand, booked):
    street.stripe.refund(street.stripe.latest, by_hand)
    await book(street, booked)
    assert (street.stripe.latest.kept, street.alerts()) == (250 - booked, {})


@pytest.mark.parametrize("status", ["needs_response", "lost", "warning_needs_response"])
async def test_refund_of_a_disputed_payment_leaves_the_visitor_with_its_sum_once(street, status):
    """An inquiry has moved no money, so the kiosk refunds it."""
    street.stripe.dispute(street.stripe.latest, status=status)
    await book(street, 250)
    assert (street.stripe.latest.kept, street.alerts()) == (0, {})


@pytest.mark.alerts("bank-refund-waiting")
@pytest.mark.parametrize(("outcome", "kept"), [("won", 100), ("lost", 150)])
async def test_rest_of_a_partial_dispute_waits_for_its_end(street, outcome, kept):
    payment = street.stripe.latest
    street.stripe.dispute(payment, 100)
    await book(street, 250)
    assert "refund of 1.50 €" in street.alerts()["bank-refund-waiting"]
    street.stripe.close_dispute(payment, outcome)
    await street.until(lambda: "bank-refund-waiting" not in street.alerts())
    await street.town.clock.sleep(30)
    assert payment.kept == kept
    assert [*street.alerts()] == ([] if outcome == "won" else ["bank-refund-failed"])


async def test_refund_waits_for_a_dispute_until_the_key_may_read_it(street):
    street.stripe.forbidden.add("GET disputes")
    street.stripe.dispute(street.stripe.latest, status="prevented")
    await book(street, 250)
    assert "read Disputes" in street.alerts()["bank-refund-waiting"]
    street.stripe.forbidden.clear()
    await street.until(lambda: not street.alerts())
    assert street.stripe.latest.refunds == []


@pytest.mark.alerts("bank-refund-failed")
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
