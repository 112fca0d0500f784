"""Which device a driver uses, and the check that no two outlets or barriers use the same one.

A driver lists its devices in its attribute `device_addresses`, the one that it controls first. One
without that attribute has no device in common with any other.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, NamedTuple, Self

THIS_MACHINE = frozenset({"localhost", "ip6-localhost", "::1", "0.0.0.0"})  # noqa: S104
"""Other names of 127.0.0.1."""


@dataclass(frozen=True, kw_only=True)
class DeviceAddress:
    """One connector, unit or channel of a device. Equal addresses mean the same one."""

    protocol: Literal["modbus", "mqtt", "ocpp"]
    host: str
    """The device, its broker or the site's listener; or the file of a serial line."""
    port: int
    """The port; 0 for a serial line."""
    part: tuple[str | int, ...]
    """What distinguishes it from others at that host, such as a topic, or a unit and a register."""
    words: str = field(compare=False)
    """What people call it, such as `relay 1 of shelly2pm`."""

    @classmethod
    def at(
        cls,
        protocol: Literal["modbus", "mqtt", "ocpp"],
        place: tuple[str, int],
        *part: str | int,
        words: str,
    ) -> Self:
        """Return an address that is equal for all spellings of a host, or of a serial line."""
        host, port = place
        host = os.path.realpath(host) if host.startswith("/") else host.lower().removesuffix(".")
        host = "127.0.0.1" if host in THIS_MACHINE else host
        return cls(protocol=protocol, host=host, port=port, part=part, words=words)


class SharedDevice(NamedTuple):
    """A device that an earlier user has already."""

    first: str
    """The name of that user."""
    address: DeviceAddress


def addresses_of(driver: object) -> tuple[DeviceAddress, ...]:
    """Return the devices that a driver uses."""
    return getattr(driver, "device_addresses", ())


def shared_devices(drivers: Mapping[str, object]) -> dict[str, SharedDevice]:
    """Return the drivers that must leave a device to an earlier one, by name."""
    users: dict[DeviceAddress, str] = {}
    found = {}
    for name, driver in drivers.items():
        addresses = addresses_of(driver)
        if taken := [each for each in addresses if each in users]:
            found[name] = SharedDevice(users[taken[0]], taken[0])
        if addresses and addresses[0] not in users:  # It controls that, whatever else it shares.
            users |= {each: name for each in addresses if each not in users}
    return found
