"""Chargers behind a broker when cars, owners and devices do what they like.

The fakes are built from the makers' own sources; each case is one that was seen there or reported.
"""

import pytest

from charger_agent import (
    ConnectionState,
    DriverError,
    DriverFaultedError,
    DriverRefusedError,
    StopReason,
)
from charger_agent.drivers.mqtt_charger import OVERRIDE_MAX_S
from tangleway.lab.driver_suite.charger_suite import assert_about
from tangleway.lab.fakes import obey
from tangleway.runtime import end_tasks
from tests.integration.charging.mqtt_sales import LIFE_S, given_wh, impatient, sell
from tests.support.drivers.mqtt_charger_rigs import new_rig
from tests.support.drivers.mqtt_rig import MqttRig, fake_alive, on_bench
from tests.support.patience import until
from tests.support.processes.mosquitto_server import MosquittoServer

KINDS = ("openevse", "goe", "everest")
"""All drivers."""


DAY_S = 86_400.0

OFF_BY_HAND = {"openevse": "hand off", "goe": "app off", "everest": "card"}
"""How a person stops each device."""

OWNERS_W = {"openevse": 7_360, "goe": 11_040, "everest": 22_000}
"""What each device gives its owner's car, as it was set before us. [W]"""

ON_BY_HAND = {"openevse": "hand on", "goe": "card", "everest": "card"}
"""How its owner charges at each device without us."""


