"""The devices' limits never exceed the site's, whatever fails while they are sent."""

import asyncio
import math
import random
from collections.abc import Coroutine, Mapping
from typing import Any

import pytest

from charger_agent import DriverFaultedError, OutletSettings, SharedLimit
from charger_agent.drivers import Capability, DriverNotes, MemoryNotes
from charger_agent.power.power_sharing import CROWD, FOLLOW_TIMEOUT_S, PowerSharing
from charger_agent.power.power_state import PowerState
from charger_agent.power.site_power import SitePower
from charger_agent.power.wiring import SiteLimits
from charger_agent.settings import CircuitSettings
from tangleway.runtime import DevicePorts
from tangleway.runtime.clock import ManualClock, pass_turns
from tests.support.town.shops import charger


async def share(sharing: PowerSharing, allotments_w: Mapping[str, int], *names: str) -> None:
    """Apply a new plan, and renew the limits of some outlets."""
    sharing.plan(allotments_w)
    await asyncio.gather(*(sharing.renew(name) for name in names))
    await pass_turns()


class Device:
    """A device that accepts limits unless it is broken; all devices log them in one list."""

    def __init__(self, name: str, reported: list[tuple[str, int]]) -> None:
        self.name = name
        self.received = reported
        self.broken = False
        self.asked = 0

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        """Accept a limit."""
        self.asked += 1
        if self.broken:
            raise DriverFaultedError(f"{self.name} is broken")
        self.received.append((self.name, power_w))
        self.valid_for_s = valid_for_s


class Site:
    """Three outlets that share 30 kW, and the limits that they have received."""

    def __init__(self, notes: DriverNotes | None = None, *, lasts_s: float = math.inf) -> None:
        self.clock = ManualClock()
        self.received: list[tuple[str, int]] = []
        self.devices = {name: Device(name, self.received) for name in ("a", "b", "c")}
        self.state = PowerState(self.devices)
        self.sharing = PowerSharing(
            self.devices,  # type: ignore[arg-type]
            clock=self.clock,
            state=self.state,
            limits=SiteLimits(power=SharedLimit(power_w=30_000, outlets=tuple(self.devices))),
            on_stuck=lambda: None,
            valid_for_s=90,
            notes=notes,
            lasts_s=lambda _power_w: lasts_s - self.clock.story_s(),
        )

    async def share(self, renewed: str = "", **allotments_w: int) -> list[tuple[str, int]]:
        """Apply a plan, and return the limits that the devices received."""
        self.received.clear()
        await share(self.sharing, allotments_w, *([renewed] if renewed else allotments_w))
        return list(self.received)


@pytest.fixture
async def site() -> Site:
    """Return a site that has sent no limits yet."""
    return Site()


async def test_lower_limits_are_sent_before_higher_ones(site: Site) -> None:
    """So the sum of the limits never exceeds the site's power."""
    assert await site.share(a=20_000, c=10_000) == [("a", 20_000), ("c", 10_000)]
    assert await site.share(a=10_000, b=10_000, c=10_000) == [("a", 10_000), ("b", 10_000)]


async def test_an_unchanged_limit_is_sent_only_for_renewal(site: Site) -> None:
    """A limit is renewed after a third of its duration; a limit of 0 is never renewed."""
    await site.share(a=20_000, b=0)
    assert await site.share("a", a=20_000, b=0) == []
    await site.clock.advance(31)
    assert await site.share("b", a=20_000, b=0) == []
    assert await site.share("a", a=20_000, b=0) == [("a", 20_000)]


async def test_update_for_another_outlet_can_lower_an_outlets_limit_but_does_not_renew_it(
    site: Site,
) -> None:
    """Another session's message only sends it a lower limit."""
    site.sharing.set_duration_max("a", 10)
    await site.share("a", a=20_000, b=10_000)
    await site.clock.advance(9)
    assert await site.share("b", a=0, b=10_000) == [("a", 0)]
    await site.share("a", a=20_000, b=10_000)
    await site.clock.advance(4)
    assert await site.share("a", a=20_000, b=10_000) == [("a", 20_000)]


