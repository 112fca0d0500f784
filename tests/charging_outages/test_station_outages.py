"""`tangleway buy` at an OCPP station whose network fails, or that runs for an hour undisturbed."""

from collections import Counter, deque

import pytest

from scenarios.run import cast
from tangleway.buying import RunningPurchase
from tests.charging_outages.buyers import command
from tests.charging_outages.outlet import play, price_of
from tests.support.chargers.virtual_site import BEYOND_WH, NEAR_WH, ROUNDING_WH
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.shares import slow_after


class ShortQueue(ChargePoint):
    """It queues ten values and drops later ones. After an outage, its queue starts 20 s late.

    So does MicroOcpp, which first waits for the answer to a lost call.
    """

    queued = 0

    async def samples(self, plug, transaction):
        while plug.transaction is transaction:
            await self.clock.sleep(float(self.keys["MeterValueSampleInterval"]))
            if plug.transaction is transaction and self.queued < 10:
                self.later(self.queue_value(plug))

    async def queue_value(self, plug):
        self.queued += 1
        await self.report_meter(plug, "Sample.Periodic")
        self.queued -= 1

    async def greet(self, *, is_boot):
        await self.clock.sleep(0 if is_boot else 20)
        await super().greet(is_boot=is_boot)


@pytest.mark.parametrize(
    ("kind", "off_s", "wanted_wh"),
    slow_after(
        2,
        [
            (ChargePoint, 30, 600),
            (ChargingStation, 120, 600),
            (ChargePoint, 120, 300),  # The order is used up during the outage.
            (ShortQueue, 280, 1_000),
            (ShortQueue, 3 * 3_600, 1_800),
            (ChargingStation, 3 * 3_600, 1_800),
        ],
    ),
)
def test_buyer_gets_all_energy_and_pays_the_metered_amount_despite_a_station_outage(
    kind, off_s, wanted_wh, monkeypatch
):
    monkeypatch.setattr(cast.Cast, "longest_outage_s", 2 * 86_400)  # as outside of scenarios

    async def scenario(outlet):
        await outlet.flowed(100)
        outlet.station.lose_packets(off_s)
        await outlet.clock.sleep(off_s)

    outlet = play(kind, scenario, wanted_wh=wanted_wh, buy=command)
    about = outlet.told()
    assert len(outlet.sides) == 1, about
    assert outlet.sold.wh >= wanted_wh - NEAR_WH, about
    assert outlet.sold.paid == price_of(outlet.sold.wh), about
    assert -ROUNDING_WH <= outlet.delivered_wh - outlet.sold.wh <= BEYOND_WH, about


def test_energy_reported_after_an_outage_is_not_shown_as_a_power_spike(monkeypatch):
    shown_w, result = [], RunningPurchase.result

    async def watched(purchase):
        shown_w.extend([each.power_w async for each in purchase.progress()])
        return await result(purchase)

    async def scenario(outlet):
        await outlet.flowed(100)
        outlet.station.lose_packets(120)
        await outlet.clock.sleep(120)

    monkeypatch.setattr(RunningPurchase, "result", watched)
    play(ChargePoint, scenario, wanted_wh=1_200, power_w_max=22_000, buy=command)
    assert 20_000 < max(shown_w) <= 1.1 * 22_000  # The terms allow for a high voltage.


def test_hour_of_steady_charging_needs_few_ocpp_calls():
    async def scenario(outlet):
        station = outlet.station
        await outlet.clock.sleep(5)  # The station is configured.
        station.frames, began_s = deque(), station.now_s
        await outlet.clock.sleep(3_600)
        asked = Counter(each.action for each in station.asked if each.at_s > began_s)
        calls = sum(frame.startswith("[2") for *_, frame in station.frames)
        assert outlet.delivered_wh > 21_700
        assert asked["SetChargingProfile"] <= 15
        assert calls <= 450

    play(ChargePoint, scenario, wanted_wh=22_600, power_w_max=22_000)
