"""Reads a simulated car's progress as earlier releases have saved it.

That progress had only the totals of a step, and another digest of its itinerary. Both need the
itinerary, which is in the car's settings, so they cannot be converted when the journal is opened.
No converted order names a seller, as in all steps of an itinerary.
"""

from hashlib import sha256

import msgspec

from tangleway.buying import CarParkStay, InterruptedPurchase, PurchaseOrder, VisitRecord
from vehicle_agent.simulated.needs import Itinerary

NEW_SINCE_FIRST_RELEASE = {("stays_s", 0)}
"""Fields of steps that the first release did not have, with their defaults. They are left out to
compute the digest that this release gave the same itinerary."""


class StepSums(msgspec.Struct, frozen=True, kw_only=True):
    """The totals of a step, in the progress that earlier releases have saved.

    It is decoded from the same journal entry as `Progress`; each ignores the other's own fields.
    """

    began_us: int = 0
    """When the itinerary was started; it stands in for the visit's start. [µs since 1970]"""
    wanted_wh: int | None = None
    """The total energy for a charge. [Wh]"""
    left_wh: int | None = None
    """The part of `wanted_wh` that was missing before `dialogue`. [Wh]"""
    spent: int = 0
    """The cost of the step before `dialogue`. [base units]"""
    dialogue: str = ""
    """Id of the interrupted dialogue, hexadecimal."""
    gate: str = ""
    """Not empty if `dialogue` pays a toll."""
    car_park: str = ""
    """Key of the car park in which the car is without an agreement, hexadecimal."""
    stay: str = ""
    """Id of the dialogue with which it has entered there, hexadecimal."""

    def visit(self, budget: int) -> VisitRecord | None:
        """Return the visit of a step with this budget; None if the step had bought nothing."""
        # A toll is no part of a visit: its dialogue stays in `Progress`.
        dialogue = "" if self.gate else self.dialogue
        if not (dialogue or self.spent or self.stay or self.wanted_wh):
            return None

        order = PurchaseOrder(seller="", energy_wh=self.wanted_wh or None, at_most=budget)
        # The old entry says what is missing; a visit counts what was delivered.
        charged_wh = 0 if self.left_wh is None else (self.wanted_wh or 0) - self.left_wh
        stay = CarParkStay(car_park=bytes.fromhex(self.car_park), entry=bytes.fromhex(self.stay))
        return VisitRecord(
            order=order,
            began_us=self.began_us,
            agreements=(dialogue,) if dialogue else (),
            # The ids of the dialogues before `dialogue` were not saved, only their totals.
            earlier=InterruptedPurchase(
                order=order, began_us=self.began_us, energy_wh=charged_wh, paid=self.spent
            ),
            stay=stay if self.stay else None,
            # If that dialogue had only asked to enter a car park, the car may be inside.
            unanswered=dialogue,
        )


def other_digests(itinerary: Itinerary) -> set[str]:
    """Return the digests under which older releases have saved the progress of this itinerary."""
    steps = [msgspec.to_builtins(step) for step in itinerary]
    for step in steps:
        for key in ("leaves_s", "seller"):  # None of these releases had them.
            if step.get(key) is None:
                step.pop(key, None)
    first_release_steps = [
        {
            name: value
            for name, value in step.items()
            if (name, value) not in NEW_SINCE_FIRST_RELEASE
        }
        for step in steps
    ]
    return {sha256(msgspec.json.encode(each)).hexdigest() for each in (steps, first_release_steps)}


def sums_in(note: bytes) -> StepSums | None:
    """Return the totals in saved progress; None if it has the key "visit"."""
    has_visit = "visit" in msgspec.json.decode(note, type=dict[str, msgspec.Raw])
    return None if has_visit else msgspec.json.decode(note, type=StepSums)
