"""What a driver asks a charge point of OCPP 1.6J for, and what it makes of what happens."""

import asyncio
from typing import Any

import pytest

from charger_agent import (
    Capability,
    DriverFaultedError,
    DriverRefusedError,
    DriverSilentError,
    SharedParts,
    StopReason,
    UnknownDriverError,
)
from charger_agent.drivers import MemoryNotes
from charger_agent.drivers.ocpp.transactions import transaction_control
from charger_agent.drivers.ocpp.v16.charge_point import Ocpp16Charger
from tests.support.ocpp.socket_point import NOW, TOKEN, Point, driver, open_driver, point_at
from tests.support.patience import PATIENCE_S, until

Profile = dict[str, Any]


async def begun(charger: Ocpp16Charger, point: Point, *, power_w: int = 11_000) -> int:
    """Return the id of a session's transaction, brought to where power flows."""
    await charger.begin(TOKEN)
    await charger.set_limit(power_w, valid_for_s=60)
    enabling = asyncio.create_task(charger.enable(True))
    await point.until_asked("RemoteStartTransaction")
    transaction = (await point.start())["transactionId"]
    await enabling
    return int(transaction)


async def profiles(point: Point) -> list[Profile]:
    """Return the profiles that a charge point was told, and forget them."""
    profiles = [order["csChargingProfiles"] for action, order in point.asked if "Profile" in action]
    point.asked.clear()
    return profiles


def periods(profile: Profile) -> list[tuple[int, float]]:
    """Return a profile's periods."""
    rows = profile["chargingSchedule"]["chargingSchedulePeriod"]
    return [(row["startPeriod"], row["limit"]) for row in rows]


async def test_default_profile_of_0_a_is_set_before_the_first_session() -> None:
    """A charge point that loses its other profiles gives no power. Its maximum is not touched."""
    async with open_driver() as charger, point_at(charger) as point:
        await charger.begin(TOKEN)
        await charger._station.provisioning.wait_until_done()
        asked = [action for action, _ in point.asked]
        assert asked[0] == "GetConfiguration"
        assert {"key": "MeterValueSampleInterval", "value": "10"} in [p for _, p in point.asked]
        (default,) = await profiles(point)
        assert default["chargingProfilePurpose"] == "TxDefaultProfile"
        assert periods(default) == [(0, 0.0)]


async def test_session_starts_with_a_tx_profile_that_expires_to_0_a() -> None:
    """The remote start carries it without a transaction ID. It is then resent with the ID."""
    async with open_driver() as charger, point_at(charger) as point:
        await charger.begin(TOKEN)
        await charger._station.provisioning.wait_until_done()
        point.asked.clear()
        await charger.set_limit(11_000, valid_for_s=60)
        enabling = asyncio.create_task(charger.enable(True))
        order = await point.until_asked("RemoteStartTransaction")
        assert (order["idTag"], order["connectorId"]) == (TOKEN, 1)
        first = order["chargingProfile"]
        assert (first["chargingProfilePurpose"], first["chargingProfileKind"]) == (
            "TxProfile",
            "Relative",
        )
        assert "transactionId" not in first
        transaction = (await point.start())["transactionId"]
        await enabling
        (limit,) = await profiles(point)
        assert (limit["transactionId"], limit["chargingProfileKind"]) == (transaction, "Absolute")
        (_, now_a), (dies_s, left_a) = periods(limit)
        assert (now_a, left_a) == (16.0, 0.0)
        assert 115 <= dies_s <= 120  # It has begun a minute ago.
        assert (await charger.status()).enabled


async def test_pause_is_sent_as_a_limit_of_0_a() -> None:
    """The transaction and the session continue."""
    async with open_driver() as charger, point_at(charger) as point:
        await begun(charger, point)
        await profiles(point)
        await charger.enable(False)
        (paused,) = await profiles(point)
        assert periods(paused) == [(0, 0.0)]
        await charger.enable(True)
        assert periods((await profiles(point))[0])[0] == (0, 16.0)


async def test_resuming_while_a_pause_is_stopping_the_transaction_starts_a_new_one(monkeypatch):
    monkeypatch.setattr(transaction_control, "PAUSE_S", 0)
    async with open_driver(limits="none") as charger, point_at(charger) as point:
        transaction = await begun(charger, point, power_w=22_000)
        await point.state("Charging")
        await charger.enable(False)
        await point.until_asked("RemoteStopTransaction")
        await charger.enable(True)
        end = {"meterStop": 1_001, "timestamp": NOW, "reason": "Remote"}
        await point.say("StopTransaction", transactionId=transaction, **end)
        await point.state("Finishing")

        status = asyncio.create_task(charger.status())
        await point.until_asked("RemoteStartTransaction")
        await point.start(meter=1_001)
        assert (await status).enabled


