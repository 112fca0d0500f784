"""What a car's data means that comes from evcc or other programs."""

import asyncio
import contextlib
import random
from types import SimpleNamespace

import pytest
import structlog
from structlog.testing import capture_logs

from tangleway.devices import DeviceMessage
from tangleway.devices.device_link import matches
from tangleway.runtime.clock import ManualClock
from tests.support.patience import beside
from vehicle_agent.drivers import CarDataOptions, CarValue, MqttCar
from vehicle_agent.drivers.readings import CarState, value_of


class Broker:
    """A broker that passes on what a test publishes about a car."""

    def __init__(self, **options: object) -> None:
        self.clock = ManualClock()
        runtime = SimpleNamespace(
            clock=self.clock, log=structlog.get_logger(), random=random.Random(1)
        )
        self.car = MqttCar(CarDataOptions(**options), runtime)

    def say(self, topic: str, text: str, *, is_retained: bool = False) -> None:
        """Pass on a message, or repeat an earlier one."""
        for topics, receive in self.car._link._handlers:
            if matches(topics, topic):
                receive(DeviceMessage(topic, text.encode(), is_retained))


async def test_value_stays_fresh_when_the_broker_redelivers_it_as_a_retained_message() -> None:
    """The broker repeats retained messages without a time."""
    broker = Broker(plugged="plugged", charging="charging")
    broker.say("charging", "on")
    await broker.clock.advance(60)
    broker.say("charging", "on", is_retained=True)
    assert broker.car.read(CarValue.CHARGING, within_s=60) == 1
    broker.say("charging", "off", is_retained=True)
    assert broker.car.read(CarValue.CHARGING, within_s=60) is None


@pytest.mark.parametrize(
    ("vehicle", "name", "known", "is_ours"),
    [
        ("", "anna", "2", True),
        ("", "", "2", False),
        ("", "", "0", True),
        ("anna", "anna", "2", True),
        ("anna", "ben", "2", False),
        ("anna", "", "0", False),
    ],
)
def test_evcc_values_count_only_if_they_are_about_the_owners_car(
    vehicle: str, name: str, known: str, *, is_ours: bool
) -> None:
    """It reports about any car at its charger."""
    broker = Broker(source="evcc", vehicle=vehicle)
    values = {"vehicleName": name, "connected": "true", "charging": "true", "vehicleSoc": "50"}
    broker.say("evcc/vehicles", known)
    for key, text in values.items():
        broker.say(f"evcc/loadpoints/1/{key}", text)
    expected = [50, 1, 1] if is_ours else [None, None, None]
    assert [broker.car.last(kind) for kind in CarValue] == expected
    broker.say("evcc/loadpoints/1/connected", "false")
    assert broker.car.last(CarValue.PLUGGED) == 0


@pytest.mark.parametrize("text", ["0", "unavailable", "", "101"])
def test_zero_or_invalid_state_of_charge_counts_as_unknown(text: str) -> None:
    """With evcc, 0 stands for a car that does not report its charge."""
    broker = Broker(plugged="plugged", charging="charging", charge="charge")
    broker.say("charge", text)
    assert broker.car.last(CarValue.CHARGE) is None


@pytest.mark.parametrize(
    ("text", "plugged", "charging"),
    [
        ("charging", 1, 1),
        ("Charging", 1, 1),
        ("starting", 1, 1),
        ("charge_in_progress", 1, 1),
        ('"on"', 1, 1),
        ("1.0", 1, 1),
        ("7,4 kW", 1, 1),
        ("connected", 1, 0),
        ("NoPower", 1, 0),
        ("readyForCharging", 1, 0),
        ("Not charging", None, 0),
        ("disconnected", 0, 0),
        ("0.0", 0, 0),
        ("unavailable", None, None),
        ("Laddar", 1, 1),
    ],
)
def test_common_status_texts_map_to_plugged_and_charging_states(text, plugged, charging) -> None:
    broker = Broker(plugged="state", charging="state", words={"laddar": CarState.CHARGING})
    with capture_logs() as lines:
        broker.say("state", text)
    assert broker.car.last(CarValue.PLUGGED) == plugged
    assert broker.car.last(CarValue.CHARGING) == charging
    assert lines == []


@pytest.mark.parametrize("text", ["41", "41.0", "41,0", "41 %", '"41"', " 41%\n"])
def test_state_of_charge_is_parsed_with_percent_sign_comma_or_quotes(text: str) -> None:
    assert value_of(text, CarValue.CHARGE) == 41


