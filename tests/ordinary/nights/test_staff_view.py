"""What a garage's staff see: the last 24 hours, planned starts, and why a car is not charging."""

import pytest

from charger_agent.staff import QUARTER_US, SiteEventKind, SiteHistory
from ledger_core import TOKEN, RefusedError
from tangleway.buying import CardBuyer, PurchaseOrder
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.ordinary.nights.staffed_garage import watch
from tests.visits.virtual_time import wait

UNPAID = "waiting for a badge or payment"


@pytest.mark.slow
def test_power_history_of_the_last_day_survives_restarts_and_matches_the_meters():
    stays = [
        Stay(1, "member", 20, 23, 5),
        Stay(2, "member", 34, 36, 12),
        Stay(3, "member", 44.5, 60, 20, ready=55, named_kwh=20, minimum_kwh=0),
    ]
    outages = (Outage(28, "restart", 61), Outage(34.6, "restart", 2), Outage(44.7, "restart", 1))

    async def observe(garage):
        await garage.until(45.1)
        metered_wh = sum(garage.bays[each].kwh for each in (2, 3)) * 1000
        return await garage.ask(), await garage.ask("history", SiteHistory), metered_wh

    options = {"building_w": [4_000], "every_s": 600}
    meter = {"driver": "simulated", "valid_for_s": 900, "options": options}
    view, history, metered_wh = watch(Night(stays, outages), observe, meter=meter)

    ago = {(history.as_of_us - each.start_us) // QUARTER_US for each in history.quarters}
    assert set(range(96)) - ago == {65, 66, 67}, "only the hour of downtime is missing"
    assert history.energy_today_wh == pytest.approx(metered_wh, rel=0.01)
    assert {each.limit_w for each in history.quarters} == {view.limit_w} == {22_080}
    assert history.quarters[0].building_w == view.building_w == 4_000
    assert history.peak_today_w == pytest.approx(15_000, rel=0.02)
    assert (history.first_tries, len(history.revenue)) == (history.started_at_first_try, 7)

    waiting = view.outlets[2]
    assert waiting.why == "starts at 03:00 (low price), ready by 07:00"
    first = next(index for index, power_w in enumerate(history.planned_w) if power_w)
    assert history.as_of_us // QUARTER_US + first == waiting.starts_at_us // QUARTER_US


def test_each_outlet_shows_why_it_is_not_charging_until_the_car_is_unplugged():
    stays = [Stay(outlet, "nobody", 20, 21, 30) for outlet in range(1, 8)]

    async def reasons(garage):
        return [each.why for each in (await garage.ask()).outlets]

    async def observe(garage):
        (garage.site.folder / "members.csv").write_text("name,badge,limit\nFlat 7,04AA0007,0\n")
        await garage.site.town.grant("poor", TOKEN // 100)
        await garage.site.town.grant("rich", 50 * TOKEN)
        await garage.until(20.05)
        garage.bays[1].station.tap(1, "04AA0007")
        garage.bays[2].station.tap(1, "04D2E91A")
        for name, outlet in (("poor", 3), ("poor", 3), ("empty", 4)):
            with pytest.raises(RefusedError, match="top up"):
                await garage.buy(name, outlet)
        with pytest.raises(RefusedError, match="raise the limit"):
            await garage.buy("rich", 5, at_most=TOKEN // 100)
        await garage.buy("rich", 6, for_s=120)
        async with garage.buyer(CardBuyer, "rich") as buyer:
            order = PurchaseOrder(seller=garage.site.name, place="7", energy_wh=1_000)
            await buyer.decline(await buyer.price(order), "the buyer reads first")
        await wait(90)

        seen = await reasons(garage)
        assert seen[:2] == ["refused: monthly limit reached", "refused: unknown badge 04D2E91A"]
        assert seen[2:4] == ["not started: the buyer's balance is too low"] * 2
        assert seen[4].startswith("offer declined: it costs")
        assert seen[5:] == ["stopped by the buyer", UNPAID]
        events = (await garage.ask()).events
        assert "04D2E91A" not in repr(events)
        assert sum((it.kind, it.outlet) == (SiteEventKind.ATTEMPT, "3") for it in events) == 1

        await garage.until(20.7)  # The site has restarted.
        assert await reasons(garage) == [each.removesuffix(" 04D2E91A") for each in seen]

        await garage.until(21.1)
        for stay in stays:
            garage.bays[stay.outlet].plug_in(stay, [])
        await wait(120)
        assert await reasons(garage) == [UNPAID] * 7

    watch(Night(stays, (Outage(20.5, "restart", 1),)), observe)
