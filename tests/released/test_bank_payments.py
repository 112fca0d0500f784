"""A bank payment that a released kiosk has left unfinished is captured once, and exactly."""

import json
from base64 import b64decode, b64encode
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import patch

import pytest

from charger_agent.drivers.simulated import SimulatedCharger
from tests.released.releases import recorded
from tests.released.stored_town import town_of
from tests.support.kiosk.bank_card_town import FUNDS, MILL, Street, Visitor
from tests.support.kiosk.stripe_account import OLD_VERSION, Session
from tests.support.kiosk.stripe_checkout import Checkout, checkout
from tests.support.patience import beside
from tests.support.town import memory_ledger
from tests.support.town.shops import open_shop
from tests.support.town.town import Town

LEFT = recorded("bank_payments")
"""Recorded by `bank_payments.py` with each release."""


def stages(*beginnings: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("left", [name for name in LEFT if name.startswith(beginnings)])


def repeat_payment(stripe: Checkout, left: dict) -> None:
    """Recreate the page and the payment at Stripe."""
    # With a link's mark, the repeated payment would be reported as a second one.
    order = {key: value for key, value in left["page"]["order"].items() if "metadata" not in key}
    page = stripe.sessions[left["page"]["id"]] = Session(left["page"]["id"], order)
    if left["intent"]:
        stripe.authorise(page, left["intent"])
        page.paid_s = left["page"]["paid_s"]
    for status, cents in left["money"]:
        if status == "succeeded":
            stripe.capture(stripe.latest, cents, OLD_VERSION)


@pytest.fixture
async def upgraded(
    left: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> AsyncIterator[tuple[Street, Visitor, str]]:
    """Return today's agents with a stage's data, the visitor's phone, and the sale's page."""
    monkeypatch.setattr(SimulatedCharger, "capabilities", frozenset())
    with patch.object(memory_ledger, "SUPPLY", FUNDS):
        town = Town(speed=1.0)
    async with checkout(lambda: town.clock.now_us() / 1e6) as stripe:
        street = Street(town, stripe, tmp_path, MILL.name)
        old_addresses = LEFT[left]["addresses"]
        moved = dict(zip(old_addresses, (street.settings.address, stripe.address), strict=True))
        moved["cs_test_"] = "cs_live_"  # The payments were recorded with a test key.
        saved = json.loads(replaced(json.dumps(LEFT[left]), moved))
        for name, text in saved["receipts"].items():
            (tmp_path / name).write_text(text)

        async with street.phones, street.seller:
            visitor = await street.visitor()
            visitor._session.cookie_jar.update_cookies(saved["cookies"])
            repeat_payment(stripe, saved)
            notes = saved["journals"]["kiosk"]["notes"]
            for name in [each for each in notes if each.startswith(("kiosk bank", "kiosk sale"))]:
                notes[name] = b64encode(replaced(b64decode(notes[name]).decode(), moved).encode())
                notes[name] = notes[name].decode()
            (payment,) = (each for each in notes if each.startswith("kiosk bank payment/"))
            await town_of(saved, town, outage_s=5)

            async with beside(street.pass_time()):
                street.shop = await street.seller.enter_async_context(open_shop(town, MILL))
                await street.start()
                try:
                    yield street, visitor, f"/sale/{payment.rpartition('/')[2]}"
                finally:
                    await street.kill()
                    await street.seller.aclose()


def replaced(text: str, changes: dict[str, str]) -> str:
    for old, new in changes.items():
        text = text.replace(old, new)
    return text


async def stop_and_check(street: Street, visitor: Visitor, sale: str) -> None:
    if "Stop" in await visitor.load(sale) and street.kiosk._live:
        await visitor.tap("Stop")
    await street.until_ended()
    assert street.earned() >= 60
    assert await street.stripe.money() == [("succeeded", street.earned())]
    await visitor.load(sale)
    await visitor.until(f"{street.earned() / 100:.2f} €")


@stages("page open", "authorised")
async def test_unfinished_bank_payment_starts_its_charge_after_an_upgrade(
    upgraded: tuple[Street, Visitor, str],
) -> None:
    street, visitor, sale = upgraded
    (page,) = street.stripe.sessions.values()
    if not page.intent:
        await visitor.visit(f"{street.stripe.address}/pay/{page.id}")
        await visitor.pay()
    await street.plug()
    await street.until_cost(60)
    await stop_and_check(street, visitor, sale)


@stages("charging", "not captured")
async def test_amount_for_the_delivered_energy_is_captured_after_an_upgrade(
    upgraded: tuple[Street, Visitor, str],
) -> None:
    await stop_and_check(*upgraded)


@stages("ended")
async def test_ended_sale_keeps_its_receipt_after_an_upgrade(
    upgraded: tuple[Street, Visitor, str],
) -> None:
    street, visitor, sale = upgraded
    await stop_and_check(street, visitor, sale)
    (page,) = street.stripe.sessions.values()
    receipt = await visitor.load(f"{sale}/receipt")
    assert f"{street.earned() / 100:.2f}" in receipt
    assert page.intent in receipt
