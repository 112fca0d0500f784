"""A station that repeats no state is tested by a reservation, and a silent meter is remembered."""

from unittest.mock import patch

import pytest

from tests.ordinary.sites import stations
from tests.ordinary.sites.one_driver import play
from tests.support.shares import slow_after
from tests.visits.habit_stage import record_requests
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy

DRIVERS = ["ocpp16", "ocpp201"]


class CableFirst:
    """Looks at the cable before the fault, as EVerest does in OCPP 2.0.1."""

    def reserve(self, connector, reservation):
        if connector.outlet.is_plugged:
            return {"status": "Occupied"}
        return super().reserve(connector, reservation)


class Lenient:
    def reserve(self, connector, reservation):
        return {"status": "Accepted"}


class EmptyValues:
    """Sends meter values without numbers, as in lbbrhzn/ocpp 466."""

    is_meter_empty = True

    def meter_value(self, connector, context):
        value = super().meter_value(connector, context)
        empty = [each | {"value": ""} for each in value["sampledValue"]]
        return value | {"sampledValue": empty} if self.is_meter_empty else value


@pytest.fixture(autouse=True)
def _quirks():
    quirks = {
        "quiet": stations.emulated("quiet_states"),
        "cable first": CableFirst,
        "lenient": Lenient,
        "empty values": EmptyValues,
    }
    with patch.dict(stations.HABITS, quirks):
        yield


async def during_outage(stage, event):
    """Let something happen whose report is lost."""
    stage.bay.station.link.cut()
    await wait(20)
    event()
    await wait(40)
    stage.bay.station.link.restore()
    await wait(120)


async def state(stage):
    return (await stage.staff_view()).outlets[0].state


@pytest.mark.parametrize("driver", DRIVERS)
@pytest.mark.parametrize("answer", ["Faulted", "Unavailable"])
def test_broken_station_sells_nothing_until_a_repeated_test_is_accepted(driver, answer):
    async def steps(stage):
        station = stage.bay.station
        connector = station.connectors[1]

        def break_down():
            if answer == "Faulted":
                station.break_down(1, "InternalError")
            else:
                connector.is_available = False
                station.refresh()

        await wait(60)
        await during_outage(stage, break_down)
        requests = record_requests(station)
        for _ in range(2):
            assert await state(stage) == "faulted"
            assert "station 'CP1'" in await stage.alerts()
            await wait(300)
        assert [action for action, _ in requests].count("ReserveNow") == 2

        with patch.object(station, "send_status"):
            connector.is_available = True
            station.repair(1)
            await wait(310)
        assert (await state(stage), await stage.alerts()) == ("free", "")
        assert connector.reservation is None
        await stage.start_charge()

    play(steps, driver, habits=("quiet",))


def test_report_ends_the_tests():
    async def steps(stage):
        station = stage.bay.station
        await wait(60)
        await during_outage(stage, lambda: station.break_down(1, "InternalError"))
        requests = record_requests(station)
        station.repair(1)
        await wait(400)
        assert await state(stage) == "free"
        assert "ReserveNow" not in dict(requests)

    play(steps, "ocpp16", habits=("quiet",))


@pytest.mark.parametrize("code", ["InternalError", "GroundFailure"])
def test_occupied_never_ends_a_fault(code):
    async def steps(stage):
        await wait(60)
        stage.bay.station.break_down(1, code)
        await wait(60)
        await during_outage(stage, stage.plug_in)
        await wait(300)
        assert await state(stage) == "faulted"

    play(steps, "ocpp201", habits=("quiet", "cable first"))


@pytest.mark.parametrize(
    ("code", "expected", "trouble"),
    slow_after(
        4,
        [
            ("GroundFailure", "faulted", "site restart"),
            ("OverCurrentFailure", "faulted", "outage"),
            ("InternalError", "free", "outage"),
            ("InternalError", "free", "site restart"),
            ("GroundFailure", "faulted", "outage"),
            ("OverCurrentFailure", "faulted", "site restart"),
        ],
    ),
)
def test_lenient_station_cannot_end_a_ground_or_overcurrent_fault(code, expected, trouble):
    async def steps(stage):
        await wait(60)
        stage.bay.station.break_down(1, code)
        await wait(30)
        if trouble == "outage":
            await during_outage(stage, lambda: None)
        else:
            await stage.trouble(trouble, 20, variant=True)
        await wait(400)
        assert await state(stage) == expected
        stage.bay.station.repair(1)
        await wait(30)
        assert await state(stage) == "free"

    play(steps, "ocpp16", habits=("quiet", "lenient"))


@pytest.mark.parametrize(
    ("code", "expected"), [("GroundFailure", "faulted"), ("OtherError", "free")]
)
def test_boot_without_a_report_ends_no_ground_fault(code, expected):
    async def steps(stage):
        station = stage.bay.station
        await wait(60)
        station.break_down(1, code)
        await wait(30)
        with patch.object(station, "send_status"):
            await stage.trouble("reboot", 20)
            await wait(120)
        assert await state(stage) == expected

    play(steps, "ocpp16", habits=("quiet", "lenient"))


def test_ground_fault_that_only_the_end_of_a_transaction_has_named_is_not_tested():
    async def steps(stage):
        await stage.start_charge()
        stage.bay.station.break_down(1)
        await wait(30)
        await stage.stop()
        await wait(120)
        await stage.trouble("site restart", 20, variant=True)
        await wait(400)
        assert await state(stage) == "faulted"

    play(steps, "ocpp201", habits=("quiet", "lenient"))


@pytest.mark.parametrize(("driver", "key"), [("ocpp16", "reservationId"), ("ocpp201", "id")])
def test_test_has_its_own_id_and_takes_no_old_reservation_for_a_cable(driver, key):
    async def steps(stage):
        station = stage.bay.station
        await wait(60)
        requests = record_requests(station)
        await during_outage(stage, lambda: None)
        test = dict(requests)["ReserveNow"]
        assert test[key] != 1

        expiry = "expiryDate" if driver == "ocpp16" else "expiryDateTime"
        left_by_sale = test | {key: 1, expiry: "2100-01-01T00:00:00Z"}
        await during_outage(stage, lambda: station.on_ReserveNow(left_by_sale))
        assert await state(stage) == "free"
        assert station.connectors[1].reservation is None

    play(steps, driver, habits=("quiet",))


def test_meter_with_empty_values_keeps_its_alert_until_it_reports_one():
    async def steps(stage):
        async def has_alert():
            return "sends no values" in await stage.alerts()

        stage.plug_in()
        await stage.pay()
        await wait(900)
        assert await state(stage) == "plugged"
        assert await has_alert()

        stage.bay.unplug()
        await wait(60)
        await stage.trouble("site restart", 20, variant=True)
        await wait(120)
        assert await has_alert()

        stage.plug_in()
        await stage.pay(await stage.new_person())
        assert await stage.charges()
        assert await has_alert()
        stage.bay.station.is_meter_empty = False
        await wait(90)
        assert not await has_alert()

    play(steps, "ocpp16", habits=("empty values",))


def test_repaired_meter_is_asked_for_a_value_without_a_sale():
    async def steps(stage):
        stage.plug_in()
        await stage.pay()
        await wait(1_800)
        stage.bay.station.is_meter_empty = False
        await wait(400)
        assert await stage.alerts() == ""

    play(steps, "ocpp16", habits=("empty values",))
