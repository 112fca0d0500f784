"""Refused purchases leave few records, and those only for a while."""

import pytest

from tangleway.buying import OfferRefusedError
from tangleway.kiosk.sales import ended as past_sales
from tests.support.kiosk.refused_visitors import empty_card, records, refused
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

REFUSED_MAX = 3

KEPT_S = 100


async def test_stored_refused_purchases_are_limited_per_card_and_expire(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A form whose record is gone buys nothing either, also after a restart."""
    monkeypatch.setattr(past_sales, "REFUSED_MAX", REFUSED_MAX)
    monkeypatch.setattr(past_sales, "REFUSED_KEPT_US", KEPT_S * 1_000_000)
    async with town.playing(limit_s=4_000), open_shop(town, car_park()):
        async with town_kiosk(town, "square") as at:
            card, other = await empty_card(at), await empty_card(at)
            await refused(at, "other", other)
            first = await at.kiosk.quote("square", "", time_s=3_600)
            for number in range(REFUSED_MAX + 2):
                await refused(at, str(number), card)
                await town.clock.sleep(10)  # The next visitor sees a new price.
            assert await records(at) == 2 * [{"other", "2", "3", "4"}]
        async with town_kiosk(town, "square") as at:
            for number in ("0", "new"):
                with pytest.raises(OfferRefusedError, match="load the page again"):
                    await at.kiosk.begin(number, card, first)
            assert await at.kiosk.begin("4", card, first) is not None
            await town.clock.sleep(KEPT_S)
            await refused(at, "last", card)
            assert await records(at) == 2 * [{"last"}]


async def test_old_sales_are_deleted_without_a_restart(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(past_sales, "REFUSED_KEPT_US", 1_000_000)
    monkeypatch.setattr(past_sales, "S_PER_DAY", 10)
    async with (
        town.playing(limit_s=4_000),
        open_shop(town, car_park()),
        town_kiosk(town, "square") as at,
    ):
        await refused(at, "only", await empty_card(at))
        await town.clock.sleep(20)
        assert await records(at) == [set(), set()]
