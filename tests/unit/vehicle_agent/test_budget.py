"""What a car may spend, and what it may lose."""

from contextlib import AsyncExitStack
from typing import Any

import msgspec
import pytest

from charger_agent.policy import Pricing
from tangleway.runtime import Entry
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.bought import bought
from tests.support.town.cars import FAR, MILL
from tests.support.town.dishonest_sellers import KeepsSmallHolds, holds_of, run_trip, town_of
from tests.support.town.scripted_seller import Dialogue, ScriptedSeller, scripted_seller
from tests.support.town.shops import ENERGY_PRICE, charger, gate, tariff
from tests.support.town.town import GRANT, Town
from tests.support.town.villains import running_agent
from vehicle_agent import Charge
from vehicle_agent.budget import Expenses, SpendingLimits
from vehicle_agent.errors import HoldLimitError, LossLimitError

pytestmark = pytest.mark.heavy

DAILY_MAX = 2_060
"""The charge costs up to 2,024 and the toll on the way there 250. [base units]"""


async def test_agreed_but_unpaid_charge_counts_against_the_daily_limit() -> None:
    """The car drives around the gate: toll and charge together are above its limit for a day."""
    town = await town_of("far", "gate")

    async with town.playing(limit_s=900, step_s=0.2), AsyncExitStack() as stack:
        await stack.enter_async_context(running_agent(town, gate(), "toll"))
        await stack.enter_async_context(
            running_agent(town, charger("far", position_m=FAR), "charger")
        )
        step = Charge(budget=5_000, energy_wh=5_000, within_m=20_000)
        limits = SpendingLimits(daily_spend_max=DAILY_MAX)
        assert await run_trip(town, stack, itinerary=(step,), purse=limits) is None

    assert 0 < GRANT - town.balance("anna") <= DAILY_MAX


@pytest.mark.parametrize(
    ("energy_wh", "prices", "least"),
    [(2_000, {"flat": 1_000}, 1_800), (5_000, {"reservation": 30_000}, 2_500)],
)
async def test_offer_within_budget_is_accepted_although_a_stated_fee_is_much_of_its_price(
    energy_wh: int, prices: dict[str, int], least: int
) -> None:
    """It is more than a quarter of the price, and the whole is still the best offer."""
    town = await town_of("mill")
    pricing = Pricing(tariff=tariff(energy=ENERGY_PRICE, **prices), floor_percent=100)

    async with town.playing(limit_s=900, step_s=0.2), AsyncExitStack() as stack:
        site = charger("mill", position_m=MILL, pricing=pricing)
        await stack.enter_async_context(running_agent(town, site, "charger"))
        step = Charge(budget=30_000, energy_wh=energy_wh)
        assert await run_trip(town, stack, itinerary=(step,)) is None

    assert least <= GRANT - town.balance("anna") < 1.1 * least


class TakesFees(ScriptedSeller):
    """Its energy is free, its start fee is not, and it delivers nothing."""

    position_m = MILL

    def offer(self, buyer: Dialogue) -> Any:
        energy_wh = buyer.call.needs.energy_wh
        return self.terms(
            buyer, tariff(flat=1_500, energy=1), amount_max=1_600, energy_wh_max=energy_wh
        )


async def test_fees_paid_without_any_delivery_are_capped_across_all_sellers_and_restarts() -> None:
    keys = ("mallory", "trudy", "oscar", "eve")
    town = await town_of(*keys[1:])
    limits = SpendingLimits(daily_loss_max=3_500)

    async with town.playing(limit_s=3_600, step_s=0.2), AsyncExitStack() as stack:
        for number, name in enumerate(keys):
            thief = scripted_seller(town, TakesFees, name, port=39_100 + number)
            await stack.enter_async_context(thief)
        for _ in range(2):
            step = Charge(budget=20_000, energy_wh=5_000)
            why = await run_trip(town, stack, itinerary=(step,), purse=limits, again=True)
            assert isinstance(why, LossLimitError)

    assert 1_500 <= GRANT - town.balance("anna") <= 3_500


