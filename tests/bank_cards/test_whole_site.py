"""Bank cards at a site that runs with `site run`, as its owner and its visitors see them."""

import re
from decimal import Decimal

import pytest

from tangleway.cli.site.sending import ask
from tests.integration.support.whole_site import owner_in, released_sources, wait_for
from tests.support.kiosk.bank_card_site import (
    TOLL,
    add_stripe,
    alerts,
    create,
    document,
    kept_in_books,
    pay,
    table,
    total_on,
)
from tests.support.kiosk.stripe_checkout import KEY, TEST_KEY, checkout_in_thread


@pytest.fixture
def owner(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with checkout_in_thread() as stripe, owner_in(tmp_path) as owner:
        owner.stripe = stripe
        yield owner


@pytest.mark.timeout(300)
def test_test_sale_at_a_real_toll_gate_is_marked_and_later_trouble_raises_alerts(owner):
    create(owner, *TOLL, key=TEST_KEY)
    owner.start()
    assert "is a test key" in owner.said
    trial = pay(owner, "mill-toll")
    assert all("Test mode" in each for each in (*owner.pages, document(owner, f"{trial}/receipt")))
    assert "TEST: no real money" in owner.do("receipt show 1 --data .")
    wait_for(lambda: alerts(owner) == ["bank-test-key"], "the alert about the key")

    owner.stripe.settings(owner.folder, KEY)
    owner.restart()
    assert "test key" not in owner.said
    sale = pay(owner, "mill-toll")
    assert "Test mode" not in "".join([*owner.pages, document(owner, f"{sale}/receipt")])
    assert alerts(owner) == []
    owner.do("site refund 1 --reason trial")
    owner.do("site refund 2 1.00 --reason goodwill")
    assert "Test mode" in document(owner, f"{trial}/credit-note")
    document(owner, f"{sale}/credit-note")

    rows = sorted((each["kind"], each["EUR"], each["given back"]) for each in owner.sales())
    assert rows == [
        *(("refund", "0.00", "1.00"), ("sale", "2.50", "0.00")),
        *(("test", "0.00", "0.00"), ("test refund", "0.00", "0.00")),
    ]
    totals = [(it["EUR"], it["given back"]) for it in table(owner, "sessions export --by month")]
    assert totals == [("2.50", "1.00"), ("0.00", "0.00")]
    listed = owner.ask("sessions list")
    assert (listed["sales"], listed["revenue"]) == (1, 1_500_000)
    sums = r"today 2\.50 € in 1 sale, this week 2\.50 €\nrefunded +today 1\.00 €"
    wait_for(lambda: re.search(sums, owner.attempt("status").stdout), "sums without test money")
    rows = sorted((it["paid"], it["refunded"], it["test"]) for it in table(owner, "kiosk export"))
    assert rows == [
        *(("0.00", "0.00", "-2.50"), ("0.00", "0.00", "2.50")),
        *(("0.00", "1.00", ""), ("2.50", "0.00", "")),
    ]

    owner.stripe.fail_refund(owner.stripe.latest, owner.stripe.latest.refunds[0])
    wait_for(lambda: alerts(owner) == ["bank-refund-failed"], "the alert about the refund")
    owner.stripe.keys.clear()
    assert "Bank cards cannot be used now" in pay(owner, "mill-toll")
    wait_for(lambda: "bank-cards-unavailable" in alerts(owner), "the alert about the expired key")
    assert owner.attempt("status --check").returncode


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_payments_of_0_10_0_are_captured_and_refunded_to_the_cent_after_an_upgrade(owner, tmp_path):
    stripe = owner.stripe
    owner.sources = released_sources("a54fc366", tmp_path / "sources")
    stripe.has_managed_payments = False  # That release works only at an older account.
    owner.create()
    owner.edit('price = "9"', 'price = "200"')
    owner.edit(r'^up_to = "\d+"', 'up_to = "900"')
    add_stripe(owner)
    owner.start()

    def charge(outlet, path):
        owner.do(f"site plug {outlet}")
        owner.until_outlet(
            outlet, r"charging +\S+ +\S+ +\S+ +[2-9]\d*\.\d\d |charging.* \d\d\.\d\d "
        )
        owner.do(f"site unplug {outlet}")
        return total_on(document(owner, f"{path}/receipt"))

    captured = pay(owner, "mill/1")
    first_cost = charge("1", captured)
    printed = re.compile("1 Example Road .* Signed proof")  # The page around it may change.
    (receipt,) = printed.findall(document(owner, f"{captured}/receipt"))
    still_open = pay(owner, "mill/2")
    first, second = stripe.payments.values()
    owner.sources = None
    owner.restart()
    assert (len(first.refunds), second.status) == (1, "requires_capture")

    second_cost = charge("2", still_open)
    assert second.balance == [("charge", second_cost * 100)]
    stripe.refund(first, 100)
    owner.do("site refund 1 1.50 --reason test")
    notes = document(owner, f"{captured}/credit-note")
    assert re.findall(r"Total (\S+) €", notes) == ["-1.00", "-0.50"]
    assert "nothing is due" in owner.do("site refund 1 1.50 --reason test")

    assert [each["amount"] for each in first.refunds[1:]] == [100, 50]
    assert first.kept == first_cost * 100 - 150
    remark = r"You got 1\.50 € back\. .*? Credit note "  # It is not printed.
    today, remarks = re.subn(remark, "", document(owner, f"{captured}/receipt"))
    assert (printed.findall(today), remarks) == ([receipt], 1)
    expected = [(first_cost, 0), (second_cost, 0), (0, 1), (0, Decimal("0.50"))]
    assert [(Decimal(it["EUR"]), Decimal(it["given back"])) for it in owner.sales()] == expected
    rows = table(owner, "kiosk export")
    assert [(Decimal(it["paid"]), Decimal(it["refunded"])) for it in rows] == expected
    assert alerts(owner) == []


@pytest.mark.timeout(300)
def test_charge_with_test_money_is_in_no_sum_of_the_running_site(owner):
    owner.create()
    add_stripe(owner, TEST_KEY)
    owner.start()
    sale = pay(owner, "mill/1")
    owner.do("site plug 1")
    owner.until_charged("1")
    owner.do("site unplug 1")
    assert total_on(document(owner, f"{sale}/receipt")) > 0

    wait_for(lambda: owner.ask("site show")["sales_today"] == 0, "a sum without the test")
    assert "0.00 € today" in owner.do("site show")
    assert set(ask(owner.folder, "history").facts["revenue"].values()) == {0}


def test_emulated_site_in_rupiah_sells_with_a_test_key_and_no_warning(owner):
    create(owner, "--emulated", "--currency", "IDR", "--toll", "150000", key=TEST_KEY)
    owner.start()
    owner.do("site drive gate")
    assert "150,000.00" in document(owner, f"{pay(owner, 'mill-toll')}/receipt")
    assert (owner.stripe.latest.kept, alerts(owner)) == (15_000_000, [])
    assert "test key" not in owner.said


@pytest.mark.parametrize(
    ("name", "value", "standing", "words"),
    [
        ("is_activated", True, "ok", "opened a payment page in live mode"),
        ("is_activated", False, "failed", "cannot make live charges"),
        ("keys", (), "failed", "check the key"),
        ("is_offline", True, "away", "does not answer"),
        ("forbidden", {"GET disputes"}, "warning", "read Disputes"),
    ],
)
def test_doctor_opens_a_payment_page_and_leaves_none_open(owner, name, value, standing, words):
    create(owner, *TOLL)
    setattr(owner.stripe, name, value)
    said = owner.attempt("doctor --site .").stdout
    assert re.search(f"(?m)^{standing} +bank cards", said), said
    assert (words in said, KEY in said) == (True, False)
    pages = [each.status for each in owner.stripe.sessions.values()]
    assert pages == (["expired"] if standing in {"ok", "warning"} else [])


@pytest.mark.timeout(300)
def test_money_that_stripe_returns_after_a_ledger_move_is_in_all_totals_and_documents(owner):
    create(owner, "--emulated", *TOLL)
    owner.start()
    stripe, pages = owner.stripe, []
    for _ in range(6):
        owner.do("site drive gate")
        pages.append(pay(owner, "mill-toll"))
        document(owner, f"{pages[-1]}/receipt")
    never, lost, later, won, prevented, late_win = stripe.payments.values()
    owner.stop()
    owner.do("ledger move data --to data-2")
    owner.start()

    stripe.refund(never, 250)
    stripe.dispute(lost, status="lost")
    stripe.dispute(won)
    stripe.dispute(prevented, status="prevented")
    stripe.dispute(late_win, status="lost")
    said = owner.do("site refund 3 0.50 --reason goodwill")
    assert re.match(r"0.50 € of 2.50 € were refunded for receipt \w+, to the bank card Visa", said)
    assert "is disputed" in owner.attempt("site refund 4 --reason dispute").stderr
    assert "nothing is due" in owner.do("site refund 5 --reason dispute")
    wait_for(lambda: alerts(owner) == ["bank-dispute-open"], "the alert about the dispute")

    stripe.refund(later, 100)
    stripe.close_dispute(won, "won")
    stripe.close_dispute(late_win, "won")
    assert owner.ask("site refund 3 2.50 --reason rest")["ordered"] == 1_000_000
    wait_for(lambda: kept_in_books(owner) == 5 and not alerts(owner), "the right totals")
    assert [each.kept for each in stripe.payments.values()] == [0, 0, 0, 250, 0, 250]
    month, _ = table(owner, "sessions export --by month")
    assert [month[each] for each in ("EUR", "given back", "VAT 19 %")] == ["15.00", "10.00", "0.80"]
    assert all(each["number"] for each in owner.sales())
    sums = r"today 15\.00 € in 6 sales.*\nrefunded +today 10\.00 €"
    wait_for(lambda: re.search(sums, owner.attempt("status").stdout), "the sums of the status")

    listed = owner.ask("sessions list")
    assert (listed["revenue"], listed["refunded"]) == (5_000_000, 10_000_000)
    third = next(each["receipt"] for each in listed["rows"] if each["number"] == "3")
    reasons = [each["refund_reason"] for each in listed["rows"] if each["receipt"] == third]
    assert reasons[1:] == ["goodwill", "refunded in Stripe's dashboard", "rest"]
    shown = owner.do("receipt show 6 --data .")
    assert re.search(
        rf"Correction .*{late_win.disputes[0]['id']}.*Total +2\.50 €", shown, re.DOTALL
    )
    page = document(owner, f"{pages[5]}/credit-note")
    assert re.search("Credit note .* Total -2.50 € .* Refund reversed .* Total 2.50 €", page)
    assert "Total -2.50 €" in document(owner, f"{pages[0]}/credit-note")


@pytest.mark.timeout(300)
def test_refund_during_an_outage_of_stripe_is_paid_later_and_counts_once(owner):
    create(owner, "--emulated", *TOLL)
    owner.start()
    stripe = owner.stripe
    for _ in range(2):
        owner.do("site drive gate")
        document(owner, f"{pay(owner, 'mill-toll')}/receipt")
    first, second = stripe.payments.values()

    stripe.is_offline = True
    assert "only 2.50 € were paid" in owner.attempt("site refund 1 3 --reason outage").stderr
    assert "1.00 € of 2.50 € for receipt" in owner.do("site refund 1 1 --reason outage")
    assert "nothing was refunded" in owner.attempt("site refund 1 1 --reason outage").stderr
    stripe.is_offline = False
    wait_for(lambda: first.kept == 150, "the saved refund")

    stripe.refund(second, 30)
    assert owner.ask("site refund 1 1.50 --reason more")["ordered"] == 500_000
    wait_for(lambda: kept_in_books(owner) == Decimal("3.20"), "the right totals")
    assert (first.kept, second.kept, alerts(owner)) == (100, 220, [])
    notes = sorted(each["given back"] for each in owner.sales() if each["kind"] == "refund")
    assert notes == ["0.30", "0.50", "1.00"]
    sums = r"today 5\.00 € in 2 sales.*\nrefunded +today 1\.80 €"
    wait_for(lambda: re.search(sums, owner.attempt("status").stdout), "the sums of the status")
