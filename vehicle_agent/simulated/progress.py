"""A car's saved progress, so that it continues after a restart.

A real car knows its position and its battery after a restart. Here they are saved together with the
agent's own state: the current step, and how much of it is done. An interrupted drive starts again
from the last place that the car reached. Gates that were paid on that drive are not paid again. A
charge or stay is a `Visit`, whose record is saved within the progress.
"""

from collections.abc import Collection
from hashlib import sha256

import msgspec

from ledger_core.units import US_PER_S
from tangleway.buying import CarParkStay, PurchaseOrder, Visit, VisitRecord, cost_of
from tangleway.negotiation import DialogueState, Role, Service
from tangleway.runtime import BuyerSession, Runtime
from tangleway.runtime.journal.note_kinds import NoteKind
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.needs import Charge, Itinerary, Leave, Park, Step
from vehicle_agent.simulated.step_sums import other_digests, sums_in

ITINERARY_NOTE = NoteKind("itinerary/", Itinerary)
"""Prefix of the journal key for the itinerary. The itinerary's digest follows it."""


class Progress(msgspec.Struct, frozen=True, kw_only=True):
    """A car's progress in its itinerary.

    When a step begins, the fields of the previous step are reset, except `passed` and `queued`.
    """

    itinerary: str
    """Digest of the itinerary, hexadecimal: with a different itinerary, the car starts from the
    beginning."""
    place: str
    """The last place that the car reached."""
    energy_wh: int
    """The battery's energy when the car reached `place`. [Wh]"""
    driven_wh: int = 0
    """All energy that the car had used for driving by then. [Wh]"""
    balance: int = 0
    """The car's money when its itinerary function was last called. [base units]"""
    step: int = 0
    """Number of the current step."""
    chosen: Step | None = None
    """The current step, if an itinerary function has chosen it."""
    queued: Itinerary = ()
    """The later steps that the function has returned together with `chosen`."""
    visit: VisitRecord | None = None
    """The step's charge or stay."""
    charged_wh: int = 0
    """How much of the visit's energy is contained in `energy_wh`. [Wh]"""
    until_s: float | None = None
    """The end of a stay that has begun. [simulated s]"""
    noted_s: float = 0.0
    """When this was saved. [simulated s]"""
    noted_us: int = 0
    """The real time at which this was saved. A real car needs it, because its simulated time starts
    again with its agent. [µs since 1970]"""
    spent: int = 0
    """What the step's item has cost before a restart. [base units]"""
    dialogue: str = ""
    """Id of the dialogue that pays at a gate now, hexadecimal. If it is set at a start, the payment
    was interrupted."""
    gate: str = ""
    """Name of the toll gate that the current session pays; empty for other sessions."""
    passed: tuple[str, ...] = ()
    """Gates that were paid on the current drive."""
    closed_gates: tuple[str, ...] = ()
    """Gates that did not open on the current drive."""
    began_us: int = 0
    """When the itinerary was started. [µs since 1970]"""


NOTE = NoteKind("progress", Progress)
"""Name of the journal entry."""


def has_left(memory: DialogueState) -> bool:
    """Return whether a car has paid for its whole stay, and the car park has let it out."""
    return memory.has_left


def stands_inside(memory: DialogueState) -> bool:
    """Return whether a car is inside a car park after a dialogue: it went in, but not out."""
    return memory.stands_inside


