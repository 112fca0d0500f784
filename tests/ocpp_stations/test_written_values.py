"""How stations write what their meters show: phases one by one, intervals, odd units, no clock.

Each kind names where it is reported, or which freedom of the specification it takes. Whatever the
writing, what has flowed is sold.
"""

import pytest

from tests.support.ocpp.charge_point import POWER, REGISTER, ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.meter_habits import (
    INTERVAL,
    PHASES,
    Intervals,
    PhasesApart,
    PhasesInOrder,
    RegisterAlone,
    StandingDate,
    interval,
    third,
)
from tests.support.ocpp.ocpp_site import play
from tests.support.shares import one_in


class MilliWattHours(RegisterAlone):
    """mWh: the prefix of an SI unit is free in 2.0.1, and some firmware of 1.6 counts so."""

    def written(self, wh):
        return {"value": str(int(wh * 1_000)), "unit": "mWh"}


class MegaWattHours(RegisterAlone):
    """MWh with six digits."""

    def written(self, wh):
        return {"value": f"{wh / 1_000_000:.6f}", "unit": "MWh"}


class Joules(RegisterAlone):
    """Watt seconds, the unit of Matter and SignalK (SignalK/vedirect-serial-usb pull 89)."""

    def written(self, wh):
        return {"value": str(int(wh * 3_600)), "unit": "J"}


class UnitInText(RegisterAlone):
    """A comma for the point, and the unit behind the number instead of in its field."""

    def written(self, wh):
        return {"value": f"{wh / 1_000:.3f}kWh".replace(".", ",")}


class PhaseInName(ChargePoint):
    """The phase stands behind the measurand, as in the keys of Alfen.

    lbbrhzn/ocpp issue 19, ConnectorIO/connectorio-addons pull request 138.
    """

    def sampled(self, plug, context):
        return [
            each | {"measurand": f"{each['measurand']}.{phase}", "value": third(each)}
            for each in super().sampled(plug, context)
            for phase in PHASES
        ]


class IntervalsOfPeriods(Intervals):
    """A value that was asked for tells what has flowed since the periodic one, which has it too."""

    def sampled(self, plug, context):
        before_wh = self.reported_wh
        (reported,) = super().sampled(plug, context)
        if context == "Trigger":
            self.reported_wh = before_wh
        return [reported]


class IntervalsOf201(ChargingStation):
    """2.0.1: the same in its events."""

    reported_wh = 0.0

    def open_transaction(self, plug, token):
        super().open_transaction(plug, token)
        self.reported_wh = plug.register_wh

    def sampled(self, plug, context):
        reported = interval(self, plug)
        return [{"value": float(reported["value"]), "measurand": INTERVAL, "context": context}]


class WarmsUp(ChargePoint):
    """Between the tenth and the twenty-fifth second it tells temperature and charge alone."""

    measurands = frozenset({REGISTER})

    def sampled(self, plug, context):
        if plug.transaction and 10 < self.now_s - plug.began_at_s < 25:
            celsius = {"value": "31", "measurand": "Temperature", "unit": "Celsius"}
            return [celsius, {"value": "55", "measurand": "SoC", "unit": "Percent"}]
        return super().sampled(plug, context)


class WithoutNames(ChargePoint):
    """No value names its measurand; the unit tells register, power and voltage apart."""

    def sampled(self, plug, context):
        values = [*super().sampled(plug, context), {"value": "230", "unit": "V"}]
        return [{"value": each["value"], "unit": each["unit"]} for each in values]


class SixteenBits(RegisterAlone):
    """Its register has sixteen bits, and passes their end in mid-session."""

    first_wh = 65_450.0

    def written(self, wh):
        return {"value": str(int(wh) % 65_536), "unit": "Wh"}

    def register(self, plug):
        return super().register(plug) % 65_536


class MinuteDates(ChargePoint):
    """All its dates are cut to whole minutes."""

    def date(self, at_s=None):
        return f"{super().date(at_s)[:17]}00Z"


class ReadSeldom(RegisterAlone):
    """It reads its meter each twelve seconds, and tells that value until the next one."""

    read_s, read_wh = -12.0, 0.0

    def written(self, wh):
        if self.now_s - self.read_s >= 12:
            self.read_s, self.read_wh = self.now_s, wh
        return super().written(self.read_wh)


