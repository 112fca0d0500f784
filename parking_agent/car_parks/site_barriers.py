"""A car park's entry and exit: their barriers, sensors and cameras."""

import contextlib

from ledger_core import TanglewayError
from parking_agent.barrier_connections import BarrierConnections
from parking_agent.barriers import (
    Lanes,
    barriers_of,
    has_sensor,
    join_barriers,
    let_through,
    shared_relay_alerts,
    vehicle_seen,
    wiring_alert,
)
from parking_agent.cameras import Cameras
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.pass_rules import PassRules
from parking_agent.car_parks.stays import ParkedCar
from parking_agent.car_parks.way_in import WayIn
from parking_agent.drivers import GateDriver
from parking_agent.drivers.contract import reports_open
from parking_agent.passes.barrier import PassBarrier
from parking_agent.settings import ENTRY, EXIT, BarrierSettings
from parking_agent.stuck_cars import StuckCars
from tangleway.alerts.faults import Faults
from tangleway.runtime import DriverError


class SiteBarriers:
    """The devices at a car park's entry and exit."""

    def __init__(self, site: ParkingSite) -> None:
        self._site = site
        settings = site.settings
        ports = site.ports
        shared = BarrierConnections(ports)
        self.connections = shared
        self.entry = join_barriers(settings.ways_in, ports, is_exit=False, connections=shared)
        self.exit = join_barriers(settings.ways_out, ports, is_exit=True, connections=shared)
        self._shared_relays = shared_relay_alerts(self.gates)
        # The first lane's settings stand for all; `Lanes` itself uses each lane's opening time.
        self._entry_settings = next(iter(settings.ways_in.values()))
        self.exit_settings = next(iter(settings.ways_out.values()))
        self.entry_cameras = self._cameras_of(self.entry, settings.ways_in)
        self.exit_cameras = self._cameras_of(self.exit, settings.ways_out)

        self.way_in = self._new_way_in()
        self.rules = PassRules(site.stays)
        self.exit_barrier = self._new_exit_barrier()
        self.stuck_cars = StuckCars(site.clock)
        self.opened_by_hand_us = 0
        """When staff have last opened the exit in this run. [µs since 1970]"""
        self.entry_closes_us = 0
        """The end of the entry's latest opening time. [µs since 1970]"""
        self.gate_faults = 0
        """How often a barrier has failed to open."""

    async def connect(self) -> None:
        """Connect to the barriers and cameras; see `ParkingSeller.open`."""
        await self.connections.open(*self.gates.values())
        await self.entry_cameras.open()
        await self.exit_cameras.open()

    async def disconnect(self) -> None:
        await self.stuck_cars.close()
        await self.connections.close()
        await self.entry_cameras.close()
        await self.exit_cameras.close()
        for gate in self._entry_and_exit:
            with contextlib.suppress(OSError, TanglewayError):
                await gate.close()

    def _cameras_of(self, gate: GateDriver, barriers: dict[str, BarrierSettings]) -> Cameras:
        gates = barriers_of(gate, next(iter(barriers)))
        site = self._site
        return Cameras(barriers, gates, site.ports, seller=site.settings.name, now_us=site.now_us)

    def _new_way_in(self) -> WayIn:
        return WayIn(
            self.entry,
            self.entry_cameras,
            self._site.ports,
            stays=self._site.stays,
            now_us=self._site.now_us,
            open_entry=self.open_entry,
        )

    def _new_exit_barrier(self) -> PassBarrier[ParkedCar]:
        return PassBarrier(
            now_us=self._site.now_us,
            detects_vehicle=lambda lane: vehicle_seen(self.gates.get(lane, self.exit)),
            reports_open=lambda: reports_open(self.exit),
            open_lane=self._open_exit,
            cameras=self.exit_cameras,
            pulse_us=self._site.real_us(self.exit_settings.pulse_s),
        )

    @property
    def _entry_and_exit(self) -> tuple[GateDriver, GateDriver]:
        return self.entry, self.exit

    @property
    def gates(self) -> dict[str, GateDriver]:
        """All barriers by name."""
        return {**barriers_of(self.entry, ENTRY), **barriers_of(self.exit, EXIT)}

    @property
    def wiring_alerts(self) -> Faults:
        """An alert for each exit whose wiring is unknown, and for each relay that two share."""
        exits = self._site.settings.ways_out
        gates = barriers_of(self.exit, next(iter(exits)))
        unknown = {name: wiring_alert(exits[name], gate) for name, gate in gates.items()}
        return Faults(self._shared_relays, unknown)

    @property
    def has_exit_sensor(self) -> bool:
        """Whether the exit waits for a car that has paid. If not, it opens at once."""
        return has_sensor(self.exit)

    @property
    def unreachable_bays(self) -> int:
        """Number of free bays that cannot be reached because the entry's barrier does not open."""
        if not self.connections.outage(self.entry):
            return 0
        return sum(not bay.dialogue for bay in self._site.car_park.bays.values())

    @property
    def cars_at_exit(self) -> list[ParkedCar]:
        """The cars inside whose plates the exit's cameras have read."""
        sightings = self.exit_cameras.sightings()
        matches = (car for each in sightings for car in self.rules.cars_matching(each))
        return [car for car in matches if not car.has_left]

    def is_seen_at_exit(self, parked: ParkedCar) -> bool:
        """Return whether a camera at the exit sees the plate of this stay, and of no other."""
        return parked.plate is not None and any(
            parked.plate.resembles(each.plate) and self.rules.cars_matching(each) == [parked]
            for each in self.exit_cameras.sightings()
        )

    def correct_plate(self, parked: ParkedCar, barrier_hash: bytes) -> None:
        """Give a stay the plate at the exit that no stay has, if its agent has sent that hash.

        The entry has then misread the car. The caller saves it.
        """
        for each in self.exit_cameras.sightings():
            is_unknown = each.plate and not each.is_passing and not self.rules.cars_matching(each)
            if is_unknown and barrier_hash in each.marks:
                parked.plate = each.plate

    async def open_by_hand(self, barrier: str) -> bool:
        """Open a barrier for one car on an operator's command; return whether it is an exit.

        The caller must record which car has passed.

        Args:
            barrier: One of `gates`; `entry` or `exit` for all barriers of that direction.

        Raises:
            DriverError: The barrier does not open.
        """
        is_exit = barrier == EXIT or barrier in self._site.settings.ways_out
        default = self.exit_settings if is_exit else self._entry_settings
        settings = {**self._site.settings.ways_in, **self._site.settings.ways_out}.get(
            barrier, default
        )
        gate = {ENTRY: self.entry, EXIT: self.exit}.get(barrier) or self.gates[barrier]
        await self._open_barrier(gate, settings)
        if is_exit:
            self.exit_barrier.refused_us = None  # Staff have helped the driver at the exit.
            self.opened_by_hand_us = self._site.now_us()
        else:
            self._note_entry_opened()
        return is_exit

    async def open_entry(self, lane: str) -> None:
        await self._open_barrier(self.entry, self._entry_settings, lane=lane)
        self.entry_cameras.note_opening(lane)
        self._record_paid_opening(self.entry, ENTRY)
        self._note_entry_opened()

    def _note_entry_opened(self) -> None:
        pulse_s = max(each.pulse_s for each in self._site.settings.ways_in.values())
        self.entry_closes_us = self._site.now_us() + self._site.real_us(pulse_s)

    async def _open_exit(self, lane: str) -> None:
        await self._open_barrier(self.exit, self.exit_settings, lane=lane)
        self._record_paid_opening(self.exit, EXIT)

    def _record_paid_opening(self, gate: GateDriver, name: str) -> None:
        self.stuck_cars.record_opening(gate.opened if isinstance(gate, Lanes) else {name: gate})

    async def _open_barrier(
        self, gate: GateDriver, settings: BarrierSettings, *, lane: str = ""
    ) -> None:
        """Open a barrier for one car; count faults of its device."""
        try:
            await let_through(gate, pulse_s=settings.pulse_s, clock=self._site.clock, lane=lane)
        except DriverError:
            self.gate_faults += 1
            raise
