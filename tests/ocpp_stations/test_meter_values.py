"""What real meters say: several registers at once, registers from zero, other units, odd frames.

Each habit names the public thread that reports it. Whatever a meter says, what flowed is sold.
"""

import pytest

from tests.support.chargers.virtual_site import ROUNDING_WH
from tests.support.ocpp.charge_point import REGISTER, ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.meter_habits import (
    FromZero,
    LateRegister,
    Minute,
    NoTransaction,
    WholeKilowattHours,
    ZeroStop,
)
from tests.support.ocpp.ocpp_site import play
from tests.support.shares import slow_after

MINUTE_WH = 367
"""What flows in a minute. [Wh]"""


class BeginRegister(ChargePoint):
    """The register of now, and behind it that of the transaction's begin.

    Growatt THOR (evcc-io/evcc issue 33256), Project EV (lbbrhzn/ocpp issue 1838).
    """

    def sampled(self, plug, context):
        begin = {
            "value": str(int(plug.began_wh or plug.register_wh)),
            "context": "Transaction.Begin",
            "measurand": REGISTER,
            "unit": "Wh",
        }
        return [*super().sampled(plug, context), begin]


def test_start_reading_repeated_in_meter_values_is_not_taken_for_the_current_one():
    play(BeginRegister).check()


class SessionRegister(ChargePoint):
    """With a transaction's id it counts the session from 0, without one it is the main meter's.

    ABB Terra AC (lbbrhzn/ocpp issue 374, pull request 919).
    """

    def session_wh(self, plug):
        return int(plug.register_wh - plug.began_wh)

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"meterStart": 0}

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"meterStop": self.session_wh(plug)}

    def meter_payload(self, plug, context):
        said = super().meter_payload(plug, context)
        if context == "Trigger":
            said.pop("transactionId", None)
        else:
            said["meterValue"][0]["sampledValue"][0]["value"] = str(self.session_wh(plug))
        return said


def test_main_meter_values_are_not_mixed_up_with_session_values():
    """Values without a transaction id are ignored if they cannot be the session's."""
    play(SessionRegister, neighbour=ChargePoint).check()


def test_session_relative_meter_values_after_a_lifetime_meter_start_are_billed():
    """They do not mean that the meter is broken."""
    play(FromZero, neighbour=ChargePoint).check()


class Hertz(ChargePoint):
    """A frequency in Hz, a unit that the schema does not know, stands beside the register.

    Charge Amps Halo (lbbrhzn/ocpp issue 1576).
    """

    def sampled(self, plug, context):
        hertz = {"value": "50.01", "measurand": "Frequency", "unit": "Hz", "context": context}
        return [*super().sampled(plug, context), hertz]


def test_value_with_an_unknown_unit_is_skipped_and_the_others_count():
    play(Hertz).check()


class NoList(ChargePoint):
    """meterValue is an object where a list of them belongs (Huawei, lbbrhzn/ocpp issue 1144)."""

    def meter_payload(self, plug, context):
        said = super().meter_payload(plug, context)
        return said | {"meterValue": said["meterValue"][0]}


def test_single_value_sent_without_a_list_is_accepted():
    play(NoList).check()


def test_meter_values_without_a_transaction_id_count_for_the_running_transaction():
    """The field is optional."""
    play(NoTransaction).check()


class ZeroOnce(ChargePoint):
    """One single value of 0, every few days (Wallbox Pulsar Plus, lbbrhzn/ocpp issue 1756)."""

    values_reported = 0

    def register(self, plug):
        self.values_reported += 1
        return 0 if self.values_reported == 8 else super().register(plug)


def test_single_zero_reading_is_ignored():
    """The next value is right again, and the session goes on."""
    play(ZeroOnce, neighbour=ChargePoint).check()


class Kilo(ChargePoint):
    """It counts kilowatt-hours and calls them Wh, the power beside it is right.

    OpenEVSE (OpenEVSE/openevse_esp32_firmware issue 703).
    """

    def register(self, plug):
        return super().register(plug) // 1000


def test_register_in_kwh_mislabelled_as_wh_does_not_end_the_sale():
    """It seems dead until its first step shows its unit."""
    bench = play(Kilo, wanted_wh=2_000, limit_s=600)
    assert len(bench.sold["odd"].ends) == 1
    assert 1_000 <= bench.sold["odd"].wh <= bench.plug.delivered_wh + ROUNDING_WH


