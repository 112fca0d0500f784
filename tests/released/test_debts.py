"""Today's agents pay each debt in a release's journals exactly once."""

import pytest

from tangleway.runtime.debts import DEBT_NOTE
from tests.released.debts import MILL, drive, open_car_park, until
from tests.released.releases import recorded
from tests.released.sampling import sampled
from tests.released.stored_town import town_of
from tests.support.kiosk.stored_sales import saved_sales
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import gate, open_shop
from tests.support.town.till import VALUE, open_till, token_store
from tests.support.town.town import GRANT, Town

LEFT = recorded("debts")
"""Recorded by `debts.py` with each release."""


OUTAGES = pytest.mark.parametrize("outage_s", [5, 100_000], ids=["valid", "expired"])
"""How long the upgrade takes: signed records expire during the longer one."""


def scenario_list(beginning: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize(
        "name", sampled(name for name in LEFT if name.startswith(beginning))
    )


async def town_after(name: str, outage_s: float = 5) -> Town:
    """Return the town of a recorded case, some time later."""
    return await town_of(LEFT[name], Town(), outage_s=outage_s)


async def has_notes(town: Town, agent: str, released_prefix: str) -> bool:
    return bool(await town.journals[agent].notes(released_prefix, DEBT_NOTE))


@OUTAGES
@scenario_list("refund")
async def test_an_ordered_refund_is_paid_once(name: str, outage_s: float) -> None:
    town = await town_after(name, outage_s)
    assert await has_notes(town, "gate", "refund/")
    async with town.playing(), open_shop(town, gate()):
        await town.clock.sleep(12)
    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)
    assert not await has_notes(town, "gate", "refund/")


@OUTAGES
@scenario_list("toll")
async def test_a_gate_that_stayed_closed_refunds_its_toll(name: str, outage_s: float) -> None:
    town = await town_after(name, outage_s)
    async with town.playing(), open_shop(town, gate()) as shop:
        await town.clock.sleep(1)
        await town.until_idle(shop.desk)
        await town.clock.sleep(6)
    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)
    assert not await has_notes(town, "gate", "refund/")


@OUTAGES
@scenario_list("token sale")
async def test_ecash_purchase_begun_before_an_upgrade_is_completed(
    name: str, outage_s: float
) -> None:
    """The car asks again before its next purchase."""
    town = await town_after(name, outage_s)
    assert await has_notes(town, "till", "till/asked/")
    async with town.playing(), open_till(town), token_store(town) as (tokens, anna):
        await town.clock.sleep(1)
        assert not await has_notes(town, "till", "till/asked/")
        await tokens.buy(anna.wallet, 1)
        count = await tokens.count()
    assert count == (1 if "signed" in name and outage_s == 100_000 else 3)
    assert GRANT - town.balance("anna") == town.balance("till") == count * VALUE


@OUTAGES
@scenario_list("payout")
async def test_ecash_payout_requested_before_an_upgrade_is_paid_once(
    name: str, outage_s: float
) -> None:
    town = await town_after(name, outage_s)
    assert await has_notes(town, "till", "till/asked/")
    async with town.playing(), open_till(town) as till:
        await town.clock.sleep(6)
    assert (town.balance("trip 1"), town.balance("till")) == (2 * VALUE, 0)
    assert till.is_old_copy is False
    assert not await has_notes(town, "till", "till/asked/")


@OUTAGES
@scenario_list("promise")
async def test_a_car_pays_its_deferred_parking_fee(name: str, outage_s: float) -> None:
    town = await town_after(name, outage_s)
    earned = town.balance("square")
    async with town.playing(), open_car_park(town) as seller:
        promised = seller.status["promised"]
        await drive(town)
        assert not seller.status["promised"]
    assert town.balance("square") - earned == promised > 0
    assert not await has_notes(town, "anna", "owed_stay/")


@OUTAGES
@scenario_list("kiosk's promise")
async def test_a_kiosk_pays_its_deferred_parking_fee(name: str, outage_s: float) -> None:
    town = await town_after(name, outage_s)
    earned = town.balance("square")
    async with town.playing(limit_s=100_000), open_car_park(town) as seller:
        promised = seller.status["promised"]
        async with town_kiosk(town, "square") as at:
            await until(town, lambda: at.kiosk.live("leaving") is None)
            sale = await at.kiosk.sale("leaving")
            assert await at.cards.balance(sale.payer) == 2 * GRANT - town.balance("square")
    assert town.balance("square") - earned == sale.paid == promised > 0
    assert not await town.journals["kiosk"].notes(DEBT_NOTE)


@scenario_list("visitor's refund")
async def test_refund_due_before_an_upgrade_reaches_the_visitors_card(name: str) -> None:
    town = await town_after(name)
    assert await has_notes(town, "kiosk", "kiosk refund due/")
    (saved,) = saved_sales(town.journals["kiosk"])
    async with town.playing(limit_s=100_000), town_kiosk(town, "square") as at:
        while await has_notes(town, "kiosk", "kiosk refund due/"):
            await town.clock.sleep(1)
        sale = await at.kiosk.sale(saved.number)
        assert sale.refunded == sale.paid > 0
        assert await at.cards.balance(sale.payer) == GRANT
        await until(town, lambda: town.balance("kiosk") == GRANT)


@scenario_list("unbilled energy")
async def test_energy_left_unbilled_by_an_old_release_is_paid_with_the_next_charge(
    name: str,
) -> None:
    """The kiosk pays it, and its visitor does not. Only d4799dc2 leaves such a debt."""
    town = await town_after(name)
    async with town.playing(), open_shop(town, MILL), town_kiosk(town, "mill") as at:
        live = await at.kiosk.begin("second", await at.card(), await at.kiosk.quote("mill", "left"))
        await until(town, lambda: live.progress and live.progress.energy_wh)
        assert live.sale.old_debt > 0
    assert not await town.journals["kiosk"].notes("kiosk debts/")
