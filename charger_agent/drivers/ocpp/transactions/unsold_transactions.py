"""Transactions that belong to no session. The station is asked to end them until it does.

Those that the operator's own back end has accepted are the exception: see `csms_proxy`.

Some stations start transactions by themselves, without a card: *free charging*. Such a station
refuses a remote start while its own transaction runs, and starts the next one soon after each stop.
So a sale first ends that transaction, and then starts at once. Between sales, such a transaction is
left running at 0 W. If a station ignores that, its outlet is taken out of service. The owner gets
one alert with the setting to change.
"""

import asyncio
import contextlib
import math
from functools import partial
from typing import Protocol

from structlog.typing import FilteringBoundLogger

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.ocpp.connection.wire import StationConnection
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.limits.power_limits import StationLimits
from charger_agent.drivers.ocpp.transactions.self_starts import SWITCH_OFF
from charger_agent.drivers.ocpp.transactions.sessions import GuestTransaction, StationTransaction
from charger_agent.errors import StartRefusedError
from charger_agent.station_outlet import RegisterValue
from tangleway.runtime import DriverRefusedError, DriverSilentError

END_BY_ITSELF_S = 3.0
"""How long a station may take to end a transaction whose token was refused. Then it is asked to end
the transaction. [real s]"""

END_REPORT_S = 14.0
"""How long a station may take to report the end of a transaction that nobody pays for. [real s]"""

STOP_AGAIN_S = 60.0
"""The interval at which a station is asked to end a transaction that nobody pays for. [real s]"""

BATTERY_WH_MAX = 500_000
"""More than a register can grow in one transaction. [Wh]"""

START_ATTEMPTS = 3
"""How often a start is requested. The station may start by itself again in between."""

END_S = 4.0
"""How long a station may take to end its own transaction. All tries together stay below the time
that a buyer waits for power. [real s]"""

POLL_S = 0.1
"""The interval of checks whether a transaction has ended. Some stations start the next one after a
second. [real s]"""


class _Station(Protocol):
    """What this module needs of a station."""

    identity: str
    clock: DriverClock
    connection: StationConnection
    connectors: dict[int, Connector]
    limits: StationLimits

    @property
    def proxy(self) -> object | None:
        """The link to the operator's own back end, if there is one."""

    @property
    def takes_limits(self) -> bool:
        """Whether power can be limited."""

    def log_at(self, number: int) -> FilteringBoundLogger:
        """Return the log for lines about one connector."""

    async def request_session(self, connector: Connector) -> None:
        """Request the start of a session's transaction."""

    async def request_stop(self, transaction: str) -> None:
        """Ask the station to end a transaction."""

    async def is_running(self, transaction: str) -> bool:
        """Return whether a transaction is still running."""

    async def unpaid_transactions(self, connector: Connector) -> list[str]:
        """Return the transactions at a connector that nobody pays for."""

    async def end_unknown_transaction(self, connector: Connector) -> bool:
        """End a transaction whose start message was lost; return whether one has ended."""

    async def forget_lost_transaction(self, connector: Connector, *, refused_s: float) -> None:
        """Forget a transaction that the station seems not to know."""


