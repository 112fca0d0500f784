"""The table `data` of a car's file: the source of its signals, and that source's topics.

Topics of evcc: https://docs.evcc.io/en/integrations/mqtt-api. Of Home Assistant:
https://www.home-assistant.io/integrations/mqtt_statestream, with `publish_timestamps: true`.
Of TeslaMate: `website/docs/integrations/mqtt.md` in its repository.
"""

from typing import Annotated, Literal

import msgspec

from tangleway.runtime import BrokerOptions
from vehicle_agent.drivers.mqtt_position import POSITION_KEYS
from vehicle_agent.drivers.readings import CarState, CarValue

Topic = Annotated[str, msgspec.Meta(max_length=512, pattern=r"^[^#+]*\Z")]
"""A topic without wildcards, or an entity of Home Assistant."""

EVCC_KEYS = {
    CarValue.CHARGE: "vehicleSoc",
    CarValue.PLUGGED: "connected",
    CarValue.CHARGING: "charging",
}
"""The keys of a loadpoint in evcc."""

TESLAMATE_KEYS = {
    CarValue.CHARGE: "battery_level",
    CarValue.PLUGGED: "plugged_in",
    CarValue.CHARGING: "charging_state",
}

LOOK_INTERVAL_S = 60.0
SLOW_LOOK_INTERVAL_S = 900.0
TESLAMATE_LOOK_INTERVAL_S = 1_320.0
"""The defaults of `reports_every_s`. TeslaMate lets an idle car rest for 21 minutes. [s]"""

RARE_LOOKS_S = 300.0
"""A source with this interval or more is so late that other drivers usually pay first. [s]"""


