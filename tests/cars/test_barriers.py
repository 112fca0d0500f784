"""Trips through toll gates and car parks, by a car that only reports its signals."""

import asyncio

import pytest

from tangleway.basics.plate_text import plate_checksum
from tests.cars.road import AT_M, HOUR_PRICE, KWH_PRICE, TOLL, entry_of, place, trip
from tests.visits.virtual_time import HOUR, MINUTE, now, wait

STRANGER = "F-RE 1234"


def price_since(entered_s):
    return pytest.approx((now() - entered_s) / HOUR * HOUR_PRICE, abs=0.03)


@pytest.mark.heavy
@trip
async def test_a_car_pays_a_toll_parks_charges_and_leaves(road):
    await road.toll_gate()
    await road.car_park()
    await road.site()
    anna = await road.car()

    await anna.pass_barrier("bridge")
    await anna.pass_barrier("entry")
    entered_s = now()
    anna.plug(2)
    await wait(5 * MINUTE)
    anna.unplug()
    await anna.pass_barrier("exit")

    energy_wh = road.outlet(2).energy_wh
    assert energy_wh > 700
    assert road.earned("bridge") == TOLL
    assert road.earned("square") == price_since(entered_s)
    await wait(2 * MINUTE)
    assert road.earned("mill") == pytest.approx(energy_wh / 1000 * KWH_PRICE, abs=0.001)
    assert [each.split()[0] for each in anna.lines] == ["Paid", "Parking", "Charging"] + 2 * [
        "Paid"
    ]
    reported = [float(each.split()[1]) for each in anna.lines if each.startswith("Paid")]
    assert sum(reported) == pytest.approx(anna.spent)
    assert [lane.openings for lane in road.lanes.values()] == [1, 1, 1]
    assert len([*(road.folder / "anna").glob("*.json")]) == 3


@pytest.mark.heavy
@trip
async def test_three_cars_queueing_behind_a_non_paying_car_each_pay_once_per_barrier(road):
    await road.toll_gate()
    await road.car_park()
    cars = [await road.car(name) for name in ("anna", "ben", "carl")]

    for name, lane in road.lanes.items():
        lane.queue.append(STRANGER)
        lane.show(STRANGER)
        passing = asyncio.gather(*(each.pass_barrier(name) for each in cars))
        await wait(35)
        assert lane.openings == 0
        lane.queue.remove(STRANGER)
        lane.show(None)
        await passing
        assert lane.openings == 3

    assert [each.spent for each in cars] == 3 * [pytest.approx(TOLL + 0.03, abs=0.02)]


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("has_camera", [True, False])
async def test_a_car_in_the_opposite_lane_pays_nothing(road, has_camera):
    """While the car is stationary, its GPS receiver reports an arbitrary heading."""
    await road.toll_gate(has_camera=has_camera)
    anna = await road.car()
    road.lanes["bridge"].show(STRANGER)
    anna.at_m = 400
    await anna.drive_to(AT_M["bridge"])
    await wait(5)
    anna.heading = 90
    await wait(2 * MINUTE)
    assert (anna.spent, road.lanes["bridge"].openings) == (0, 0)


@pytest.mark.heavy
@trip
async def test_car_parked_beside_a_toll_gate_does_not_pay_for_other_cars(road):
    await road.toll_gate(has_camera=False)
    anna = await road.car()
    await anna.drive_to(AT_M["bridge"] - 15)
    await wait(70)
    road.lanes["bridge"].show(STRANGER)
    await wait(2 * MINUTE)
    assert anna.spent == 0
    assert anna.lines == ["Nothing bought at bridge: the barrier sees no car: drive up to it."]


@pytest.mark.heavy
@trip
async def test_stale_position_at_a_toll_gate_triggers_no_payment(road):
    await road.toll_gate(has_camera=False)
    anna = await road.car()
    anna.report_nothing()
    latitude, longitude = place(AT_M["bridge"])
    anna.agent.report(latitude=latitude, longitude=longitude, speed_kmh=0, heading=90)
    await wait(35)
    road.lanes["bridge"].show(STRANGER)
    await wait(MINUTE)
    assert anna.spent == 0


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("read_as", ["M-AM 4771", ""])
async def test_car_with_an_unreadable_plate_passes_each_barrier_within_70_s(road, read_as):
    await road.toll_gate()
    await road.car_park()
    anna = await road.car()
    anna.plate = read_as
    for barrier in road.lanes:
        await anna.pass_barrier(barrier, within_s=70)
    assert road.earned("bridge") == TOLL
    assert anna.spent < TOLL + 0.1


