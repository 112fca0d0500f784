"""Keeps two outlets from selling the energy of one wallbox or meter.

A mistake in the settings, such as a forgotten `unit`, can give two outlets the same device. The
site still starts, but only one of them gets a driver: the one whose sale is open, or else the
first. The other would bill the same energy again, or switch off power that seems unpaid to it.
"""

from collections.abc import Callable, Mapping, Sequence

from msgspec.structs import replace

from charger_agent.devices import new_drivers
from charger_agent.drivers import (
    Capability,
    ChargerDriver,
    ChargerStatus,
    ConnectionState,
    MeterValue,
    SharedParts,
)
from charger_agent.settings import ChargerSettings
from tangleway.alerts.alert import FAULT_READERS
from tangleway.alerts.kinds.outlets import DEVICE_SHARED, METER_SHARED
from tangleway.alerts.problem import Problem
from tangleway.devices.device_address import addresses_of, shared_devices
from tangleway.runtime import Clock, DevicePorts, DriverFaultedError


class DuplicateOutlet:
    """Replaces the driver of an outlet whose device another outlet has. It is always faulted.

    Args:
        own_wallbox: The replaced driver if only its meter is shared. It keeps its wallbox off.
    """

    capabilities: frozenset[Capability] = frozenset()

    def __init__(
        self, problem: Problem, clock: Clock, *, own_wallbox: ChargerDriver | None
    ) -> None:
        self.latest_problem = problem
        self.device_addresses = addresses_of(own_wallbox)[:1]
        self._clock = clock
        self._own_wallbox = own_wallbox

    async def open(self) -> None:
        if self._own_wallbox is not None:
            await self._own_wallbox.open()
            await self._own_wallbox.enable(False)

    async def close(self) -> None:
        if self._own_wallbox is not None:
            await self._own_wallbox.close()

    async def status(self) -> ChargerStatus:
        if self._own_wallbox is not None:
            await self._own_wallbox.status()  # That also feeds its watchdog.
        fault = str(self.latest_problem)
        return ChargerStatus(
            connection=ConnectionState.FAULTED, enabled=False, limit_w=0, fault=fault
        )

    async def enable(self, on: bool) -> None:
        if on:
            raise DriverFaultedError(str(self.latest_problem))

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        """Accept any limit, since no power flows."""

    async def meter(self) -> MeterValue:
        return MeterValue(at_s=self._clock.story_s(), energy_wh=0, power_w=0)


def distinct_drivers(
    settings: ChargerSettings, ports: DevicePorts, shared: SharedParts, *, sold: Sequence[str] = ()
) -> dict[str, ChargerDriver]:
    """Return the drivers of all outlets, of which no two use the same device.

    Args:
        sold: The outlets that have an open sale; the earlier one keeps a shared device.
    """
    ranks = {name: rank for rank, name in enumerate(dict.fromkeys(sold))}
    outlets = sorted(settings.outlets, key=lambda each: ranks.get(each.name, len(ranks)))
    drivers = new_drivers(replace(settings, outlets=tuple(outlets)), ports, shared)
    duplicates = duplicates_in(drivers, ports.clock)
    if duplicates:
        alerts = {name: each.latest_problem for name, each in duplicates.items()}
        shared.part(FAULT_READERS, set[Callable[[], dict[str, Problem]]]).add(lambda: alerts)
    return {each.name: duplicates.get(each.name, drivers[each.name]) for each in settings.outlets}


def duplicates_in(drivers: Mapping[str, ChargerDriver], clock: Clock) -> dict[str, DuplicateOutlet]:
    """Return a replacement for each driver that uses a device of an earlier one."""
    found = {}
    for name, (first, address) in shared_devices(drivers).items():
        driver = drivers[name]
        has_own_wallbox = address != addresses_of(driver)[0] and address.protocol == "modbus"
        found[name] = DuplicateOutlet(
            DEVICE_SHARED(device=address.words, other=first),
            clock,
            own_wallbox=driver if has_own_wallbox else None,
        )
    return found


def building_meter_alert(meter: object, drivers: Mapping[str, ChargerDriver]) -> Problem | None:
    """Return an alert if the building's meter is that of an outlet. The outlet goes on selling."""
    found = shared_devices({**drivers, "": meter}).get("")
    return METER_SHARED(device=found.address.words, other=found.first) if found else None
