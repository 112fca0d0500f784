"""Reads a meter at the site's grid connection.

It may be of any make that publishes its values by MQTT.
"""

import asyncio
import math
from collections.abc import Callable
from typing import Annotated

import msgspec

from tangleway.basics.old_names.renamed import with_old_names
from tangleway.capacity.drivers import ConnectionSetup
from tangleway.capacity.reported_power import PowerOptions, ReportedPower
from tangleway.devices import DeviceLink, DeviceMessage
from tangleway.runtime import BrokerOptions, BrokerSettings, driver_options

MIXED_S = 900.0
"""How long a second topic is remembered: it may report only changes. [simulated s]"""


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


@with_old_names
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
        self._topic = ""
        self._mixed_topics: tuple[str, ...] = ()
        self._topic_changed_s = -math.inf

    @property
    def mixed_topics(self) -> tuple[str, ...]:
        """Two different topics that have recently delivered values; empty if only one has."""
        is_recent = self._setup.clock.story_s() < self._topic_changed_s + MIXED_S
        return self._mixed_topics if is_recent else ()

    async def run(self, receive: Callable[[float], None]) -> None:
        """Report each value until cancelled. If the connection to the broker is lost, reconnect.

        Retained messages are ignored, because they may be old.
        """
        link = DeviceLink(
            BrokerSettings(url=self._options.broker),
            clock=self._setup.clock,
            chance=self._setup.random,
            log=self._setup.log,
        )

        def handle_message(message: DeviceMessage) -> None:
            power_w = self._reported.power_w(message.payload)
            if power_w is not None and not message.is_retained:
                self._record_topic(message.topic)
                receive(power_w)

        link.listen(self._options.topic, handle_message)
        async with link:
            await asyncio.Event().wait()

    def _record_topic(self, topic: str) -> None:
        """Record the topic of a value. A subscription with `+` can match several."""
        if self._topic and topic != self._topic:
            # The same pair stays, so that the alert's text does not change with each value.
            self._mixed_topics = self.mixed_topics or (self._topic, topic)
            self._topic_changed_s = self._setup.clock.story_s()
        self._topic = topic
