"""Obstacles pause a sale whose buyer goes on, and end that of any other buyer."""

from contextlib import suppress

import pytest

from charger_agent import DriverError
from charger_agent.outlet_meter import BEGINS_S
from charger_agent.sale.delivery import NO_CABLE
from charger_agent.visit import PLUG_IN_TIMEOUT_S
from tangleway.negotiation import DialogueState, ElementKind, Refusal, StopReason
from tangleway.runtime import DeliveryOverError
from tests.unit.charger_agent.outlet_bench import POWER_W, Bench, billed_wh

IN_TIME_S = int(PLUG_IN_TIMEOUT_S) - 1


async def waits_for_device(bench: Bench, sale: DialogueState, time_s: int) -> bool:
    """Look at a failing device as a sale does; return whether the sale may still wait."""
    for _ in range(time_s // 5):
        with pytest.raises(DriverError):
            await bench.backend.read(sale.terms)
        if not bench.backend.awaits_device(sale.terms):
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
        assert bench.backend.delivery_state(sale.terms).obstacle.sentence.endswith(
            "outlet '1' is faulted: too hot"
        )
        assert "too hot" in bench.backend.status["faults"]["1"]
        assert not bench.device.is_on

        bench.device.fault = ""
        await bench.backend.read(sale.terms)
        await bench.backend.deliver(sale.terms, POWER_W)
        await bench.wait(10, sale)
        assert bench.backend.delivery_state(sale.terms).obstacle == ""
        last = await bench.stop(sale)
        assert (billed_wh(sale), last.time_s) == (200, 20)
        assert not bench.backend.site.outlets["1"].fault


async def test_car_plugged_in_during_a_fault_ends_the_previous_cars_session() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(10, sale)
        bench.device.fault = "too hot"
        assert await waits_for_device(bench, sale, 60)

        bench.device.fault = ""
        bench.device.plug_in()
        with pytest.raises(DeliveryOverError, match="another car may have come"):
            await bench.backend.read(sale.terms)


async def test_session_survives_a_short_outage_of_a_device_that_cannot_identify_cars() -> None:
    async with Bench(counts_energy_per_car=False) as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(10, sale)
        bench.device.is_silent = True
        assert await waits_for_device(bench, sale, 120)
        assert (
            bench.backend.delivery_state(sale.terms).obstacle.sentence
            == "the device does not answer"
        )  # No address.

        bench.device.is_silent = False
        await bench.stop(sale)
        assert billed_wh(sale) == 100 + 10 * 120


async def test_device_status_not_stop_reason_decides_whether_an_outlet_is_out_of_service() -> None:
    """A buyer may stop because of a fault, and a program may fail without one."""
    for fault, why in (("too hot", StopReason.BUYER), ("", StopReason.FAULT)):
        async with Bench() as bench:
            bench.device.plug_in()
            sale = await bench.start()
            await bench.wait(3, sale)
            bench.device.fault = fault
            if fault:
                assert await waits_for_device(bench, sale, 5)
            await bench.backend.end(sale.terms, why)
            await bench.backend.free(sale.terms, sale.state)
            assert bool(bench.backend.site.outlets["1"].fault) is bool(fault)


async def test_car_plugged_in_just_before_the_timeout_charges() -> None:
    async with Bench() as bench:
        sale = await bench.start()
        await bench.wait(IN_TIME_S, sale)

        bench.device.plug_in()
        await bench.wait(10, sale)
        assert (bench.backend.delivery_state(sale.terms).obstacle, billed_wh(sale)) == ("", 100)
        assert isinstance(bench.ask("ben"), Refusal)


async def test_newly_plugged_car_gets_no_power_while_the_sale_is_paused_for_a_missing_payment() -> (
    None
):
    async with Bench() as bench:
        sale = await bench.start()
        await bench.wait(IN_TIME_S, sale)
        await bench.backend.pause(sale.terms)
        bench.device.plug_in()
        await bench.wait(5, sale)
        assert bench.device.total_wh == 0


@pytest.mark.parametrize("goes_on", [True, False])
async def test_another_car_cannot_charge_on_the_bill_of_an_absent_buyer(goes_on: bool) -> None:
    """The sale ends with its reservation, and the other driver can buy for themselves."""
    async with Bench() as bench:
        absent = await bench.start(goes_on=goes_on)
        await bench.wait(IN_TIME_S, absent)
        assert isinstance(bench.ask("ben"), Refusal)
        with pytest.raises(DeliveryOverError, match=NO_CABLE.sentence):
            await bench.wait(1, absent)
        await bench.stop(absent)

        bench.device.plug_in()
        await bench.wait(30)
        assert bench.device.total_wh == 0

        sale = await bench.start("ben")
        await bench.wait(10, sale)
        assert (billed_wh(absent), billed_wh(sale)) == (0, 100)


async def test_car_that_starts_drawing_power_late_still_charges() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        bench.device.is_full = True
        sale = await bench.start()
        await bench.wait(int(BEGINS_S) + 60, sale)
        assert "has delivered nothing" in bench.backend.delivery_state(sale.terms).obstacle

        bench.device.is_full = False
        await bench.wait(10, sale)
        assert (bench.backend.delivery_state(sale.terms).obstacle, billed_wh(sale)) == ("", 100)
        await bench.stop(sale)
        assert not bench.backend.site.outlets["1"].fault


async def test_a_refused_limit_does_not_pause_a_charge() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(10, sale)
        bench.device.refuses_limits = True
        await bench.wait(120, sale)
        assert (bench.device.is_on, billed_wh(sale)) == (True, bench.device.total_wh)
        assert bench.backend.overview.faults

        bench.device.refuses_limits = False
        await bench.wait(60, sale)
        assert (bench.device.is_on, bench.backend.overview.faults) == (True, {})


async def jump(bench: Bench, sale: DialogueState) -> bool:
    """Let the meter jump; return whether the sale goes on."""
    bench.device.has_jumped = True
    with suppress(DeliveryOverError):
        await bench.wait(1, sale)
        return True
    return False


@pytest.mark.parametrize(("again_after_s", "goes_on"), [(1, False), (241, True)])
async def test_second_meter_jump_within_four_minutes_ends_the_charge(
    again_after_s: int, *, goes_on: bool
) -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(10, sale)
        assert await jump(bench, sale)

        await bench.wait(again_after_s, sale)
        assert billed_wh(sale) == 110 + 10 * again_after_s
        assert await jump(bench, sale) is goes_on


async def test_meter_jump_ends_the_charge_if_the_buyers_software_is_too_old_to_resume() -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start(goes_on=False)
        await bench.wait(10, sale)
        assert not await jump(bench, sale)


async def fee_of(bench: Bench, *, time_s: int = 0, **order: object) -> int:
    """Charge for a while, and return the start fee in the terms."""
    sale = await bench.start(**order)
    await bench.wait(time_s, sale)
    await bench.stop(sale)
    return sale.terms.tariff.price(ElementKind.FLAT)


async def test_resumed_order_pays_only_the_unpaid_part_of_its_start_fee() -> None:
    """A kilowatt-hour earns the fee, and a restart of the site forgets nothing."""
    async with Bench(start_fee=500) as bench:
        bench.device.plug_in()
        assert await fee_of(bench, time_s=30, is_rest=True) == 500
        assert await fee_of(bench, is_rest=True) == 350
        await bench.restart(off_s=1)
        assert await fee_of(bench, time_s=100, is_rest=True) == 350
        assert await fee_of(bench, is_rest=True) == 0
        assert await fee_of(bench) == 500


@pytest.mark.parametrize("is_unplugged", [True, False])
async def test_full_start_fee_applies_after_replugging_or_a_completed_order(
    *, is_unplugged: bool
) -> None:
    async with Bench(start_fee=500) as bench:
        bench.device.plug_in()
        await fee_of(bench, time_s=50, energy_wh=10_000 if is_unplugged else 500)
        if is_unplugged:
            bench.device.has_car = False
            await bench.wait(3)
            bench.device.plug_in()
            await bench.wait(3)
        assert await fee_of(bench, is_rest=True) == 500
