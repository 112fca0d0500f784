"""Mistakes in the set-up of a building's meter raise an alert, and healthy meters raise none."""

import asyncio
import json
import random
from contextlib import asynccontextmanager
from unittest.mock import patch

import pytest
from structlog.testing import capture_logs

from charger_agent.power.grid_connection import connection_alerts
from tangleway.capacity import BuildingMeter, ConnectionSetup, ImportCapacity, MeterSettings
from tangleway.runtime import MemoryJournal, end_tasks, pass_turns
from tangleway.runtime.clock import ManualClock
from tests.support.chargers import mqtt_site
from tests.support.chargers.memory_broker import MemoryBroker, cut_client

PHASES = ["l1", "l2", "l3"]
TOO_LOW = "it has never shown more than"


class Site:
    """A meter behind the `mqtt` driver, and cars that draw `cars_w`."""

    def __init__(self, options, *, connection_w=17_250, phases=3, journal=None, **keys):
        supply = {"phase_v": keys.pop("phase_v")} if "phase_v" in keys else {}
        self.broker, self.clock, self.cars_w = MemoryBroker(), ManualClock(), 0
        self.capacity = ImportCapacity(connection_w, clock=self.clock)
        options = {"broker": mqtt_site.URL, "topic": "meter", **options}
        self.meter = BuildingMeter(
            MeterSettings(options=options, **keys),
            self.capacity,
            setup=ConnectionSetup(options=options, clock=self.clock, random=random.Random(1)),
            outlets_w=lambda: self.cars_w,
            journal=journal,
            phases=phases,
            **supply,
        )

    async def send(self, report, *, topic="meter", for_s=30):
        for _ in range(for_s // 30):
            self.broker.take(topic, json.dumps(report).encode())
            await pass_turns()
            await self.clock.advance(30)


@asynccontextmanager
async def running(options=(), **keys):
    site = Site(dict(options), **keys)
    with (
        patch("tests.support.chargers.memory_broker.LATENCY_S", 0),
        patch("tangleway.devices.device_link.client_of", site.broker.client_of),
        patch("tangleway.devices.device_link.cut_client", cut_client),
    ):
        task = asyncio.create_task(site.meter.run())
        for _ in range(50):  # The driver connects.
            await asyncio.sleep(0)
        try:
            yield site
        finally:
            await end_tasks(task)


@pytest.mark.parametrize("watts", [(920, 0, 0), (0, 0, 920), (500, 420), (920,)])
async def test_meter_channels_are_summed_on_a_single_phase_supply(watts):
    async with running({"phase_paths": PHASES[: len(watts)]}, phases=1) as site:
        await site.send(dict(zip(PHASES, watts, strict=False)))
        assert (site.capacity.power_w(), site.meter.fault) == (17_250 - 920, "")


@pytest.mark.parametrize(
    ("paths", "words"),
    [(["l1"], "only 1 of"), (["l1", "l2"], "only 2 of"), (["l1", "l1", "l3"], "only 2 of")],
)
@pytest.mark.parametrize("driver", ["mqtt", "http"])
def test_three_phase_meter_with_fewer_than_three_phase_paths_reports_a_fault(driver, paths, words):
    place = {"mqtt": {"topic": "meter"}, "http": {"url": "http://127.0.0.1/meter"}}[driver]
    options, clock = {"phase_paths": paths, **place}, ManualClock()
    meter = BuildingMeter(
        MeterSettings(driver=driver, options=options),
        ImportCapacity(17_250, clock=clock),
        setup=ConnectionSetup(options=options, clock=clock, random=random.Random(1)),
        outlets_w=lambda: 0,
    )
    assert words in meter.fault
    assert "`phase_paths`" in meter.fault


@pytest.mark.parametrize(
    ("shown", "keys"),
    [
        (14.5, {}),
        (0, {}),
        (-100, {}),
        (180.5, {"connection_w": 173_000}),
        (3.5, {"counts_outlets": False}),
    ],
    ids=["kilowatts", "zeros", "100 W", "kilowatts at a large site", "without the outlets"],
)
async def test_implausibly_low_readings_raise_an_alert_after_215_s_of_charging(shown, keys):
    async with running(**keys) as site:
        for cars_w, for_s in ((1_000, 360), (1_400, 120), (0, 60), (11_000, 60)):
            site.cars_w = cars_w
            await site.send(shown, for_s=for_s)
        assert site.meter.fault == ""

        await site.send(shown, for_s=90)
        assert site.meter.fault.startswith(TOO_LOW)
        assert "`unit` and its `path`" in site.meter.fault
        await site.send(14_500)
        assert site.meter.fault == ""


@pytest.mark.parametrize("fuse_a", [25, 63, 250, 1_000])
@pytest.mark.parametrize("voltage_v", [120, 230])
async def test_amperes_read_as_watts_raise_an_alert_at_any_size_of_connection(fuse_a, voltage_v):
    connection_w = 3 * fuse_a * voltage_v
    async with running({"phase_paths": PHASES}, connection_w=connection_w) as site:
        site.cars_w = connection_w // 2
        await site.send(dict.fromkeys(PHASES, 1.4 * fuse_a), for_s=360)
        assert site.meter.fault.startswith(TOO_LOW)

        await site.send(dict.fromkeys(PHASES, fuse_a * voltage_v))
        assert site.meter.fault == ""


async def test_home_battery_that_keeps_the_meter_around_zero_is_not_taken_for_amperes():
    async with running(phase_v=230) as site:
        site.cars_w = 11_000
        for shown_w in (151, 40, -30, 120, 60, 5) * 4:
            await site.send(shown_w)
        assert (site.meter.fault, site.capacity.power_w()) == ("", 17_250 - 120)


@pytest.mark.parametrize(
    ("paths", "shown", "limit_w"),
    [
        (PHASES, 3.0, 8_250),
        (PHASES, -3.0, 8_250),
        (PHASES, 15, 6_450),
        (PHASES[:1], 40, 4_140),
        (PHASES, 0, 4_140),
        (PHASES, 200, 16_650),
    ],
    ids=["kilowatts", "reversed kilowatts", "amperes", "one current", "zeros", "watts"],
)
async def test_low_value_counts_in_the_largest_unit_that_it_can_have(paths, shown, limit_w):
    options = {"phase_paths": paths} if paths == PHASES else {"path": paths[0]}
    async with running(options) as site:
        await site.send(dict.fromkeys(paths, shown))
        assert site.capacity.power_w() == limit_w


@pytest.mark.parametrize("silent_w", [0, 2_000])
async def test_meter_that_shows_only_zeros_while_a_car_charges_leaves_silent_w(silent_w):
    async with running(silent_w=silent_w) as site:
        site.cars_w = 4_140
        await site.send(0, for_s=240)
        assert site.capacity.power_w() == silent_w
        assert site.meter.fault.startswith(TOO_LOW)

        site.cars_w = 0
        await site.send(400)
        assert (site.capacity.power_w(), site.meter.fault) == (17_250 - 400, "")


async def test_meter_with_a_missing_phase_counts_as_silent():
    async with running({"phase_paths": PHASES[:2]}, silent_w=4_200) as site:
        await site.send(dict.fromkeys(PHASES, 900))
        assert site.capacity.power_w() == 4_200
        alert = connection_alerts(site.capacity, site.meter, None)["building meter"]
        assert "only 2 of the supply's 3 phases" in alert
        assert alert.endswith("the outlets get at most 4.2 kW together")


async def test_meter_without_the_outlets_may_show_a_few_watts_once_it_has_shown_a_load():
    journal = MemoryJournal()
    async with running(counts_outlets=False, journal=journal) as site:
        await site.send(400)
    async with running(counts_outlets=False, journal=journal) as site:
        site.cars_w = 11_000
        await site.send(45, for_s=360)
        assert (site.meter.fault, site.capacity.power_w()) == ("", 17_250 - 45)


async def test_time_without_readings_does_not_count_toward_the_low_reading_alert():
    async with running() as site:
        site.cars_w = 4_200
        await site.clock.advance(600)
        await site.send(3, for_s=60)
        assert site.meter.fault == ""


@pytest.mark.parametrize("first_w", [101, -101])
@pytest.mark.parametrize(("options", "is_new"), [({}, False), ({"inverted": True}, True)])
async def test_zero_readings_raise_no_alert_once_the_meter_has_shown_power_even_after_a_restart(
    first_w, options, is_new
):
    async with running(journal=(journal := MemoryJournal())) as site:
        await site.send(first_w)
        site.cars_w = 3_700
        await site.send(0, for_s=360)
        assert site.meter.fault == ""

    async with running(options, journal=journal) as site:
        site.cars_w = 3_700
        await site.send(0, for_s=360)
        assert site.meter.fault.startswith(TOO_LOW) == is_new
        assert site.capacity.power_w() == (0 if is_new else 17_250)


@pytest.mark.parametrize("channels", [(0, 1, 2), (0, 1, 0, 1)])
async def test_meter_is_ignored_while_its_wildcard_mqtt_topic_matches_several_channels(channels):
    async with running({"topic": "emeter/+/power"}, silent_w=4_200) as site:
        await site.send(900, topic="emeter/0/power", for_s=60)
        for channel in channels:
            await site.send(900, topic=f"emeter/{channel}/power")
        assert (site.capacity.power_w(), site.meter.building_w) == (4_200, None)
        alert = connection_alerts(site.capacity, site.meter, None)["building meter"]
        assert "such as 'emeter/0/power' and 'emeter/1/power'" in alert
        assert alert.endswith("the outlets get at most 4.2 kW together")

        await site.send(900, topic="emeter/1/power", for_s=930)
        assert site.capacity.power_w() == 17_250 - 900
        assert connection_alerts(site.capacity, site.meter, None) == {}


@pytest.mark.parametrize("stray", [99_000, -5_000, "offline"])
@pytest.mark.parametrize("before_s", [30, 300])
async def test_one_stray_message_matching_the_meters_wildcard_topic_does_not_change_the_limit(
    stray, before_s
):
    async with running({"topic": "emeter/+/power"}) as site:
        await site.send(900, topic="emeter/0/power", for_s=before_s)
        for value, topic in ((stray, "emeter/test/power"), (900, "emeter/0/power")):
            await site.send(value, topic=topic)
            assert site.capacity.power_w() == 17_250 - 900
            assert connection_alerts(site.capacity, site.meter, None) == {}


async def test_stray_first_message_matching_the_wildcard_topic_does_not_displace_the_real_meter():
    async with running({"topic": "emeter/+/power"}) as site:
        await site.send(5, topic="emeter/test/power")
        await site.send(900, topic="emeter/0/power", for_s=60)
        assert (site.capacity.power_w(), site.meter.fault) == (17_250 - 900, "")


async def test_log_names_the_json_path_missing_from_a_meter_report():
    with capture_logs() as logs:
        async with running({"phase_paths": PHASES}, phases=1) as site:
            await site.send({"l1": 920})
    reason = "the report has no number at 'l2': check the option `phase_paths`"
    assert reason in [each.get("reason") for each in logs]
