"""Clocks of stations: seconds off, hours off, set while a car charges.

A limit that is dated by another clock than the station's own begins late, or is over at once.
"""

from dataclasses import replace

import pytest

from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.ocpp_site import play

EXAMPLE_WH = 200
"""The slice of the manual's example. [Wh]"""


class NoContext(ChargePoint):
    """Its values do not say why they come: `context` is optional."""

    def sampled(self, plug, context):
        return super().sampled(plug, "")


@pytest.mark.parametrize("hours", [2, -2])
def test_sale_works_if_the_station_reports_local_time_as_utc(hours):
    """The site cannot set that clock.

    See steve-community/steve issue 136, and Growatt in evcc-io/evcc issue 10399.
    """

    class Local(NoContext):
        """Hours off."""

        ahead_s = hours * 3600

    play(Local).check()


@pytest.mark.parametrize("seconds", [10, -10, -3])
def test_ocpp16_clock_a_few_seconds_off_does_not_interrupt_the_power(seconds):
    """A clock that is set once a day is seconds off, which 1.6 allows.

    Some put the start of each schedule into the past for it (evcc-io/evcc pull request 16430).
    """

    class Off(ChargePoint):
        """Seconds off."""

        ahead_s = seconds

    bench = play(Off, slice_wh=EXAMPLE_WH)
    bench.check()
    assert bench.plug.idle_s < 2, "power was cut"


@pytest.mark.parametrize("seconds", [10, -10])
def test_sale_works_if_an_ocpp201_clock_is_a_few_seconds_off(seconds):
    """In 2.0.1 each message shows the clock."""

    class Off(ChargingStation):
        """Seconds off."""

        ahead_s = seconds

    play(Off, slice_wh=EXAMPLE_WH).check()


@pytest.mark.parametrize("kind", [ChargePoint, ChargingStation])
@pytest.mark.parametrize("seconds", [3600, -90])
def test_sale_works_if_the_stations_clock_is_corrected_mid_charge(kind, seconds):
    """It was wrong until a heartbeat has set it, in mid-session (1.6, 4.6)."""

    class Wrong(kind):
        """Wrong at first."""

        ahead_s = seconds

    async def put_right(bench):
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(15)
        bench.station.set_clock(0)

    play(Wrong, put_right, slice_wh=EXAMPLE_WH).check()


class MeterClock(ChargePoint):
    """Its meter has a clock of its own: values are hours off, all other dates are right."""

    off_s = 7_200

    def meter_payload(self, plug, context):
        said = super().meter_payload(plug, context)
        said["meterValue"][0]["timestamp"] = self.date(self.now_s + self.off_s)
        return said


class SlowMeterClock(MeterClock):
    """The same, behind."""

    off_s = -7_200


class ReadsLocal(ChargePoint):
    """It writes UTC, and takes the dates that it is told for local time."""

    def read_profile(self, profile):
        read = super().read_profile(profile)
        return read if read.starts_s is None else replace(read, starts_s=read.starts_s - 7_200)


class TakesNoDate(ChargePoint):
    """It refuses a schedule that begins at a date."""

    def set_profile(self, payload):
        is_dated = "startSchedule" in payload["csChargingProfiles"]["chargingSchedule"]
        return "Rejected" if is_dated else super().set_profile(payload)


@pytest.mark.parametrize("kind", [MeterClock, SlowMeterClock, ReadsLocal, TakesNoDate])
def test_sale_works_at_stations_that_misread_or_reject_schedule_dates(kind):
    """If no power flows although it may, the limit is sent again without a date."""
    bench = play(kind)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1
