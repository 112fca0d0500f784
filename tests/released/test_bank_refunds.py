"""A site that a release has left with booked and unbooked refunds upgrades to right totals."""

from decimal import Decimal

import pytest

from tests.integration.support.whole_site import owner_in, wait_for
from tests.released.releases import newest_first, record_file
from tests.released.sites import put_folders_back
from tests.support.kiosk.bank_card_site import alerts, document, kept_in_books, pay, table
from tests.support.kiosk.stripe_account import Session
from tests.support.kiosk.stripe_checkout import checkout_in_thread
from tests.support.shares import slow_after

RECORDED = {
    "00e2073c": (Decimal("8.50"), 14),
    "ed52550f": (Decimal("13.50"), 15),
    "44cc46f3": (Decimal("13.50"), 15),
}
"""The money in a recording's books, and its documents once everything is booked."""

UNBOOKED = Decimal("4.40")
"""The two refunds and the lost dispute that each recording lacks."""


def recorded_columns(sales, recorded):
    """Return the first rows of an export, without the columns that were added since."""
    return [{key: new[key] for key in old} for new, old in zip(sales, recorded, strict=False)]


def repeat_payment(stripe, left):
    """Recreate a payment at Stripe, with its refunds and disputes."""
    page = stripe.sessions[left["page"]["id"]] = Session(left["page"]["id"], left["page"]["order"])
    payment = stripe.authorise(page, left["id"])
    stripe.capture(payment, 250)
    for each in left["refunds"]:
        stripe.refund(payment, each["amount"], reason=each["reason"], metadata=each["metadata"])
    for each in left["disputes"]:
        stripe.dispute(payment, each["amount"])
        stripe.close_dispute(payment, each["status"])
    for key in ("refunds", "disputes"):  # The books know them by their ids.
        for new, old in zip(getattr(payment, key), left[key], strict=True):
            stripe._order[old["id"]] = stripe._order.pop(new["id"])
            new["id"] = old["id"]


@pytest.fixture
def owner(release, tmp_path, monkeypatch):
    """Return the owner of the site that `bank_refunds.py` has recorded."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with checkout_in_thread() as stripe, owner_in(tmp_path) as owner:
        owner.stripe = stripe
        record = record_file("bank_refunds", release)
        owner.facts = put_folders_back(record, owner.folder, home=tmp_path)
        owner.edit(r"^stripe_address = .*", f'stripe_address = "{stripe.address}"')
        for each in owner.facts["payments"]:
            repeat_payment(stripe, each)
        owner.attempt("ledger confirm-clock")  # The last payment may be more than a day old.
        yield owner


@pytest.mark.timeout(300)
@pytest.mark.parametrize("release", slow_after(1, newest_first("bank_refunds")))
def test_only_what_a_release_has_not_booked_is_booked_and_the_numbers_continue(owner, release):
    stripe, before = owner.stripe, owner.facts["sales"]
    _, unbooked, twice, _, lost, still_open, *_ = stripe.payments.values()
    kept, documents = RECORDED[release]
    assert (recorded_columns(owner.sales(), before), kept_in_books(owner)) == (before, kept)
    owner.start()
    wait_for(lambda: kept_in_books(owner) == kept - UNBOOKED, "the missing credit notes")
    wait_for(lambda: alerts(owner) == ["bank-dispute-open"], "the alert about the dispute")
    assert recorded_columns(owner.sales(), before) == before
    rows = [it for it in table(owner, "kiosk export") if it["refund id"]]
    assert {it["refund id"]: it["refunded"] for it in rows[-3:]} == {
        unbooked.refunds[0]["id"]: "0.70",
        twice.refunds[1]["id"]: "1.20",
        lost.disputes[0]["id"]: "2.50",
    }

    stripe.close_dispute(still_open, "won")
    at_stripe = Decimal(sum(each.kept for each in stripe.payments.values())) / 100
    assert at_stripe == Decimal("2.50") * len(stripe.payments) - Decimal("8.40")
    owner.restart()
    wait_for(lambda: (kept_in_books(owner), alerts(owner)) == (at_stripe, []), "the won dispute")
    exported = table(owner, "kiosk export")
    assert sum(Decimal(it["paid"]) - Decimal(it["refunded"]) for it in exported) == at_stripe
    assert "POST refunds" not in stripe.requests

    owner.do("site drive gate")
    assert f"Number {documents + 1} " in document(owner, f"{pay(owner, 'mill-toll')}/receipt")
    assert [int(each["number"]) for each in owner.sales()] == list(range(1, documents + 2))
    assert kept_in_books(owner) == at_stripe + Decimal("2.50")
