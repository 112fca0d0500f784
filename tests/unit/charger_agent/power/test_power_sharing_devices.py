"""When each kind of device gets a limit, and what it counts for if that fails."""

import asyncio
import math

import pytest

from charger_agent.drivers import MemoryNotes
from charger_agent.drivers.contract import DeviceBudget
from charger_agent.power.outlet_limit import LimitDuration
from charger_agent.power.power_sharing import PowerSharing
from charger_agent.power.power_state import PowerState
from charger_agent.power.wiring import SharedLimit, SiteLimits
from tangleway.runtime import DriverRefusedError, DriverSilentError, pass_turns
from tangleway.runtime.clock import ManualClock
from tests.unit.charger_agent.power.bench import NEVER_EXPIRES, A, Station, Wallbox

SILENT, REFUSED = DriverSilentError("away"), DriverRefusedError("no")
STEPLESS = {"phases": 0, "budget": DeviceBudget()}


def limits_of(site_a):
    return SiteLimits(power=SharedLimit(power_w=site_a * A, outlets=("a", "b")))


class TwoOutlets(PowerSharing):
    """They share 32 A, with limits that last 90 s. A real second is two of the scenario."""

    def __init__(self, a, b=None, *, valid_for_s=90, **options):
        self.a, self.b, self.clock = a, b or Wallbox(), ManualClock(speed=2)
        self.state, self.stuck_reports = PowerState("ab"), []
        super().__init__(
            {"a": self.a, "b": self.b},
            clock=self.clock,
            limits=limits_of(32),
            valid_for_s=valid_for_s,
            ratings_w=dict.fromkeys("ab", 32 * A),
            on_stuck=lambda: self.stuck_reports.append(self.state.stuck_w),
            state=self.state,
            **options,
        )

    async def give(self, **amperes):
        self.plan({name: each * A for name, each in amperes.items()})
        await pass_turns(100)

    async def wait(self, story_s, *, renew=""):
        await self.clock.advance(story_s / 2)
        if renew:
            await self.renew(renew)
            await pass_turns()


@pytest.mark.parametrize(
    ("limit_w", "drawn_w", "lasts_s"),
    [(0, 0, 900), (10_000, 0, 396), (10_000, 10_560, 375), (10_000, 20_000, 360), (200_000, 0, 30)],
)
def test_limit_lasts_as_long_as_the_outlet_needs_to_deliver_a_set_amount_of_energy(
    limit_w, drawn_w, lasts_s
):
    assert LimitDuration(900, 1_100, 30, drawn_w).at_s(limit_w) == lasts_s


@pytest.mark.parametrize(
    ("device", "traits", "due_s"),
    [
        (Wallbox, {}, 1_200),
        (Station, {}, 1_800),
        (Station, {"stepped_down_w": 6 * A}, 900),
        (Station, {"stepped_down_w": 16 * A}, 1_800),
    ],
)
async def test_wallbox_and_station_get_their_power_limit_renewed_at_different_intervals(
    device, traits, due_s
):
    site = TwoOutlets(device(**traits), valid_for_s=3_600)
    await site.wait(100)
    await site.give(a=16)
    await site.wait(due_s - 1, renew="a")
    await site.wait(1)
    await site.give(a=16)
    assert site.a.reported_a == [16]
    await site.renew("a")
    assert site.a.reported_a == [16, 16]


@pytest.mark.parametrize("device", [Wallbox, Station])
async def test_a_limit_of_zero_is_sent_once_for_each_car(device):
    site = TwoOutlets(device())
    assert site.steady_s("a") == 0
    for cars in (1, 2):
        site.forget_limit("a")
        for _ in range(2):
            await site.begin("a")
            await site.wait(100)
        assert (site.a.reported_a, site.steady_s("a")) == ([0] * cars, math.inf)


