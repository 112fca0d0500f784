"""The connection to a station, over which both sides send requests and answers.

There are three layers. A `Wire` is the WebSocket. A `StationLink` matches requests and answers on
one wire, and ends with it. A `StationConnection` lasts across reconnects, and uses the newest link.

A request is `[2, id, action, payload]`, an answer `[3, id, payload]`, and a refusal `[4, id, code,
text, details]`. OCPP 2.1 adds two frames that get no answer: 5 refuses an answer, and 6 reports
something. Fractions are read as `Decimal`, so that 21.4 A are a multiple of 0.1 A.

The agent sends one request at a time, and the next one after the answer or the time limit. Requests
from the station are answered one after another, in the order of their arrival; answers to the
agent's own requests are processed meanwhile. So code that answers a request must not send one
itself, since it would wait forever: it leaves this to a task of `StationConnection.start_task`.
"""

import asyncio
import contextlib
import json
import re
from collections.abc import Awaitable, Callable, Mapping
from decimal import Decimal
from enum import IntEnum
from typing import Any, NamedTuple, NoReturn, Protocol

from structlog.typing import FilteringBoundLogger

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.ocpp.connection.dialects import TRANSACTION_ACTIONS, Dialect, Fault
from charger_agent.drivers.ocpp.connection.frame_trace import trace_frame
from charger_agent.drivers.ocpp.connection.payloads import CLOCK_UNTIL_US, Payload
from charger_agent.drivers.ocpp.connection.schemas import DEPTH_MAX, check_response
from charger_agent.drivers.ocpp.connection.tolerant_reading import (
    INTEGER_MAX,
    is_exact,
    read_as_meant,
)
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


class MessageType(IntEnum):
    """The kind of a message, which is its first element."""

    CALL = 2
    RESULT = 3
    ERROR = 4
    RESULT_ERROR = 5
    SEND = 6


class Call(NamedTuple):
    """A request."""

    id: str | int
    """The message's id, which the answer repeats."""
    action: str
    """The requested action."""
    payload: Payload
    """The request's data."""


class CallResult(NamedTuple):
    """An answer."""

    id: str
    """The id of the request."""
    payload: Payload
    """The answer's data."""


class CallError(NamedTuple):
    """A refusal, or the answer to an unreadable message."""

    id: str
    """The id of the request."""
    code: str
    """The error code from the OCPP specification; empty if it cannot be read."""
    text: str
    """The reason in words."""


class OneWayFrame(NamedTuple):
    """A SEND or CALLRESULTERROR of OCPP 2.1."""

    kind: MessageType
    subject: str
    """The action of a SEND, or the error code of a CALLRESULTERROR."""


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


# --- frames

FRAME_SIZE_MAX = 128 * 1024
"""Maximum size of a frame. Even the StopTransaction of a long session, with all of its meter
values, has only a third of this size. A station that sends more is disconnected with code 1009, as
defined by WebSocket. [bytes]"""

ID_LENGTH_MAX = 36
"""Maximum length of a message's id. [characters]"""

UNREADABLE_ID = "-1"
"""Replaces the id of a message whose own id cannot be read."""

TEXT_LENGTH_MAX = 255
"""Maximum length of an error's description. [characters]"""


