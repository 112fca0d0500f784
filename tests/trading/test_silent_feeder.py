"""A site knows a feeder that has stopped answering from a booking that ends as planned."""

from contextlib import asynccontextmanager

from charger_agent.power.grid_connection import connection_alerts
from charger_agent.settings import BookingSettings
from tangleway.capacity import QUARTER_S, ImportCapacity
from tangleway.extras.grid.buyer import CapacityBuyer
from tangleway.runtime import AgentSettings, ClockSettings
from tests.support.patience import beside
from tests.support.town.town import LEDGER, Town
from tests.trading.feeder import SPEED, feeder, open_feeder

ALERT = "it does not answer, so the outlets get at most 10 kW together"


@asynccontextmanager
async def booking_site(needs_w):
    """Yield a town, a site's capacity, and a function that collects its alerts for some time."""
    town = await Town.of("north", speed=SPEED)
    clock = ClockSettings(speed=SPEED)
    settings = AgentSettings(
        name="north", network="town", key_file="unused", ledger=LEDGER, clock=clock
    )
    capacity = ImportCapacity(80_000, clock=town.clock)

    async def alerts(for_s):
        seen = set()
        for _ in range(int(for_s) // 10):
            await town.clock.sleep_story(10)
            seen.update(connection_alerts(capacity, None, None).items())
        return {(name, text.partition(":")[0]) for name, text in seen}

    async with town.playing(), town.runtime(settings, "charger") as runtime:
        booking = BookingSettings(feeder="street", minimum_w=10_000)
        buyer = CapacityBuyer(booking, runtime, capacity=capacity, needs_w=lambda _: needs_w)
        yield town, capacity, alerts, buyer


async def until_booked(capacity):
    while capacity.power_w() == 10_000:
        await capacity.changed()


async def test_a_booking_that_ends_as_planned_raises_no_alert():
    needs_w = [30_000]
    async with (
        booking_site(needs_w) as (town, capacity, alerts, buyer),
        open_feeder(town, feeder()),
        beside(buyer.run()),
    ):
        await until_booked(capacity)
        needs_w[:] = []
        assert await alerts(1.5 * QUARTER_S) == set()
        assert capacity.power_w() == 10_000


async def test_a_feeder_that_is_sold_out_raises_no_alert():
    async with (
        booking_site([30_000]) as (town, capacity, alerts, buyer),
        open_feeder(town, feeder(others_w=(80_000,))),
        beside(buyer.run()),
    ):
        assert await alerts(QUARTER_S) == set()
        assert capacity.power_w() == 10_000


async def test_a_feeder_that_is_missing_or_vanishes_raises_an_alert_until_it_answers():
    async with booking_site([30_000] * 4) as (town, capacity, alerts, buyer), beside(buyer.run()):
        assert await alerts(QUARTER_S) == {("feeder", ALERT)}
        async with open_feeder(town, feeder()):
            await until_booked(capacity)
            assert await alerts(300) == set()
        assert await alerts(QUARTER_S) == {("feeder", ALERT)}
        assert capacity.silent_sources
