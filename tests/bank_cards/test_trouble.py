"""Trouble with bank money raises an alert, and tells the visitor what to do instead."""

import re

import msgspec
import pytest

from charger_agent import OutletSettings
from ledger_core import TOKEN
from tests.support.kiosk.bank_card_town import CENT, MILL, SQUARE, open_street
from tests.support.kiosk.stripe_checkout import KEY, TEST_KEY


async def charging(street):
    visitor = await street.visitor()
    await visitor.choose_bank()
    await visitor.pay()
    await street.plug()
    await street.until_cost(60)
    await visitor.until("kWh")
    return visitor


async def restart_with(street, key):
    await street.kill()
    changes = street.stripe.settings(street.folder, key) if key else {"stripe_key_file": ""}
    street.settings = msgspec.structs.replace(street.settings, **changes)
    await street.start()


async def test_stripes_books_show_the_cost_of_a_charge_and_no_refund(street):
    await (await charging(street)).tap("Stop")
    await street.until_ended()
    assert street.stripe.latest.balance == [("charge", street.earned())]
    assert street.alerts() == {}


@pytest.mark.alerts("bank-cards-unavailable")
@pytest.mark.parametrize(("name", "bad"), [("keys", ()), ("is_offline", 1), ("is_activated", 0)])
async def test_pages_that_cannot_be_opened_are_an_alert_until_stripe_works_again(street, name, bad):
    good = getattr(street.stripe, name)
    setattr(street.stripe, name, bad)
    assert "use a prepaid card, or ask the staff" in await (await street.visitor()).choose_bank()
    await street.town.clock.sleep(60)
    assert [*street.alerts()] == ["bank-cards-unavailable"]

    setattr(street.stripe, name, good)
    await street.until(lambda: not street.alerts())
    assert [each.status for each in street.stripe.sessions.values()] == ["expired"]


async def test_key_that_cannot_capture_stays_an_alert_although_pages_open(street):
    street.stripe.forbidden.add("POST payment_intents")
    await restart_with(street, KEY)
    await street.until(street.alerts)
    assert "Checkout" in await (await street.visitor()).choose_bank()
    assert "permissions" in street.alerts()["bank-cards-unavailable"]


async def test_driver_at_the_exit_is_told_to_call_the_staff_if_no_page_opens(tmp_path):
    async with open_street(tmp_path, SQUARE, speed=10) as street:
        visitor = await street.visitor()
        await visitor.load("/at/square")
        await visitor.tap("Park for", code=await street.cards.issue(30 * TOKEN))
        await visitor.until("Keep this page")
        await restart_with(street, KEY)
        await street.until_ended()
        await street.town.clock.sleep(30)

        street.stripe.keys.clear()
        assert "call the staff to open the exit" in await visitor.choose_bank("/at/square")


@pytest.mark.alerts("bank-payment-stuck")
@pytest.mark.parametrize("fault", ["500", "offline"])
async def test_capture_that_keeps_failing_is_an_alert_but_one_failure_is_not(street, fault):
    visitor = await charging(street)
    street.stripe.faults = [(fault, "capture")] * 1_000
    await visitor.tap("Stop")
    await street.until(lambda: len(street.stripe.faults) < 1_000)
    assert street.alerts() == {}
    await street.town.clock.sleep(35)
    assert f"cannot capture {street.earned() / 100:.2f} €" in street.alerts()["bank-payment-stuck"]

    street.stripe.faults = []
    await street.until_ended()
    assert (street.alerts(), street.stripe.latest.kept) == ({}, street.earned())


@pytest.fixture
async def two_outlets(tmp_path):
    outlets = (*MILL.outlets, OutletSettings(name="right"))
    async with open_street(tmp_path, msgspec.structs.replace(MILL, outlets=outlets)) as street:
        yield street


@pytest.mark.cures("bank-cards-unavailable", "bank-payment-stuck")
async def test_new_key_and_a_restart_end_the_alerts_about_an_expired_one(two_outlets):
    """A neighbour charges with a prepaid card all the while."""
    street = two_outlets
    visitor = await charging(street)
    neighbour = await street.visitor()
    await neighbour.load("/at/mill/right")
    await neighbour.tap("Charge for", code=await street.cards.issue(30 * TOKEN))
    await street.plug(outlet="right")
    await neighbour.until("kWh")
    street.stripe.keys = {"rk_live_new"}
    await visitor.tap("Stop")
    await street.until(street.alerts)
    await restart_with(street, KEY)
    await street.until(lambda: len(street.alerts()) == 2)
    assert street.alerts().keys() == {"bank-cards-unavailable", "bank-payment-stuck"}
    assert all("stripe_key_file" in each for each in street.alerts().values())

    await restart_with(street, "rk_live_new")
    await street.until(lambda: not street.alerts())
    await street.town.clock.sleep(60)
    assert street.alerts() == {}
    assert street.stripe.latest.kept == (await street.sale()).paid // CENT > 0
    before = await neighbour.load()
    await street.town.clock.sleep(30)
    after = await neighbour.load()
    energies = [float(re.search(r"([\d.]+)\skWh", each)[1]) for each in (before, after)]
    assert energies[0] < energies[1]
    assert "Checkout" in await (await street.visitor()).choose_bank()


@pytest.mark.alerts("bank-payment-lost")
async def test_cancelled_authorisation_is_an_alert_that_outlasts_a_restart(street):
    visitor = await charging(street)
    street.stripe.cancel(street.stripe.latest)
    await visitor.tap("Stop")
    await street.until_ended()
    alerts = street.alerts()
    assert f"has not paid {street.earned() / 100:.2f} €" in alerts["bank-payment-lost"]
    await restart_with(street, KEY)
    assert street.alerts() == alerts


@pytest.mark.alerts("bank-test-key")
@pytest.mark.parametrize("next_key", [KEY, ""])
async def test_test_payment_that_is_open_after_a_change_of_key_blocks_nothing(street, next_key):
    await restart_with(street, TEST_KEY)
    assert [*street.alerts()] == ["bank-test-key"]
    visitor = await charging(street)
    await restart_with(street, next_key)
    if "Stop" in await visitor.load():
        await visitor.tap("Stop")
    await street.until_ended()
    await street.town.clock.sleep(60)
    assert (await street.sale()).is_test
    assert street.alerts() == {}

    await restart_with(street, "")
    assert street.payments is None


async def test_stay_with_a_test_entry_and_a_real_exit_gets_a_receipt_for_each(tmp_path):
    async with open_street(tmp_path, SQUARE, speed=10) as street:
        await restart_with(street, TEST_KEY)
        visitor = await street.visitor()
        await visitor.choose_bank("/at/square")
        await visitor.pay()
        await visitor.until("Your exit code is")
        await street.town.clock.sleep(30)
        await restart_with(street, KEY)
        await street.until_ended()
        await street.town.clock.sleep(30)
        await visitor.choose_bank("/at/square")
        await visitor.pay()
        await visitor.until("Nothing is due")

        await street.town.clock.sleep(30)
        for name, proof in street.town.receipts["kiosk"].kept.items():
            (tmp_path / name).write_bytes(proof)
        test, real = [
            await visitor.load(f"/sale/{(await street.sale(index)).number}/receipt")
            for index in (0, 1)
        ]
        assert ("Test mode" in test, "Test mode" in real) == (True, False)
        assert f"Total {street.stripe.latest.kept / 100:.2f} €" in real
