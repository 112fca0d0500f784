"""Cameras that read number plates, and publish them through an MQTT broker.

A camera only passes on what it has read; `parking_agent.cameras` decides to which vehicle that
belongs. Plates are personal data, so no message of a camera is ever logged.

A plate that the broker has retained is always ignored: its car may have left long ago.
"""

from collections import deque
from typing import Annotated, Protocol

import msgspec

from parking_agent.drivers.broker_device import BrokerDevice
from parking_agent.drivers.sensing import SensorSetup
from tangleway.devices import DeviceMessage, document_of, fields_of, value_at
from tangleway.runtime import BrokerOptions, driver_options

Topic = Annotated[str, msgspec.Meta(min_length=1, max_length=512, pattern=r"^[^#]*\Z")]
"""A topic, in which `+` matches any single level."""

TopicPart = Annotated[str, msgspec.Meta(min_length=1, max_length=200, pattern=r"^[^#+]*\Z")]

OFFLINE = frozenset({b"offline", b"stopped", b"disabled"})
"""The payloads with which a camera's status says that it reads nothing, in lower case."""

READINGS_MAX = 256
"""Number of readings that are kept until they are taken, twice a second: all lanes of a gantry."""


class PlateCamera(Protocol):
    """The interface that each camera must have.

    Raises:
        InputError: The camera's options are invalid.
    """

    def __init__(self, setup: SensorSetup) -> None: ...

    async def open(self) -> None:
        """Start to connect, without waiting; retry in the background until `close`."""
        ...

    async def close(self) -> None:
        """Disconnect; calling it again changes nothing."""
        ...

    @property
    def is_online(self) -> bool:
        """False if the camera is known to read nothing now."""
        ...

    def take_plate(self) -> str:
        """Return the latest plate that was read since the last call; empty if there is none.

        A camera that reads several cars at once can add `take_plates`, which returns all of them.
        """
        ...


class _BrokerCamera(BrokerDevice):
    """A camera behind a broker, with topics that say whether it is online."""

    def __init__(self, setup: SensorSetup, *, broker: str, status_topics: list[str]) -> None:
        super().__init__(setup, broker=broker)
        self._plates: deque[str] = deque(maxlen=READINGS_MAX)
        self._statuses: dict[str, bytes] = {}
        """The latest payload, by topic."""
        for topic in status_topics:
            self.link.listen(topic, self._handle_status)

    async def open(self) -> None:
        await self.link.__aenter__()
        self._is_entered = True

    @property
    def is_online(self) -> bool:
        return self.link.is_up and OFFLINE.isdisjoint(self._statuses.values())

    def take_plate(self) -> str:
        plates = self.take_plates()
        return plates[-1] if plates else ""

    def take_plates(self) -> list[str]:
        plates = list(self._plates)
        self._plates.clear()
        return plates

    def _handle_status(self, message: DeviceMessage) -> None:
        self._statuses[message.topic] = message.payload.strip().lower()

    def _note_plate(self, message: DeviceMessage, plate: object) -> None:
        if isinstance(plate, str) and not message.is_retained:
            self._plates.append(plate)


class FrigateOptions(BrokerOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of a Frigate camera, from the settings file."""

    camera: TopicPart
    """The camera's name in Frigate."""
    prefix: TopicPart = "frigate"
    """Frigate's `topic_prefix`."""


class FrigateCamera(_BrokerCamera):
    """One camera of Frigate, with licence plate recognition.

    Args:
        setup: The camera's setup; its options are `FrigateOptions`.

    The topics are those of Frigate 0.18: `docs/docs/integrations/mqtt.md` in its source.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    def __init__(self, setup: SensorSetup) -> None:
        options = driver_options(setup.options, FrigateOptions, driver="frigate")
        prefix = options.prefix
        self._name = options.camera
        status_topics = [f"{prefix}/available", f"{prefix}/{self._name}/status/detect"]
        super().__init__(setup, broker=options.broker, status_topics=status_topics)
        self.link.listen(f"{prefix}/tracked_object_update", self._handle_update)
        self._detection: dict[str, bytes] = {}
        """Whether detection is `ON` or `OFF`, for each camera that Frigate has named."""
        self.link.listen(f"{prefix}/+/detect/state", self._handle_detection)

    @property
    def mistake(self) -> str:
        """Why this camera cannot read plates, by Frigate's retained messages; empty if unknown."""
        if self._detection and self._name not in self._detection:
            names = ", ".join(sorted(self._detection))
            return (
                f"Frigate has no camera {self._name!r}: set the option `camera` to one of {names}"
            )
        if self._detection.get(self._name) == b"OFF":
            return f"detection is off for the camera {self._name!r}: enable `detect` in Frigate"
        return ""

    def _handle_detection(self, message: DeviceMessage) -> None:
        self._detection[message.topic.split("/")[-3]] = message.payload

    def _handle_update(self, message: DeviceMessage) -> None:
        """Process an update. All cameras share the topic, and also send faces and descriptions."""
        update = fields_of(message.payload)
        if update.get("type") == "lpr" and update.get("camera") == self._name:
            self._note_plate(message, update.get("plate"))


class MqttCameraOptions(BrokerOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of a camera on an MQTT topic, from the settings file."""

    topic: Topic
    """The topic of the plates."""
    path: str = ""
    """The path of the plate in the JSON payload; empty if the whole payload is the plate."""
    status_topic: TopicPart | None = None
    """The topic on which the camera or its broker publishes `offline`; None if there is none."""
    unread: tuple[str, ...] = (
        "unknown",
        "unavailable",
        "none",
        "null",
        "noplate",
        "no plate",
        "unlicensed",
    )
    """Texts that the camera sends if it cannot read a plate, in upper or lower case."""


class MqttCamera(_BrokerCamera):
    """Any camera that publishes plates on an MQTT topic.

    Args:
        setup: The camera's setup; its options are `MqttCameraOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    def __init__(self, setup: SensorSetup) -> None:
        options = driver_options(setup.options, MqttCameraOptions, driver="mqtt")
        self._path = options.path
        self._unread = {text.lower() for text in options.unread}
        status_topics = [options.status_topic] if options.status_topic else []
        super().__init__(setup, broker=options.broker, status_topics=status_topics)
        self.link.listen(options.topic, self._handle_message)

    def _handle_message(self, message: DeviceMessage) -> None:
        document = document_of(message.payload)
        if self._path or isinstance(document, str | dict | list):
            plate = value_at(document, self._path)
        else:  # Plates such as 12345 and 12E45 are numbers in JSON.
            plate = message.payload.decode(errors="replace")
        if str(plate).strip().lower() not in self._unread:
            self._note_plate(message, plate)
