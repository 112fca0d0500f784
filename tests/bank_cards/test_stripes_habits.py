"""What Stripe does beyond its formats: repeated errors, limits on reads, and its own sentences."""

from dataclasses import replace

import pytest
from structlog.testing import capture_logs

from ledger_core import Currency, InputError
from tangleway.kiosk.bank.setup import bank_payments
from tests.support.kiosk.bank_card_town import Street, Visitor
from tests.support.kiosk.stripe_checkout import KEY


async def charging(street: Street, cents: int) -> Visitor:
    visitor = await street.visitor()
    await visitor.choose_bank()
    await visitor.pay()
    await street.plug()
    await street.until_cost(cents)
    await visitor.until("kWh")
    return visitor


async def stop_and_pay(street: Street, visitor: Visitor) -> None:
    await visitor.tap("Stop")
    await street.until_ended()
    assert await street.stripe.money() == [("succeeded", street.earned())]


def answer_instead(street: Street, change) -> None:
    """Let Stripe do its work, and then answer with `change(method, path, status, answer)`."""
    usual = street.stripe._do

    def changed(request, fields: dict) -> tuple[int, dict]:
        return change(request.method, request.match_info["path"], *usual(request, fields))

    street.stripe._do = changed


def reads(street: Street) -> int:
    return sum(each.startswith("GET") for each in street.stripe.requests)


def alert(street: Street) -> str:
    return " ".join(street.payments.refunds.alerts.values())


@pytest.mark.alerts("bank-refund-unconfirmed")
async def test_failing_refund_keeps_its_idempotency_key_and_alerts_staff(
    street: Street,
) -> None:
    """A cost below the minimum needs a refund, and Stripe repeats an error for its key."""
    visitor = await charging(street, 15)
    street.stripe.faults = [("500", "refunds")]
    await visitor.tap("Stop")
    await street.until_ended()
    await street.until(lambda: street.stripe.requests.count("POST refunds") > 4)
    assert await street.stripe.money() == [("succeeded", 50)], "Stripe may still pay the first one"
    assert "is not confirmed" in alert(street)

    street.stripe.refund(street.stripe.latest, 50 - street.earned())
    await street.until(lambda: not alert(street))
    assert await street.stripe.money() == [("succeeded", street.earned())]


async def test_refund_that_stays_pending_or_fails_later_raises_an_alert(street: Street) -> None:
    def with_status(_method: str, path: str, code: int, answer: dict) -> tuple[int, dict]:
        for refund in answer.get("data", [answer]) if path == "refunds" else ():
            refund["status"] = status
        return code, answer

    visitor, status = await charging(street, 15), "pending"
    answer_instead(street, with_status)
    await stop_and_pay(street, visitor)
    await street.until(lambda: "still pending" in alert(street))
    status = "succeeded"
    await street.until(lambda: not alert(street))
    status = "failed"
    await street.until(lambda: "has failed" in alert(street))
    assert street.stripe.requests.count("POST refunds") == 1


async def test_a_refund_that_was_made_despite_a_server_error_is_not_repeated(
    street: Street,
) -> None:
    visitor = await charging(street, 40)
    answer_instead(street, lambda *each: (500, {}) if each[:2] == ("POST", "refunds") else each[2:])
    await stop_and_pay(street, visitor)
    assert street.stripe.requests.count("POST refunds") == 1


async def test_persistent_capture_errors_cause_few_stripe_read_requests(street: Street) -> None:
    visitor = await charging(street, 60)
    street.stripe.faults = [("500", "capture")] * 1_000
    before = reads(street)
    await visitor.tap("Stop")
    await street.town.clock.sleep(900)
    assert 10 < reads(street) - before < 50


@pytest.mark.parametrize(("reload_s", "most"), [(0, 130), (5, 190)])
async def test_abandoned_checkout_page_causes_few_stripe_read_requests(
    street: Street, reload_s: int, most: int
) -> None:
    """The phone may stay on the kiosk's page, which reloads itself."""
    visitor = await street.visitor()
    await visitor.choose_bank()
    (session,) = street.stripe.sessions.values()
    while session.status == "open":
        await street.town.clock.sleep(reload_s or 60)
        if reload_s:
            await visitor.visit(session.order["cancel_url"])

    assert (count := reads(street)) < most
    await street.town.clock.sleep(120)
    assert reads(street) == count


async def test_log_has_stripes_error_message_and_request_id_but_no_api_key(street: Street) -> None:
    message = f"Name your business first. The key was {KEY}, or rk_live_****x7Qa."
    refusal = 400, {"error": {"message": message}}
    answer_instead(
        street, lambda *each: refusal if each[:2] == ("POST", "checkout/sessions") else each[2:]
    )
    with capture_logs() as logs:
        page = await (await street.visitor()).choose_bank()

    (line,) = (each for each in logs if "request_id" in each)
    assert line["explanation"] == "Name your business first. The key was (the key), or (the key)."
    assert line["request_id"] == f"req_{len(street.stripe.requests)}"
    assert "rk_" not in str(logs)
    assert "business" not in page


@pytest.mark.parametrize("read_only", ["payment_intents", "refunds", None])
async def test_a_key_that_can_only_read_is_reported_at_the_start(
    street: Street, read_only: str | None
) -> None:
    def forbid(method: str, path: str, *answer: object) -> tuple:
        return (403, {}) if (method, path.partition("/")[0]) == ("POST", read_only) else answer

    await street.kill()
    answer_instead(street, forbid)
    with capture_logs() as logs:
        await street.start()
        await street.town.clock.sleep(30)
    assert ("permissions" in str(logs), "Stripe" in str(logs)) == (bool(read_only),) * 2


async def test_a_payment_without_card_details_is_captured(street: Street) -> None:
    """Stripe's wallet Link names neither a card nor the end of the authorisation."""

    def without_card(_method: str, _path: str, status: int, answer: dict) -> tuple[int, dict]:
        if isinstance(charge := answer.get("latest_charge"), dict):
            charge["payment_method_details"] = {"type": "link"}
        return status, answer

    answer_instead(street, without_card)
    await stop_and_pay(street, await charging(street, 70))


async def test_manual_capture_in_stripes_dashboard_still_ends_with_the_right_amount(
    street: Street,
) -> None:
    visitor = await charging(street, 70)
    street.stripe.capture(street.stripe.latest, 3_000)
    await stop_and_pay(street, visitor)


async def test_a_currency_without_cents_at_stripe_is_refused(street: Street) -> None:
    runtime = replace(street.shop.runtime, currency=Currency("MGA"))
    with pytest.raises(InputError, match="Stripe counts MGA without cents"):
        await bank_payments(street.settings, runtime, street.cards).__aenter__()
