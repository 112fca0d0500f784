"""What a station may do wrong on a real socket: the answer has the specification's name for it.

After each bad frame the connection serves as before, and no session has begun, grown or ended.
"""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

import pytest
from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.typing import Subprotocol

from charger_agent import DriverSilentError, load_driver, session_token
from charger_agent.drivers.ocpp.charger import OcppCharger
from charger_agent.drivers.ocpp.connection.wire import FRAME_SIZE_MAX
from tests.support.drivers.setups import driver_setup
from tests.support.processes.servers import PATIENCE_S

TOKEN = session_token(bytes(16))
"""Of the session that is going on."""

NOW = "2026-12-01T10:00:00Z"

METER = {"timestamp": NOW, "sampledValue": [{"value": "1000"}]}

OTHER = "x" * 36

BOOT16 = {"chargePointVendor": "v", "chargePointModel": "m"}
BOOT201 = {"reason": "PowerUp", "chargingStation": {"model": "m", "vendorName": "v"}}

STATUS16 = {"connectorId": 1, "errorCode": "NoError", "status": "Available"}
STATUS201 = {"timestamp": NOW, "connectorStatus": "Available", "evseId": 1, "connectorId": 1}

START16 = {"connectorId": 1, "idTag": TOKEN, "meterStart": 500, "timestamp": NOW}
EVENT201: dict[str, Any] = {
    "eventType": "Started",
    "timestamp": NOW,
    "triggerReason": "RemoteStart",
    "seqNo": 0,
    "transactionInfo": {"transactionId": "T1", "chargingState": "Charging"},
    "evse": {"id": 1, "connectorId": 1},
    "idToken": {"idToken": TOKEN, "type": "Central"},
    "meterValue": [{"timestamp": NOW, "sampledValue": [{"value": 500}]}],
}


@dataclass
class Line:
    """A station's end of a raw socket to a driver that serves."""

    driver: OcppCharger
    protocol: str
    socket: ClientConnection

    async def receive(self) -> list[Any]:
        """Return the next frame that is no call of the central system's."""
        async with asyncio.timeout(PATIENCE_S):
            while True:
                frame = json.loads(await self.socket.recv())
                if frame[0] != 2:
                    return list(frame)

    async def answer_to(self, frame: str | bytes) -> list[Any]:
        """Say something and return the answer."""
        await self.socket.send(frame)
        return await self.receive()

    async def works(self) -> bool:
        """Say whether a heartbeat is answered as if nothing had been."""
        kind, number, payload = await self.answer_to('[2,"beat","Heartbeat",{}]')
        return (kind, number) == (3, "beat") and "currentTime" in payload

    def session(self) -> tuple[object, ...]:
        """Return what a session's money depends on."""
        connector = self.driver._connector
        return connector.transaction, connector.session.stopped, connector.meter.register.energy_wh


@asynccontextmanager
async def line(kind: str, *, path: str = "CP1") -> AsyncIterator[Line]:
    """Open a driver and call it for the length of a block."""
    protocol = "ocpp1.6" if kind == "ocpp16" else "ocpp2.0.1"
    driver = load_driver(kind)(
        driver_setup(
            options={"station": "CP1", "listen": "ws://127.0.0.1:0/ocpp", "contact_after_s": 60}
        )
    )
    assert isinstance(driver, OcppCharger)
    await driver.open()
    driver._connector.begin(TOKEN)
    try:
        url = driver.listener.url + path
        async with connect(url, subprotocols=[Subprotocol(protocol)], proxy=None) as socket:
            yield Line(driver, protocol, socket)
    finally:
        driver._connector.end()
        await driver.close()


def call(action: str, payload: object, number: object = "1") -> str:
    """Return the frame of a call."""
    return json.dumps([2, number, action, payload])


MALFORMED = ("FormationViolation", "RpcFrameworkError")
MISSING = ("OccurenceConstraintViolation", "OccurrenceConstraintViolation")
"""What 1.6 and 2.0.1 call the same."""

NO_MESSAGES: list[tuple[str, str]] = [
    ("no JSON", "[2,"),
    ("nothing", ""),
    ("no list", '{"2":"1"}'),
    ("an empty list", "[]"),
    ("two messages", '[2,"1","Heartbeat",{}][2,"2","Heartbeat",{}]'),
    ("not a number of JSON", '[2,"1","Heartbeat",NaN]'),
    ("endless lists", "[" * 100_000),
]
"""Frames that are no message: they can only be answered without their id."""

