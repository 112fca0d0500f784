"""The fake 2.0.1 station against a central system that nobody here wrote."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest
from ocpp.v201 import call
from websockets.asyncio.server import ServerConnection, serve
from websockets.http11 import Request, Response

from tangleway.runtime import SystemClock
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS, fake_station
from tests.support.processes.ocpp_central import Central, central
from tests.support.processes.servers import free_port

TOKEN = {"idToken": "TWAAAABBBBCCCCDDDDEE", "type": "Central"}


@pytest.fixture
async def office() -> AsyncIterator[Central]:
    """Return a central system of 2.0.1."""
    async with central("ocpp2.0.1") as running:
        yield running


async def start(office: Central, **changes: Any) -> Any:
    """Start remotely at the first EVSE; return the station at the central system."""
    await office.event_log.heard("StatusNotification", 2)
    station = office.stations["CP1"]
    request = call.RequestStartTransaction(TOKEN, 5, evse_id=1, **changes)
    assert (await station.call(request)).status == "Accepted"
    return station


def events(office: Central) -> list[tuple[str, str, int]]:
    """Return what happened to transactions, why, and under which numbers."""
    return [
        (each["eventType"], each["triggerReason"], each["seqNo"])
        for each in office.event_log.all("TransactionEvent")
    ]


async def ended(office: Central) -> dict[str, Any]:
    """Wait for the end of a transaction and return its last event."""
    reported = office.event_log

    def last() -> list[dict[str, Any]]:
        return [each for each in reported.all("TransactionEvent") if each["eventType"] == "Ended"]

    await reported.until(last)
    return last()[-1]


async def test_transaction_events_omit_the_optional_fields_that_real_firmware_omits(
    office: Central,
) -> None:
    async with fake_station("ocpp2.0.1", office.url) as station:
        station.plug_in(1, 11_000)
        await start(office)
        await office.event_log.heard("TransactionEvent", 1)
        station.plug_in(1, 0)
        station.unplug(1)
        last = await ended(office)

    first, *later = office.event_log.all("TransactionEvent")
    changes = [each for each in later if each["triggerReason"] == "ChargingStateChanged"]
    assert first["evse"]["id"] == 1
    assert not any("evse" in each for each in later)
    assert ["meterValue" in each for each in changes] == [False]
    measurands = [each["measurand"] for each in last["meterValue"][0]["sampledValue"]]
    assert measurands == ["Energy.Active.Import.Register"]


@pytest.mark.parametrize("plugs_first", [True, False])
async def test_remotely_started_charge_is_one_metered_transaction_ended_by_unplugging(
    office: Central, plugs_first: bool
) -> None:
    """The car may be plugged in before or after the start."""
    async with fake_station("ocpp2.0.1", office.url, options={"energy_wh": 1_234}) as station:
        if plugs_first:
            station.plug_in(1, 11_000, needs_wh=550)
        await start(office)
        if not plugs_first:
            station.plug_in(1, 11_000, needs_wh=550)
        reported = office.event_log

        def is_full() -> bool:
            info = [each["transactionInfo"] for each in reported.all("TransactionEvent")]
            return any(each["chargingState"] == "SuspendedEV" for each in info)

        await reported.until(is_full)
        station.unplug(1)
        last = await ended(office)
    first = office.event_log.all("TransactionEvent")[0]
    trigger = "RemoteStart" if plugs_first else "CablePluggedIn"
    assert events(office)[0] == ("Started", trigger, 0)
    assert first["idToken"] == TOKEN
    assert first["transactionInfo"]["remoteStartId"] == 5
    assert [number for _, _, number in events(office)] == list(range(len(events(office))))
    assert last["transactionInfo"]["stoppedReason"] == "EVDisconnected"
    assert last["meterValue"][0]["sampledValue"][0]["value"] == 1_784
    assert (
        len({each["transactionInfo"]["transactionId"] for each in reported.all("TransactionEvent")})
        == 1
    )


async def test_transaction_spans_the_whole_plug_in_with_ev_connected_start_and_stop_points(
    office: Central,
) -> None:
    points = {"start_points": "EVConnected", "stop_points": "EVConnected"}
    async with fake_station("ocpp2.0.1", office.url, options={"sample_s": 0, **points}) as station:
        await office.event_log.heard("StatusNotification", 2)
        station.plug_in(1, 11_000)
        await office.event_log.heard("TransactionEvent", 1)
        office_station = await start(office)
        key = office.event_log.all("TransactionEvent")[0]["transactionInfo"]["transactionId"]
        await office.event_log.heard("TransactionEvent", 3)
        stop = call.RequestStopTransaction(key)
        assert (await office_station.call(stop)).status == "Accepted"
        await office.event_log.heard("TransactionEvent", 5)
        assert station.connectors[1].outlet.power_w == 0
        station.unplug(1)
        info = (await ended(office))["transactionInfo"]
        assert (info["transactionId"], info["stoppedReason"]) == (key, "Remote")
    assert events(office) == [
        ("Started", "CablePluggedIn", 0),
        ("Updated", "RemoteStart", 1),
        ("Updated", "ChargingStateChanged", 2),
        ("Updated", "ChargingStateChanged", 3),
        ("Updated", "RemoteStop", 4),
        ("Ended", "EVCommunicationLost", 5),
    ]


async def test_events_queued_offline_are_flagged_and_numbered_without_gaps(office: Central) -> None:
    async with fake_station("ocpp2.0.1", office.url, options={"sample_s": 120}) as station:
        await start(office)
        station.plug_in(1, 11_000)
        await office.event_log.heard("TransactionEvent", 2)
        key = office.event_log.all("TransactionEvent")[0]["transactionInfo"]["transactionId"]
        station.link.cut()
        await station.clock.sleep_story(400)
        station.unplug(1)
        status = station.answer("GetTransactionStatus", {"transactionId": key})
        assert status == {"ongoingIndicator": False, "messagesInQueue": True}
        station.link.restore()
        last = await ended(office)
    assert last["offline"] is True
    assert "offline" not in office.event_log.all("TransactionEvent")[0]
    numbers = [number for _, _, number in events(office)]  # one may come twice: its answer was lost
    assert sorted(set(numbers)) == list(range(max(numbers) + 1))


async def test_transaction_event_is_resent_unchanged_if_its_response_is_lost(
    office: Central,
) -> None:
    async with fake_station("ocpp2.0.1", office.url) as station:
        await start(office)
        station.link.lose_answer("TransactionEvent")
        station.plug_in(1, 11_000)
        first, second = (await office.event_log.heard("TransactionEvent", 2))[:2]
        assert first == second


@pytest.mark.parametrize(
    ("happens", "reason", "options"),
    [
        ("no credit", "DeAuthorized", {}),
        ("total cost", "LocalOutOfCredit", {"credit": 4}),
        ("cost updated", "LocalOutOfCredit", {"credit": 4}),
        ("energy", "EnergyLimitReached", {"energy_limit_wh": 200}),
        ("remote", "Remote", {}),
        ("fault", "GroundFault", {}),
        ("power", "PowerLoss", {}),
    ],
)
async def test_ended_event_carries_the_matching_stopped_reason_for_each_cause(
    office: Central, happens: str, reason: str, options: dict[str, object]
) -> None:
    async with fake_station(
        "ocpp2.0.1", office.url, options={"sample_s": 60, **options}
    ) as station:
        office_station = await start(office)
        station.plug_in(1, 11_000)
        key = (await office.event_log.heard("TransactionEvent"))[0]["transactionInfo"][
            "transactionId"
        ]
        match happens:
            case "no credit":
                office.event_log.id_tag_status = "NoCredit"
            case "total cost":
                office.event_log.total_cost = 4.2
            case "cost updated":
                await office_station.call(call.CostUpdated(4.2, key))
            case "remote":
                await office_station.call(call.RequestStopTransaction(key))
            case "fault":
                station.break_down(1)
            case "power":
                station.power_off()
                station.power_on()
        last = await ended(office)
        assert last["transactionInfo"]["stoppedReason"] == reason
        if happens == "energy":
            assert last["meterValue"][0]["sampledValue"][0]["value"] >= 200


async def test_tx_profile_limits_power_but_one_for_another_transaction_is_rejected(
    office: Central,
) -> None:
    async with fake_station("ocpp2.0.1", office.url, options={"sample_s": 0}) as station:
        office_station = await start(office)
        station.plug_in(1, 22_000)
        key = (await office.event_log.heard("TransactionEvent"))[0]["transactionInfo"][
            "transactionId"
        ]
        for transaction, limit_w, status in ((key, 7_000.0, "Accepted"), ("x", 9.0, "Rejected")):
            reported = {
                "id": 3,
                "stackLevel": 0,
                "chargingProfilePurpose": "TxProfile",
                "chargingProfileKind": "Relative",
                "transactionId": transaction,
                "chargingSchedule": [
                    {
                        "id": 1,
                        "chargingRateUnit": "W",
                        "chargingSchedulePeriod": [{"startPeriod": 0, "limit": limit_w}],
                    }
                ],
            }
            answer = await office_station.call(call.SetChargingProfile(1, reported))
            assert answer.status == status
        assert station.connectors[1].outlet.power_w == 7_000


async def test_unused_reservation_is_reported_as_expired(office: Central) -> None:
    async with fake_station("ocpp2.0.1", office.url) as station:
        await office.event_log.heard("StatusNotification", 2)
        request = call.ReserveNow(9, station.time.now(), TOKEN, evse_id=2)
        assert (await office.stations["CP1"].call(request)).status == "Accepted"
        (reported,) = await office.event_log.heard("ReservationStatusUpdate")
        assert reported == {"reservationId": 9, "reservationUpdateStatus": "Expired"}
        await office.event_log.status(2, "Available")


async def test_variables_can_be_read_case_insensitively_and_set_but_the_password_is_hidden(
    office: Central,
) -> None:
    secret = "0123456789abcdef"
    async with fake_station("ocpp2.0.1", office.url, options={"password": secret}) as station:
        await office.event_log.heard("StatusNotification", 2)
        asked = [
            {"component": {"name": component}, "variable": {"name": variable}}
            for component, variable in (
                ("txctrlr", "TXSTARTPOINT"),
                ("SecurityCtrlr", "BasicAuthPassword"),
                ("TxCtrlr", "Nonsense"),
                ("Nonsense", "TxStartPoint"),
            )
        ]
        reported = await office.stations["CP1"].call(call.GetVariables(asked))
        assert [each["attribute_status"] for each in reported.get_variable_result] == [
            "Accepted",
            "Rejected",
            "UnknownVariable",
            "UnknownComponent",
        ]
        assert reported.get_variable_result[0]["attribute_value"] == "PowerPathClosed"
        change = {
            "component": {"name": "SampledDataCtrlr"},
            "variable": {"name": "TxUpdatedInterval"},
            "attributeValue": "5",
        }
        done = await office.stations["CP1"].call(call.SetVariables([change]))
        assert done.set_variable_result[0]["attribute_status"] == "Accepted"
        assert station.sample_s == 5
        await office.stations["CP1"].call(call.GetBaseReport(1, "FullInventory"))
        (report,) = await office.event_log.heard("NotifyReport")
        assert secret not in str(report)


@pytest.mark.heavy
async def test_repeated_connection_refusal_is_printed_only_when_its_reason_changes() -> None:
    statuses = [404, 404]
    lines: asyncio.Queue[str] = asyncio.Queue()

    def refuse(connection: ServerConnection, _: Request) -> Response:
        return connection.respond(statuses.pop() if statuses else 401, "")

    async with serve(ServerConnection.close, "127.0.0.1", 0, process_request=refuse) as server:
        port = next(iter(server.sockets)).getsockname()[1]
        setup = fake_setup(f"ws://127.0.0.1:{port}", name="CP1", clock=SystemClock())
        station = KINDS["ocpp2.0.1"](replace(setup, tell=lines.put_nowait))
        async with asyncio.TaskGroup() as tasks:
            running = tasks.create_task(station.run())
            assert "CP1 was refused (HTTP 404)" in await lines.get()
            assert "CP1 was refused (HTTP 401)" in await lines.get()
            running.cancel()


async def test_station_reports_that_it_cannot_connect_if_no_server_listens() -> None:
    lines: asyncio.Queue[str] = asyncio.Queue()
    setup = fake_setup(f"ws://127.0.0.1:{free_port()}", name="CP1", clock=SystemClock())
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(KINDS["ocpp2.0.1"](replace(setup, tell=lines.put_nowait)).run())
        assert "CP1 cannot connect" in await lines.get()
        running.cancel()
