"""A site reports a feeder that does not answer, and funds that do not cover a car's energy."""

from types import SimpleNamespace

import pytest

from charger_agent.power.buy_back import BuyBack
from charger_agent.power.grid_connection import connection_alerts
from tangleway.alerts.alert import fault_alerts
from tangleway.capacity import CapacitySource, ImportCapacity


@pytest.mark.alerts("feeder-silent")
async def test_silent_feeder_raises_an_alert_that_names_the_remaining_power(town):
    capacity = ImportCapacity(50_000, clock=town.clock)
    capacity.set(CapacitySource.BOOKED, 30_000, valid_for_s=60, guaranteed_w=11_000)
    capacity.expect_answer(CapacitySource.BOOKED, town.clock.story_s() + 60)
    assert not connection_alerts(capacity, None, None)

    await town.clock.advance(61)

    [alert] = fault_alerts(connection_alerts(capacity, None, None))
    assert (alert.about, alert.kind) == ("feeder", "feeder-silent")
    assert alert.cause.endswith("at most 11 kW together")


@pytest.mark.alerts("funds-low")
async def test_alert_about_low_funds_ends_with_the_next_slice_that_they_cover():
    async def balance():
        return 500

    buy_back = BuyBack({})
    buy_back.runtime = SimpleNamespace(wallet=SimpleNamespace(balance=balance))
    feed = SimpleNamespace(reserved=0)

    assert not await buy_back.reserve(feed, 501)
    assert buy_back.alert.kind == "funds-low"
    assert await buy_back.reserve(feed, 500)
    assert not buy_back.alert
