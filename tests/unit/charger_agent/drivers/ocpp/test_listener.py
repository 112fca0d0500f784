"""Who may come in, and what becomes of frames, on real sockets."""

import asyncio
import base64
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
import structlog
from structlog.testing import capture_logs
from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.typing import Subprotocol

from charger_agent.drivers.ocpp.connection.dialects import OCPP16, Fault
from charger_agent.drivers.ocpp.connection.frames import Call
from charger_agent.drivers.ocpp.connection.listener import (
    GONE,
    Socket,
    StationListener,
    good_passwords,
)
from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.connection.schemas import check_request
from charger_agent.drivers.ocpp.connection.wire import (
    FRAME_SIZE_MAX,
    REPLACED,
    UNWANTED,
    StationConnection,
)
from charger_agent.errors import CallRefusedError
from tangleway.runtime import (
    DriverRefusedError,
    DriverSilentError,
    EndpointInUseError,
    SystemClock,
    UnknownDriverError,
)

HEX_KEY = "4f43415f4f4354545f61646d696e5f74657374"


class Parrot(StationConnection):
    """A station of which only heartbeats are answered."""

    def __init__(self, identity: str, password: str = "") -> None:
        super().__init__(
            identity,
            OCPP16,
            clock=SystemClock(),
            log=structlog.get_logger(),
            answer=self._reply,
            on_connected=self._greet,
        )
        self.passwords = good_passwords(password)
        self.greetings: asyncio.Queue[str] = asyncio.Queue()

    async def choose_dialect(self, offered):
        return OCPP16 if OCPP16 in offered else None

    async def _greet(self) -> None:
        self.greetings.put_nowait("here")

    async def _reply(self, call: Call) -> Payload:
        if call.action not in {"Heartbeat", "Authorize"}:
            raise CallRefusedError("not here", fault=Fault.UNSUPPORTED_ACTION)
        check_request(self.dialect, call.action, call.payload)
        if call.action == "Authorize":
            raise RuntimeError("a mistake of ours")
        return {"currentTime": "2026-03-01T10:00:00Z"}


@pytest.fixture
async def listener() -> AsyncIterator[StationListener]:
    """Return a listener at which CP1, CP/2 and the guarded CP3 may come in."""
    listener = StationListener(
        "ws://127.0.0.1:0/ocpp", clock=SystemClock(), log=structlog.get_logger()
    )
    stations = [Parrot("CP1"), Parrot("CP/2"), Parrot("CP3", HEX_KEY)]
    for each in stations:
        await listener.join(each)
    yield listener
    for each in stations:
        await each.close()
        await listener.leave(each)


@asynccontextmanager
async def station(
    listener: StationListener,
    name: str = "CP1",
    *offered: str,
    user: str = "",
    password: str = "",
    host: str = "127.0.0.1",
) -> AsyncIterator[ClientConnection]:
    """Connect as a station, from a machine of its own if that is wanted."""
    coded = base64.b64encode(f"{user or name}:{password}".encode()).decode()
    headers = {"Authorization": f"Basic {coded}"} if password else {}
    protocols = [Subprotocol(each) for each in (offered or ("ocpp1.6",))]
    async with connect(
        listener.url + name,
        subprotocols=protocols,
        additional_headers=headers,
        local_addr=(host, 0),
    ) as socket:
        yield socket


async def ask(socket: ClientConnection, frame: str) -> list[Any]:
    """Send a frame and return what comes back."""
    await socket.send(frame)
    answer: list[Any] = json.loads(await socket.recv())
    return answer


@pytest.mark.parametrize(
    "name", ["CP9", "", "CP%2F1", "..%2FCP1", "CP1%00", "CP9/CP1", "CP1/CP3", "ocpp1.6"]
)
async def test_unknown_or_ambiguous_station_name_gets_404(
    listener: StationListener, name: str
) -> None:
    with pytest.raises(InvalidStatus) as refused:
        async with station(listener, name):
            pass
    assert refused.value.response.status_code == 404


@pytest.mark.parametrize(
    "path",
    [
        "/ocpp/CP1/",
        "/ocpp//CP1",
        "/ocpp/cp1",
        "/ocpp/CP1/CP1",
        "/ocpp/CP1/ocpp1.6",
        "/OCPP/CP1",
        "/CP1",
        "//ocpp/CP1?x=1",
        "/ocpp/%43P1%20",
    ],
)
async def test_any_url_variant_that_identifies_exactly_one_station_is_accepted(
    listener: StationListener, path: str
) -> None:
    """Stations write their addresses in many ways."""
    url = listener.url.removesuffix("/ocpp/") + path
    async with connect(url, subprotocols=[Subprotocol("OCPP1.6")]) as socket:
        assert (await ask(socket, '[2,"a","Heartbeat",{}]'))[0] == 3