@pytest.mark.heavy
@trip
async def test_two_minute_traffic_jam_at_the_gate_causes_no_second_toll(road):
    """That holds for the car behind, and for the first one when it stops again past the barrier."""
    await road.toll_gate()
    anna, ben = await road.car(), await road.car("ben")
    await asyncio.gather(
        anna.pass_barrier("bridge", jam_s=2 * MINUTE, within_s=25, behind_m=8),
        ben.pass_barrier("bridge"),
    )
    road.lanes["bridge"].show(STRANGER)
    await wait(80)
    assert (anna.spent, ben.spent) == (TOLL, TOLL)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("has_camera", [True, False])
async def test_car_park_barrier_reopens_for_a_car_that_was_delayed(road, has_camera):
    await road.car_park(has_camera=has_camera)
    anna = await road.car()
    for barrier in ("entry", "exit"):
        await anna.pass_barrier(barrier, jam_s=2 * MINUTE if has_camera else 15, within_s=45)
    assert 0 < anna.spent < 0.2


@pytest.mark.heavy
@trip
async def test_car_stuck_at_a_gate_without_camera_pays_one_toll_for_five_openings(road):
    await road.toll_gate(has_camera=False)
    anna = await road.car()
    await anna.drive_to(AT_M["bridge"] - 2)
    road.lanes["bridge"].show(anna.plate)
    await wait(7 * MINUTE)
    assert (anna.spent, road.lanes["bridge"].openings) == (TOLL, 5)
    assert "call the staff" in anna.lines[-1]


@pytest.mark.heavy
@trip
async def test_car_making_the_same_trip_twice_pays_the_toll_both_times(road):
    await road.toll_gate()
    await road.car_park()
    anna = await road.car()
    for _ in range(2):
        for barrier in road.lanes:
            await anna.pass_barrier(barrier)
        await anna.drive_to(0)
    assert road.earned("bridge") == 2 * TOLL
    assert [lane.openings for lane in road.lanes.values()] == [2, 2, 2]


@trip
@pytest.mark.parametrize("listed", ["", "bridge@0123456789ab"])
async def test_car_pays_a_toll_gate_only_after_it_is_added_to_the_trusted_sellers(road, listed):
    await road.toll_gate()
    file = road.folder / "sellers.txt"
    file.write_text(listed)
    anna = await road.car(sellers=file)
    passing = road.beside(anna.pass_barrier("bridge", within_s=200))
    await wait(2 * MINUTE)
    (line,) = anna.lines
    assert line.endswith(f"add this line to {file}: {entry_of('bridge')}")
    assert anna.spent == 0

    file.write_text(line.split()[-1])
    await passing
    assert anna.spent == TOLL


@trip
@pytest.mark.parametrize("limit", ["toll_max", "daily_spend_max"])
async def test_toll_above_the_owners_per_toll_or_daily_limit_is_not_paid(road, limit):
    await road.toll_gate()
    anna = await road.car(purse={limit: "2"})
    await anna.drive_to(AT_M["bridge"] - 2)
    road.lanes["bridge"].show(anna.plate)
    await wait(MINUTE)
    (line,) = anna.lines
    assert (anna.spent, line.startswith("Nothing bought at bridge: "), "2.00" in line) == (0, 1, 1)


@pytest.mark.heavy
@trip
async def test_car_that_loses_its_position_after_the_entry_can_exit_hours_later(road):
    """Its limit lets it put one hour on hold at a time."""
    await road.car_park()
    anna = await road.car(purse={"daily_spend_max": "20"})
    await anna.pass_barrier("entry", behind_m=10)
    entered_s = now()
    anna.report_nothing()
    await wait(2.1 * HOUR)
    await anna.pass_barrier("exit")
    assert anna.spent == price_since(entered_s)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("is_underground", [False, True])
