"""Connects a station to the operator's own back end, with the agent as a proxy between them.

The back end sees the station as before, and its customers charge with their cards as before. The
agent accepts the tokens of agreed sessions itself. For all other tokens, the back end decides.

Messages are sent in order, one at a time. While the back end is offline, messages about
transactions are kept, and saved before the station gets its answer. All other messages are dropped
as outdated. The agent stays connected to the back end while the station is online. It restores a
lost connection after increasing pauses.

`CsmsProxy` decides what is forwarded and whose answer counts; each OCPP version has a subclass. Its
`Forwarder` keeps the connection, and sends the messages that wait in a `ForwardQueue`. (CSMS is
OCPP's name for a back end.)
"""

import asyncio
import base64
import contextlib
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import ClassVar, Protocol
from urllib.parse import quote

from structlog.typing import FilteringBoundLogger
from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import InvalidHandshake, WebSocketException
from websockets.typing import Subprotocol

from charger_agent.drivers.agent_ports import DriverNotes
from charger_agent.drivers.ocpp.connection.dialects import Dialect, Fault
from charger_agent.drivers.ocpp.connection.frames import Call, call_frame, parse
from charger_agent.drivers.ocpp.connection.listener import PING_S, PONG_S, Socket
from charger_agent.drivers.ocpp.connection.payloads import Payload, connector_states
from charger_agent.drivers.ocpp.connection.schemas import check_request, valid_part
from charger_agent.drivers.ocpp.connection.tolerant_reading import read_as_meant
from charger_agent.drivers.ocpp.connection.wire import (
    FRAME_SIZE_MAX,
    Answer,
    Ask,
    Handler,
    StationConnection,
    StationLink,
)
from charger_agent.drivers.ocpp.options import OcppOptions
from charger_agent.errors import CallRefusedError
from tangleway.basics.python_versions import shielded
from tangleway.runtime import DriverError, DriverRefusedError, DriverSilentError
from tangleway.runtime.journal.note_kinds import NoteKind, NoteName
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.settings import without_secrets

NOTE = NoteKind("forward/{}/queue/", str, encoding="text", of_driver=True)
"""The prefix of a station's messages that wait for its back end; their number follows."""

DIAL_AGAIN_S = 5.0
"""The pause before the next attempt to connect to the back end; doubled after each failure. [real
s]"""

DIAL_AGAIN_MAX_S = 300.0
"""The longest pause between two attempts to connect to the back end. [real s]"""

ASK_S = 5.0
"""How long to wait for the back end's answer before the station gets an answer without it. The
station itself waits twice as long. [real s]"""

ASK_VERSION_S = 3.0
"""How long a station's handshake waits for the back end to choose a version of OCPP. [real s]"""

QUEUE_MAX = 1_000
"""Maximum number of messages about transactions that are kept for an offline back end; after that,
the oldest is dropped. Without meter values, this is enough for more than a day with one session
every ten minutes."""


@dataclass(eq=False)
class ForwardedMessage:
    """A message to the back end."""

    action: str
    """The OCPP action."""
    payload: Payload
    """The message as the station has sent it."""
    is_kept: bool
    """Whether the message is kept while the back end is offline."""
    started_id: int = 0
    """The agent's id of the transaction that the message starts, 0 for none."""
    entry_name: NoteName | None = None
    """The name of the message's journal entry; None if there is none."""
    answer: asyncio.Future[Payload | None] = field(
        default_factory=lambda: asyncio.get_running_loop().create_future()
    )
    """The back end's answer; None if it refuses."""


