"""The fake 1.6 station against a central system that nobody here wrote."""

from collections.abc import AsyncIterator
from typing import Any

import pytest
from ocpp.v16 import call

from tests.support.processes.fake_station import fake_station
from tests.support.processes.ocpp_central import Central, central

TAG = "TWAAAABBBBCCCCDDDDEE"


@pytest.fixture
async def office() -> AsyncIterator[Central]:
    """Return a central system of 1.6."""
    async with central("ocpp1.6") as running:
        yield running


def profile(number: int, limit_w: float, **changes: Any) -> dict[str, Any]:
    """Return a profile with one period: a default for all, if nothing else is said."""
    duration_s = changes.pop("duration", None)
    schedule: dict[str, Any] = {
        "chargingRateUnit": changes.pop("unit", "W"),
        "chargingSchedulePeriod": [{"startPeriod": 0, "limit": limit_w}],
    }
    if duration_s:
        schedule["duration"] = duration_s
    reported = {
        "charging_profile_id": number,
        "stack_level": 0,
        "charging_profile_purpose": "TxDefaultProfile",
        "charging_profile_kind": "Relative",
        "charging_schedule": schedule,
    }
    return reported | changes


async def start(office: Central, **changes: Any) -> Any:
    """Start remotely at the first connector; return the station at the central system."""
    await office.event_log.status(1, "Available")
    station = office.stations["CP1"]
    answer = await station.call(call.RemoteStartTransaction(TAG, connector_id=1, **changes))
    assert answer.status == "Accepted"
    return station


@pytest.mark.parametrize("plugs_first", [True, False])
async def test_remotely_started_charge_is_one_metered_transaction_ended_by_unplugging(
    office: Central, plugs_first: bool
) -> None:
    """The car may be plugged in before or after the start."""
    async with fake_station("ocpp1.6", office.url, options={"energy_wh": 1_234}) as station:
        if plugs_first:
            await office.event_log.status(1, "Available")
            station.plug_in(1, 11_000, needs_wh=550)
            await office.event_log.status(1, "Preparing")
        await start_anyway(office)
        if not plugs_first:
            await office.event_log.status(1, "Preparing")
            station.plug_in(1, 11_000, needs_wh=550)
        await office.event_log.status(1, "SuspendedEV")
        station.unplug(1)
        (stopped,) = await office.event_log.heard("StopTransaction")
    (started,) = office.event_log.all("StartTransaction")
    assert (started["idTag"], started["meterStart"]) == (TAG, 1_234)
    assert (stopped["reason"], stopped["meterStop"]) == ("EVDisconnected", 1_784)
    meters = office.event_log.all("MeterValues")
    assert meters
    assert {each["transactionId"] for each in meters} == {stopped["transactionId"]} == {42}


async def start_anyway(office: Central) -> None:
    """Start remotely as soon as the station is there."""
    await office.event_log.heard("StatusNotification", 2)
    answer = await office.stations["CP1"].call(call.RemoteStartTransaction(TAG, connector_id=1))
    assert answer.status == "Accepted"


async def test_expired_tx_profile_falls_back_to_the_default_profile(office: Central) -> None:
    options = {"sample_s": 0, "connection_timeout_s": 7_200}
    async with fake_station("ocpp1.6", office.url, options=options) as station:
        office_station = await start(office)
        default = call.SetChargingProfile(0, profile(1, 5_000.0))
        assert (await office_station.call(default)).status == "Accepted"
        station.plug_in(1, 22_000)
        await office.event_log.heard("StartTransaction")
        own = profile(
            2, 9_000.0, duration=240, charging_profile_purpose="TxProfile", transaction_id=42
        )
        assert (await office_station.call(call.SetChargingProfile(1, own))).status == "Accepted"
        outlet = station.connectors[1].outlet
        assert outlet.power_w == 9_000
        began_s = station.connectors[1].transaction.began_s  # type: ignore[union-attr] # it is on
        late_s = station.clock.story_s() - began_s
        while outlet.power_w == 9_000:
            await station.clock.sleep_story(10)
        assert outlet.power_w == 5_000
        elapsed_s = station.clock.story_s() - began_s
        assert outlet.energy_wh >= 9_000 * (240 - late_s) / 3_600
        assert outlet.energy_wh <= (9_000 * 240 + 5_000 * (elapsed_s - 240)) / 3_600 + 50


