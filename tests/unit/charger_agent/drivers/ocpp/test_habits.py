"""What a station refuses is asked in another way, and what worked is remembered."""

import asyncio

import pytest

from charger_agent import StopReason
from charger_agent.drivers import MemoryNotes
from charger_agent.drivers.ocpp.transactions import transaction_control, transaction_start
from tangleway.runtime import DriverRefusedError
from tests.support.ocpp.socket_point import CONFIGURATION, NOW, TOKEN, open_driver, point_at
from tests.support.patience import until

ACCEPTED, REJECTED = {"status": "Accepted"}, {"status": "Rejected"}


def refuses(is_odd):
    """Return what refuses the orders that are odd to a station."""
    return lambda order: REJECTED if is_odd(order) else ACCEPTED


async def begun(charger, point, *, at=NOW):
    """Bring a session to where power flows, and return the orders to begin."""
    await charger.begin(TOKEN)
    await charger.set_limit(11_000, valid_for_s=60)
    enabling = asyncio.create_task(charger.enable(True))
    orders = [await point.until_asked("RemoteStartTransaction")]
    if "RemoteStartTransaction" in point.says and "chargingProfile" in orders[0]:
        orders.append(await point.until_asked("RemoteStartTransaction"))
    await point.start(orders[-1]["idTag"], meter=20_000, at=at)
    await enabling
    return orders


async def test_remote_start_is_retried_without_its_profile_and_that_quirk_is_remembered():
    """It is remembered across a restart of the agent."""
    notes = MemoryNotes()
    odd = refuses(lambda order: "chargingProfile" in order)
    async with open_driver(notes=notes) as charger, point_at(charger) as point:
        point.says["RemoteStartTransaction"] = odd
        assert ["chargingProfile" in each for each in await begun(charger, point)] == [True, False]
    async with open_driver(notes=notes) as charger, point_at(charger) as point:
        point.says["RemoteStartTransaction"] = odd
        orders = await begun(charger, point, at="2026-03-01T11:00:00Z")
        assert ["chargingProfile" in each for each in orders] == [False]


async def test_learned_quirks_are_discarded_when_the_station_model_changes():
    notes = MemoryNotes()
    async with open_driver(notes=notes) as charger, point_at(charger):
        await charger._station.provisioning.wait_until_done()
        await charger._station.learned_quirks.learn(starts_without_profile=True)
    async with open_driver(notes=notes) as charger, point_at(charger, boots=False) as point:
        await point.say("BootNotification", chargePointVendor="Maker", chargePointModel="Crate")
        await charger._station.provisioning.wait_until_done()
        assert not charger._station.learned_quirks.known.starts_without_profile


@pytest.mark.parametrize(
    ("is_odd", "purpose", "least_a"),
    [
        (lambda profile: profile["chargingProfilePurpose"] == "TxProfile", "TxDefaultProfile", 0),
        (
            lambda profile: profile["chargingSchedule"]["chargingSchedulePeriod"][-1]["limit"] < 6,
            "TxProfile",
            6,
        ),
    ],
    ids=["TxDefaultProfile alone", "6 A at least"],
)
async def test_refused_limit_is_resent_in_a_form_that_the_station_accepts(
    monkeypatch, is_odd, purpose, least_a
):
    """It gets another purpose, or a minimum of 6 A."""
    monkeypatch.setattr(transaction_control, "LIMIT_AGAIN_S", ())
    async with open_driver() as charger, point_at(charger) as point:
        point.says["SetChargingProfile"] = refuses(
            lambda order: is_odd(order["csChargingProfiles"])
        )
        await begun(charger, point)
        reported = [
            each["csChargingProfiles"] for name, each in point.asked if "SetCharging" in name
        ]
        taken = [each for each in reported if not is_odd(each)][-1]
        periods = taken["chargingSchedule"]["chargingSchedulePeriod"]
        assert taken["chargingProfilePurpose"] == purpose
        assert [each["limit"] for each in periods] == [16.0, float(least_a)]


async def test_limit_refused_because_the_transaction_ended_is_not_learned_as_a_quirk(monkeypatch):
    monkeypatch.setattr(transaction_control, "ENDING_S", 0.0)
    async with open_driver() as charger, point_at(charger) as point:
        await begun(charger, point)
        known = charger._station.learned_quirks.known

        def refuse(order):
            if order["csChargingProfiles"]["chargingProfilePurpose"] == "TxDefaultProfile":
                charger._connector.set_ended(StopReason.CABLE)
            return REJECTED

        point.says["SetChargingProfile"] = refuse
        await charger.set_limit(5_000, valid_for_s=60)
        assert charger._connector.transaction is None
        assert charger._station.learned_quirks.known == known