async def false_sellers(town: Town, stack: AsyncExitStack, count: int) -> None:
    for number in range(count):
        await town.grant(name := f"false{number}")
        thief = scripted_seller(town, KeepsSmallHolds, name, port=39_100 + number)
        await stack.enter_async_context(thief)


@pytest.mark.parametrize(("loss_max", "holds"), [(8_000, 3), (1_000, 2)])
async def test_money_stuck_on_hold_counts_against_the_daily_loss_limit(
    loss_max: int, holds: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The limit covers all sellers together. One hold alone never uses it up."""
    monkeypatch.setattr(
        "vehicle_agent.simulated.market.attempts.LARGE_HOLDS_MAX", 10
    )  # That limit would come first.
    town = await town_of(speed=1)
    limits = SpendingLimits(daily_loss_max=loss_max)

    async with town.playing(limit_s=3_600, step_s=1), AsyncExitStack() as stack:
        await false_sellers(town, stack, 4)
        step = Charge(budget=20_000, energy_wh=5_000)
        why = await run_trip(town, stack, itinerary=(step,), purse=limits)

    assert isinstance(why, LossLimitError)
    assert "on hold" in str(why)
    assert holds_of(town) == [3_000] * holds


async def test_car_blocked_by_open_holds_reports_the_hold_limit_not_its_budget() -> None:
    town = await town_of(speed=1)

    async with town.playing(limit_s=3_600, step_s=1), AsyncExitStack() as stack:
        await false_sellers(town, stack, 3)
        why = await run_trip(town, stack, itinerary=(Charge(budget=20_000, energy_wh=5_000),))

    assert isinstance(why, HoldLimitError)
    assert "on hold for 2 charges" in str(why)
    assert holds_of(town) == [3_000] * 2


@pytest.mark.parametrize("loss_max", [1_000, 10_000_000], ids=["money", "tries"])
async def test_fake_sellers_cannot_keep_a_car_from_buying_at_a_known_seller(
    loss_max: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They use up the limit for losses, or all attempts."""
    monkeypatch.setattr("vehicle_agent.simulated.market.attempts.FREE_ATTEMPTS_MAX", 0)
    town = await town_of("mill", speed=1)
    changes = {
        "itinerary": (Charge(budget=20_000, energy_wh=500),),
        "purse": SpendingLimits(daily_loss_max=loss_max),
        "again": True,
    }

    async with town.playing(limit_s=3_600, step_s=1), AsyncExitStack() as stack:
        await stack.enter_async_context(
            running_agent(town, charger("mill", position_m=MILL), "charger")
        )
        assert await run_trip(town, stack, **changes) is None
        earned = town.balance("mill")
        await false_sellers(town, stack, 4)
        assert await run_trip(town, stack, **changes) is None

    assert holds_of(town).count(3_000) >= 2
    assert town.balance("mill") > earned


def test_daily_loss_limit_is_waived_for_a_seller_that_has_delivered_ten_times_the_risk() -> None:
    """What it takes without delivering counts tenfold."""
    clock = ManualClock()

    def purchase(seller: bytes, energy_wh: int) -> Entry:
        memory = msgspec.structs.replace(bought(energy_wh, 400_000), partner=seller)
        times = {"opened_at_us": clock.now_us(), "changed_at_us": clock.now_us()}
        return Entry(
            dialogue="",
            role="buyer",
            service="charge",
            partner=seller.hex(),
            state="settled",
            ended=True,
            paid=memory.paid,
            snapshot=memory.encode(),
            **times,
        )

    expenses = Expenses(clock, daily_loss_max=500_000)
    expenses.add_earlier([purchase(b"site", 1_000), purchase(b"thief", 0)])
    expenses.check_risk(b"site", 40_000)
    expenses.check_risk(b"thief", 100_000)
    with pytest.raises(LossLimitError, match=r"cost 0\.4 today, and daily_loss_max is 0\.5"):
        expenses.check_risk(b"thief", 100_001)
    expenses.add_earlier([purchase(b"site", 0)])
    with pytest.raises(LossLimitError):
        expenses.check_risk(b"site", 1)
