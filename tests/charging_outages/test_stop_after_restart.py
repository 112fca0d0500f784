"""A visitor presses Stop before the station has reconnected to the restarted site."""

from unittest import mock

import pytest

from tangleway.kiosk.kiosk import Kiosk
from tests.charging_outages.buyers import kiosk
from tests.charging_outages.outlet import play


def stop_after_restart(device, *, back_after_s, early_s=0):
    """Return the outlet after a stop that was pressed `early_s` before the site was back."""
    sales, begin = [], Kiosk.begin

    async def begin_and_remember(*arguments):
        sales.append(await begin(*arguments))
        return sales[-1]

    async def scenario(outlet):
        await outlet.flowed(200)
        with mock.patch.object(outlet.street, "open"):
            await outlet.end_site(is_orderly=False)
            await outlet.clock.sleep(60)
            sales[0].stop()
            await outlet.clock.sleep(early_s)
            outlet.site.start()
            await outlet.clock.sleep(back_after_s)
        outlet.was_over = sales[0].is_over.is_set()
        await outlet.reconnect()
        await outlet.clock.sleep(60)

    with mock.patch.object(Kiosk, "begin", begin_and_remember):
        return play(device, scenario, wanted_wh=5_000, buy=kiosk)


@pytest.mark.parametrize(
    ("device", "back_after_s", "early_s"),
    [("ocpp16", 2, 0), ("ocpp201", 60, 0), ("ocpp16", 2, 200)],
)
def test_energy_delivered_during_the_outage_is_billed_if_the_buyer_stops_early(
    device, back_after_s, early_s
):
    outlet = stop_after_restart(device, back_after_s=back_after_s, early_s=early_s)
    assert outlet.delivered_wh > 300
    assert outlet.sold.wh == pytest.approx(outlet.delivered_wh, abs=2), outlet.told()


def test_stopped_sale_ends_even_if_the_station_stays_offline():
    assert stop_after_restart("ocpp16", back_after_s=330).was_over
