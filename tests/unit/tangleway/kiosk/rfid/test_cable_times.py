"""The time at which a cable came says for which car a sale pays, whenever its energy begins."""

import pytest

from ledger_core import RefusedError
from tests.support.kiosk import cables
from tests.support.kiosk.cables import (
    CAR,
    pay,
    plug,
    readers_with_links,
    until_charging,
    until_paying,
    with_cables,
)
from tests.support.kiosk.linked_cards import TAP
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import Shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

town, shop = cables.town, cables.shop


async def test_charge_of_a_car_plugged_in_on_time_survives_four_minutes_without_site_power(
    town: Town, shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The visitor pays, plugs in and walks away. The site has no power for four minutes."""
    power = shop.backend.power
    request = power.request
    async with town_kiosk(town, "mill") as at:
        with monkeypatch.context() as patch:
            patch.setattr(power, "request", lambda outlet, _: request(outlet, 0))
            live = await pay(at, "a")
            await town.clock.sleep(20)
            await plug(shop)
            await town.clock.sleep(240)
            assert not live.is_charging.is_set()
        await until_charging(at, live)
        await town.clock.sleep(20)
        assert not live.is_ending, live.stop_reason


async def test_autocharge_id_of_a_finished_car_does_not_pay_for_a_car_plugged_in_next_to_it(
    town: Town, shop: Shop
) -> None:
    """Her charge has ended long ago. He plugs in beside her, as often as he likes."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(CAR)
        (await until_paying(at, owner)).stop()
        await town.clock.sleep(200)

        await plug(shop, "right")
        again = with_cables(shop, CAR, is_certain=False, outlets=TAP.station, served=("left",))
        with pytest.raises(RefusedError, match="has charged already"):
            await readers.present(again)