async def test_final_energy_comes_from_the_stop_transaction_register() -> None:
    async with open_driver() as charger, point_at(charger) as point:
        transaction = await begun(charger, point)
        ending = asyncio.create_task(charger.finish(StopReason.CREDIT))
        order = await point.until_asked("RemoteStopTransaction")
        assert order == {"transactionId": transaction}
        await point.say(
            "StopTransaction", transactionId=transaction, meterStop=1_001, timestamp=NOW
        )
        await ending
        assert (await charger.meter()).energy_wh == 1
        assert not (await charger.status()).enabled
        await charger.finish(StopReason.CREDIT)


@pytest.mark.parametrize(
    ("reason", "why"),
    [
        ("EVDisconnected", StopReason.CABLE),
        ("EmergencyStop", StopReason.EMERGENCY),
        ("Local", StopReason.LOCAL),
    ],
)
async def test_stop_by_the_station_is_reported_with_its_reason_and_not_restarted(
    reason: str, why: StopReason
) -> None:
    async with open_driver() as charger, point_at(charger) as point:
        transaction = await begun(charger, point)
        await point.say(
            "StopTransaction",
            transactionId=transaction,
            meterStop=1_000,
            timestamp=NOW,
            reason=reason,
        )
        assert (await charger.status()).stopped is why
        await charger.enable(True)
        assert (await charger.status()).stopped is why, "it is not begun again"
        assert "RemoteStartTransaction" not in dict(point.asked)


@pytest.mark.heavy
async def test_brief_disconnection_does_not_end_the_transaction() -> None:
    """The old limit counts until the station has confirmed the lower one."""
    async with open_driver() as charger:
        async with point_at(charger) as point:
            transaction = await begun(charger, point)
            assert (await charger.meter()).energy_wh == 0
            await point.meter("1001", transactionId=transaction)
        async with asyncio.timeout(PATIENCE_S):
            while charger._station.is_connected:
                await charger._clock.sleep(0.005)
        with pytest.raises(DriverSilentError, match="is offline: check its power"):
            await charger.set_limit(5_000, valid_for_s=60)
        assert charger.unconfirmed_w == 11_000
        async with point_at(charger, boots=False) as back:
            await back.until_asked("SetChargingProfile")  # the default
            reported = (await back.until_asked("SetChargingProfile"))["csChargingProfiles"]
            assert (reported["transactionId"], periods(reported)[0]) == (transaction, (0, 7.0))
            await until(lambda: charger.unconfirmed_w == 5_000, "the lower limit counts")
            # The answer to its start was lost: it says so again, and gets the same.
            assert (await back.start())["transactionId"] == transaction


async def test_session_ended_while_the_station_is_offline_is_stopped_when_it_reconnects() -> None:
    """Until then, the driver's calls raise `DriverSilentError`."""
    async with open_driver() as charger:
        async with point_at(charger) as point:
            transaction = await begun(charger, point)
        async with asyncio.timeout(PATIENCE_S):
            while charger._station.is_connected:
                await charger._clock.sleep(0.005)
        for call in (charger.meter, charger.status):
            with pytest.raises(DriverSilentError):
                await call()
        with pytest.raises(DriverSilentError):
            await charger._station.stop(charger._connector)
        charger._connector.end()
        async with point_at(charger, boots=False) as back:
            charger._station.provisioning._due.set()
            order = await back.until_asked("RemoteStopTransaction")
            assert order == {"transactionId": transaction}


