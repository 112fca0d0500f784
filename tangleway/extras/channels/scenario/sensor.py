"""A sensor that sells its measurements: the free bays of a car park, or the air quality.

Bays are counted from the car park's telemetry. The air quality is simulated: it gets worse in the
rush hour, with random variations.
"""

import hmac
import json
import math
import sys
from collections.abc import AsyncIterator

import msgspec

from scenarios.schema.actor_settings import StreetSensorSettings
from tangleway.extras.channels import (
    BAYS,
    PUBLISHER_ROLE,
    BayCount,
    Publisher,
    PublisherAgent,
)
from tangleway.extras.channels.frames import SliceKey, signed_key_bytes
from tangleway.extras.channels.sources import SourceMessage
from tangleway.runtime import Address, AgentKind, Runtime, SubscribeLink, TopicKind

# The middle of the rush hour, and its duration. [simulated s]
RUSH_S = 8.5 * 3600
RUSH_LASTS_S = 3600.0

# Particulate matter in clean air, and how much the rush hour adds. [µg/m³]
CLEAN = 6.0
DIRTY = 20.0


class ScenarioPublisher(Publisher):
    """A publisher whose keys follow from its own key and the time, so that a simulation repeats.

    Hashes of the keys reach the ledger, so random ones would change the simulation's digest.
    """

    def _new_key(self, number: int) -> SliceKey:
        key = hmac.digest(self._key_pair.seed, b"%d/%d" % (number, self._clock.now_us()), "sha256")
        signature = self._key_pair.sign(signed_key_bytes(self.channel, number, key))
        return SliceKey(number, key, signature)


class Sensor:
    """A sensor that sells its measurements.

    Args:
        settings: What the sensor measures, and the price.
        runtime: The agent's connections, journal and clock.
        publisher_type: The class that publishes its messages.
    """

    def __init__(
        self,
        settings: StreetSensorSettings,
        runtime: Runtime,
        *,
        publisher_type: type[Publisher] = ScenarioPublisher,
    ) -> None:
        self._settings = settings
        self._runtime = runtime
        self._agent = PublisherAgent(
            settings,
            runtime,
            messages=self._measure_air_quality
            if settings.counts is None
            else self._count_free_bays,
            details={"tells": "air" if settings.counts is None else BAYS},
        )
        self._agent.publisher_type = publisher_type

    async def run(self) -> None:
        """Measure and sell until cancelled."""
        await self._agent.run()

    async def _count_free_bays(self, link: SubscribeLink) -> AsyncIterator[SourceMessage]:
        """Yield the number of free bays, from the car park's telemetry."""
        settings = self._settings
        latest = b""
        assert settings.counts is not None, "it counts somebody's bays"

        def handle(_topic: str, payload: bytes) -> None:
            nonlocal latest
            fields = json.loads(payload)
            if fields.get("kind") == "seller":
                bays = int(fields["bays_total"])
                taken = len(fields["bays"])
                latest = msgspec.json.encode(BayCount(free=bays - taken, bays=bays))

        car_park = Address(settings.network, "car_park", settings.counts)
        link.listen(car_park.topic(TopicKind.TELEMETRY), handle)
        while True:
            await self._runtime.clock.sleep_story(settings.every_s)
            if latest:
                yield SourceMessage(latest)

    async def _measure_air_quality(self, _link: SubscribeLink) -> AsyncIterator[SourceMessage]:
        """Yield the concentration of particulate matter."""
        clock = self._runtime.clock
        chance = self._runtime.random
        while True:
            await clock.sleep_story(self._settings.every_s)
            rush = math.exp(-(((clock.story_s() - RUSH_S) / RUSH_LASTS_S) ** 2))
            pm2_5 = round(CLEAN + DIRTY * rush + chance.uniform(-1, 1), 1)
            yield SourceMessage(msgspec.json.encode({"pm2_5": pm2_5}))


KIND = AgentKind(role=PUBLISHER_ROLE, settings_type=StreetSensorSettings, agent_type=Sensor)

if __name__ == "__main__":
    sys.exit(KIND.run())