class ForwardQueue:
    """The messages of one station that wait to be sent to a back end.

    Args:
        name: The prefix of their journal entries.
        notes: The journal.
        log: The log, with the station's name.
    """

    def __init__(
        self, name: NoteKind[str], *, notes: DriverNotes, log: FilteringBoundLogger
    ) -> None:
        self._name = name
        self._notes = notes
        self._log = log
        self._waiting: deque[ForwardedMessage] | None = None
        self._last_number = 0

    async def put(self, message: ForwardedMessage) -> None:
        """Add a message to the queue; a message that must not be lost is saved first."""
        waiting = await self._load_queue()
        if len(waiting) >= QUEUE_MAX:
            lost = waiting.popleft()
            self._log.warning(
                "the back end has been offline for too long; dropping the oldest messages for it",
                lost=lost.action,
            )
            await self._delete_entry(lost)
        waiting.append(message)
        if message.is_kept:
            self._last_number += 1
            message.entry_name = self._name + f"{self._last_number:012d}"
            # The saved frame has no message id yet, so the transaction's id takes its place.
            frame = call_frame(str(message.started_id), message.action, message.payload)
            await self._notes.note(message.entry_name, frame.encode())

    async def next_message(self) -> ForwardedMessage | None:
        """Return the next message, or None if the queue is empty."""
        waiting = await self._load_queue()
        return waiting[0] if waiting else None

    async def remove(self, message: ForwardedMessage) -> None:
        """Remove a message that the back end has received."""
        waiting = await self._load_queue()
        if message in waiting:  # It may have been dropped for lack of room.
            waiting.remove(message)
            await self._delete_entry(message)

    async def _load_queue(self) -> deque[ForwardedMessage]:
        """Return the queue, including messages of an earlier run of the agent."""
        if self._waiting is None:
            found = await JournalNotes(self._notes, self._name).all()
            left = deque(
                _decode_saved_message(self._name + key, found[key]) for key in sorted(found)
            )
            if self._waiting is None:  # Another task may have loaded it first.
                self._waiting = left
                # The names end with the message's number, in twelve digits.
                self._last_number = max((int(name[-12:]) for name in found), default=0)
        return self._waiting

    async def _delete_entry(self, message: ForwardedMessage) -> None:
        if message.entry_name:
            await self._notes.note(message.entry_name, None)


def _decode_saved_message(name: NoteName, frame: str) -> ForwardedMessage:
    call = parse(frame)
    assert isinstance(call, Call), "it was written as one"
    return ForwardedMessage(
        call.action, call.payload, is_kept=True, started_id=int(call.id), entry_name=name
    )


@dataclass(frozen=True, kw_only=True)
class BackEnd:
    """The address and login of the operator's own back end."""

    url: str
    """The address, without the station's identity."""
    identity: str
    """The station's identity."""
    password: str = field(default="", repr=False)
    """The station's password at the back end."""


