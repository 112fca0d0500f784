"""A driver's link to its device, over a real broker."""

import random

import structlog

from tangleway.devices import DeviceLink
from tangleway.runtime import BrokerSettings, SystemClock


def link_to(url: str) -> DeviceLink:
    """Return a new way to a device."""
    return DeviceLink(
        BrokerSettings(url=url),
        clock=SystemClock(),
        chance=random.Random(1),
        log=structlog.get_logger(),
    )
