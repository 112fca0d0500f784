"""A station's `Faulted` is a fault in whatever form it comes, and costs the driver nothing."""

from unittest.mock import patch

import pytest

from tests.ordinary.sites import stations
from tests.ordinary.sites.one_driver import play
from tests.ordinary.sites.plan import PRICE
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy

FORMS = {
    # The driver, the connector that the status names, and its other fields.
    "no error": ("ocpp16", 1, {"errorCode": "NoError"}),  # tfocpp
    "station, unknown code": ("ocpp16", 0, {"errorCode": "Error"}),  # lbbrhzn/ocpp 1248
    "station, OCPP 2": ("ocpp201", 0, {}),
    "no code": ("ocpp16", 1, {}),
    "empty code": ("ocpp16", 1, {"errorCode": ""}),
    "unknown code": ("ocpp16", 1, {"errorCode": "Error"}),
    "station, no error": ("ocpp16", 0, {"errorCode": "NoError"}),
    "station, no code": ("ocpp16", 0, {}),
    "station, known code": ("ocpp16", 0, {"errorCode": "HighTemperature"}),
    "OCPP 2": ("ocpp201", 1, {}),
    "station, OCPP 2, invalid": ("ocpp201", 0, {"errorCode": "Error"}),
    "station, ground fault": ("ocpp16", 0, {"errorCode": "GroundFailure"}),
    # An Alfen whose own load balancing has lost its meter (lbbrhzn/ocpp 337).
    "station, safe mode": ("ocpp16", 0, {"errorCode": "OtherError", "vendorErrorCode": "210"}),
}

PAUSING = ["station, ground fault", *(each for each in FORMS if "station" not in each)]
"""The forms in which a fault pauses a running charge."""


def play_form(steps, form):
    """Run steps that get a stage, and a function that makes the station report a fault or its end.

    The station names the fault only in that form, and by itself goes on delivering.
    """
    driver, number, fields = FORMS[form]

    class Reporting:
        is_faulted = False

        def send_status(self, connector):
            if self.is_faulted and number:
                self.send("Faulted")
            else:
                super().send_status(connector)

        def send(self, word):
            status = {"connectorId": number, "status": word}
            if driver == "ocpp201":
                status = {"evseId": number, "connectorId": number, "connectorStatus": word}
            self.link.send("StatusNotification", status | fields | {"timestamp": self.time.now()})

        def report_fault(self, *, on):
            self.is_faulted = on
            if number:
                self.send_status(self.connectors[1])
            else:
                self.send("Faulted" if on else "Available")

    with patch.dict(stations.HABITS, {"reporting": Reporting}):
        play(
            lambda stage: steps(stage, stage.bay.station.report_fault),
            driver,
            habits=("reporting",),
            idle_fee=6,
        )


async def assert_shown_as_fault(stage):
    assert "station 'CP1' reports" in await stage.alerts()
    assert (await stage.staff_view()).outlets[0].state == "faulted"


async def assert_only_energy_is_billed(stage):
    stage.bay.unplug()
    await wait(90)
    (stay,) = stage._people
    energy_price = stage.bay.cable.energy_wh * PRICE / 1_000
    assert await stage._spent(stay) == pytest.approx(energy_price, abs=0.011)


@pytest.mark.parametrize(
    "form", slow_after(2, [each for each in reversed(FORMS) if each not in PAUSING])
)
def test_other_fault_of_the_whole_station_leaves_its_charge_running_and_costs_no_idle_fee(form):
    async def steps(stage, report_fault):
        await stage.start_charge()
        report_fault(on=True)
        await wait(300)
        assert stage.power_w == 11_040
        assert "station 'CP1' reports" in await stage.alerts()

        stage.draw(0)
        await wait(1_200)
        stage.draw(11_040)
        assert await stage.charges()
        report_fault(on=False)
        await wait(5)
        assert await stage.alerts() == ""
        await assert_only_energy_is_billed(stage)

    play_form(steps, form)


def test_ground_fault_of_the_station_outlasts_a_restart_and_ends_when_the_site_asks_about_it():
    """The station reports no end of its fault by itself."""

    async def steps(stage, report_fault):
        await stage.start_charge()
        report_fault(on=True)
        await wait(30)
        await stage.trouble("site restart", 5)
        assert not await stage.charges(90)

        station, trigger = stage.bay.station, stage.bay.station.on_TriggerMessage

        def answer(payload):
            if payload.get("connectorId") == 0:
                report_fault(on=False)
            return trigger(payload)

        station.on_TriggerMessage = answer
        station.send_heartbeat()
        assert await stage.charges()

    play_form(steps, "station, ground fault")


@pytest.mark.parametrize("form", slow_after(3, PAUSING))
def test_fault_during_a_charge_is_shown_until_it_ends_and_costs_no_idle_fee(form):
    async def steps(stage, report_fault):
        await stage.start_charge()
        await wait(60)
        report_fault(on=True)
        stage.draw(0)
        for _ in range(2):
            await wait(600)
            await assert_shown_as_fault(stage)
            assert "out of order" in await stage.page()

        report_fault(on=False)
        stage.draw(11_040)
        assert await stage.charges()
        assert await stage.alerts() == ""
        await assert_only_energy_is_billed(stage)

    play_form(steps, form)


@pytest.mark.parametrize("form", slow_after(2, FORMS))
@pytest.mark.parametrize("ending", slow_after(1, ["stop", "unplug", "repair"]))
def test_energy_that_flows_despite_a_fault_is_billed(form, ending):
    async def steps(stage, report_fault):
        await stage.start_charge()
        await wait(60)
        before_wh = stage.bay.cable.energy_wh
        stage.bay.troubles.add("limits ignored")
        report_fault(on=True)
        await wait(100)
        stage.bay.cable.pass_time()
        assert stage.bay.cable.energy_wh > before_wh + 100
        stage.bay.troubles.clear()

        if ending == "stop":
            await stage.stop()
            await wait(300)
            await assert_shown_as_fault(stage)
        elif ending == "repair":
            report_fault(on=False)
            assert await stage.charges()
        await assert_only_energy_is_billed(stage)

    play_form(steps, form)


@pytest.mark.parametrize("form", slow_after(2, FORMS))
def test_fault_of_a_free_outlet_outlasts_a_restart_of_the_site_and_ends_with_the_next_state(form):
    async def steps(stage, report_fault):
        report_fault(on=True)
        await wait(90)
        await assert_shown_as_fault(stage)
        await stage.trouble("site restart", 5)
        await wait(90)
        await assert_shown_as_fault(stage)

        report_fault(on=False)
        await wait(60)
        await stage.start_charge()

    play_form(steps, form)


@pytest.mark.parametrize("form", slow_after(1, [each for each in FORMS if "station" in each]))
def test_purchase_outlasts_a_fault_of_the_whole_station_that_ends_its_transaction(form):
    async def steps(stage, report_fault):
        await stage.start_charge()
        await wait(60)
        station = stage.bay.station
        report_fault(on=True)
        station._end_transaction(station.connectors[1], "AbnormalCondition", "Other")
        station.refresh()
        await wait(300)
        await assert_shown_as_fault(stage)

        report_fault(on=False)
        assert await stage.charges(120)
        await assert_only_energy_is_billed(stage)

    play_form(steps, form)
