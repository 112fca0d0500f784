"""The commands for a shut exit and a doubtful list let cars out, and end the right sessions.

The car park keeps virtual time, because some causes take minutes or days. A neighbour stays parked.
"""

import asyncio
import re
import shlex
from contextlib import chdir

import msgspec
import pytest
import structlog

from parking_agent.car_parks.outages import QUEUE_REPORTED_S
from parking_agent.operator_commands import Reply
from parking_agent.operator_console import OperatorConsole
from parking_agent.parking_by_hand import ParkingByHand
from parking_agent.passes.barrier import DRIVE_OFF_S
from tangleway.cli import gate_orders
from tangleway.runtime import MemoryJournal
from tests.parking.real_cars import DRIVE_S, Car, RealPark, debtor
from tests.remedies.advice import REASON, step
from tests.support.processes.running_command import run_here

SHUT_S = 3 * DRIVE_OFF_S


class StaffedPark(RealPark):
    def kinds(self):
        return {each.kind for _, each in self.backend.faults.problems()}

    async def type(self, line):
        done = await asyncio.to_thread(run_here, *shlex.split(line))
        assert done.returncode == 0, done.stderr
        return done.stdout

    async def judge(self):
        """Check that only the neighbour is listed, and that it gets out for the right price."""
        await self.wait(SHUT_S)
        assert [each.stay for each in self.backend.cars] == [self.neighbour.stay]
        assert [car for car, _ in self.sales if car is not self.neighbour] == []
        assert self.kinds() == set()
        await self.drive_to_exit(self.neighbour)
        await self.pay_to_leave(self.neighbour)
        await self.wait(3 * DRIVE_S)
        parked_s = self.neighbour.left_s - self.neighbour.entered_s
        assert self.neighbour.paid == pytest.approx(parked_s, abs=15)


@pytest.fixture
async def park(tmp_path, monkeypatch):
    park, loop = StaffedPark("relay"), asyncio.get_running_loop()
    await park.start()
    console = OperatorConsole(
        ParkingByHand(park.backend),
        name="mill-parking",
        clock=park.clock,
        journal=MemoryJournal(),
        log=structlog.get_logger(),
    )

    def send(_socket, fields):
        asking = console.answer(msgspec.json.encode(fields), 0)
        answer = asyncio.run_coroutine_threadsafe(asking, loop).result()
        return msgspec.json.decode(answer, type=Reply)

    monkeypatch.setattr(gate_orders, "send_command", send)
    options = "--emulated --yes --bays 8 --parking-price 2 --time-zone UTC"
    await park.type(f"site new {tmp_path / 'mill'} {options}")
    park.neighbour = await park.enter("neighbour", time_s=10**6)
    with chdir(tmp_path / "mill"):
        yield park
    await park.stop()


@pytest.mark.cures("exit-blocked")
async def test_car_that_cannot_pay_is_let_out_and_its_session_ends(park):
    car = await park.enter("no battery")
    await park.drive_to_exit(car, waits_s=QUEUE_REPORTED_S + 90)
    assert park.kinds() == {"exit-blocked"}

    assert car.bay in await park.type("gate show")
    await park.type(step("exit-blocked", "gate open", BAY=car.bay) + REASON)
    await park.wait(3 * DRIVE_S)

    assert not car.is_inside
    await park.judge()


@pytest.mark.cures("exit-shut")
async def test_driver_who_has_paid_is_let_out_of_an_exit_that_did_not_open(park):
    car = await park.enter("paid")
    await park.drive_to_exit(car)
    park.exit.is_broken = True
    await park.pay_to_leave(car)
    await park.wait(20)
    (alert,) = (each for _, each in park.backend.faults.problems() if each.kind == "exit-shut")
    (bay,) = re.findall(r"\((.*)\)", alert.cause)
    paid = car.paid

    park.exit.is_broken = False  # Otherwise, staff must open it at the barrier itself.
    await park.type(step("exit-shut", "gate open", BAY=bay) + REASON)
    await park.wait(3 * DRIVE_S)

    assert (car.is_inside, car.paid) == (False, paid)
    await park.judge()


async def slip_out(park, car):
    """Let a car follow another one through the exit."""
    first = await park.enter("first")
    await park.drive_to_exit(first)
    await park.pay_to_leave(first)
    await park.drive_to_exit(car)
    park.exit.open(5)
    await park.wait(2 * DRIVE_OFF_S)
    assert not car.is_inside


@pytest.mark.cures("unexplained-cars")
async def test_session_of_a_known_car_that_followed_another_is_ended(park):
    await slip_out(park, car := await park.enter("follower"))
    assert park.kinds() == {"unexplained-cars"}

    await park.type(step("unexplained-cars", "gate left", BAY=car.bay) + REASON)

    await park.judge()


@pytest.mark.cures("unexplained-cars")
async def test_warning_about_an_unknown_car_is_dismissed_by_its_time(park):
    await slip_out(park, Car(name="stranger", entered_s=0))
    shown = await park.type("gate show")
    time = re.search(r"(\d\d:\d\d\S*) .*a car has left without", shown)[1]

    await park.type(step("unexplained-cars", "gate dismiss", TIME=time) + REASON)

    await park.judge()


@pytest.mark.cures("cars-to-check")
async def test_car_that_has_left_without_paying_is_confirmed_as_gone(park):
    await slip_out(park, car := await debtor(park, owes_s=3_600))
    await park.skip(86_400)
    assert "cars-to-check" in park.kinds()
    shown = await park.type(step("cars-to-check", "gate show"))
    session = re.search(rf"{car.bay} (\w+): this car has probably left", shown)[1]

    await park.type(step("cars-to-check", "gate left", SESSION=session) + REASON)

    await park.judge()
