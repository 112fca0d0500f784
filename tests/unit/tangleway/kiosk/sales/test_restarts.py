"""A charge goes on while the kiosk restarts, and its driver can do all that was possible before."""

from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town


async def test_form_resubmitted_after_a_restart_returns_the_running_charge() -> None:
    """Phones send it again when their owner reloads the page."""
    town = Town(speed=1.0)
    async with town.playing(), open_shop(town, charger()):
        async with town_kiosk(town, "mill") as at:
            card, shown = await at.card(), await at.kiosk.quote("mill", "left")
            live = await at.kiosk.begin("a", card, shown)
            await live.is_charging.wait()
        async with town_kiosk(town, "mill") as at:
            async with town.clock.timeout(1):
                live = await at.kiosk.begin("a", card, shown)
            await live.is_charging.wait()
            assert not live.awaits_payment
