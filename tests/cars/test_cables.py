"""A car finds its own cable, and pays for no other."""

import pytest
from structlog.testing import capture_logs

from ledger_core import TOKEN
from tests.cars.road import AT_M, HOUR_PRICE, KWH_PRICE, trip
from tests.support.processes.servers import free_port
from tests.support.town.cars import car as simulated_car
from tests.visits.virtual_time import HOUR, MINUTE, now, wait
from vehicle_agent import Charge
from vehicle_agent.simulated.agent import VehicleAgent

TRIED_WH = 11_000 * 140 / HOUR
"""What a stranger gets until the agent notices the wrong cable."""


async def at_site(road, name="anna", **settings):
    car = await road.car(name, **settings)
    car.at_m = AT_M["mill"]
    await wait(2)
    return car


@pytest.mark.heavy
@trip
async def test_car_without_a_position_reports_why_it_does_not_charge(road):
    await road.site()
    anna = await road.car()
    anna.lose_position()
    anna.plug(2)
    await wait(2 * MINUTE)
    assert anna.lines == ["The car reports no position, so it asks no site by itself."]


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("reports_charging", [True, False])
async def test_car_does_not_pay_for_others_that_plug_in_six_seconds_before_or_after(
    road, reports_charging
):
    await road.site()
    anna = await road.car()
    anna.silent |= set() if reports_charging else {"charging"}
    await anna.drive_to(AT_M["mill"])
    road.station.plug_in(1, 11_000)
    await wait(6)
    anna.plug(2)
    await wait(6)
    road.station.plug_in(3, 11_000)
    await wait(4 * MINUTE)
    assert [road.outlet(each).energy_wh for each in (1, 3)] == [0, 0]
    assert anna.is_charging()


@pytest.mark.heavy
@trip
async def test_car_pays_only_a_short_trial_charge_for_a_neighbour_plugged_in_at_the_same_moment(
    road,
):
    await road.site()
    anna = await at_site(road)
    road.station.plug_in(1, 11_000)
    anna.plug(2)
    await wait(6 * MINUTE)
    assert 0 < road.outlet(1).energy_wh < TRIED_WH
    assert anna.is_charging()


@pytest.mark.heavy
@trip
async def test_car_falsely_reported_as_plugged_in_pays_short_trial_charges_at_only_two_outlets(
    road,
):
    await road.site()
    anna = await at_site(road)
    anna.silent.add("plugged")
    anna.agent.report(plugged=True)
    for outlet in (1, 2, 3):
        road.station.plug_in(outlet, 11_000)
    await wait(6 * MINUTE)
    await anna.restart()
    anna.agent.report(plugged=True)
    await wait(MINUTE)
    assert sorted(0 < road.outlet(each).energy_wh < TRIED_WH for each in (1, 2, 3)) == [0, 1, 1]


async def without_charging_signal(road, percent_of):
    """Return a car at outlet 1 whose source reports `percent_of` that outlet's energy, or not."""

    async def report_battery():
        while True:
            if anna.agent and (percent := percent_of(road.outlet(1).energy_wh)) is not None:
                anna.agent.report(charge_percent=percent)
            await wait(30)

    await road.site(outlets=1)
    anna = await road.car()
    anna.silent.add("charging")
    await anna.restart()
    anna.at_m = AT_M["mill"]
    road.beside(report_battery())
    await wait(2)
    anna.plug(1)
    return anna


