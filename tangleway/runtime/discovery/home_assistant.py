"""Lets Home Assistant find an agent automatically, if its settings ask for that.

One retained message describes the agent as a device with its sensors (the format for complete
devices, since 2024.11). The sensors read the agent's usual topics: availability comes from the
agent's state, which is also its last will, and values from its telemetry. There is no topic through
which Home Assistant could send commands. The message is repeated when Home Assistant starts
(`homeassistant/status`).
"""

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from tangleway.basics.command_name import installed_version
from tangleway.negotiation import SERVICES
from tangleway.runtime.links import Address, Link, TopicKind

PREFIX = "homeassistant"
"""Home Assistant's default discovery prefix."""

BIRTH_TOPIC = f"{PREFIX}/status"
"""The topic on which Home Assistant reports its start."""

BIRTH = b"online"
"""Home Assistant's message after a start."""

MODELS = {each.seller: each.seller_name.capitalize() for each in SERVICES.values()}
"""The device model that Home Assistant shows, by the seller's role."""

Sensor = Mapping[str, Any]
"""A sensor, with Home Assistant's abbreviated keys."""


def _seller_value_template(expression: str) -> str:
    """Return a template that reads a value from a seller's telemetry, and ignores other messages.

    A numeric sensor ignores an empty text and keeps its value. Never return `this.state`: it has
    the unit that the user has chosen for the display, but would be taken as a value in the sensor's
    own unit (Home Assistant 2025.4.4: mqtt/sensor.py `_update_state`, sensor/__init__.py `state`).

    Args:
        expression: The expression that reads from `value_json`.
    """
    return f"{{{{ {expression} if value_json.kind == 'seller' else '' }}}}"


def _counter_sensor(name: str, field: str) -> Sensor:
    value = _seller_value_template(f"value_json.{field} | default(0)")
    return {"name": name, "val_tpl": value, "stat_cla": "total_increasing"}


GATE: Mapping[str, Sensor] = {
    "passed": _counter_sensor("Passed", "passed"),
    "refused": _counter_sensor("Refused", "refused"),
    "waiting": {
        "name": "Waiting",
        "val_tpl": _seller_value_template("value_json.seen | default(0)"),
        "stat_cla": "measurement",
    },
}
"""The sensors of gates that open after a payment."""

SENSORS: Mapping[str, Mapping[str, Sensor]] = {
    "charger": {
        "power": {
            "name": "Power",
            "val_tpl": _seller_value_template(  # Home Assistant shows `None` as unknown.
                "(value_json.power_w.values() | sum"
                " or (none if value_json.unknown_power is defined else 0))"
            ),
            "dev_cla": "power",
            "unit_of_meas": "W",
            "stat_cla": "measurement",
        },
        "energy": {
            "name": "Energy delivered",
            "val_tpl": _seller_value_template("value_json.delivered_wh"),
            "dev_cla": "energy",
            "unit_of_meas": "Wh",
            "stat_cla": "total_increasing",
        },
        "load": {
            "name": "Load",
            "val_tpl": _seller_value_template("(value_json.load * 100) | round(1)"),
            "unit_of_meas": "%",
            "stat_cla": "measurement",
        },
        "faults": {
            "name": "Faults",
            "val_tpl": _seller_value_template("value_json.faults | length"),
            "stat_cla": "measurement",
        },
    },
    "car_park": {
        "occupancy": {
            "name": "Occupancy",
            "val_tpl": _seller_value_template("(value_json.occupancy * 100) | round(1)"),
            "unit_of_meas": "%",
            "stat_cla": "measurement",
        },
        "taken": {
            "name": "Bays taken",
            "val_tpl": _seller_value_template("value_json.bays | length"),
            "stat_cla": "measurement",
        },
        "inside": {
            "name": "Cars inside",
            "val_tpl": _seller_value_template("value_json.inside"),
            "stat_cla": "measurement",
        },
        "unpaid": _counter_sensor("Left unpaid", "unpaid"),
        "gate_faults": _counter_sensor("Gate faults", "gate_faults"),
        "double_entries": _counter_sensor("Double entries", "double_entries"),
        "exits_without_entry": _counter_sensor("Exits without entry", "exits_without_entry"),
    },
    **{each.seller: GATE for each in SERVICES.values() if each.paid_at_once},
}
"""The sensors of each seller's role. All agents also show their status, and vehicles show only
that."""

BUSY = {
    "charger": "{% elif value_json.power_w.values() | sum > 0 %}charging",
    "car_park": "{% elif value_json.occupancy >= 1 %}full",
}
"""For some roles, the branch of the status template between `fault` and `ready`."""


def _status_sensor(address: Address) -> Sensor:
    """Return the sensor for a seller's state, or for what any other agent says that it does."""
    if address.role not in SENSORS:
        template = "{{ value_json.status | default('online', true) }}"
        return {"name": "Status", "stat_t": address.topic(TopicKind.STATE), "val_tpl": template}
    template = (
        "{% if value_json.kind != 'seller' %}{{ this.state }}"  # An empty text would erase it.
        "{% elif value_json.faults | default(none) %}fault"
        + BUSY.get(address.role, "")
        + "{% else %}ready{% endif %}"
    )
    return {"name": "Status", "val_tpl": template}


def announce(link: Link, address: Address) -> None:
    """Send a description of an agent to Home Assistant: now, and each time Home Assistant starts.

    Args:
        link: The agent's connection to the broker.
        address: The agent's address in topics.
    """
    topic = discovery_topic(address)
    payload = msgspec.json.encode(discovery(address))

    def repeat(_topic: str, message: bytes) -> None:
        if message == BIRTH:
            link.retain(topic, payload)

    link.listen(BIRTH_TOPIC, repeat)
    link.retain(topic, payload)


def discovery_topic(address: Address) -> str:
    """Return the topic of an agent's description."""
    return f"{PREFIX}/device/{_device_id(address)}/config"


def discovery(address: Address) -> dict[str, Any]:
    """Return the description of an agent, with Home Assistant's abbreviated keys."""
    identity = _device_id(address)
    state = address.topic(TopicKind.STATE)
    telemetry = address.topic(TopicKind.TELEMETRY)
    sensors = {"status": _status_sensor(address), **SENSORS.get(address.role, {})}

    return {
        "dev": {
            "ids": [identity],
            "name": address.agent,
            "mf": "Tangleway",
            "mdl": MODELS.get(address.role, address.role.capitalize()),
        },
        "o": {"name": "tangleway", "sw": installed_version()},
        "avty_t": state,
        "avty_tpl": "{{ 'online' if value_json.online else 'offline' }}",
        "stat_t": telemetry,
        "qos": 0,
        "cmps": {
            name: {"p": "sensor", "unique_id": f"{identity}_{name}", **sensor}
            for name, sensor in sensors.items()
        },
    }


def _device_id(address: Address) -> str:
    """Return an agent's id with the characters that Home Assistant allows."""
    words = ("tangleway", address.network, address.role, address.agent)
    return re.sub(r"[^A-Za-z0-9_-]", "_", "_".join(words))