class ProgressStore:
    """Keeps a car's `Progress`, and saves each change in the journal.

    The agent calls `load` at its start, `begin` for each step, and `end` after the last one. A
    restart also needs `reopen_visit` and `add_interrupted_payment`.
    """

    def __init__(self, runtime: Runtime, car: Car, itinerary: Itinerary) -> None:
        self._runtime = runtime
        self._car = car
        self._itinerary = itinerary
        self._encoded_itinerary = ITINERARY_NOTE.pack(itinerary)
        self.now = Progress(
            itinerary=sha256(self._encoded_itinerary).hexdigest(),
            place=car.place,
            energy_wh=car.battery.energy_wh,
            began_us=runtime.clock.now_us(),
        )
        """The car's progress."""
        self.visit: Visit | None = None
        """The step's charge or stay."""
        self._charged_wh = 0
        """How much of the visit's energy was added to the battery. `now.charged_wh` catches up
        when the battery's energy is next saved. [Wh]"""
        self._gates_paid_before: tuple[str, ...] = ()
        """The gates in `now.passed` that the car will reach again, because it repeats a road after
        a restart or after turning back; see `use_earlier_payment`."""

    @property
    def is_done(self) -> bool:
        """Return whether the car has completed its itinerary."""
        return self.now.step >= len(self._itinerary)

    async def load(self, *, again: bool = False) -> None:
        """Load the saved progress when the agent starts; a new itinerary starts from the beginning.

        Args:
            again: Start again if this itinerary was completed.
        """
        journal = self._runtime.journal
        note = (await journal.notes(NOTE)).get(NOTE)
        stored = await journal.notes(ITINERARY_NOTE)
        await journal.note(ITINERARY_NOTE + self.now.itinerary, self._encoded_itinerary)
        saved = None if note is None else msgspec.json.decode(note, type=Progress)
        if saved is not None and self._is_same_itinerary(
            saved.itinerary, stored.get(ITINERARY_NOTE + saved.itinerary)
        ):
            is_done = saved.step >= len(self._itinerary)
            if not (is_done and again):
                saved = msgspec.structs.replace(saved, itinerary=self.now.itinerary)
                self.now = self._with_visit(self._with_times_of_this_scenario(saved), note or b"")
                self._charged_wh = self.now.charged_wh
                self._car.restore(saved.place, energy_wh=saved.energy_wh, driven_wh=saved.driven_wh)
                self._runtime.log.info("resuming the itinerary", step=saved.step, place=saved.place)

        await self.write()
        # Delete other itineraries only now, when the saved progress no longer refers to them.
        for name in stored.keys() - {ITINERARY_NOTE + self.now.itinerary}:
            await journal.note_all(ITINERARY_NOTE.deleting([name]))

    def _is_same_itinerary(self, digest: str, stored: bytes | None) -> bool:
        """Return whether a digest belongs to this itinerary.

        Args:
            digest: SHA-256 of the itinerary's JSON text, hexadecimal.
            stored: That text; None if it was not saved.
        """
        if stored is None:
            return digest in other_digests(self._itinerary)
        try:
            return msgspec.json.decode(stored, type=Itinerary) == self._itinerary
        except msgspec.MsgspecError:  # It has unknown steps or fields.
            return False

    def _with_times_of_this_scenario(self, saved: Progress) -> Progress:
        """Return saved progress. If the scenario has restarted, convert the saved times."""
        clock = self._runtime.clock
        now_s = clock.story_s()
        # Simulated time only goes backwards if it has started again.
        if saved.until_s is None or not saved.noted_us or now_s >= saved.noted_s:
            return saved
        ago_s = max(0.0, (clock.now_us() - saved.noted_us) / US_PER_S * clock.speed)
        # The time that was left when this was saved, less the time that has passed since.
        until_s = now_s + saved.until_s - saved.noted_s - ago_s
        return msgspec.structs.replace(saved, until_s=until_s)

    def _with_visit(self, saved: Progress, note: bytes) -> Progress:
        """Return saved progress; totals that stand in for its visit become one."""
        step = self._itinerary[saved.step] if saved.step < len(self._itinerary) else None
        if (sums := sums_in(note)) is None or not isinstance(step, Charge | Park | Leave):
            return saved
        visit = sums.visit(step.budget)
        if visit is None or visit.earlier is None:
            return saved

        charged_wh = visit.earlier.energy_wh
        # A car that has to leave is inside, even if the entry names no stay.
        if isinstance(step, Leave):
            visit = msgspec.structs.replace(visit, stay=visit.stay or CarParkStay())
        return msgspec.structs.replace(
            saved,
            visit=visit,
            charged_wh=charged_wh,
            spent=0,  # The visit contains it now.
            dialogue=saved.dialogue if saved.gate else "",
        )

    @property
    def is_under_way(self) -> bool:
        """Return whether a payment, a charge or a stay was interrupted."""
        visit = self.now.visit
        return bool(self.now.dialogue or (visit is not None and (visit.agreements or visit.stay)))

    async def reopen_visit(self, resumed: Collection[BuyerSession]) -> None:
        """Continue the step's visit after a restart, with the dialogues that were reopened."""
        if self.now.visit is not None:
            self.visit = await Visit.load(
                self.now.visit, self._runtime.journal, save=self._save_visit, resumed=resumed
            )

    def begin_visit(self, order: PurchaseOrder, *, stay: CarParkStay | None = None) -> Visit:
        """Return the step's visit; a new one if it has none yet.

        Args:
            stay: The stay in which the car already is.
        """
        if self.visit is None:
            record = VisitRecord(order=order, began_us=self._runtime.clock.now_us(), stay=stay)
            self.visit = Visit(record, save=self._save_visit)
        return self.visit

    async def _save_visit(self, record: VisitRecord) -> None:
        await self.write(visit=record)

    def charge_battery(self) -> None:
        """Add the energy to the battery that the visit has got since the last call."""
        if self.visit is None:
            return
        battery = self._car.battery
        agreements = self.visit.agreements
        if (more_wh := self.visit.energy_wh - self._charged_wh) > 0:
            if any(each.sells for each in agreements):
                # The car may learn of a bill before the sale that has made room for its energy.
                more_wh = min(more_wh, battery.model.capacity_wh - battery.energy_wh)
            battery.charge(more_wh)
        elif any(each.fed_wh for each in agreements):
            battery.drive(-more_wh)
        else:
            return
        self._charged_wh += more_wh

    async def add_interrupted_payment(self) -> None:
        """Update the progress with the result of a payment at a gate that a crash interrupted."""
        now = self.now
        entry = await self._runtime.journal.session(now.dialogue) if now.dialogue else None
        if entry is not None:
            memory = DialogueState.decode(entry.snapshot)
            passed = now.passed
            if memory.service is Service.TOLL and (memory.paid or memory.opened):
                passed = (*passed, now.gate)
            spent = now.spent + (0 if memory.service is Service.TOLL else cost_of(memory))
            await self.write(dialogue="", gate="", passed=passed, spent=spent)
        self._gates_paid_before = self.now.passed

    async def begin(self, step: int) -> None:
        """Save that a step begins, with empty progress; an interrupted step keeps its own."""
        now = self.now
        if step == now.step:
            await self.write()
            return
        self._gates_paid_before = now.passed
        self.visit = None
        self._charged_wh = 0
        self.now = Progress(
            itinerary=now.itinerary,
            place=now.place,
            energy_wh=now.energy_wh,
            driven_wh=now.driven_wh,
            balance=now.balance,
            step=step,
            chosen=next(iter(now.queued), None),
            queued=now.queued[1:],
            passed=now.passed,
            began_us=now.began_us,
        )
        await self.write()

    async def write(self, **changes: object) -> None:
        """Save changed fields, and the car's place and energy."""
        car = self._car
        # On the way, the car still counts as being at the last place: it would start again from
        # there.
        if car.journey is None:
            changes |= {"place": car.place, "energy_wh": car.battery.energy_wh}
        # Saved together, so that a restart adds no energy to the battery twice.
        if "energy_wh" in changes:
            changes |= {"charged_wh": self._charged_wh, "driven_wh": car.driven_wh}
        clock = self._runtime.clock
        changes |= {"noted_s": clock.story_s(), "noted_us": clock.now_us()}
        self.now = msgspec.structs.replace(self.now, **changes)
        await self._runtime.journal.note(NOTE.name, NOTE.pack(self.now))

    async def end(self, *, is_complete: bool) -> None:
        """Save that the car has finished its itinerary, so that the next start buys nothing again.

        Args:
            is_complete: Whether the car has completed all steps. If it has not, and nothing was
                bought, the next start repeats the itinerary.
        """
        if is_complete or await self._has_bought():
            step = max(len(self._itinerary), self.now.step)
            await self.write(step=step, passed=(), visit=None)
        else:
            await self._runtime.journal.note(NOTE.name, None)

    async def _has_bought(self) -> bool:
        entries = await self._runtime.journal.sessions()
        return any(
            entry.role == Role.BUYER and entry.paid and entry.opened_at_us >= self.now.began_us
            for entry in entries
        )

    def use_earlier_payment(self, gate: str) -> bool:
        """Return whether a gate was paid before this drive was interrupted.

        This uses the payment up: the result is True only once for each gate, because the next
        crossing must be paid again.
        """
        if gate not in self._gates_paid_before:
            return False
        self._gates_paid_before = tuple(each for each in self._gates_paid_before if each != gate)
        return True

    async def turn_back(
        self, gates: Collection[str], *, closed_gates: Collection[str] = ()
    ) -> None:
        """Save that the car has turned back at a closed gate, and is at the previous place again.

        Args:
            gates: The gates on the route after that place. If the car has already paid for some of
                them, it does not pay for them again on its next drive.
            closed_gates: The gates that the car avoids until it arrives, also after a restart.
        """
        self._gates_paid_before = tuple(gate for gate in self.now.passed if gate in gates)
        await self.write(
            dialogue="",
            gate="",
            passed=self._gates_paid_before,
            closed_gates=tuple(sorted(closed_gates)),
        )

    async def arrive(self) -> None:
        """Save that the car has reached a place."""
        self._gates_paid_before = ()
        await self.write(passed=(), closed_gates=())
