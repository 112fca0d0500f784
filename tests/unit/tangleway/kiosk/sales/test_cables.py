"""Whoever pays for an outlet gets it, and a charge goes on while its cable is in."""

import re
from pathlib import Path

import msgspec
import pytest

from ledger_core import RefusedError
from tangleway.buying import Ending
from tangleway.kiosk.offers.own_debts import debt_to
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.sales.charges import OFFLINE_US
from tangleway.kiosk.sales.refunds import CHECK_S
from tangleway.kiosk.sales.running import LiveSale
from tangleway.runtime import DebtKind, Refunds
from tangleway.runtime.sessions.seller.customers import CustomerNote
from tests.support.kiosk import cables
from tests.support.kiosk.cables import pay, plug, until_charging, with_cables
from tests.support.kiosk.linked_cards import TAP, link, linked_ids
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import Shop, tariff
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy

town, shop = cables.town, cables.shop


@pytest.mark.parametrize("after_s", [5, 170])
async def test_charge_starts_if_the_car_plugs_in_within_three_minutes_of_paying(
    town: Town, shop: Shop, after_s: int
) -> None:
    async with town_kiosk(town, "mill") as at:
        live = await pay(at, "a", card := await at.card())
        await town.clock.sleep(after_s)
        await plug(shop)
        await until_charging(at, live)
        await town.clock.sleep(130)
        assert not live.is_ending

        live.stop()
        await live.is_over.wait()
        assert GRANT - await at.cards.balance(card) == town.balance("mill") > 0


async def test_submitting_form_actions_that_no_longer_exist_does_not_stop_a_charge(
    town: Town, shop: Shop, tmp_path: Path
) -> None:
    await plug(shop)
    async with (
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        await town.clock.sleep(5)
        await phone.load("/at/mill/left")
        await phone.tap(code=await at.cards.issue(GRANT))
        (live,) = at.kiosk._live.values()
        await phone.tap(do="proved")
        await phone.tap(move="right")
        await until_charging(at, live)
        assert not live.is_ending


async def test_second_payer_who_has_confirmed_the_car_starts_charging_when_the_first_one_stops(
    town: Town, shop: Shop
) -> None:
    async with town_kiosk(town, "mill") as at:
        first, second = await pay(at, "first"), await pay(at, "second")
        await plug(shop)
        while not (first.is_charging.is_set() or second.is_charging.is_set()):
            await town.clock.sleep(1)
        stranger, driver = (first, second) if first.is_charging.is_set() else (second, first)
        await town.clock.sleep(200)
        assert driver.obstacle is Reason.QUICKER

        await at.kiosk.confirm_takeover(driver)
        stranger.stop()
        await until_charging(at, driver)


async def test_autocharge_takes_over_when_another_payers_charge_stops(
    town: Town, shop: Shop
) -> None:
    """The attacker pays remotely just before the car arrives, and stops once its driver left."""
    car = msgspec.structs.replace(TAP, is_car=True)
    async with town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, owner := await at.card(), car)
        stranger = await pay(at, "stranger")
        await plug(shop)
        await readers.present(with_cables(shop, car, outlets=(), is_certain=True))
        await town.clock.sleep(120)
        stranger.stop()
        await stranger.is_over.wait()

        (live,) = at.kiosk._live.values()
        await until_charging(at, live)
        assert live.sale.payer == owner


async def test_rfid_tap_before_plug_in_is_refused_and_the_next_pays_for_its_own_car(
    town: Town, shop: Shop
) -> None:
    """A neighbour has just paid with a phone; the card's owner plugs in after the first tap."""
    async with town_kiosk(town, "mill") as at:
        readers = CardReaders(at.kiosk, ids := linked_ids(at))
        await link(ids, readers, owner := await at.card())
        await pay(at, "neighbour")
        await plug(shop)
        with pytest.raises(RefusedError, match="no car was plugged in"):
            await readers.present(with_cables(shop, TAP, outlets=()))
        await plug(shop, "right")
        await readers.present(with_cables(shop, TAP, outlets=("right",)))
        (live,) = at.kiosk.sales.running_for(ids.hash_of(TAP.token))
        await until_charging(at, live)
        assert (live.sale.payer, live.sale.outlet) == (owner, "mill/right")
        assert live.sale.quote.at_most == 2_000


async def test_autocharge_takeover_does_not_inherit_the_other_payers_limit_or_price(
    town: Town, shop: Shop
) -> None:
    """The other payer has an almost empty card, and a lower price than the car's owner."""
    car = msgspec.structs.replace(TAP, is_car=True)
    async with town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, await at.card(), car)
        stranger = await pay(at, "stranger")
        await plug(shop)
        await until_charging(at, stranger)
        his = msgspec.structs.replace(stranger.sale.quote, at_most=1, tariff=tariff(energy=1))
        stranger.sale = msgspec.structs.replace(stranger.sale, quote=his)
        await readers.present(with_cables(shop, car, outlets=(), is_certain=True))
        (live,) = (each for each in at.kiosk._live.values() if each is not stranger)
        assert live.sale.quote.at_most == 2_000  # The daily limit.

        stranger.stop()
        await until_charging(at, live)