@pytest.mark.parametrize("device", [Wallbox, Station])
@pytest.mark.parametrize(
    ("traits", "after_s", "share_a", "at_once", "by_renewal"),
    [
        ({}, 1, 20, [20], [20]),
        (STEPLESS, 1, 20, [], []),
        (STEPLESS, 1, 21, [21], [21]),
        (STEPLESS, 1, 18, [18], [18]),
        ({}, 90, 20, [], [20]),
        ({}, 90, 18, [], [18]),
        ({}, 90, 0, [], []),
    ],
)
async def test_limit_change_is_sent_only_if_large_enough_to_matter(
    *, device, traits, after_s, share_a, at_once, by_renewal
):
    site = TwoOutlets(device(**traits))
    await site.give(a=19)
    await site.wait(after_s)
    site.a.has_news.clear()
    await site.give(a=share_a, b=0)
    assert (site.a.has_news.is_set(), site.b.has_news.is_set()) == (True, False)
    assert site.a.reported_a[1:] == at_once
    await site.renew("a")
    assert site.a.reported_a[1:] == by_renewal


@pytest.mark.parametrize(
    ("share_a", "unconfirmed_a", "steady_s"),
    [(19, 0, 80), (20, 0, 80), (21, 0, 0), (18, 0, 0), (19, 20, 0)],
)
async def test_limit_needs_no_update_while_it_is_close_to_the_outlets_share(
    share_a, unconfirmed_a, steady_s
):
    site = TwoOutlets(Wallbox(**STEPLESS, unconfirmed_w=unconfirmed_a * A))
    await site.give(a=19)
    await site.wait(10)
    site.plan({"a": share_a * A})
    assert site.steady_s("a") == steady_s
    await site.close()


async def test_unanswered_limit_is_resent_at_its_outlets_renewal_not_when_power_is_redistributed():
    site = TwoOutlets(Wallbox())
    await site.give(a=10)
    site.a.error = SILENT
    await site.wait(30, renew="a")
    assert site.steady_s("a") == 0
    site.a.error = None
    await site.give(a=8)
    assert site.a.reported_a == [10, 10]
    await site.renew("a")
    assert (site.limit_w("a"), site.reserved_w("a"), site.may_be_back_soon("a")) == (
        8 * A,
        8 * A,
        False,
    )
    await site.wait(90)
    assert site.limit_w("a") == 0


@pytest.mark.parametrize(
    ("device", "traits", "error", "reserved_a"),
    [
        (Wallbox, {}, REFUSED, [10, 0, 0]),
        (Wallbox, {}, SILENT, [20, 20, 0]),
        (Wallbox, {"fail_safe": NEVER_EXPIRES}, REFUSED, [10, 10, 10]),
        (Wallbox, {"fail_safe": NEVER_EXPIRES}, SILENT, [20, 20, 20]),
        (Wallbox, {"fail_safe": NEVER_EXPIRES, "keeps_limits": False}, SILENT, [20, 20, 0]),
        (Station, {"unconfirmed_w": 7 * A}, SILENT, [7, 7, 7]),
    ],
)
async def test_failed_limit_increase_stays_reserved_while_the_device_may_apply_it(
    device, traits, error, reserved_a
):
    site = TwoOutlets(device(**traits))
    await site.give(a=10)
    await site.wait(10)
    site.a.error = error
    await site.give(a=20)
    for seconds, amperes in zip((79, 1, 10), reserved_a, strict=True):
        await site.wait(seconds)
        assert site.reserved_w("a") == amperes * A


@pytest.mark.parametrize(
    ("fail_safe", "after_s", "reserved_a"),
    [(None, 89, 20), (None, 90, 10), (NEVER_EXPIRES, 90, 20)],
)
async def test_higher_of_two_unacknowledged_limits_stays_reserved(fail_safe, after_s, reserved_a):
    site = TwoOutlets(Wallbox(error=SILENT, fail_safe=fail_safe))
    await site.give(a=20)
    await site.give(a=10)
    await site.wait(after_s, renew="a")
    assert site.reserved_w("a") == reserved_a * A
    assert site.state.unexpiring_w == ({"a": 20 * A} if fail_safe else {})


