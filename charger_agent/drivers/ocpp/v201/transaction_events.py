"""Puts transactions together from their events, which may be repeated, late or incomplete.

`seqNo` gives the order of events. A repeated event changes nothing. An event that is older than
others still adds its own information, but does not change the current state. Some stations do not
number their events: then an event with a known number is a new one if it has a later time, or
reports the end.

Running transactions are saved, so that a restart of the agent forgets none: a station does not
repeat its events, and a transaction that nobody pays for may block its EVSE for hours.
"""

from collections.abc import Mapping
from enum import Enum
from typing import Any

from charger_agent.drivers.agent_ports import DriverNotes
from charger_agent.drivers.ocpp.connection.payloads import parse_time
from charger_agent.drivers.ocpp.transactions.id_tokens import masked
from tangleway.runtime import JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind

NOTE = NoteKind("ocpp201/{}/", str, encoding="text", of_driver=True, follows_station=True)
"""The prefix of the tokens of a station's transactions in OCPP 2.0.1; the id follows."""

EVSE_NOTE = NoteKind("ocpp201_evse/{}/", int, of_driver=True, follows_station=True)
"""The prefix of the entries with a transaction's EVSE, which only its first event names."""

OPEN_KEPT = 50
"""Maximum number of saved transactions of a station. This is enough for one at each EVSE, and for
some whose end was lost."""

RELEASING = frozenset({"Deauthorized", "RemoteStop", "StopAuthorized"})
"""The triggers after which nobody may charge, although the transaction may last until the car
leaves."""

GRANTING = frozenset({"Authorized", "RemoteStart"})
"""OCPP's triggers after which a car may charge."""

EVENTS_MAX = 100_000
"""Maximum number of event numbers that are remembered. This is enough for one event a second during
a day."""

STATES_KEPT = 200
"""The number of remembered transactions of a station. After an interruption, a station only repeats
messages about newer transactions."""

MISSING_LISTED = 10
"""The number of missing event numbers listed in a log message."""


class EventOrder(Enum):
    """The place of an event in the order of the events that have already arrived."""

    NEWEST = "newest"
    """The event is newer than all that have arrived."""
    LATE = "late"
    """A newer event has already arrived."""
    AGAIN = "again"
    """The same event has already arrived."""


class TransactionProgress:
    """The state of one transaction, put together from its events.

    Args:
        key: The station's id of the transaction.
    """

    def __init__(self, key: str) -> None:
        self.key = key
        self.evse = 0
        """The number of its EVSE, once an event has contained it."""
        self.token = ""
        """The token, once an event has contained it."""
        self.activity = ""
        """The charging state, for example `Charging` or `SuspendedEV`."""
        self.stop_reason = ""
        """The reason for the transaction's end; empty while it is running."""
        self.first_wh: float | None = None
        """The first register value that has arrived. [Wh]"""
        self.register_wh: float | None = None
        """The transaction's last register value, None if none was reported. [Wh]"""
        self.is_released = False
        """Whether charging is no longer allowed, although the transaction continues."""
        self._numbers: set[int] = set()
        self._newest = -1
        self._newest_us = 0

    @property
    def is_over(self) -> bool:
        """Whether the transaction no longer delivers energy."""
        return bool(self.stop_reason) or self.is_released

    @property
    def missing(self) -> list[int]:
        """The sequence numbers of messages that have not arrived, although a later one has.

        Only the lowest of these numbers are returned.
        """
        lost = (each for each in range(self._newest) if each not in self._numbers)
        return [number for number, _ in zip(lost, range(MISSING_LISTED), strict=False)]

    def add_event(self, event: Mapping[str, Any]) -> EventOrder:
        """Process an event; return whether it is the newest one, a late one or a repeated one.

        Args:
            event: A TransactionEvent of this transaction, checked against the schemas.
        """
        number = event.get("seqNo", self._newest + 1)
        dated_us = parse_time(event.get("timestamp", "")) or 0
        if number in self._numbers and self._is_new_despite_number(event, dated_us):
            number = self._newest + 1
        if number in self._numbers or len(self._numbers) >= EVENTS_MAX:
            return EventOrder.AGAIN
        self._newest_us = max(dated_us, self._newest_us)
        self._numbers.add(number)
        is_newest, self._newest = number > self._newest, max(number, self._newest)
        self._store_permanent(event)
        if not is_newest:
            return EventOrder.LATE
        self._store_current(event)
        return EventOrder.NEWEST

    def is_succeeded_by(self, event: Mapping[str, Any]) -> bool:
        """Return whether an event starts a new transaction with the id of this ended one.

        Some stations count their transactions from the beginning after each reboot.
        """
        is_start = bool(self.stop_reason) and event.get("eventType") == "Started"
        return is_start and (parse_time(event.get("timestamp", "")) or 0) > self._newest_us

    def _is_new_despite_number(self, event: Mapping[str, Any], dated_us: int) -> bool:
        """Return whether an event is new although its number was used before. [µs since 1970]"""
        is_end = event.get("eventType") == "Ended" and not self.stop_reason
        return is_end or dated_us > self._newest_us > 0

    def _store_permanent(self, event: Mapping[str, Any]) -> None:
        """Store what an event tells about the whole transaction, even if the event is late."""
        self.token = self.token or _token(event)
        if event.get("eventType") == "Ended":
            self.stop_reason = event.get("transactionInfo", {}).get("stoppedReason", "Local")

    def _store_current(self, event: Mapping[str, Any]) -> None:
        """Store the current state, which only the newest event shows."""
        self.token = _token(event) or self.token
        info = event.get("transactionInfo", {})
        self.activity = info.get("chargingState", self.activity)
        trigger = event.get("triggerReason", "")
        self.is_released = trigger in RELEASING or (self.is_released and trigger not in GRANTING)