class CarDataOptions(BrokerOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The source of the car's data.

    Raises:
        ValueError: The source does not report whether the car is plugged in and charges.
    """

    source: Literal["mqtt", "teslamate", "evcc", "home_assistant", "gpsd"] = "mqtt"
    """The program that publishes the data; `mqtt` for any other. With `gpsd`, topics may add the
    state of cable and battery."""
    gpsd: Annotated[str, msgspec.Meta(pattern=r"^[^/ ]+:[0-6]?\d{1,4}\Z")] = "127.0.0.1:2947"
    """With gpsd: its host and port."""
    car_id: Annotated[int, msgspec.Meta(ge=1)] = 1
    """With TeslaMate: the car's number there."""
    root: Topic = ""
    """The first part of all topics; empty for the default of the program that publishes the
    data."""
    loadpoint: Annotated[int, msgspec.Meta(ge=1, le=100)] = 1
    """With evcc: the number of the loadpoint at which the car charges."""
    vehicle: Annotated[str, msgspec.Meta(max_length=200)] = ""
    """With evcc: the car's title or name there. Empty for any car that evcc knows."""
    charge: Topic = ""
    """The topic of the state of charge, or its entity in Home Assistant."""
    plugged: Topic = ""
    """The topic or entity that reports whether a cable is plugged in."""
    charging: Topic = ""
    """The topic or entity that reports whether the battery charges."""
    latitude: Topic = ""
    """The topic of the car's latitude. For Home Assistant, an entity's attribute, like
    `device_tracker.car.latitude`."""
    longitude: Topic = ""
    """The same for its longitude."""
    speed: Topic = ""
    """The topic of its speed in km/h; empty to compute it from the positions."""
    heading: Topic = ""
    """The topic of its heading in degrees; empty to compute it from the positions."""
    words: dict[str, CarState] = msgspec.field(default_factory=dict)
    """What the car's own words mean, such as `{ laddar = "charging" }`."""
    is_slow: bool | None = None
    """Whether the source's reports are minutes late, and so open no barrier. By default, only those
    of Home Assistant are."""
    reports_every_s: Annotated[float, msgspec.Meta(gt=0, le=86_400)] | None = None
    """The longest time between the source's looks at a parked car. By default 60 s, but 15 minutes
    for a slow source, and 22 for TeslaMate. A program that reports by itself sets only this key.
    [s]"""

    def __post_init__(self) -> None:
        super().__post_init__()
        if bool(self.latitude) != bool(self.longitude):
            raise ValueError("a position needs both latitude and longitude")
        is_preset = self.source in {"evcc", "teslamate"}
        has_only_position = self.has_positions and not (self.plugged or self.charging)
        has_cable = is_preset or (self.plugged and self.charging)
        if not (has_cable or has_only_position or self.is_program):
            raise ValueError(
                "plugged and charging are missing: set both, so that the car never pays for"
                " another car at its outlet"
            )

    @property
    def reports_slowly(self) -> bool:
        """Whether a change may take ten minutes to be reported."""
        if self.is_slow is None:
            return self.source == "home_assistant"
        return self.is_slow

    @property
    def is_program(self) -> bool:
        """Whether this names no source, but only how often a program reports."""
        has_source = self.source != "mqtt" or self.topics() or self.has_positions
        return self.reports_every_s is not None and not has_source

    @property
    def look_interval_s(self) -> float:
        """The value of `reports_every_s`, or its default."""
        if self.source == "teslamate":
            return self.reports_every_s or TESLAMATE_LOOK_INTERVAL_S
        usual_s = SLOW_LOOK_INTERVAL_S if self.reports_slowly else LOOK_INTERVAL_S
        return self.reports_every_s or usual_s

    @property
    def looks_rarely(self) -> bool:
        """Whether the source usually polls only every few minutes; TeslaMate merely pauses."""
        return self.source != "teslamate" and self.look_interval_s >= RARE_LOOKS_S

    @property
    def has_positions(self) -> bool:
        """Whether the source reports where the car is."""
        return self.source in {"gpsd", "teslamate"} or bool(self.latitude)

    def position_topics(self) -> dict[str, str]:
        """Return the topic for each of the `POSITION_KEYS` that has one."""
        if self.source == "teslamate":
            return {key: self.teslamate_topic(key) for key in POSITION_KEYS}
        named = {key: getattr(self, key) for key in POSITION_KEYS if getattr(self, key)}
        if self.source != "home_assistant":
            root = f"{self.root}/" if self.root else ""
            return {key: root + name for key, name in named.items()}
        # A path has domain, entity and attribute; without an attribute, the state is meant.
        paths = {key: [*name.split("."), "state"][:3] for key, name in named.items()}
        return {key: "/".join([self.root or "homeassistant", *path]) for key, path in paths.items()}

    def teslamate_topic(self, key: str) -> str:
        """Return the topic of one of TeslaMate's values."""
        return f"{self.root or 'teslamate'}/cars/{self.car_id}/{key}"

    def topics(self) -> dict[CarValue, tuple[str, str]]:
        """Return for each value its topic, and the topic of its time (empty if there is none)."""
        if self.source == "evcc":
            times = self.heartbeat_topic()
            return {
                kind: (f"{self._loadpoint_topic}/{key}", times) for kind, key in EVCC_KEYS.items()
            }
        named = {kind: getattr(self, kind.value) for kind in CarValue}
        if self.source == "teslamate":
            keys = {kind: named[kind] or key for kind, key in TESLAMATE_KEYS.items()}
            return {kind: (self.teslamate_topic(key), "") for kind, key in keys.items()}
        if self.source != "home_assistant":
            root = f"{self.root}/" if self.root else ""
            return {kind: (root + name, "") for kind, name in named.items() if name}
        bases = {
            kind: f"{self.root or 'homeassistant'}/{name.replace('.', '/')}"
            for kind, name in named.items()
            if name
        }
        return {kind: (f"{base}/state", f"{base}/last_updated") for kind, base in bases.items()}

    def name_topics(self) -> tuple[str, ...]:
        """Return evcc's topics of the car's name, its title and the number of cars, if any."""
        if self.source != "evcc":
            return ()
        car = f"{self._loadpoint_topic}/vehicle"
        return f"{car}Name", f"{car}Title", f"{self._evcc_topic}/vehicles"

    def heartbeat_topic(self) -> str:
        """Return the topic that TeslaMate or evcc repeats while it runs."""
        if self.source == "teslamate":
            return self.teslamate_topic("healthy")
        return f"{self._evcc_topic}/updated"

    @property
    def _evcc_topic(self) -> str:
        return self.root or "evcc"

    @property
    def _loadpoint_topic(self) -> str:
        return f"{self._evcc_topic}/loadpoints/{self.loadpoint}"