async def test_a_broken_outlet_does_not_affect_the_others(site: Site) -> None:
    """Its fault is recorded, and the others get their limits."""
    site.devices["a"].broken = True
    assert await site.share(a=10_000, b=10_000, c=10_000) == [("b", 10_000), ("c", 10_000)]
    assert site.state.limit_faults == {"a": "a is broken"}
    site.devices["a"].broken = False
    assert await site.share(a=10_000, b=10_000, c=10_000) == [("a", 10_000)]
    assert site.state.limit_faults == {}


async def test_power_stays_reserved_if_a_limit_cannot_be_lowered(site: Site) -> None:
    """No other outlet gets that power until the old limit has expired."""
    await site.share(a=20_000, b=10_000)
    site.devices["a"].broken = True
    assert await site.share(a=0, b=30_000) == []
    await site.clock.advance(90)
    assert await site.share(a=0, b=30_000) == [("b", 30_000)]


async def test_an_offline_outlet_does_not_block_the_others(site: Site) -> None:
    """After its limit has expired, it gets no requests until a car asks for power there."""
    offline = site.devices["a"]
    await site.share("a", a=20_000, b=10_000)
    offline.broken = True
    await site.share("b", a=0, b=10_000)
    assert (offline.asked, set(site.state.limit_faults)) == (2, {"a"})
    await site.clock.advance(91)
    assert await site.share("b", a=0, b=10_000) == [("b", 10_000)]
    assert (offline.asked, site.state.limit_faults) == (2, {})
    offline.broken = False
    assert await site.share("a", a=5_000, b=10_000) == [("a", 5_000)]


class SlowDevice(Device):
    """A device that answers after a delay, and stores the limit that it follows."""

    def __init__(self, name: str, street: "SlowDevices") -> None:
        super().__init__(name, street.received)
        self.street = street
        self.answer_s = street.answer_s
        self.limit_w = 0
        self.until_s = 0.0

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        """Follow a higher limit at once, and a lower one only when answering."""
        clock = self.street.clock
        if power_w > self.limit_w:
            self.limit_w, self.until_s = power_w, clock.story_s() + valid_for_s
        self.street.check()
        await clock.sleep(self.answer_s)
        await super().set_limit(power_w, valid_for_s=valid_for_s)
        self.limit_w, self.until_s = power_w, clock.story_s() + valid_for_s
        self.street.check()


def every(limit: SharedLimit) -> list[SharedLimit]:
    """Return a limit and all below it."""
    return [limit, *(inner for each in limit.below for inner in every(each))]


class SlowDevices:
    """Many outlets whose devices answer after a delay, and a check of their limits."""

    def __init__(self, outlets: int, limit: SharedLimit | None) -> None:
        self.clock = ManualClock()
        self.received: list[tuple[str, int]] = []
        self.answer_s = 0.2
        self.site_power_w = limit.power_w if limit else 100_000
        self.names = [f"{number:03}" for number in range(outlets)]
        self.devices = {name: SlowDevice(name, self) for name in self.names}
        self.limit = limit or SharedLimit(power_w=self.site_power_w, outlets=tuple(self.names))
        self.peak_w = 0
        self.overloads: list[dict[str, int]] = []

    def check(self) -> None:
        """Check that the valid limits have never exceeded the connection or a circuit."""
        now_s = self.clock.story_s()
        limits_w = {
            name: each.limit_w for name, each in self.devices.items() if each.until_s > now_s
        }
        self.peak_w = max(self.peak_w, sum(limits_w.values()))
        if sum(limits_w.values()) > self.site_power_w or any(
            sum(limits_w.get(name, 0) for name in limit.names()) > limit.power_w
            for limit in every(self.limit)
        ):
            self.overloads.append(limits_w)  # An error inside a driver only counts as its fault.
        assert self.overloads == []


class RunningSite(SlowDevices):
    """Outlets of 22 kW under a real `SitePower`, which shares the power again if one is stuck."""

    def __init__(self, outlets: int, limit: SharedLimit | None = None) -> None:
        super().__init__(outlets, limit)
        named = {each: f"circuit{at}" if at else "" for at, each in enumerate(every(self.limit))}
        settings = charger(
            site_power_w=self.site_power_w,
            limit_valid_s=15,
            circuits=tuple(
                CircuitSettings(name=named[each], power_w_max=each.power_w, parent=name)
                for parent, name in named.items()
                for each in parent.below
            ),
            outlets=tuple(
                OutletSettings(name=outlet, power_w_max=22_000, circuit=name)
                for circuit, name in named.items()
                for outlet in circuit.outlets
            ),
        )
        self.site = settings.new_site()
        ports = DevicePorts(clock=self.clock, random=random.Random(1))
        self.power = SitePower(settings, ports, site=self.site, drivers=self.devices, visits=list)

    def request(self, demands_w: Mapping[str, int]) -> None:
        for name, demand_w in demands_w.items():
            self.power.request(self.site.outlets[name], demand_w)

    async def renew_and_wait(self, names: list[str], wait_s: float) -> None:
        for name in names:
            asyncio.ensure_future(self.power.renew(name))  # noqa: RUF006  (ends with its limit)
        await self.clock.advance(wait_s)


