"""What OpenEVSE, EVerest and go-e each do in their own way, as their makers' sources have it."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from charger_agent import ConnectionState, DriverRefusedError, StopReason
from tangleway.lab.driver_suite.charger_suite import assert_about
from tangleway.lab.fakes import obey
from tests.integration.charging.mqtt_sales import given_wh, sell
from tests.support.drivers.mqtt_charger_rigs import new_rig
from tests.support.drivers.mqtt_rig import MqttRig, fake_alive, on_bench
from tests.support.patience import until
from tests.support.processes.mosquitto_server import MosquittoServer

LIFE_S = 60.0
"""How long the limits of these tests live. [simulated s]"""

FIRMWARES = ["5.0.0", "5.1.4", "5.1.5"]
"""Of OpenEVSE's gateway: the oldest that takes limits, the last before they could switch it on, and
the newest release."""

THREE_PHASES_W = 22_080


@pytest.fixture(scope="module")
def url(server_program: Callable[[str], Path]) -> Iterator[str]:
    """Return the address of a mosquitto."""
    with MosquittoServer(server_program("mosquitto")) as server:
        yield server.url


async def billed_wh(rig: MqttRig, story_s: float) -> tuple[int, float]:
    """Return what the driver's meter and the outlet count in some time, renewing the limit. [Wh]"""
    first, real_wh = await rig.driver.meter(), rig.fake.outlet.energy_wh
    for _ in range(int(story_s / 10)):
        rig.clock.move_to(rig.clock.story_s() + 10)
        await rig.driver.status()
        await rig.driver.set_limit(rig.power_w_max, valid_for_s=LIFE_S)
        await rig.driver.meter()
    return (
        await rig.driver.meter()
    ).energy_wh - first.energy_wh, rig.fake.outlet.energy_wh - real_wh


@pytest.mark.parametrize("firmware", FIRMWARES)
async def test_openevse_delivers_no_energy_after_being_disabled(firmware: str, url: str) -> None:
    """Its limit service does not switch the power on again either."""
    rig = new_rig("openevse", url, f"stop {firmware}", fake_options={"firmware": firmware})
    async with on_bench(rig):
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await rig.wait(30)
        await rig.driver.enable(False)
        for _ in range(3):
            await rig.driver.status()
            assert await given_wh(rig, 3_600) == 0


@pytest.mark.parametrize("firmware", FIRMWARES)
async def test_openevse_resumes_when_an_expired_limit_is_renewed(firmware: str, url: str) -> None:
    """A renewal that came late interrupts the power, not the sale, nor the next one.

    It arrives before the gateway has looked at its limit again.
    """
    options = {"firmware": firmware, "look": "0.2"}
    rig = new_rig("openevse", url, f"late {firmware}", fake_options=options)
    async with on_bench(rig):
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=LIFE_S)
        most_wh = rig.power_w_max * LIFE_S / 3_600
        assert await given_wh(rig, 600) == pytest.approx(most_wh, abs=1)
        await rig.driver.status()
        await rig.driver.set_limit(rig.power_w_max, valid_for_s=LIFE_S)
        assert await given_wh(rig, 600) == pytest.approx(most_wh, abs=1)
        await rig.driver.enable(False)
        await sell(rig)
        billed, real = await billed_wh(rig, 300)
        assert billed == pytest.approx(real, abs=1)
        assert_about(billed, power_w=rig.power_w_max, story_s=300)


@pytest.mark.parametrize("is_threephase", ["true", "false"])
@pytest.mark.parametrize("counts", ["1", "3"])
async def test_openevse_bills_all_three_phases_if_all_cars_use_them(
    is_threephase: str, counts: str, url: str
) -> None:
    """That holds for each setting of gateway and controller."""
    fake_options = {"phases": "3", "is_threephase": is_threephase, "counts": counts}
    test = f"phases {is_threephase} {counts}"
    rig = new_rig(
        "openevse",
        url,
        test,
        power_w_max=THREE_PHASES_W,
        fake_options=fake_options,
        phases=3,
        cars_use_all_phases=True,
    )
    async with on_bench(rig):
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=LIFE_S)
        await billed_wh(rig, 60)  # it learns in the first minute how the controller counts
        billed, real = await billed_wh(rig, 180)
        assert real == pytest.approx(THREE_PHASES_W / 20, rel=0.01), "no limit was in the way"
        assert billed == pytest.approx(real, rel=0.01)
        rig.fake.link.allow(False)
        assert await given_wh(rig, 36_000) <= THREE_PHASES_W * LIFE_S / 3_600 + 10


@pytest.mark.parametrize(
    "fault", ["stuck relay", "relay closure fault", "pp shorted", "pp missing", "eeprom failure"]
)
async def test_each_openevse_fault_is_reported_as_faulted(fault: str, url: str) -> None:
    """Also those that newer controllers have."""
    async with on_bench(new_rig("openevse", url, fault)) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await obey(f"fault {fault}", rig.fake.controls)
        status = await rig.driver.status()
        assert (status.connection, status.enabled) == (ConnectionState.FAULTED, False)
        assert status.fault


async def test_openevse_that_is_too_old_is_refused(url: str) -> None:
    """Its gateway would never answer a limit; the error says what to do."""
    rig = new_rig("openevse", url, "old", fake_options={"firmware": "4.2.2"})
    async with fake_alive(rig):
        with pytest.raises(DriverRefusedError, match="update it to 5"):
            await rig.driver.open()