def parse(
    frame: str | bytes, *, has_one_way_frames: bool = False
) -> Call | CallResult | CallError | OneWayFrame | None:
    """Return the message in a frame, or None for an answer that cannot belong to a request.

    An empty payload may be written as `null`. A message about a transaction is accepted even with
    faults outside its payload, since it must be answered.

    Args:
        frame: The WebSocket message.
        has_one_way_frames: Whether the connection's version knows SEND and CALLRESULTERROR.

    Raises:
        CallRefusedError: The frame is not a message, and must be answered with this error.
    """
    message = _decode(frame)
    is_storable = _is_storable(message, DEPTH_MAX)
    match message:
        case [MessageType.CALL, *rest]:
            return _read_call(rest, is_storable=is_storable)
        case [MessageType.RESULT, str(number), dict() | None as payload] if is_storable:
            return CallResult(number, payload or {})
        case [MessageType.RESULT, str(number), *_]:
            return CallError(number, "", "cannot read the answer")
        case [MessageType.ERROR, str(number), *rest]:
            code = str(rest[0]) if rest else ""
            text = str(rest[1]) if len(rest) > 1 else ""
            return CallError(number, code, text[:TEXT_LENGTH_MAX])
        case [MessageType.RESULT | MessageType.ERROR, *_]:
            return None  # An answer without a request must not be answered itself.
        case [MessageType.RESULT_ERROR | MessageType.SEND as kind, *rest] if has_one_way_frames:
            subject = str(rest[1]) if is_storable and len(rest) > 1 else ""
            return OneWayFrame(MessageType(kind), subject[:50])
        case [int(), *_] if has_one_way_frames:
            return None  # OCPP 2.1 ignores unknown types, by its errata.
        case [int(), *rest]:
            reason = "a message must be a call, an answer or an error"
            raise CallRefusedError(reason, fault=Fault.KIND, message=_answer_id(rest))
        case [_, *rest]:
            reason = "a message must begin with its type number"
            raise CallRefusedError(reason, fault=Fault.FRAME, message=_answer_id(rest))
    raise _unreadable_error("the frame is not an array with a message")


def _read_call(rest: list[Any], *, is_storable: bool) -> Call:
    answer_id = _answer_id(rest)
    match rest:
        case [_, str(action), *_] if action in TRANSACTION_ACTIONS and answer_id != UNREADABLE_ID:
            payload = _without_invalid_values(rest[2], DEPTH_MAX) if len(rest) > 2 else {}
            return Call(answer_id, action, payload if isinstance(payload, dict) else {})
        case [str() | int() as number, str(action), payload] if _is_valid_id(number):
            if not is_storable:
                reason = "it contains text, numbers or nesting that many JSON programs cannot read"
                raise CallRefusedError(reason, fault=Fault.VALUE, message=answer_id)
            if not isinstance(payload, dict | None):
                reason = "the payload is not an object"
                raise CallRefusedError(reason, fault=Fault.TYPE, message=answer_id)
            return Call(number, action, payload or {})
    reason = (
        f"a call must be [2, id, action, payload], with an id of 1 to {ID_LENGTH_MAX} characters"
    )
    raise CallRefusedError(reason, fault=Fault.FRAME, message=answer_id)


def _is_valid_id(value: str | int) -> bool:
    """Return whether a value can be the id of a request; some stations use numbers."""
    if isinstance(value, str):
        return 0 < len(value) <= ID_LENGTH_MAX
    return not isinstance(value, bool) and abs(value) <= INTEGER_MAX


def _answer_id(rest: list[Any]) -> str | int:
    """Return the id for the answer to an invalid request: the request's own id, if possible.

    The request's id is also used if it is a number, or somewhat longer than allowed.
    """
    match rest:
        case [bool(), *_]:
            return UNREADABLE_ID
        case [int(number), *_] if _is_storable(number, 0):
            return number
        case [str(number), *_] if 0 < len(number) <= TEXT_LENGTH_MAX and _is_storable(number, 0):
            return number
    return UNREADABLE_ID


def call_frame(message: str, action: str, payload: Mapping[str, Any]) -> str:
    """Return the frame of a request."""
    return _encode([MessageType.CALL, message, action, payload])


def result_frame(message: str | int, payload: Mapping[str, Any]) -> str:
    """Return the frame of an answer."""
    return _encode([MessageType.RESULT, message, payload])


def error_frame(
    message: str | int, code: str, text: str, *, kind: MessageType = MessageType.ERROR
) -> str:
    """Return the frame of a refusal."""
    return _encode([kind, message, code, text[:TEXT_LENGTH_MAX], {}])


def _decode(frame: str | bytes) -> Any:  # noqa: ANN401 (whatever JSON holds)
    """Return a frame's data, without additions such as null characters or byte order marks."""
    try:
        text = frame.decode("utf-8") if isinstance(frame, bytes) else frame
        text = text.replace("\0", "").strip("\ufeff \t\r\n")
        return json.loads(text, parse_float=Decimal, parse_constant=_refuse_constant, strict=False)
    except UnicodeDecodeError as error:
        raise _unreadable_error("the frame is binary: send text") from error
    except (ValueError, RecursionError) as error:
        if (read := _decode_invalid_json(text)) is not None:
            return read
        raise _unreadable_error("the frame is not JSON") from error


