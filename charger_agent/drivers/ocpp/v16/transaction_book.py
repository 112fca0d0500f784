"""The transactions of a station, with the agent's ids, saved before they are sent.

A charge point that has missed the agent's answer repeats its start message, and gets the same id
again, even after a restart of the agent. A start counts as repeated if it has the same connector,
token, register value and time as an earlier one. Its time may differ if both starts are accepted
and the earlier transaction has not ended. The end of an unknown transaction is also saved, so that
somebody can examine it.
"""

from typing import Any

import msgspec

from charger_agent.drivers.agent_ports import DriverClock, DriverNotes
from charger_agent.drivers.ocpp.transactions.id_tokens import masked
from tangleway.runtime import JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind

LOST_PART = "lost/"

LOST_NOTE = NoteKind("ocpp16/{}/" + LOST_PART, dict[str, Any], of_driver=True, follows_station=True)
"""The prefix of the journal entries about ends of unknown transactions."""

ENDED_KEPT = 50
"""Number of ended transactions that are remembered for each station, to recognize repeated
messages. A charge point repeats its queued messages in order, so older transactions are not
needed."""

REFUSED_KEPT = 20
"""The number of refused transactions of a station that are kept until they end. Usually there is at
most one at each connector."""

UNKNOWN_STOPS_KEPT = 20
"""Number of stop messages for unknown transactions that are kept for each station."""

EPOCH_US = 1_577_836_800_000_000
"""The start of 2020. Ids start with the seconds since then, so that an agent that has lost its
journal assigns no id twice. [µs since 1970]"""

ID_MAX = 2**31 - 1
"""The highest transaction id, since charge points store ids in 31 bits."""


class StartedTransaction(msgspec.Struct, kw_only=True):
    """A transaction that a charge point has started, even if it was refused or has ended."""

    id: int
    """The transaction's id."""
    connector: int
    """The connector's number."""
    token: str
    """The id tag, as the charge point wrote it; masked unless it is a token of this agent."""
    meter_start: int
    """The register's value at the start. [Wh]"""
    timestamp: str
    """The start time, as the charge point wrote it."""
    status: str
    """The authorisation status in the answer to StartTransaction, for example `Accepted` or
    `Invalid`."""
    at_us: int
    """When the message arrived. [µs since 1970]"""
    stop: dict[str, Any] | None = None
    """The end message; None before the transaction has ended."""
    is_dropped: bool = False
    """Whether its connector was reported empty without an end message, which may still come."""

    @property
    def start_key(self) -> tuple[int, str, str, int]:
        """The fields that identify a repeated start."""
        return self.connector, masked(self.token).casefold(), self.timestamp, self.meter_start

    @property
    def start_key_without_time(self) -> tuple[int, str, int]:
        """The fields that stay equal if the same start message is repeated with a new time."""
        return self.connector, masked(self.token).casefold(), self.meter_start

    def was_ended_by(self, stop: dict[str, Any]) -> bool:
        """Return whether a stop message repeats the one that has ended this transaction."""
        own = self.stop
        return own is not None and all(
            own.get(k) == stop.get(k) for k in ("meterStop", "timestamp")
        )


NOTE = NoteKind(
    "ocpp16/{}/", StartedTransaction, encoding="msgpack", of_driver=True, follows_station=True
)
"""The prefix of a station's transactions in OCPP 1.6; the id follows."""


