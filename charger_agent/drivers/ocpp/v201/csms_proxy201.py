"""The proxy between a station with OCPP 2.0.1 or 2.1 and the operator's own back end.

The station's transaction ids are used on both sides.
"""

from charger_agent.drivers.ocpp.connection.csms_proxy import CsmsProxy, ForwardedMessage
from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.transactions.id_tokens import is_ours


class CsmsProxy201(CsmsProxy):
    """The proxy between a station and a back end; see `CsmsProxy`."""

    kept_actions = frozenset({"MeterValues", "TransactionEvent"})

    async def decide(self, message: ForwardedMessage, own: Payload) -> Payload | None:
        """Let the back end decide about tokens that are not Tangleway's."""
        token = message.payload.get("idToken", {}).get("idToken", "")
        is_good = own.get("idTokenInfo", {}).get("status") == "Accepted"
        if not token or is_ours(token) or is_good:
            return None
        theirs = await self.ask(message)
        if message.action == "TransactionEvent" and message.payload.get("eventType") != "Ended":
            info = (theirs or own).get("idTokenInfo", {"status": "Accepted"})
            number = message.payload.get("evse", {}).get("id", 0)
            key = message.payload.get("transactionInfo", {}).get("transactionId", "")
            self._judge(number, key, is_good=info["status"] == "Accepted")
        return theirs or own

    def state_key(self, status: Payload) -> object:
        """Return the connector whose state a StatusNotification reports."""
        return status["evseId"], status["connectorId"]

    def translate_for_back_end(self, message: ForwardedMessage) -> Payload | None:
        """Return a message in the form for the operator's back end.

        Tokens of Tangleway's sessions are replaced by the token that the back end knows.
        """
        payload = dict(message.payload)
        token = payload.get("idToken")
        own_token = self._options.forward_id_tag
        if token and own_token and is_ours(token.get("idToken", "")):
            payload["idToken"] = {"idToken": own_token, "type": "Central"}
        return payload
