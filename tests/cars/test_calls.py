"""A program buys by calls, with or without reports, and across crashes."""

import math
from unittest.mock import patch

import pytest

import tangleway as tw
from ledger_core import InputError, RefusedError
from tangleway.cli.running.real_cars import _run_fleet
from tangleway.runtime import end_tasks
from tests.cars.road import AT_M, TOLL, entry_of, trip
from tests.support.processes.servers import free_port
from tests.visits.virtual_time import MINUTE, wait, wait_until
from vehicle_agent.real import files_for_car


async def silent_car(road, **settings):
    car = await road.car(**settings)
    car.report_nothing()
    return car


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("settings", [{}, {"plate": "", "sellers": []}])
async def test_toll_parking_and_charging_can_be_bought_by_api_calls_without_signals(road, settings):
    await road.toll_gate()
    await road.car_park()
    await road.site()
    road.station.plug_in(1, 11_000)
    anna = await silent_car(road, **settings)

    async def through(barrier, call):
        await anna.drive_to(AT_M[barrier] - 2)
        passing = road.beside(anna.pass_barrier(barrier))
        bought = await call
        await passing
        return bought

    toll = await through("bridge", anna.agent.toll("bridge"))
    assert (await through("entry", anna.agent.park("square"))).is_inside
    anna.plug(3)
    charge = await anna.agent.charge("mill", energy="200 Wh")
    stay = await through("exit", anna.agent.leave("square"))

    assert (charge.place, charge.energy_wh, road.outlet(1).energy_wh) == ("3", 200, 0)
    assert toll.paid + charge.paid + stay.paid == pytest.approx(anna.spent)
    assert all(each.receipt.is_file() for each in (toll, charge, stay))
    assert not stay.is_inside


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("call", ["toll", "buy"])
async def test_api_call_together_with_automatic_signals_buys_nothing_twice(road, call):
    await road.toll_gate(has_camera=False)
    await road.site()
    anna = await road.car()
    await anna.drive_to(AT_M["bridge"] - 2)
    road.lanes["bridge"].show(anna.plate)
    await wait(3)
    assert (await getattr(anna.agent, call)("bridge")).paid == TOLL
    await wait(3)
    await anna.drive_to(AT_M["mill"])
    assert anna.spent == TOLL

    anna.plug(2)
    for _ in range(2):
        await anna.agent.charge("mill", energy="100 Wh")
        await wait(MINUTE)
    assert road.outlet(2).energy_wh == pytest.approx(200, abs=40)


@trip
@pytest.mark.parametrize("with_buy", [False, True])
@pytest.mark.parametrize(("after_s", "tolls"), [(4 * MINUTE, 1), (6 * MINUTE, 2)])
async def test_toll_call_interrupted_after_paying_is_not_paid_again_if_retried_in_five_minutes(
    road, with_buy, after_s, tolls
):
    await road.toll_gate(has_camera=False, has_sensor=False)
    await road.town.grant("anna", 10**8)

    async def pay():
        if with_buy:
            return await tw.buy_async(entry_of("bridge"), card="anna")
        async with tw.Vehicle.open(card="anna") as car:
            return await car.toll("bridge")

    paying = road.beside(pay())
    assert await wait_until(lambda: road.lanes["bridge"].openings, within_s=20)
    await end_tasks(paying)
    await wait(after_s)
    assert (await pay()).paid == TOLL
    assert road.earned("bridge") == tolls * TOLL
    await pay()
    assert road.earned("bridge") == (tolls + 1) * TOLL


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("outlet", ["", "2"])
async def test_charge_ordered_by_api_call_resumes_after_a_crash(road, outlet):
    await road.site()
    anna = await silent_car(road)
    anna.plug(2)
    charging = road.beside(anna.agent.charge("mill", energy="500 Wh", outlet=outlet))
    await wait(MINUTE)
    anna.agent._car.charging._cable.saved.ordered = None  # A killed call stops nothing.
    await end_tasks(charging)
    await anna.restart()
    bought = await anna.agent.charge("mill", energy="500 Wh", outlet=outlet)
    assert road.outlet(2).energy_wh == pytest.approx(500, abs=40)
    assert bought.paid == pytest.approx(anna.spent)


