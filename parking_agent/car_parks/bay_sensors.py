"""Sensors that show which bays are occupied, also by cars that have not paid."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from itertools import islice

from parking_agent.drivers import SensorSetup, VehicleSensor, load_sensor
from parking_agent.drivers.push_sensor import PushSensor
from parking_agent.drivers.sensing import last_value_of
from parking_agent.settings import SensorSettings
from parking_agent.traces import trace_sensor
from tangleway.alerts.kinds.barriers import SENSOR_FAULT
from tangleway.alerts.problem import Problem
from tangleway.runtime import DEVICE_ERRORS, DeviceCallQueue, DevicePorts

POLL_INTERVAL_S = 1.0
"""Shortest interval between checks of a bay. [real s]"""

NEWS_WAIT_S = 15.0
"""Longest wait for a sensor that reports its own changes: its value may have expired. [real s]"""

FAULTS_MAX = 5
"""How many faulty sensors a status names: if their gateway fails, all have the same fault."""

SeeBay = Callable[[str, bool], Awaitable[bool]]
"""Receives the name of a bay, and whether its sensor sees a car. Returns False if it needs the next
value even if that is the same."""


class BaySensors:
    """The sensors of a car park's bays.

    Args:
        settings: The settings of each sensor, by the name of its bay.
        ports: The clock, log and journal for drivers.

    Raises:
        UnknownDriverError: There is no such sensor, or its options are invalid.
    """

    def __init__(self, settings: Mapping[str, SensorSettings], ports: DevicePorts) -> None:
        self._ports = ports
        self.unknown = set(settings)
        """The bays whose sensor is silent, or has sent a value that cannot be read."""
        self._sensors = {
            bay: load_sensor(each.driver)(
                SensorSetup(
                    gate=bay,
                    options=each.options,
                    clock=ports.clock,
                    random=ports.random,
                    log=ports.log,
                )
            )
            for bay, each in settings.items()
        }
        for bay, sensor in self._sensors.items():
            trace_sensor(sensor, {"bay": bay}, ports)

    @property
    def last_values(self) -> dict[str, str]:
        """The latest value of each bay's sensor, and what it was taken for."""
        return {bay: last_value_of(sensor) for bay, sensor in self._sensors.items()}

    @property
    def faults(self) -> dict[str, Problem]:
        """The problems of the first few sensors that have one, by bay."""
        troubles = ((bay, getattr(sensor, "trouble", "")) for bay, sensor in self._sensors.items())
        faults = ((bay, SENSOR_FAULT.quoting(text)) for bay, text in troubles if text)
        return dict(islice(faults, FAULTS_MAX))

    async def run(self, see: SeeBay) -> None:
        """Check all bays with a sensor, until cancelled.

        Args:
            see: Called with the state of each bay; not called while a sensor does not answer.
        """
        async with asyncio.TaskGroup() as group:
            for bay, sensor in self._sensors.items():
                group.create_task(self._monitor_bay(bay, sensor, see))
            await asyncio.Event().wait()

    async def _monitor_bay(self, bay: str, sensor: VehicleSensor, see: SeeBay) -> None:
        calls = DeviceCallQueue(self._ports.clock, self._ports.log)
        news = sensor.news if isinstance(sensor, PushSensor) else None
        is_open = False
        is_settled = True
        logged = ""
        try:
            while True:
                try:
                    if not is_open:
                        await calls.call(sensor.open)
                        is_open = True
                    if news is not None:
                        news.clear()
                    is_settled = await see(bay, await calls.call(sensor.vehicle_present))
                    self.unknown.discard(bay)
                    logged = ""
                except DEVICE_ERRORS as error:
                    self.unknown.add(bay)
                    if str(error) != logged:
                        logged = str(error)
                        self._ports.log.warning("a bay sensor has failed", bay=bay, reason=logged)
                await self._ports.clock.sleep(POLL_INTERVAL_S)
                if news is not None and is_open and is_settled:
                    with suppress(TimeoutError):
                        async with self._ports.clock.timeout(NEWS_WAIT_S):
                            await news.wait()
        finally:
            await sensor.close()