async def test_power_of_a_non_expiring_limit_is_freed_only_if_the_device_answers_130_s_later():
    site = TwoOutlets(Wallbox(fail_safe=NEVER_EXPIRES))
    await site.give(a=20, b=10)
    await site.wait(129)
    assert (site.record_answer("a"), site.reserved_w("a")) == (False, 20 * A)
    await site.wait(1)
    assert [site.record_answer(name) for name in "baa"] == [False, True, False]
    assert site.reserved_w("a") == 0


async def test_power_held_for_a_stations_unconfirmed_limit_goes_to_others_once_it_is_cleared():
    site = TwoOutlets(Station(unconfirmed_w=20 * A))
    await site.give(b=32)
    assert not site.record_answer("a")
    site.a.unconfirmed_w = 0
    assert site.record_answer("a")
    for reported_a in ([], [32]):
        await site.wait(1, renew="b")
        assert site.b.reported_a == reported_a


@pytest.mark.parametrize(("stepped_down_w", "left_a"), [(None, 16), (6 * A, 6), (20 * A, 16)])
async def test_less_power_is_reserved_after_30_minutes_if_the_station_then_lowers_its_own_limit(
    stepped_down_w, left_a
):
    site = TwoOutlets(Station(stepped_down_w=stepped_down_w), valid_for_s=3_600)
    await site.give(a=16)
    for seconds, amperes in ((1_799, 16), (1, left_a)):
        await site.wait(seconds)
        assert site.reserved_w("a") == amperes * A


@pytest.mark.parametrize(("traits", "reported_a"), [({}, [8, 16]), (STEPLESS, [8, 12, 16])])
async def test_outlet_that_does_not_confirm_a_lower_limit_is_reported_until_it_answers(
    traits, reported_a
):
    site = TwoOutlets(Wallbox(), Wallbox(**traits))
    await site.give(a=20, b=8)
    site.a.answers.clear()
    await site.give(a=16, b=16)
    for seconds, reports in ((9, []), (1, [{"a": 20 * A}])):
        await site.wait(seconds, renew="b")
        assert site.stuck_reports == reports
    site.a.answers.set()
    await pass_turns(100)
    assert (site.b.reported_a, site.stuck_reports[1:]) == (reported_a, [{}])


async def test_limit_is_not_raised_while_another_outlet_refuses_its_decrease():
    site = TwoOutlets(Wallbox())
    await site.give(a=20, b=12)
    site.a.error = REFUSED
    await site.give(a=16, b=16)
    assert (site.b.reported_a, site.stuck_reports) == ([12], [{"a": 20 * A}])


@pytest.mark.parametrize(
    ("used_a", "waits", "reported_a"), [(24, False, [8, 16]), (32, True, [16])]
)
async def test_new_car_starts_before_another_is_throttled_if_half_of_its_power_share_is_free(
    used_a, waits, reported_a
):
    site = TwoOutlets(Wallbox(), Wallbox(**STEPLESS))
    await site.give(a=used_a)
    site.a.answers.clear()
    await site.give(a=16, b=16)
    beginning = asyncio.create_task(site.begin("b"))
    await pass_turns(100)
    assert beginning.done() is not waits
    site.a.answers.set()
    await pass_turns(100)
    assert (beginning.done(), site.b.reported_a) == (True, reported_a)


async def test_freed_power_is_reassigned_only_after_the_car_had_time_to_ramp_down():
    site = TwoOutlets(Wallbox())
    await site.give(a=32)
    site.compare("a", 0, is_on=True, at_s=0)
    await site.give(a=16, b=16)
    for seconds, reported_a in ((4, []), (2, [16])):
        await site.wait(seconds, renew="b")
        assert (site.b.reported_a, site.stuck_reports) == (reported_a, [])


