"""Scripted stations that tell their meter's values in a way of their own."""

from tests.support.ocpp.charge_point import REGISTER, ChargePoint

INTERVAL = "Energy.Active.Import.Interval"

PHASES = ("L1", "L2", "L3")


class FromZero(ChargePoint):
    """meterStart and meterStop are life-time, the values between count the session from 0.

    Reported by a back end's operator of several makes (matth-x/MicroOcpp issue 66).
    """

    def sampled(self, plug, context):
        register, *others = super().sampled(plug, context)
        value = str(int(plug.register_wh - plug.began_wh))
        return [register | {"value": value}, *others]


class NoTransaction(ChargePoint):
    """Values never name their transaction, which 1.6 leaves open (ZJ Beny, evcc issue 30943)."""

    def meter_payload(self, plug, context):
        said = super().meter_payload(plug, context)
        said.pop("transactionId", None)
        return said


class Minute(ChargePoint):
    """A value a minute, which can not be changed, and no TriggerMessage.

    Mennekes (evcc-io/evcc issue 19271); RemoteTrigger is an optional profile of 1.6.
    """

    car_w = 7_000
    configuration = ChargePoint.configuration | {
        "SupportedFeatureProfiles": "Core,SmartCharging",
        "MeterValueSampleInterval": "60",
    }
    readonly = ChargePoint.readonly | {"MeterValueSampleInterval"}
    measurands = frozenset({REGISTER})

    async def answer(self, action, payload):
        if action == "TriggerMessage":
            return "NotSupported"
        return await super().answer(action, payload)


class ZeroStop(ChargePoint):
    """StopTransaction says meterStop 0 though the values before were right.

    SteVe has them below the start (steve-community/steve issues 1293, 1296, 1297, 1960).
    """

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"meterStop": 0}


class WholeKilowattHours(ChargePoint):
    """It tells whole kilowatt-hours, and says so: a session of some hundred Wh shows nothing."""

    def sampled(self, plug, context):
        register, *others = super().sampled(plug, context)
        value = str(int(register["value"]) // 1000)
        return [register | {"unit": "kWh", "value": value}, *others]


class LateRegister(ChargePoint):
    """The register that it tells is ten seconds old, its power is of now: a cached value."""

    late_s = 10.0

    def __init__(self, *ports):
        super().__init__(*ports)
        self.shown = []

    def register(self, plug):
        self.run()
        self.shown.append((self.now_s, plug.register_wh))
        old = [wh for at_s, wh in self.shown if at_s <= self.now_s - self.late_s]
        return int(old[-1] if old else self.first_wh)


class RegisterAlone(ChargePoint):
    """It tells its register, and no power."""

    measurands = frozenset({REGISTER})

    def written(self, wh):
        """Return the number and the unit of a register. [Wh]"""
        return {"value": str(int(wh)), "unit": "Wh"}

    def sampled(self, plug, context):
        (register,) = super().sampled(plug, context)
        self.run()
        register.pop("unit")
        return [register | self.written(plug.register_wh)]


class PhasesInOrder(ChargePoint):
    """Each phase has a value of its own, and no sum is told.

    The field `phase` is free for each measurand (1.6, 7.33); lbbrhzn/ocpp pull request 1925 has
    chargers whose phases overwrote each other.
    """

    def meter_payload(self, plug, context):
        said = super().meter_payload(plug, context)
        (value,) = said["meterValue"]
        return said | {
            "meterValue": [
                value | {"sampledValue": [of_phase(each, phase) for each in value["sampledValue"]]}
                for phase in PHASES
            ]
        }


class PhasesApart(PhasesInOrder):
    """Each comes in a message of its own, and start and stop say nothing of the register."""

    async def report_meter(self, plug, context):
        said = self.meter_payload(plug, context)
        for value in said["meterValue"]:
            await self.report("MeterValues", said | {"meterValue": [value]}, attempts=1)

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"meterStart": 0}

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"meterStop": 0}


class Intervals(ChargePoint):
    """Only what has flowed since the value before is told (1.6, 7.31: `.Interval`)."""

    reported_wh = 0.0

    def sampled(self, plug, context):
        return [interval(self, plug) | {"context": context}]

    def open_transaction(self, plug, tag):
        payload = super().open_transaction(plug, tag)
        self.reported_wh = plug.register_wh
        return payload

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"meterStart": 0}

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"meterStop": 0}


class StandingDate(RegisterAlone):
    """The meter has no clock: all its values are of 1970 (matth-x/MicroOcpp issue 311, pull 354).

    All other dates are right.
    """

    def meter_payload(self, plug, context):
        said = super().meter_payload(plug, context)
        said["meterValue"][0]["timestamp"] = "1970-01-01T00:00:00Z"
        return said


def third(reported):
    """Return a third of a value, as text."""
    return str(int(reported["value"]) // 3)


def of_phase(reported, phase):
    """Return a phase's part of a value."""
    return reported | {"phase": phase, "value": third(reported)}


def interval(station, plug):
    """Return what has flowed since the value before."""
    station.run()
    flowed_wh, station.reported_wh = plug.register_wh - station.reported_wh, plug.register_wh
    return {"value": f"{max(0.0, flowed_wh):.1f}", "unit": "Wh", "measurand": INTERVAL}
