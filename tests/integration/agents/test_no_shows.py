"""Reservations that cost something: a car that does not come has paid, never more than a slice."""

import pytest

from charger_agent.policy import Pricing
from ledger_core import Kind
from tangleway.negotiation import Service, State, verify_session_receipt
from tests.support.town.memory_ledger import POLICY
from tests.support.town.shopper import CHARGE, PARK, shopper
from tests.support.town.shops import car_park, charger, open_shop, tariff
from tests.support.town.town import GRANT, Town

RESERVED = charger(pricing=Pricing(tariff=tariff(energy=400, reservation=720)))
"""A site that charges for keeping an outlet: one base unit a second."""

FREE = charger(pricing=Pricing(tariff=tariff(energy=400)))
"""One that does not."""


class BreakdownError(Exception):
    """A car's program dies."""


async def test_no_show_pays_the_reservation_fee_from_its_deposit(town: Town) -> None:
    """Both journals and both receipts agree on it."""
    async with town.playing(), open_shop(town, RESERVED) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert town.ledger.kinds() == [Kind.HOLD]
        assert shop.backend.site.occupancy == 1
        memory = await session.result()
        assert memory.state is State.SETTLED
        assert 0 < memory.paid <= session.terms.slice_amount
        assert memory.paid == memory.agreed_bill.total
        await town.until_idle(shop.desk)
        assert shop.backend.site.occupancy == 0
        for name in ("anna", "mill"):
            while not town.receipts[name].kept:
                await town.clock.sleep(0.1)

    await town.check_books("anna", "mill")
    (entry,) = await town.entries("mill")
    assert (entry.state, entry.reason) == (State.SETTLED, "the car did not come in time")
    for name in ("anna", "mill"):
        (content,) = town.receipts[name].kept.values()
        assert verify_session_receipt(content, POLICY).bill.usage.reserved_s > 0


async def test_no_show_that_never_cancels_pays_the_reservation_fee_too(town: Town) -> None:
    """A car that has broken down does not even cancel: the seller's own deadline brings the money.

    That is so after a restart of its own as well. When the car comes back, it learns from the
    ledger what it has paid.
    """

    async def scenario() -> None:
        async with open_shop(town, RESERVED), shopper(town) as anna:
            await anna.agree(Service.CHARGE, CHARGE)
            await town.clock.sleep(1)
            raise BreakdownError

    async def aftermath() -> None:
        async with open_shop(town, RESERVED):
            while not (await town.entries("mill"))[0].ended:
                await town.clock.sleep(1)
            async with shopper(town) as anna:
                (session,) = await anna.desk.resume()
                assert (await session.result()).state is State.SETTLED

    with pytest.raises(BreakdownError):
        await town.play(scenario())
    await town.play(aftermath())
    await town.check_books("anna", "mill")
    (entry,) = await town.entries("mill")
    assert (entry.state, entry.reason) == (State.SETTLED, "the buyer did not come in time")


async def test_car_that_arrives_pays_reservation_and_energy_in_one_settlement(town: Town) -> None:
    """The deposit is released."""
    async with town.playing(), open_shop(town, RESERVED) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        await town.clock.sleep(1)
        assert await session.begin(22_000)
        memory = await session.result()
        assert memory.state is State.SETTLED
        assert memory.bill.usage.reserved_s >= 60
        assert memory.bill.usage.energy_wh == pytest.approx(CHARGE.energy_wh, rel=0.02)
        await town.until_idle(shop.desk)

    assert town.ledger.kinds() == [Kind.HOLD, Kind.HOLD, Kind.RELEASE, Kind.SETTLE]
    await town.check_books("anna", "mill")


async def test_a_free_reservation_locks_no_money(town: Town) -> None:
    """Where nothing is charged for it, the money is set aside when the car is there."""
    async with town.playing(), open_shop(town, FREE) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert town.ledger.kinds() == []
        assert (await session.result()).state is State.CANCELLED
        await town.until_idle(shop.desk)

    assert town.balance("anna") == GRANT
    await town.check_books("anna", "mill")


async def test_seller_that_shuts_down_releases_the_reservation_deposit(town: Town) -> None:
    """It has broken its promise, so the reservation is not due."""
    async with town.playing(), open_shop(town, RESERVED) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        await town.clock.sleep(1)
        await shop.desk.wind_up()
        assert (await session.result()).state is State.RELEASED

    assert town.balance("anna") == GRANT
    await town.check_books("anna", "mill")


async def test_car_park_without_a_reservation_fee_takes_no_deposit(town: Town) -> None:
    async with town.playing(), open_shop(town, car_park()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.PARK, PARK)
        assert session.memory.deposit is None
        await session.withdraw("the plans have changed")
        await town.until_idle(shop.desk)

    assert town.balance("anna") == GRANT
