"""A LoRaWAN parking sensor, through the MQTT messages of ChirpStack 4.

The network server may send an uplink twice, with the same `deduplicationId`. Radio is slow and
loses messages, so the time of the uplink counts: an older one never replaces a newer one, and data
older than `valid_for_s` is not used. An uplink without a value (battery, temperature) only shows
that the sensor works. ChirpStack 3 used the same topic for another format, which is reported and
ignored.

Both formats follow `UplinkEvent` in ChirpStack's `integration.proto` (chirpstack_api 4.18.0 and
3.8.1).
"""

from collections import deque
from typing import Annotated, Any

import msgspec

from parking_agent.drivers.mqtt_sensor import ValidFor
from parking_agent.drivers.push_sensor import PushSensor, has_path
from parking_agent.drivers.sensing import ABSENT, PRESENT, Scalar, SensorSetup, meaning_of
from tangleway.devices import UNREADABLE, DeviceMessage, fields_of, time_of, value_at
from tangleway.runtime import BrokerOptions, driver_options

REPEATS_KEPT = 64
"""Maximum number of uplinks that are remembered by their id: repetitions arrive within seconds."""

SILENCE_MAX_S = 180_000
"""If a sensor sends nothing for this long, it counts as offline. It is two days and two hours,
because some sensors send only once a day, and radio loses some messages. [s]"""


OLD_KEYS = {"applicationID", "devEUI"}
"""Fields that uplinks of ChirpStack 3 contain, but uplinks of version 4 do not."""

OLD_SERVER = "it comes from ChirpStack 3, but ChirpStack 4 is needed: update the server"
"""The reason that is logged when an uplink from ChirpStack 3 is ignored."""


class ChirpStackOptions(BrokerOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of the ChirpStack sensor, from the settings file."""

    application: Annotated[str, msgspec.Meta(pattern=r"^[^/+#]+\Z")]
    """The application's id in ChirpStack."""
    device: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-fA-F]{16}\Z")]
    """The sensor's DevEUI."""
    path: str = "occupied"
    """The path of the value in the uplink's `object`, which contains the data as decoded by the
    device's codec."""
    present: tuple[Scalar, ...] = PRESENT
    """Values that mean that a vehicle is present, in upper or lower case."""
    absent: tuple[Scalar, ...] = ABSENT
    """Values that mean that no vehicle is present."""
    valid_for_s: ValidFor = SILENCE_MAX_S
    """How long a value is valid; 0 means until the next one arrives. [s]"""


class Uplink(msgspec.Struct, rename="camel"):
    """The fields of an uplink that are used."""

    deduplication_id: str
    """The uplink's id, which all its copies share."""
    time: str | None = None
    """When the gateway received the uplink."""
    data: str | None = None
    """The device's own payload, in Base64; empty if the uplink only concerns the network."""
    object: dict[str, Any] | None = None
    """The codec's result; None if there is none."""


class ChirpStackSensor(PushSensor):
    """A parking sensor connected through ChirpStack.

    Args:
        setup: The sensor's setup; its options are `ChirpStackOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    def __init__(self, setup: SensorSetup) -> None:
        self._options = driver_options(setup.options, ChirpStackOptions, driver="chirpstack")
        self._known_ids: deque[str] = deque(maxlen=REPEATS_KEPT)
        device = f"{self._options.application}/device/{self._options.device.lower()}"
        super().__init__(
            setup,
            broker=self._options.broker,
            topic=f"application/{device}/event/up",
            valid_for_s=self._options.valid_for_s,
        )

    def _handle_message(self, message: DeviceMessage) -> None:
        """Process an uplink message."""
        uplink = _parse_uplink(message.payload)
        if uplink is None:
            is_old = fields_of(message.payload).keys() >= OLD_KEYS
            self._log_ignored(
                message, OLD_SERVER if is_old else "it is not an uplink of ChirpStack 4"
            )
            return

        if uplink.deduplication_id in self._known_ids:
            return
        self._known_ids.append(uplink.deduplication_id)

        options = self._options
        sent_us = time_of(uplink.time)
        if not uplink.object:
            self._log_ignored(message, "it has no `object`: add a codec to its device profile")
        has_codec_failed = uplink.object is None and bool(uplink.data)
        if not has_codec_failed and not has_path(uplink.object or {}, options.path):
            self._process_sign_of_life(message, sent_us=sent_us)
            return

        value = value_at(uplink.object, options.path)
        is_present = meaning_of(value, present=options.present, absent=options.absent)
        self._process_value(message, value, is_present=is_present, sent_us=sent_us)


def _parse_uplink(payload: bytes) -> Uplink | None:
    try:
        return msgspec.json.decode(payload, type=Uplink)
    except UNREADABLE:
        return None