async def test_messages_queued_offline_are_sent_in_order_with_their_own_timestamps(
    office: Central,
) -> None:
    async with fake_station("ocpp1.6", office.url, options={"sample_s": 120}) as station:
        await start(office)
        station.plug_in(1, 11_000)
        await office.event_log.heard("MeterValues")
        station.link.cut()
        transaction = station.connectors[1].transaction
        assert transaction is not None
        await station.clock.sleep_story(400)
        station.unplug(1)
        station.link.restore()
        await office.event_log.heard("StopTransaction")
    kept = [(name, each) for name, each in office.event_log.said if "transactionId" in each]
    times = [
        each["timestamp"] if name == "StopTransaction" else each["meterValue"][0]["timestamp"]
        for name, each in kept
    ]
    assert times == sorted(times)
    assert len(times) >= 4
    assert len(office.event_log.all("BootNotification")) == 1


async def test_start_transaction_is_resent_unchanged_if_its_response_is_lost(
    office: Central,
) -> None:
    async with fake_station("ocpp1.6", office.url) as station:
        await start(office)
        station.link.lose_answer("StartTransaction")
        station.plug_in(1, 11_000)
        first, second = await office.event_log.heard("StartTransaction", 2)
        assert first == second


async def test_failed_message_is_tried_three_times_and_then_dropped(office: Central) -> None:
    """The next message is sent afterwards."""

    def fail(**_: object) -> None:
        raise RuntimeError("no")

    async with fake_station("ocpp1.6", office.url) as station:
        office_station = await start(office)
        station.link.retries.interval_s = 0.01
        office_station.route_map["StartTransaction"] = {"_on_action": fail}
        station.plug_in(1, 11_000)
        await office.event_log.heard("StartTransaction", 3)
        await office.event_log.heard("MeterValues")
        assert [each.action for each in station.link.dropped] == ["StartTransaction"]


async def test_station_reboots_after_a_power_cut_and_stops_with_reason_power_loss(
    office: Central,
) -> None:
    async with fake_station("ocpp1.6", office.url) as station:
        await start(office)
        station.plug_in(1, 11_000)
        await office.event_log.heard("MeterValues")
        station.power_off()
        before_wh = station.connectors[1].energy_wh()
        await station.clock.sleep_story(600)
        station.power_on()
        (stopped,) = await office.event_log.heard("StopTransaction")
        assert (stopped["reason"], stopped["meterStop"]) == ("PowerLoss", before_wh)
        assert len(office.event_log.all("BootNotification")) == 2


async def test_reservation_admits_only_its_id_tag_and_expires_if_unused(office: Central) -> None:
    """The start names the reservation."""
    async with fake_station("ocpp1.6", office.url) as station:
        await office.event_log.status(1, "Available")
        office_station = office.stations["CP1"]
        reserve = call.ReserveNow(1, station.time.now(), TAG, 7)
        assert (await office_station.call(reserve)).status == "Accepted"
        await office.event_log.until(lambda: "Reserved" in office.event_log.statuses(1))
        await office.event_log.status(1, "Available")
        late = station.time.now().replace("20", "21", 1)
        assert (await office_station.call(call.ReserveNow(1, late, TAG, 8))).status == "Accepted"
        other = call.RemoteStartTransaction("SOMEBODY", connector_id=1)
        assert (await office_station.call(other)).status == "Rejected"
        own = call.RemoteStartTransaction(TAG, connector_id=1)
        assert (await office_station.call(own)).status == "Accepted"
        station.plug_in(1, 11_000)
        (started,) = await office.event_log.heard("StartTransaction")
        assert started["reservationId"] == 8


