"""A car's row in `status`, and its alerts."""

from unittest.mock import AsyncMock

import pytest

from ledger_core import TOKEN
from tangleway.alerts.faults import Faults
from tangleway.alerts.local_reports import CAR, read_local_report, report_file
from tangleway.negotiation import CarDetails
from tests.unit.vehicle_agent.real.bench import spending_limits
from tests.unit.vehicle_agent.real.scripted_sellers import (
    ScriptedCarPark,
)
from vehicle_agent.real import OwnerReport


def present(car):
    return OwnerReport(car.agent, title="anna").present()


def test_status_shows_the_current_activity_at_each_stage_of_a_trip(car, mill):
    square = ScriptedCarPark(car, at_m=900)
    car.start()
    stay = car.agent.places.car_park(square.entry)
    steps = {
        "ready": lambda: None,
        "drives": lambda: car.drive(-50),
        "stands": lambda: car.stand(0),
        "plugged in": lambda: car.plug(mill, "1"),
        "parked at square": lambda: car.do(stay.enter(CarDetails())),
        "charges at mill": lambda: car.wait(5),
        "waits at mill, 0 %": lambda: car.say(charging=0, charge=0),
    }
    for activity, step in steps.items():
        step()
        assert present(car).activity == activity
    assert (present(car).signal_us, present(car).limit_left) == (car.clock.now_us(), None)


@pytest.mark.alerts("car-source-lost")
def test_unconnected_data_source_becomes_a_fault_after_ten_seconds(car):
    car.start()
    report, car.signals.receiver_problem = OwnerReport(car.agent, title="anna"), "no gpsd"
    car.runtime.faults = Faults.quoting({"disk": "full", "debts": ""})
    car.wait(9)
    assert report.faults() == {"disk": "full"}
    car.wait(1)
    car.agent.lines.not_bought("mill@ab", "no")
    assert report.faults() == {
        "disk": "full",
        "signals": "no gpsd",
        "mill": "Nothing bought at mill: no",
    }


def test_status_file_tracks_the_balance_until_the_agent_stops(car, tmp_path, monkeypatch):
    async def run():
        async with OwnerReport(car.agent, title="anna").running():
            await car.clock.sleep(25)

    monkeypatch.setattr("vehicle_agent.real.owner_report.OwnChecks.run", AsyncMock())
    car.start(purse=spending_limits(daily_spend_max=30))
    car.runtime.folder, seen = tmp_path, []
    running = car.beside(run())
    for seconds, tokens in ((2, 100), (10, 10), (20, 9)):
        car.balance = tokens * TOKEN
        car.wait(seconds)
        report = read_local_report(report_file(tmp_path, CAR))
        seen.append(
            (report.balance / TOKEN, [it.about for it in report.alerts], report.has_stopped)
        )
    running.result()
    assert seen == [(100, [], False), (10, [], False), (9, ["card"], True)]
    assert report.limit_left == 30 * TOKEN


def test_latest_purchase_or_refusal_stays_in_the_status_after_unplugging(car, mill):
    car.park()
    car.plug(mill, "1")
    car.wait(40)
    car.unplug(mill)
    assert present(car).latest.startswith("Paid 0.0")

    car.agent.lines.not_bought("mill", "it is too expensive")
    car.agent.lines.allow_repeats()
    assert present(car).latest == "Nothing bought at mill: it is too expensive."
    assert (present(car).latest_us, present(car).faults) == (car.clock.now_us(), {})


@pytest.mark.alerts("purchase-failed")
def test_latest_refusal_stays_in_the_status_after_a_restart(car, tmp_path, monkeypatch):
    async def run():
        async with OwnerReport(car.agent, title="anna").running():
            pass

    monkeypatch.setattr("vehicle_agent.real.owner_report.OwnChecks.run", AsyncMock())
    car.start()
    car.runtime.folder = tmp_path
    car.agent.lines.not_bought("mill", "no")
    car.do(run())
    car.start()
    car.do(run())
    assert read_local_report(report_file(tmp_path, CAR)).latest == "Nothing bought at mill: no."
