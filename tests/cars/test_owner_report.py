"""A car's owner is told what must be mended, in time, and nothing else."""

from unittest.mock import patch

import pytest

from ledger_core import TOKEN
from tangleway.alerts.alert import published
from tangleway.runtime import MemoryNetwork
from tests.cars.road import AT_M, MONEY, trip
from tests.visits.virtual_time import MINUTE, wait
from vehicle_agent.real import OwnerReport


async def report_of(car):
    report = OwnerReport(car.agent._car, title=car.name)
    await report.read_balance()
    return report.present()


async def faults_of(car):
    return published((await report_of(car)).alerts)


@pytest.mark.heavy
@trip
async def test_money_on_hold_does_not_trigger_the_low_balance_alert(road):
    await road.site()
    anna = await road.car(purse={"toll_max": str(MONEY // 2 - 2)}, sellers=[])
    anna.plug(1)
    road.beside(anna.agent.charge("mill", energy="30 kWh"))
    await wait(MINUTE)

    report = await report_of(anna)

    assert anna.spent > 4, "so much is on hold"
    assert report.balance == pytest.approx(MONEY * TOKEN, abs=TOKEN)
    assert report.activity.startswith("charges at mill")
    assert not report.alerts


@trip
@pytest.mark.alerts("card-low")
async def test_low_balance_alert_is_raised_before_the_card_is_empty(road):
    await road.toll_gate()
    anna = await road.car(purse={"toll_max": str(MONEY // 2)})
    assert not await faults_of(anna)

    await anna.pass_barrier("bridge")
    await wait(10)

    assert "less than a day may need" in (await faults_of(anna))["card"]


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("is_first", [True, False])
async def test_refused_toll_raises_an_alert_but_waiting_in_a_queue_does_not(road, is_first):
    await road.toll_gate()
    anna = await road.car(purse={"toll_max": "0.01" if is_first else "5"})
    road.lanes["bridge"].show(anna.plate if is_first else "B-XY 1")
    await anna.drive_to(AT_M["bridge"] - 2)
    await wait(3 * MINUTE)

    assert list(await faults_of(anna)) == (["bridge"] if is_first else [])

    await anna.drive_to(AT_M["bridge"] + 300)
    await wait(10)
    assert not await faults_of(anna)


@pytest.mark.heavy
@trip
async def test_station_outage_alert_clears_once_it_is_over_and_the_car_is_full(road):
    await road.site()
    anna = await road.car(outlets={"mill": "1"})
    anna.at_m, anna.outlet = AT_M["mill"], 1
    road.station.plug_in(1, 11_000, needs_wh=50)
    await wait(MINUTE)

    road.station.link.cut()
    await wait(2 * MINUTE)
    assert list(await faults_of(anna)) == ["mill"], anna.lines

    road.station.link.restore()
    await wait(2 * MINUTE)
    assert not await faults_of(anna), anna.lines


@pytest.mark.heavy
@trip
@pytest.mark.alerts("car-seller-silent")
@pytest.mark.parametrize("seller", ["mill", "square"])
async def test_seller_that_stays_silent_raises_an_alert_until_it_answers_again(road, seller):
    async def kinds():
        return [each.kind for each in (await report_of(anna)).alerts]

    await (road.site() if seller == "mill" else road.car_park())
    anna = await road.car(outlets={"mill": "1"})
    if seller == "mill":
        anna.at_m = AT_M["mill"]
        anna.plug(1)
    else:
        await anna.pass_barrier("entry")
    await wait(5 * MINUTE)
    assert await kinds() == []

    with patch.object(MemoryNetwork, "carry", lambda *_, **__: None):
        await wait(MINUTE)
        assert await kinds() == []
        await wait(4 * MINUTE)
        assert await kinds() == ["car-seller-silent"]
    await wait(2 * MINUTE)
    assert await kinds() == []
    assert anna.is_charging() == (seller == "mill")


@pytest.mark.heavy
@trip
async def test_site_whose_station_is_offline_does_not_count_as_silent(road):
    await road.site()
    anna = await road.car(outlets={"mill": "1"})
    anna.at_m = AT_M["mill"]
    anna.plug(1)
    await wait(MINUTE)
    road.station.link.cut()
    await wait(10 * MINUTE)
    assert "car-seller-silent" not in [each.kind for each in (await report_of(anna)).alerts]
