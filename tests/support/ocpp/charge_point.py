"""A scripted charge point of OCPP 1.6J, as the specification's edition 2 has it.

Sections: 3.13 smart charging, 4.2 to 4.10 what it says, 5.4 to 5.17 what it is asked, 9 its keys.
"""

from typing import ClassVar

from tests.support.ocpp.plug import TX
from tests.support.ocpp.scripted_station import Station, Transaction

REGISTER, POWER = "Energy.Active.Import.Register", "Power.Active.Import"

CONNECTION_S = 60.0
"""ConnectionTimeOut: how long it waits for the cable after it was asked to begin. [s]"""


class ChargePoint(Station):
    """A charge point that does as the specification says."""

    protocol = "ocpp1.6"
    place_field = "connectorId"
    vendor, model = "Acme", "Box"
    configuration: ClassVar = {
        "SupportedFeatureProfiles": "Core,SmartCharging,RemoteTrigger",
        "ChargingScheduleAllowedChargingRateUnit": "Current",
        "HeartbeatInterval": "300",
        "MeterValueSampleInterval": "60",
        "MeterValuesSampledData": REGISTER,
        "NumberOfConnectors": "1",
        "StopTransactionOnInvalidId": "true",
    }
    readonly = frozenset({"SupportedFeatureProfiles", "NumberOfConnectors"})
    measurands = frozenset({REGISTER, POWER})
    """What its meters can tell."""
    plugged_after_s = 0.0
    """How long after the order to begin the cable comes in. [s]"""

    def __init__(self, *where):
        super().__init__(*where)
        self.keys = dict(self.configuration)
        """Its configuration now."""

    # What it says.

    async def boot(self):
        said = {"chargePointVendor": self.vendor, "chargePointModel": self.model}
        answer = await self.tell("BootNotification", said)
        if answer is not None and self.takes_time:
            self.set_clock(self.own_s(answer["currentTime"]) - self.now_s)

    def state(self, plug):
        """Return what a connector does; its car comes with the first order to begin."""
        if plug.transaction is None:
            return "Preparing" if plug.began_at_s else "Available"
        return "Charging" if plug.power_w(self.now_s, self.ahead_s) else "SuspendedEVSE"

    async def report_state(self, plug, state=""):
        said = {"connectorId": plug.number, "errorCode": "NoError"}
        await self.tell("StatusNotification", said | {"status": state or self.state(plug)})

    def sampled(self, plug, context):
        """Return the values of a MeterValue, of the measurands that were asked for."""
        shown = {REGISTER: (self.register(plug), "Wh")}
        shown[POWER] = (round(plug.power_w(self.now_s, self.ahead_s)), "W")
        return [
            {"value": str(shown[each][0]), "unit": shown[each][1], "measurand": each}
            | ({"context": context} if context else {})
            for each in self.keys["MeterValuesSampledData"].split(",")
        ]

    def meter_payload(self, plug, context):
        """Return a MeterValues message."""
        values = [{"timestamp": self.date(), "sampledValue": self.sampled(plug, context)}]
        said = {"connectorId": plug.number, "meterValue": values}
        return said | ({"transactionId": plug.transaction} if plug.transaction else {})

    def start_payload(self, plug, tag):
        """Return a StartTransaction message."""
        return {
            "connectorId": plug.number,
            "idTag": tag,
            "meterStart": self.register(plug),
            "timestamp": self.date(),
        }

    def stop_payload(self, plug, reason):
        """Return a StopTransaction message."""
        return {
            "transactionId": plug.transaction,
            "meterStop": self.register(plug),
            "timestamp": self.date(),
            "reason": reason,
        }

    async def report_meter(self, plug, context):
        """Say what a meter shows."""
        await self.report("MeterValues", self.meter_payload(plug, context), attempts=1)

    async def samples(self, plug, transaction):
        """Say it again and again while a transaction runs."""
        while plug.transaction is transaction:
            await self.clock.sleep(float(self.keys["MeterValueSampleInterval"]))
            if plug.transaction is transaction:
                await self.report_meter(plug, "Sample.Periodic")

    async def start(self, plug, tag):
        """Begin a transaction; where the tag is refused, end it."""
        payload = self.open_transaction(plug, tag)
        answer = await self.report("StartTransaction", payload)
        await self.started(plug, answer)

    def open_transaction(self, plug, tag):
        """Let power flow, and return the start that is to be told."""
        self.run()
        plug.began_at_s, plug.began_wh = self.now_s, plug.register_wh
        payload = self.start_payload(plug, tag)
        plug.transaction = Transaction(tag, told=payload)
        plug.is_on = True
        return payload

    async def started(self, plug, answer):
        """Go on as the answer to a start says."""
        transaction = plug.transaction
        if answer is None or transaction is None:
            return
        transaction.id = answer["transactionId"]
        await self.report_state(plug)
        self.later(self.samples(plug, transaction))
        if answer["idTagInfo"]["status"] != "Accepted" and self.ends_refused:
            await self.stop(plug, "DeAuthorized")

    @property
    def ends_refused(self):
        """Whether a transaction ends whose tag is refused."""
        return self.keys["StopTransactionOnInvalidId"].lower() == "true"

    async def stop(self, plug, reason):
        """End the transaction of a connector."""
        if plug.transaction is None:
            return
        payload = self.close_transaction(plug, reason)
        await self.report("StopTransaction", payload)
        await self.report_state(plug, "Finishing")

    def close_transaction(self, plug, reason):
        """Stop the power, and return the stop that is to be told."""
        self.run()
        plug.is_on = False
        payload = self.stop_payload(plug, reason)
        plug.end()
        return payload

    async def lose_power(self, for_s):
        """Be dark for a while, then boot and tell the stop (4.10: PowerLoss)."""
        plugs = [each for each in self.plugs.values() if each.transaction]
        stops = [self.close_transaction(each, "PowerLoss") for each in plugs]
        self.go_dark(for_s)
        for payload in stops:
            await self.report("StopTransaction", payload)

    # What it is asked.

    async def answer(self, action, payload):
        match action:
            case "GetConfiguration":
                return self.get_configuration(payload.get("key", []))
            case "ChangeConfiguration":
                return {"status": self.change(payload["key"], payload["value"])}
        return await super().answer(action, payload)

    def get_configuration(self, wanted):
        """Return the keys that are wanted, all of them where none is named (5.8)."""
        rows = [
            {"key": key, "readonly": key in self.readonly, "value": value}
            for key, value in self.keys.items()
            if not wanted or key in wanted
        ]
        unknown = [key for key in wanted if key not in self.keys]
        return {"configurationKey": rows} | ({"unknownKey": unknown} if unknown else {})

    def change(self, key, value):
        """Set a key (5.3)."""
        if key not in self.keys:
            return "NotSupported"
        is_odd = key == "MeterValuesSampledData" and not set(value.split(",")) <= self.measurands
        if key in self.readonly or is_odd:
            return "Rejected"
        self.keys[key] = value
        return "Accepted"

    def set_profile(self, payload):
        """Take a charging profile (5.16)."""
        profile = self.read_profile(payload["csChargingProfiles"])
        number = payload["connectorId"]
        plugs = [self.plugs[number]] if number else self.plugs.values()
        if profile.purpose == TX and not all(each.transaction for each in plugs):
            return "Rejected"
        self.run()
        for plug in plugs:
            plug.keep(profile)
        return "Accepted"

    async def begin(self, plug, request):
        """Wait for the cable as long as it waits, then start."""
        if self.plugged_after_s > CONNECTION_S:
            await self.clock.sleep(CONNECTION_S)
            await self.report_state(plug, "Available")
            return
        await self.clock.sleep(self.plugged_after_s + self.start_delay_s)
        await self.start(plug, request["idTag"])

    def trigger(self, payload):
        """Say something now (5.17)."""
        plugs = (
            [self.plugs[payload["connectorId"]]]
            if "connectorId" in payload
            else self.plugs.values()
        )
        for plug in plugs:
            match payload["requestedMessage"]:
                case "MeterValues":
                    self.later(self.report_meter(plug, "Trigger"))
                case "StatusNotification":
                    self.later(self.report_state(plug))
                case "Heartbeat":
                    self.later(self.tell("Heartbeat", {}))
                case "BootNotification":
                    self.later(self.boot())
                case _:
                    return "NotImplemented"
        return "Accepted"
