"""Tests for charger drivers: inherit `ChargerDriverSuite` and add a fixture `rig`.

A rig is a driver with its test bench: the suite moves the time, plugs a car in and breaks the
device. The tests are the same for a fake charger and for a real driver that talks to a fake device.

Some tests imitate faults of real sites: the device restarts, the connection is lost, another car
comes. The rig's methods for this are optional; a test that needs a missing one is skipped and says
so.
"""

import contextlib
import itertools
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping

import pytest

from charger_agent import (
    Capability,
    ChargerDriver,
    ChargerStatus,
    ConnectionState,
    DriverError,
    DriverRefusedError,
    LimitExpiry,
    StopReason,
    cable_of,
    cost_of,
    fail_safe_of,
    gauge_of,
    lock_of,
    reservation_of,
    session_of,
    session_token,
    signed_meter_of,
)
from charger_agent.drivers import budget_of, meant_w
from tangleway.lab.driver_suite.bench_clocks import WireClock

TOKEN = session_token(bytes(16))
"""Token of the session in these tests."""

VALID_FOR_S_MAX = 86_400.0
"""Every driver must accept limits that are valid for this long. [simulated s]"""

FOUND_BY: Mapping[Capability, Callable[[ChargerDriver], object | None]] = {
    Capability.SESSION: session_of,
    Capability.RESERVATION: reservation_of,
    Capability.COST: cost_of,
    Capability.SIGNED_METER: signed_meter_of,
    Capability.STATE_OF_CHARGE: gauge_of,
    Capability.LOCK: lock_of,
    Capability.CABLE: cable_of,
}
"""For each optional capability, the function with which agents look for it in a driver."""

LEAST_SHARE = 0.9
"""Smallest share of the permitted power that a device must use. If it uses less, it counts as
ignoring the limit."""

ABILITIES: Mapping[str, str] = {
    "cut": "the link between driver and device is lost",
    "join": "a lost link comes back",
    "reboot": "the device restarts and has lost its settings",
    "next_car": "another car comes",
    "repeat": "the device's messages come twice, or late",
    "delivered_wh": "more energy flows than the driver counts, as on uncounted phases",
}
"""Optional abilities of a rig, and the situation that each of them tests."""

BACK_S = 300.0
"""Time in which a driver must recover once its device is back. [simulated s]"""

LOOK_S = 5.0
"""Interval between checks whether the driver has recovered. [simulated s]"""


class ChargerRig(ABC):
    """A driver with its test bench.

    Every rig needs the abstract methods. The others are optional, see `ABILITIES`.
    """

    driver: ChargerDriver
    """The driver, already open."""
    power_w_max: int
    """Rated power of the outlet. [W]"""
    fallback_w: int
    """Power that remains when a limit has expired. [W]"""

    @abstractmethod
    async def wait(self, story_s: float) -> None:
        """Let simulated time pass. [s]"""

    @abstractmethod
    async def plug_in(self, demand_w: int) -> None:
        """Plug in a car that asks for this power. [W]"""

    @abstractmethod
    async def unplug(self) -> None:
        """Unplug the car."""

    @abstractmethod
    async def break_down(self) -> None:
        """Make the device report a fault."""

    async def cut(self) -> None:
        """Optional: break the connection between driver and device, as when Wi-Fi fails."""
        self.need("cut")

    async def join(self) -> None:
        """Optional: restore the connection."""
        self.need("join")

    async def reboot(self) -> None:
        """Optional: interrupt the device's power supply; the cable stays plugged in.

        The device loses its limits, its permission to charge and its session. Its energy register
        restarts at zero, unless the device saves it.
        """
        self.need("reboot")

    async def next_car(self) -> None:
        """Optional: unplug the car, and plug in another one that asks for the rated power."""
        self.need("next_car")

    async def repeat(self) -> None:
        """Optional: deliver the device's last message again, and older ones after it."""
        self.need("repeat")

    def delivered_wh(self) -> float | None:
        """Optional: return the energy that has flowed, measured by a separate meter. [Wh]

        The tests compare it with the values of the device and the driver. None if there is no such
        meter.
        """
        return None

    def lacks(self, ability: str) -> bool:
        """Return whether the rig lacks one of the `ABILITIES`."""
        return getattr(type(self), ability) is getattr(ChargerRig, ability)

    def need(self, *abilities: str) -> None:
        """Skip the test if the rig lacks an ability, and report what is not tested."""
        for ability in abilities:
            if self.lacks(ability):
                pytest.skip(f"what happens when {ABILITIES[ability]}: the rig has no {ability}()")

    async def back(self) -> ChargerStatus:
        """Return the driver's first status after the device was offline."""
        for _ in range(int(BACK_S / LOOK_S)):
            try:
                return await self.driver.status()
            except DriverError:
                await self.wait(LOOK_S)
        return await self.driver.status()

    async def flowed_wh_in(self, story_s: float) -> float:
        """Return the energy that really flows during a given simulated time. [Wh]

        Also check that the driver counts the same. Without a meter beside the device, the driver's
        count is returned.
        """
        before_wh = self.delivered_wh()
        counted_wh = await self.energy_wh_in(story_s)
        after_wh = self.delivered_wh()
        if before_wh is None or after_wh is None:
            return counted_wh
        flowed_wh = after_wh - before_wh
        assert abs(flowed_wh - counted_wh) <= _step_wh(self.driver) + 1, (
            f"{flowed_wh:.0f} Wh have flowed and the driver has counted {counted_wh} Wh"
        )
        return flowed_wh

    async def charge(self, demand_w: int, *, limit_w: int, valid_for_s: float = 600) -> None:
        """Plug a car in, and start charging at this limit. [W]"""
        await self.plug_in(demand_w)
        if session := session_of(self.driver):
            await session.begin(TOKEN)
        await self.driver.set_limit(limit_w, valid_for_s=valid_for_s)
        await self.driver.enable(True)

    async def energy_wh_in(self, story_s: float) -> int:
        """Return the energy that the meter counts during a given simulated time. [Wh]"""
        before = await self.driver.meter()
        await self.wait(story_s)
        return (await self.driver.meter()).energy_wh - before.energy_wh

    async def energy_wh_after_closing(self, story_s: float) -> int:
        """Close the driver, let time pass, reopen it; return the energy delivered since. [Wh]"""
        before = await self.driver.meter()
        await self.driver.close()
        await self.wait(story_s)
        await self.driver.open()
        return (await self.driver.meter()).energy_wh - before.energy_wh


