"""A site that 0.11.0 has left with booked and unbooked refunds upgrades to right totals."""

import os
from decimal import Decimal

import pytest

from tests.integration.support.whole_site import owner_in, released_sources, wait_for
from tests.released.releases import record_file
from tests.released.sites import put_folders_back
from tests.support.kiosk.bank_card_site import alerts, document, kept_in_books, pay, table
from tests.support.kiosk.stripe_account import Session
from tests.support.kiosk.stripe_checkout import checkout_in_thread


def repeat_payment(stripe, left):
    """Recreate a payment at Stripe, with its refunds and disputes."""
    page = stripe.sessions[left["page"]["id"]] = Session(left["page"]["id"], left["page"]["order"])
    payment = stripe.authorise(page, left["id"])
    stripe.capture(payment, 250)
    for each in left["refunds"]:
        stripe.refund(payment, each["amount"], reason=each["reason"], metadata=each["metadata"])
    for each in left["disputes"]:
        stripe.dispute(payment, each["amount"], each["status"])


@pytest.fixture
def owner(tmp_path, monkeypatch):
    """Return the owner of the site that `bank_refunds.py` has recorded."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with checkout_in_thread() as stripe, owner_in(tmp_path) as owner:
        owner.stripe = stripe
        record = record_file("bank_refunds", "00e2073c")
        owner.facts = put_folders_back(record, owner.folder, home=tmp_path)
        owner.edit(r"^stripe_address = .*", f'stripe_address = "{stripe.address}"')
        for each in owner.facts["payments"]:
            repeat_payment(stripe, each)
        owner.attempt("ledger confirm-clock")  # The last payment may be more than a day old.
        yield owner


@pytest.mark.timeout(300)
def test_only_what_0_11_0_has_not_booked_is_booked_and_a_rollback_keeps_the_numbers(
    owner, tmp_path
):
    stripe, before = owner.stripe, owner.facts["sales"]
    _, unbooked, twice, _, lost, still_open = stripe.payments.values()
    assert (owner.sales(), kept_in_books(owner)) == (before, Decimal("8.50"))
    owner.start()
    wait_for(lambda: kept_in_books(owner) == Decimal("4.10"), "the missing credit notes")
    wait_for(lambda: alerts(owner) == ["bank-dispute-open"], "the alert about the dispute")
    assert owner.sales()[: len(before)] == before
    rows = [it for it in table(owner, "kiosk export") if it["refund id"]]
    assert {it["refund id"]: it["refunded"] for it in rows} == {
        unbooked.refunds[0]["id"]: "0.70",
        twice.refunds[1]["id"]: "1.20",
        lost.disputes[0]["id"]: "2.50",
    }

    stripe.close_dispute(still_open, "won")
    owner.restart()
    wait_for(lambda: kept_in_books(owner) == Decimal("6.60"), "the correction")
    assert sum(each.kept for each in stripe.payments.values()) == 660
    exported = table(owner, "kiosk export")
    assert sum(Decimal(it["paid"]) - Decimal(it["refunded"]) for it in exported) == Decimal("6.60")
    assert (alerts(owner), "POST refunds" in stripe.requests) == ([], False)

    owner.stop()
    released = released_sources("00e2073cf", tmp_path / "sources")
    owner.start(env=os.environ | {"PYTHONPATH": str(released)})
    owner.do("site drive gate")
    assert "Number 15 " in document(owner, f"{pay(owner, 'mill-toll')}/receipt")
    owner.restart()
    assert [each["number"] for each in owner.sales()] == [str(each) for each in range(1, 16)]
    assert kept_in_books(owner) == Decimal("9.10")
