"""After an outage in which another car came, nobody pays for that stranger: for each driver."""

import pytest

from tests.nights.outlet import POWER_W, TELLS_CARS, play
from tests.virtual_site import ROUNDING_WH

DEVICES = (*TELLS_CARS, "alfen", "mennekes_xtra")
"""The last two cannot tell cars apart; one of them charges on without its site."""

AWAY_S = 120.0
"""How long the outage lasts after the stranger has come: it can take more than the first car."""


async def change_cars(outlet):
    outlet.left_wh, outlet.left_us = outlet.delivered_wh, outlet.clock.now_us()
    await outlet.change_cars()
    await outlet.clock.sleep(AWAY_S)


def has_new_cable(outlet):
    car = outlet.trade._places.get("odd")
    return car is not None and car.since_us > outlet.left_us


async def site_is_off(outlet):
    await outlet.end_site(is_orderly=False)
    await change_cars(outlet)
    outlet.site.start()


async def site_is_updated(outlet):
    await outlet.end_site(is_orderly=True)
    await change_cars(outlet)
    outlet.site.start()


async def device_is_offline(outlet):
    await outlet.disconnect()
    await change_cars(outlet)
    await outlet.reconnect()


async def router_is_off(outlet):
    """The buyer is silent first, so the charge is paused when the device goes offline."""
    outlet.world.network.part("site", "car")
    await outlet.clock.sleep(AWAY_S)
    await device_is_offline(outlet)
    outlet.world.network.join("site", "car")


@pytest.mark.heavy
@pytest.mark.parametrize("device", DEVICES)
@pytest.mark.parametrize(
    ("outage", "fallback_w"),
    [
        (site_is_off, POWER_W),
        (router_is_off, 0),
        pytest.param(site_is_off, 0, marks=pytest.mark.slow),
        pytest.param(site_is_updated, 0, marks=pytest.mark.slow),
        pytest.param(device_is_offline, POWER_W, marks=pytest.mark.slow),
    ],
    ids=lambda value: getattr(value, "__name__", value),
)
def test_nobody_pays_for_a_stranger(device, outage, fallback_w):
    """With a fallback power, the stranger gets more than the first car had."""

    async def story(outlet):
        await outlet.flowed(60)
        await outage(outlet)

        # Buyers that cannot see their car buy the rest only if the site reports the same cable.
        assert await outlet.until(lambda: has_new_cable(outlet), 100)

    outlet = play(device, story, wanted_wh=500, limit_s=600.0, fallback_w=fallback_w)
    state, billed_wh, _ = outlet.sold.ends[0]
    assert state in {"settled", "released"}, outlet.told()
    assert billed_wh <= outlet.left_wh + 2 * ROUNDING_WH, (
        outlet.told()
    )  # Two registers are rounded.