class TransactionBook:
    """The transactions of one station.

    Args:
        shared_ids: Has the `last` id that any station of the agent has got; a new one is higher.
    """

    def __init__(
        self, identity: str, *, clock: DriverClock, notes: DriverNotes, shared_ids: dict[str, int]
    ) -> None:
        self._clock = clock
        self._lost = JournalNotes(notes, LOST_NOTE.of(identity))
        self._saved = JournalNotes(notes, NOTE.of(identity))
        self._known: dict[int, StartedTransaction] | None = None
        self._unknown_stops = 0
        self._shared_ids = shared_ids

    async def begin(self, start: dict[str, Any], *, status: str) -> tuple[StartedTransaction, bool]:
        """Return the transaction of a start message, and whether it is a new one.

        Args:
            start: A StartTransaction as in the schema.
            status: The status for the answer to a new start message.
        """
        known = await self.load()
        new = StartedTransaction(
            id=self._next_id(known),
            connector=start["connectorId"],
            token=masked(start["idTag"]),
            meter_start=start["meterStart"],
            timestamp=start["timestamp"],
            status=status,
            at_us=self._clock.now_us(),
        )
        for each in known.values():
            is_same_start = each.start_key == new.start_key
            is_running = each.stop is None and each.status == status == "Accepted"
            is_alike = each.start_key_without_time == new.start_key_without_time
            if is_same_start or (is_running and is_alike):
                self._note_id(each.id)
                return each, False

        await self._save(new)
        known[new.id] = new
        await self._delete_old(known)
        self._note_id(new.id)
        return new, True

    async def add_lost(self, transaction: int, connector: int, *, meter_wh: int) -> bool:
        """Add a transaction that has replaced an open one since a backup; return whether it has.

        Its id shows that: only this agent can have assigned it, and later than all known ones.
        """
        known = await self.load()
        has_open = any(each.connector == connector for each in await self.open_transactions())
        if not (has_open and max(known) < transaction < self._next_id(known)):
            return False
        known[transaction] = StartedTransaction(
            id=transaction,
            connector=connector,
            token="",
            meter_start=meter_wh,
            timestamp="",
            status="Accepted",
            at_us=self._clock.now_us(),
        )
        await self._save(known[transaction])
        return True

    async def has_right_id(self, stop: dict[str, Any]) -> bool:
        """Return whether a stop message contains the id of the transaction that it ends.

        Some messages contain the id of an earlier transaction. If a message is repeated, the result
        is the same as the first time.

        Args:
            stop: A StopTransaction as in the schema.
        """
        found = (await self.load()).get(stop.get("transactionId", 0))
        return found is not None and (found.stop is None or found.was_ended_by(stop))

    async def end(self, stop: dict[str, Any]) -> tuple[StartedTransaction | None, bool]:
        """Return the transaction that a stop message ends, and whether the message is a new one.

        Args:
            stop: A StopTransaction as in the schema.
        """
        known = await self.load()
        found = known.get(stop["transactionId"])
        if found is None:
            await self._save_unknown_stop(stop)
            return None, True
        is_new = found.stop is None
        if is_new:
            found.stop = _without_private_data(stop)
            await self._save(found)
        return found, is_new

    async def record_empty(self, connector: int, *, sold: str) -> None:
        """Record that no transaction runs at a connector; its session decides on the `sold` one."""
        for each in await self.open_transactions():
            if each.connector == connector and str(each.id) != sold and not each.is_dropped:
                each.is_dropped = True
                await self._save(each)

    async def open_transactions(self) -> list[StartedTransaction]:
        """Return the transactions that have not ended.

        An end may be lost, or be missing in a restored journal. The next accepted transaction at
        the same connector then shows it.
        """
        known = (await self.load()).values()
        latest = {each.connector: each.id for each in known if each.status == "Accepted"}
        return [
            each for each in known if each.stop is None and each.id >= latest.get(each.connector, 0)
        ]

    async def load(self) -> dict[int, StartedTransaction]:
        """Return all stored transactions, by id."""
        if self._known is None:
            rows = (await self._saved.all(without=LOST_PART)).values()
            self._known = {each.id: each for each in sorted(rows, key=lambda each: each.id)}
        return self._known

    def _next_id(self, known: dict[int, StartedTransaction]) -> int:
        last_id = self._shared_ids.get("last", 0)
        since_epoch_s = max(0, self._clock.now_us() - EPOCH_US) // 1_000_000
        return min(ID_MAX, max(since_epoch_s, max(known, default=0) + 1, last_id + 1))

    def _note_id(self, transaction: int) -> None:
        self._shared_ids["last"] = max(self._shared_ids.get("last", 0), transaction)

    async def _save(self, transaction: StartedTransaction) -> None:
        await self._saved.set(str(transaction.id), transaction)

    async def _delete_old(self, known: dict[int, StartedTransaction]) -> None:
        rows = sorted(known.values(), key=lambda each: each.id)
        ended = [each.id for each in rows if each.stop is not None]
        refused = [each.id for each in rows if each.stop is None and each.status != "Accepted"]
        for number in (*ended[:-ENDED_KEPT], *refused[:-REFUSED_KEPT]):
            del known[number]
            await self._saved.set(str(number), None)

    async def _save_unknown_stop(self, stop: dict[str, Any]) -> None:
        """Save a stop message for an unknown transaction; only the latest ones are kept."""
        key = str(self._unknown_stops % UNKNOWN_STOPS_KEPT)
        self._unknown_stops += 1
        await self._lost.set(key, _without_private_data(stop))


def _without_private_data(stop: dict[str, Any]) -> dict[str, Any]:
    """Return the saved part of a StopTransaction: neither the many meter values nor a card's id."""
    return {key: value for key, value in stop.items() if key not in {"transactionData", "idTag"}}