async def test_car_can_exit_the_car_park_after_its_spending_limit_is_used_up(road, is_underground):
    await road.car_park(has_camera=is_underground)
    anna = await road.car(purse={"daily_spend_max": "0.10"})
    await anna.pass_barrier("entry")
    entered_s = now()
    if is_underground:
        anna.lose_position()
    await wait(8 * MINUTE)
    assert anna.spent <= 0.10
    await anna.pass_barrier("exit", within_s=15)
    assert anna.spent == price_since(entered_s)


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("limit", ["40", "0.05"])
async def test_a_car_leaves_while_the_ledger_is_offline_and_pays_later(road, limit):
    await road.car_park()
    anna = await road.car(purse={"daily_spend_max": limit})
    await anna.pass_barrier("entry")
    entered_s = now()
    await wait(5 * MINUTE)
    road.town.ledger.offline = 10**9
    await anna.pass_barrier("exit", within_s=60)
    price, road.town.ledger.offline = price_since(entered_s), 0
    await wait(3 * MINUTE)
    assert anna.spent == road.earned("square") == price


@pytest.mark.heavy
@trip
async def test_parking_ends_when_the_car_drives_away_but_not_on_a_bogus_position(road):
    await road.car_park()
    anna = await road.car()
    await anna.pass_barrier("entry")
    anna.agent.report(latitude=0, longitude=0, speed_kmh=200)
    await wait(MINUTE)
    assert road.earned("square") == 0

    await anna.drive_to(3_000)
    await wait(MINUTE)
    assert 0.05 < anna.spent == pytest.approx(road.earned("square"))


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(("stranger_after_s", "exits"), [(30, 1), (3, 2)])
async def test_a_car_in_a_bay_beside_the_exit_still_gets_out(road, stranger_after_s, exits):
    await road.car_park(has_camera=False)
    anna, lane = await road.car(), road.lanes["exit"]
    await anna.pass_barrier("entry", behind_m=100)
    await wait(stranger_after_s)
    lane.show(STRANGER)
    await wait(4)
    lane.show(None)
    await wait(17 * MINUTE)
    await anna.pass_barrier("exit")
    assert lane.openings == exits


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(("has_camera", "before_m"), [(True, 8), (False, 18)])
async def test_car_that_moves_between_two_position_reports_pays_the_toll_once(
    road, has_camera, before_m
):
    await road.toll_gate(has_camera=has_camera)
    anna, lane = await road.car(), road.lanes["bridge"]
    await anna.drive_to(AT_M["bridge"] - before_m)
    await wait(70)
    anna.at_m = AT_M["bridge"] - 2
    lane.show(anna.plate)
    await anna.until(lambda: lane.openings, 10)
    anna.at_m += before_m
    lane.show(STRANGER)
    await wait(100)
    assert anna.spent == TOLL


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("plate", ["IKY-1234", "\u0399\u039a\u03a5-1234"])
async def test_plate_read_as_greek_lookalike_letters_still_matches_the_car(road, plate):
    await road.toll_gate()
    anna = await road.car(plate=plate)
    anna.plate = "\u0399\u039a\u03a51234"  # Only the camera sees this text.
    await anna.pass_barrier("bridge")
    assert road.earned("bridge") == TOLL


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("barrier", ["bridge", "entry"])
async def test_car_does_not_pay_for_a_stranger_whose_plate_has_the_same_checksum(road, barrier):
    await road.toll_gate()
    await road.car_park()
    anna, lane = await road.car(), road.lanes[barrier]
    plates = (f"F-RE {number}" for number in range(9_999))
    twin = next(each for each in plates if plate_checksum(each) == plate_checksum(anna.plate))
    anna.at_m = AT_M[barrier] - 100
    lane.queue.append(twin)
    lane.show(twin)
    passing = road.beside(anna.pass_barrier(barrier))
    await wait(40)
    assert lane.openings == 0

    lane.queue.remove(twin)
    lane.show(None)
    await wait(1)
    await passing
    assert lane.openings == 1


@pytest.mark.heavy
@trip
async def test_exit_recognises_a_car_without_a_position_whose_plate_the_entry_has_misread(road):
    await road.car_park()
    anna = await road.car()
    plate, anna.plate = anna.plate, "M-AM 4177"
    await anna.pass_barrier("entry", within_s=70)
    anna.plate = plate
    anna.lose_position()
    await wait(10 * MINUTE)
    await anna.pass_barrier("exit", within_s=20)
