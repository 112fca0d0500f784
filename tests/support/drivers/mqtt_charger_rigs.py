"""The rigs of all drivers of chargers behind a broker."""

import json
import zlib
from collections.abc import Mapping
from typing import ClassVar

from charger_agent.drivers.everest_messages import microseconds_of
from tangleway.devices import DeviceMessage
from tangleway.lab.driver_suite.bench_clocks import WireClock
from tangleway.lab.fakes.everest import FakeEverest
from tangleway.lab.fakes.goe import FakeGoe
from tangleway.lab.fakes.openevse import FakeOpenEvse
from tests.support.drivers.mqtt_rig import PATIENCE_S, MqttRig, PatientClock

BEAT_S = "0.002"
"""Between two pulses of a fake: quicker than real ones, so that tests are. [real s]"""


class KindRig(MqttRig):
    """A rig of one kind of charger."""

    name_format: str
    """Makes the device's name of a number."""
    name_option: str
    """The driver's option that says this name."""
    usual_w: int
    """Rated power of the usual model. [W]"""
    pace: ClassVar[dict[str, str]] = {"beat": BEAT_S}
    """The fake's options that make it quick."""
    wiring: ClassVar[dict[str, int]] = {}
    """The driver's options that describe the usual model."""


class OpenEvseRig(KindRig):
    """An OpenEVSE; it is heard once it has answered a question after its news."""

    fake: FakeOpenEvse
    name_format, name_option, usual_w = "openevse-{:04x}", "base_topic", 7_360
    pace: ClassVar[dict[str, str]] = {"beat": "3600", "look": BEAT_S}
    wiring: ClassVar[dict[str, int]] = {"phases": 1}

    async def heard(self) -> None:
        """Let it say what is new, and wait for an answer behind that."""
        if not self.fake.link.is_up:
            return
        await self.fake.publish_changes()
        if self.driver.link.is_up:
            async with self.driver._lock:
                await self.driver._update_values()


class GoeRig(KindRig):
    """A go-e charger; it is heard once its pulse shows the time of now."""

    fake: FakeGoe
    name_format, name_option, usual_w = "{:06}", "serial", 22_080

    async def heard(self) -> None:
        """Wait for a pulse that is no older than now."""
        now_ms = self.fake.since_boot_ms
        if not self.fake.link.is_up:
            return
        await self.fake.publish_changes()
        if not self.driver.link.is_up:
            return

        def is_new(message: DeviceMessage) -> bool:
            return message.topic.endswith("/rbt") and int(message.payload) >= now_ms

        await self.driver.link.receive(is_new, timeout_s=PATIENCE_S)


class EverestRig(KindRig):
    """A charger that runs EVerest; it is heard once its meter is, which is told last."""

    fake: FakeEverest
    name_format, name_option, usual_w = "evse_manager_{}", "evse_manager", 22_000

    async def heard(self) -> None:
        """Wait for a dataset of the meter that is no older than now."""
        now_us = self.fake.now_us() // 1_000 * 1_000
        if not self.fake.link.is_up:
            return
        await self.fake.publish_now()
        if not self.driver.link.is_up:
            return

        def is_new(message: DeviceMessage) -> bool:
            if not message.topic.endswith("/powermeter"):
                return False
            return microseconds_of(json.loads(message.payload)["timestamp"]) >= now_us

        await self.driver.link.receive(is_new, timeout_s=PATIENCE_S)


RIGS: dict[str, type[KindRig]] = {"openevse": OpenEvseRig, "goe": GoeRig, "everest": EverestRig}


def new_rig(
    kind: str,
    url: str,
    test: str,
    *,
    fallback_w: int = 0,
    waits: bool = False,
    is_patient: bool = False,
    power_w_max: int | None = None,
    fake_options: Mapping[str, str] | None = None,
    **options: object,
) -> MqttRig:
    """Return a rig of one kind.

    Args:
        kind: The driver's name.
        url: The broker.
        test: Name of the test, from which the device's own name is made.
        fallback_w: Power that is left when a limit has died. [W]
        waits: Whether the driver waits in earnest.
        is_patient: Whether it waits for the device as long as that is there.
        power_w_max: Rated power, where it is not that of the usual model. [W]
        fake_options: The fake's own, beside those of every test.
        options: More of the driver's own.
    """
    rig = RIGS[kind]
    name = rig.name_format.format(zlib.crc32(test.encode()) & 0xFFFF)
    return rig(
        kind,
        url,
        name=name,
        options={rig.name_option: name, **rig.wiring, **options},
        power_w_max=power_w_max or rig.usual_w,
        fallback_w=fallback_w,
        fake_options={**rig.pace, **(fake_options or {})},
        clock=(PatientClock if is_patient else WireClock)(waits=waits),
    )