def test_arbitrary_text_gives_a_valid_value_or_a_value_error() -> None:
    chance = random.Random(1)
    for _ in range(3_000):
        text = "".join(chance.choices("019.,-%\"' onkW٣e", k=chance.randrange(7)))
        with contextlib.suppress(ValueError):
            assert value_of(text, CarValue.CHARGING) in (None, 0, 1)
        with contextlib.suppress(ValueError):
            assert 0 < (value_of(text, CarValue.CHARGE) or 1) <= 100


def test_unknown_status_text_is_logged_only_once() -> None:
    broker = Broker(plugged="plugged", charging="charging")
    with capture_logs() as lines:
        broker.say("charging", "lädt", is_retained=True)
        broker.say("charging", "lädt")
    assert [(line["topic"], line["word"]) for line in lines] == [("charging", "lädt")]


async def test_topics_without_messages_are_logged_with_a_remedy() -> None:
    broker = Broker(source="home_assistant", plugged="sensor.cable", charging="sensor.state")
    broker.say("homeassistant/sensor/cable/state", "on")
    with capture_logs() as lines:
        await asyncio.gather(broker.car._link.greet(), broker.clock.advance(60))
    [line] = lines
    assert line["event"] == "some of the car's topics are silent"
    assert line["topics"] == ["homeassistant/sensor/state/state"]
    assert "base_topic: homeassistant" in line["remedy"]


async def test_state_of_charge_that_evcc_repeats_from_the_last_plug_in_is_stale() -> None:
    """It is from yesterday, unless it has changed since the cable was plugged in."""
    broker = Broker(source="evcc")

    async def repeat(percent: str) -> float | None:
        for _ in range(3):
            await broker.clock.advance(600)
            broker.say("evcc/loadpoints/1/vehicleSoc", percent)
        return broker.car.read(CarValue.CHARGE, within_s=900)

    broker.say("evcc/vehicles", "0")
    broker.say("evcc/loadpoints/1/connected", "true")
    assert await repeat("80") == 80
    broker.say("evcc/loadpoints/1/connected", "false")
    await repeat("80")
    broker.say("evcc/loadpoints/1/connected", "true")
    assert await repeat("80") is None
    assert await repeat("35") == 35


@pytest.mark.parametrize(("text", "charging"), [("1.0", 0), ("-1", None), ("2", 1), ("0.2", 0)])
def test_configured_numeric_status_codes_are_compared_by_value(
    text: str, charging: int | None
) -> None:
    """A code for "plugged" must not prove a charge because it has a decimal."""
    words = {
        "1": CarState.PLUGGED,
        "-1": CarState.UNKNOWN,
        "0.20": CarState.IDLE,
        "2.0": CarState.CHARGING,
    }
    assert value_of(text, CarValue.CHARGING, words) == charging


@pytest.mark.parametrize(
    ("options", "messages"),
    [
        (
            {"source": "teslamate", "car_id": 2},
            {"teslamate/cars/2/location": '{"latitude": 48.1, "longitude": 11.5}'},
        ),
        (
            {"source": "home_assistant", "latitude": "a.car.latitude", "longitude": "b.east"},
            {"homeassistant/a/car/latitude": "48.1", "homeassistant/b/east/state": "11.5"},
        ),
        ({"root": "car", "latitude": "n", "longitude": "e"}, {"car/n": "48,1", "car/e": "11.5"}),
    ],
)
async def test_retained_position_is_ignored_and_a_live_one_is_used(options, messages) -> None:
    broker = Broker(**options)
    async with beside(broker.car._position.run()):
        for is_retained, location in ((True, None), (False, (48.1, 11.5))):
            for topic, text in messages.items():
                broker.say(topic, text, is_retained=is_retained)
            await broker.clock.advance(1)
            await broker.clock.advance(1)
            assert (broker.car.location if broker.car.is_fresh else None) == location


async def test_teslamate_state_topic_signals_charging_until_charging_state_appears() -> None:
    broker, seen = Broker(source="teslamate"), []
    for key, text in (("state", "charging"), ("charging_state", "Stopped"), ("state", "charging")):
        broker.say(f"teslamate/cars/1/{key}", text)
        seen.append(broker.car.last(CarValue.CHARGING))
    assert seen == [1, 0, 0]