def _token(event: Mapping[str, Any]) -> str:
    """Return the token in an event, or an empty text."""
    return str(event.get("idToken", {}).get("idToken", ""))


class RecentTransactions:
    """The progress of a station's latest transactions, until the agent restarts."""

    def __init__(self) -> None:
        self._progress: dict[str, TransactionProgress] = {}

    def track(self, transaction: str, event: Mapping[str, Any]) -> TransactionProgress:
        """Return the progress of a transaction that an event names; forget the oldest ones."""
        state = self._progress.pop(transaction, None)
        if state is None or state.is_succeeded_by(event):
            state = TransactionProgress(transaction)
        self._progress[transaction] = state  # The newest is last.
        if len(self._progress) > STATES_KEPT:
            del self._progress[next(iter(self._progress))]
        return state

    def running(self, evse: int, token: str) -> set[str]:
        """Return the running transactions at an EVSE; without one, those with a token, or all."""
        return {
            key
            for key, state in self._progress.items()
            if not state.is_over and (state.evse == evse if evse else token in {"", state.token})
        }

    def evse_of(self, transaction: str) -> int:
        """Return the number of a transaction's EVSE; 0 if it is unknown."""
        state = self._progress.get(transaction)
        return 0 if state is None else state.evse

    def is_charging(self, transaction: str) -> bool:
        """Return whether a transaction has reported power, so that it is not just parking."""
        state = self._progress.get(transaction)
        return state is not None and state.activity == "Charging"

    def is_over(self, transaction: str) -> bool:
        """Return whether the station has reported that a transaction no longer delivers energy."""
        state = self._progress.get(transaction)
        return state is not None and state.is_over


class OpenTransactions:
    """The transactions of one station that have started and not ended."""

    def __init__(self, identity: str, notes: DriverNotes) -> None:
        self._saved_tokens = JournalNotes(notes, NOTE.of(identity))
        self._saved_evses = JournalNotes(notes, EVSE_NOTE.of(identity))
        self._known: dict[str, str] | None = None
        self._evses: dict[str, int] = {}

    async def load(self) -> dict[str, str]:
        """Return the token of each transaction by its id, or an empty text if it is unknown."""
        if self._known is None:
            self._evses |= await self._saved_evses.all()
            self._known = await self._saved_tokens.all()
        return self._known

    def evse_of(self, transaction: str) -> int:
        """Return the number of a transaction's EVSE, after `load`; 0 if it is unknown."""
        return self._evses.get(transaction, 0)

    async def add(self, transaction: str, token: str, evse: int = 0) -> None:
        """Save a transaction's token and EVSE. If the token is empty, keep the known one.

        Most events contain no token, perhaps even the first one after a restart of the agent.
        """
        token = masked(token)
        known = await self.load()
        if evse and evse != self.evse_of(transaction):
            self._evses[transaction] = evse
            await self._saved_evses.set(transaction, evse)
        if transaction in known and token in ("", known[transaction]):
            return
        known[transaction] = token
        await self._saved_tokens.set(transaction, token)
        if len(known) > OPEN_KEPT:
            await self.remove(next(iter(known)))

    async def remove(self, transaction: str) -> None:
        """Delete a transaction that has ended."""
        known = await self.load()
        if self._evses.pop(transaction, 0):
            await self._saved_evses.set(transaction, None)
        if transaction in known:
            del known[transaction]
            await self._saved_tokens.set(transaction, None)