def _step_wh(driver: ChargerDriver | None) -> int:
    """Return the declared step of a meter, by which its count may be too high or too low."""
    return 1 if driver is None else budget_of(driver).meter_step_wh


def least_w(power_w: int, driver: ChargerDriver | None) -> float:
    """Return the least power to expect at this limit: some devices only use whole amperes. [W]"""
    step_w = budget_of(driver).power_step_w if driver is not None and power_w else 0
    return min(LEAST_SHARE * power_w, power_w - step_w)


def assert_about(
    energy_wh: float, *, power_w: int, story_s: float, driver: ChargerDriver | None = None
) -> None:
    """Fail unless the energy is about what this power delivers in this time."""
    expected_wh = meant_w(power_w) * story_s / 3_600
    least_wh = least_w(power_w, driver) * story_s / 3_600
    assert least_wh - _step_wh(driver) <= energy_wh <= expected_wh + _step_wh(driver), (
        f"{energy_wh:.0f} Wh in {story_s:.0f} s, where {power_w} W make {expected_wh:.0f} Wh"
    )


class ChargerDriverSuite:
    """Tests for the contract in `charger_agent.drivers.contract`."""

    async def test_no_power_flows_after_open(self, rig: ChargerRig) -> None:
        """After `open` no power flows, even if a car is plugged in."""
        status = await rig.driver.status()
        assert (status.connection, status.enabled) == (ConnectionState.AVAILABLE, False)
        assert (status.limit_w, status.fault) == (rig.fallback_w, "")
        await rig.plug_in(rig.power_w_max)
        assert await rig.energy_wh_in(3_600) == 0
        assert (await rig.driver.status()).connection is ConnectionState.CONNECTED

    async def test_capabilities_are_declared(self, rig: ChargerRig) -> None:
        """The driver declares only known capabilities, and has all methods that they require."""
        capabilities = rig.driver.capabilities
        assert all(isinstance(capability, Capability) for capability in capabilities)
        assert {
            capability for capability, find in FOUND_BY.items() if find(rig.driver)
        } == capabilities

    @pytest.mark.parametrize(
        ("demand_share", "limit_share"), [(0.5, 1.0), (1.0, 0.5), (2.0, 1.0), (2.0, 2.0)]
    )
    async def test_power_is_the_lowest_of_demand_limit_and_rating(
        self, rig: ChargerRig, demand_share: float, limit_share: float
    ) -> None:
        """The power is the lowest of the car's demand, the limit and the rated power."""
        demand_w, limit_w = (int(rig.power_w_max * share) for share in (demand_share, limit_share))
        await rig.charge(demand_w, limit_w=limit_w)
        power_w = min(demand_w, limit_w, rig.power_w_max)
        assert (
            least_w(power_w, rig.driver) <= (await rig.driver.meter()).power_w <= meant_w(power_w)
        )
        assert_about(await rig.energy_wh_in(300), power_w=power_w, story_s=300, driver=rig.driver)
        status = await rig.driver.status()
        assert (status.connection, status.enabled) == (ConnectionState.CHARGING, True)
        assert status.limit_w == min(limit_w, rig.power_w_max)

    async def test_a_limit_expires_without_a_command(self, rig: ChargerRig) -> None:
        """When a limit has expired, only the fallback power remains, without any command."""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=60)
        first_wh = await rig.energy_wh_in(600)
        limit_wh = (rig.power_w_max * 60 + rig.fallback_w * 540) / 3_600
        step_wh = _step_wh(rig.driver)
        assert LEAST_SHARE * limit_wh - step_wh <= first_wh <= limit_wh + step_wh
        assert (await rig.driver.status()).limit_w == rig.fallback_w
        assert_about(
            await rig.energy_wh_in(3_600), power_w=rig.fallback_w, story_s=3_600, driver=rig.driver
        )

    @pytest.fixture
    def double_speed(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Let two simulated seconds pass in each real second of a rig's `WireClock`."""
        monkeypatch.setattr(WireClock, "speed", 2.0)

    @pytest.mark.usefixtures("double_speed")
    async def test_a_limit_expires_in_simulated_time(self, rig: ChargerRig) -> None:
        """A driver that takes `valid_for_s` for real seconds keeps its limit for too long."""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=60)
        limit_wh = (rig.power_w_max * 60 + rig.fallback_w * 90) / 3_600
        assert await rig.energy_wh_in(150) <= limit_wh + _step_wh(rig.driver), (
            "valid_for_s is simulated time: measure it with clock.story_s() or clock.sleep_story()"
        )

    async def test_a_limit_is_renewed(self, rig: ChargerRig) -> None:
        """The latest limit counts, with its own validity."""
        half_w = rig.power_w_max // 2
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=600)
        await rig.driver.set_limit(half_w, valid_for_s=120)
        assert_about(await rig.energy_wh_in(100), power_w=half_w, story_s=100, driver=rig.driver)
        await rig.driver.set_limit(half_w, valid_for_s=120)
        assert_about(await rig.energy_wh_in(100), power_w=half_w, story_s=100, driver=rig.driver)

    async def test_a_limit_of_zero_stops_charging(self, rig: ChargerRig) -> None:
        """Zero watts are a valid limit."""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await rig.driver.set_limit(0, valid_for_s=600)
        assert await rig.energy_wh_in(500) == 0
        status = await rig.driver.status()
        assert (status.connection, status.enabled) == (ConnectionState.CONNECTED, True)

    @pytest.mark.parametrize(
        ("power_w", "valid_for_s"),
        [(-1, 60), (1_000, 0), (1_000, -5), (1_000, VALID_FOR_S_MAX * 1.01)],
    )
    async def test_invalid_limits_are_refused(
        self, rig: ChargerRig, power_w: int, valid_for_s: float
    ) -> None:
        """A negative power, or a validity of zero or forever, changes nothing."""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        before = await rig.driver.status()
        with pytest.raises(DriverRefusedError):
            await rig.driver.set_limit(power_w, valid_for_s=valid_for_s)
        assert await rig.driver.status() == before

    async def test_disabling_stops_charging(self, rig: ChargerRig) -> None:
        """Power stops when the outlet is disabled, and returns when it is enabled again."""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        for _ in range(2):
            await rig.driver.enable(False)
        assert await rig.energy_wh_in(60) == 0
        for _ in range(2):
            await rig.driver.enable(True)
        assert_about(
            await rig.energy_wh_in(60), power_w=rig.power_w_max, story_s=60, driver=rig.driver
        )

    async def test_unplugging_stops_charging(self, rig: ChargerRig) -> None:
        """Without a car no power flows."""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        await rig.unplug()
        assert await rig.energy_wh_in(60) == 0
        assert (await rig.driver.status()).connection is ConnectionState.AVAILABLE

    async def test_the_energy_register_never_decreases(self, rig: ChargerRig) -> None:
        """The energy register grows or stays the same, whatever happens in a session."""
        shown = [(await rig.driver.meter()).energy_wh]
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=90)
        for _ in range(3):
            await rig.wait(40)
            shown.append((await rig.driver.meter()).energy_wh)
        await rig.driver.enable(False)
        await rig.unplug()
        shown.append((await rig.driver.meter()).energy_wh)
        await rig.driver.close()
        assert shown == sorted(shown)
        assert shown[-1] > shown[0]

    async def test_a_fault_stops_charging_and_is_reported(self, rig: ChargerRig) -> None:
        """A faulty device delivers no power, reports the reason, and cannot be switched on."""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=VALID_FOR_S_MAX)
        await rig.break_down()
        assert await rig.energy_wh_in(60) == 0
        status = await rig.driver.status()
        assert status.connection is ConnectionState.FAULTED
        assert not status.enabled, "a fault switches the outlet off: report enabled=False"
        assert status.fault
        with pytest.raises(DriverError):
            await rig.driver.enable(True)
        with pytest.raises(DriverError):
            await rig.driver.set_limit(1_000, valid_for_s=60)
        await rig.driver.enable(False)
        assert (await rig.driver.status()).connection is ConnectionState.FAULTED

    async def test_closing_the_driver_stops_charging(self, rig: ChargerRig) -> None:
        """After `close` no power flows; closing again changes nothing."""
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        assert await rig.energy_wh_after_closing(60) == 0
        assert not (await rig.driver.status()).enabled
        for _ in range(2):
            await rig.driver.close()

    async def test_finishing_a_session_stops_charging(self, rig: ChargerRig) -> None:
        """No power flows after the end of a session, and ending a session twice is harmless.

        This test is only for devices that have sessions.
        """
        session = session_of(rig.driver)
        if session is None:
            return
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        assert await rig.energy_wh_in(300 if _step_wh(rig.driver) > 1 else 60) > 0
        for _ in range(2):
            await session.finish(StopReason.CREDIT)
        assert await rig.energy_wh_in(60) == 0
        assert not (await rig.driver.status()).enabled

    async def test_a_limit_expires_while_the_device_is_offline(self, rig: ChargerRig) -> None:
        """If a device cannot be reached, its power limit expires.

        The next car then gets only the fallback power.
        """
        rig.need("cut", "join", "next_car")
        ends = fail_safe_of(rig.driver)
        if ends is not None and ends.dies_by is LimitExpiry.AGENT:
            pytest.skip(
                "what happens without a connection: it continues, according to the driver's"
                " fail_safe; the manual on drivers says what such a device needs"
            )

        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=60)
        before_wh = await self._shown_wh(rig)

        await rig.cut()
        await rig.wait(300)
        await rig.next_car()
        await rig.wait(900)

        after_wh = rig.delivered_wh()
        await rig.join()
        await rig.back()
        if after_wh is None:
            after_wh = await self._shown_by_driver(rig)

        # Of the 1,200 s without a connection, the limit was valid for 60 s.
        limit_wh = (rig.power_w_max * 60 + rig.fallback_w * (1_140 + BACK_S)) / 3_600
        assert after_wh - before_wh <= limit_wh + _step_wh(rig.driver), (
            "the device continues for the next car"
        )

    async def test_the_driver_reconnects_after_a_lost_connection(self, rig: ChargerRig) -> None:
        """No call hangs while the connection is lost.

        After the driver reconnects, the device has its settings again.
        """
        rig.need("cut", "join")
        half_w = rig.power_w_max // 2
        await rig.charge(rig.power_w_max, limit_w=half_w, valid_for_s=VALID_FOR_S_MAX)
        await rig.cut()
        for call in (rig.driver.status, rig.driver.meter):
            with contextlib.suppress(DriverError):
                await call()
        await rig.wait(60)
        await rig.join()
        await self._expect_as_set(rig, half_w)

    async def test_charging_resumes_after_a_limit_expired_offline(self, rig: ChargerRig) -> None:
        """If a limit expires while the connection is lost, the next limit lets the car continue."""
        rig.need("cut", "join")
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=60)
        await rig.cut()
        await rig.wait(600)
        await rig.join()
        await rig.back()
        await self._check_power_returns(rig)

    async def test_charging_resumes_after_a_limit_was_renewed_late(self, rig: ChargerRig) -> None:
        """The car continues to charge after a limit that was renewed too late.

        If it cannot continue, the driver reports why.
        """
        rig.need("delivered_wh")
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=60)
        await rig.wait(600)
        await self._check_power_returns(rig)

    async def test_the_limit_is_restored_after_a_reboot(self, rig: ChargerRig) -> None:
        """After a reboot of the device, the driver restores its limit and lets it continue."""
        rig.need("reboot")
        half_w = rig.power_w_max // 2
        await rig.charge(rig.power_w_max, limit_w=half_w, valid_for_s=VALID_FOR_S_MAX)
        await rig.wait(600)
        await rig.reboot()
        await self._expect_as_set(rig, half_w)

    async def test_a_reboot_does_not_extend_a_limit(self, rig: ChargerRig) -> None:
        """A limit that is restored after a restart still expires at its original time."""
        rig.need("reboot")
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=300)
        await rig.wait(200)
        await rig.reboot()
        await rig.back()
        # The limit has 100 s left of its 300 s.
        limit_wh = (rig.power_w_max * 100 + rig.fallback_w * 1_100) / 3_600
        assert await rig.flowed_wh_in(1_200) <= limit_wh + _step_wh(rig.driver)

    async def test_a_reboot_does_not_start_charging(self, rig: ChargerRig) -> None:
        """A restarted device delivers nothing to a car without a sale."""
        rig.need("reboot")
        await rig.plug_in(rig.power_w_max)
        await rig.reboot()
        assert not (await rig.back()).enabled
        assert await rig.flowed_wh_in(600) == 0

    async def test_the_next_car_needs_a_new_session(self, rig: ChargerRig) -> None:
        """The next car needs a new sale.

        Its energy is measured correctly even if the register restarts at 0.
        """
        rig.need("next_car")
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        first_wh = await rig.flowed_wh_in(300)
        if session := session_of(rig.driver):
            await session.finish(StopReason.BUYER)
        else:
            await rig.driver.enable(False)
        before_wh = (await rig.driver.meter()).energy_wh
        await rig.next_car()
        assert await rig.flowed_wh_in(600) == 0
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        assert_about(
            await rig.flowed_wh_in(300), power_w=rig.power_w_max, story_s=300, driver=rig.driver
        )
        counted_wh = (await rig.driver.meter()).energy_wh - before_wh
        assert counted_wh >= LEAST_SHARE * first_wh - _step_wh(rig.driver)

    async def test_the_meter_counts_all_phases(self, rig: ChargerRig) -> None:
        """Power and register match a meter beside the device, not a single phase."""
        rig.need("delivered_wh")
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max)
        flowed_wh = await rig.flowed_wh_in(300)
        power_w = (await rig.driver.meter()).power_w
        assert_about(flowed_wh, power_w=power_w, story_s=300, driver=rig.driver)

    async def test_repeated_and_late_messages_are_ignored(self, rig: ChargerRig) -> None:
        """A repeated message counts once, and a late message does not replace the current state."""
        rig.need("repeat")
        await rig.charge(rig.power_w_max, limit_w=rig.power_w_max, valid_for_s=3_600)
        shown = [await self._shown_by_driver(rig)]
        for _ in range(3):
            await rig.wait(60)
            await rig.repeat()
            shown.append(await self._shown_by_driver(rig))
        steps_wh = [after - before for before, after in itertools.pairwise(shown)]
        for step_wh in steps_wh:
            assert_about(step_wh, power_w=rig.power_w_max, story_s=60, driver=rig.driver)
        assert (await rig.driver.status()).connection is ConnectionState.CHARGING

    async def _expect_as_set(self, rig: ChargerRig, limit_w: int) -> None:
        """Fail unless the driver reports the limit that was set, or an ended session. [W]"""
        status = await rig.back()
        if status.connection is ConnectionState.AVAILABLE:
            await rig.plug_in(rig.power_w_max)  # a restarted simulation has no car
        if status.stopped is None:
            assert (status.enabled, status.limit_w) == (True, limit_w), "limit not restored"
        else:
            assert not status.enabled, "the device has ended the session"
        power_w = limit_w if status.enabled else 0
        assert_about(await rig.flowed_wh_in(300), power_w=power_w, story_s=300, driver=rig.driver)

    async def _check_power_returns(self, rig: ChargerRig) -> None:
        """Fail unless a new limit lets power flow again, or the driver reports why not."""
        await rig.driver.set_limit(rig.power_w_max, valid_for_s=3_600)
        status = await rig.driver.status()
        if not status.fault and status.stopped is None:
            assert status.enabled, "the limit has ended the power, not the session"
            assert_about(
                await rig.flowed_wh_in(300), power_w=rig.power_w_max, story_s=300, driver=rig.driver
            )

    async def _shown_wh(self, rig: ChargerRig) -> float:
        """Return the delivered energy, measured by a separate meter next to the device. [Wh]

        If there is no such meter, return the energy that the driver reports.
        """
        delivered_wh = rig.delivered_wh()
        return await self._shown_by_driver(rig) if delivered_wh is None else delivered_wh

    async def _shown_by_driver(self, rig: ChargerRig) -> int:
        return (await rig.driver.meter()).energy_wh