@pytest.mark.heavy
@trip
async def test_car_without_a_charging_signal_leaves_a_cable_that_does_not_fill_its_battery(road):
    anna = await without_charging_signal(road, lambda _: 40)
    await wait(20 * MINUTE)
    await anna.restart()
    await wait(25 * MINUTE)
    assert 5_000 < road.outlet(1).energy_wh < 6_000
    assert any("has not reached the car's battery" in line for line in anna.lines)
    assert anna.spent == 0


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(
    "percent_of",
    [lambda wh: 40 + max(0, wh - 4_000) // 600, lambda wh: None if wh else 40],
    ids=["heats first", "reports once"],
)
async def test_car_without_a_charging_signal_keeps_its_own_cable(road, percent_of):
    anna = await without_charging_signal(road, percent_of)
    await wait(35 * MINUTE)
    assert anna.is_charging()


@pytest.mark.heavy
@trip
async def test_car_whose_source_has_repeated_an_old_state_of_charge_returns_for_good(road):
    percents = [40]
    anna = await without_charging_signal(road, lambda _: percents[-1])
    await wait(35 * MINUTE)
    assert not anna.is_charging()
    percents.append(48)
    await anna.until(anna.is_charging, within_s=11 * MINUTE)
    await wait(35 * MINUTE)
    assert anna.is_charging()


@trip
async def test_car_unsure_which_fast_charger_outlet_it_is_on_pays_nothing_and_asks_for_a_replug(
    road,
):
    await road.site(power_w=50_000)
    anna = await at_site(road)
    road.station.plug_in(1, 11_000)
    anna.plug(2)
    await wait(3 * MINUTE)
    assert anna.spent == 0
    assert "plug in again" in anna.lines[-1]

    anna.unplug()
    await wait(5)
    anna.plug(2)
    await anna.until(anna.is_charging)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("outlets", [(1, 2), (2, 1)])
async def test_of_two_cars_plugged_in_together_one_keeps_charging_when_the_other_leaves(
    road, outlets
):
    await road.site()
    anna, ben = await at_site(road), await at_site(road, "ben")
    anna.plug(outlets[0])
    ben.plug(outlets[1])
    await wait(6 * MINUTE)
    assert anna.is_charging()
    assert ben.is_charging()

    anna.unplug()
    await anna.drive_to(1_200)
    await wait(MINUTE)
    spent, before_wh = anna.spent, road.outlet(ben.outlet).energy_wh
    await wait(3 * MINUTE)
    assert road.outlet(ben.outlet).energy_wh > before_wh + 500
    assert anna.spent == spent < 0.5


@pytest.mark.heavy
@trip
async def test_agent_restart_while_parked_and_charging_continues_both_sessions(road):
    await road.car_park()
    await road.site()
    anna = await road.car()
    await anna.pass_barrier("entry", behind_m=10)
    entered_s = now()
    anna.lose_position()
    anna.plug(1)
    await wait(2 * MINUTE)
    await anna.restart(after_s=MINUTE)
    await wait(3 * MINUTE)
    assert anna.is_charging()

    anna.unplug()
    await anna.pass_barrier("exit")
    price = (now() - entered_s) / HOUR * HOUR_PRICE + road.outlet(1).energy_wh / 1000 * KWH_PRICE
    assert anna.spent == pytest.approx(price, abs=0.02)
    assert [each.service for each in await road.town.entries("anna") if each.paid].count(
        "charge"
    ) == 1


@pytest.mark.heavy
@trip
async def test_bogus_position_or_unplugged_signal_does_not_stop_the_charge(road):
    await road.site()
    anna = await at_site(road)
    anna.plug(1)
    await wait(MINUTE)
    anna.agent.report(latitude=0, longitude=0, speed_kmh=100)
    await wait(5)
    anna.silent.add("plugged")
    anna.agent.report(plugged=False)
    await wait(2 * MINUTE)
    assert anna.is_charging()
    assert road.earned("mill") == 0


@pytest.mark.heavy
@trip
async def test_charge_ends_at_the_target_percent_and_the_next_plug_in_starts_another(road):
    await road.site()
    anna = await at_site(road)
    for outlet in (1, 1, 2):
        anna.agent.report(charge_percent=50)
        anna.plug(outlet)
        await wait(MINUTE)
        assert anna.is_charging()
        anna.agent.report(charge_percent=80)
        await wait(MINUTE)
        assert not anna.is_charging()
        anna.unplug()
        await wait(10)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(
    ("settings", "reported"),
    [({"kwh_price_max": "0.39"}, "a kWh costs 0.40"), ({"sellers": []}, 'sellers: "mill@')],
)
async def test_car_does_not_buy_from_a_too_expensive_or_unlisted_site(road, settings, reported):
    await road.site()
    anna = await at_site(road, **settings)
    anna.plug(1)
    await wait(2 * MINUTE)
    (line,) = anna.lines
    assert (reported in line, anna.spent) == (True, 0)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("is_plugged_first", [True, False])
async def test_simulated_car_charges_at_its_own_outlet_or_logs_where_to_plug_in(
    road, is_plugged_first
):
    await road.site(outlets=2)
    await road.town.grant("anna", TOKEN)
    if is_plugged_first:
        road.station.plug_in(1, 11_000)
        await wait(20)

    settings = simulated_car(itinerary=(Charge(energy_wh=100, budget=TOKEN),))
    with capture_logs() as log:
        async with road.town.runtime(settings, "vehicle") as runtime:
            driving = road.beside(VehicleAgent(settings, runtime).run())
            await wait(10)
            for outlet in (2,) if is_plugged_first else (1, 2):
                road.station.plug_in(outlet, 11_000)
            await driving

    assert (road.outlet(1).energy_wh >= 100, road.outlet(2).energy_wh) == (True, 0)
    reported = [each.get("state", each["event"]) for each in log if each.get("agent") == "anna"]
    advice = "plug in at mill, outlet 1"
    assert (advice in reported[: reported.index("held")]) is not is_plugged_first


@pytest.mark.heavy
@trip
async def test_car_whose_telemetry_is_ten_minutes_late_pays_no_toll_but_still_charges(road):
    await road.toll_gate()
    await road.site()
    anna = await road.car(
        data={"source": "gpsd", "is_slow": True, "gpsd": f"127.0.0.1:{free_port()}"}
    )
    await anna.drive_to(AT_M["bridge"] - 2)
    road.lanes["bridge"].show(anna.plate)
    await wait(10)
    await anna.drive_to(AT_M["mill"])
    anna.report_nothing()
    anna.plug(1)
    await wait(10 * MINUTE)
    anna.silent.clear()
    await anna.until(anna.is_charging)
    assert road.earned("bridge") == 0


@pytest.mark.heavy
@trip
async def test_car_above_its_target_does_not_charge_when_its_battery_reading_becomes_stale(road):
    await road.site()
    anna = await at_site(road)
    anna.agent.report(charge_percent=90)
    anna.plug(1)
    await wait(25 * MINUTE)
    assert anna.spent == 0