def test_one_meter_value_per_minute_does_not_end_the_session():
    """A slice is a minute's energy, as by default."""
    bench = play(Minute, slice_wh=367, limit_s=400)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class MinuteWatts(Minute):
    """It has one phase, takes limits in watts, and tells its power, too."""

    measurands = ChargePoint.measurands

    configuration = Minute.configuration | {"ChargingScheduleAllowedChargingRateUnit": "Power"}


@pytest.mark.parametrize("kind", [Minute, MinuteWatts])
def test_car_gets_full_power_although_payments_are_more_frequent_than_meter_readings(kind):
    """Three slices flow between two values, and the car still gets full power."""
    bench = play(kind, wanted_wh=500, slice_wh=40, limit_s=400)
    bench.check()
    assert bench.plug.ended_at_s - bench.plug.began_at_s < 1.02 * 500 * 3_600 / kind.car_w


def test_crashed_buyer_gets_at_most_one_micropayments_energy_plus_one_meter_interval():
    """The power pauses five seconds after a value has shown that a slice is unpaid."""

    async def vanish(bench):
        await bench.until(lambda: bench.plug.delivered_wh > 30)
        await bench.world.process("car-odd").crash()

    bench = play(Minute, vanish, limit_s=200)
    assert bench.alive
    assert bench.plug.allowed_w(10**6, 0) == 0, "the stopped site has left a pause without an end"
    assert bench.plug.delivered_wh <= bench.slice_wh + Minute.car_w * 65 / 3_600


def test_meter_stop_below_meter_start_bills_the_last_valid_reading():
    play(ZeroStop, neighbour=ChargePoint).check(wanted_wh=150)


class NoFirstValue(ChargingStation):
    """2.0.1: the Started event has no meter value (TxStartedMeasurands is empty, E02 allows it)."""

    def event_payload(self, plug, kind, trigger, **info):
        said = super().event_payload(plug, kind, trigger, **info)
        if kind == "Started":
            del said["meterValue"]
        return said


class MeasuresNothing(ChargingStation):
    """2.0.1: no event has a meter value unless the station is told what to measure.

    So is MicroOcpp as it comes; the specification gives the lists no content (J02.FR.10).
    """

    variables = ChargingStation.variables | {
        f"SampledDataCtrlr.Tx{kind}Measurands": "" for kind in ("Started", "Updated", "Ended")
    }

    def event_payload(self, plug, kind, trigger, **info):
        said = super().event_payload(plug, kind, trigger, **info)
        if REGISTER not in self.values[f"SampledDataCtrlr.Tx{kind}Measurands"].split(","):
            del said["meterValue"]
        return said


def test_station_that_sends_no_meter_values_by_default_is_configured_to_send_them():
    play(MeasuresNothing).check()


def test_start_without_a_meter_value_uses_the_first_reading():
    play(NoFirstValue).check()


class NeutralPhase(ChargePoint):
    """The register of all phases bears the name of one: N.

    myenergi zappi (evcc-io/evcc issue 27206); Sino PEVC2107 names one too (issue 19351).
    """

    def sampled(self, plug, context):
        return [each | {"phase": "N"} for each in super().sampled(plug, context)]


class InletAndOutlet(ChargePoint):
    """The same measurand twice: at the outlet what the car gets, at the inlet the whole house.

    lbbrhzn/ocpp issue 830; sap-labs-france/ev-server pull request 3823 leaves the inlet out.
    """

    def sampled(self, plug, context):
        said = [each | {"location": "Outlet"} for each in super().sampled(plug, context)]
        house_wh = 88_000_000 + int(3 * (plug.register_wh - self.first_wh))
        return [*said, said[0] | {"location": "Inlet", "value": str(house_wh)}]


class Interval(ChargePoint):
    """Fractions, a blank before the value, and the energy of the interval beside the register.

    Wallbox (lbbrhzn/ocpp issue 1742), Enercab (evcc-io/evcc pull request 16523).
    """

    def sampled(self, plug, context):
        self.run()
        first, *others = super().sampled(plug, context)
        interval = {"measurand": "Energy.Active.Import.Interval", "unit": "Wh", "value": "88.5"}
        return [first | {"value": f" {plug.register_wh:.1f}"}, *others, interval]


