"""Home Assistant is told of an agent when its settings ask for that, and can command nothing."""

import json
import re
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import jinja2
import pytest

from parking_agent.gates.toll_seller import Outcome
from tangleway.runtime import Address, MemoryBroker, MemoryLink, TopicKind
from tangleway.runtime.discovery.home_assistant import (
    BIRTH_TOPIC,
    SENSORS,
    announce,
    discovery,
    discovery_topic,
)

ADDRESS = Address("city.north", "car_park", "square")

TOPIC = "homeassistant/device/tangleway_city_north_car_park_square/config"


def keys_of(value: object) -> Iterator[str]:
    """Yield all keys in a document."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield key
            yield from keys_of(inner)


@pytest.mark.parametrize("role", ["charger", "car_park", "toll"])
def test_discovery_config_defines_read_only_sensors_on_the_agents_topics(role: str) -> None:
    """The state topic gives the availability, telemetry the values. Sensor ids are unique."""
    address = Address("city", role, "one")
    found = discovery(address)
    assert found["avty_t"] == address.topic(TopicKind.STATE)
    assert found["stat_t"] == address.topic(TopicKind.TELEMETRY)
    assert set(found["cmps"]) == {"status", *SENSORS[role]}
    assert len({each["unique_id"] for each in found["cmps"].values()}) == len(found["cmps"])
    assert not {key for key in keys_of(found) if key.startswith(("cmd", "command"))}
    assert all(each["p"] == "sensor" for each in found["cmps"].values())


@pytest.mark.parametrize(
    ("role", "known"),
    [
        ("charger", {"load", "power_w", "unknown_power", "delivered_wh", "outlets", "faults"}),
        (
            "car_park",
            {"occupancy", "bays", "bays_total", "unpaid", "gate_faults"}
            | {"inside", "double_entries", "exits_without_entry"},
        ),
        ("toll", {str(outcome) for outcome in Outcome}),
    ],
)
def test_sensor_templates_use_only_fields_that_sellers_publish(role: str, known: set[str]) -> None:
    read = set(re.findall(r"value_json\.(\w+)", json.dumps(SENSORS[role])))
    assert read - {"kind"} <= known


@pytest.mark.parametrize(
    ("role", "message", "status"),
    [
        ("charger", {"kind": "seller", "power_w": {"1": 0}, "faults": {}}, "ready"),
        ("charger", {"kind": "seller", "power_w": {"1": 7_000}, "faults": {}}, "charging"),
        ("charger", {"kind": "seller", "power_w": {}, "faults": {"1": "offline"}}, "fault"),
        ("charger", {"kind": "receipt"}, "as before"),
        ("car_park", {"kind": "seller", "occupancy": 1.0}, "full"),
        ("toll", {"kind": "seller"}, "ready"),
        ("vehicle", {"online": True, "status": ""}, "online"),
    ],
)
def test_status_template_renders_a_status_for_every_kind_of_message(role, message, status):
    template = discovery(Address("city", role, "one"))["cmps"]["status"]["val_tpl"]
    this = SimpleNamespace(state="as before")
    assert jinja2.Template(template).render(value_json=message, this=this) == status


def rendered(template: str, news: dict[str, Any]) -> str:
    return jinja2.Template(template).render(value_json=news)


@pytest.mark.parametrize(
    ("news", "shown"),
    [
        ({"power_w": {"1": 0, "2": 0}}, "0"),
        ({"power_w": {"1": 0, "2": 0}, "unknown_power": ["2"]}, "None"),
        ({"power_w": {"1": 7, "2": 0}, "unknown_power": ["2"]}, "7"),
    ],
)
def test_unknown_power_is_not_shown_as_zero(news, shown):
    assert rendered(SENSORS["charger"]["power"]["val_tpl"], {"kind": "seller", **news}) == shown


class NumericSensor:
    """A numeric MQTT sensor as Home Assistant 2025.4.4 has it, shown in a unit of one's choice.

    After homeassistant/components/mqtt/sensor.py `_update_state`: an empty text is ignored, any
    other is the new native value; and sensor/__init__.py `state`: the value has to be a number, and
    is converted to be shown. The recorder takes a fall of a `total_increasing` one for a new meter.
    """

    def __init__(self, template: str, *, per_unit: float) -> None:
        self._template, self._per_unit = template, per_unit
        self.shown: float | None = None
        self.counted = 0.0

    def receive(self, news: dict[str, Any]) -> None:
        """Take a message."""
        if payload := rendered(self._template, news):
            shown = float(payload) / self._per_unit
            if self.shown is not None:
                self.counted += shown - self.shown if shown >= self.shown else shown
            self.shown = shown


def test_energy_sensor_shown_in_kwh_counts_each_delivery_once() -> None:
    """Other messages in between do not change its value."""
    sensor = NumericSensor(SENSORS["charger"]["energy"]["val_tpl"], per_unit=1_000)
    sensor.receive({"kind": "said"})
    assert sensor.shown is None, "before the first news nothing is known"
    for delivered_wh in range(12_000, 12_060, 10):
        sensor.receive({"kind": "seller", "delivered_wh": delivered_wh})
        sensor.receive({"kind": "session"})
        assert sensor.shown == delivered_wh / 1_000
    assert sensor.counted == pytest.approx(0.050)


@pytest.mark.parametrize(
    ("role", "news"),
    [
        ("charger", {"power_w": {"a": 7, "b": 4}, "delivered_wh": 5, "load": 0.5, "faults": []}),
        (
            "car_park",
            {"occupancy": 0.25, "bays": ["1"], "inside": 3, "unpaid": 1, "gate_faults": 0}
            | {"double_entries": 0, "exits_without_entry": 0},
        ),
        ("toll", {}),
    ],
)
def test_sensors_keep_their_value_on_unrelated_messages(role: str, news: dict[str, Any]) -> None:
    """Each is numeric for Home Assistant, which then ignores an empty result."""
    for sensor in SENSORS[role].values():
        assert "stat_cla" in sensor, "only a numeric sensor ignores an empty text"
        shown = NumericSensor(sensor["val_tpl"], per_unit=1)
        shown.receive({"kind": "said"})
        assert shown.shown is None
        shown.receive({"kind": "seller", **news})
        assert shown.shown is not None
        before = shown.shown
        shown.receive({"kind": "receipt"})
        assert shown.shown == before


async def test_discovery_config_is_republished_when_home_assistant_starts() -> None:
    """Its "offline" message triggers nothing."""
    broker = MemoryBroker()
    received: list[tuple[str, Any]] = []
    async with MemoryLink(broker) as watcher, MemoryLink(broker) as link:
        watcher.listen(TOPIC, lambda topic, payload: received.append((topic, json.loads(payload))))
        announce(link, ADDRESS)
        watcher.publish(BIRTH_TOPIC, b"offline")
        assert [topic for topic, _ in received] == [discovery_topic(ADDRESS)] == [TOPIC]
        watcher.publish(BIRTH_TOPIC, b"online")
        assert received == [(TOPIC, discovery(ADDRESS))] * 2
