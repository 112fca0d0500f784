"""Checks car parks during a simulation, by comparing the journals of cars and car parks.

A car's journal shows where the car is, and whether it has paid all it owes. The car park's journal
shows which cars may leave, and for which of them the exit has opened. A journal is only trusted
about its owner's actions.

Checks:

- `nobody_locked_in`: no car that owes nothing waited over a minute at a working exit.
- `one_car_a_bay`: no bay had two cars.
- `no_stay_billed_twice`: no parking session cost more than its time.
"""

from collections.abc import Sequence

import msgspec

from ledger_core import format_amount
from ledger_core.units import US_PER_S
from parking_agent import NO_BAY, PARKED_NOTE, ParkedCar
from scenarios.checks.invariants import Finding, finding_of
from scenarios.schema.programs import CAR_PARK, VEHICLE
from scenarios.simulation.agent_process import AgentProcess
from tangleway.negotiation import DialogueState, Ending, Service, Usage
from tangleway.runtime import Entry
from vehicle_agent import has_left, stands_inside

WAITS_S = 60.0
"""How long a car without debt may wait at the exit while the car park's agent runs. [virtual s]"""

LOOK_EVERY_S = 5.0
"""Interval between two checks. [virtual s]"""

SLACK_S = 30.0
"""How much the billed time may exceed the stay: each payment includes a started second, and changed
clocks add some. [real s]"""


class StayWatch:
    """Checks the car parks of a simulation.

    Args:
        processes: All agents of a world.
        speed: How much faster than real time the scenario runs.
    """

    def __init__(self, processes: Sequence[AgentProcess], *, speed: float) -> None:
        self._vehicles = [process for process in processes if process.agent.kind == VEHICLE]
        self._car_parks = [process for process in processes if process.agent.kind == CAR_PARK]
        self._speed = speed
        self._decoded: dict[str, tuple[int, DialogueState]] = {}
        self._free: dict[bytes, str] = {}
        """Cars that owe nothing, by the dialogue with which they entered."""
        self._waited_s: dict[bytes, float] = {}
        self._locked_in: dict[str, None] = {}
        self._twice_taken: dict[str, None] = {}
        self._stays = 0

    async def look(self) -> None:
        """Check all cars that are in a car park or want to leave it."""
        books = {car_park.name: await parked_cars(car_park) for car_park in self._car_parks}

        # If a car's last voucher came too late, its receipt no longer shows that it has left.
        out = [parked for cars in books.values() for parked in cars if parked.is_out]
        gone = self._free.keys() & {name for each in out for name in (each.stay, *each.names)}

        bays: dict[tuple[bytes, str], str] = {}
        for vehicle in self._vehicles:
            memory, is_free = await self._last_entry(vehicle)
            if memory is None or memory.terms is None:
                continue
            bay = (memory.partner, memory.terms.bay)
            has_bay = memory.terms.place != NO_BAY and not memory.terms.is_paid_later
            if is_free or has_left(memory):
                self._free[memory.dialogue] = vehicle.name  # also if it parks again elsewhere
            elif stands_inside(memory) and has_bay and memory.dialogue not in gone:
                other = bays.setdefault(bay, vehicle.name)
                if other != vehicle.name:
                    self._twice_taken[f"{other} and {vehicle.name} have {bay[1]}"] = None

        for car_park in self._car_parks:
            self._record_waits_at_exit(car_park, books[car_park.name])

    def _record_waits_at_exit(self, car_park: AgentProcess, cars: list[ParkedCar]) -> None:
        """Measure how long cars that owe nothing have been waiting at the exit."""
        free = self._free
        for parked in cars:
            dialogues = {parked.stay, *parked.names}
            is_free = bool(parked.out_since_us) or not dialogues.isdisjoint(free)
            if parked.is_out or not is_free:
                self._waited_s.pop(parked.stay, None)
            elif car_park.is_running:
                waited_s = self._waited_s.get(parked.stay, 0.0) + LOOK_EVERY_S
                self._waited_s[parked.stay] = waited_s
                if waited_s > WAITS_S:
                    name = next(
                        (free[dialogue] for dialogue in dialogues if dialogue in free), "a car"
                    )
                    self._locked_in[f"{name} at {car_park.name}"] = None

    async def findings(self) -> tuple[Finding, ...]:
        """Return the findings, after the end of the simulation."""
        billed_twice = []
        for car_park in self._car_parks:
            entries = {
                entry.dialogue: entry
                for entry in await car_park.journal.sessions()
                if entry.service == Service.PARK
            }
            for parked in await parked_cars(car_park):
                self._stays += 1
                billed_twice += self._overbilling_faults(car_park.name, parked, entries)
        good = f"{self._stays} parking sessions"
        return (
            finding_of("nobody_locked_in", _as_texts(self._locked_in, "waits to get out"), good),
            finding_of("one_car_a_bay", _as_texts(self._twice_taken, "at one time"), good),
            finding_of("no_stay_billed_twice", billed_twice, good),
        )

    def _overbilling_faults(
        self, name: str, parked: ParkedCar, entries: dict[str, Entry]
    ) -> list[str]:
        """Return a fault if a car has paid for more time than its stay lasted."""
        if not parked.out_since_us:
            return []
        speed = self._speed
        lasted_s = (parked.out_since_us - parked.since_us) / US_PER_S
        time_s = round((lasted_s + SLACK_S) * speed)
        tariff = parked.tariff

        dialogues = {parked.stay, *parked.names}
        stay_entries = [entries[id_.hex()] for id_ in dialogues if id_.hex() in entries]
        reserved_s = sum(
            DialogueState.decode(entry.snapshot).bill.usage.reserved_s for entry in stay_entries
        )

        # Booked time and overstay each start a billing step, however the stay was divided.
        usages = (
            Usage(time_s=time_s, idle_s=1, reserved_s=reserved_s),
            Usage(time_s=1, idle_s=time_s, reserved_s=reserved_s),
        )
        amount_max = max(tariff.cost(usage) for usage in usages)

        paid = sum(entry.paid for entry in stay_entries)
        if paid <= amount_max:
            return []
        sums = f"{format_amount(paid)} instead of {format_amount(amount_max)} at most"
        return [f"a parking session of {lasted_s * speed:.0f} s at {name} was paid {sums}"]

    async def _last_entry(self, vehicle: AgentProcess) -> tuple[DialogueState | None, bool]:
        """Return the last dialogue with which a car entered a car park, and whether it may leave.

        A car may leave if the car park has since told it that nothing is due now.
        """
        latest: DialogueState | None = None
        is_free = False
        for entry in await vehicle.journal.sessions():
            if entry.service != Service.PARK:
                continue
            known = self._decoded.get(entry.dialogue)
            if known is None or known[0] != entry.changed_at_us:
                known = (entry.changed_at_us, DialogueState.decode(entry.snapshot))
                self._decoded[entry.dialogue] = known
            is_free |= known[1].ending in {Ending.PAYS_LATER, Ending.EXIT_IS_FREE}
            if known[1].bill.chunks:
                latest, is_free = known[1], False
        return latest, is_free


async def parked_cars(car_park: AgentProcess) -> list[ParkedCar]:
    """Return the cars in a car park's journal, departed ones included."""
    notes = await car_park.journal.notes(PARKED_NOTE)
    return [msgspec.msgpack.decode(note, type=ParkedCar) for note in notes.values()]


def _as_texts(faults: dict[str, None], problem: str) -> list[str]:
    return [f"{subject} {problem}" for subject in faults]
