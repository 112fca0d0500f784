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
        self._cars = [_CarsStays(each) for each in processes if each.agent.kind == VEHICLE]
        self._car_parks = [process for process in processes if process.agent.kind == CAR_PARK]
        self._books = [_CarParksBook(car_park) for car_park in self._car_parks]
        self._speed = speed
        self._free: dict[bytes, str] = {}
        """Cars that owe nothing, by the dialogue with which they entered."""
        self._waited_s: dict[bytes, float] = {}
        self._locked_in: dict[str, None] = {}
        self._twice_taken: dict[str, None] = {}
        self._stays = 0

    def add_car(self, car: AgentProcess) -> None:
        """Check a car too that has joined the town."""
        self._cars.append(_CarsStays(car))

    async def look(self) -> None:
        """Check all cars that are in a car park or want to leave it."""
        for book in self._books:
            book.update()

        bays: dict[tuple[bytes, str], str] = {}
        for vehicle in self._cars:
            await vehicle.update()
            if (memory := vehicle.entry) is None or memory.terms is None:
                continue
            bay = (memory.partner, memory.terms.bay)
            has_bay = memory.terms.place != NO_BAY and not memory.terms.is_paid_later
            if vehicle.is_free or has_left(memory):
                self._free[memory.dialogue] = vehicle.name  # also if it parks again elsewhere
            elif stands_inside(memory) and has_bay and not self._is_gone(memory.dialogue):
                other = bays.setdefault(bay, vehicle.name)
                if other != vehicle.name:
                    self._twice_taken[f"{other} and {vehicle.name} have {bay[1]}"] = None

        for book in self._books:
            self._record_waits_at_exit(book)

    def _is_gone(self, dialogue: bytes) -> bool:
        """Return whether a car is out, which its receipt hides if its last voucher was too late."""
        return dialogue in self._free and any(dialogue in book.gone for book in self._books)

    def _record_waits_at_exit(self, book: "_CarParksBook") -> None:
        """Measure how long cars that owe nothing have been waiting at the exit."""
        free = self._free
        car_park = book.process
        # A car that has come back into its stay is parking, although an earlier dialogue has ended.
        parking = {each.entry.dialogue for each in self._cars if each.entry} - free.keys()
        for parked in book.inside.values():
            dialogues = {parked.stay, *parked.names}
            is_free = parking.isdisjoint(dialogues) and not free.keys().isdisjoint(dialogues)
            if not (parked.out_since_us or is_free):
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


class _CarsStays:
    """Follows the parking dialogues in a car's journal, and reads only those that change."""

    def __init__(self, vehicle: AgentProcess) -> None:
        self.name = vehicle.name
        self._journal = vehicle.journal
        self._since_entry: dict[tuple[int, str], DialogueState] = {}
        """The last dialogue with which the car has entered, and all later ones, by their age."""
        self.entry: DialogueState | None = None
        """The last dialogue with which the car has entered a car park."""
        self.is_free = False
        """Whether the car park has since told the car that nothing is due now."""

    async def update(self) -> None:
        journal = self._journal
        if not journal.has_changed_dialogues:
            return
        changes = journal.take_changes()
        known = {} if changes.is_all else self._since_entry
        for dialogue in changes.dialogues:
            is_parking = journal.service_of(dialogue) == Service.PARK
            if is_parking and (saved := await journal.session(dialogue)) is not None:
                known[saved.opened_at_us, dialogue] = DialogueState.decode(saved.snapshot)

        self._since_entry = {}
        self.entry = None
        self.is_free = False
        for age, memory in sorted(known.items()):
            self.is_free |= memory.ending in {Ending.PAYS_LATER, Ending.EXIT_IS_FREE}
            if memory.bill.chunks:
                self._since_entry = {}
                self.entry = memory
                self.is_free = False
            self._since_entry[age] = memory


class _CarParksBook:
    """Follows the cars in a car park's journal, and reads only those that change."""

    def __init__(self, car_park: AgentProcess) -> None:
        self.process = car_park
        self.inside: dict[str, ParkedCar] = {}
        """The cars that are not out, by the name of their journal entry."""
        self.gone: set[bytes] = set()
        """The dialogues of the cars that are out."""
        self._out: dict[str, set[bytes]] = {}

    def update(self) -> None:
        changes = self.process.journal.take_changes()
        if changes.is_all:
            self.inside = {}
            self.gone = set()
            self._out = {}
        for name, note in changes.notes.items():
            if not name.startswith(PARKED_NOTE):
                continue
            self.inside.pop(name, None)
            self.gone -= self._out.pop(name, set())
            if note is None:
                continue
            parked = msgspec.msgpack.decode(note, type=ParkedCar)
            if parked.is_out:
                self._out[name] = {parked.stay, *parked.names}
                self.gone |= self._out[name]
            else:
                self.inside[name] = parked


async def parked_cars(car_park: AgentProcess) -> list[ParkedCar]:
    """Return the cars in a car park's journal, departed ones included."""
    notes = await car_park.journal.notes(PARKED_NOTE)
    return [msgspec.msgpack.decode(note, type=ParkedCar) for note in notes.values()]


def _as_texts(faults: dict[str, None], problem: str) -> list[str]:
    return [f"{subject} {problem}" for subject in faults]