async def test_outlet_may_draw_its_failsafe_power_above_its_limit_and_that_power_is_reserved():
    site = TwoOutlets(Wallbox(), fallbacks_w={"a": 10 * A})
    await site.give(a=6)
    assert not site.compare("a", 10 * A, is_on=True, at_s=0, current_a=10)
    assert site.headroom().free_w("b") == 22 * A
    assert (site.steady_s("a"), site.state.stuck_w) == (90, {})


@pytest.mark.parametrize(
    ("device", "then_a", "error", "restored_a"),
    [
        (Wallbox, 11, None, 20),
        (Wallbox, 10, None, 10),
        (Wallbox, 10, SILENT, 20),
        (Wallbox, 30, SILENT, 30),
        (Station, 30, None, 0),
        (Station, 30, SILENT, 20),
    ],
)
async def test_reservation_for_a_changed_limit_is_restored_after_a_crash(
    device, then_a, error, restored_a
):
    notes = MemoryNotes()
    await TwoOutlets(Wallbox(), notes=notes).give(a=20)
    second, third = (TwoOutlets(device(error=error), notes=notes) for _ in range(2))
    await second.restore_limits()
    await second.give(a=then_a)

    await third.restore_limits()
    for seconds, amperes in ((89, restored_a), (1, 0)):
        await third.wait(seconds)
        assert third.reserved_w("a") == amperes * A


async def test_after_a_crash_an_outlet_whose_limits_never_expire_reserves_saved_or_rated_power():
    notes, devices = MemoryNotes(), [Wallbox(fail_safe=NEVER_EXPIRES) for _ in "ab"]
    await TwoOutlets(*devices, notes=notes).give(a=10)
    site = TwoOutlets(*devices, notes=notes)
    assert await site.restore_limits() == ["a", "b"]
    await site.wait(1_000)
    assert [site.reserved_w(name) for name in "ab"] == [10 * A, 32 * A]


@pytest.mark.parametrize(("is_on", "counted_a"), [(True, 32), (False, 0)])
def test_outlet_that_ignores_limits_reserves_its_rated_power_while_on(is_on, counted_a):
    site = TwoOutlets(Wallbox())
    site.compare("a", 0, is_on=is_on, at_s=0)
    site.limit_watch.distrust("a")
    assert (site.reserved_w("a"), site.limit_watch.switched) == (counted_a * A, {"a": is_on})


@pytest.mark.parametrize(("site_a", "reports"), [(20, [{"a": 32 * A}]), (40, [])])
async def test_unconfirmed_lower_limit_is_reported_by_a_timer_only_if_site_capacity_has_dropped(
    site_a, reports
):
    site = TwoOutlets(Wallbox())
    await site.give(a=32)
    site.a.answers.clear()
    site.plan({"a": 20 * A}, limits=limits_of(site_a))
    await pass_turns()
    await site.wait(10)
    await site.close()
    assert (site.stuck_reports, site.clock.sleepers) == (reports, 0)


async def test_power_of_a_limit_sent_but_not_yet_acknowledged_is_withheld_from_other_outlets():
    site = TwoOutlets(Wallbox(fail_safe=NEVER_EXPIRES))
    await site.wait(100)
    site.a.answers.clear()
    await site.give(a=20)
    assert not site.compare("a", 20 * A, is_on=True, at_s=100, current_a=20)
    await site.give(a=10, b=22)
    assert (site.reserved_w("a"), site.a.reported_a, site.b.reported_a) == (20 * A, [20], [])
    site.a.answers.set()
    await pass_turns(100)
    assert site.a.reported_a == [20, 10]


async def test_power_stays_reserved_for_the_longer_lasting_of_two_unacknowledged_limits():
    notes = MemoryNotes()
    site, restarted = (TwoOutlets(Wallbox(error=SILENT), notes=notes) for _ in range(2))
    await site.give(a=20)
    site.set_duration_max("a", 10)
    await site.renew("a")
    await restarted.restore_limits()
    for each in (site, restarted):
        await each.wait(89)
        assert each.reserved_w("a") == 20 * A
