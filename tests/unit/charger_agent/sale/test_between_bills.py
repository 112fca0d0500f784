"""Each bill begins where the last one has ended, also after a restart or an outage."""

import pytest

from charger_agent import DriverSilentError
from charger_agent.sale.between_bills import SAVE_S, STOPS_WITHIN_S, UNPLUG_S
from charger_agent.settings import SunSettings
from tests.unit.charger_agent.outlet_bench import Bench, billed_wh


async def charge_and_stop_late(bench: Bench, *, late_s: int) -> None:
    """Charge 1,000 Wh, at a device that goes on for a while after the bill."""
    bench.device.plug_in()
    sale = await bench.start()
    await bench.wait(100, sale)
    await bench.stop(sale)
    bench.device.is_on = True
    await bench.wait(late_s)
    bench.device.is_on = False


async def carried_wh(bench: Bench, who: str = "anna") -> int:
    """Return what a further sale bills beyond the energy that flows in it."""
    await bench.wait(2)
    before_wh = bench.device.total_wh
    sale = await bench.start(who)
    await bench.wait(200, sale)
    await bench.stop(sale)
    return round(billed_wh(sale) - (bench.device.total_wh - before_wh))


@pytest.mark.parametrize(
    ("counts_energy_per_car", "seen_s"), [(True, 0), (True, SAVE_S), (False, SAVE_S)]
)
async def test_energy_metered_after_a_bill_ended_goes_on_the_next_bill_even_after_a_restart(
    counts_energy_per_car: bool, seen_s: int
) -> None:
    async with Bench(counts_energy_per_car=counts_energy_per_car) as bench:
        await charge_and_stop_late(bench, late_s=5)
        await bench.wait(seen_s)
        await bench.restart(off_s=60)
        assert await carried_wh(bench) == 50
        assert await carried_wh(bench) == 0


async def test_energy_left_over_from_the_previous_bill_is_billed_only_once_despite_a_restart() -> (
    None
):
    async with Bench() as bench:
        await charge_and_stop_late(bench, late_s=20)
        sale = await bench.start()
        await bench.wait(8, sale)
        assert 0 < billed_wh(sale) < 200

        await bench.restart(off_s=20)
        bench.backend.restore(sale)
        await bench.backend.deliver(sale.terms, sale.demand_w)
        await bench.wait(30, sale)
        await bench.stop(sale)
        assert 1_000 + billed_wh(sale) == bench.device.total_wh > 1_200


async def test_energy_that_nobody_has_ordered_is_not_billed() -> None:
    async with Bench() as bench:
        await charge_and_stop_late(bench, late_s=100)
        assert await carried_wh(bench) == 10 * STOPS_WITHIN_S


async def test_previous_buyer_is_not_billed_for_a_car_swapped_in_during_a_restart() -> None:
    async with Bench(has_blocking_fee=True) as bench:
        await charge_and_stop_late(bench, late_s=0)
        bench.device.plug_in()
        bench.device.is_on = True
        await bench.restart(off_s=20)
        await bench.wait(UNPLUG_S + 60)
        assert (await carried_wh(bench), bench.debt) == (0, 0)


@pytest.mark.parametrize("leaves", [False, True])
async def test_energy_delivered_during_an_outage_is_owed_although_the_sale_has_ended(
    leaves: bool,
) -> None:
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start()
        await bench.wait(10, sale)
        bench.device.is_silent = True
        with pytest.raises(DriverSilentError):
            await bench.wait(1, sale)
        assert bench.backend.awaits_device(sale.terms)
        await bench.wait(99)
        with pytest.raises(DriverSilentError):
            await bench.stop(sale)

        bench.device.is_silent, bench.device.has_car = False, not leaves
        await bench.wait(2)
        assert not bench.device.is_on
        paid_later = bench.debt if leaves else await carried_wh(bench)
        assert paid_later == pytest.approx(1_000, abs=10)


@pytest.mark.parametrize(("sun", "owed_s"), [(SunSettings(surplus_w=(0,) * 24), 60), (None, 250)])
async def test_no_idle_fee_accrues_before_the_departure_time_at_a_solar_site(sun, owed_s) -> None:
    async with Bench(has_blocking_fee=True, sun=sun) as bench:
        bench.device.plug_in()
        sale = await bench.start(ready_by_us=bench.clock.now_us() + 200 * 10**6)
        await bench.wait(10, sale)
        await bench.stop(sale)
        await bench.wait(UNPLUG_S + 250)
        bench.device.has_car = False
        await bench.wait(2)
        assert bench.debt == pytest.approx(owed_s, abs=5)


async def test_an_idle_fee_continues_after_a_restart() -> None:
    """The time to unplug is not renewed, and the time in which the site was off is free."""
    async with Bench(has_blocking_fee=True) as bench:
        await charge_and_stop_late(bench, late_s=0)
        await bench.wait(UNPLUG_S + 61)
        await bench.restart(off_s=100)
        await bench.wait(100)
        bench.device.has_car = False
        await bench.wait(2)
        assert bench.debt == pytest.approx(160, abs=3)
