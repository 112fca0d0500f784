"""If the kiosk fails during a charge, the site's loss is no other visitor's debt."""

import msgspec
import pytest

from charger_agent.policy import Pricing
from tangleway.negotiation import DialogueState, SellerDialogue, State
from tangleway.runtime import DebtKind
from tangleway.runtime.sessions.seller.customers import CustomerNote
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.old_journals import convert, plant
from tests.support.town.shops import ENERGY_PRICE, Shop, charger, open_shop, tariff
from tests.support.town.town import Town
from tests.unit.tangleway.kiosk.charging_visitor import OUTLETS, charge

pytestmark = pytest.mark.heavy

OFFLINE_S = 200
"""How long the kiosk is offline: longer than the site waits for the next voucher. [simulated s]"""


@pytest.fixture(autouse=True)
def earlier_site(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let the site be of an earlier version, which ends a charge when the kiosk vanishes."""
    monkeypatch.setattr(SellerDialogue, "lives_on", False)


async def test_debt_from_a_kiosk_crash_is_paid_by_the_kiosk_and_not_by_visitors(town: Town) -> None:
    """Meanwhile, the site sells to others; afterwards, nothing is owed."""
    async with town.playing(limit_s=100_000), open_shop(town, charger(outlets=OUTLETS)) as shop:
        async with town_kiosk(town, "mill") as at:
            before = await at.kiosk.quote("mill", "right")
            await charge(at, "first", "left")
            await town.clock.sleep(20)
        await town.clock.sleep(OFFLINE_S)
        async with town_kiosk(town, "mill") as at:
            after = await at.kiosk.quote("mill", "right")
            assert after.tariff.elements == before.tariff.elements
            second = await charge(at, "second", "right")
            assert second.sale.old_debt > 0
            await at.kiosk.quote("mill", "left")
            second.stop()
            await second.is_over.wait()
            price = before.tariff.elements[0].price
            assert second.sale.paid == second.sale.energy_wh * price // 1000
            await town.until_idle(shop.desk)
            third = await charge(at, "third", "left")
            assert not third.sale.old_debt


async def test_kiosk_adds_a_debt_invented_by_a_seller_to_the_shown_price_instead_of_paying_it(
    town: Town,
) -> None:
    """The kiosk pays only what it can owe; anything else is in the price that visitors see."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, charger(outlets=OUTLETS)) as shop,
        town_kiosk(town, "mill") as at,
    ):
        key = at.kiosk._buyer.runtime.wallet.public_key.hex()
        shop.desk._customers._known[key] = CustomerNote(owed=1_000)
        shown = await at.kiosk.quote("mill", "right")
        assert shown.tariff.elements[-1].price == 1_000


@pytest.mark.parametrize("amount", [400, 2_000])
async def test_kiosks_debt_is_not_charged_to_a_card_with_a_small_balance(
    town: Town, amount: int
) -> None:
    """Its visitor gets as much energy as without the debt."""
    async with town.playing(limit_s=100_000), open_shop(town, charger(outlets=OUTLETS)):
        async with town_kiosk(town, "mill") as at:
            await charge(at, "first", "left")
            await town.clock.sleep(20)
        await town.clock.sleep(OFFLINE_S)
        async with town_kiosk(town, "mill") as at:
            card = await at.cards.find(await at.cards.issue(amount))
            live = await at.kiosk.begin("second", card, await at.kiosk.quote("mill", "right"))
            await live.is_over.wait()
            assert live.sale.old_debt > 0
            assert 0.9 * amount < live.sale.paid <= amount


async def test_two_visitors_can_charge_while_the_kiosk_owes_the_site_money(town: Town) -> None:
    """Both have seen the price before; the first purchase pays the debt."""
    same_price = Pricing(tariff=tariff(energy=ENERGY_PRICE), load_percent=0)
    site = charger(outlets=OUTLETS, pricing=same_price)
    async with town.playing(limit_s=100_000), open_shop(town, site):
        async with town_kiosk(town, "mill") as at:
            await charge(at, "first", "left")
            await town.clock.sleep(20)
        await town.clock.sleep(OFFLINE_S)
        async with town_kiosk(town, "mill") as at:
            cards = [await at.cards.find(await at.cards.issue(2_000)) for _ in OUTLETS]
            shown = [await at.kiosk.quote("mill", each.name) for each in OUTLETS]
            for number, (card, quote) in enumerate(zip(cards, shown, strict=True)):
                live = await at.kiosk.begin(f"{number}", card, quote)
                while not live.is_charging.is_set():
                    assert not live.is_over.is_set(), live.sale.reason
                    await town.clock.sleep(0.1)


async def test_charge_left_unbilled_by_a_kiosk_crash_does_not_raise_the_next_price(
    town: Town,
) -> None:
    """The kiosk has vanished after the start, before the site's first reading arrived."""
    async with town.playing(limit_s=100_000), open_shop(town, charger(outlets=OUTLETS)) as shop:
        async with town_kiosk(town, "mill") as at:
            first = await charge(at, "first", "left")
            await town.clock.sleep(60)  # Then the site knows the kiosk, and delivers at once.
            first.stop()
            await first.is_over.wait()
            shown = await at.kiosk.quote("mill", "left")
            await at.kiosk.begin("killed", await at.card(), shown)
            while not any(each.state is State.DELIVERING for each in memories(shop)):
                await town.clock.sleep(0)
        await town.clock.sleep(OFFLINE_S)
        key = at.kiosk._buyer.runtime.wallet.public_key.hex()
        assert shop.desk._customers._known[key].owed > 0
        async with town_kiosk(town, "mill") as at:
            await town.clock.sleep(10)
            after = await at.kiosk.quote("mill", "right")
            assert after.tariff.elements == shown.tariff.elements


def memories(shop: Shop) -> list[DialogueState]:
    """Return the states of a seller's open dialogues."""
    return [each.memory for each in shop.desk._open.values()]


async def test_unpaid_debts_from_an_earlier_kiosk_release_are_migrated(town: Town) -> None:
    async with town.playing():
        async with town_kiosk(town, "mill") as at:
            journal = at.kiosk._journal
        await plant(journal, {"kiosk debts/mill": msgspec.json.encode({"aa": 70, "bb": -20})})
        await plant(journal, {"kiosk debts/dock": b"{}"})
        await convert(journal)
        async with town_kiosk(town, "mill") as at:
            (debt,) = await at.kiosk._buyer.runtime.debts.open(DebtKind.UNBILLED)
    assert (debt.creditor, debt.amount) == ("mill", 50)
    assert not await journal.notes("kiosk debts/")
