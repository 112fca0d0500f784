"""Reads a meter at the site's grid connection.

It may be of any make that publishes its values by MQTT.
"""

import asyncio
from collections.abc import Callable
from typing import Annotated

import msgspec

from tangleway.capacity.building_load import MeterPower
from tangleway.capacity.drivers import ConnectionSetup
from tangleway.capacity.reported_power import PowerOptions, ReportedPower
from tangleway.devices import DeviceLink, DeviceMessage
from tangleway.runtime import BrokerOptions, BrokerSettings, driver_options

MIXED_S = 900.0
"""How long a second topic is remembered: it may report only changes. [simulated s]"""

REGULAR_VALUES = 2
"""How many values in that time are more than a stray message."""


class MqttMeterOptions(PowerOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of a meter that sends its values through an MQTT broker.

    Raises:
        ValueError: The broker's address is invalid.
    """

    broker: str = BrokerOptions().broker
    """The broker's address, in the format of `broker.url`."""
    topic: Annotated[str, msgspec.Meta(min_length=1, max_length=512, pattern=r"^[^#]*\Z")]
    """The topic on which the meter reports."""

    def __post_init__(self) -> None:
        """Check the broker's address."""
        BrokerSettings(url=self.broker)


class _Topics:
    """The topics that have recently delivered values. A subscription with `+` can match several."""

    def __init__(self) -> None:
        self._times_s: dict[str, list[float]] = {}
        self.own = ""
        """The meter's topic: the first one, until another sends regularly in its place."""

    def add(self, topic: str, now_s: float) -> None:
        """Record the topic of a value."""
        self._times_s = self._recent(now_s)
        times_s = [*self._times_s.get(topic, ()), now_s][-REGULAR_VALUES:]
        self._times_s[topic] = times_s
        is_own_regular = len(self._times_s.get(self.own, ())) == REGULAR_VALUES
        if not self.own or (len(times_s) == REGULAR_VALUES and not is_own_regular):
            self.own = topic

    def mixed(self, now_s: float) -> tuple[str, ...]:
        """Return two topics if more than a stray value has come beside those of the busiest one."""
        recent = self._recent(now_s)
        counts = sorted(map(len, recent.values()))
        return tuple(recent)[:2] if sum(counts[:-1]) >= REGULAR_VALUES else ()

    def _recent(self, now_s: float) -> dict[str, list[float]]:
        return {
            topic: recent_s
            for topic, times_s in self._times_s.items()
            if (recent_s := [at_s for at_s in times_s if now_s < at_s + MIXED_S])
        }


class MqttMeter:
    """A meter on an MQTT topic.

    Args:
        setup: The driver's setup; its options are `MqttMeterOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    def __init__(self, setup: ConnectionSetup) -> None:
        self._options = driver_options(setup.options, MqttMeterOptions, driver="mqtt")
        self._setup = setup
        self._reported = ReportedPower(self._options, setup.log)
        self.reported_phases = len(set(self._options.phase_paths))
        """The number of phases that it reads; 0 if it reads only their sum."""
        self._topics = _Topics()

    @property
    def mixed_topics(self) -> tuple[str, ...]:
        """Two different topics that keep delivering values; empty if only one does."""
        return self._topics.mixed(self._setup.clock.story_s())

    async def run(self, receive: Callable[[MeterPower], None]) -> None:
        """Report each value until cancelled. If the connection to the broker is lost, reconnect.

        Retained messages are ignored, because they may be old. So is a stray value on another
        topic.
        """
        link = DeviceLink(
            BrokerSettings(url=self._options.broker),
            clock=self._setup.clock,
            chance=self._setup.random,
            log=self._setup.log,
        )

        def handle_message(message: DeviceMessage) -> None:
            power_w = self._reported.power_w(message.payload)
            if power_w is None or message.is_retained:
                return
            self._topics.add(message.topic, self._setup.clock.story_s())
            if message.topic == self._topics.own or self.mixed_topics:
                receive(power_w)

        link.listen(self._options.topic, handle_message)
        async with link:
            await asyncio.Event().wait()