async def test_station_names_that_differ_only_in_case_need_an_exact_match(
    listener: StationListener,
) -> None:
    other = Parrot("cp1")
    await listener.join(other)
    async with station(listener, "cp1"):
        await other.greetings.get()
    with pytest.raises(InvalidStatus):
        async with station(listener, "Cp1"):
            pass
    await listener.leave(other)


class Silent:
    """A WebSocket whose peer answers no ping, and says something a few times."""

    def __init__(self, *, frames: int, pongs: int) -> None:
        self.frames, self.pongs, self.pings, self.closed = frames, pongs, 0, 0
        self.pinged = asyncio.Event()

    async def recv(self) -> str:
        if not self.frames:
            await asyncio.Event().wait()
        self.frames -= 1
        return ""

    async def ping(self) -> asyncio.Future[float]:
        self.pings += 1
        self.pinged.set()
        pong: asyncio.Future[float] = asyncio.get_running_loop().create_future()
        if self.pings <= self.pongs:
            pong.set_result(0.0)
        return pong

    async def close(self, code: int, _reason: str) -> None:
        self.closed = code


class QuickClock(SystemClock):
    """Waits for nothing but for others."""

    async def sleep(self, real_s: float) -> None:
        await asyncio.sleep(0)

    def timeout(self, real_s: float) -> asyncio.Timeout:
        return asyncio.timeout(0)


@pytest.mark.parametrize(("pongs", "pings"), [(0, 23), (2, 3)])
async def test_silent_station_is_disconnected(pongs: int, pings: int) -> None:
    """This takes 40 s if it has answered pings before, and much longer if it never has."""
    wire = Silent(frames=0, pongs=pongs)
    await Socket(wire).watch(QuickClock())  # type: ignore[arg-type]
    assert (wire.pings, wire.closed) == (pings, GONE)


async def test_pong_counts_as_a_ping_answer_even_if_a_message_arrived_first() -> None:
    """A station whose car charges sends a message between any two pings."""
    pongs: list[asyncio.Future[float]] = []

    class Busy(Silent):
        async def ping(self) -> asyncio.Future[float]:
            pongs.append(await super().ping())
            return pongs[-1]

    class BusyClock(QuickClock):
        async def sleep(self, real_s: float) -> None:
            if wire.frames:
                await socket.receive()
                if pongs and not pongs[-1].done():
                    pongs[-1].set_result(0.0)

    wire = Busy(frames=2, pongs=0)
    socket = Socket(wire)  # type: ignore[arg-type]
    await socket.watch(BusyClock())
    assert (wire.pings, wire.closed) == (3, GONE)


async def test_station_that_sends_messages_stays_connected_without_answering_pings() -> None:
    """The timeout counts from its last message."""
    wire = Silent(frames=5, pongs=1)
    socket = Socket(wire)  # type: ignore[arg-type]
    watching = asyncio.create_task(socket.watch(QuickClock()))
    for _ in range(5):
        await socket.receive()
        wire.pinged.clear()
        await wire.pinged.wait()
        assert not wire.closed
    await watching
    assert wire.closed


async def test_percent_encoded_slash_in_a_station_name_is_accepted(
    listener: StationListener,
) -> None:
    async with station(listener, "CP%2F2") as socket:
        assert (await ask(socket, '[2,"a","Heartbeat",{}]'))[0] == 3


@pytest.mark.parametrize(
    ("user", "password", "status"),
    [("", "", 401), ("", "wrong", 401), ("CP1", HEX_KEY, 401), ("", HEX_KEY, 101)],
)
async def test_station_with_a_password_must_send_its_own_name_and_password(
    listener: StationListener, user: str, password: str, status: int
) -> None:
    if status == 101:
        async with station(listener, "CP3", user=user, password=password) as socket:
            assert (await ask(socket, '[2,"a","Heartbeat",{}]'))[0] == 3
        return
    with pytest.raises(InvalidStatus) as refused:
        async with station(listener, "CP3", user=user, password=password):
            pass
    assert refused.value.response.status_code == status
    assert "WWW-Authenticate" in refused.value.response.headers


