"""A driver named on pytest's command line: its class, its options, and its test bench, the rig.

Without a rig of its own, the driver is tested on a real device in real time, and the tester is
asked on the terminal to plug and unplug cars (`-s` lets pytest ask). Without a terminal, tests that
need a person are skipped and say so.
"""

import asyncio
import importlib
import random
import sys
from pathlib import Path
from typing import Any, Self

import pytest

from charger_agent import ChargerDriver, DriverSetup, load_driver
from tangleway.lab.driver_suite.charger_suite import ChargerRig
from tangleway.runtime import SystemClock
from tangleway.settings import SettingsError, read_table

POWER_W_MAX = 11_000
"""Rated power if the options have none. [W]"""


def is_gate(driver: type) -> bool:
    """Return whether a driver is for gates."""
    return hasattr(driver, "pulse_open")


def find_class(name: str) -> type[Any]:
    """Return a class by `module:Class`; an invalid name ends the run with a message."""
    module, colon, attribute = name.partition(":")
    sys.path.insert(0, str(Path.cwd()))
    try:
        found = getattr(importlib.import_module(module), attribute) if colon else None
    except (ImportError, AttributeError) as error:
        raise pytest.UsageError(f"cannot load {name}: {error}") from error
    if not isinstance(found, type):
        raise pytest.UsageError(f"{name} is not a class: write package.module:Class")
    return found


def read_options(config: pytest.Config) -> dict[str, Any]:
    """Return the driver's options from the options file."""
    file = config.getoption("--driver-options")
    if file is None:
        return {}
    try:
        return read_table(file)
    except SettingsError as error:
        raise pytest.UsageError(f"cannot read {error}") from error


def select(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Select the tests that fit the given driver: those for chargers, or those for gates."""
    read_options(config)
    name = config.getoption("--driver")
    driver = load_driver(name) if ":" not in name else find_class(name)
    wanted = "TestOwnGate" if is_gate(driver) else "TestOwnCharger"
    selected = [item for item in items if f"::{wanted}::" in item.nodeid]
    config.hook.pytest_deselected(items=[item for item in items if item not in selected])
    items[:] = selected


class HandRig(ChargerRig):
    """A real charger in real time, operated by a person.

    Args:
        driver: The driver's class.
        options: The driver's options.
        request: The running test, used to ask the person.
    """

    def __init__(
        self, driver: type[ChargerDriver], options: dict[str, Any], request: pytest.FixtureRequest
    ) -> None:
        self._request = request
        self._clock = SystemClock()
        self.power_w_max = options.get("power_w_max", POWER_W_MAX)
        self.fallback_w = options.get("fallback_w", 0)
        self.driver = driver(
            DriverSetup(
                outlet=options.get("name", "bench"),
                power_w_max=self.power_w_max,
                fallback_w=self.fallback_w,
                options=options.get("options", {}),
                clock=self._clock,
                random=random.Random(),
            )
        )

    async def __aenter__(self) -> Self:
        await self.driver.open()
        return self

    async def __aexit__(self, *reason: object) -> None:
        await self.driver.close()

    async def wait(self, story_s: float) -> None:
        """Wait in real time. [s]"""
        await self._clock.sleep(story_s)

    async def plug_in(self, demand_w: int) -> None:
        """Ask the person to plug in a car. [W]"""
        await self._ask(f"plug a car in that takes {demand_w} W or more")

    async def unplug(self) -> None:
        """Ask the person to pull the cable."""
        await self._ask("pull the cable")

    async def break_down(self) -> None:
        """Ask the person to cause a fault."""
        await self._ask("cause a fault (test button of its residual current device)")

    async def cut(self) -> None:
        """Ask the person to break the connection."""
        await self._ask("disconnect the device's network (cable, Wi-Fi or broker)")

    async def join(self) -> None:
        """Ask the person to restore the connection."""
        await self._ask("reconnect the device's network")

    async def reboot(self) -> None:
        """Ask the person to interrupt the power supply."""
        await self._ask("switch the device's power off and on again, and wait until it is ready")

    async def next_car(self) -> None:
        """Ask the person for another car."""
        await self._ask("pull the cable and plug another car in, or the same one again")

    async def _ask(self, action: str) -> None:
        """Ask the tester to do something, and wait for the enter key.

        Without a terminal, the test is skipped.
        """
        capture = self._request.config.pluginmanager.getplugin("capturemanager")
        if capture is None or not sys.__stdin__ or not sys.__stdin__.isatty():
            pytest.skip(f"please {action}: run pytest -s on a terminal, or use a rig")
        with capture.global_and_fixture_disabled():
            sys.stdout.write(f"\nPlease {action}, then press enter: ")
            sys.stdout.flush()
            await asyncio.to_thread(sys.__stdin__.readline)