@pytest.mark.heavy
@trip
async def test_a_cancelled_charge_ends_and_is_paid(road):
    await road.site()
    anna = await silent_car(road)
    anna.plug(2)
    charging = road.beside(anna.agent.charge("mill"))
    await wait(MINUTE)
    charging.cancel()
    await wait(15)
    assert not anna.is_charging()
    assert anna.spent == pytest.approx(road.earned("mill")) != 0


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(
    ("energy", "rest_minutes", "goes_on"),
    [("2 kWh", 4, True), ("2 kWh", 7, False), (None, 4, False)],
)
async def test_charge_for_a_fixed_energy_survives_a_short_pause_of_the_car(
    road, energy, rest_minutes, goes_on
):
    await road.site()
    anna = await silent_car(road)
    anna.plug(2)
    charging = road.beside(anna.agent.charge("mill", energy=energy))
    await wait(MINUTE)
    road.station.plug_in(2, 0)
    await wait(rest_minutes * MINUTE)
    anna.plug(2)
    await wait(30)
    assert bool(anna.is_charging()) is goes_on
    assert charging.done() is not goes_on


@trip
async def test_listing_offers_returns_their_cost_and_distance_without_buying(road):
    await road.site()
    anna = await road.car()
    await wait(1)
    (offer,) = await anna.agent.offers(energy="20 kWh")
    assert (offer.seller, offer.cost, offer.is_listed) == ("mill", 8, True)
    assert offer.distance_m == pytest.approx(AT_M["mill"], abs=1)
    assert await anna.agent.offers(energy="20 kWh", within_m=500) == []
    assert anna.spent == 0


@pytest.mark.heavy
@trip
async def test_invalid_api_calls_raise_errors_and_buy_nothing(road):
    await road.car_park()
    await road.site()
    anna = await silent_car(road)
    with pytest.raises(InputError, match="square sells parking: name a toll gate"):
        await anna.agent.toll("square")
    with pytest.raises(RefusedError, match="this card has no parking session there"):
        await anna.agent.leave("square")
    with pytest.raises(RefusedError, match="no free cable"):
        await anna.agent.charge("mill")
    for wrong in ({"latitude": 48}, {"latitude": 91, "longitude": 0}, {"plugged": "no"}):
        with pytest.raises(InputError, match=next(iter(wrong))):
            anna.agent.report(**wrong)
    anna.agent.report(latitude=math.nan, longitude=math.nan)
    assert anna.spent == 0


@pytest.mark.heavy
@trip
async def test_charge_call_before_the_plug_in_waits_for_the_cable(road):
    await road.site()
    road.station.plug_in(1, 11_000)
    anna = await silent_car(road, purse={"daily_spend_max": 40})
    await wait(MINUTE)
    charging = road.beside(anna.agent.charge("mill", energy="50 Wh"))
    await wait(15)
    anna.plug(2)
    assert (await charging).place == "2"


@trip
async def test_adding_a_car_is_refused_if_the_process_would_exceed_its_open_file_limit(road):
    with patch("vehicle_agent.real.file_limit.allowed_files", return_value=128):
        await road.car()
        with pytest.raises(InputError, match="only 128 files, too few for car number 2: raise"):
            files_for_car().__enter__()


@trip
async def test_misconfigured_fleet_car_is_reported_once_and_starts_once_fixed(road, capsys):
    files = [road.folder / f"{each}.toml" for each in ("anna", "ben")]
    source = f'\n[data]\nsource = "gpsd"\ngpsd = "127.0.0.1:{free_port()}"'
    files[0].write_text('card = "anna"' + source)
    files[1].write_text('card = "ben"')
    fleet = road.beside(_run_fleet(files))
    await wait(90)
    files[1].write_text('card = "ben"' + source)
    await wait(MINUTE)
    out, err = capsys.readouterr()
    assert (out.count("The car is ready"), err.count("ben.toml does not run")) == (2, 1)
    assert not fleet.done()