def test_hexadecimal_key_is_accepted_as_digits_or_as_bytes() -> None:
    assert good_passwords(HEX_KEY) == (HEX_KEY.encode(), bytes.fromhex(HEX_KEY))
    assert good_passwords("pilot") == (b"pilot",)
    assert good_passwords("") == ()


async def test_station_that_offers_no_subprotocol_is_treated_as_ocpp_1_6(
    listener: StationListener,
) -> None:
    async with connect(listener.url + "CP1") as socket:
        await socket.send('[2,"1","Heartbeat",{}]')
        assert "currentTime" in await socket.recv()


async def test_log_advises_choosing_ocpp_j_if_a_newer_station_offers_no_subprotocol(
    listener: StationListener, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def refuse_1_6(self, offered):
        return None

    monkeypatch.setattr(Parrot, "choose_dialect", refuse_1_6)
    with capture_logs() as lines:
        async with connect(listener.url + "CP1") as socket:
            await socket.wait_closed()
    assert any("it names no OCPP version; choose OCPP-J" in line["event"] for line in lines)


async def test_log_advises_a_supported_version_if_a_station_offers_only_ocpp_1_5(
    listener: StationListener,
) -> None:
    with capture_logs() as lines:
        async with station(listener, "CP1", "ocpp1.5") as socket:
            await socket.wait_closed()
    assert any("not supported; choose 1.6J, 2.0.1 or 2.1" in line["event"] for line in lines)


async def test_connection_is_closed_if_there_is_no_common_ocpp_version(
    listener: StationListener,
) -> None:
    """The handshake is completed first, without a subprotocol."""
    async with station(listener, "CP1", "ocpp2.0.1", "mqtt") as socket:
        assert socket.subprotocol is None
        with pytest.raises(ConnectionClosed) as closed:
            await socket.recv()
    assert closed.value.rcvd is not None
    assert closed.value.rcvd.code == UNWANTED
    async with station(listener, "CP1", "ocpp2.0.1", "ocpp1.6") as socket:
        assert socket.subprotocol == "ocpp1.6"


@pytest.mark.parametrize(
    ("frame", "message", "code"),
    [
        ("not json", "-1", "FormationViolation"),
        ('[2,"a","Heartbeat"]', "a", "ProtocolError"),
        ('[2,12,"Heartbeat"]', 12, "ProtocolError"),
        ('[2,"a","Heartbeat","x"]', "a", "TypeConstraintViolation"),
        ('[2,"a","Heartbeat",{"x":1}]', "a", "FormationViolation"),
        ('[2,"a","Dance",{}]', "a", "NotImplemented"),
        ('[2,"a","heartbeat",{}]', "a", "NotImplemented"),
        ('[2,"a","Reset",{"type":"Soft"}]', "a", "NotSupported"),
        ('[2,"a","Reset",{}]', "a", "NotSupported"),
        ('[2,"a","Authorize",{}]', "a", "OccurenceConstraintViolation"),
        ('[2,"a","Authorize",{"idTag":7}]', "a", "TypeConstraintViolation"),
        (f'[2,"a","Authorize",{{"idTag":"{"x" * 21}"}}]', "a", "PropertyConstraintViolation"),
        ('[2,"a","Authorize",{"idTag":"x"}]', "a", "InternalError"),
        (f'[2,"{"a" * 37}","Heartbeat",{{}}]', "a" * 37, "ProtocolError"),
    ],
)
async def test_invalid_frame_gets_an_error_response_and_the_connection_stays_open(
    listener: StationListener, frame: str, message: str | int, code: str
) -> None:
    """With the code that the specification names; a heartbeat is answered afterwards."""
    async with station(listener) as socket:
        answer = await ask(socket, frame)
        assert answer[:3] == [4, message, code]
        assert len(answer) == 5
        assert await ask(socket, '[2,"b","Heartbeat",{}]') == [
            3,
            "b",
            {"currentTime": "2026-03-01T10:00:00Z"},
        ]


async def test_a_frame_over_the_limit_ends_the_connection(listener: StationListener) -> None:
    """As WebSocket says; the station may come back at once."""
    async with station(listener) as socket:
        with pytest.raises(ConnectionClosed) as closed:
            await ask(socket, '[2,"a","Heartbeat",{}]' + " " * FRAME_SIZE_MAX)
        assert closed.value.rcvd is not None
        assert closed.value.rcvd.code == 1009
    async with station(listener) as socket:
        assert (await ask(socket, '[2,"a","Heartbeat",{}]' + " " * 100_000))[0] == 3


async def test_call_with_a_repeated_message_id_is_answered_each_time(
    listener: StationListener,
) -> None:
    async with station(listener) as socket:
        for _ in range(3):
            await socket.send('[2,"a","Heartbeat",{}]')
        answers = [json.loads(await socket.recv()) for _ in range(3)]
    assert [answer[:2] for answer in answers] == [[3, "a"]] * 3


async def test_a_second_connection_replaces_the_first(listener: StationListener) -> None:
    """The station whose network broke comes back before its old socket is noticed as dead."""
    known = {"name": "CP3", "password": HEX_KEY}
    async with station(listener, **known) as first, station(listener, **known) as second:
        with pytest.raises(ConnectionClosed) as closed:
            await first.recv()
        assert closed.value.rcvd is not None
        assert closed.value.rcvd.code == REPLACED
        assert (await ask(second, '[2,"a","Heartbeat",{}]'))[0] == 3


async def test_station_without_a_password_cannot_be_displaced_from_another_address(
    listener: StationListener,
) -> None:
    """The second connection is refused while the first is alive."""
    async with station(listener) as first:
        with pytest.raises(InvalidStatus) as refused:
            async with station(listener, host="127.0.0.2"):
                pass
        assert refused.value.response.status_code == 409
        assert (await ask(first, '[2,"a","Heartbeat",{}]'))[0] == 3
        async with station(listener) as again:  # it has begun anew, and left its socket open
            assert (await ask(again, '[2,"a","Heartbeat",{}]'))[0] == 3


async def test_station_can_reconnect_from_a_new_address_if_its_old_socket_is_unresponsive(
    listener: StationListener, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("charger_agent.drivers.ocpp.connection.listener.STILL_HERE_S", 0.2)
    async with station(listener) as first:
        first.transport.pause_reading()
        async with station(listener, host="127.0.0.2") as second:
            assert (await ask(second, '[2,"a","Heartbeat",{}]'))[0] == 3
        first.transport.resume_reading()


async def test_calls_to_a_station_go_one_at_a_time_and_bad_or_missing_answers_raise() -> None:
    """Only an answer with the call's own ID counts."""
    listener = StationListener("ws://127.0.0.1:0/", clock=SystemClock(), log=structlog.get_logger())
    parrot = Parrot("CP1")
    await listener.join(parrot)
    with pytest.raises(DriverSilentError, match="not connected"):
        await parrot.call("ClearCache", {})
    async with station(listener) as socket:
        await parrot.greetings.get()
        first, second = (asyncio.create_task(parrot.call("ClearCache", {})) for _ in range(2))
        asked = json.loads(await socket.recv())
        assert asked[:1] + asked[2:] == [2, "ClearCache", {}]
        await socket.send('[3,"unknown",{}]')
        await socket.send('[2,"mine","Heartbeat",{}]')  # a station may ask before it answers
        assert json.loads(await socket.recv())[1] == "mine"
        await socket.send(json.dumps([3, asked[1], {"status": "Accepted"}]))
        assert await first == {"status": "Accepted"}
        asked = json.loads(await socket.recv())
        await socket.send(json.dumps([4, asked[1], "NotSupported", "no cache", {}]))
        with pytest.raises(DriverRefusedError, match="refuses ClearCache: NotSupported no cache"):
            await second
        third = asyncio.create_task(parrot.call("ClearCache", {}))
        asked = json.loads(await socket.recv())
        await socket.send(json.dumps([3, asked[1], {"status": "Perhaps"}]))
        with pytest.raises(DriverRefusedError, match="status breaks enum"):
            await third
        with pytest.raises(DriverSilentError, match=r"did not answer ClearCache within 0.01 s"):
            await parrot.call("ClearCache", {}, within_s=0.01)
        fourth = asyncio.create_task(parrot.call("ClearCache", {}))
        await socket.recv()
        await socket.recv()
    with pytest.raises(DriverSilentError, match="disconnected"):
        await fourth
    await listener.leave(parrot)


async def test_port_in_use_and_duplicate_station_name_raise_clear_errors(
    listener: StationListener,
) -> None:
    other = StationListener(listener.url, clock=SystemClock(), log=structlog.get_logger())
    with pytest.raises(EndpointInUseError, match="choose another port"):
        await other.join(Parrot("CP1"))
    with pytest.raises(UnknownDriverError, match="two stations"):
        await listener.join(Parrot("CP1"))
