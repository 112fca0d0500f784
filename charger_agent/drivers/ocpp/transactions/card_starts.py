"""Lets a station start and stop by itself for a card or car that the site's kiosk knows.

The station asks about the id, and gets `Accepted` if the kiosk would pay for it. That reserves
nothing. The station starts its transaction when the cable is in, which names the connector. The
transaction is then *held*: the station's default profile keeps it at 0 A while the kiosk buys.
The sale takes it over instead of a remote start. The next tap ends it at the station. If the
station has ended it because of the 0 A, the sale asks for a remote start after all.

A station that cannot hold 0 A gets `Accepted` only when the sale has its power. If it is unclear
which cable is meant there, the id is refused, and `KioskLink` arranges a remote start.

A remote start is held, too, if it comes between two sessions of a driver who waits: its cable was
late, or the agent has restarted. A refusal might use up the only start that the cable has.
"""

import asyncio
import contextlib
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Protocol

from charger_agent.drivers.ocpp.connection.payloads import Payload, format_time, parse_time
from charger_agent.drivers.ocpp.connection.wire import Handler, StationConnection
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.learned_quirks import LearnedQuirksStore
from charger_agent.drivers.ocpp.limits.power_limits import StationLimits
from charger_agent.drivers.ocpp.options import OcppOptions
from charger_agent.drivers.ocpp.provisioning import Provisioning, StationFeatures
from charger_agent.drivers.ocpp.transactions.id_tokens import is_from_car, is_ours, token_in
from charger_agent.drivers.ocpp.transactions.kiosk_link import (
    LATE_US,
    RETRY_S,
    KioskAnswer,
    KioskLink,
)
from charger_agent.drivers.ocpp.transactions.sessions import StationTransaction
from charger_agent.drivers.ocpp.transactions.unsold_transactions import UnsoldTransactions
from ledger_core.units import US_PER_S
from tangleway.negotiation import StopReason
from tangleway.runtime import DriverSilentError

ACCEPTED_US = 180 * US_PER_S
"""How long an accepted id may start a transaction; stations wait for a cable less long. [µs]"""

SET_UP_S = 8.0
"""How long the answer about an id waits for the station's set-up. Some stations answer nothing
meanwhile, so it is less than the time limit for their answers. [real s]"""

SALE_S = 30.0
"""How long a held transaction waits for its sale. [real s]"""

POWER_S = 10.0
"""How long a station that cannot hold 0 A may have to wait for the sale's power. [real s]"""

EXPIRY_FIELDS = {"idTagInfo": "expiryDate", "idTokenInfo": "cacheExpiryDateTime"}
"""The part of an answer about an id, and its field for the expiry, in both versions."""

STOP_TRIGGERS = frozenset({"StopAuthorized", "Deauthorized", "RemoteStop"})


class _Station(Protocol):
    """What this module needs of a station."""

    options: OcppOptions
    features: StationFeatures
    connection: StationConnection
    connectors: dict[int, Connector]
    provisioning: Provisioning
    learned_quirks: LearnedQuirksStore
    limits: StationLimits
    unsold: UnsoldTransactions

    async def is_running(self, transaction: str) -> bool:
        """Return whether a transaction is still running."""


@dataclass(slots=True)
class _HeldStart:
    transaction: StationTransaction
    start_wh: float | None
    """The register at the start; None if it was not reported. [Wh]"""
    has_ended_at_zero: bool = False
    """Whether the station has ended the transaction, although nobody has asked for that."""


