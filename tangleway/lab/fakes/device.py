"""The interface of fake devices, and the list of all kinds, `FAKES`.

A fake device is created from a `FakeSetup`. Its method `run` simulates it, and its `controls` are
commands such as plugging in a car. The module of a device is only imported when it is used.
"""

import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from typing import Protocol

from tangleway.lab.fakes.errors import FakeOptionError
from tangleway.runtime import Clock

Reporter = Callable[[str], None]
"""A function that prints a line for the user who watches the fake device."""

POWER_W = 11_000
"""Usual power of a household's charger: three phases of 16 A. [W]"""


@dataclass(frozen=True, kw_only=True)
class FakeSetup:
    """The settings of a fake device."""

    name: str
    """The device's name in the protocol: station, serial number, or topic."""
    url: str
    """The address to connect to."""
    clock: Clock
    """Real time for the device's protocol, simulated time for its physics."""
    chance: random.Random
    """The device's random generator."""
    tell: Reporter
    """Prints messages for the user, for example at which address the device is connected."""
    power_w: int = POWER_W
    """Rated power of a charger's outlet. [W]"""
    options: Mapping[str, str] = field(default_factory=dict)
    """The device's own options, by name; unknown ones are refused."""

    def check_options(self, *known: str) -> None:
        """Refuse unknown options.

        Raises:
            FakeOptionError: There is an unknown option.
        """
        for option in self.options:
            if option not in known:
                raise FakeOptionError(
                    f"this device has no option {option!r}: it has {', '.join(known) or 'none'}"
                )


@dataclass(frozen=True, slots=True)
class Control:
    """A command for a fake device."""

    usage: str
    """The command's syntax, for example `plug [WATTS]`."""
    act: Callable[[Sequence[str]], Awaitable[None]]
    """Runs the command with the words typed after its name; raises `FakeOptionError` if they are
    wrong."""


class FakeDevice(Protocol):
    @property
    def controls(self) -> Mapping[str, Control]:
        """The device's commands, by name."""
        ...

    def __init__(self, setup: FakeSetup) -> None: ...

    async def run(self) -> None:
        """Run until cancelled: connect, reconnect, and behave like the real device."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class FakeKind:
    """A kind of fake device."""

    about: str
    """A short description."""
    where: str
    """The device's class, as `module:Class`."""
    url: str
    """The default address to connect to."""
    name: str
    """The device's default name."""

    def load(self) -> type[FakeDevice]:
        """Import and return the device's class."""
        module, _, attribute = self.where.partition(":")
        found: type[FakeDevice] = getattr(import_module(module), attribute)
        return found