class UnsoldTransactions:
    """The transactions of one station that belong to no session."""

    def __init__(self, station: _Station) -> None:
        self._station = station
        self._clock = station.clock
        self._log = station.connection.log
        self._refused: set[str] = set()  # refused transactions that may still end by themselves
        self._ending: dict[str, asyncio.Task[None]] = {}  # the tasks that stop unpaid transactions
        self._has_named_free_charging = False

    def end_refused(self, transaction: str, number: int) -> None:
        """Ensure that a transaction with a refused token ends, by itself or on request."""
        if transaction not in self._refused:
            self._refused.add(transaction)
            self._station.connection.start_task(partial(self._end_refused, transaction, number))

    async def _end_refused(self, transaction: str, number: int) -> None:
        try:
            await self._clock.sleep(END_BY_ITSELF_S)
        finally:
            self._refused.discard(transaction)
        if await self._is_unpaid(transaction, None, before=None):  # Its sale may have gone on.
            self.end_unpaid(transaction, number)

    def end_abandoned(self, connector: Connector, transaction: StationTransaction) -> None:
        """Request the end of a transaction again, because its session has already ended.

        If the station is offline, the request is sent when it reconnects.
        """
        if not connector.is_empty:
            connector.unpaid_transaction = transaction.id
        if self._station.connection.is_open:
            self.end_unpaid(transaction.id, connector.number)

    def end_unpaid(self, transaction: str, number: int) -> None:
        """Request repeatedly that the station ends a transaction that belongs to no session.

        Args:
            transaction: The transaction's id.
            number: The connector's number, 0 if it is unknown.
        """
        before = self._ending.get(transaction)
        if before is None or before.done():
            work = partial(self._end_unpaid, transaction, number)
            self._ending[transaction] = self._station.connection.start_task(work)

    async def _end_unpaid(self, transaction: str, number: int) -> None:
        """Repeat the request to stop; if the first one has no effect, block the connector."""
        connector = self._station.connectors.get(number)
        before = connector.transaction if connector else None
        is_unpaid = partial(self._is_unpaid, transaction, connector, before=before)
        log = self._station.log_at(number)
        log.warning("ending a transaction without a paid session", id=transaction)
        refused_s = math.inf
        try:
            while True:
                try:
                    await self._station.request_stop(transaction)
                except (DriverSilentError, DriverRefusedError) as error:
                    if isinstance(error, DriverRefusedError):
                        refused_s = min(refused_s, self._clock.story_s())
                    log.info(
                        "the station does not end a transaction", id=transaction, reason=str(error)
                    )
                await self._clock.sleep(END_REPORT_S)
                if not await is_unpaid():
                    return
                if connector is not None:
                    connector.unpaid_transaction = transaction
                await self._clock.sleep(STOP_AGAIN_S - END_REPORT_S)
                if connector is not None and await is_unpaid():
                    await self._station.forget_lost_transaction(connector, refused_s=refused_s)
                if not await is_unpaid():
                    return
        finally:
            self._ending.pop(transaction, None)

    async def _is_unpaid(
        self, transaction: str, connector: Connector | None, *, before: StationTransaction | None
    ) -> bool:
        """Return whether a transaction is still running but belongs to no session.

        Args:
            before: What the connector's session had when this one was found. If a session has
                started another one since, this one is over, even if its end was never reported.
        """
        sold = {
            each.transaction.id for each in self._station.connectors.values() if each.transaction
        }
        is_over = connector is not None and (
            connector.state.is_idle or connector.transaction not in (None, before)
        )
        return (
            transaction not in sold and not is_over and await self._station.is_running(transaction)
        )

    def report_end(
        self,
        connector: Connector,
        transaction: str,
        *,
        start_wh: float | None,
        stop_wh: float | None,
        dated_us: int | None,
        follows_wh: float | None = None,
    ) -> None:
        """Give the outlet's account the register at the end of a transaction without a session.

        Args:
            start_wh: The register at its start, if that is known. [Wh]
            dated_us: Its end by the station's clock. [µs since 1970]
            follows_wh: See `RegisterValue`.
        """
        if not stop_wh:
            return
        is_guests = self.is_guests(connector, transaction)
        if connector.transaction is None:  # Otherwise this end is late, and its start is covered.
            connector.meter.add_to_account(start_wh, is_guests=is_guests)
        ended_at_us = self._clock.now_us() - self._station.connection.waited_us(dated_us)
        value = RegisterValue(stop_wh, transaction, ended_at_us, is_guests, follows_wh)
        connector.meter.values.append(value)
        connector.has_news.set()

    def is_guests(self, connector: Connector, transaction: str) -> bool:
        """Return whether a back end bills a transaction; without one, what flows now."""
        if not transaction or self._station.proxy is None:
            return connector.serves_back_end
        return transaction not in connector.sold_transactions

    # --- free charging

    def process_start(
        self, number: int, transaction: str, start_wh: float | None, *, token: str
    ) -> bool:
        """Deal with a transaction that nobody pays for; return whether it is new and refused.

        It is refused and ended, unless the station just starts the next one each time. Then it
        waits at 0 W for a sale. If the station cannot do that, the outlet is out of service.

        Args:
            number: The connector's number, 0 if it is unknown.
            start_wh: The register; None if it is not reported. [Wh]
            token: The token with which it has started; empty if it has none.
        """
        connector = self._station.connectors.get(number)
        after_answer = self._station.connection.call_after_answer
        is_new = connector is None or connector.self_starts.add(transaction, start_wh, token)
        if connector is None or connector.self_starts.left_running != transaction:
            after_answer(partial(self.end_refused, transaction, number))
            return is_new

        self.report_free_charging()
        if not self._station.takes_limits or self._station.limits.least_a:
            connector.unpaid_transaction = transaction
            connector.state.is_idle = False
        elif is_new and not connector.is_released:
            withhold = partial(self._station.limits.withhold_power, connector, transaction)
            after_answer(partial(self._station.connection.start_task, withhold))
        return False

    def report_free_charging(self) -> None:
        """Tell the owner once that the station starts transactions without a card."""
        if not self._has_named_free_charging:
            self._has_named_free_charging = True
            self._log.warning("the station starts transactions by itself", remedy=SWITCH_OFF)

    # --- customers of the operator's own back end

    def apply_decision(self, number: int, transaction: str, *, is_good: bool) -> None:
        """Process the back end's decision on a transaction of one of the operator's own customers.

        Args:
            number: The connector's number.
            transaction: The transaction's id.
            is_good: Whether the customer may charge. If not, the transaction must end.
        """
        if not is_good:
            self._station.connection.call_after_answer(
                partial(self.end_refused, transaction, number)
            )
        elif connector := self._station.connectors.get(number):
            if connector.guest.transaction != transaction:
                connector.guest.since_s = self._clock.story_s()
            connector.guest.transaction = transaction
            connector.state.is_idle = False
            connector.notify_waiters()

    def forget_transaction(self, transaction: str) -> None:
        """Record the end of a transaction that did not belong to a session."""
        for connector in self._station.connectors.values():
            if transaction == connector.metered_transaction and connector.transaction is None:
                connector.metered_transaction = ""
                connector.meter.clear_load()
            if transaction in (connector.guest.transaction, connector.unpaid_transaction):
                had_customer = bool(connector.guest.transaction)
                connector.guest = GuestTransaction()
                connector.unpaid_transaction = ""
                connector.notify_waiters()
                if connector.transaction is None and not connector.is_awaited:
                    connector.possible_limits.clear()
                if had_customer:
                    self._station.limits.end_guest(connector)


