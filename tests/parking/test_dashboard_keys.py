"""Staff work a car park and a toll gate in the dashboard, while node and broker are offline."""

import asyncio
import json

import pytest

from parking_agent import ParkingSettings
from parking_agent.parking_by_hand import ParkingByHand
from parking_agent.plates import Plate
from tangleway.alerts.alert import alert_of
from tangleway.alerts.kinds.barriers import BARRIER_FAULT
from tangleway.cli.command import run_command
from tangleway.dashboard.errors import ScreenError
from tangleway.settings import load
from tests.parking.staffed_gates import (
    CAR_PARK,
    TOLL_GATE,
    confirm,
    dashboard_of,
    running,
    sees,
)
from tests.support.dashboard.questions import answer
from tests.support.patience import until

SIZE = (80, 24)


def written(folder, text):
    (file := folder / "seller.toml").write_text(text)
    return file


async def gate_show(config, capsys):
    capsys.readouterr()
    words = ["gate", "show", "--json", "--config", str(config)]
    assert await asyncio.to_thread(run_command, words) == 0
    return json.loads(capsys.readouterr().out.splitlines()[-1])


async def test_staff_can_let_out_a_waiting_car_and_mark_another_as_gone(tmp_path, capsys):
    config = written(tmp_path, CAR_PARK)
    async with running(config) as seller:
        cars = [await seller.note_entered() for _ in range(3)]
        await seller.note_unknown_exit(cars[2])
        seller.gates["exit"].vehicle_comes()
        app = dashboard_of(config)
        async with app.run_test(size=SIZE) as pilot:
            troubles = ("exit closed car waits", "south FAULT no car 'relay-2' is offline")
            await sees(app, *troubles, "bay-3: this car has probably left; it owes 1.00")

            await pilot.press("0", "down", "down", "down", "g")
            await sees(app, "Mark the car of bay-3 as gone?")
            await confirm(pilot)
            await pilot.press("slash", "2", "enter", "l")
            await sees(app, "Open the exit for the car of bay-2?", "It owes 1.00")
            await confirm(pilot, "ok")
            await pilot.press("escape")
            screen = await sees(app, "1 car inside 19 of 20 bays free", "not paid")
            assert ("has probably left" in screen, "staff have let a car" in screen) == (
                False,
                True,
            )

            await pilot.press("7")
            await sees(app, "open exit (ok): exit opens", "left (x): the car from bay-3")
        assert seller.gates["exit"].pulses == 1
        shown = await gate_show(config, capsys)

    assert [each["bay"] for each in shown["inside"]] == ["bay-1"]
    orders = [(it["order"]["verb"], it["order"]["who"]) for it in shown["orders"]]
    assert orders == [("left", cars[2].stay.hex()), ("open", cars[1].stay.hex())]
    assert all(each["order"]["by"] for each in shown["orders"])


async def test_staff_find_a_car_by_plate_or_card_and_dismiss_a_warning(tmp_path, capsys):
    config = written(tmp_path, CAR_PARK)
    async with running(config) as seller:
        cars = [await seller.note_entered() for _ in range(3)]
        cars[1].card = "26d15d5c"
        cars[2].plate = Plate.of_text("KA-NN 100", key=seller._site.ports.secret)
        await seller.note_unknown_exit(None, is_paid=True)
        app = dashboard_of(config, start="parking")
        async with app.run_test(size=SIZE) as pilot:
            await sees(app, "on a lost ticket: end and refund its session", "bay-2 26d15d5c")
            await pilot.press("down", "down", "down", "g")
            await sees(app, "Dismiss this warning? No session ends.")
            await confirm(pilot)
            await pilot.press("slash", *"KA-NN", "space", *"100")
            assert "bay-2" not in await sees(app, "bay-3", "1 of 3")
        for plate, code in (("KA-NN 777", 2), ("KA-NN 100", 0)):
            words = ["gate", "left", plate, "--reason", "x", "--config", str(config)]
            assert await asyncio.to_thread(run_command, words) == code
        shown = await gate_show(config, capsys)

    assert ([car["bay"] for car in shown["inside"]], "to_check" in shown) == (
        ["bay-1", "bay-2"],
        False,
    )
    assert sorted(each["order"]["verb"] for each in shown["orders"]) == ["dismiss", "left"]
    assert cars[2].stay.hex() in [each["order"]["who"] for each in shown["orders"]]
    assert not [file for file in tmp_path.glob("journal*") if b"KA-NN" in file.read_bytes()]


