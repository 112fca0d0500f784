"""Asks a station to start a session's transaction, and waits until it has."""

import asyncio
import contextlib
from collections.abc import Callable

from structlog.typing import FilteringBoundLogger

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.contract import ConnectionState
from charger_agent.drivers.ocpp.connection.wire import QUEUE_S
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.limits.possible_limits import PowerLimit
from charger_agent.drivers.ocpp.station import Station
from charger_agent.drivers.ocpp.transactions.sessions import TransactionPhase, TransactionStep
from charger_agent.errors import StartRefusedError
from ledger_core.units import US_PER_S
from tangleway.basics.commands import command_line
from tangleway.negotiation import StopReason
from tangleway.runtime import DriverRefusedError, DriverSilentError

START_S = 14.0
"""How long a call waits until a station has started a transaction. Locking the cable takes some
seconds. This is less than the time limit of a call to a device. [real s]"""

START_SLACK_S = 5.0
"""How much longer the driver waits for the cable than the station does, because the station's
message may be late. [real s]"""

UNNOTICED_S = 60.0
"""How long a link may be silent until the pings show it. [real s]"""

START_AGAIN_S = 60.0
"""How long a station waits for the cable (`ConnectionTimeOut`). After this time, the agent sends a
new request to start. [real s]"""

BUSY_RETRY_S = 5.0
"""The pause after a refused start, while the station may be busy with an earlier sale. [real s]"""


