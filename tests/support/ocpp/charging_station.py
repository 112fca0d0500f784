"""A scripted charging station of OCPP 2.0.1, as Part 2 of the specification has it.

Sections: B01 booting, E01 to E15 transactions, F01 to F06 remote control, J02 meter values, K01 and
K02 charging profiles. Its transactions begin when power may flow (TxStartPoint PowerPathClosed).
"""

import itertools
from typing import ClassVar

from tests.support.ocpp.plug import TX
from tests.support.ocpp.scripted_station import Station, Transaction

REGISTER = "Energy.Active.Import.Register"

CONTEXTS = {"Started": "Transaction.Begin", "Ended": "Transaction.End"}
"""Contexts of the values that an event brings; others are periodic, or asked for."""


class ChargingStation(Station):
    """A charging station that does as the specification says."""

    protocol = "ocpp2.0.1"
    place_field = "evseId"
    variables: ClassVar = {
        "SampledDataCtrlr.TxUpdatedInterval": "60",
        "SmartChargingCtrlr.Available": "true",
        "SmartChargingCtrlr.RateUnit": "A,W",
    }

    def __init__(self, *where):
        super().__init__(*where)
        self.values = dict(self.variables)
        """Its variables now."""
        self._transactions = itertools.count(1)

    # What it says.

    async def boot(self):
        about = {"model": "Box", "vendorName": "Acme"}
        said = {"reason": "PowerUp", "chargingStation": about}
        answer = await self.tell("BootNotification", said)
        if answer is not None and self.takes_time:
            self.set_clock(self.own_s(answer["currentTime"]) - self.now_s)

    async def report_state(self, plug, state=""):
        state = state or ("Occupied" if plug.began_at_s else "Available")
        said = {"timestamp": self.date(), "connectorStatus": state}
        await self.tell("StatusNotification", said | {"evseId": plug.number, "connectorId": 1})

    def sampled(self, plug, context):
        """Return the values of a MeterValue."""
        return [{"value": self.register(plug), "context": context, "measurand": REGISTER}]

    def event_payload(self, plug, kind, trigger, **info):
        """Return a TransactionEvent message; `info` belongs to the transaction."""
        context = CONTEXTS.get(kind, "Trigger" if trigger == "Trigger" else "Sample.Periodic")
        transaction = plug.transaction
        transaction.sequence += 1
        state = "Charging" if plug.power_w(self.now_s, self.ahead_s) else "SuspendedEVSE"
        return {
            "eventType": kind,
            "timestamp": self.date(),
            "triggerReason": trigger,
            "seqNo": transaction.sequence - 1,
            "transactionInfo": {"transactionId": transaction.id, "chargingState": state} | info,
            "evse": {"id": plug.number, "connectorId": 1},
            "meterValue": [{"timestamp": self.date(), "sampledValue": self.sampled(plug, context)}],
        }

    async def report_event(self, plug, kind, trigger, **more):
        """Say what has happened in a transaction."""
        token = more.pop("token", None)
        payload = self.event_payload(plug, kind, trigger, **more)
        if token is not None:
            payload["idToken"] = token
        return await self.report("TransactionEvent", payload)

    async def samples(self, plug, transaction):
        """Say what the meter shows while a transaction runs."""
        while plug.transaction is transaction:
            await self.clock.sleep(float(self.values["SampledDataCtrlr.TxUpdatedInterval"]))
            if plug.transaction is transaction:
                await self.report_event(plug, "Updated", "MeterValuePeriodic")

    def open_transaction(self, plug, token):
        """Let power flow in a new transaction."""
        self.run()
        plug.began_at_s, plug.began_wh = self.now_s, plug.register_wh
        number = f"{self.identity}-{next(self._transactions):08}"
        plug.transaction, plug.is_on = Transaction(token["idToken"], id=number), True

    async def start(self, plug, request):
        """Begin a transaction, and end it where its token is refused (C10 and E05)."""
        token = request["idToken"]
        self.open_transaction(plug, token)
        transaction = plug.transaction
        remote = {"remoteStartId": request["remoteStartId"]}
        answer = await self.report_event(plug, "Started", "RemoteStart", token=token, **remote)
        self.later(self.samples(plug, transaction))
        said = (answer or {}).get("idTokenInfo", {}).get("status", "Accepted")
        if said != "Accepted" and plug.transaction is transaction:
            await self.stop(plug, "DeAuthorized", "Deauthorized")

    async def stop(self, plug, reason, trigger="RemoteStop"):
        """End the transaction of an EVSE."""
        if plug.transaction is None:
            return
        self.run()
        plug.is_on = False
        payload = self.event_payload(plug, "Ended", trigger, stoppedReason=reason)
        plug.end()
        await self.report("TransactionEvent", payload)

    async def lose_power(self, for_s):
        """Be dark for a while, then boot and tell the end (E12 and B01)."""
        ends = []
        for plug in (each for each in self.plugs.values() if each.transaction):
            self.run()
            plug.is_on = False
            ends.append(
                self.event_payload(plug, "Ended", "AbnormalCondition", stoppedReason="PowerLoss")
            )
            plug.end()
        self.go_dark(for_s)
        for payload in ends:
            await self.report("TransactionEvent", payload)

    # What it is asked.

    async def answer(self, action, payload):
        match action:
            case "GetVariables":
                return {
                    "getVariableResult": [self.get(each) for each in payload["getVariableData"]]
                }
            case "SetVariables":
                return {
                    "setVariableResult": [self.set(each) for each in payload["setVariableData"]]
                }
            case "GetTransactionStatus":
                return self.transaction_status(payload.get("transactionId"))
            case "CostUpdated":
                return {}
        return await super().answer(action, payload)

    def get(self, asked):
        """Return a variable (B06)."""
        value = self.values.get(f"{asked['component']['name']}.{asked['variable']['name']}")
        if value is None:
            return asked | {"attributeStatus": "UnknownVariable"}
        return asked | {"attributeStatus": "Accepted", "attributeValue": value}

    def set(self, asked):
        """Set a variable (B05)."""
        name = f"{asked['component']['name']}.{asked['variable']['name']}"
        status = "UnknownVariable"
        if name in self.values:
            status, self.values[name] = "Accepted", asked["attributeValue"]
        about = {"component": asked["component"], "variable": asked["variable"]}
        return about | {"attributeStatus": status}

    def set_profile(self, payload):
        """Take a charging profile (K01): one of a transaction names it."""
        number = payload["evseId"]
        plugs = [self.plugs[number]] if number else list(self.plugs.values())
        reported = payload["chargingProfile"]
        running = [each.transaction.id for each in plugs if each.transaction]
        if (
            reported["chargingProfilePurpose"] == TX
            and reported.get("transactionId") not in running
        ):
            return "Rejected"
        self.run()
        for plug in plugs:
            plug.keep(self.read_profile(reported))
        return "Accepted"

    async def begin(self, plug, request):
        """Lock the cable, then start."""
        await self.clock.sleep(self.start_delay_s)
        await self.start(plug, request)

    def trigger(self, payload):
        """Say something now (F06)."""
        number = payload.get("evse", {}).get("id")
        plugs = [self.plugs[number]] if number else self.plugs.values()
        match payload["requestedMessage"]:
            case "TransactionEvent":
                running = [each for each in plugs if each.transaction]
                for plug in running:
                    self.later(self.report_event(plug, "Updated", "Trigger"))
                return "Accepted" if running else "Rejected"
            case "StatusNotification":
                for plug in plugs:
                    self.later(self.report_state(plug))
                return "Accepted"
        return "NotImplemented"

    def transaction_status(self, transaction):
        """Return how a transaction stands (E14)."""
        running = [each.transaction.id for each in self.plugs.values() if each.transaction]
        waiting = {"messagesInQueue": self._in_order.locked()}
        return (
            waiting
            if transaction is None
            else waiting | {"ongoingIndicator": transaction in running}
        )