FAULTS16 = [
    ("a too long id", call("Heartbeat", {}, OTHER + "y"), "ProtocolError"),
    ("no action", '[2,"1"]', "ProtocolError"),
    ("no payload", '[2,"1","Heartbeat"]', "ProtocolError"),
    ("too much", '[2,"1","Heartbeat",{},{}]', "ProtocolError"),
    ("a text for a kind", '["2","1","Heartbeat",{}]', "ProtocolError"),
    ("a number for an action", '[2,"1",7,{}]', "ProtocolError"),
    ("a list for a payload", '[2,"1","Heartbeat",[]]', "TypeConstraintViolation"),
    ("a text for a payload", '[2,"1","Heartbeat","x"]', "TypeConstraintViolation"),
    ("half a character", '[2,"1","Authorize",{"idTag":"\\ud800"}]', "PropertyConstraintViolation"),
    ("too deep", f'[2,"1","Heartbeat",{{"x":{"[" * 40}{"]" * 40}}}]',
     "PropertyConstraintViolation"),
    ("a number without end", call("StatusNotification", {"connectorId": 2**60}),
     "PropertyConstraintViolation"),
    ("a name of an answer", call("HeartbeatResponse", {}), "NotImplemented"),
    ("an action in small letters", call("heartbeat", {}), "NotImplemented"),
    ("an action of 2.0.1", call("TransactionEvent", {}), "NotImplemented"),
    ("one of the other side, empty", call("RemoteStartTransaction", {}), "NotSupported"),
    ("an unknown action", call("Dance", {}), "NotImplemented"),
    ("an action of the other side", call("Reset", {"type": "Soft"}), "NotSupported"),
    ("a missing field", call("BootNotification", {"chargePointVendor": "v"}),
     "OccurenceConstraintViolation"),
    ("an unknown field", call("BootNotification", BOOT16 | {"x": 1}), "FormationViolation"),
    ("a wrong type", call("StatusNotification", STATUS16 | {"connectorId": "1"}),
     "TypeConstraintViolation"),
    ("a fraction for a whole", call("StatusNotification", STATUS16 | {"connectorId": 0.5}),
     "TypeConstraintViolation"),
    ("a too long text", call("Authorize", {"idTag": "x" * 21}), "PropertyConstraintViolation"),
    ("no date", call("StatusNotification", STATUS16 | {"timestamp": "noon"}),
     "PropertyConstraintViolation"),
    ("an unknown word", call("StatusNotification",
                             {"connectorId": 1, "errorCode": "Tired", "status": "Available"}),
     "PropertyConstraintViolation"),
]  # fmt: skip
"""Bad calls of 1.6 and what they are answered."""

FAULTS201 = [
    ("a too long id", call("Heartbeat", {}, OTHER + "y"), "RpcFrameworkError"),
    ("no payload", '[2,"1","Heartbeat"]', "RpcFrameworkError"),
    ("a list for a payload", '[2,"1","Heartbeat",[]]', "TypeConstraintViolation"),
    ("an unknown action", call("Dance", {}), "NotImplemented"),
    ("an action of 1.6", call("StartTransaction", START16), "NotImplemented"),
    ("an action of the other side", call("Reset", {"type": "OnIdle"}), "NotSupported"),
    ("a missing field", call("BootNotification", {"reason": "PowerUp"}),
     "OccurrenceConstraintViolation"),
    ("an unknown field", call("BootNotification", BOOT201 | {"x": 1}), "FormatViolation"),
    ("a wrong type", call("StatusNotification", STATUS201 | {"evseId": "0"}),
     "TypeConstraintViolation"),
    ("an unknown word", call("StatusNotification", STATUS201 | {"connectorStatus": "Tired"}),
     "PropertyConstraintViolation"),
    ("no date", call("StatusNotification", STATUS201 | {"timestamp": "noon"}),
     "PropertyConstraintViolation"),
    ("an unknown kind of message", '[7,"1","Heartbeat",{}]', "MessageTypeNotSupported"),
]  # fmt: skip
"""Bad calls of 2.0.1 and what they are answered."""


@pytest.mark.parametrize("kind", ["ocpp16", "ocpp201"])
async def test_malformed_frames_get_a_call_error_and_the_connection_stays_open(kind: str) -> None:
    """The error has the id -1."""
    async with line(kind) as station:
        before = station.session()
        for what, frame in NO_MESSAGES:
            answer = await station.answer_to(frame)
            assert answer[:3] == [4, "-1", MALFORMED[kind == "ocpp201"]], what
            assert len(answer) == 5, what
            assert await station.works(), what
        assert station.session() == before