_COMMAS = re.compile(r'("(?:[^"\\]|\\.)*")|(?<=[\[{]),+|,(?=[,\]}])')
"""Matches superfluous commas, which are removed, and quoted texts, which remain unchanged."""


def _decode_invalid_json(frame: str) -> list[Any] | None:
    """Read an answer, or a message about a transaction, despite `NaN` or superfluous commas.

    Return None for any other message; its sender learns that it is not valid JSON.
    """
    try:
        text = _COMMAS.sub(lambda match: match[1] or "", frame)
        read = json.loads(text, parse_float=Decimal, parse_constant=lambda _: None, strict=False)
    except (ValueError, RecursionError):
        return None
    match read:
        case [MessageType.CALL, _, str(action), *_] if action in TRANSACTION_ACTIONS:
            return list(read)
        case [MessageType.RESULT, *_]:
            return list(read)
    return None


def _without_invalid_values(value: Any, depth: int) -> Any:  # noqa: ANN401 (whatever JSON holds)
    """Return a value that can be stored and sent on, without invalid characters and numbers."""
    match value:
        case str():
            return value.encode("utf-8", "replace").decode("utf-8")
        case dict() if depth:
            parts = value.items()
            return {
                _without_invalid_values(key, 0): _without_invalid_values(each, depth - 1)
                for key, each in parts
            }
        case list() if depth:
            return [_without_invalid_values(each, depth - 1) for each in value]
    return value if _is_storable(value, 0) else None


def _is_storable(value: object, depth: int) -> bool:
    """Return whether a value can be stored and sent on: no invalid characters or numbers."""
    match value:
        case bool() | None:
            return True
        case int():
            return abs(value) <= INTEGER_MAX
        case Decimal():
            return is_exact(value)
        case str():
            return not any("\ud800" <= character <= "\udfff" for character in value)
        case list():
            return depth > 0 and all(_is_storable(each, depth - 1) for each in value)
        case dict():
            parts = (*value.keys(), *value.values())
            return depth > 0 and all(_is_storable(each, depth - 1) for each in parts)
    return False


def _encode(value: object) -> str:
    return json.dumps(value, separators=(",", ":"), default=float, allow_nan=False)


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not a JSON number")


def _unreadable_error(reason: str) -> CallRefusedError:
    return CallRefusedError(reason, fault=Fault.UNREADABLE, message=UNREADABLE_ID)


# --- the station's clock


AGREE_US = 2 * US_PER_S
"""Times in two messages count as equal if they differ by no more than this. Stations send whole
seconds, and networks are slow. [µs]"""

APART_US = US_PER_S
"""Two messages prove that the station's clock was changed only if at least this time is between
them, because queued messages arrive all at once. [µs]"""

USUAL_INTERVAL_S = 60.0
"""Some stations send a meter value once a minute, whatever interval is set. [real s]"""