class Street(SlowDevices):
    """Outlets under a `PowerSharing`, for which the test makes the plans."""

    def __init__(
        self,
        outlets: int,
        *,
        limit: SharedLimit | None = None,
        fallbacks_w: Mapping[str, int] | None = None,
    ) -> None:
        super().__init__(outlets, limit)
        self.state = PowerState(self.names)
        self.sharing = PowerSharing(
            self.devices,  # type: ignore[arg-type]
            clock=self.clock,
            state=self.state,
            limits=SiteLimits(power=self.limit),
            on_stuck=lambda: None,
            valid_for_s=15,
            fallbacks_w=fallbacks_w,
        )

    def shares(self, cars: int) -> dict[str, int]:
        """Return equal shares for this number of cars. [W]"""
        return dict.fromkeys(self.names[:cars], self.site_power_w // cars)

    async def lasts(self, work: Coroutine[Any, Any, None]) -> float:
        """Return how long something takes. [s]"""
        began_s, task = self.clock.story_s(), asyncio.create_task(work)
        await pass_turns()
        while not task.done():
            await self.clock.advance(0.05)
        await task
        return self.clock.story_s() - began_s

    async def share(self, allotments_w: Mapping[str, int]) -> None:
        """Apply a plan and renew all limits twice, so that increases follow the decreases."""
        for _ in range(2):
            await share(self.sharing, allotments_w, *allotments_w)

    async def fill(self, cars: int) -> None:
        """Let cars charge with new limits."""
        await self.lasts(self.share(self.shares(cars)))


@pytest.mark.heavy
@pytest.mark.parametrize("outlets", [8, 250])
async def test_new_car_at_a_full_site_does_not_delay_the_limit_renewal_of_another_outlet(
    outlets: int,
) -> None:
    """One more car on a full site changes all limits, but a reading waits for one answer."""
    street = Street(outlets)
    await street.fill(outlets - 1)
    await street.clock.advance(6)
    street.received.clear()
    street.sharing.plan(street.shares(outlets))
    assert await street.lasts(street.sharing.renew("000")) == pytest.approx(0.2, abs=0.06)
    assert await street.lasts(street.sharing.begin(street.names[-1])) < 0.5
    assert {name for name, _ in street.received} == set(street.names)
    assert len(street.received) <= outlets + 1


async def test_offline_device_does_not_delay_the_other_outlets_limits() -> None:
    """Its share stays reserved until its limit has expired; the others share the rest at once."""
    street = Street(8)
    await street.fill(7)
    street.devices["003"].answer_s = 1_000.0
    street.sharing.plan(street.shares(8))
    assert await street.lasts(street.sharing.renew("000")) < 0.3
    assert await street.lasts(street.sharing.begin("007")) < 1
    assert street.devices["007"].limit_w == pytest.approx(6 * 1_785, rel=0.01)
    await street.clock.advance(36)
    assert set(street.state.limit_faults) == {"003"}
    await street.lasts(street.sharing.renew("007"))
    assert street.devices["007"].limit_w == 12_500


async def test_power_that_an_outlet_may_deliver_without_a_valid_limit_is_always_reserved() -> None:
    """An outlet without a valid limit may deliver its fallback power at any time."""
    street = Street(3, fallbacks_w={"000": 4_000, "001": 6_000})
    await street.fill(3)
    assert await street.lasts(street.share({"000": 0, "001": 0, "002": 100_000})) < 1
    assert street.devices["002"].limit_w == 90_000
    await street.lasts(street.share({"000": 50_000, "001": 0, "002": 50_000}))
    assert street.devices["000"].limit_w == 44_000


async def test_small_limit_increase_is_sent_only_when_the_limit_is_next_renewed() -> None:
    """If a car leaves a large site, the other devices get no request at once."""
    street = Street(100)
    await street.fill(100)
    street.received.clear()
    await street.lasts(street.share(street.shares(99) | {"099": 0}))
    assert street.received == [("099", 0)]
    await street.clock.advance(5)
    await street.lasts(street.sharing.renew("000"))
    assert street.received[-1] == ("000", 1_010)


def nested_circuits() -> SharedLimit:
    """Return 50 kW for twelve outlets: three directly, and the others on three circuits."""
    names = [f"{number:03}" for number in range(12)]
    groups = [tuple(names[at::4]) for at in range(4)]
    branch = SharedLimit(power_w=15_000, outlets=groups[1])
    feeder = SharedLimit(power_w=30_000, outlets=groups[0], below=(branch,))
    row = SharedLimit(power_w=25_000, outlets=groups[2])
    return SharedLimit(power_w=50_000, outlets=groups[3], below=(feeder, row))


@pytest.mark.parametrize("limit", [None, nested_circuits()], ids=["connection", "circuits"])
@pytest.mark.parametrize("seed", range(3))
async def test_failing_devices_never_overload_the_site(
    seed: int, limit: SharedLimit | None
) -> None:
    """Cars arrive and leave, while devices answer late, never, or with an error."""
    chance, street, was_stuck = random.Random(seed), RunningSite(12, limit), False
    for _ in range(60):
        device = street.devices[chance.choice(street.names)]
        device.broken = chance.random() < 0.3
        device.answer_s = chance.choice([0.0, 0.1, 2.0, 30.0])
        changing = chance.sample(street.names, 4)
        street.request({name: chance.choice([0, 0, 11_000, 22_000]) for name in changing})
        await street.renew_and_wait(chance.sample(street.names, 4), chance.choice([0.1, 1, 7]))
        street.check()
        was_stuck |= bool(street.site.stuck_w)
    await street.clock.advance(60)
    await street.power.close()

    assert was_stuck
    assert 0.8 * street.site_power_w < street.peak_w <= street.site_power_w


async def test_after_a_capacity_drop_other_outlets_make_room_for_an_offline_device() -> None:
    """They get their equal shares back when its limit has expired."""
    street = RunningSite(8)
    street.request(dict.fromkeys(street.names, 22_000))
    for _ in range(4):
        await street.renew_and_wait(street.names, 0.3)
    street.devices["003"].answer_s = 1_000.0
    street.power.share(site_power_w=50_000)
    await pass_turns()
    await street.clock.advance(0.3)
    assert {street.devices[name].limit_w for name in street.names} == {6_250, 12_500}

    await street.clock.advance(FOLLOW_TIMEOUT_S)
    await street.clock.advance(0.3)
    assert street.devices["007"].limit_w == pytest.approx((50_000 - 12_500) / 7, abs=1)
    street.site_power_w = 50_000
    street.check()

    for _ in range(9):
        await street.renew_and_wait(["000"], 7)
    assert street.devices["000"].limit_w == 6_250
    await street.power.close()


async def test_an_increase_waits_only_for_outlets_on_its_circuit() -> None:
    street = Street(4, limit=TREE)
    left_w = {"000": 20_000, "001": 0, "002": 10_000, "003": 0}
    await street.lasts(street.share(left_w))
    street.devices["000"].answer_s = 2.0
    street.received.clear()
    right_w = {"000": 10_000, "001": 10_000, "002": 10_000, "003": 30_000}
    street.sharing.plan(right_w)
    await street.lasts(street.sharing.renew("003"))
    assert street.received == [("003", 30_000)]
    street.sharing.plan(right_w)
    await street.lasts(street.sharing.begin("001"))
    assert street.received == [("003", 30_000), ("000", 10_000), ("001", 10_000)]


TREE = SharedLimit(
    power_w=100_000,
    below=(
        SharedLimit(power_w=20_000, outlets=("000", "001")),
        SharedLimit(power_w=90_000, outlets=("002", "003")),
    ),
)
"""Two circuits behind a connection."""


async def test_saved_limits_stay_reserved_after_a_crash() -> None:
    """An offline outlet keeps its power until its limit expires; one that answers does not."""
    notes = MemoryNotes()
    await Site(notes).share(a=20_000, b=10_000)
    site = Site(notes)
    assert await site.sharing.restore_limits() == ["a", "b"]
    site.sharing.forget_old_limits("b")
    assert await site.share("c", c=30_000) == [("c", 10_000)]
    await site.clock.advance(91)
    assert await site.share("c", c=30_000) == [("c", 30_000)]


async def test_power_of_an_outlet_limited_to_zero_before_a_crash_is_free_after_the_restart() -> (
    None
):
    notes = MemoryNotes()
    before = Site(notes)
    await before.share(a=20_000)
    await before.share(a=0)
    site = Site(notes)
    await site.sharing.restore_limits()
    assert await site.share(c=30_000) == [("c", 30_000)]


async def test_outlet_limits_expire_when_the_sites_booking_of_grid_capacity_ends() -> None:
    """After a crash, the agent could not withdraw power that other sites have booked."""
    site = Site(lasts_s=60)
    await site.share(a=20_000)
    assert site.devices["a"].valid_for_s == 60
    await site.clock.advance(55)
    await site.share(a=20_000)
    assert site.devices["a"].valid_for_s == 10


class CableDevice(Device):
    """A device that reports news, and has a simulated cable if it declares one."""

    is_quiet = True

    def __init__(self, name: str, *, is_simulated: bool) -> None:
        super().__init__(name, [])
        self.capabilities = frozenset({Capability.CABLE} if is_simulated else ())
        self.has_news = asyncio.Event()

    def plug_in(self, demand_w: int) -> None:
        """Do nothing."""

    def unplug(self) -> None:
        """Do nothing."""


class CrowdedSite:
    """Cars that ask for 11 kW, at a site that has 6 kW for each."""

    def __init__(self, count: int, *, is_simulated: bool = True) -> None:
        names = tuple(map(str, range(count)))
        self.devices = {name: CableDevice(name, is_simulated=is_simulated) for name in names}
        state = PowerState(self.devices)
        for name in names:
            state.claims[name].most_w = 11_000
        self.sharing = PowerSharing(
            self.devices,  # type: ignore[arg-type]
            clock=ManualClock(),
            state=state,
            limits=SiteLimits(power=SharedLimit(power_w=count * 6_000, outlets=names)),
            on_stuck=lambda: None,
            valid_for_s=90,
        )

    async def is_woken_by(self, power_w: int) -> bool:
        """Give each car a share, and return whether the first one's sale has news."""
        self.devices["0"].has_news.clear()
        await share(self.sharing, dict.fromkeys(self.devices, power_w))
        return self.devices["0"].has_news.is_set()


async def test_small_changes_at_a_crowded_simulated_site_reach_the_device_without_news() -> None:
    crowd = CrowdedSite(CROWD)
    assert await crowd.is_woken_by(5_000)
    assert crowd.sharing.highest_unread_w("0") == 5_250
    for power_w in (4_900, 4_750, 5_100, 5_250):
        assert not await crowd.is_woken_by(power_w)
        assert crowd.sharing.limit_w("0") == power_w

    assert await crowd.is_woken_by(5_251)
    assert await crowd.is_woken_by(0)
    assert crowd.sharing.highest_unread_w("0") == 0


@pytest.mark.parametrize(("count", "is_simulated"), [(CROWD - 1, True), (CROWD, False)])
async def test_each_change_is_news_at_a_small_or_real_site(count: int, is_simulated: bool) -> None:
    crowd = CrowdedSite(count, is_simulated=is_simulated)
    assert await crowd.is_woken_by(5_000)
    assert await crowd.is_woken_by(4_999)
    assert crowd.sharing.highest_unread_w("0") == 4_999


async def test_answers_to_a_common_rise_do_not_check_all_other_outlets_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    crowd = CrowdedSite(CROWD)
    await crowd.is_woken_by(4_000)
    checked: list[str] = []
    send_if_due = crowd.sharing._send_if_due

    def record(name: str) -> None:
        checked.append(name)
        send_if_due(name)

    monkeypatch.setattr(crowd.sharing, "_send_if_due", record)
    await crowd.is_woken_by(5_000)
    assert sorted(checked) == sorted(crowd.devices)
    assert {crowd.sharing.limit_w(name) for name in crowd.devices} == {5_000}