@pytest.mark.parametrize(
    ("kind", "faults"), [("ocpp16", FAULTS16), ("ocpp201", FAULTS201)], ids=["1.6", "2.0.1"]
)
async def test_invalid_calls_get_the_error_code_from_the_ocpp_specification(
    kind: str, faults: list[tuple[str, str, str]]
) -> None:
    """Each error has the id of its call."""
    async with line(kind) as station:
        before = station.session()
        for what, frame, code in faults:
            answer = await station.answer_to(frame)
            assert (answer[0], answer[2]) == (4, code), what
            assert answer[1] == json.loads(frame)[1], what
            assert isinstance(answer[3], str), what
            assert answer[4] == {}, what
            assert await station.works(), what
        assert station.session() == before


ODD201 = [
    EVENT201 | {"seqNo": "0", "timestamp": "noon"},
    EVENT201 | {"transactionInfo": {"transactionId": OTHER + "y"}, "meterValue": []},
    {"eventType": "Paused"},
    {},
]
"""Events of 2.0.1 that no schema allows."""


async def test_invalid_transaction_events_are_still_acknowledged() -> None:
    """An error would make the station send them again."""
    async with line("ocpp201") as station:
        for event in ODD201:
            kind, *_ = await station.answer_to(call("TransactionEvent", event))
            assert kind == 3, event
            assert await station.works()


async def test_unusual_but_valid_frames_are_accepted() -> None:
    """A null for no payload, a frame in pieces, in bytes or at the limit, an id used before."""

    async def pieces() -> AsyncIterator[str]:
        for piece in ('[2,"1",', '"Heart', 'beat",{}]'):
            yield piece

    data = {"vendorId": "v", "data": ""}
    data["data"] = "x" * (FRAME_SIZE_MAX - len(call("DataTransfer", data)))
    binary = b'[2,"1","Heartbeat",{}]'
    odd = (
        '[2,"1","Heartbeat",null]',
        binary,
        pieces(),
        call("DataTransfer", data),
        call("Heartbeat", {}),
    )
    async with line("ocpp16") as station:
        for frame in odd:
            await station.socket.send(frame)
            assert (await station.receive())[:2] == [3, "1"]
        async with asyncio.timeout(PATIENCE_S):
            await (await station.socket.ping())


@pytest.mark.parametrize("kind", ["ocpp16", "ocpp201"])
async def test_unsolicited_call_results_and_errors_are_ignored(kind: str) -> None:
    """The next frame received is the heartbeat's answer."""
    async with line(kind) as station:
        for frame in ('[3,"nobody",{}]', '[4,"nobody","GenericError","",{}]', '[3,"nobody",7]'):
            await station.socket.send(frame)
            assert await station.works(), frame


async def test_unknown_message_type_is_ignored_in_ocpp16() -> None:
    """OCPP 1.6 requires this; 2.0.1 has an error for it."""
    async with line("ocpp16") as station:
        await station.socket.send('[7,"1","Heartbeat",{}]')
        assert await station.works()


@pytest.mark.parametrize("kind", ["ocpp16", "ocpp201"])
async def test_oversized_frame_closes_the_connection_and_the_station_can_reconnect(
    kind: str,
) -> None:
    """The close code is 1009."""
    async with line(kind) as station:
        await station.socket.send(json.dumps([2, "1", "Heartbeat", {"x": "y" * FRAME_SIZE_MAX}]))
        with pytest.raises(ConnectionClosed) as closed:
            await station.receive()
        assert closed.value.rcvd is not None
        assert closed.value.rcvd.code == 1009
        url = station.driver.listener.url + "CP1"
        protocols = [Subprotocol(station.protocol)]
        async with connect(url, subprotocols=protocols, proxy=None) as again:
            assert await Line(station.driver, station.protocol, again).works()


@pytest.mark.parametrize("kind", ["ocpp16", "ocpp201"])
async def test_unknown_station_gets_404_and_a_wrong_ocpp_version_is_disconnected(kind: str) -> None:
    async with line(kind) as station:
        protocols = [Subprotocol(station.protocol)]
        with pytest.raises(InvalidStatus) as refused:
            await connect(station.driver.listener.url + "CP9", subprotocols=protocols, proxy=None)
        assert refused.value.response.status_code == 404
        # A station that names no version is taken for OCPP 1.6, which only that driver accepts.
        for other in ([Subprotocol("ocpp1.5")], *([] if kind == "ocpp16" else [None])):
            async with connect(
                station.driver.listener.url + "CP1", subprotocols=other, proxy=None
            ) as socket:
                assert socket.subprotocol is None
                with pytest.raises(ConnectionClosed):
                    await socket.recv()
        assert await station.works(), "the one before is not disturbed"