class StationClock:
    """How far a station's clock is off, judging by the times in its messages.

    Some clocks are a few seconds off, some show local time as UTC, and some were never set or are
    set while a car charges. Each message with a time shows how far the clock is off, unless the
    message has waited in a queue. Queued messages are recognized by two signs: their time is in the
    past, and they arrive all at once.
    """

    def __init__(self, clock: DriverClock) -> None:
        self._clock = clock
        # A new difference that another message must confirm, and when it was measured.
        self._unconfirmed_us = 0
        self._unconfirmed_at_us = 0
        # The latest time that the station has sent, and since when it has sent no other.
        self._last_time_us = 0
        self._last_time_since_us = 0
        self._before_us: int | None = None  # the difference by another message
        self._is_verified = False  # whether more than periodic meter values have shown it
        self.ahead_us: int | None = None
        """How far the station's clock is ahead of the agent's; None while that is unknown. [µs]"""

    @property
    def now_us(self) -> int:
        """The station's own time, or the agent's if that is unknown. [µs since 1970]"""
        return self._clock.now_us() + (self.ahead_us or 0)

    @property
    def is_off(self) -> bool:
        """Whether the station's clock differs from the agent's."""
        return abs(self.ahead_us or 0) > AGREE_US

    def forget(self) -> None:
        """Forget the difference between the clocks until the station's next message."""
        self.ahead_us = None
        self._is_verified = False
        self._unconfirmed_at_us = 0

    def compare(self, dated_us: int | None, *, is_now: bool = False) -> None:
        """Measure the error of the station's clock from the time in a message.

        Args:
            dated_us: The time; None if the message has none. [µs since 1970]
            is_now: Whether the message is certainly new, for example an answer to a request.
        """
        if (ahead_us := self._shown_ahead_us(dated_us)) is not None:
            self._is_verified = True
            self._adjust(ahead_us, is_now=is_now)

    def compare_periodic(self, dated_us: int | None, *, interval_s: float) -> None:
        """Measure it from the date of a periodic meter value, which never sets the clock back.

        Such a value may bear the date of its interval's start. A much older date can only confirm
        what another message has shown, or stand in while there has been none.

        Args:
            interval_s: The interval of these values; 0 if it is unknown. [real s]
        """
        late_max_us = max(interval_s, USUAL_INTERVAL_S) * US_PER_S + 2 * AGREE_US
        if (ahead_us := self._shown_ahead_us(dated_us, repeats_us=late_max_us)) is None:
            return
        behind_us = ((self.ahead_us or 0) if self._is_verified else 0) - ahead_us
        if AGREE_US < behind_us <= late_max_us:
            if not self._is_verified:  # Forget what older values from a queue have suggested.
                self.ahead_us = None
        elif behind_us <= AGREE_US or not self._is_verified or self._is_confirmed(ahead_us):
            self._adjust(ahead_us, is_now=False)

    def _shown_ahead_us(self, dated_us: int | None, *, repeats_us: float = AGREE_US) -> int | None:
        """Return how far a message's time is ahead; None if it is no running clock's. [µs]

        Args:
            repeats_us: How long after an earlier message it may have the same time. [µs]
        """
        if dated_us is None or not 0 <= dated_us < CLOCK_UNTIL_US:
            return None
        now_us = self._clock.now_us()
        is_stopped = self._check_if_stopped(dated_us, now_us, repeats_us=repeats_us)
        return None if is_stopped else dated_us - now_us

    def _adjust(self, ahead_us: int, *, is_now: bool) -> None:
        known_us = self.ahead_us
        if known_us is not None and abs(ahead_us - known_us) <= AGREE_US:
            self.ahead_us = max(known_us, ahead_us)
            self._unconfirmed_at_us = 0
        elif known_us is None or is_now or ahead_us > known_us or self._is_confirmed(ahead_us):
            self.ahead_us = ahead_us
            self._before_us = known_us
            self._unconfirmed_at_us = 0
        elif not self._unconfirmed_at_us or abs(ahead_us - self._unconfirmed_us) > AGREE_US:
            # The message may have waited in a queue, so another one must confirm it.
            self._unconfirmed_us = ahead_us
            self._unconfirmed_at_us = self._clock.now_us()

    def _check_if_stopped(self, dated_us: int, now_us: int, *, repeats_us: float) -> bool:
        """Return whether the station repeats the same old time, and so has no running clock.

        If the known difference comes from this time, restore the one before it.
        """
        if dated_us != self._last_time_us:
            self._last_time_us = dated_us
            self._last_time_since_us = now_us
            return False
        is_still = now_us - self._last_time_since_us > repeats_us
        if is_still and self.ahead_us == dated_us - self._last_time_since_us:
            self.ahead_us = self._before_us
        return is_still

    def _is_confirmed(self, ahead_us: int) -> bool:
        """Return whether an earlier message has shown the same difference between the clocks."""
        if not self._unconfirmed_at_us:
            return False
        is_apart = self._clock.now_us() - self._unconfirmed_at_us >= APART_US
        return is_apart and abs(ahead_us - self._unconfirmed_us) <= AGREE_US