async def start_instead_of_unpaid(station: _Station, connector: Connector) -> None:
    """Start a session's transaction; if an unpaid one is in its way, end that first.

    Raises:
        DriverRefusedError: The station refuses.
        DriverSilentError: The station does not answer.
    """
    had_unpaid = False
    for attempts_left in reversed(range(START_ATTEMPTS)):
        try:
            return await station.request_session(connector)
        except DriverRefusedError as error:
            unpaid = await station.unpaid_transactions(connector)
            had_unpaid |= bool(unpaid) or "TxInProgress" in str(error)
            if (
                not had_unpaid
                and attempts_left
                and await station.end_unknown_transaction(connector)
            ):
                continue
            if connector.transaction is not None:  # The session's own one was in the way.
                break
            if not had_unpaid:  # The refusal has another cause.
                if connector.has_cable:
                    raise StartRefusedError(str(error)) from error
                raise
            # End what is in the way. If nothing is known, or on the last try, wait instead: the
            # station's next own start counts as the session's.
            if unpaid and attempts_left:
                await _end(station, unpaid)
            elif not await _starts_by_itself(connector) and not attempts_left:
                raise DriverRefusedError(
                    f"station {station.identity!r} starts no paid transaction beside its own:"
                    f" {SWITCH_OFF}"
                ) from error
            if connector.transaction is not None:
                break
    return None


async def _starts_by_itself(connector: Connector) -> bool:
    """Return whether a transaction starts soon. While one is awaited, it belongs to the session."""
    return await connector.wait_until(lambda: connector.transaction is not None, within_s=END_S / 2)


async def _end(station: _Station, transactions: list[str]) -> None:
    """Ask the station to end transactions, and wait a short time until it has done so."""
    for transaction in transactions:
        with contextlib.suppress(DriverRefusedError):
            await station.request_stop(transaction)
    for _ in range(round(END_S / POLL_S)):
        if not any([await station.is_running(each) for each in transactions]):
            return
        await station.clock.sleep(POLL_S)
