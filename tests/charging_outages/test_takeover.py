"""An OCPP transaction is taken over whatever its meter's habits are, within the session's bound."""

from unittest import mock

import pytest

from tangleway.negotiation import DialogueEnd
from tangleway.runtime import DriverSilentError
from tests.charging_outages.buyers import kiosk
from tests.charging_outages.outlet import SLICE_WH, play
from tests.support.chargers.virtual_site import NEAR_WH, ROUNDING_WH
from tests.support.ocpp.habits import Replays
from tests.support.ocpp.meter_habits import (
    FromZero,
    Intervals,
    Minute,
    WholeKilowattHours,
    ZeroStop,
)


@pytest.mark.parametrize(
    "kind", [FromZero, ZeroStop, Replays, Minute, WholeKilowattHours, Intervals]
)
def test_meter_with_quirks_is_billed_once_across_a_site_restart(kind):
    async def scenario(outlet):
        await outlet.flowed(200)
        await outlet.restart_site(30)

    outlet = play(kind, scenario, wanted_wh=400)
    assert len(outlet.sides) == 1, outlet.told()
    assert outlet.sold.wh >= 400 - NEAR_WH, outlet.told()
    assert -ROUNDING_WH <= outlet.delivered_wh - outlet.sold.wh < SLICE_WH, outlet.told()


@pytest.mark.parametrize("device", ["ocpp16", "ocpp201"])
def test_sale_ending_while_the_station_is_offline_records_the_unbilled_energy(device):
    """The energy of the outage is counted, and then the session ends.

    With a session, the outlet would count as paid, and no RFID card could pay there.
    """

    async def scenario(outlet):
        await outlet.flowed(60)
        with mock.patch.object(outlet.street, "open"):
            await outlet.restart_site(3)
            await outlet.clock.sleep(2)
        seller = outlet.backend
        connector = seller.drivers["odd"]._connector
        assert connector.session.is_inherited

        (delivery,) = seller._deliveries.values()
        terms, billed_wh = delivery.visit.terms, delivery.visit.meter.delivered_wh
        with pytest.raises(DriverSilentError):
            await seller.end(terms)
        await seller.free(terms, DialogueEnd.SETTLED)
        await outlet.car.crash()

        await outlet.reconnect()
        await outlet.clock.sleep(0.1)
        assert await outlet.until(lambda: not connector.token and not connector.may_draw)
        unbilled_wh = seller._places.get("odd").last_bill.unbilled_wh
        assert unbilled_wh > ROUNDING_WH
        assert billed_wh + unbilled_wh == pytest.approx(outlet.delivered_wh, abs=NEAR_WH)
        outlet.car.start()

    play(device, scenario, wanted_wh=400, limit_s=900.0)


@pytest.mark.parametrize("device", ["ocpp16", "goe"])
def test_energy_delivered_since_the_last_saved_reading_is_billed_after_a_site_crash(device):
    """A kiosk's bill grows only by half slices, and nothing else saves the reading."""

    async def scenario(outlet):
        await outlet.flowed(200)
        await outlet.clock.sleep(25)
        await outlet.restart_site(30)
        await outlet.flowed(600)
        await outlet.change_cars()

    outlet = play(device, scenario, wanted_wh=1_000, buy=kiosk)
    assert len(outlet.sides) == 1, outlet.told()
    assert outlet.sold.wh == pytest.approx(outlet.delivered_wh, abs=2), outlet.told()
