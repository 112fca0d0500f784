"""The ledger is offline, and a driver at the exit of a car park has not signed the last bill."""

from functools import partial

import pytest

from tangleway.negotiation import Service, State
from tests.support.town.shopper import PARK, shopper
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import Town

FOREVER = 10**9
"""More requests than any test makes."""


@pytest.mark.parametrize(("signs", "leaves"), [(True, True), (False, True), (True, False)])
async def test_exit_opens_during_a_ledger_outage_only_if_the_last_voucher_is_signed(
    monkeypatch: pytest.MonkeyPatch, *, signs: bool, leaves: bool
) -> None:
    """Earlier vouchers cover only part of the time. A car that only ends its agreement stays."""
    town = await Town.of("ben", speed=60)
    async with town.playing(), open_shop(town, car_park()) as shop, shopper(town, "ben") as ben:
        session = await ben.agree(Service.PARK, PARK)
        assert await session.begin(0)
        await town.clock.sleep_story(1_800)
        assert session.memory.vouched
        town.ledger.offline = FOREVER

        async def sign_nothing(_: object) -> None:
            """Let the car park wait for the last voucher."""

        if not signs:
            monkeypatch.setattr(session, "_sign_voucher", sign_nothing)
        await session.do(
            partial(session._dialogue.stop, "the driver has ended it", stays=not leaves)
        )
        while (
            shop.backend._site.sales.get(session.memory.dialogue).memory.state is not State.CLOSING
        ):
            await town.clock.sleep(0.1)
        await town.clock.sleep(10)
        assert len(shop.backend.cars) == (0 if signs and leaves else 1)
        town.ledger.offline = 0