async def test_rfid_card_can_pay_after_another_payers_short_charge_at_the_outlet(
    town: Town, shop: Shop
) -> None:
    """The other payer is far away, and stops before the driver taps the card."""
    async with town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, owner := await at.card())
        stranger = await pay(at, "stranger")
        await town.clock.sleep(5)
        await plug(shop)
        await until_charging(at, stranger)
        stranger.stop()
        await stranger.is_over.wait()

        await readers.present(msgspec.structs.replace(TAP, served=("left",)))
        (live,) = at.kiosk._live.values()
        await until_charging(at, live)
        assert live.sale.payer == owner


async def test_charge_paused_by_an_outage_waits_while_another_visitor_is_buying_its_outlet(
    town: Town, shop: Shop
) -> None:
    """The other sale makes its request just when a long outage is over."""
    async with town_kiosk(town, "mill") as at:
        now_us = town.clock.now_us()
        quote = msgspec.structs.replace(await at.kiosk.quote("mill", "left"), by_cable=True)
        long_ago = (now_us - 2 * OFFLINE_US,) * 2
        paused = LiveSale(at.kiosk._new_sale("paused", "anna", quote, window_us=long_ago))
        asking = LiveSale(at.kiosk._new_sale("asking", "stranger", quote, window_us=None))
        asking.is_waiting = False
        at.kiosk._live |= {"paused": paused, "asking": asking}
        assert at.kiosk._charges._yields_to_other(paused)


async def test_late_refunds_for_both_parts_of_an_interrupted_charge_reach_the_card(
    town: Town, shop: Shop, tmp_path: Path
) -> None:
    """The receipt shows no refund before that, although the first part has paid a kiosk's debt."""
    async with (
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        runtime = at.kiosk._buyer.runtime
        await runtime.debts.save(debt_to("mill", 50))
        shop.desk._customers._known[runtime.wallet.public_key.hex()] = CustomerNote(owed=50)
        live = await pay(at, "a", card := await at.card())
        await plug(shop)
        await town.clock.sleep(150)
        await live.purchases.stop(Reason.INTERRUPTED, Ending.INTERRUPTED)
        await town.clock.sleep(150)
        live.stop()
        await live.is_over.wait()
        assert [part.own_debt for part in live.sale.parts.values()] == [50, 0]

        await town.clock.sleep(10)
        for name, text in town.receipts["kiosk"].kept.items():
            (tmp_path / name).write_bytes(text)
        receipt = await phone.load("/sale/a/receipt")
        assert receipt.count("Signed proof") == 2
        last = (tmp_path / f"{live.sale.billed[1]}.json").read_text()
        assert await phone.load("/sale/a/receipt.json?part=2") == last
        assert not re.search("Refund|Reduction", receipt)

        given = Refunds(shop.runtime)
        for entry in [each for each in await town.entries("mill") if each.paid]:
            await given.give_back(entry, 10, within_s=30)
        await given.close()
        await town.clock.sleep(2 * CHECK_S)
        assert await at.cards.balance(card) == GRANT - live.sale.paid + 20
        assert (await at.kiosk.sale("a")).refunded == 20
        assert not await runtime.debts.open(*DebtKind)


async def test_sale_waiting_for_a_plug_in_survives_a_kiosk_restart(town: Town, shop: Shop) -> None:
    """The cable comes in time, while the kiosk is off for minutes."""
    async with town_kiosk(town, "mill") as at:
        await pay(at, "a")
        await town.clock.sleep(90)
    await plug(shop)
    await town.clock.sleep(300)
    async with town_kiosk(town, "mill") as at:
        await until_charging(at, at.kiosk.live("a"))


@pytest.mark.parametrize(("out_s", "is_served"), [(10, True), (60, False)])
async def test_paid_charge_starts_after_a_kiosk_outage_unless_the_car_was_unplugged_for_a_minute(
    town: Town, shop: Shop, out_s: int, is_served: bool
) -> None:
    async with town_kiosk(town, "mill") as at:
        await pay(at, "a")
        await town.clock.sleep(90)
    await plug(shop)
    await plug(shop, is_in=False)
    await town.clock.sleep(out_s)
    await plug(shop)
    async with town_kiosk(town, "mill") as at:
        live = at.kiosk.live("a")
        await town.clock.sleep(40)
        assert (live.is_charging.is_set(), live.is_over.is_set()) == (is_served, not is_served)


async def test_paying_at_another_outlet_ends_the_cards_waiting_sale(town: Town, shop: Shop) -> None:
    async with town_kiosk(town, "mill") as at:
        wrong = await pay(at, "wrong", card := await at.card())
        right = await pay(at, "right", card, "right")
        await plug(shop, "right")
        await until_charging(at, right)
        assert wrong.sale.was_refused


async def test_purchase_waiting_for_a_plug_in_does_not_block_the_outlet(
    town: Town, shop: Shop
) -> None:
    """The site would wait for the cable for as long as the kiosk does."""
    async with town_kiosk(town, "mill") as at:
        live = await pay(at, "a")
        await town.clock.sleep(90)
        assert at.kiosk.sale_at("mill", "left") is None
        assert not live.is_ending

    async with town_kiosk(town, "mill") as at:  # A restart does not forget it.
        assert at.kiosk.sales.needs_cable(live.sale.quote)
        await plug(shop)
        await until_charging(at, at.kiosk.live("a"))
