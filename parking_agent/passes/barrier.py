"""A barrier that opens for passes: whether it is open, and which vehicle stands before it."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Generic, TypeVar

from ledger_core.units import US_PER_S
from parking_agent.cameras import Cameras
from parking_agent.plates import Plate
from tangleway.alerts.kinds.barriers import SENSOR_FAULT, SENSOR_STUCK
from tangleway.alerts.problem import Problem

HolderT = TypeVar("HolderT")
"""The record of a car that can have a pass."""

DRIVE_OFF_S = 10.0
"""How long after the end of a barrier's opening time its sensor may still detect a car that gets
through: barriers close slowly, and sensors with a radio link report late. [real s]"""

TRAILER_GAP_S = 2.0
"""A vehicle that reaches the sensor sooner than this after a car may be that car's trailer: a loop
does not detect the drawbar. [real s]"""

MISSED_MAX = 3
"""Number of openings in a row without a change of the sensor's value, after which the sensor is
ignored until its value changes."""


@dataclass(kw_only=True)
class DetectedVehicle(Generic[HolderT]):
    """The vehicle that the sensor detects. Cars in a tight queue look like one vehicle."""

    waits_since_us: int
    """When it has come, or the barrier has last opened for it. [µs since 1970]"""
    lane: str = ""
    """The lane that has opened for it; empty before that, and if no camera tells lanes apart."""
    car: HolderT | None = None
    """The only car that has its plate; None if there is no such car."""
    may_be_counted: bool = False
    """Whether it may belong to the latest recorded passage; see `PassBarrier.same_car_by_us`."""
    has_had_opening: bool = False
    can_pass: bool | None = False
    """Whether the barrier was open when the sensor has last detected it; None if its opening time
    was over, and the barrier cannot tell."""


@dataclass(kw_only=True, eq=False)
class PassBarrier(Generic[HolderT]):
    """A toll gate, or the lanes of a car park's exit, as one barrier with one sensor."""

    now_us: Callable[[], int]
    """Returns the current time, which advances steadily. [µs since 1970]"""
    detects_vehicle: Callable[[str], Awaitable[bool | None]]
    """Returns whether there is a vehicle in a lane, or in any lane if the name is empty; None if no
    sensor can tell."""
    reports_open: Callable[[], Awaitable[bool | None]]
    """Returns whether the barrier is open; None if it cannot tell, like most relays."""
    open_lane: Callable[[str], Awaitable[None]]
    """Opens a lane for one car, or raises a `DriverError`. Without a name, the sensors choose."""
    cameras: Cameras
    """Tell which cars the vehicles are."""
    pulse_us: int
    """How long the barrier stays open. [µs]"""

    vehicle: DetectedVehicle[HolderT] | None = field(default=None, init=False)
    closes_us: int = field(default=0, init=False)
    """The end of the latest opening time for a pass. [µs since 1970]"""
    same_car_by_us: int = field(default=0, init=False)
    """Until when a new vehicle may be the trailer of the car that has just left, or that car itself
    if the sensor did not work at its opening. [µs since 1970]"""
    opened_lane: str = field(default="", init=False)
    """The lane of the latest opening; empty if the sensors have chosen it."""
    refused_us: int | None = field(default=None, init=False)
    """When a driver who has paid was last refused an opening; None if the barrier has opened or
    the lane has been empty since. [µs since 1970]"""
    has_working_sensor: bool = field(default=False, init=False)
    """Whether the sensor has answered the latest request, and is not ignored."""
    unseen_openings: list[bytes] = field(default_factory=list, init=False)
    """The pass of each opening since the sensor's value last changed; see `MISSED_MAX`."""
    _sensor_value: bool | None = field(default=None, init=False)
    """The sensor's latest value; None if it has never had one."""

    async def read_sensor(self) -> bool | None:
        """Return whether a vehicle is at the barrier; None if there is no working sensor.

        While a vehicle drives through one lane, the others are ignored.
        """
        vehicle = self.vehicle
        lane = vehicle.lane if vehicle is not None and vehicle.can_pass else ""
        value = await self.detects_vehicle(lane)
        if value is not None and value != self._sensor_value:
            self._sensor_value = value
            self.unseen_openings.clear()
            self.refused_us = self.refused_us if value else None

        self.cameras.ignores_sensors = bool(self.fault)
        self.has_working_sensor = value is not None and not self.fault
        return value if self.has_working_sensor else None

    def follow_vehicle(self) -> DetectedVehicle[HolderT]:
        """Return the vehicle that the sensor detects now."""
        if self.vehicle is None:
            now_us = self.now_us()
            may_be_counted = now_us < self.same_car_by_us
            self.vehicle = DetectedVehicle(waits_since_us=now_us, may_be_counted=may_be_counted)
            self.same_car_by_us = 0
        return self.vehicle

    async def open(self, lane: str, plate: Plate | None) -> None:
        """Open a lane for the car with a plate.

        Raises:
            DriverError: The barrier does not open.
        """
        await self.open_lane(lane)
        self.cameras.note_opening(lane, plate)
        self.closes_us = self.now_us() + self.pulse_us
        self.opened_lane = lane
        self.refused_us = None

    @property
    def is_open(self) -> bool:
        """Whether the latest opening time still lasts."""
        return self.now_us() <= self.closes_us

    @property
    def has_just_opened(self) -> bool:
        """Whether the barrier has opened so recently that a car may still be driving through."""
        return self.now_us() <= self.closes_us + DRIVE_OFF_S * US_PER_S

    @property
    def can_cars_pass(self) -> bool:
        """Whether the sensor may still see a vehicle go through the barrier."""
        if self._sensor_value is None:
            return False
        return self.has_just_opened or (self.vehicle is not None and bool(self.vehicle.can_pass))

    @property
    def fault(self) -> Problem | None:
        """An alert if the sensor is ignored."""
        if len(self.unseen_openings) < MISSED_MAX:
            return None
        if self._sensor_value:
            return SENSOR_STUCK()
        return SENSOR_FAULT(count=len(self.unseen_openings))