class WholeStation(ChargePoint):
    """Beside those of the session come values of connector 0, the running sum of the station.

    matth-x/MicroOcpp issue 66, a comment of 2022-06-12.
    """

    async def report_meter(self, plug, context):
        await super().report_meter(plug, context)
        values = [{"timestamp": self.date(), "sampledValue": self.sampled(plug, context)}]
        values[0]["sampledValue"][0]["value"] = "88000000"
        await self.tell("MeterValues", {"connectorId": 0, "meterValue": values})


class Kilowatts(ChargePoint):
    """Units by the thousand: kWh with three digits, kW with one (Injet, lbbrhzn issue 1311)."""

    def sampled(self, plug, context):
        register, *others = super().sampled(plug, context)
        kilowatt_hours = f"{int(register['value']) / 1000:.3f}"
        power = [each | {"unit": "kW", "value": f"{int(each['value']) / 1000}"} for each in others]
        return [register | {"unit": "kWh", "value": kilowatt_hours}, *power]


class Export(ChargePoint):
    """What it gives is its export, and it tells no import."""

    def sampled(self, plug, context):
        register, *others = super().sampled(plug, context)
        return [register | {"measurand": "Energy.Active.Export.Register"}, *others]


class Thousands(ChargePoint):
    """It parts thousands with commas: 1,234,000."""

    def sampled(self, plug, context):
        register, *others = super().sampled(plug, context)
        return [register | {"value": f"{int(register['value']):,}"}, *others]


class HundredSteps(ChargePoint):
    """The register moves by 100 Wh at once, as those of cheap meters (mikuso/ocpp-rpc issue 42)."""

    def register(self, plug):
        return super().register(plug) // 100 * 100


@pytest.mark.parametrize(
    "kind",
    [
        NeutralPhase,
        InletAndOutlet,
        Interval,
        WholeStation,
        Kilowatts,
        Export,
        Thousands,
        HundredSteps,
    ],
)
def test_energy_register_is_found_among_other_measurands_phases_and_units(kind):
    bench = play(kind, wanted_wh=400, slice_wh=200)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class NotReady(ChargePoint):
    """At the start the meter is not ready and says 0, then comes the life-time register.

    FoxESS (evcc-io/evcc issue 29654), Alfen Eve (issue 29374).
    """

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"meterStart": 0}


def test_meter_reading_zero_at_the_start_does_not_bill_its_lifetime_total():
    """The session begins with the first plausible value."""
    play(NotReady, neighbour=ChargePoint).check()


class Frozen(ChargePoint):
    """In mid-session the register stops, while power flows and is told."""

    def register(self, plug):
        return min(super().register(plug), int(plug.began_wh) + 100)


def test_session_whose_energy_register_freezes_while_power_flows_is_ended_and_paid():
    bench = play(Frozen)
    bench.check(wanted_wh=90)


def test_order_below_one_kwh_is_delivered_and_paid_at_a_meter_with_whole_kwh_readings():
    """Its values at the start and the stop are in Wh."""
    play(WholeKilowattHours, wanted_wh=400, slice_wh=200).check(risk_wh=10)


class StopAsStart(ChargePoint):
    """meterStop is meterStart, whatever has flowed (Fronius Wattpilot, SteVe issue 1264)."""

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"meterStop": int(plug.began_wh)}


def test_meter_stop_equal_to_meter_start_bills_the_last_valid_reading():
    play(StopAsStart, neighbour=ChargePoint).check(wanted_wh=150)


class Dead(ChargePoint):
    """The register stands still from the start, and no power is told (power is optional)."""

    measurands = frozenset({REGISTER})

    def register(self, plug):
        return int(self.first_wh)


class DiesLater(Dead):
    """It counts at first, then it stands still."""

    def register(self, plug):
        return min(ChargePoint.register(self, plug), int(self.first_wh) + 100)


class KiloAlone(Kilo):
    """It counts kilowatt-hours, calls them Wh, and tells no power either."""

    measurands = frozenset({REGISTER})


class Dead201(ChargingStation):
    """2.0.1: the same."""

    def register(self, plug):
        return int(self.first_wh)


