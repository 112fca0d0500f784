"""A plug-in ends only on evidence, and a purchase pays only for the one that it is bound to."""

from contextlib import nullcontext

import pytest

from tangleway.negotiation import CarDetails, Cause, Cfp, Needs, Refusal, Service
from tangleway.runtime import DeliveryOverError, DriverError
from tests.unit.charger_agent.outlet_bench import POWER_W, Bench, billed_wh

HOUR_S = 3_600


async def skip(bench, time_s):
    """Let the site notice a trouble, and then let a long time pass in one step."""
    await bench.wait(2)
    bench.clock._now_us += round((time_s - 2) * 1e6)
    bench.device.count()


def named(bench, **call):
    """Return the plug-in that the site names to a buyer."""
    return bench.backend.plug_in_at("1", Cfp(service=Service.CHARGE, needs=Needs(), **call))


def why_over(bench, plug_in, *, has_charged=False):
    """Return why the site refuses a bound purchase for good; None if it may go on."""
    answer = bench.ask("anna", car=CarDetails(plug_in=plug_in), is_rest=has_charged)
    if not isinstance(answer, Refusal):
        bench.backend.site.outlets["1"].release(answer.dialogue)
    cause = answer.cause if isinstance(answer, Refusal) else None
    return cause if cause in {Cause.NO_CABLE, Cause.OTHER_CAR_CAME} else None


async def plug_in(bench):
    await bench.wait(1)
    bench.device.plug_in()
    await bench.wait(2)
    assert named(bench)
    return named(bench)


@pytest.mark.parametrize(
    ("out_s", "has_charged", "while_out", "afterwards"),
    [
        (25, False, None, None),
        (35, False, Cause.NO_CABLE, Cause.OTHER_CAR_CAME),
        (5, True, Cause.NO_CABLE, Cause.OTHER_CAR_CAME),
    ],
)
async def test_purchase_survives_replugging_only_if_it_is_quick_and_no_energy_has_flowed_yet(
    out_s, has_charged, while_out, afterwards
):
    async with Bench() as bench:
        first = await plug_in(bench)
        bench.device.has_car = False
        await bench.wait(out_s)
        assert why_over(bench, first, has_charged=has_charged) is while_out

        assert await plug_in(bench) != first
        assert why_over(bench, first, has_charged=has_charged) is afterwards


async def test_replugging_after_an_unplug_during_a_fault_does_not_continue_the_purchase():
    async with Bench() as bench:
        first = await plug_in(bench)
        bench.device.fault = "too hot"
        await bench.wait(60)
        bench.device.fault, bench.device.has_car = "", False
        await bench.wait(5)
        await plug_in(bench)
        assert why_over(bench, first) is Cause.OTHER_CAR_CAME


@pytest.mark.parametrize("trouble", ["is_silent", "fault", "restart"])
@pytest.mark.parametrize(("hours", "lasts"), [(11.9, True), (12.1, False)])
async def test_car_counts_as_the_same_for_up_to_12_hours_offline_if_the_wallbox_cannot_tell(
    trouble, hours, lasts
):
    async with Bench(counts_energy_per_car=False) as bench:
        first = await plug_in(bench)
        await bench.wait(60)
        if trouble == "restart":
            await bench.__aexit__()
            await skip(bench, hours * HOUR_S)
            await bench.__aenter__()
        else:
            setattr(bench.device, trouble, "yes")
            await skip(bench, hours * HOUR_S)
            setattr(bench.device, trouble, "")
        await bench.wait(2)
        assert why_over(bench, first) is (None if lasts else Cause.OTHER_CAR_CAME)


async def test_car_counts_as_newly_plugged_in_after_downtime_but_its_purchase_may_continue():
    async with Bench(counts_energy_per_car=False) as bench:
        first = await plug_in(bench)
        await bench.wait(10, sale := await bench.start())
        await bench.stop(sale)
        await bench.restart(off_s=60)
        await bench.wait(2)
        await bench.restart(off_s=1)
        await bench.wait(2)

        assert why_over(bench, first, has_charged=True) is None
        car = bench.backend.seen_car(sale.terms)
        assert (car.plugged_in_s < 10, car.served_in) == (True, b"")


