"""Sales are found by their secret number alone."""

from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import Town


async def test_partial_sale_number_or_wildcard_finds_no_sale(town: Town) -> None:
    """Otherwise anybody could guess the page of a sale, and stop it."""
    async with town.playing(), open_shop(town, car_park()), town_kiosk(town, "square") as at:
        live = await at.park(await at.card())
        number = live.sale.number
        assert await at.kiosk.sale(number) == live.sale
        assert await at.kiosk.sale(number[:-1]) is None
        live.stop()
        await live.is_over.wait()
        assert at.kiosk.live(number) is None
        assert await at.kiosk.sale(number) == live.sale
        assert [await at.kiosk.sale(each) for each in (number[:-1], "", "%", "_")] == 4 * [None]