@pytest.mark.parametrize("kind", slow_after(2, [DiesLater, Dead201, KiloAlone, Dead]))
def test_register_that_stops_counting_is_reported_to_the_buyer_and_not_estimated(kind):
    """The charge goes on until this buyer gives up."""
    bench = play(kind, wanted_wh=9_000, limit_s=500)
    _, sold_wh, reason = bench.sold["odd"].ends[0]
    assert bench.alive
    assert sold_wh <= 200
    assert "meter is not counting" in reason


class BeginsLate(ChargePoint):
    """Its car takes nothing for 40 s, though the contactor is closed; no power is told."""

    car_w = 0
    measurands = frozenset({REGISTER})

    def state(self, plug):
        return "Charging" if plug.transaction else "Preparing"

    async def started(self, plug, answer):
        await super().started(plug, answer)
        await self.clock.sleep(40)
        self.run()
        plug.car_w = 11_000


def test_car_that_starts_drawing_power_late_does_not_end_the_sale():
    """A station that reports charging is believed for two minutes."""
    bench = play(BeginsLate, slice_wh=200)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class Thousandths(ChargePoint):
    """All registers count in kWh with three digits and are called Wh; the power is right."""

    def register(self, plug):
        return super().register(plug) // 1000

    def sampled(self, plug, context):
        register, *others = super().sampled(plug, context)
        return [register | {"value": f"{plug.register_wh / 1000:.3f}"}, *others]


def test_reported_power_reveals_a_kwh_register_mislabelled_as_wh():
    play(Thousandths).check(wanted_wh=180)


class NewestFirst(ChargePoint):
    """Each message has the latest five values, the newest first."""

    def __init__(self, *where):
        super().__init__(*where)
        self.kept = []

    def meter_payload(self, plug, context):
        said = super().meter_payload(plug, context)
        self.kept = [*said["meterValue"], *self.kept[:4]]
        return said | {"meterValue": self.kept}


class OtherId(ChargePoint):
    """Values name a transaction that nobody has begun."""

    def meter_payload(self, plug, context):
        return super().meter_payload(plug, context) | {"transactionId": 1}


class StationAlone(NoTransaction):
    """Values are those of the whole station, connector 0, which has one connector."""

    def meter_payload(self, plug, context):
        return super().meter_payload(plug, context) | {"connectorId": 0}


class NeverCounts(ChargingStation):
    """2.0.1: all events have the number 0."""

    def event_payload(self, plug, kind, trigger, **info):
        return super().event_payload(plug, kind, trigger, **info) | {"seqNo": 0}


@pytest.mark.parametrize("kind", [NewestFirst, OtherId, StationAlone, NeverCounts])
def test_sale_works_with_reordered_meter_values_or_wrong_ids_in_them(kind):
    bench = play(kind)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class DeadAndZero(Dead):
    """The register stands still, and the power is told as 0 though it flows: one broken meter."""

    measurands = ChargePoint.measurands

    def sampled(self, plug, context):
        register, *powers = super().sampled(plug, context)
        return [register, *(each | {"value": "0"} for each in powers)]


class DiesWhole(ChargePoint):
    """In mid-session both its register and its power stop."""

    def sampled(self, plug, context):
        register, *powers = super().sampled(plug, context)
        last_wh = int(self.first_wh) + 100
        if int(register["value"]) <= last_wh:
            return [register, *powers]
        return [register | {"value": str(last_wh)}, *(each | {"value": "0"} for each in powers)]

    def stop_payload(self, plug, reason):
        said = super().stop_payload(plug, reason)
        return said | {"meterStop": min(said["meterStop"], int(self.first_wh) + 100)}


class OnePhase(ChargePoint):
    """Its register counts one phase of three, the power is right.

    So does OpenEVSE's controller without THREEPHASE (open_evse, EnergyMeter.cpp).
    """

    def register(self, plug):
        self.run()
        return int(self.first_wh + (plug.register_wh - self.first_wh) / 3)


class FallsSilent(ChargePoint):
    """After twelve seconds it says nothing of its meter any more, not even when it stops."""

    async def report_meter(self, plug, context):
        if self.now_s - plug.began_at_s < 12:
            await super().report_meter(plug, context)

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"meterStop": 0}


