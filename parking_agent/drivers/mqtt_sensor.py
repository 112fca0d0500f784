"""A vehicle sensor on an MQTT topic: a loop detector, a camera, a radar or any other device.

The settings contain the paths of the value and its time in the JSON payload. A retained message may
be of any age: without a time, it is used only if the options allow it.
"""

from typing import Annotated

import msgspec

from parking_agent.drivers.push_sensor import UNKNOWN_VALUE, PushSensor, has_path
from parking_agent.drivers.sensing import (
    ABSENT,
    PRESENT,
    Scalar,
    SensorSetup,
    meaning_of,
)
from tangleway.devices import DeviceMessage, document_of, time_of, value_at
from tangleway.runtime import BrokerOptions, driver_options

ValidFor = Annotated[float, msgspec.Meta(ge=0, le=604_800)]
"""How long a value is valid; 0 means until the next one arrives. [s]"""


class MqttSensorOptions(BrokerOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of the MQTT sensor, from the settings file."""

    topic: Annotated[str, msgspec.Meta(min_length=1, max_length=512, pattern=r"^[^#]*\Z")]
    """The sensor's topic; `+` matches any single level."""
    path: str = ""
    """The path of the value in the JSON payload; empty if the whole payload is the value."""
    present: tuple[Scalar, ...] = PRESENT
    """Values that mean that a vehicle is present. Upper and lower case make no difference."""
    absent: tuple[Scalar, ...] = ABSENT
    """Values that mean that no vehicle is present."""
    time_path: str = ""
    """The path of the time, ISO 8601 or a number since 1970; empty to use the time of arrival."""
    valid_for_s: ValidFor = 0
    """How long a value is valid. If 0, it is valid until the next value arrives. [s]"""
    takes_retained: bool = False
    """Whether to use a retained message without a time."""


class MqttSensor(PushSensor):
    """A vehicle sensor on an MQTT topic.

    Args:
        setup: The sensor's setup; its options are `MqttSensorOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    def __init__(self, setup: SensorSetup) -> None:
        self._options = driver_options(setup.options, MqttSensorOptions, driver="mqtt")
        super().__init__(
            setup,
            broker=self._options.broker,
            topic=self._options.topic,
            valid_for_s=self._options.valid_for_s,
        )

    def _handle_message(self, message: DeviceMessage) -> None:
        """Process a message; ignore one that is about something else."""
        options = self._options
        document = document_of(message.payload)
        sent_us = time_of(value_at(document, options.time_path)) if options.time_path else None
        if sent_us is None and message.is_retained and options.takes_retained:
            sent_us = self._clock.now_us()

        if not has_path(document, options.path):
            self._log_ignored(message, UNKNOWN_VALUE)
            return
        value = value_at(document, options.path)
        is_present = meaning_of(value, present=options.present, absent=options.absent)
        self._process_value(message, value, is_present=is_present, sent_us=sent_us)
