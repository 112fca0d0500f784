"""What a station refuses is asked in another way, and what worked is remembered."""

import asyncio

import pytest

from charger_agent import MemoryNotes, StopReason
from charger_agent.drivers.ocpp.transactions import transaction_control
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


async def test_a_start_is_asked_for_without_its_limit():
    """And at once so the next time, also after a restart of the agent."""
    notes = MemoryNotes()
    odd = refuses(lambda order: "chargingProfile" in order)
    async with open_driver(notes=notes) as charger, point_at(charger) as point:
        point.says["RemoteStartTransaction"] = odd
        assert ["chargingProfile" in each for each in await begun(charger, point)] == [True, False]
    async with open_driver(notes=notes) as charger, point_at(charger) as point:
        point.says["RemoteStartTransaction"] = odd
        orders = await begun(charger, point, at="2026-03-01T11:00:00Z")
        assert ["chargingProfile" in each for each in orders] == [False]


async def test_another_model_has_habits_of_its_own():
    """What was found out of one box says nothing of the next that stands there."""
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
async def test_a_limit_is_told_as_it_is_taken(monkeypatch, is_odd, purpose, least_a):
    """By another purpose, or with no less than a car charges with."""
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


async def test_the_end_of_a_transaction_teaches_no_habit(monkeypatch):
    """What is refused because all is over shows no other way to tell a limit."""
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


async def test_a_station_that_takes_no_limit_at_all_is_switched(monkeypatch):
    """It sells as one without the profile does; its pause is not told before it is one."""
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


async def test_few_keys_are_asked_for_at_once():
    """Where a station refuses to tell them all it is asked for those that matter."""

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


async def test_everest_is_recognised_by_few_keys():
    """It ignores a request that comes just after its boot, and is asked for few from then on."""

    def report(order):
        rows = [{"key": key, "value": "1", "readonly": True} for key in order["key"]]
        return {"configurationKey": [each for each in rows if each["key"] == "SupportedCiphers12"]}

    async with open_driver() as charger, point_at(charger) as point:
        point.says["GetConfiguration"] = report
        charger._station.learned_quirks.known.tells_few_keys = True
        await charger._station.provisioning.wait_until_done()
        assert charger.starts_once


async def test_a_registered_tag_begins_the_session():
    """Where a station takes no other, the settings name it."""
    async with open_driver(id_tag="04A2B3C4D5") as charger, point_at(charger) as point:
        (order,) = await begun(charger, point)
        assert order["idTag"] == "04A2B3C4D5"
        assert charger._connector.transaction is not None
        authorized = await point.say("Authorize", idTag="04a2b3c4d5")
        assert authorized["idTagInfo"] == ACCEPTED


@pytest.mark.heavy
async def test_a_cable_may_come_late(monkeypatch):
    """The session waits, shows a car and no energy, and begins with the transaction."""
    monkeypatch.setattr(transaction_control, "START_S", 0.0)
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
async def test_nobody_is_waited_for_without_end(monkeypatch):
    """A start that never comes ends the session; its late transaction is refused."""
    monkeypatch.setattr(transaction_control, "START_S", 0.0)
    monkeypatch.setattr(transaction_control, "START_SLACK_S", -60.0)
    async with open_driver() as charger, point_at(charger) as point:
        await charger.begin(TOKEN)
        await charger.enable(True)

        async def is_given_up():
            await charger.meter()
            return (await charger.status()).stopped is StopReason.CABLE

        await until(is_given_up)
        await charger.finish(StopReason.CABLE)
        assert (await point.start())["idTagInfo"] == {"status": "Invalid"}


async def test_a_refused_start_is_refused():
    """With and without a limit: then the station means it."""
    async with open_driver() as charger, point_at(charger) as point:
        point.says["RemoteStartTransaction"] = REJECTED
        await charger.begin(TOKEN)
        with pytest.raises(DriverRefusedError):
            await charger.enable(True)
        assert not charger._station.learned_quirks.known.starts_without_profile
