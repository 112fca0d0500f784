"""A signed payment at an exit lasts exactly as long as its hold on the ledger."""

import msgspec
import pytest

from ledger_core.units import S_PER_HOUR
from tangleway.negotiation import State
from tests.support.kiosk.parked_visitors import FOREVER
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.shares import slow_after
from tests.support.town.shops import LEDGER, car_park, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


@pytest.mark.parametrize(
    ("outage_s", "end"), slow_after(1, [(0, State.RECLAIMED), (S_PER_HOUR, State.SETTLED)])
)
async def test_card_is_charged_only_what_the_car_park_receives_after_a_ledger_outage(
    town: Town, outage_s: int, end: State
) -> None:
    settings = car_park(ledger=msgspec.structs.replace(LEDGER, outage_s=outage_s))
    async with (
        town.playing(limit_s=12_000),
        open_shop(town, settings) as shop,
        town_kiosk(town, "square") as at,
    ):
        before = town.balance("square")
        live = await at.park(card := await at.card())
        await town.clock.sleep(10)
        town.ledger.offline = FOREVER
        live.stop()
        await town.clock.sleep(S_PER_HOUR)
        assert not shop.backend.cars

        town.ledger.offline = 0
        await live.is_over.wait()
        assert live.purchases.latest.state is end
        earned = town.balance("square") - before
        assert GRANT - await at.cards.balance(card) == earned
        assert (earned > 0) is (end is State.SETTLED)