class Forwarder:
    """The connection of one station to a back end.

    Args:
        station: The station, whose version of OCPP the back end must speak too.
        translate: Converts a station's message for the back end; returns None to send nothing.
        on_answer: Called with the back end's answer to a message.
        greet: Returns the first messages after each connection.
        outbox: The queue of messages.
    """

    def __init__(
        self,
        back_end: BackEnd,
        *,
        station: StationConnection,
        translate: Callable[[ForwardedMessage], Payload | None],
        on_answer: Callable[[ForwardedMessage, Payload], Awaitable[None]],
        greet: Callable[[], list[tuple[str, Payload]]],
        outbox: ForwardQueue,
    ) -> None:
        self._back_end = back_end
        self._station = station
        self._offered: Sequence[Dialect] = ()  # by the station
        self._last_choice = ""  # the subprotocol that the back end has last chosen
        self._clock = station.clock
        self._log = station.log.bind(back_end=without_secrets(back_end.url))
        self._translate = translate
        self._on_answer = on_answer
        self._greet = greet
        self._outbox = outbox
        self._news = asyncio.Event()
        self._link: StationLink | None = None  # None until the first messages have been sent

    async def choose_dialect(self, offered: Sequence[Dialect]) -> Dialect:
        """Let the back end choose one of a station's versions, given with the newest first.

        While the back end is offline, return its last choice, or else the oldest version.
        """
        self._offered = offered
        if len(offered) > 1:
            with contextlib.suppress(OSError, ValueError, WebSocketException):  # `run` logs them.
                async with self._clock.timeout(ASK_VERSION_S), self._dial(offered) as socket:
                    self._last_choice = socket.subprotocol or ""
        chosen = (each for each in offered if each.subprotocol == self._last_choice)
        return next(chosen, offered[-1])

    async def tell(self, message: ForwardedMessage) -> ForwardedMessage:
        """Queue a message for the back end, and return it."""
        if self._link is None and not message.is_kept:
            message.answer.set_result(None)
            return message
        await self._outbox.put(message)
        self._news.set()
        return message

    async def ask(self, message: ForwardedMessage) -> Payload | None:
        """Send a message to the back end and return its answer, or None if none arrives in time."""
        waiting = (await self.tell(message)).answer
        if self._link is None:
            return None
        with contextlib.suppress(TimeoutError):
            async with self._clock.timeout(ASK_S):
                return await shielded(waiting)
        return None

    async def run(self, answer: Answer) -> None:
        """Keep a connection to the operator's back end until cancelled.

        Args:
            answer: Answers the back end's requests.
        """
        pause_s = DIAL_AGAIN_S
        while True:
            dialect = self._station.dialect
            others = [each for each in self._offered if each is not dialect]
            try:
                async with self._dial([dialect, *others]) as socket:
                    pause_s = DIAL_AGAIN_S
                    await self._use_connection(socket, answer)
            except (OSError, TimeoutError, WebSocketException, InvalidHandshake) as error:
                self._log.warning(
                    "cannot connect to the back end", reason=str(error), version=dialect.subprotocol
                )
            except Exception as error:  # noqa: BLE001  (whatever it says, it is dialled again)
                self._log.error("the back end refuses the connection", exc_info=error)
            await self._clock.sleep(pause_s)
            pause_s = min(DIAL_AGAIN_MAX_S, pause_s * 2)

    def _dial(self, dialects: Sequence[Dialect]) -> connect:
        back_end = self._back_end
        coded = base64.b64encode(f"{back_end.identity}:{back_end.password}".encode()).decode()
        return connect(
            f"{back_end.url.rstrip('/')}/{quote(back_end.identity, safe='')}",
            subprotocols=[Subprotocol(each.subprotocol) for each in dialects],
            additional_headers=({"Authorization": f"Basic {coded}"} if back_end.password else {}),
            max_size=FRAME_SIZE_MAX,
            ping_interval=PING_S,
            ping_timeout=PONG_S,
            proxy=None,
        )

    async def _use_connection(self, socket: ClientConnection, answer: Answer) -> None:
        dialect = self._station.dialect
        self._last_choice = socket.subprotocol or ""
        if not self._last_choice:  # It will probably hang up.
            self._log.warning(
                "the back end does not confirm the station's OCPP version: choose one in the"
                " station that the back end speaks",
                version=dialect.subprotocol,
            )
        elif self._last_choice != dialect.subprotocol:
            self._log.info("the station must reconnect with the back end's version of OCPP")
            await self._station.disconnect()
            return

        self._log.info("connected to the back end")
        link = StationLink(Socket(socket), dialect=dialect, clock=self._clock, log=self._log)
        sending = asyncio.create_task(self._keep_sending(link))
        try:
            await link.run(answer)
        finally:
            self._link = None
            sending.cancel()
            await asyncio.gather(sending, return_exceptions=True)
            self._log.warning("lost the connection to the back end")

    async def _keep_sending(self, link: StationLink) -> None:
        """Send the station's data, then all queued messages, until the connection is lost."""
        with contextlib.suppress(DriverSilentError):
            for action, payload in self._greet():
                await self._send(link, ForwardedMessage(action, payload, is_kept=False))
            self._link = link
            while True:
                self._news.clear()
                while message := await self._outbox.next_message():
                    await self._send(link, message)
                    await self._outbox.remove(message)
                await self._news.wait()
        await link.close(1001, "the back end does not answer")

    async def _send(self, link: StationLink, message: ForwardedMessage) -> None:
        """Send a message to the back end.

        A refused message counts as sent. If no answer arrives, the error ends the connection, and
        the message stays in the queue for the next one.
        """
        payload = self._translate(message)
        if payload is not None:
            if message.is_kept:  # It may have been saved under another version.
                payload, _ = read_as_meant(link.dialect, message.action, payload)
            payload = valid_part(link.dialect, message.action, payload)
        result: Payload | None = None
        if payload is not None:
            try:
                result = await link.call(message.action, payload)
            except DriverRefusedError as error:
                self._log.warning(
                    "the back end refuses a message", what=message.action, reason=str(error)
                )
            else:
                await self._on_answer(message, result)
        if not message.answer.done():
            message.answer.set_result(result)


class TransactionJudge(Protocol):
    """Receives the back end's decision about a transaction of its own customer."""

    def __call__(self, number: int, transaction: str, *, is_good: bool) -> None:
        """Process the back end's decision whether a customer may charge.

        Args:
            number: The transaction's connector.
            transaction: The transaction's id.
            is_good: Whether the customer may charge; otherwise the transaction must end.
        """
        ...


