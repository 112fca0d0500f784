"""Scripted stations with one habit each, as real ones have them."""

from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.plug import TX
from tests.support.ocpp.scripted_station import Transaction


class AsksFirst(ChargePoint):
    """It asks for the tag before it begins, and takes three seconds to lock the cable (5.11)."""

    async def begin(self, plug, request):
        answer = await self.tell("Authorize", {"idTag": request["idTag"]})
        if answer and answer["idTagInfo"]["status"] == "Accepted":
            await self.clock.sleep(3)
            await super().begin(plug, request)


class StationState(ChargePoint):
    """Its states are those of connector 0, the whole station; it has one connector."""

    async def report_state(self, plug, state=""):
        said = {"connectorId": 0, "errorCode": "NoError", "status": state or self.state(plug)}
        await self.tell("StatusNotification", said)


class NoId(ChargePoint):
    """A stop names transaction 0, whatever id was given (mikuso/ocpp-rpc issue 82)."""

    number = 0

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"transactionId": self.number}


class SmallLetters(ChargePoint):
    """Tags come back in small letters: they know no case (1.6, 7.28: CiString20Type)."""

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"idTag": tag.lower()}


class OwnTag(ChargePoint):
    """Whoever starts it, the start is told under a tag of the station's own."""

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"idTag": "REMOTE"}


class ReportedTwice(ChargePoint):
    """Start and stop are told again though they were answered: the answer came late.

    Metron (dallmann-consulting/OCPP.Core issue 31), steve-community/steve issue 1294.
    """

    async def report(self, action, payload, **more):
        answer = await super().report(action, payload, **more)
        if action in {"StartTransaction", "StopTransaction"}:
            if isinstance(payload.get("transactionId"), Transaction):
                payload = self.filled(payload)
            assert await super().report(action, payload, **more) == answer
        return answer


class NoProfileAtStart(ChargePoint):
    """A remote start that brings a profile is refused, one without is taken.

    go-e (goecharger/go-eCharger-API-v2 issue 243).
    """

    vendor, model = "go-e", "go-eCharger V4"

    def remote_start(self, payload):
        return "Rejected" if "chargingProfile" in payload else super().remote_start(payload)


class DefaultAlone(ChargePoint):
    """TxProfile is refused, or ignored with a remote start; TxDefaultProfile is obeyed.

    EVBox (lbbrhzn/ocpp issue 221), Wallbox (evcc-io/evcc issue 15535).
    """

    def set_profile(self, payload):
        purpose = payload["csChargingProfiles"]["chargingProfilePurpose"]
        return "Rejected" if purpose == TX else super().set_profile(payload)

    def remote_start(self, payload):
        bare = {key: value for key, value in payload.items() if key != "chargingProfile"}
        return super().remote_start(bare)


class CoreAlone(ChargePoint):
    """Neither charging profiles nor TriggerMessage: power is on or off."""

    configuration = ChargePoint.configuration | {"SupportedFeatureProfiles": "Core"}

    async def answer(self, action, payload):
        if action in {"SetChargingProfile", "TriggerMessage"}:
            return "NotSupported"
        return await super().answer(action, payload)


class SixAtLeast(ChargePoint):
    """Limits below 6 A are refused: 0 is no limit to it.

    ABB Terra AC (evcc-io/evcc issue 15493), lbbrhzn/ocpp issue 1245.
    """

    def set_profile(self, payload):
        schedule = payload["csChargingProfiles"]["chargingSchedule"]
        limits = [each["limit"] for each in schedule["chargingSchedulePeriod"]]
        return "Rejected" if min(limits) < 6 else super().set_profile(payload)


class Replays(ChargingStation):
    """2.0.1: back again, it tells all events of the transaction once more, the oldest first.

    lbbrhzn/ocpp issue 2135: `seqNo` tells them from news.
    """

    def __init__(self, *where):
        super().__init__(*where)
        self.told = []

    async def greet(self, *, is_boot):
        if not is_boot:
            for payload in list(self.told):
                await self.tell("TransactionEvent", payload | {"offline": True})
        await super().greet(is_boot=is_boot)

    async def report(self, action, payload, **more):
        self.told.append(payload)
        return await super().report(action, payload, **more)