async def test_purchase_begun_under_release_0_8_0_continues_for_the_same_car_after_an_upgrade():
    record = b'{"since_us":1800000001500000,"seen_us":1800000013000000}'
    bench = Bench(counts_energy_per_car=False)
    await bench._journal.note("seen/1", record)
    bench.device.plug_in()
    await skip(bench, 600)
    async with bench:
        await bench.wait(2)
        assert why_over(bench, 1_800_000_001_500_000, has_charged=True) is None


async def hide(bench, sale, time_s):
    """Let a sale's device be silent for a time, and return the sale's next reading."""
    bench.device.is_silent, bench.device.is_on = True, False
    with pytest.raises(DriverError):
        await bench.backend.read(sale.terms)
    assert bench.backend.awaits_device(sale.terms)
    await skip(bench, time_s)
    bench.device.is_silent = False
    return await bench.backend.read(sale.terms)


@pytest.mark.parametrize(
    ("has_register", "has_energy", "lasts"),
    [(True, True, True), (True, False, False), (False, True, False)],
)
async def test_after_a_12_hour_gap_only_a_recognised_car_continues_charging(
    has_register, has_energy, lasts
):
    async with Bench(counts_energy_per_car=has_register) as bench:
        bench.device.is_full = not has_energy
        await plug_in(bench)
        await bench.wait(10, sale := await bench.start())
        ending = pytest.raises(DeliveryOverError, match="another car may have come")
        with nullcontext() if lasts else ending:
            await hide(bench, sale, 12.1 * HOUR_S)


@pytest.mark.parametrize("has_energy", [False, True])
async def test_sale_ends_if_the_device_comes_back_from_an_outage_unable_to_tell_cars_apart(
    has_energy,
):
    async with Bench() as bench:
        bench.device.is_full = not has_energy
        await plug_in(bench)
        await bench.wait(10, sale := await bench.start())
        bench.device.tells_cars = False
        with pytest.raises(DeliveryOverError, match="another car may have come"):
            await hide(bench, sale, 10)


@pytest.mark.parametrize("is_other_car", [False, True])
async def test_per_session_energy_counter_reveals_whether_the_car_was_swapped_during_an_outage(
    is_other_car,
):
    async with Bench() as bench:
        first = await plug_in(bench)
        await bench.wait(10, sale := await bench.start())
        await bench.stop(sale)
        bench.device.is_silent = True
        await bench.wait(1_000)
        if is_other_car:
            bench.device.plug_in()
        bench.device.is_silent = False
        await bench.wait(2)
        assert bool(why_over(bench, first, has_charged=True)) is is_other_car


async def test_charge_at_a_wallbox_without_a_session_meter_survives_a_quick_restart():
    async with Bench(counts_energy_per_car=False) as bench:
        await plug_in(bench)
        await bench.wait(10, sale := await bench.start())
        bench.device.is_on = False
        await bench.restart(off_s=5)
        bench.backend.restore(sale)
        await bench.backend.deliver(sale.terms, POWER_W)
        await bench.wait(10, sale)
        assert billed_wh(sale) == bench.device.total_wh == 200


async def test_car_swapped_in_between_agreement_and_start_gets_no_power():
    async with Bench() as bench:
        await plug_in(bench)
        sale = bench.ask("anna")
        bench.device.has_car = False
        await bench.wait(40)
        await plug_in(bench)
        await bench.backend.arrived(sale)
        with pytest.raises(DeliveryOverError, match="the cable was pulled"):
            await bench.backend.deliver(sale.terms, POWER_W)
        assert not bench.device.is_on


async def test_sale_gets_an_id_for_the_cable_connection_as_soon_as_the_car_is_plugged_in():
    async with Bench() as bench:
        bench.device.is_full = True
        await bench.wait(5, sale := await bench.start())
        assert not bench.backend.delivery_state(sale.terms).plug_in

        bench.device.plug_in()
        await bench.wait(1, sale)
        assert bench.backend.delivery_state(sale.terms).plug_in == named(bench) > 0


async def test_new_purchase_is_not_assumed_to_be_for_a_car_plugged_in_over_five_minutes_earlier():
    """The next driver may pay while the previous car is still being unplugged."""
    async with Bench() as bench:
        first = await plug_in(bench)
        await bench.wait(310)
        assert named(bench) == 0
        assert named(bench, car=CarDetails(waited_s=60)) == first
        assert named(bench, priced_at_us=first) == first
        assert named(bench, car=CarDetails(plug_in=first), is_rest=True) == first