async def test_opening_all_barriers_needs_a_confirmation_and_names_those_that_stay_shut(tmp_path):
    config = written(tmp_path, CAR_PARK)
    async with running(config) as seller:
        app = dashboard_of(config, start="parking")
        async with app.run_test(size=SIZE, notifications=True) as pilot:
            await sees(app, "Barriers")
            await pilot.press("O")
            await sees(app, "Open ALL barriers of square")
            await pilot.press("escape")
            assert not seller.closure

            await pilot.press("O")
            await answer(pilot)
            await sees(app, "NOT ALL BARRIERS ARE OPEN", "ALL OPEN, not selling", "exit held open")
            await pilot.press("c")
            await sees(app, "Resume selling at square?")
            await confirm(pilot)
            assert not seller.closure


async def test_barrier_that_does_not_open_keeps_the_dialog_open_and_shows_why(tmp_path):
    config = written(tmp_path, CAR_PARK)
    async with running(config) as seller:
        app = dashboard_of(config, start="parking")
        async with app.run_test(size=SIZE) as pilot:
            await sees(app, "south")
            await pilot.press("down", "o", "x", "enter")

            await sees(app, "Open south for one car?", "check its power", "Enter sends it again")
        assert not seller.cars


async def test_toll_gate_dashboard_shows_prices_and_has_no_shortcuts_for_parked_cars(tmp_path):
    config = written(tmp_path, TOLL_GATE)
    async with running(config) as seller:
        app = dashboard_of(config)
        async with app.run_test(size=SIZE) as pilot:
            assert "Car park" not in await sees(app, "[0] Toll price now: car 2.50", "truck 7.00")
            await pilot.press("enter", "G", "l", "o")
            assert "Let out" not in await sees(app, "Open gate for one car?")
            await confirm(pilot)
            await pilot.press("c")
            await confirm(pilot, "ice")
            await sees(app, "CLOSED by staff", "c Resume", "close (ice)")
        assert seller.gates["gate"].pulses == 1
        assert seller.closure


async def test_dashboard_keeps_the_last_values_of_a_stopped_seller_and_shows_their_time(tmp_path):
    config = written(tmp_path, CAR_PARK)
    app = dashboard_of(config, start="parking")
    async with app.run_test(size=SIZE):
        await sees(app, "no data: no running site listens")
        async with running(config) as seller:
            await seller.note_entered()
            await sees(app, "bay-1")
        await sees(app, "bay-1", "values from", "no running site listens")


async def test_the_day_s_occupancy_survives_a_restart(tmp_path, capsys):
    config = written(tmp_path, CAR_PARK)

    async def most_cars():
        quarters = (await gate_show(config, capsys))["occupancy"]
        return max((cars for _, cars in quarters), default=None)

    async def has_counted_two():
        return await most_cars() == 2

    async with running(config) as seller:
        await seller.note_entered()
        await seller.note_entered()
        await until(has_counted_two, "the count")
        await ParkingByHand(seller).note_left("all")
    async with running(config) as seller:
        await until(has_counted_two, "the stored count")
        assert not seller.cars


def test_network_wide_dashboard_has_no_screen_for_operating_barriers(tmp_path):
    town = tmp_path / "town"
    town.mkdir()
    (invitation := town / "invitation.toml").write_text('network = "pilot"\noperators = []\n')
    written(tmp_path, TOLL_GATE)

    for path in (town, invitation):
        with pytest.raises(ScreenError, match="There is no screen 'toll'"):
            dashboard_of(path, start="toll")


@pytest.mark.parametrize("keys", [["o"], ["enter", "o"]])
async def test_key_on_an_alert_opens_its_barrier(keys, tmp_path):
    config = written(tmp_path, CAR_PARK)
    async with running(config):
        app = dashboard_of(config, start="overview")
        async with app.run_test(size=SIZE) as pilot:
            await sees(app, "south FAULT")
            seller = load(config, ParkingSettings).name
            alert = alert_of(BARRIER_FAULT.quoting("it is offline"), subject=seller, about="south")
            app.viewer.shown.alerts.update([alert], 1)
            await pilot.press("9")
            await sees(app, "the keys below act on south", "Enter Show c Close o Open")

            await pilot.press(*keys)
            await sees(app, "Open south for one car?")