async def test_open_transaction_is_remembered_after_an_agent_restart(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A repeated start gets the same ID. Without a session, the transaction is stopped."""
    monkeypatch.setattr(
        "charger_agent.drivers.ocpp.transactions.unsold_transactions.END_BY_ITSELF_S", 0.0
    )
    notes = MemoryNotes()
    async with open_driver(notes=notes) as charger, point_at(charger) as point:
        transaction = await begun(charger, point)
    async with open_driver(notes=notes) as again, point_at(again) as point:
        answer = await point.start()
        assert answer == {
            "transactionId": transaction,
            "idTagInfo": {"status": "Invalid"},
        }
        assert await point.until_asked("RemoteStopTransaction") == {"transactionId": transaction}
        await point.say("StopTransaction", transactionId=transaction, meterStop=1, timestamp=NOW)
        assert (await point.start(at="2026-03-01T10:10:00Z"))["transactionId"] > transaction


async def test_rejected_remote_start_raises_driver_refused_error() -> None:
    async with open_driver() as charger, point_at(charger) as point:
        point.says["RemoteStartTransaction"] = {"status": "Rejected"}
        await charger.begin(TOKEN)
        with pytest.raises(
            DriverRefusedError, match="RemoteStartTransaction: it answered Rejected"
        ):
            await charger.enable(True)


async def test_enable_is_refused_without_a_session() -> None:
    """A token is needed first."""
    async with open_driver() as charger, point_at(charger):
        with pytest.raises(DriverRefusedError, match="begin one before"):
            await charger.enable(True)


async def test_station_fault_is_described_and_blocks_starts_until_it_clears() -> None:
    async with open_driver() as charger, point_at(charger) as point:
        await charger.begin(TOKEN)
        await point.state("Faulted", "GroundFailure")
        assert (await charger.status()).fault == (
            "station 'CP1' reports a ground fault (GroundFailure): have an electrician check the"
            " cable and the RCD"
        )
        with pytest.raises(DriverFaultedError):
            await charger.enable(True)
        await point.state("Available")
        assert (await charger.status()).fault == ""


async def test_reservation_is_sent_and_cancelled_only_at_stations_that_support_it() -> None:
    """A go-e does not support reservations, whatever it reports."""
    async with open_driver() as charger, point_at(charger) as point:
        assert Capability.RESERVATION not in charger.capabilities
        await charger._station.provisioning.wait_until_done()
        assert Capability.RESERVATION in charger.capabilities
        await charger.reserve(TOKEN, 600)
        order = await point.until_asked("ReserveNow")
        assert (order["idTag"], order["connectorId"]) == (TOKEN, 1)
        assert (await point.say("Authorize", idTag=TOKEN))["idTagInfo"]["status"] == "Accepted"
        await charger.cancel_reservation()
        assert await point.until_asked("CancelReservation") == {
            "reservationId": order["reservationId"]
        }
        await point.say("BootNotification", chargePointVendor="go-e", chargePointModel="V3")
        await charger._station.provisioning.wait_until_done()
        assert Capability.RESERVATION not in charger.capabilities


@pytest.mark.heavy
async def test_station_without_smart_charging_is_paused_by_stopping_its_transaction() -> None:
    """A new transaction starts after the pause."""
    async with open_driver() as charger, point_at(charger) as point:
        point.says["GetConfiguration"] = {
            "configurationKey": [
                {"key": "SupportedFeatureProfiles", "value": "Core", "readonly": True}
            ]
        }
        point.says["SetChargingProfile"] = {"status": "NotSupported"}
        transaction = await begun(charger, point)
        sent = {each["chargingProfilePurpose"] for each in await profiles(point)}
        assert sent == {"TxDefaultProfile"}
        pausing = asyncio.create_task(charger.enable(False))
        await point.until_asked("RemoteStopTransaction")
        await point.say(
            "StopTransaction", transactionId=transaction, meterStop=1_001, timestamp=NOW
        )
        await pausing
        going_on = asyncio.create_task(charger.enable(True))
        await point.until_asked("RemoteStartTransaction")
        await point.start(meter=1_001, at="2026-03-01T10:05:00Z")
        await going_on
        assert (await charger.status()).enabled


async def test_signed_values_in_the_stop_transaction_are_passed_on_unchanged() -> None:
    ocmf = 'OCMF|{"FV":"1.0"}|{"SD":"00"}'
    async with open_driver() as charger, point_at(charger) as point:
        transaction = await begun(charger, point)
        value = {"timestamp": NOW, "sampledValue": [{"value": ocmf, "format": "SignedData"}]}
        await point.say(
            "StopTransaction",
            transactionId=transaction,
            meterStop=1_000,
            timestamp=NOW,
            transactionData=[value],
        )
        (signed,) = await charger.signed_values()
        assert (signed.format, signed.data) == ("OCMF", ocmf)


async def test_two_outlets_share_one_station_connection_but_not_one_connector() -> None:
    shared = SharedParts()
    both = open_driver(shared=shared), open_driver(shared=shared, connector=2)
    async with both[0] as first, both[1] as second:
        assert first.listener is second.listener
        assert first._station is second._station
        with pytest.raises(UnknownDriverError, match="two outlets use connector 2"):
            await driver(shared=shared, connector=2).open()
        async with point_at(first):
            assert (await first.status()).limit_w == 0


@pytest.mark.parametrize(
    "options",
    [
        {"station": ""},
        {"station": "a:b"},
        {"station": "x" * 49},
        {"listen": "http://127.0.0.1"},
        {"listen": "wss://127.0.0.1:1/"},
        {"connector": 0},
        {"phases": 2},
        {"colour": "red"},
        {"password_file": "/no/such/file"},
    ],
)
def test_invalid_driver_options_are_refused_at_startup(options: dict[str, object]) -> None:
    with pytest.raises(UnknownDriverError, match="correct this in the settings"):
        driver(**({"connector": 1} | options))  # type: ignore[arg-type]