class CsmsProxy(ABC):
    """The proxy between a station and the operator's own back end.

    Args:
        options: The back end's address and rights.
        notes: The journal for messages that the back end has not received yet.
        judge: Called with the back end's decisions about transactions of its own customers.
    """

    kept_actions: ClassVar[frozenset[str]]
    """The actions whose messages are kept while the back end is offline: all that concern
    transactions."""

    def __init__(
        self,
        options: OcppOptions,
        connection: StationConnection,
        *,
        notes: DriverNotes,
        judge: TransactionJudge,
    ) -> None:
        self._options = options
        self._station = connection
        self._notes = notes
        self._judge = judge
        self._boot_message: Payload | None = None
        self._states: dict[object, Payload] = {}

        self._forwarder = Forwarder(
            BackEnd(
                url=options.forward,
                identity=connection.identity,
                password=options.forward_secret(),
            ),
            station=connection,
            translate=self.translate_for_back_end,
            on_answer=self.on_answer,
            greet=self._first_messages,
            outbox=ForwardQueue(NOTE.of(connection.identity), notes=notes, log=connection.log),
        )

    @abstractmethod
    async def decide(self, message: ForwardedMessage, own: Payload) -> Payload | None:
        """Return the back end's answer if it decides, or None if the agent's answer applies.

        Args:
            message: The station's message, not sent to the back end yet.
            own: The agent's answer.
        """

    @abstractmethod
    def state_key(self, status: Payload) -> object:
        """Return the connector whose state a StatusNotification reports."""

    def translate_for_back_end(self, message: ForwardedMessage) -> Payload | None:
        """Return a message as it is sent to the back end, or None to send nothing."""
        return dict(message.payload)

    async def on_answer(self, message: ForwardedMessage, answer: Payload) -> None:  # noqa: B027
        """Process the back end's answer to a message.

        Subclasses may override this; here, it does nothing.
        """

    def translate_for_station(self, payload: Payload) -> Payload:
        """Convert a request from the back end to the form that the station understands."""
        return payload

    async def choose_dialect(self, offered: Sequence[Dialect]) -> Dialect:
        """Return the version for a station's new connection, see `Forwarder.choose_dialect`."""
        return await self._forwarder.choose_dialect(offered)

    async def run(self, send: Ask) -> None:
        """Keep the connection open while the station is online.

        Args:
            send: Passes a request of the back end to the station.
        """
        await self._forwarder.run(partial(self._forward_to_station, send=send))

    async def ask(self, message: ForwardedMessage) -> Payload | None:
        """Send a message to the back end and return its answer, or None if none arrives in time."""
        return await self._forwarder.ask(message)

    def forwarding_handlers(self, own: Mapping[str, Handler]) -> dict[str, Handler]:
        """Return handlers that also forward each message to the operator's back end, by action.

        Args:
            own: The agent's own handlers, by action.
        """
        return {action: self._forwarding_handler(action, each) for action, each in own.items()}

    def _forwarding_handler(self, action: str, own: Handler) -> Handler:
        async def answer(payload: Payload) -> Payload:
            return await self._answer_with_back_end(action, payload, await own(payload))

        return answer

    async def _answer_with_back_end(self, action: str, payload: Payload, own: Payload) -> Payload:
        """Return the back end's answer if it decides on this message, else the agent's answer."""
        message = ForwardedMessage(action, payload, is_kept=action in self.kept_actions)
        self._states |= {self.state_key(each): each for each in connector_states(action, payload)}
        match action:
            case "BootNotification":
                self._boot_message = payload
            case "DataTransfer":  # Only the operator's back end may know the vendor's data.
                return await self.ask(message) or own
            case _:
                theirs = await self.decide(message, own)
                if theirs is not None:
                    return theirs
        await self._forwarder.tell(message)
        return own

    def _first_messages(self) -> list[tuple[str, Payload]]:
        """Return the first messages after each connection: the station's data and its states."""
        boot = [("BootNotification", self._boot_message)] if self._boot_message else []
        return [*boot, *(("StatusNotification", state) for state in self._states.values())]

    async def _forward_to_station(self, call: Call, *, send: Ask) -> Payload:
        """Forward a request of the back end to the station, if that is allowed."""
        if self._options.forward_read_only:
            raise CallRefusedError(
                "this back end may only read: set forward_read_only = false to allow commands",
                fault=Fault.UNSUPPORTED_ACTION,
            )
        check_request(self._station.dialect, call.action, call.payload)
        try:
            return await send(call.action, self.translate_for_station(dict(call.payload)))
        except (DriverError, DriverRefusedError) as error:
            raise CallRefusedError(str(error), fault=Fault.INTERNAL) from error
