"""Drivers that limit the customers of another back end themselves, by what the site has left."""

from collections.abc import Callable, Mapping
from functools import partial

from charger_agent.drivers import ChargerDriver, GuestHost
from charger_agent.power.wiring import Headroom


def serve_guest_hosts(drivers: Mapping[str, ChargerDriver], room: Callable[[], Headroom]) -> None:
    """Tell each `GuestHost` how to find the power for its guest."""
    hosts = {name: each for name, each in drivers.items() if isinstance(each, GuestHost)}
    for name, host in hosts.items():
        host.watch_room(partial(room_w, room, name, hosts))


def room_w(room: Callable[[], Headroom], name: str, hosts: Mapping[str, GuestHost]) -> int:
    """Return what the others leave for an outlet's guest; guests count as limited. [W]"""
    left = room()
    for other, host in hosts.items():
        if (guest_w := host.guest_w) is not None:
            left.count(other, 0 if other == name else guest_w)
    return left.free_w(name)
