"""Obstacles pause a sale whose buyer goes on, and end that of a buyer of an earlier release."""

import pytest

from charger_agent import DriverError
from charger_agent.charging_session import BEGINS_S, PLUG_IN_TIMEOUT_S
from charger_agent.delivery import NO_CABLE
from charger_agent.drivers import CAR_CHANGE_S
from tangleway.negotiation import Memory, StopReason
from tangleway.runtime import DeliveryOverError
from tests.unit.charger_agent.outlet_bench import POWER_W, Bench, billed_wh

IN_TIME_S = int(PLUG_IN_TIMEOUT_S) - 1


async def waits_for_device(bench: Bench, sale: Memory, time_s: int) -> bool:
    """Look at a failing device as a sale does; return whether the sale may still wait."""
    for _ in range(time_s // 5):
        with pytest.raises(DriverError):
            await bench.trade.read(sale.terms)
        if not bench.trade.awaits_device(sale.terms):
            return False
        await bench.wait(5)
    return True


async def test_a_fault_pauses_a_charge_and_costs_nothing() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(10, sale)

        bench.device.fault = "too hot"
        assert await waits_for_device(bench, sale, 120)
        assert bench.trade.obstacle(sale.terms).endswith("outlet '1' is faulted: too hot")
        assert "too hot" in bench.trade.status["faults"]["1"]
        assert not bench.device.is_on

        bench.device.fault = ""
        await bench.trade.read(sale.terms)
        await bench.trade.deliver(sale.terms, POWER_W)
        await bench.wait(10, sale)
        assert bench.trade.obstacle(sale.terms) == ""
        last = await bench.stop(sale)
        assert (billed_wh(sale), last.time_s) == (200, 20)
        assert not bench.trade.site.outlets["1"].fault


async def test_a_car_that_came_during_a_fault_gets_nothing() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(10, sale)
        bench.device.fault = "too hot"
        assert await waits_for_device(bench, sale, 60)

        bench.device.fault = ""
        bench.device.plug_in()
        with pytest.raises(DeliveryOverError, match="another car may have come"):
            await bench.trade.read(sale.terms)


@pytest.mark.parametrize("off_s", [int(CAR_CHANGE_S) - 5, int(CAR_CHANGE_S) + 10])
async def test_a_device_that_cannot_tell_cars_apart_may_fail_briefly(off_s: int) -> None:
    async with Bench(tells_cars=False) as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(10, sale)
        bench.device.is_silent = True
        assert await waits_for_device(bench, sale, off_s) is (off_s < CAR_CHANGE_S)
        assert bench.trade.obstacle(sale.terms) == "the device does not answer"  # No address.

        bench.device.is_silent = False
        await bench.stop(sale)
        assert billed_wh(sale) == (100 + 10 * off_s if off_s < CAR_CHANGE_S else 100)


async def test_the_device_decides_whether_an_outlet_is_out_of_service() -> None:
    """The code of the end does not: a buyer may stop because of a fault, and a program may fail."""
    for fault, why in (("too hot", StopReason.BUYER), ("", StopReason.FAULT)):
        async with Bench() as bench:
            bench.device.plug_in()
            sale = await bench.start()
            await bench.wait(3, sale)
            bench.device.fault = fault
            if fault:
                assert await waits_for_device(bench, sale, 5)
            await bench.trade.end(sale.terms, why)
            await bench.trade.free(sale.terms, sale.state)
            assert bool(bench.trade.site.outlets["1"].fault) is bool(fault)


async def test_a_cable_in_the_last_second_charges() -> None:
    async with Bench() as bench:
        sale = await bench.start()
        await bench.wait(IN_TIME_S, sale)

        bench.device.plug_in()
        await bench.wait(10, sale)
        assert (bench.trade.obstacle(sale.terms), billed_wh(sale)) == ("", 100)
        assert isinstance(bench.ask("ben"), str)


async def test_a_cable_gets_no_power_while_a_voucher_is_missing() -> None:
    async with Bench() as bench:
        sale = await bench.start()
        await bench.wait(IN_TIME_S, sale)
        await bench.trade.pause(sale.terms)
        bench.device.plug_in()
        await bench.wait(5, sale)
        assert bench.device.total_wh == 0


@pytest.mark.parametrize("goes_on", [True, False])
async def test_a_stranger_does_not_charge_on_the_bill_of_an_absent_buyer(goes_on: bool) -> None:
    """The sale ends when its outlet is no longer kept, and the stranger can buy for itself."""
    async with Bench() as bench:
        absent = await bench.start(goes_on=goes_on)
        await bench.wait(IN_TIME_S, absent)
        assert isinstance(bench.ask("ben"), str)
        with pytest.raises(DeliveryOverError, match=NO_CABLE):
            await bench.wait(1, absent)
        await bench.stop(absent)

        bench.device.plug_in()
        await bench.wait(30)
        assert bench.device.total_wh == 0

        sale = await bench.start("ben")
        await bench.wait(10, sale)
        assert (billed_wh(absent), billed_wh(sale)) == (0, 100)


async def test_a_car_may_begin_late() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        bench.device.is_full = True
        sale = await bench.start()
        await bench.wait(int(BEGINS_S) + 60, sale)
        assert "has delivered nothing" in bench.trade.obstacle(sale.terms)

        bench.device.is_full = False
        await bench.wait(10, sale)
        assert (bench.trade.obstacle(sale.terms), billed_wh(sale)) == ("", 100)
        await bench.stop(sale)
        assert not bench.trade.site.outlets["1"].fault