@pytest.mark.parametrize(
    "kind",
    one_in(
        8,
        [
            PhasesApart,
            MilliWattHours,
            MegaWattHours,
            Joules,
            Intervals,
            UnitInText,
            PhaseInName,
            PhasesInOrder,
            StandingDate,
            IntervalsOf201,
            IntervalsOfPeriods,
            WarmsUp,
            WithoutNames,
            SixteenBits,
            MinuteDates,
        ],
    ),
)
def test_energy_is_billed_correctly_in_unusual_units_and_formats(kind):
    bench = play(kind)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


def test_rarely_updated_register_overshoots_by_at_most_its_update_interval():
    play(ReadSeldom).check(risk_wh=12 * 22_000 / 3_600)


class SignedAlone(ChargePoint):
    """Between start and stop its values are signed, and none is plain."""

    def sampled(self, plug, context):
        signed = {"format": "SignedData", "value": "OCMF|{}|{}"}
        return [each | signed for each in super().sampled(plug, context)]


class OutsideAlone(ChargePoint):
    """Its meter speaks before and after a transaction, never in it."""

    async def report_meter(self, plug, context):
        if plug.transaction is None:
            await super().report_meter(plug, context)


@pytest.mark.parametrize("kind", one_in(2, [OutsideAlone, SignedAlone]))
def test_sale_ends_if_the_station_sends_no_readable_meter_values(kind):
    """The station seems offline, so its limit expires. As it still answers, its meter is blamed."""
    bench = play(kind, limit_s=400)
    assert bench.plug.delivered_wh <= 2 * 22_000 / 60
    (end,) = bench.sold["odd"].ends
    assert "sends no values, although the station is connected" in end[-1]


class FirstValueLate(ChargingStation):
    """2.0.1: for twenty seconds it tells the car's charge alone, so nobody knows the begin."""

    def sampled(self, plug, context):
        if plug.transaction and self.now_s - plug.began_at_s < 20:
            return [{"value": 55, "measurand": "SoC"}]
        return super().sampled(plug, context)


def test_sale_continues_while_the_first_energy_reading_is_late():
    """The energy before that reading is never paid."""
    play(FirstValueLate).check(risk_wh=22 * 22_000 / 3_600)


class Wakes(ChargePoint):
    """Its car takes nothing for half a minute, and neither state nor power says so."""

    measurands = frozenset({REGISTER})

    def state(self, plug):
        return "Charging" if plug.transaction else "Preparing"

    def open_transaction(self, plug, tag):
        self.run()
        plug.car_w = 0
        self.later(self.wake(plug))
        return super().open_transaction(plug, tag)

    async def wake(self, plug):
        """Let it want power after a while."""
        await self.clock.sleep(30)
        self.run()
        plug.car_w = self.car_w


class Pauses(Wakes):
    """Its car charges at once, and pauses for twenty seconds."""

    has_paused = False

    def open_transaction(self, plug, tag):
        if not self.has_paused:
            self.has_paused = True
            self.later(self.pause(plug))
        return ChargePoint.open_transaction(self, plug, tag)

    async def pause(self, plug):
        """Let it want nothing in mid-session."""
        await self.clock.sleep(20)
        self.run()
        plug.car_w = 0
        await self.clock.sleep(20)
        self.run()
        plug.car_w = self.car_w


@pytest.mark.parametrize("kind", [Wakes, Pauses])
def test_car_that_briefly_draws_no_power_still_gets_its_energy(kind):
    """Less power is offered while the register does not move."""
    bench = play(kind, limit_s=250)
    bench.check()
    assert len(bench.sold["odd"].ends) <= 1 + (kind is Pauses)


class PowerAlone(ChargePoint):
    """It has no register: start and stop say 0, and between them comes the power that flows."""

    configuration = ChargePoint.configuration | {"MeterValuesSampledData": POWER}
    measurands = frozenset({POWER})

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"meterStart": 0}

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"meterStop": 0}


def test_station_that_reports_only_power_is_billed_by_integrating_it():
    play(PowerAlone).check(wanted_wh=150)
