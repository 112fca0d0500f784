"""Connects a charge point with OCPP 1.6 to the operator's own back end.

A transaction has two ids: the station uses the agent's id, and the back end uses its own id. So the
station need not wait for the back end's id.
"""

from charger_agent.drivers.agent_ports import DriverNotes
from charger_agent.drivers.ocpp.connection.csms_proxy import (
    CsmsProxy,
    ForwardedMessage,
    TransactionJudge,
)
from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.connection.wire import Ask, StationConnection
from charger_agent.drivers.ocpp.options import OcppOptions
from charger_agent.drivers.ocpp.transactions.id_tokens import is_ours
from tangleway.runtime import JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind

IDS_MAX = 200
"""The number of transactions for which both ids are stored."""

IDS_NOTE = NoteKind("forward/{}/ids/", int, of_driver=True)
"""The prefix of the back end's ids for a station's transactions; the agent's id follows."""


class CsmsProxy16(CsmsProxy):
    """The proxy between a charge point and a back end; see `CsmsProxy`."""

    kept_actions = frozenset({"StartTransaction", "StopTransaction", "MeterValues"})

    def __init__(
        self,
        options: OcppOptions,
        connection: StationConnection,
        *,
        notes: DriverNotes,
        judge: TransactionJudge,
    ) -> None:
        super().__init__(options, connection, notes=notes, judge=judge)
        self._saved_ids = JournalNotes(notes, IDS_NOTE.of(connection.identity))
        self._their_ids: dict[int, int] = {}

    async def run(self, send: Ask) -> None:
        """Keep the connection open while the station is online."""
        saved = {int(key): each for key, each in (await self._saved_ids.all()).items()}
        self._their_ids = dict(sorted(saved.items())) | self._their_ids
        await super().run(send)

    async def decide(self, message: ForwardedMessage, own: Payload) -> Payload | None:
        """Let the back end decide on messages with RFID tags that do not belong to Tangleway."""
        if message.action == "StartTransaction":
            message.started_id = own["transactionId"]
        is_accepted = own.get("idTagInfo", {}).get("status") == "Accepted"
        if is_accepted or message.action not in {"Authorize", "StartTransaction"}:
            return None
        theirs = await self.ask(message)
        if message.action == "Authorize":
            return theirs or own
        return self._apply_start_decision(message, (theirs or own)["idTagInfo"])

    def state_key(self, status: Payload) -> object:
        """Return the connector whose state a StatusNotification reports."""
        return status["connectorId"]

    def translate_for_back_end(self, message: ForwardedMessage) -> Payload | None:
        """Return a message with the transaction ids and the tag that the back end expects."""
        payload = dict(message.payload)
        tag = payload.get("idTag")
        own_tag = self._options.forward_id_tag
        if tag and own_tag and is_ours(tag):
            payload["idTag"] = own_tag
        if message.action == "StartTransaction" or "transactionId" not in payload:
            return payload
        theirs = self._their_ids.get(payload["transactionId"])
        if theirs is None:
            return None  # It has never received the start of this transaction.
        return payload | {"transactionId": theirs}

    async def on_answer(self, message: ForwardedMessage, answer: Payload) -> None:
        """Save the back end's id of a transaction, since a restarted agent needs it, too."""
        if not message.started_id:
            return
        self._their_ids[message.started_id] = answer["transactionId"]
        await self._saved_ids.set(str(message.started_id), answer["transactionId"])
        while len(self._their_ids) > IDS_MAX:
            oldest = next(iter(self._their_ids))
            del self._their_ids[oldest]
            await self._saved_ids.set(str(oldest), None)

    def translate_for_station(self, payload: Payload) -> Payload:
        """Replace the transaction ids in a back end's request with those that the station uses."""
        ours = {theirs: own_id for own_id, theirs in self._their_ids.items()}
        if payload.get("transactionId") in ours:
            payload["transactionId"] = ours[payload["transactionId"]]
        profile = payload.get("csChargingProfiles")
        if isinstance(profile, dict) and profile.get("transactionId") in ours:
            payload["csChargingProfiles"] = profile | {
                "transactionId": ours[profile["transactionId"]]
            }
        return payload

    def _apply_start_decision(self, message: ForwardedMessage, info: Payload) -> Payload:
        """Return the answer to the station when a customer of the back end starts a transaction.

        If the back end refuses the transaction, end it.
        """
        self._judge(
            message.payload.get("connectorId", 0),
            str(message.started_id),
            is_good=info["status"] == "Accepted",
        )
        return {"transactionId": message.started_id, "idTagInfo": info}
