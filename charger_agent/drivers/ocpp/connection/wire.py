"""The connection to a station, over which both sides send requests and answers.

There are three layers. A `Wire` is the WebSocket. A `StationLink` matches requests and answers on
one wire, and ends with it. A `StationConnection` lasts across reconnects, and uses the newest link.
The format of the messages is in `frames`.

The agent sends one request at a time, and the next one after the answer or the time limit. Requests
from the station are answered one after another, in the order of their arrival; answers to the
agent's own requests are processed meanwhile. So code that answers a request must not send one
itself, since it would wait forever: it leaves this to a task of `StationConnection.start_task`.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from typing import Protocol

from structlog.typing import FilteringBoundLogger

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.ocpp.connection.dialects import Dialect, Fault
from charger_agent.drivers.ocpp.connection.frame_trace import trace_frame
from charger_agent.drivers.ocpp.connection.frames import (
    UNREADABLE_ID,
    Call,
    CallError,
    CallResult,
    MessageType,
    OneWayFrame,
    call_frame,
    error_frame,
    parse,
    result_frame,
)
from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.connection.schemas import check_response
from charger_agent.drivers.ocpp.connection.station_clock import StationClock
from charger_agent.drivers.ocpp.connection.tolerant_reading import read_as_meant
from charger_agent.errors import CallRefusedError
from ledger_core.units import US_PER_S
from tangleway.runtime import DriverError, DriverRefusedError, DriverSilentError
from tangleway.runtime.traces.files import TraceKind
from tangleway.runtime.traces.recorder import DeviceTrace

ANSWER_S = 10.0
"""Time limit for a station's answer. It is half of the time limit of a call to a device. [real
s]"""

UNANSWERED_S = 5.0
"""The time limit for a kind of request that the station has not answered before. Some stations
carry out such requests without ever answering them. [real s]"""

QUEUE_S = 5.0
"""How long a station that has reconnected may take to send its stored messages. [real s]"""

STUCK_S = 30.0
"""How long after it has connected a station may still have to be freed by `wake_if_stuck`. [real
s]"""

FRAME_SIZE_MAX = 128 * 1024
"""Maximum size of a frame. Even the StopTransaction of a long session, with all of its meter
values, has only a third of this size. A station that sends more is disconnected with code 1009, as
defined by WebSocket. [bytes]"""

CALLS_WAITING_MAX = 64
"""Maximum number of requests from a station that wait for an answer. Nothing more is read from the
station until there are fewer. Usually there is only one, or some more when the station empties its
queue after an interruption."""

SEND_S = 10.0
"""The time limit for sending a frame. If a station does not read it in this time, the station
counts as offline. [real s]"""

# How long a station must have said nothing before the agent hangs up, and how often it waits that
# long at most. [real s]
QUIET_S = 0.5
QUIET_WAITS = 6

CLOSE_S = 5.0
"""The time limit for the closing handshake of a connection. [real s]"""

UNSUPPORTED = frozenset({"NotImplemented", "NotSupported"})
"""The error codes with which a station refuses an action as such, whatever its content."""

# The codes for closing a connection: a newer connection replaces it, the protocol is unknown, or
# the agent stops.
REPLACED = 1008
UNWANTED = 1002
LEAVING = 1001


Answer = Callable[[Call], Awaitable[Payload]]
"""Answers a request with a known action, or refuses it with `CallRefusedError`."""

Handler = Callable[[Payload], Awaitable[Payload]]
"""A function that answers one kind of request from a station. It must not send requests to the
station."""

Ask = Callable[[str, Payload], Awaitable[Payload]]
"""Sends a request and returns its answer."""


class WireClosedError(Exception):
    """The connection is closed; this error never leaves this package."""


class Wire(Protocol):
    """A WebSocket that sends and receives frames."""

    async def receive(self) -> str | bytes:
        """Return the next frame; raise `WireClosedError` if there will be none."""
        ...

    async def send(self, frame: str) -> None:
        """Send a frame; raise `WireClosedError` if that is impossible."""
        ...

    async def close(self, code: int, reason: str) -> None:
        """Close the connection, with a closing handshake if the other side cooperates."""
        ...


class StationLink:
    """A connection to one station.

    Args:
        wire: The connection for frames.
        dialect: The OCPP version.
        clock: The real-time clock.
        log: The log, with the station's name.
    """

    def __init__(
        self, wire: Wire, *, dialect: Dialect, clock: DriverClock, log: FilteringBoundLogger
    ) -> None:
        self.dialect = dialect
        self.trace: DeviceTrace | None = None
        """Records the frames; a `StationConnection` sets its own."""
        self._wire = wire
        self._clock = clock
        self._log = log
        self._call_lock = asyncio.Lock()
        self._pending: dict[str, asyncio.Future[CallResult | CallError]] = {}
        self._last_number = 0
        self._ignored_actions: set[str] = set()  # those of requests that got no answer in time
        self._calls: asyncio.Queue[Call] = asyncio.Queue(CALLS_WAITING_MAX)
        self.unsupported: set[str] = set()
        """The actions that the station has refused as such."""
        self.is_open = True
        """Whether requests can be sent."""
        self.calls_after_answer: list[Callable[[], object]] = []
        """Functions to call after the current request is answered, since a station must know a
        transaction before it gets further messages about it."""

    async def run(self, answer: Answer) -> None:
        """Process messages until the connection is closed."""
        answering = asyncio.create_task(self._answer_calls(answer))
        try:
            while True:
                await self._process_frame(await self._wire.receive())
        except WireClosedError:
            pass
        finally:
            self.is_open = False
            answering.cancel()
            for waiting in self._pending.values():
                waiting.cancel()
            await asyncio.gather(answering, return_exceptions=True)

    async def call(self, action: str, payload: Payload, *, within_s: float = ANSWER_S) -> Payload:
        """Send a request and return its answer, in the types of its schema.

        Args:
            action: One of the version's actions.
            payload: The data, with fractions as numbers.
            within_s: The time limit for the answer, after earlier requests are done. [real s]

        Raises:
            DriverSilentError: No answer arrived in time, or the connection was closed.
            DriverRefusedError: The station refuses, or its answer cannot be read.
        """
        async with self._call_lock:
            if not self.is_open:
                raise DriverSilentError(f"the station disconnected before {action} was sent")
            self._last_number += 1
            if action in self._ignored_actions:
                within_s = min(within_s, UNANSWERED_S)
            answer = await self._request(str(self._last_number), action, payload, within_s=within_s)

        if isinstance(answer, CallError):
            if answer.code in UNSUPPORTED:
                self.unsupported.add(action)
            reason = " ".join(part for part in (answer.code, answer.text) if part)
            raise DriverRefusedError(
                f"the station refuses {action}: {reason or 'it gives no reason'}"
            )
        fields, _ = read_as_meant(self.dialect, action, answer.payload, is_answer=True)
        try:
            check_response(self.dialect, action, fields)
        except CallRefusedError as error:
            await self._refuse_answer(answer.id, error)
            raise DriverRefusedError(
                f"cannot read the station's answer to {action}: {error}"
            ) from error
        return fields

    async def close(self, code: int, reason: str) -> None:
        """Close the connection; requests that wait for an answer fail."""
        self.is_open = False
        with contextlib.suppress(TimeoutError, WireClosedError):
            async with self._clock.timeout(CLOSE_S):
                await self._wire.close(code, reason)

    async def _request(
        self, message_id: str, action: str, payload: Payload, *, within_s: float
    ) -> CallResult | CallError:
        waiting: asyncio.Future[CallResult | CallError] = asyncio.get_running_loop().create_future()
        self._pending[message_id] = waiting
        try:
            async with self._clock.timeout(within_s):
                await self._wire.send(self._traced(call_frame(message_id, action, payload)))
                await asyncio.wait({waiting})
        except TimeoutError as error:
            self._ignored_actions.add(action)
            raise DriverSilentError(
                f"the station did not answer {action} within {within_s:g} s"
            ) from error
        except WireClosedError as error:
            raise DriverSilentError(
                f"the station disconnected before it received {action}"
            ) from error
        finally:
            del self._pending[message_id]

        if waiting.cancelled():
            raise DriverSilentError(f"the station disconnected before it answered {action}")
        return waiting.result()

    async def _process_frame(self, frame: str | bytes) -> None:
        trace_frame(self.trace, TraceKind.RECEIVED, frame)
        try:
            match parse(frame, has_one_way_frames=self.dialect.has_one_way_frames):
                case Call() as call:
                    await self._calls.put(call)
                case CallResult() | CallError() as answer:
                    self._deliver_answer(answer)
                case OneWayFrame(MessageType.RESULT_ERROR, code):
                    self._log.warning("the other side cannot use one of our answers", code=code)
                case OneWayFrame(_, action):
                    self._log.debug("ignoring a message that needs no answer", action=action)
                case None:
                    self._log.info("ignoring an answer without an id")
        except CallRefusedError as error:
            if error.fault not in self.dialect.codes:
                self._log.info("ignoring a frame of an unknown type")
                return
            await self._refuse(error.message, Fault(error.fault), str(error))

    def _deliver_answer(self, answer: CallResult | CallError) -> None:
        waiting = self._pending.get(answer.id)
        if waiting is None or waiting.done():
            self._log.info("ignoring an answer that belongs to no request", message=answer.id[:36])
        else:
            waiting.set_result(answer)

    async def _answer_calls(self, answer: Answer) -> None:
        with contextlib.suppress(WireClosedError, TimeoutError):
            while True:
                await self._answer_one(await self._calls.get(), answer)
        await self.close(LEAVING, "the other side does not read its messages")

    async def _answer_one(self, call: Call, answer: Answer) -> None:
        try:
            result = await self._handle(call, answer)
        except CallRefusedError as error:
            await self._refuse(call.id, Fault(error.fault), str(error), action=call.action)
        except Exception:  # noqa: BLE001 (the specification: an error of ours is an answer too)
            self._log.exception("could not answer a call", action=call.action[:50])
            await self._refuse(call.id, Fault.INTERNAL, "internal error of the central system")
        else:
            await self._send(result_frame(call.id, result))
            for act in self.calls_after_answer:
                act()
        finally:
            self.calls_after_answer.clear()

    async def _handle(self, call: Call, answer: Answer) -> Payload:
        if call.action not in self.dialect.actions:
            raise CallRefusedError("there is no such action", fault=Fault.UNKNOWN_ACTION)
        return await answer(call)

    async def _refuse(
        self, message_id: str | int, fault: Fault, text: str, *, action: str = ""
    ) -> None:
        code = self.dialect.codes[fault]
        self._log.warning("frame refused", code=code, reason=text, action=action[:50])
        await self._send(error_frame(message_id, code, text))

    async def _refuse_answer(self, message_id: str, error: CallRefusedError) -> None:
        """Report an invalid answer to its sender, if the version has a frame for that."""
        if not self.dialect.has_one_way_frames:
            return
        code = self.dialect.codes[Fault(error.fault)]
        frame = error_frame(message_id, code, str(error), kind=MessageType.RESULT_ERROR)
        with contextlib.suppress(TimeoutError, WireClosedError):
            await self._send(frame)

    async def send_unasked_answer(self) -> None:
        """Send an empty answer that belongs to no request."""
        with contextlib.suppress(TimeoutError, WireClosedError):
            await self._send(result_frame(UNREADABLE_ID, {}))

    async def _send(self, frame: str) -> None:
        async with self._clock.timeout(SEND_S):
            await self._wire.send(self._traced(frame))

    def _traced(self, frame: str) -> str:
        trace_frame(self.trace, TraceKind.SENT, frame)
        return frame


class StationConnection:
    """The connection to one station, across reconnects.

    Args:
        identity: The last part of its address.
        dialect: The OCPP version that is assumed until the station connects.
        clock: The clock for real time and simulated time.
        log: The agent's log.
        answer: Answers the station's requests.
        on_connected: Called when the station has connected; its requests are answered meanwhile.
        on_disconnected: Called when the station has disconnected.
    """

    def __init__(
        self,
        identity: str,
        dialect: Dialect,
        *,
        clock: DriverClock,
        log: FilteringBoundLogger,
        answer: Callable[[Call], Awaitable[Payload]],
        on_connected: Callable[[], Awaitable[None]],
        on_disconnected: Callable[[], None] = lambda: None,
    ) -> None:
        self.identity = identity
        self.dialect = dialect
        """The OCPP version of the newest connection."""
        self.clock = clock
        self.log = log.try_unbind("outlet").bind(station=identity)  # It serves all its outlets.
        self.received_at_us = 0
        """When the station's last request or answer arrived. [µs since 1970]"""
        self.received_before_us = 0
        """When the station last sent a message before its present connection. [µs since 1970]"""
        self.connected_at_us = 0
        """When the station last connected. [µs since 1970]"""
        self.woken_at_us = 0
        """When `wake_if_stuck` last acted, so that a status may be lost. [µs since 1970]"""
        self.has_answered = False
        """Whether the station has ever answered a request with anything but an error."""
        self.station_clock = StationClock(clock)
        """All times that are sent to the station follow this clock, even if it is wrong."""
        self.trace: DeviceTrace | None = None
        """Records the frames and connections, for staff."""
        self._handler = answer
        self._on_connected = on_connected
        self._on_disconnected = on_disconnected
        self._link: StationLink | None = None
        self._connected = asyncio.Event()
        self._tasks: set[asyncio.Task[None]] = set()
        self._requested_at_us = 0  # when the station's last request arrived

    @property
    def is_open(self) -> bool:
        """Whether the station is online."""
        return self._link is not None and self._link.is_open

    @property
    def may_send_queue(self) -> bool:
        """Whether the station has only just reconnected or been woken, or may still be stuck."""
        since_us = max(self.connected_at_us, self.woken_at_us)
        wait_s = STUCK_S if self._may_be_stuck else QUEUE_S
        return self.clock.now_us() - since_us < wait_s * US_PER_S

    @property
    def _may_be_stuck(self) -> bool:
        return self.woken_at_us <= self._requested_at_us < self.connected_at_us

    @property
    def unsupported(self) -> set[str]:
        """The actions that the station has refused as such, since it has connected."""
        return set() if self._link is None else self._link.unsupported

    async def serve(self, link: StationLink) -> None:
        """Use a new connection until it is closed. It replaces any earlier connection."""
        before, self._link = self._link, link
        link.trace = self.trace
        self.dialect = link.dialect
        self.received_before_us = self.received_at_us
        self.connected_at_us = self.clock.now_us()
        if before is not None:
            self.log.info("a new connection replaces the old one")
            self._cancel_tasks()
            closing = asyncio.create_task(before.close(REPLACED, "replaced by a new connection"))
            self._add_task(closing)
        self.log.info("the station is connected", version=link.dialect.subprotocol)
        replaces = "" if before is None else ", which replaces its old connection"
        self._trace_event(f"connected with {link.dialect.subprotocol}{replaces}")
        self._connected.set()
        self.start_task(self._on_connected)
        try:
            await link.run(self._answer)
        finally:
            if self._link is link:
                self._link = None
                self._connected.clear()
                self._cancel_tasks()
                self.log.warning("the station disconnected")
                self._trace_event("disconnected")
                self._on_disconnected()

    def _trace_event(self, text: str) -> None:
        if self.trace is not None:
            self.trace.add(TraceKind.EVENT, text)

    async def wait_until_connected(self, within_s: float) -> None:
        """Wait until the station has connected.

        Args:
            within_s: The time limit. [real s]

        Raises:
            DriverSilentError: The station does not connect.
        """
        try:
            async with self.clock.timeout(within_s):
                await self._connected.wait()
        except TimeoutError as error:
            raise DriverSilentError(
                f"station {self.identity!r} did not connect within {within_s:g} s: check its"
                " network and its CSMS address"
            ) from error

    async def let_finish(self) -> None:
        """Wait until the station has reported what the agent's last commands have changed.

        If MicroOcpp misses the answer to a status, it sends no request until `wake_if_stuck`.
        """
        for _ in range(QUIET_WAITS):
            if not self.is_open or self.clock.now_us() - self.received_at_us >= QUIET_S * US_PER_S:
                return
            await self.clock.sleep(QUIET_S)

    async def is_answering(self) -> bool:
        """Return whether the link works now; pings show a silent one only after a while."""
        if self.clock.now_us() - self.received_at_us < QUEUE_S * US_PER_S:
            return True
        try:
            with contextlib.suppress(DriverRefusedError):
                await self.call("TriggerMessage", {"requestedMessage": "Heartbeat"})
        except DriverSilentError:
            return False
        return True

    async def wake_if_stuck(self) -> None:
        """Free a station that answers, but has sent no request since it has connected.

        MicroOcpp waits for the answer to a lost status forever, even on a new connection. An answer
        with any id ends that wait. OCPP has no such answer, so only a station gets it that agrees
        to send a heartbeat and does not, and only once.
        """
        if not self._may_be_stuck:
            return
        try:
            await self.require_accepted("TriggerMessage", {"requestedMessage": "Heartbeat"})
        except (DriverRefusedError, DriverSilentError):
            return
        await self.clock.sleep(UNANSWERED_S)
        if self._link is None or self._requested_at_us >= self.connected_at_us:
            return
        self.log.warning("the station sends no requests; it may be waiting for a lost answer")
        self.woken_at_us = self.clock.now_us()
        await self._link.send_unasked_answer()

    async def disconnect(self) -> None:
        """Close the connection. The station is expected to reconnect."""
        await self.let_finish()
        self._connected.clear()
        if self._link is not None:
            await self._link.close(LEAVING, "the central system restarts")

    async def call(self, action: str, payload: Payload, *, within_s: float = ANSWER_S) -> Payload:
        """Send a request to the station, see `StationLink.call`.

        Raises:
            DriverSilentError: The station is offline, or does not answer.
            DriverRefusedError: The station refuses.
        """
        if self._link is None:
            raise DriverSilentError(
                f"station {self.identity!r} is not connected: check its network and its CSMS"
                " address"
            )
        answer = await self._link.call(action, payload, within_s=within_s)
        self.received_at_us = self.clock.now_us()
        self.has_answered = True
        return answer

    async def require_accepted(self, action: str, payload: Payload) -> None:
        """Send a request, and treat any answer other than "Accepted" as a refusal.

        Raises:
            DriverRefusedError: The station refuses.
        """
        answer = await self.call(action, payload)
        if answer["status"] == "Accepted":
            return
        reason = answer.get("statusInfo", {}).get("reasonCode", "")
        description = " ".join(part for part in (answer["status"], reason) if part)
        raise DriverRefusedError(
            f"station {self.identity!r} did not accept the request {action}: it answered"
            f" {description}"
        )

    def waited_us(self, dated_us: int | None) -> int:
        """Return how long a message has waited in the queue of a station that was offline. [µs]

        Args:
            dated_us: When the message was written, by the station's clock. [µs since 1970]
        """
        if dated_us is None or self.station_clock.ahead_us is None:
            return 0
        written_us = dated_us - self.station_clock.ahead_us
        if written_us >= self.connected_at_us:
            return 0
        return max(0, self.clock.now_us() - written_us)

    def start_task(self, work: Callable[[], Awaitable[None]]) -> asyncio.Task[None]:
        """Start a task that may send requests, and is cancelled when the station disconnects.

        If it raises a `DriverError` or `DriverRefusedError`, this is only logged.
        """
        task = asyncio.create_task(self._run_logged(work))
        self._add_task(task)
        return task

    def call_after_answer(self, act: Callable[[], object]) -> None:
        """Call a function as soon as the station's current request has been answered."""
        if self._link is not None:
            self._link.calls_after_answer.append(act)

    async def close(self) -> None:
        """Disconnect, since the agent stops."""
        self._cancel_tasks()
        if self._link is not None:
            await self._link.close(LEAVING, "the central system stops")

    async def _run_logged(self, work: Callable[[], Awaitable[None]]) -> None:
        try:
            await work()
        except (DriverError, DriverRefusedError) as error:
            self.log.warning("the station did not accept or answer a request", reason=str(error))
        except Exception:
            self.log.exception("a background task for the station failed")

    async def _answer(self, call: Call) -> Payload:
        self.received_at_us = self.clock.now_us()
        self._requested_at_us = self.received_at_us
        return await self._handler(call)

    def _add_task(self, task: asyncio.Task[None]) -> None:
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _cancel_tasks(self) -> None:
        for task in self._tasks:
            task.cancel()