class CardStarts:
    """The ids that one station may start with, and its transactions that wait for their sale.

    Args:
        seller: The site's name. Without a kiosk in its options, the station accepts no id.
    """

    def __init__(self, station: _Station, *, seller: str) -> None:
        self._station = station
        self._kiosk = KioskLink(
            Path(station.options.kiosk),
            seller=seller,
            connectors=station.connectors,
            connection=station.connection,
            has_unsold=lambda: station.features.has_unsold_connectors,
        )
        self._clock = station.connection.clock
        self._accepted_until_us: dict[str, int] = {}  # by id, in lower case
        self._held: dict[int, _HeldStart] = {}  # by connector
        self._awaiting_power: dict[int, asyncio.Event] = {}  # by connector

    async def answer(self, action: str, request: Payload, handler: Handler) -> Payload:
        """Answer a station's request. If it has a new id, ask the kiosk about that first."""
        token = token_in(request)
        verdict = KioskAnswer.NOT_NOW
        # At a connector that is no outlet, an accepted id would charge for free.
        if await self._needs_verdict(action, request) and not self._kiosk.has_unsold_connectors:
            verdict = await self._ask(action, request)
        if verdict is KioskAnswer.PAYS or self._is_late_start(action, request):
            self._accept(token)
        elif verdict is not KioskAnswer.NOT_NOW:
            self._accepted_until_us.pop(token.casefold(), None)

        self._record_end_at_zero(request)
        answer = await handler(request)
        for part in EXPIRY_FIELDS.keys() & answer.keys():
            if verdict is KioskAnswer.IS_IN_USE and action == "Authorize":
                answer[part] = {"status": "ConcurrentTx"}
            elif self.accepts(token):  # Without an expiry, stations cache it.
                expiry = format_time(self._station.connection.station_clock.now_us + ACCEPTED_US)
                answer[part] = answer[part] | {EXPIRY_FIELDS[part]: expiry}
        is_decided = verdict is not KioskAnswer.NOT_NOW
        self._kiosk.process_request(action, request, answer, is_decided=is_decided)
        return answer

    def _is_late_start(self, action: str, request: Payload) -> bool:
        """Return whether a request starts with the token of a session that no longer waits."""
        is_start = action == "StartTransaction" or request.get("eventType") == "Started"
        if not (is_start and is_ours(token_in(request))):
            return False
        number = request.get("connectorId") or request.get("evse", {}).get("id", 0)
        connector = self._station.connectors.get(number)
        if connector is None or not connector.expects_late_start:
            return False
        is_own = connector.matches_tag(token_in(request)) and connector.session.stopped is None
        return not (is_own or connector.is_awaited) and self._station.limits.holds_power_back

    def _record_end_at_zero(self, request: Payload) -> None:
        """Record if a request of either version ends a held transaction with the reason `Other`."""
        facts = request.get("transactionInfo", request)
        if facts.get("stoppedReason", facts.get("reason")) == "Other":
            for held in self._held.values():
                held.has_ended_at_zero |= held.transaction.id == str(facts.get("transactionId"))

    async def _needs_verdict(self, action: str, request: Payload) -> bool:
        """Return whether a request asks about a card or car, or starts with one unasked."""
        token = token_in(request)
        station = self._station
        fixed_tags = {each.id_tag.casefold() for each in station.connectors.values()}
        if not token or is_ours(token) or token.casefold() in fixed_tags:
            return False
        if action == "Authorize":
            await self._wait_for_set_up()
            return self._may_start_itself

        is_stop = (
            request.get("eventType") == "Ended" or request.get("triggerReason") in STOP_TRIGGERS
        )
        is_start = action in {"StartTransaction", "TransactionEvent"} and not is_stop
        is_known = self.accepts(token) or any(
            each.matches_tag(token) for each in station.connectors.values()
        )
        is_late = station.connection.waited_us(parse_time(request.get("timestamp", ""))) >= LATE_US
        may_be_held = self._may_start_itself and station.limits.holds_power_back
        return is_start and may_be_held and not (is_known or is_late)

    async def _wait_for_set_up(self) -> None:
        """Have a newly connected station set up now, because somebody waits at its reader.

        A start is not held up like this: it may come from the queue of an outage.
        """
        provisioning = self._station.provisioning
        if not (provisioning.is_done or self._station.options.forward):
            with contextlib.suppress(TimeoutError, DriverSilentError):
                async with self._clock.timeout(SET_UP_S):
                    await provisioning.wait_until_done()

    @property
    def _may_start_itself(self) -> bool:
        """Whether a sale can use a transaction that the station starts for a card or car."""
        station = self._station
        needs_start_profile = station.learned_quirks.known.takes_no_limits
        has_kept_start = any(each.session.is_kept for each in station.connectors.values())
        is_ready = not station.options.forward and station.provisioning.is_done
        return is_ready and not (needs_start_profile or has_kept_start)

    async def _ask(self, action: str, request: Payload) -> KioskAnswer:
        """Return the kiosk's verdict on an id; `NOT_NOW` leaves it to the `KioskLink`."""
        token = token_in(request)
        is_car = is_from_car(request)
        if self._station.limits.holds_power_back:
            verdict = await self._kiosk.ask(token, is_car=is_car, may_stop=action == "Authorize")
            is_restart = verdict is KioskAnswer.IS_IN_USE and action != "Authorize"
            return KioskAnswer.NOT_NOW if is_restart else verdict

        if (connector := self._kiosk.only_waiting_cable(is_car=is_car)) is None:
            return KioskAnswer.NOT_NOW
        has_power = asyncio.Event()
        self._awaiting_power[connector.number] = has_power
        try:
            verdict = await self._kiosk.buy_for_waiting_cable(token, is_car=is_car)
            if verdict is KioskAnswer.PAYS:
                with contextlib.suppress(TimeoutError):
                    async with self._clock.timeout(POWER_S):
                        await has_power.wait()
                return verdict if has_power.is_set() else KioskAnswer.IS_IN_USE
            return KioskAnswer.PAYS if has_power.is_set() else verdict
        finally:
            del self._awaiting_power[connector.number]

    def _accept(self, token: str) -> None:
        now_us = self._clock.now_us()
        valid = {key: at_us for key, at_us in self._accepted_until_us.items() if now_us < at_us}
        self._accepted_until_us = valid | {token.casefold(): now_us + ACCEPTED_US}

    @property
    def unused_tap_us(self) -> int:
        """When an id was last accepted that has not started yet; 0 for none. [µs since 1970]"""
        until_us = max(self._accepted_until_us.values(), default=0)
        return until_us - ACCEPTED_US if self._clock.now_us() < until_us else 0

    def accepts(self, token: str) -> bool:
        """Return whether the kiosk has just accepted an id, or its transaction is held."""
        token = token.casefold()
        is_held = any(each.transaction.token.casefold() == token for each in self._held.values())
        return is_held or self._clock.now_us() < self._accepted_until_us.get(token, 0)

    def holds(self, connector: Connector) -> bool:
        """Return whether a transaction at a connector waits for its sale."""
        return connector.number in self._held

    def is_sold_or_held(self, transaction: str) -> bool:
        """Return whether a transaction has a sale, or waits for one."""
        sold = [each.transaction for each in self._station.connectors.values() if each.transaction]
        held = [each.transaction for each in self._held.values()]
        return any(each.id == transaction for each in (*sold, *held))

    def hold(
        self,
        connector: Connector,
        transaction: StationTransaction,
        start_wh: float | None,
        *,
        is_car: bool,
    ) -> None:
        """Let the kiosk buy for a transaction that an accepted id has started for a cable."""
        before = self._held.get(connector.number)
        if before is not None and before.transaction.id == transaction.id:
            return
        self._accepted_until_us.pop(transaction.token.casefold(), None)
        if connector.is_awaited:  # A sale has just asked for a start here.
            self._set_started(connector, transaction, start_wh)
            return
        if is_ours(transaction.token):  # What it has delivered until the sale counts as unsold.
            start_wh = None
        held = _HeldStart(transaction, start_wh)
        self._held[connector.number] = held
        self._station.connection.start_task(partial(self._sell, connector, held, is_car=is_car))

    def _set_started(
        self, connector: Connector, transaction: StationTransaction, start_wh: float | None
    ) -> None:
        """Begin to count, with a date by which values from a queue are recognised."""
        now_us = self._station.connection.station_clock.now_us
        connector.set_started(transaction, start_wh, dated_us=now_us - US_PER_S)  # Dates round.

    async def _sell(self, connector: Connector, held: _HeldStart, *, is_car: bool) -> None:
        """Wait for the sale of a held transaction; end the transaction if none comes."""
        station = self._station
        transaction = held.transaction
        verdict = KioskAnswer.NOT_NOW

        def is_gone() -> bool:
            return self._held.get(connector.number) is not held

        try:
            if is_ours(transaction.token) and not is_gone():  # Its request has allowed power.
                await station.limits.withhold_power(connector, transaction.id)
                verdict = KioskAnswer.PAYS
            while verdict is KioskAnswer.NOT_NOW:
                if is_gone() or not await station.is_running(transaction.id):
                    break
                verdict = await self._kiosk.buy_at(connector, transaction.token, is_car=is_car)
                if verdict is KioskAnswer.NOT_NOW:
                    await self._clock.sleep(RETRY_S)
            if verdict is KioskAnswer.PAYS:
                await connector.wait_until(is_gone, within_s=SALE_S)
            if not is_gone() and await station.is_running(transaction.id):
                station.unsold.end_unpaid(transaction.id, connector.number)
        finally:
            if not is_gone():
                del self._held[connector.number]

    async def start_session(self, connector: Connector) -> bool:
        """Give a session the start of a card or car; return False if it needs a remote start."""
        if (has_power := self._awaiting_power.get(connector.number)) is not None:
            has_power.set()
            return True
        if (held := self._held.pop(connector.number, None)) is None:
            return False

        if await self._station.is_running(held.transaction.id):
            self._set_started(connector, held.transaction, held.start_wh)
        # After an end at 0 A, some report `Available`, although the cable is in.
        elif held.has_ended_at_zero or is_ours(held.transaction.token):
            return False
        else:
            connector.give_up_start(StopReason.LOCAL if connector.has_cable else StopReason.CABLE)
        return True