@pytest.mark.parametrize("latches", ["true", "false"])
async def test_everest_without_a_car_is_reported_as_available(latches: str, url: str) -> None:
    """It publishes no state without a car, so the driver asks, or relies on its heartbeat."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("charger_agent.drivers.everest.ANSWER_S", 0.5)
        rig = new_rig("everest", url, f"free {latches}", fake_options={"latches": latches})
        async with on_bench(rig):
            for _ in range(2):
                status = await rig.driver.status()
                assert (status.connection, status.fault) == (ConnectionState.AVAILABLE, "")
                await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
                assert (await rig.driver.status()).connection is ConnectionState.CHARGING
                await rig.unplug()


async def test_everest_needs_a_replug_before_a_second_sale_to_the_same_car(url: str) -> None:
    """Its state `Finished` ends with the cable; until then, a start asks for a replug."""
    async with on_bench(new_rig("everest", url, "stays")) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await rig.driver.finish(StopReason.BUYER)
        await rig.heard()
        assert (await rig.driver.status()).connection is ConnectionState.CONNECTED
        with pytest.raises(DriverRefusedError, match="plug the car in again"):
            await sell(rig)
        await rig.unplug()
        assert (await rig.driver.status()).fault == ""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        assert_about(await rig.energy_wh_in(60), power_w=rig.power_w_max, story_s=60)


async def test_everest_fault_from_before_the_agent_started_is_reported_until_repaired(
    url: str,
) -> None:
    async with fake_alive(new_rig("everest", url, "faulted")) as rig:
        await obey("fault ac_rcd/DC", rig.fake.controls)
        await rig.driver.open()
        assert (await rig.driver.status()).fault == "ac_rcd/DC"
        await obey("repair", rig.fake.controls)
        await until(lambda: not rig.driver._fault())
        assert (await rig.driver.status()).connection is ConnectionState.AVAILABLE
        await rig.driver.close()


async def test_everest_without_its_error_module_still_charges(url: str) -> None:
    """It is logged, and a fault ends the sale as a pause that lasts."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("charger_agent.drivers.everest.ERRORS_S", 0.1)
        async with on_bench(
            new_rig("everest", url, "no errors", fake_options={"errors": "false"})
        ) as rig:
            await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
            assert_about(await rig.energy_wh_in(60), power_w=rig.power_w_max, story_s=60)


async def test_go_e_with_an_internal_error_and_null_values_is_reported_as_faulted(url: str) -> None:
    async with on_bench(new_rig("goe", url, "null")) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await obey("fault internal error", rig.fake.controls)
        await rig.heard()
        status = await rig.driver.status()
        assert (status.connection, status.enabled) == (ConnectionState.FAULTED, False)
        assert status.fault.startswith("internal error")


@pytest.mark.parametrize(
    ("power_w_max", "limit_w"),
    [(11_040, 11_040), (11_040, 4_200), (3_680, 3_600), (3_680, 1_400)],
)
async def test_small_go_e_follows_each_power_limit_within_its_16_a_maximum(
    power_w_max: int, limit_w: int, url: str
) -> None:
    """It refuses more than 16 A, also on the one phase of an outlet too weak for three."""
    rig = new_rig("goe", url, f"small {power_w_max} {limit_w}", power_w_max=power_w_max)
    async with on_bench(rig):
        await rig.charge(rig.power_w_max, limit_w=limit_w)
        assert 0.85 * limit_w <= rig.fake.outlet.power_w <= limit_w


async def test_three_phase_go_e_pauses_if_the_limit_is_below_6_a_per_phase(url: str) -> None:
    """All of the power on one phase could overload that phase."""
    async with on_bench(new_rig("goe", url, "little", power_w_max=11_040)) as rig:
        await rig.charge(rig.power_w_max, limit_w=4_000)
        assert rig.fake.outlet.power_w == 0


@pytest.mark.parametrize(
    ("reported_w", "is_on", "shown"), [(-120, True, 0), (0, True, 22_080), (22_080, False, 0)]
)
async def test_go_e_negative_zero_or_stale_power_readings_are_corrected(
    reported_w: int, is_on: bool, shown: int, url: str
) -> None:
    async with on_bench(new_rig("goe", url, f"power {reported_w}")) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await rig.energy_wh_in(60)
        await rig.driver.enable(is_on)
        values = rig.fake._read_keys
        rig.fake._read_keys = lambda: (
            values() | {"nrg": [230] * 3 + [0] * 8 + [reported_w] + [0] * 4}
        )
        await rig.heard()
        await rig.driver.meter()
        rig.clock.move_to(rig.clock.story_s() + 60)
        await rig.heard()
        assert (await rig.driver.meter()).power_w == pytest.approx(shown, rel=0.02)


async def test_go_e_limit_renewal_writes_only_the_energy_limit(url: str) -> None:
    """Each write goes to its flash memory."""
    async with on_bench(new_rig("goe", url, "flash")) as rig:
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        written, write = [], rig.fake._write

        def note(key: str, payload: bytes) -> str:
            written.append(key)
            return write(key, payload)

        rig.fake._write = note
        for _ in range(3):
            await rig.driver.set_limit(rig.power_w_max, valid_for_s=LIFE_S)
        assert written == ["dwo"] * 3
