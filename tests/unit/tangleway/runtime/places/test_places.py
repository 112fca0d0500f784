"""Scenario times become real deadlines, and terms are made of them."""

import pytest

from tangleway.negotiation import OFFER_S, Limits, Needs, Service
from tangleway.runtime import Deadlines, ManualClock, kept_until_s, terms_for
from tangleway.runtime.places.places import CLOSE_S, LATE_S, START_SLACK_S, RecentOffers
from tests.support.dialogues.memories import memory_of
from tests.support.town.shops import tariff

pytestmark = pytest.mark.heavy

SECOND_US = 1_000_000


@pytest.mark.parametrize("speed", [1.0, 60.0])
@pytest.mark.parametrize(("arrives_in_s", "waits_s"), [(-50, 0), (0, 0), (120, 120)])
def test_a_place_is_kept_after_the_arrival(speed: float, arrives_in_s: int, waits_s: int) -> None:
    """Simulated seconds pass faster, delays of programs do not; an arrival gone by is now."""
    clock = ManualClock(speed=speed)
    arrival_us = clock.now_us() + round(arrives_in_s / speed * SECOND_US)
    deadlines = Deadlines.of(clock, arrival_us=arrival_us, kept_s=600)
    left_s = (deadlines.start_by_us - clock.now_us()) / SECOND_US
    assert left_s == pytest.approx((waits_s + 600) / speed + START_SLACK_S)
    assert deadlines.kept_s == pytest.approx(waits_s + 600 + START_SLACK_S * speed)
    assert deadlines.arrives_in_s == pytest.approx(waits_s, abs=0.01)


def test_a_hold_lives_through_the_service_and_the_payment() -> None:
    """From the last possible start to the last voucher, and a node's restart."""
    deadlines = Deadlines.of(ManualClock(speed=60), arrival_us=0, kept_s=0)
    hold_s = (deadlines.hold_until_us(1_200) - deadlines.start_by_us) / SECOND_US
    assert hold_s == pytest.approx(20 + CLOSE_S)


@pytest.mark.parametrize(("outage_s", "longer_s"), [(0, 0), (172_800, 172_800)])
def test_a_hold_outlives_an_outage(outage_s: int, longer_s: int) -> None:
    """However long the ledger may be away, the last voucher is still worth its money."""
    clock = ManualClock()
    short = Deadlines.of(clock, arrival_us=0, kept_s=0)
    long = Deadlines.of(clock, arrival_us=0, kept_s=0, outage_s=outage_s)
    assert long.hold_until_us(60) - short.hold_until_us(60) == longer_s * SECOND_US


@pytest.mark.parametrize("service_s", [86_400, 8 * 86_400])
def test_no_outage_locks_money_for_longer_than_buyers_accept(service_s: int) -> None:
    """A long service leaves less time for one; it is not made shorter itself."""
    clock = ManualClock()
    six_days = Deadlines.of(clock, arrival_us=0, kept_s=0, outage_s=6 * 86_400)
    least_us = Deadlines.of(clock, arrival_us=0, kept_s=0).hold_until_us(service_s)
    until_us = six_days.hold_until_us(service_s)
    assert until_us == max(least_us, clock.now_us() + (7 * 86_400 - 3_600) * SECOND_US)


def test_terms_carry_their_dialogue_and_deadlines() -> None:
    """Both parties, the network and the place stand in them."""
    clock = ManualClock(speed=60)
    memory = memory_of(Service.CHARGE, Needs(energy_wh=1))
    deadlines = Deadlines.of(clock, arrival_us=0, kept_s=600)
    terms = terms_for(
        memory,
        deadlines,
        seller=bytes(32),
        place="left",
        tariff=tariff(energy=1),
        limits=Limits(amount_max=10),
        slice_amount=5,
        service_s=60,
    )
    assert (terms.dialogue, terms.buyer) == (memory.dialogue, memory.partner)
    assert (terms.start_by_us, terms.hold_until_us) == (
        deadlines.start_by_us, deadlines.hold_until_us(60)
    )  # fmt: skip
    until_s = kept_until_s(clock, terms)
    assert until_s == pytest.approx(deadlines.kept_s + LATE_S * 60)


async def test_a_promise_that_is_over_is_kept_no_longer() -> None:
    """A clock past the deadline gives the present, not the past."""
    clock = ManualClock()
    deadlines = Deadlines.of(clock, arrival_us=0, kept_s=0)
    terms = terms_for(
        memory_of(Service.PARK, Needs(time_s=1)),
        deadlines,
        seller=bytes(32),
        place="bay-1",
        tariff=tariff(time=1),
        limits=Limits(amount_max=1),
        slice_amount=1,
        service_s=0,
    )
    await clock.advance(1_000)
    assert kept_until_s(clock, terms) == clock.story_s()


PLACES = ("best", "good", "poor")


async def test_each_caller_is_offered_another_place() -> None:
    """The best first; when all are on offer, the one that was offered the longest ago."""
    clock = ManualClock()
    offers = RecentOffers(clock)
    chosen = []
    for _ in range(5):
        chosen.append(offers.choose(PLACES))
        await clock.advance(1)
    assert chosen == ["best", "good", "poor", "best", "good"]


async def test_an_offer_that_has_expired_counts_no_more() -> None:
    """Then the best is the best again."""
    clock = ManualClock()
    offers = RecentOffers(clock)
    assert offers.choose(PLACES) == "best"
    await clock.advance(OFFER_S)
    assert offers.choose(PLACES) == "best"


async def test_a_buyer_that_bargains_stays_with_its_place() -> None:
    """As long as that is free."""
    offers = RecentOffers(ManualClock())
    assert offers.choose(PLACES) == "best"
    assert offers.choose(PLACES, favourite="best") == "best"
    assert offers.choose(PLACES[1:], favourite="best") == "good"


async def test_no_place_is_none() -> None:
    """A full house has nothing to offer."""
    assert RecentOffers(ManualClock()).choose(()) is None
