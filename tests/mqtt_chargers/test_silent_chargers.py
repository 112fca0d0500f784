"""A charger that is silent, or a car that stops drawing, changes nothing about the price."""

import pytest

from tests.support.chargers.mqtt_site import play
from tests.support.chargers.virtual_site import PRICE

WANTED_WH, RISK_WH = 800, 100


@pytest.mark.parametrize("kind", ["goe", "openevse"])
def test_charger_going_offline_only_pauses_the_sale(kind):
    async def scenario(bench):
        await bench.clock.sleep(4)
        await bench.plug()
        await bench.flowed(200)
        await bench.do("cut")
        await bench.clock.sleep(200)
        await bench.do("join")

    bench = play(kind, scenario, wanted_wh=WANTED_WH, slice_wh=RISK_WH, limit_s=2_000.0)
    bench.check()
    assert [state for state, *_ in bench.sold.ends] == ["settled"], bench.told()


def test_buyer_does_not_pay_for_a_car_swapped_in_while_the_charger_was_offline():
    async def scenario(bench):
        await bench.clock.sleep(4)
        await bench.plug()
        await bench.flowed(200)
        await bench.do("cut")
        await bench.clock.sleep(100)
        await bench.do("unplug")
        bench.left_wh = bench.delivered_wh
        await bench.plug()
        await bench.do("join")

    bench = play("goe", scenario, wanted_wh=WANTED_WH, slice_wh=RISK_WH, limit_s=2_000.0)
    _, first_wh, _ = bench.sold.ends[0]
    assert 0 < first_wh <= bench.left_wh, bench.told()


def test_car_that_stops_drawing_power_pays_for_the_delivered_energy():
    """The site does not blame itself for the missing power, so the first slice is not free."""

    async def scenario(bench):
        await bench.clock.sleep(4)
        await bench.plug(270)

    bench = play("goe", scenario, wanted_wh=WANTED_WH, slice_wh=300, limit_s=700.0)
    _, first_wh, reason = bench.sold.ends[0]
    assert first_wh == pytest.approx(270, abs=1), bench.told()
    assert bench.sold.paid >= first_wh * PRICE * 9 // 10_000  # The car has bargained.
    assert "delivered nothing" not in reason, bench.told()


def test_evcc_losing_its_broker_does_not_end_the_sale_as_a_meter_fault():
    """Its wallbox goes on, and the energy is billed when evcc is back."""

    async def scenario(bench):
        await bench.clock.sleep(4)
        await bench.plug()
        await bench.flowed(200)
        await bench.do("cut")
        await bench.clock.sleep(200)
        await bench.do("join")

    bench = play("evcc", scenario, wanted_wh=1_500, slice_wh=RISK_WH, limit_s=2_000.0)
    bench.check(risk_wh=200)
    assert [state for state, *_ in bench.sold.ends] == ["settled"], bench.told()