@pytest.fixture(autouse=True)
def quick_answers(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let drivers wait less long for devices that do not answer."""
    for kind in KINDS:
        monkeypatch.setattr(f"charger_agent.drivers.{kind}.ANSWER_S", 1.0)
        monkeypatch.setattr(f"charger_agent.drivers.{kind}.OPEN_S", 2.0)
    monkeypatch.setattr("charger_agent.drivers.mqtt_device.BROKER_S", 0.1)


async def kill_agent(rig: MqttRig) -> None:
    """End the driver as a crash does: nothing is told to the device any more."""
    await end_tasks(*rig.driver._tasks)
    await rig.driver.link.__aexit__()
    rig.driver._is_open = False


@pytest.mark.parametrize("kind", KINDS)
async def test_car_swap_during_a_pause_is_reported_as_unplugged(
    kind: str, server: MosquittoServer
) -> None:
    """The first car leaves while its power waits for a payment."""
    async with on_bench(new_rig(kind, server.url, kind)) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=LIFE_S)
        await rig.driver.enable(False)
        assert (await rig.driver.status()).stopped is None
        await rig.unplug()
        await rig.plug_in(rig.power_w_max)
        assert (await rig.driver.status()).stopped is StopReason.CABLE


@pytest.mark.parametrize("kind", KINDS)
async def test_cars_plugged_in_after_the_agent_was_killed_get_no_energy(
    kind: str, server: MosquittoServer
) -> None:
    """The car that was charging gets at most its last limit."""
    async with fake_alive(new_rig(kind, server.url, kind)) as rig:
        await rig.driver.open()
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=LIFE_S)
        await kill_agent(rig)
        assert await given_wh(rig, DAY_S) <= rig.power_w_max * LIFE_S / 3_600 + 1
        for _ in range(2):
            await obey("unplug", rig.fake.controls)
            await obey(f"plug {rig.power_w_max}", rig.fake.controls)
            assert await given_wh(rig, DAY_S) == 0


@pytest.mark.parametrize("kind", KINDS)
async def test_next_car_gets_no_energy_until_it_has_its_own_sale(
    kind: str, server: MosquittoServer
) -> None:
    """The first car leaves in the middle of its sale."""
    async with on_bench(new_rig(kind, server.url, kind)) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await rig.unplug()
        await rig.plug_in(rig.power_w_max)
        status = await rig.driver.status()
        assert (status.enabled, status.stopped) == (False, StopReason.CABLE)
        assert await rig.energy_wh_in(3_600) == 0
        await sell(rig)
        assert (await rig.driver.status()).stopped is None
        assert_about(await rig.energy_wh_in(30), power_w=rig.power_w_max, story_s=30)


@pytest.mark.parametrize("kind", ["goe", "everest"])
async def test_car_swapped_in_while_the_charger_is_offline_gets_no_energy(
    kind: str, server: MosquittoServer
) -> None:
    async with on_bench(impatient(new_rig(kind, server.url, kind, waits=True))) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        rig.clock.move_to(rig.clock.story_s() + 30)
        await rig.heard()
        await rig.driver.meter()
        rig.fake.link.allow(False)
        await until(lambda: not rig.fake.link.is_up)
        await obey("unplug", rig.fake.controls)
        await obey(f"plug {rig.power_w_max}", rig.fake.controls)
        rig.clock.move_to(rig.clock.story_s() + 30)
        rig.fake.link.allow(True)
        await until(lambda: rig.fake.link.is_up)
        await until(lambda: not rig.driver._enabled)
        assert (await rig.driver.status()).stopped is StopReason.CABLE
        assert await given_wh(rig, 3_600) == 0


@pytest.mark.parametrize("kind", KINDS)
async def test_manual_stop_at_the_charger_ends_the_sale_and_is_not_overridden(
    kind: str, server: MosquittoServer
) -> None:
    """No unpaid energy flows afterwards."""
    async with on_bench(new_rig(kind, server.url, kind)) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await obey(OFF_BY_HAND[kind], rig.fake.controls)
        await rig.heard()
        status = await rig.driver.status()
        assert (status.enabled, status.stopped) == (False, StopReason.LOCAL)
        if kind == "everest":  # Its outlet stays in service, since a replug helps.
            with pytest.raises(DriverRefusedError, match="plug the car in again"):
                await rig.driver.enable(True)
        else:
            assert status.fault
            with pytest.raises(DriverFaultedError, match="is not for sale now"):
                await rig.driver.enable(True)
        await obey(
            *{"openevse": ["hand away"], "goe": ["app neutral"]}.get(kind, [""]), rig.fake.controls
        )
        await rig.heard()
        await rig.driver.status()
        assert await given_wh(rig, 3_600) == 0
        await rig.unplug()
        assert (await rig.driver.status()).fault == ""


@pytest.mark.parametrize("kind", KINDS)
async def test_owners_manual_charge_is_not_interrupted_and_blocks_sales(
    kind: str, server: MosquittoServer
) -> None:
    """The outlet's fault gives the reason."""
    async with on_bench(new_rig(kind, server.url, kind)) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await rig.driver.enable(False)
        await rig.unplug()
        await rig.driver.status()
        await rig.plug_in(rig.power_w_max)
        await obey(ON_BY_HAND[kind], rig.fake.controls)
        await rig.heard()
        status = await rig.driver.status()
        assert status.connection is ConnectionState.FAULTED
        assert "charge" in status.fault or "switched it on" in status.fault
        assert_about(int(await given_wh(rig, 3_600)), power_w=OWNERS_W[kind], story_s=3_600)
        await rig.unplug()
        assert (await rig.driver.status()).fault == ""


@pytest.mark.parametrize("kind", KINDS)
async def test_owner_can_charge_manually_after_the_agent_has_shut_down(
    kind: str, server: MosquittoServer
) -> None:
    """No old limit ends that charge."""
    async with fake_alive(new_rig(kind, server.url, kind)) as rig:
        await rig.driver.open()
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await rig.wait(30)
        await rig.driver.close()
        await until(lambda: not getattr(rig.fake, "_timers", ()))  # EVerest says no yes to that
        assert await given_wh(rig, DAY_S) == 0
        await obey("unplug", rig.fake.controls)
        await obey(f"plug {rig.power_w_max}", rig.fake.controls)
        assert await given_wh(rig, DAY_S) == 0, "nothing flows by itself"
        await obey(ON_BY_HAND[kind], rig.fake.controls)
        assert_about(int(await given_wh(rig, 36_000)), power_w=OWNERS_W[kind], story_s=36_000)


@pytest.mark.parametrize("kind", ["openevse", "goe"])
async def test_hands_back_option_restores_free_charging_when_the_agent_stops(
    kind: str, server: MosquittoServer
) -> None:
    """That also holds if the agent has crashed in between."""
    async with fake_alive(new_rig(kind, server.url, kind, hands_back=True)) as rig:
        await obey(f"plug {rig.power_w_max}", rig.fake.controls)
        found_w = rig.fake.outlet.power_w
        assert found_w, "it gives power to anybody"
        await rig.driver.open()
        await kill_agent(rig)
        await rig.driver.open()
        await rig.plug_in(rig.power_w_max)
        await rig.driver.close()
        assert await given_wh(rig, 3_600) == 0, "not for the car that was there"
        await obey("unplug", rig.fake.controls)
        await obey(f"plug {rig.power_w_max}", rig.fake.controls)
        assert await given_wh(rig, 3_600) == pytest.approx(found_w)


async def test_everest_that_keeps_pausing_the_charge_ends_the_sale_with_a_fault(
    server: MosquittoServer,
) -> None:
    """The limit is sent again first."""
    async with on_bench(new_rig("everest", server.url, "paused")) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=3_600)
        rig.fake._enforce = lambda power_w: None
        rig.fake._limit_w = 0
        await rig.heard()
        status = await rig.driver.status()
        assert (status.enabled, status.stopped, status.fault) == (False, None, "")
        await rig.wait(OVERRIDE_MAX_S + 1)
        status = await rig.driver.status()
        assert status.stopped is StopReason.FAULT
        assert "EVerest pauses the charge: check its energy limits" in status.fault
        with pytest.raises(DriverError):
            await rig.driver.set_limit(rig.power_w_max, valid_for_s=LIFE_S)
