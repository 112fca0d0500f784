"""Scenario times become real deadlines, and terms are made of them."""

import pytest

from tangleway.negotiation import OFFER_S, Limits, Needs, Service
from tangleway.runtime import Deadlines, kept_until_s, terms_for
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.places.places import CLOSE_S, LATE_S, START_SLACK_S, RecentOffers
from tests.support.dialogues.memories import memory_of
from tests.support.town.shops import tariff

pytestmark = pytest.mark.heavy

SECOND_US = 1_000_000


@pytest.mark.parametrize("speed", [1.0, 60.0])
@pytest.mark.parametrize(("arrives_in_s", "waits_s"), [(-50, 0), (0, 0), (120, 120)])
def test_reservation_deadline_is_arrival_plus_holding_time_plus_slack(
    speed: float, arrives_in_s: int, waits_s: int
) -> None:
    """Simulated time is scaled, the slack is not. An arrival in the past counts as now."""
    clock = ManualClock(speed=speed)
    arrival_us = clock.now_us() + round(arrives_in_s / speed * SECOND_US)
    deadlines = Deadlines.of(clock, arrival_us=arrival_us, kept_s=600)
    left_s = (deadlines.start_by_us - clock.now_us()) / SECOND_US
    assert left_s == pytest.approx((waits_s + 600) / speed + START_SLACK_S)
    assert deadlines.kept_s == pytest.approx(waits_s + 600 + START_SLACK_S * speed)
    assert deadlines.arrives_in_s == pytest.approx(waits_s, abs=0.01)


def test_funds_are_held_until_the_latest_start_plus_the_service_and_settlement_time() -> None:
    """The settlement time allows for a restart of the node."""
    deadlines = Deadlines.of(ManualClock(speed=60), arrival_us=0, kept_s=0)
    hold_s = (deadlines.hold_until_us(1_200) - deadlines.start_by_us) / SECOND_US
    assert hold_s == pytest.approx(20 + CLOSE_S)


@pytest.mark.parametrize(("outage_s", "longer_s"), [(0, 0), (172_800, 172_800)])
def test_hold_is_extended_by_the_tolerated_ledger_outage(outage_s: int, longer_s: int) -> None:
    """The last voucher can then still be settled."""
    clock = ManualClock()
    short = Deadlines.of(clock, arrival_us=0, kept_s=0)
    long = Deadlines.of(clock, arrival_us=0, kept_s=0, outage_s=outage_s)
    assert long.hold_until_us(60) - short.hold_until_us(60) == longer_s * SECOND_US


@pytest.mark.parametrize("service_s", [86_400, 8 * 86_400])
def test_outage_allowance_never_extends_a_hold_beyond_seven_days(service_s: int) -> None:
    """Buyers accept no longer hold. The time for the service itself is never shortened."""
    clock = ManualClock()
    six_days = Deadlines.of(clock, arrival_us=0, kept_s=0, outage_s=6 * 86_400)
    least_us = Deadlines.of(clock, arrival_us=0, kept_s=0).hold_until_us(service_s)
    until_us = six_days.hold_until_us(service_s)
    assert until_us == max(least_us, clock.now_us() + (7 * 86_400 - 3_600) * SECOND_US)


def test_terms_contain_the_session_id_buyer_and_deadlines() -> None:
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


async def test_place_of_an_expired_reservation_is_free_from_now_not_from_a_past_time() -> None:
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


async def test_consecutive_buyers_are_offered_different_places_in_rotation() -> None:
    """The best comes first. When all are on offer, the one offered longest ago is next."""
    clock = ManualClock()
    offers = RecentOffers(clock)
    chosen = []
    for _ in range(5):
        chosen.append(offers.choose(PLACES))
        await clock.advance(1)
    assert chosen == ["best", "good", "poor", "best", "good"]


async def test_preferred_place_is_offered_again_once_the_earlier_offer_for_it_has_expired() -> None:
    clock = ManualClock()
    offers = RecentOffers(clock)
    assert offers.choose(PLACES) == "best"
    await clock.advance(OFFER_S)
    assert offers.choose(PLACES) == "best"


async def test_negotiating_buyer_keeps_its_offered_place_while_that_is_free() -> None:
    offers = RecentOffers(ManualClock())
    assert offers.choose(PLACES) == "best"
    assert offers.choose(PLACES, favourite="best") == "best"
    assert offers.choose(PLACES[1:], favourite="best") == "good"


async def test_nothing_is_offered_without_a_free_place() -> None:
    assert RecentOffers(ManualClock()).choose(()) is None