async def test_station_that_refuses_all_limits_is_paused_by_stopping_its_transaction(monkeypatch):
    """A very short pause does not stop it."""
    monkeypatch.setattr(transaction_control, "LIMIT_AGAIN_S", ())
    monkeypatch.setattr(transaction_control, "PAUSE_S", 0.05)
    monkeypatch.setattr(transaction_control, "REFUSING_S", 0.0)
    async with open_driver() as charger, point_at(charger) as point:
        point.says["SetChargingProfile"] = REJECTED
        await begun(charger, point)
        assert not charger._station.takes_limits
        await charger.enable(False)
        await charger.enable(True)
        assert not any(name == "RemoteStopTransaction" for name, _ in point.asked)
        await charger.enable(False)
        await point.until_asked("RemoteStopTransaction")


async def test_configuration_is_read_in_small_batches_if_the_station_needs_that():

    def report(order):
        wanted = order.get("key", [])
        rows = [
            {"key": key, "value": value, "readonly": False}
            for key, value in CONFIGURATION.items()
            if key in wanted
        ]
        return {"configurationKey": rows} if len(wanted) <= 4 else {}

    async with open_driver() as charger, point_at(charger) as point:
        point.says["GetConfiguration"] = report
        charger._station.learned_quirks.known.tells_few_keys = True
        await charger._station.provisioning.wait_until_done()
        assert charger._station.configuration.values == CONFIGURATION


async def test_everest_is_recognised_even_if_configuration_is_read_in_small_batches():
    """It ignores a request just after its boot, and so is asked for few keys from then on."""

    def report(order):
        rows = [{"key": key, "value": "1", "readonly": True} for key in order["key"]]
        return {"configurationKey": [each for each in rows if each["key"] == "SupportedCiphers12"]}

    async with open_driver() as charger, point_at(charger) as point:
        point.says["GetConfiguration"] = report
        charger._station.learned_quirks.known.tells_few_keys = True
        await charger._station.provisioning.wait_until_done()
        assert charger._station.starts_once(charger._connector)


async def test_configured_id_tag_is_used_for_the_remote_start():
    """Some stations accept only registered tags."""
    async with open_driver(id_tag="04A2B3C4D5") as charger, point_at(charger) as point:
        (order,) = await begun(charger, point)
        assert order["idTag"] == "04A2B3C4D5"
        assert charger._connector.transaction is not None
        authorized = await point.say("Authorize", idTag="04a2b3c4d5")
        assert authorized["idTagInfo"] == ACCEPTED


@pytest.mark.heavy
async def test_session_waits_for_a_car_that_is_plugged_in_after_the_remote_start(monkeypatch):
    """Until the transaction begins, it shows a car and no energy."""
    monkeypatch.setattr(transaction_start, "START_S", 0.0)
    async with open_driver() as charger, point_at(charger) as point:
        await charger.begin(TOKEN)
        await charger.set_limit(11_000, valid_for_s=60)
        await charger.enable(True)
        status = await charger.status()
        assert (status.connection, status.enabled, status.stopped) == ("connected", True, None)
        assert (await charger.meter()).energy_wh == 0
        point.asked.clear()
        await point.start(meter=20_000)
        await charger.meter()
        await point.until_asked("SetChargingProfile")


@pytest.mark.heavy
async def test_session_ends_if_its_transaction_never_starts_and_a_late_start_is_refused(
    monkeypatch,
):
    monkeypatch.setattr(transaction_start, "START_S", 0.0)
    monkeypatch.setattr(transaction_start, "START_SLACK_S", -60.0)
    async with open_driver() as charger, point_at(charger) as point:
        await charger.begin(TOKEN)
        await charger.enable(True)

        async def is_given_up():
            await charger.meter()
            return (await charger.status()).stopped is StopReason.CABLE

        await until(is_given_up)
        await charger.finish(StopReason.CABLE)
        assert (await point.start())["idTagInfo"] == {"status": "Invalid"}


async def test_start_rejected_with_and_without_a_profile_raises_and_learns_no_quirk():
    async with open_driver() as charger, point_at(charger) as point:
        point.says["RemoteStartTransaction"] = REJECTED
        await charger.begin(TOKEN)
        with pytest.raises(DriverRefusedError):
            await charger.enable(True)
        assert not charger._station.learned_quirks.known.starts_without_profile
