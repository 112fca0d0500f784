"""A feeder reads powers as a building's meter does, and assumes the worst without them."""

import datetime as dt
from contextlib import asynccontextmanager
from zoneinfo import ZoneInfo

import pytest

from tangleway.capacity import QUARTER_S, PowerOptions
from tangleway.extra_settings.grid import CapacityPricing
from tangleway.runtime import ClockSettings, MemoryLink
from tests.support.town.town import Town
from tests.trading.feeder import PRICE, SPEED, feeder, open_feeder

TOPIC = "grid/power"


@asynccontextmanager
async def reporting(**settings):
    """Yield a function that publishes, and returns the free power and the alerts after some time.

    The line has 100 kW, of which 20 kW are the sites' minimums, and 30 kW expected for homes.
    """
    town = Town(speed=SPEED)
    async with (
        town.playing(),
        MemoryLink(town.broker) as sender,
        open_feeder(town, feeder(**settings)) as agent,
    ):

        async def after(payload, wait_s=10):
            await town.clock.sleep_story(10)
            sender.publish(TOPIC, payload)
            await town.clock.sleep_story(wait_s)
            trade = agent.trade
            assert trade.status  # This applies the limit.
            alerts = [each.kind for _, each in agent._runtime.faults.problems()]
            return max(0, trade.free_w(trade.quarters.now())), alerts

        yield after


@pytest.mark.parametrize(
    ("name", "payload", "options"),
    [
        ("others", b"70000.4", {}),
        ("others", b'{"power": 70}', {"path": "power", "unit": "kW"}),
        ("limit", b"60000.0", {}),
    ],
)
async def test_power_is_read_in_any_format_of_a_meter(name, payload, options):
    settings = {f"{name}_topic": TOPIC, f"{name}_format": PowerOptions(**options)}
    async with reporting(**settings) as after:
        assert await after(payload) == (10_000, [])


@pytest.mark.alerts("feeder-input-missing")
@pytest.mark.cures("feeder-input-missing")
@pytest.mark.parametrize(
    ("settings", "good", "safe_w"),
    [
        ({"others_topic": TOPIC}, b"40000", 0),
        ({"limit_topic": TOPIC}, b"90000", 0),
        ({"limit_topic": TOPIC, "failsafe_w": 55_000}, b"90000", 5_000),
    ],
)
async def test_unreadable_or_silent_value_is_unsafe_until_a_power_arrives(settings, good, safe_w):
    unsafe = (safe_w, ["feeder-input-missing"])
    async with reporting(**settings) as after:
        for payload in (b'{"power": 70000}', b"nan", b"unavailable"):
            assert await after(good) == (40_000, [])
            assert await after(payload) == unsafe
        assert await after(good, wait_s=140) == unsafe
        assert await after(good) == (40_000, [])


@pytest.mark.alerts("feeder-input-missing")
@pytest.mark.parametrize(
    ("options", "good", "codes"),
    [
        ({}, b"40000", (b"-9999", b"-1", b"-32768", b"65535", b"-500000", b"4294967295")),
        ({"inverted": True}, b"-40000", (b"-9999", b"9999")),
        ({"unit": "kW"}, b"40", (b"-9999",)),
        ({"phase_paths": ("a", "b")}, b'{"a": 20000, "b": 0}', (b'{"a": -9999, "b": 0}',)),
    ],
)
async def test_error_code_or_impossible_power_is_unsafe(options, good, codes):
    async with reporting(others_topic=TOPIC, others_format=PowerOptions(**options)) as after:
        for code in codes:
            assert await after(good) == (40_000, [])
            assert await after(code) == (0, ["feeder-input-missing"])


async def test_export_may_pass_through_an_error_code_but_not_stay_there():
    async with reporting(others_topic=TOPIC) as after:
        for payload in (b"-120000", b"-120000", b"-9500", b"-9999", b"-10200", b"-9999"):
            assert await after(payload) == (80_000, [])
        assert await after(b"-9999") == (0, ["feeder-input-missing"])


@pytest.mark.alerts("feeder-zone-unknown")
@pytest.mark.cures("feeder-zone-unknown")
async def test_daily_profile_counts_with_its_peak_until_the_zone_is_set():
    assert await kept_for_homes("") == ([60_000, 60_000], ["feeder-zone-unknown"])
    assert await kept_for_homes("Australia/Sydney") == ([45_000, 60_000], [])


async def kept_for_homes(zone):
    """Return the powers at 12:00 and 19:00 in Sydney, and the alerts."""
    settings = feeder(
        others_w=(18_000, 22_000, 45_000, 60_000),
        clock=ClockSettings(),
        pricing=CapacityPricing(price=PRICE, time_zone=zone),
    )
    town = Town(speed=SPEED)
    async with town.playing(), open_feeder(town, settings) as agent:
        await town.clock.sleep_story(10)
        times = (dt.datetime(2027, 7, 1, h, tzinfo=ZoneInfo("Australia/Sydney")) for h in (12, 19))
        quarters = (round(at.timestamp()) // QUARTER_S for at in times)
        alerts = [each.kind for _, each in agent._runtime.faults.problems()]
        return list(map(agent.trade.feeder.others_w, quarters)), alerts