@pytest.mark.parametrize(
    ("happens", "reason"),
    [
        ("stop", "Local"), ("emergency", "EmergencyStop"), ("fault", "Other"),
        ("remote", "Remote"), ("unlock", "UnlockCommand"), ("hard", "HardReset"),
        ("soft", "SoftReset"), ("energy", "Other"), ("invalid", "DeAuthorized"),
    ],
)  # fmt: skip
async def test_stop_transaction_carries_the_matching_reason_for_each_cause(
    office: Central, happens: str, reason: str
) -> None:
    limit_wh = 200 if happens == "energy" else 0
    async with fake_station(
        "ocpp1.6", office.url, options={"energy_limit_wh": limit_wh}
    ) as station:
        office_station = await start(office)
        if happens == "invalid":
            office.event_log.id_tag_status = "Invalid"
        station.plug_in(1, 11_000)
        await office.event_log.heard("StartTransaction")
        match happens:
            case "stop":
                station.press_stop(1)
            case "emergency":
                station.press_stop(1, reason="EmergencyStop")
            case "fault":
                station.break_down(1)
            case "remote":
                await office_station.call(call.RemoteStopTransaction(42))
            case "unlock":
                await office_station.call(call.UnlockConnector(1))
            case "hard" | "soft":
                await office_station.call(call.Reset(happens.capitalize()))
        (stopped,) = await office.event_log.heard("StopTransaction")
        assert stopped["reason"] == reason
        if happens == "energy":
            assert stopped["meterStop"] == limit_wh
        if happens == "fault":
            await office.event_log.status(1, "Faulted")
            station.repair(1)
            await office.event_log.status(1, "Finishing")


async def test_clock_options_produce_offset_or_1970_timestamps(office: Central) -> None:
    dates = []
    for habit in ({"clock_offset_s": 3_600}, {"clock_settable": "false"}, {}):
        office.event_log.said.clear()
        async with fake_station("ocpp1.6", office.url, options=habit):
            dates.append((await office.event_log.heard("StatusNotification"))[0]["timestamp"])
    late, old, right = dates
    assert old.startswith("1970-01-01T00:00")
    assert late > right


async def test_typed_plug_tap_and_unplug_commands_start_and_stop_a_charge(office: Central) -> None:
    async with fake_station("ocpp1.6", office.url) as station:
        await office.event_log.status(2, "Available")
        await station.controls["plug"].act(["2", "7000"])
        await station.controls["tap"].act(["2", "CARD"])
        (started,) = await office.event_log.heard("StartTransaction")
        assert (started["connectorId"], started["idTag"]) == (2, "CARD")
        await station.controls["tap"].act(["2", "CARD"])
        (stopped,) = await office.event_log.heard("StopTransaction")
        assert stopped["reason"] == "Local"
        await station.controls["unplug"].act(["2"])
        await office.event_log.status(2, "Available")


async def test_configuration_keys_can_be_read_and_changed_but_the_secret_is_hidden(
    office: Central,
) -> None:
    async with fake_station("ocpp1.6", office.url) as station:
        await office.event_log.status(1, "Available")
        office_station = office.stations["CP1"]
        asked = call.GetConfiguration(["NumberOfConnectors", "Nonsense", "AuthorizationKey"])
        reported = await office_station.call(asked)
        assert [each["value"] for each in reported.configuration_key] == ["2"]
        for key, value, status in (
            ("MeterValueSampleInterval", "5", "Accepted"),
            ("MeterValueSampleInterval", "often", "Rejected"),
            ("NumberOfConnectors", "3", "Rejected"),
            ("Nonsense", "1", "NotSupported"),
        ):
            answer = await office_station.call(call.ChangeConfiguration(key, value))
            assert answer.status == status, key
        assert station.sample_s == 5