class TransactionStart:
    """The requests to start a transaction at one connector.

    Args:
        extend_limit: Lets a limit expire some simulated seconds later.
        name: The connector's name in messages.
    """

    def __init__(
        self,
        station: Station,
        connector: Connector,
        *,
        extend_limit: Callable[[PowerLimit, float], None],
        name: str,
        clock: DriverClock,
        log: FilteringBoundLogger,
    ) -> None:
        self._station = station
        self._connector = connector
        self._meter = connector.meter
        self._extend_limit = extend_limit
        self._name = name
        self._clock = clock
        self._log = log

        self._starting: asyncio.Task[None] | None = None
        self._last_start_request_us = 0
        self._started_empty_at_us = 0  # when the station last accepted a start without a cable
        self._ordered_at_us = 0  # when a start or stop was last requested; a refused start aside
        self._cable_wait_s = START_S
        self._has_plug_in_timed_out = False
        self._has_reopened = False  # whether the connector was reopened for the awaited start

    async def request(self) -> bool:
        """Request the awaited transaction; return whether it has started within `START_S`.

        Raises:
            DriverRefusedError: The station refuses.
            DriverSilentError: The station cannot be configured.
        """
        connector = self._connector
        connector.session.start_requested_at_us = self._clock.now_us()
        self._has_reopened = False
        self._begin_starting(reopens=connector.starts_once and connector.state.is_start_used)
        await connector.wait_until(
            lambda: connector.transaction is not None or self._has_start_failed, within_s=START_S
        )
        self._raise_if_start_failed()

        has_started = connector.transaction is not None
        self._has_plug_in_timed_out = self._has_plug_in_timed_out and not has_started
        return has_started

    def cancel(self) -> None:
        """Send no further request for a session that ends."""
        if self._starting is not None:
            self._starting.cancel()

    def record_stop(self) -> None:
        """Record that a stop is requested, which may keep the station busy."""
        self._ordered_at_us = self._clock.now_us()

    def _begin_starting(self, *, reopens: bool) -> None:
        self._starting = asyncio.create_task(self._request_start_when_ready(reopens=reopens))
        self._starting.add_done_callback(self._report_start_request)

    def _report_start_request(self, request: asyncio.Task[None]) -> None:
        if not request.cancelled():
            request.exception()  # Its session may end without asking, and asyncio would log that.
        self._connector.notify_waiters()

    async def _request_start_when_ready(self, *, reopens: bool) -> None:
        """Request the start, and again if an earlier sale may be the cause of a refusal.

        Its payer may be a stranger who has stopped at once. The station may still be busy with that
        sale's start or stop, or may have used the cable's only start for it.
        """
        connector = self._connector
        had_cable = False
        while connector.is_awaited:
            had_cable |= connector.has_cable
            try:
                return await self._prepare_and_request_start(reopens=reopens)
            except DriverRefusedError as error:
                if reopens := self._may_reopen:
                    continue
                if self._may_be_busy:
                    await self._wait_for_retry(had_cable=had_cable or connector.has_cable)
                elif isinstance(error, StartRefusedError):
                    advice = await self._explain_failed_start(is_refused=True)
                    raise StartRefusedError(f"{error}; {advice}") from error
                else:
                    raise
        return None

    @property
    def _may_reopen(self) -> bool:
        """Whether reopening the connector may still help the awaited start."""
        connector = self._connector
        is_untried = connector.has_cable and not self._has_reopened
        return is_untried and self._station.starts_once(connector)

    async def _explain_failed_start(self, *, is_refused: bool) -> str:
        """Learn from a start that has failed for a connected car, and return the remedy."""
        connector = self._connector
        station = self._station
        if station.may_be_used(connector):
            await station.learned_quirks.learn(starts_once=True)
        had_fault = connector.state.faulted_at_us > connector.state.plugged_at_us
        remedies = []
        if station.may_be_used(connector) or station.features.is_everest or had_fault:
            remedies.append(
                "it may start only once for each cable, so plug the car in again, or run"
                f" {command_line('site', 'reset', station.identity)}"
            )
        takes_tag = connector.state.is_start_used or connector.id_tag or station.features.is_everest
        if not takes_tag and (is_refused or not remedies):
            remedies.append("if it accepts only its own tags, set id_tag to one of them")
        return "; ".join(remedies) or "look at its log"

    async def _prepare_and_request_start(self, *, reopens: bool) -> None:
        """Wait until the station's fallback power is set, then ask it to start the transaction.

        Args:
            reopens: Whether to reopen a connector that starts once; see `second_starts`.
        """
        connector = self._connector
        limit = self._connector.session.limit
        requested_s = self._clock.story_s()
        await self._station.provisioning.wait_until_done()
        if reopens and connector.has_cable:
            self._has_reopened = True
            await self._station.second_starts.reopen(connector)
            if not connector.is_awaited:  # The session has ended, or the station has started it.
                return

        # The limit's duration counts from the moment when power may flow.
        if limit is not None:
            self._extend_limit(limit, self._clock.story_s() - requested_s)
        is_in_doubt = self._has_plug_in_timed_out or self._has_reopened
        self._cable_wait_s = START_S if is_in_doubt else self._station.plug_in_s
        connector.session.start_requested_at_us = self._clock.now_us()
        await self._request_start()

    async def _request_start(self) -> None:
        self._last_start_request_us = self._clock.now_us()
        self._connector.session.lacks_cable = self.is_cable_assumed
        self._connector.session.may_be_busy = self._may_be_busy
        before_us = self._ordered_at_us, self._started_empty_at_us
        self._ordered_at_us = self._last_start_request_us
        if not self._connector.has_cable:
            self._started_empty_at_us = self._last_start_request_us
        try:
            # The answer may be lost even if the request arrived: only the start itself counts.
            with contextlib.suppress(DriverSilentError):
                await self._station.start(self._connector)
        except DriverRefusedError:
            self._ordered_at_us, self._started_empty_at_us = before_us
            raise

    async def check(self) -> None:
        """Check a transaction that the station has agreed to start, but has not started yet.

        The cable may be late. The request is repeated when the station has stopped waiting, and the
        session ends if nobody plugs in for too long. After such a failure, later starts get less
        time, until one has succeeded.

        Raises:
            DriverRefusedError: The station has refused meanwhile.
            DriverSilentError: The station could not be configured.
        """
        self._raise_if_start_failed()
        if self._starting is not None and not self._starting.done():
            return

        connector = self._connector
        now_us = self._clock.now_us()
        wait_s = self._cable_wait_s
        waited_s = (now_us - connector.session.start_requested_at_us) / US_PER_S
        if waited_s > START_S and self._may_reopen and self._station.may_be_used(connector):
            self._begin_starting(reopens=True)  # In OCPP 2, EVerest accepts a start and ignores it.
        elif waited_s > wait_s + START_SLACK_S:
            if waited_s < wait_s + UNNOTICED_S and await self._may_start_be_unheard():
                return
            self._has_plug_in_timed_out = True
            had_cable = connector.state.plugged_at_us < connector.session.start_requested_at_us
            if had_cable and self._may_have_left_unreported:
                self._station.states.record_empty(connector)
            if had_cable and connector.has_cable:
                connector.move(TransactionStep.WITHDRAW)
                advice = await self._explain_failed_start(is_refused=False)
                raise StartRefusedError(f"{self._name} does not start: {advice}")
            connector.give_up_start(StopReason.CABLE)
            self._log.warning(
                "the station accepted the start, but no transaction has begun: check the cable",
                connector=self._name,
                within_s=wait_s,
            )
        elif connector.session.phase is TransactionPhase.REPLACED:
            connector.move(TransactionStep.REQUEST)
            connector.session.start_requested_at_us = now_us
            await self._request_start()
        elif now_us - self._last_start_request_us > START_AGAIN_S * US_PER_S:
            try:
                await self._request_start()
            except DriverRefusedError as error:  # It may be about to start.
                self._log.info("the station refused a repeated start", reason=str(error))

    @property
    def _may_have_left_unreported(self) -> bool:
        """Whether only a state from before an outage shows a cable at which nothing starts.

        MicroOcpp never repeats a lost status, and in OCPP 2 cannot be asked for one.
        """
        station = self._station
        connector = self._connector
        has_other_cause = station.may_be_used(connector) or station.starts_once(connector)
        is_stale = connector.has_cable and not station.states.is_current(connector)
        return is_stale and station.is_connected and not has_other_cause

    async def _may_start_be_unheard(self) -> bool:
        """Return whether a silent link may hide the awaited start, or it has come meanwhile."""
        is_answering = await self._station.connection.is_answering()
        return not (is_answering and self._connector.is_awaited)

    @property
    def _has_start_failed(self) -> bool:
        """Whether the request to start has failed."""
        if self._starting is None or not self._starting.done() or self._starting.cancelled():
            return False
        return self._starting.exception() is not None

    def _raise_if_start_failed(self) -> None:
        """Raise an error if the request to start has failed.

        Raises:
            DriverRefusedError: The station has refused.
            DriverSilentError: The station could not be configured.
        """
        if self._has_start_failed and self._starting is not None:
            failed, self._starting = self._starting, None
            self._connector.move(TransactionStep.WITHDRAW)
            failed.result()

    async def _wait_for_retry(self, *, had_cable: bool) -> None:
        """Wait for a busy station; end the session if its car leaves, so that no other charges."""
        connector = self._connector
        if await connector.wait_until(
            lambda: had_cable and connector.state.connection is ConnectionState.AVAILABLE,
            within_s=BUSY_RETRY_S,
        ):
            connector.give_up_start(StopReason.CABLE)

    @property
    def _may_be_busy(self) -> bool:
        """Whether the station may still be working on an earlier start or stop."""
        busy_s = self._station.plug_in_s + START_S  # The cable may come in the last second.
        return self._clock.now_us() < self._ordered_at_us + busy_s * US_PER_S

    @property
    def is_cable_assumed(self) -> bool:
        """Whether only a start shows a car: stations answer one with `Preparing` or `Occupied`."""
        connector = self._connector
        asked_us = self._started_empty_at_us
        if self._station.cards.holds(connector) and not self._station.may_start_without_cable:
            return False
        is_empty = connector.state.connection is ConnectionState.AVAILABLE
        is_answer = 0 <= connector.state.plugged_at_us - asked_us < QUEUE_S * US_PER_S
        confirmed_us = max(self.started_with_cable_us, connector.state.ev_connected_at_us)
        is_unconfirmed = confirmed_us < asked_us
        if connector.transaction is not None:
            return is_unconfirmed and (is_empty or is_answer) and not self._meter.counter.energy_wh
        if not connector.has_cable:
            return connector.is_awaited and is_empty
        return is_answer and is_unconfirmed and (self._may_be_busy or connector.is_awaited)

    @property
    def started_with_cable_us(self) -> int:
        """When a transaction last showed a cable; 0 if none has. [µs since 1970]"""
        if self._station.may_start_without_cable:
            return self._connector.state.ev_connected_at_us
        return self._meter.transaction.began_at_us

    @property
    def may_have_started(self) -> bool:
        """Whether a transaction may have started while the station was offline."""
        is_back = self._station.is_connected and not self._station.connection.may_send_queue
        return self._connector.is_awaited and not is_back

    @property
    def requested_at_s(self) -> float:
        """When the station was first asked to start. [simulated s]"""
        ago_s = (self._clock.now_us() - self._connector.session.start_requested_at_us) / US_PER_S
        return self._clock.story_s() - ago_s * self._clock.speed
