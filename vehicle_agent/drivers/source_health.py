"""Whether a source that publishes over MQTT can deliver, and the likely cause if it cannot.

Silence about the car is no problem, since the car may sleep. But TeslaMate and evcc send a
heartbeat then, too, and Home Assistant retains the last state. The word `offline` is no problem
either: sleeping cars are reported with it.
"""

from ledger_core.units import US_PER_S
from tangleway.devices import DeviceMessage
from tangleway.runtime import Clock
from vehicle_agent.drivers.data_options import CarDataOptions
from vehicle_agent.drivers.readings import CarValue
from vehicle_agent.drivers.signals import NO_DATA, NO_DATA_S
from vehicle_agent.drivers.source_looks import OVERDUE_INTERVALS

SIGNED_OUT = "TeslaMate is not healthy: check that it is signed in to Tesla, and has internet"


class SourceHealth:
    """The health of one source."""

    def __init__(self, options: CarDataOptions, clock: Clock) -> None:
        self._options = options
        self._clock = clock
        self._has_heartbeat = options.source in {"teslamate", "evcc"}
        self._heartbeat_us = clock.now_us()
        self._cause = ""
        self._cause_since_us = 0
        if options.source in {"home_assistant", "evcc"} and CarValue.PLUGGED in options.topics():
            self.record_failure(self._silent_topic(options.topics()[CarValue.PLUGGED][0]))

    @property
    def problem(self) -> str:
        """What has kept the source from delivering for an hour; empty if nothing has."""
        now_us = self._clock.now_us()
        if self._cause and now_us >= self._cause_since_us + NO_DATA_S * US_PER_S:
            return f"{NO_DATA}, because {self._cause}"

        silence_s = max(NO_DATA_S, OVERDUE_INTERVALS * self._options.look_interval_s)
        if self._has_heartbeat and now_us >= self._heartbeat_us + silence_s * US_PER_S:
            cause = self._cause or self._silent_topic(self._options.heartbeat_topic())
            return f"{NO_DATA}, because {cause}"
        return ""

    def record_heartbeat(self) -> None:
        """Record that the source runs, or that its broker hides whether it does."""
        self._heartbeat_us = self._clock.now_us()

    def record_failure(self, cause: str) -> None:
        """Record why the source cannot deliver, and what to do."""
        if not self._cause:
            self._cause_since_us = self._clock.now_us()
        self._cause = cause

    def record_success(self) -> None:
        """Record that the source can deliver."""
        self._cause = ""

    def record_teslamate_health(self, message: DeviceMessage) -> None:
        """Record a message on TeslaMate's topic `healthy`."""
        if message.is_retained or not message.payload:
            # Older versions of TeslaMate retain it, and do not repeat it. Newer ones repeat it, and
            # delete the retained one at their start.
            self._has_heartbeat = not message.payload
        if message.payload == b"true":
            self.record_heartbeat()
            self.record_success()
        elif message.payload:
            self.record_failure(SIGNED_OUT)

    def record_unknown_cable(self, topic: str, word: str) -> None:
        """Record a message on the cable's topic that has no value."""
        if not word:
            self.record_failure(self._silent_topic(topic))
        elif word.casefold() == "offline":
            self.record_success()
        elif self._options.source == "home_assistant":
            remedy = "check that the car's integration is signed in, and its cloud is online"
            self.record_failure(f'Home Assistant reports the cable as "{word}": {remedy}')
        else:
            self.record_failure(f'{topic} is "{word}": check that its publisher reaches the car')

    def _silent_topic(self, topic: str) -> str:
        remedy = {
            "teslamate": "check that TeslaMate runs and is signed in, and data.car_id",
            "evcc": "check that evcc runs, and data.loadpoint",
            "home_assistant": "check mqtt_statestream, and data.plugged",
        }.get(self._options.source, "check that its publisher runs")
        return f"nothing arrives on {topic}: {remedy}"
