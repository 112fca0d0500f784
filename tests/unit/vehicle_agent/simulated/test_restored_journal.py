"""A car whose journal came from a backup does not buy again what it has bought since."""

from contextlib import AsyncExitStack
from copy import deepcopy

import pytest

from ledger_core import Verdict
from tangleway.node import Answer
from tangleway.runtime import SignedPayments, reclaim_lost_holds
from tests.support.town.cars import MILL, car
from tests.support.town.shops import charger, open_shop
from tests.support.town.till import open_till
from tests.support.town.town import GRANT, Town, key_of
from vehicle_agent import Charge
from vehicle_agent.errors import OldJournalError
from vehicle_agent.simulated.agent import VehicleAgent

pytestmark = pytest.mark.heavy

CHARGE = Charge(budget=20_000, energy_wh=100)

MILLER = charger("mill", position_m=MILL)


async def charge(town: Town, name: str = "anna", *, again: bool = False) -> None:
    """Let a car with anna's key charge."""

    async def scenario() -> None:
        mine = car(name, itinerary=(CHARGE,), again=again)
        async with AsyncExitStack() as stack:
            shop = await stack.enter_async_context(open_shop(town, MILLER))
            runtime = await stack.enter_async_context(
                town.runtime(mine, "vehicle", key_pair=key_of("anna"))
            )
            await VehicleAgent(mine, runtime).run()
            await town.until_idle(shop.desk)

    await town.play(scenario(), limit_s=1_800)


async def start_for_the_first_time(town: Town) -> None:
    """Let the car's journal know the account."""

    async def scenario() -> None:
        async with town.runtime(car(), "vehicle") as runtime:
            await VehicleAgent(car(), runtime).run()

    await town.play(scenario())


async def test_car_with_an_outdated_journal_refuses_to_buy_until_told_to_start_over(
    town: Town,
) -> None:
    """The option lets a driver continue who has lost the latest journal."""
    await start_for_the_first_time(town)
    backup = deepcopy(town.journals["anna"])
    await charge(town)
    price = GRANT - town.balance("anna")
    assert price > 0

    town.journals["anna"] = backup
    with pytest.raises(
        OldJournalError, match="because its journal is an old copy that lacks its latest payments"
    ):
        await charge(town)
    assert town.balance("anna") == GRANT - price

    await charge(town, again=True)
    await charge(town)  # It knows all payments again.
    assert town.balance("anna") < GRANT - price


async def test_e_cash_is_not_bought_with_an_outdated_journal(town: Town) -> None:
    """The purchase would hide the payments that the journal lacks."""
    private = car(fresh_account=True, till="till")

    async def start() -> None:
        async with open_till(town), town.runtime(private, "vehicle") as runtime:
            await VehicleAgent(private, runtime).run()

    await start_for_the_first_time(town)
    backup = deepcopy(town.journals["anna"])
    await charge(town)
    balance, town.journals["anna"] = town.balance("anna"), backup
    with pytest.raises(OldJournalError):
        await town.play(start(), limit_s=1_800)
    assert town.balance("anna") == balance


async def test_cars_sharing_a_key_do_not_mistake_each_others_payments_for_a_restore(
    town: Town,
) -> None:
    await start_for_the_first_time(town)
    await charge(town, "anna's twin")
    price = GRANT - town.balance("anna")
    await charge(town)
    assert town.balance("anna") < GRANT - price


async def test_hold_missing_from_a_restored_journal_is_found_and_reclaimed(town: Town) -> None:

    async def put_on_hold() -> None:
        async with town.runtime(car(), "vehicle") as runtime, runtime.wallet.turn():
            hold = await runtime.wallet.sign_hold(
                target=key_of("mill").public_key, amount=500, digest=bytes(32), valid_for_s=60
            )
            await runtime.wallet.submit(hold)

    await start_for_the_first_time(town)
    backup = deepcopy(town.journals["anna"])
    await town.play(put_on_hold())
    await town.clock.advance(120)
    assert town.balance("anna") == GRANT - 500
    town.journals["anna"] = backup
    await charge(town, again=True)
    assert not [hold for hold in town.ledger.holds.values() if hold.open]


async def test_reclaim_is_retried_while_the_ledger_reports_the_hold_as_not_expired(
    town: Town,
) -> None:
    """The ledger's time may be behind the car's."""
    late = Answer(Verdict.HOLD_NOT_EXPIRED, None)
    async with town.playing(), town.runtime(car(), "vehicle") as runtime:
        async with runtime.wallet.turn():
            hold = await runtime.wallet.sign_hold(
                target=key_of("mill").public_key, amount=500, digest=bytes(32), valid_for_s=60
            )
            await runtime.wallet.submit(hold)
        await town.clock.sleep(61)
        town.ledger.next_answers = [late]
        for balance in (GRANT - 500, GRANT):
            await reclaim_lost_holds(runtime)
            assert town.balance("anna") == balance


async def test_of_two_cars_sharing_a_key_only_the_payer_recognises_a_payment_as_its_own(
    town: Town,
) -> None:
    """Otherwise a car would stop when another one has paid from its account."""
    async with town.playing(), town.runtime(car(), "vehicle") as runtime, runtime.wallet.turn():
        payment = await runtime.wallet.sign_transfer(
            target=key_of("mill").public_key, amount=1, digest=bytes(32), valid_for_s=60
        )
        assert runtime.wallet.payments is not None
        assert await runtime.wallet.payments.is_marked(payment)
        async with town.runtime(car("twin"), "vehicle", key_pair=key_of("anna")) as twin:
            other = SignedPayments(
                twin.journal, key_of("anna").public_key, town.ledger, secret_bytes=bytes
            )
            await other.catch_up()
            assert not await other.is_marked(payment)
