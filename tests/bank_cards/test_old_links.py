"""A kiosk that has used payment links returns the payments that still arrive on them."""

import hmac
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tangleway.kiosk.bank import payment_links, stripe
from tests.support.kiosk.bank_card_town import MILL, SECRET, Street, Visitor, open_street
from tests.support.kiosk.stripe_account import Session
from tests.support.old_journals import plant

MARK = hmac.digest(SECRET, b"bank links ", "sha256").hex()[:32]
"""What a1c7b6cc has stored with the links of this kiosk."""


@pytest.fixture
async def street(tmp_path: Path) -> AsyncIterator[Street]:
    async with open_street(tmp_path, MILL) as found:
        yield found


async def upgrade(street: Street) -> None:
    """Start the kiosk again, with the journal entries of one that has used links."""
    await street.kill()
    await plant(
        street.town.journals["kiosk"],
        {
            "kiosk bank links read": b"%d" % street.town.clock.now_us(),
            "kiosk bank offer/0123456789abcdef": b"{}",
        },
    )
    await street.start()


async def on_link(street: Street, mark: str) -> Visitor:
    """Return a phone that has opened a link, for which Stripe has made a session."""
    name = f"cs_live_{len(street.stripe.sessions)}"
    order = {
        "line_items[0][price_data][currency]": "eur",
        "line_items[0][price_data][unit_amount]": "3000",
        "payment_intent_data[capture_method]": "manual",
        "metadata[tangleway_kiosk]": mark,
        "success_url": f"{street.settings.address}/bank?page={name}",
        "expires_at": str(10**12),
    }
    street.stripe.sessions[name] = Session(name, order)
    visitor = await street.visitor()
    await visitor.visit(f"{street.stripe.address}/pay/{name}")
    return visitor


async def until_money(street: Street, *statuses: str) -> None:
    async with street.town.clock.timeout(900):
        while [status for status, _ in await street.stripe.money()] != list(statuses):
            await street.town.clock.sleep(5)


async def test_kiosk_cancels_late_payments_on_its_own_retired_stripe_payment_links_only(
    street: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The payments fill several answers, and Stripe fails at first."""
    monkeypatch.setattr(stripe, "LIST_SIZE", 1)
    monkeypatch.setattr(payment_links, "READING_INTERVAL_US", 10_000_000)
    await upgrade(street)
    street.stripe.faults = [("offline", "cancel")]

    assert "releases the reserved money" in await (await on_link(street, MARK)).pay()
    await (await on_link(street, "another kiosk")).pay(closes="yes")

    await until_money(street, "canceled", "requires_capture")
    assert not await street.town.journals["kiosk"].notes(payment_links.OFFER_NOTE)


@pytest.mark.parametrize("refused", [0, 1])
async def test_failed_cancellation_is_retried_and_delays_no_other_cancellation(
    street: Street, monkeypatch: pytest.MonkeyPatch, refused: int
) -> None:
    monkeypatch.setattr(payment_links, "READING_INTERVAL_US", 10_000_000)
    await upgrade(street)
    street.stripe.faults = [("500", "cancel")] * 1_000
    for _ in range(2):
        await (await on_link(street, MARK)).pay(closes="yes")

    intent = list(street.stripe.sessions.values())[refused].intent
    street.stripe.faults = [("500", f"{intent}/cancel")] * 1_000
    await until_money(street, *("requires_capture" if i == refused else "canceled" for i in (0, 1)))

    street.stripe.faults = []
    await until_money(street, "canceled", "canceled")


async def test_sale_paid_through_a_payment_link_survives_the_upgrade(street: Street) -> None:
    visitor = await street.visitor()
    await visitor.choose_bank()
    (session,) = street.stripe.sessions.values()
    session.order["metadata[tangleway_kiosk]"] = MARK
    await visitor.pay()
    await street.plug()
    await street.until_cost(10)

    await upgrade(street)
    await street.town.clock.sleep(30)

    assert "GET events" in street.stripe.requests
    assert await street.stripe.money() == [("requires_capture", 0)]
    await visitor.load(f"/bank?page={session.id}")
    assert "/sale/" in visitor.address


async def test_kiosk_that_never_used_payment_links_does_not_poll_stripe_events(
    street: Street,
) -> None:
    await street.town.clock.sleep(30)
    assert "GET events" not in street.stripe.requests