async def test_station_without_a_subprotocol_is_treated_as_ocpp16() -> None:
    async with (
        line("ocpp16") as station,
        connect(station.driver.listener.url + "CP1", proxy=None) as socket,
    ):
        assert await Line(station.driver, station.protocol, socket).works()


async def test_non_websocket_requests_are_rejected_and_logged_without_traceback(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """The connected station is not disturbed."""
    requests = (
        b"\x16\x03\x01\x02\x00\x01\r\n\r\n",
        b"GET /ocpp/CP1 HTTP/1.1\r\nHost: x\r\n\r\n",
        b"POST /ocpp/CP1 HTTP/1.1\r\nHost: x\r\n\r\n",
        b"GET /ocpp/" + b"x" * 20_000 + b" HTTP/1.1\r\nHost: x\r\n\r\n",
    )
    async with line("ocpp16") as station:
        port = urlsplit(station.driver.listener.url).port
        for request in requests:
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(request)
            async with asyncio.timeout(PATIENCE_S):
                assert b"101 Switching" not in await reader.read()
            writer.close()
        assert await station.works()
    assert len(caplog.records) == len(requests)
    assert all(each.exc_info is None for each in caplog.records)


async def test_latest_connection_works_after_many_concurrent_reconnects() -> None:
    async with line("ocpp16") as station:
        url = station.driver.listener.url + "CP1"

        async def look_in() -> None:
            with suppress(ConnectionClosed):
                async with connect(url, subprotocols=[Subprotocol("ocpp1.6")], proxy=None) as one:
                    await one.send(call("Heartbeat", {}))

        await asyncio.gather(*(look_in() for _ in range(30)))
        async with connect(url, subprotocols=[Subprotocol("ocpp1.6")], proxy=None) as last:
            assert await Line(station.driver, station.protocol, last).works()


async def test_repeated_start_transaction_creates_only_one_transaction() -> None:
    """The message id and the connection may be the same or new."""
    async with line("ocpp16") as station:
        frame = call("StartTransaction", START16)
        first = await station.answer_to(frame)
        assert first[2]["idTagInfo"] == {"status": "Accepted"}
        assert (await station.answer_to(frame))[2] == first[2]
        url = station.driver.listener.url + "CP1"
        async with connect(url, subprotocols=[Subprotocol("ocpp1.6")], proxy=None) as again:
            newer = Line(station.driver, station.protocol, again)
            assert (await newer.answer_to(call("StartTransaction", START16, "9")))[2] == first[2]
        transaction, _, energy_wh = station.session()
        assert transaction is not None
        assert energy_wh == 0


async def test_duplicate_and_out_of_order_transaction_events_do_not_change_the_meter() -> None:
    """The highest sequence number counts."""

    def piece(number: int, energy_wh: int) -> str:
        value = [{"timestamp": NOW, "sampledValue": [{"value": energy_wh}]}]
        event = EVENT201 | {
            "eventType": "Updated" if number else "Started",
            "triggerReason": "MeterValuePeriodic" if number else "RemoteStart",
            "seqNo": number,
            "meterValue": value,
        }
        return call("TransactionEvent", event)

    async with line("ocpp201") as station:
        station.driver._connector.session.is_enabled = True
        for number, energy_wh in ((0, 500), (0, 900), (2, 510), (1, 505), (2, 900)):
            answer = await station.answer_to(piece(number, energy_wh))
            assert answer[2]["idTokenInfo"] == {"status": "Accepted"}
            assert await station.works()
        assert station.driver._connector.meter.counter.energy_wh == 10
        assert not station.driver._connector.meter.counter.is_implausible


async def test_reconnect_fails_the_pending_call_and_the_new_connection_works() -> None:
    async with line("ocpp16") as station:
        asking = asyncio.create_task(
            station.driver._station.connection.call("GetConfiguration", {})
        )
        async with asyncio.timeout(PATIENCE_S):
            while json.loads(await station.socket.recv())[2] != "GetConfiguration":
                continue
        url = station.driver.listener.url + "CP1"
        async with connect(url, subprotocols=[Subprotocol("ocpp1.6")], proxy=None) as again:
            newer = Line(station.driver, station.protocol, again)
            assert await newer.works()
            with pytest.raises(DriverSilentError, match="the station"):
                await asking
