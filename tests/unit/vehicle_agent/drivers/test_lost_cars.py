"""What a source's messages mean when it has lost its car, and when that is an alert."""

from random import Random
from types import SimpleNamespace

import pytest
import structlog

from tests.ordinary.days.sources import CarBroker
from vehicle_agent.drivers import CarDataOptions, CarSignals, CarValue, GpsdReceiver, MqttCar

MINUTE, HOUR, DAY = 60, 3_600, 86_400

TOPICS = {"plugged": "plugged", "charging": "charging"}
TESLA = {"source": "teslamate"}
EVCC = {"source": "evcc", "vehicle": "id3"}
ASSISTANT = {"source": "home_assistant", "plugged": "sensor.cable", "charging": "sensor.flow"}

PREFIXES = {
    "mqtt": "",
    "teslamate": "teslamate/cars/1/",
    "evcc": "evcc/loadpoints/1/",
    "home_assistant": "homeassistant/sensor/",
}


class Source:
    """A source with its broker. It is its own clock."""

    def __init__(self, options, patch):
        self.broker, self.now_s = CarBroker(), 10**9
        patch.setattr("vehicle_agent.drivers.mqtt_car.DeviceLink", lambda *_, **__: self.broker)
        data = CarDataOptions(**options)
        runtime = SimpleNamespace(clock=self, log=structlog.get_logger(), random=Random(1))
        self.car, self._prefix = MqttCar(data, runtime), PREFIXES[data.source]
        self.car.look_interval_s = data.look_interval_s

    def now_us(self):
        return self.now_s * 10**6

    def send(self, values):
        for key, value in values.items():
            self.broker.publish(self._prefix + key, value)

    def repeat(self, values, seconds, *, every_s=30):
        """Send the same values for some time; return the problems that were seen."""
        problems = set()
        for _ in range(seconds // every_s):
            self.now_s += every_s
            self.send(values)
            if values and self._prefix.startswith("evcc"):
                self.broker.publish("evcc/updated", self.now_s)
            problems.add(self.car.source_problem)
        return problems - {""}

    @property
    def span_s(self):
        return (self.car.plugged_us - self.car.without_cable_us) // 10**6


@pytest.fixture
def source_with(monkeypatch):
    return lambda options: Source(options, monkeypatch)


@pytest.mark.parametrize(
    ("options", "first", "repeated"),
    [
        (TESLA, {"plugged_in": False, "state": "asleep"}, {"healthy": True}),
        (TESLA, {"plugged_in": True, "state": "offline"}, {"healthy": True}),
        (TESLA, {"state": "asleep"}, {"healthy": True}),
        (EVCC, {}, {"connected": False, "vehicleName": "", "vehicleSoc": 0}),
        (EVCC, {}, {"connected": True, "vehicleName": "id3", "vehicleSoc": 0}),
        (ASSISTANT, {"cable/state": "off", "flow/state": "unavailable"}, {}),
        (TOPICS, {"plugged": False}, {}),
        (TOPICS, {"plugged": "asleep"}, {}),
        (TOPICS, {"plugged": "offline"}, {}),
        (TOPICS, {}, {}),
    ],
)
def test_a_car_that_sleeps_for_three_days_raises_no_alert(source_with, options, first, repeated):
    source = source_with(options)
    source.send(first)
    assert source.repeat(repeated, 3 * DAY, every_s=10 * MINUTE) == set()


def test_retained_health_message_of_an_older_teslamate_raises_no_alert(source_with):
    source = source_with(TESLA)
    source.broker._retained["teslamate/cars/1/healthy"] = b"true"
    source.broker.connect()
    assert source.repeat({}, 3 * DAY, every_s=HOUR) == set()


@pytest.mark.parametrize(
    ("options", "failure", "cause", "repair"),
    [
        (TESLA, {"healthy": False}, "signed in to Tesla", {"healthy": True}),
        (TESLA, {}, "TeslaMate runs", {"healthy": True}),
        (EVCC, {"connected": ""}, "evcc runs", {"connected": False}),
        (EVCC, {"connected": False}, "evcc/updated", {"connected": False}),
        (ASSISTANT, {"cable/state": "unavailable"}, "is signed in", {"cable/state": "off"}),
        (ASSISTANT, {}, "mqtt_statestream", {"cable/state": "off"}),
        (TOPICS, {"plugged": "unknown"}, 'plugged is "unknown"', {"plugged": "idle"}),
    ],
)
def test_hour_without_car_data_raises_an_alert_with_its_cause(
    source_with, options, failure, cause, repair
):
    source = source_with(options)
    source.send(failure)
    assert source.repeat({}, HOUR - 30) == set()
    (problem,) = source.repeat({}, 30)
    assert cause in problem
    assert source.repeat(repair, 30) == set()


@pytest.mark.parametrize(
    ("line", "is_alert"),
    [
        (b'{"class":"DEVICES","devices":[]}', True),
        (b'{"class":"DEVICES","devices":[{"class":"DEVICE","path":"/dev/ttyACM0"}]}', False),
        (b'{"class":"TPV","mode":1}', False),
    ],
)
def test_gpsd_raises_an_alert_without_a_receiver_but_not_without_a_fix(source_with, line, is_alert):
    clock = source_with(TOPICS)
    signals = CarSignals(clock)
    receiver = GpsdReceiver("", signals, SimpleNamespace(clock=clock, log=None))
    receiver.take(b'{"class":"DEVICES","devices":[]}')
    clock.now_s += HOUR
    receiver.take(line)
    assert ("no receiver" in signals.source_problem) is is_alert


@pytest.mark.parametrize(
    ("state", "seconds", "delay_s", "span_s"),
    [
        ("asleep", HOUR, 0, 30),
        ("offline", HOUR, 0, HOUR + 30),
        ("offline", HOUR, 30, HOUR + 60),
        ("offline", HOUR, 300, 30),
        ("offline", DAY, 0, 12 * HOUR),
    ],
)
def test_teslamate_heartbeat_is_no_evidence_that_an_offline_car_was_still_unplugged(
    source_with, state, seconds, delay_s, span_s
):
    source = source_with(TESLA)
    source.send({"plugged_in": False, "state": state})
    source.repeat({"healthy": True}, seconds)
    source.send({"state": "online"})
    source.repeat({"healthy": True}, delay_s)
    source.now_s += 30
    source.send({"plugged_in": True})
    assert source.span_s == span_s


def test_state_of_charge_reports_are_no_evidence_that_the_car_was_still_unplugged(source_with):
    source = source_with(TOPICS | {"charge": "charge"})
    source.send({"plugged": False})
    source.send({"plugged": "unknown"})
    source.repeat({"charge": 50}, HOUR)
    source.send({"plugged": True})
    assert source.span_s == HOUR


def test_last_charging_state_survives_a_data_gap_but_not_an_unplug(source_with):
    source = source_with(TOPICS)
    source.send({"plugged": True, "charging": True})
    source.send({"charging": "unavailable"})
    assert (source.car.last(CarValue.CHARGING), source.car.current(CarValue.CHARGING)) == (1, None)
    source.send({"plugged": False})
    assert source.car.last(CarValue.CHARGING) is None


@pytest.mark.parametrize(("name", "last", "is_unknown"), [("", 0, True), ("golf", None, False)])
def test_values_of_another_car_are_ignored_after_evcc_restarts(source_with, name, last, is_unknown):
    source = source_with(EVCC)
    source.send({"vehicleName": "id3", "connected": True, "charging": False})
    source.send({"vehicleName": "", "connected": "", "charging": ""})
    source.send({"vehicleName": name, "connected": True, "charging": True})
    assert source.car.last(CarValue.CHARGING) == last
    assert source.car.is_unknown(CarValue.CHARGING) is is_unknown


def test_plugged_in_car_counts_as_someone_elses_if_evcc_cannot_identify_it_in_five_minutes(
    source_with,
):
    source = source_with(EVCC)
    source.repeat({"connected": True, "vehicleName": ""}, 5 * MINUTE)
    assert source.car.other_car == ""
    source.now_s += 30
    assert "has not recognised" in source.car.other_car


def test_charging_state_is_unknown_while_evcc_has_not_identified_the_car(source_with):
    source = source_with(EVCC)
    source.send({"vehicleName": "", "connected": True, "charging": True})
    assert source.car.is_unknown(CarValue.CHARGING)


@pytest.mark.parametrize(
    ("options", "topic", "words", "is_lost"),
    [
        (TOPICS, "plugged", ["off", "off", "off", "on"], True),
        (TOPICS, "plugged", ["off", "on"], False),
        (TOPICS, "plugged", ["connected", "locked", "waiting", "paused"], False),
        (ASSISTANT, "cable/state", ["off", "off", "off", "on"], False),
    ],
)
def test_hour_of_silence_means_lost_contact_only_if_the_source_usually_repeats_its_values(
    source_with, options, topic, words, is_lost
):
    source = source_with(options)
    for word in words:
        source.repeat({topic: word}, 30)
    source.now_s += HOUR
    assert source.car.is_lost is is_lost