@pytest.mark.parametrize("kind", slow_after(1, [OnePhase, DiesWhole, DeadAndZero]))
def test_register_that_undercounts_does_not_end_the_sale(kind):
    """Only the register is billed. If it has stopped at a round value, the alert comes later."""
    bench = play(kind, wanted_wh=4_000, limit_s=280)
    assert bench.plug.delivered_wh > 4 * MINUTE_WH
    assert bench.sold["odd"].wh < bench.plug.delivered_wh / 2
    assert len(bench.sold["odd"].ends) == 1
    if kind is OnePhase:
        assert "have the meter and its units checked" in bench.backend.overview.faults["odd"]


def test_meter_that_stops_reporting_leaves_at_most_three_minutes_of_energy_unpaid():
    bench = play(FallsSilent, wanted_wh=400, limit_s=280)
    assert bench.plug.delivered_wh - bench.sold["odd"].wh <= 3 * MINUTE_WH


class BelowZero(ChargePoint):
    """Its register is kept in 32 bits with a sign, and has passed their end."""

    first_wh = -5_000_000.0


class PassesTheEnd(ChargePoint):
    """It does so in mid-session."""

    first_wh = float(2**31 - 60)

    def register(self, plug):
        shown = super().register(plug)
        return shown if shown < 2**31 else shown - 2**32


class BeginAlone(ChargePoint):
    """All values are called those of the transaction's begin, and are of now."""

    def sampled(self, plug, context):
        return super().sampled(plug, "Transaction.Begin")


class NoNumber(ChargePoint):
    """Each third message has NaN, or nothing, for its values."""

    messages = 0

    def sampled(self, plug, context):
        self.messages += 1
        odd = {3: "NaN", 0: ""}.get(self.messages % 6)
        said = super().sampled(plug, context)
        return said if odd is None else [each | {"value": odd} for each in said]


class TwicePower(ChargePoint):
    """It tells twice the power that flows; the register is right."""

    def sampled(self, plug, context):
        register, *powers = super().sampled(plug, context)
        return [register, *(each | {"value": str(2 * int(each["value"]))} for each in powers)]


@pytest.mark.parametrize("kind", [BelowZero, PassesTheEnd, BeginAlone, NoNumber, TwicePower])
def test_sale_works_despite_overflowing_nan_or_mislabelled_meter_values(kind):
    bench = play(kind)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class LateAlone(LateRegister):
    """The same, and it tells no power."""

    measurands = frozenset({REGISTER})


class Late201(ChargingStation):
    """2.0.1: the same, and nobody can ask for it once the transaction is over."""

    late_s = 10.0

    def __init__(self, *ports):
        super().__init__(*ports)
        self.shown = []

    register = LateRegister.register


@pytest.mark.parametrize("kind", [LateRegister, LateAlone, Late201])
def test_sale_works_with_a_register_that_lags_by_seconds(kind):
    """The missing energy is known from the power, or read after the end; the stop is late."""
    bench = play(kind)
    bench.check(risk_wh=MINUTE_WH / 4)
    assert len(bench.sold["odd"].ends) == 1


def test_car_that_starts_drawing_power_late_gets_full_power():
    """Its station reports SuspendedEV until then."""

    class Sleeper(ChargePoint):
        """The car wakes up after 25 seconds."""

        def state(self, plug):
            if not plug.transaction:
                return "Preparing"
            return "Charging" if plug.car_w else "SuspendedEV"

    async def wake(bench):
        bench.plug.car_w = 0
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(25)
        bench.station.run()
        bench.plug.car_w = ChargePoint.car_w
        await bench.station.report_state(bench.plug)
        began_s = bench.world.loop.time()
        await bench.until(lambda: not bench.plug.transaction)
        bench.charged_s = bench.world.loop.time() - began_s

    bench = play(Sleeper, wake)
    bench.check(risk_wh=10)
    assert bench.charged_s < 45, "200 Wh take 33 s at full power"


class KilowattHours(ChargePoint):
    """Its register moves in steps of a kilowatt-hour, and it tells no power."""

    measurands = frozenset({REGISTER})

    def register(self, plug):
        return super().register(plug) // 1_000 * 1_000


def test_billing_increments_grow_to_fit_a_meter_with_1_kwh_steps():
    """Without that, each sale ends before the register has moved once.

    Two steps are at risk, and what flows until the station has stopped.
    """
    options = {"meter_step_wh": 1_000}
    bench = play(KilowattHours, wanted_wh=9_000, slice_wh=200, limit_s=4_000, **options)
    bench.check(wanted_wh=8_000, risk_wh=2_200)
