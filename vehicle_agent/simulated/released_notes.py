"""Converts the journal entries of released cars, which had sums instead of visits.

A "released car" is a car's agent in an earlier release of this software. After an update, the agent
must continue from the journal that such a release has written. Two kinds of entries have changed:

- The progress had only totals for the current charge or stay (`StepSums`). Now it has a
  `VisitRecord`, which lists the agreements. `ProgressStore.load` converts it.
- A *promise*, a stay that the car pays after it has left, had an entry of its own (`OwedStay`).
  Now it is a `DebtEntry` in the book of debts. `adopt_promises` converts it.

The two old structs are only read, and their fields must stay as they were saved. No converted
order names a seller, as in all steps of an itinerary.
"""

import msgspec

from tangleway.buying import CarParkStay, InterruptedPurchase, PurchaseOrder, VisitRecord
from tangleway.runtime import DebtEntry, JournalNotes, Runtime
from vehicle_agent.simulated.promises import promise_of

OWED_STAY_NOTE = "owed_stay/"
"""Prefix of the journal key of an `OwedStay`. The id of the stay's first dialogue follows it."""


class OwedStay(msgspec.Struct, frozen=True, kw_only=True):
    """A promise to pay for a stay, as earlier releases have saved it."""

    car_park: str
    """Key of the car park, hexadecimal."""
    budget: int
    """The remaining budget. [base units]"""
    dialogue: str = ""
    """Id of the latest dialogue for paying the stay, hexadecimal; its cost is not subtracted from
    `budget` yet."""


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


async def adopt_promises(runtime: Runtime) -> None:
    """Move each saved `OwedStay` into the book of debts."""
    await runtime.debts.adopt(
        JournalNotes(runtime.journal, OWED_STAY_NOTE, OwedStay), _debt_of_old_promise
    )


def _debt_of_old_promise(entry: str, owed: OwedStay) -> DebtEntry:
    """Return the debt for an old promise; `entry` is the id of the stay's first dialogue."""
    return promise_of(
        VisitRecord(
            # An order's limit must be positive, even if the budget is used up.
            order=PurchaseOrder(seller="", at_most=max(1, owed.budget)),
            began_us=0,  # It was not saved.
            agreements=(owed.dialogue,) if owed.dialogue else (),
            stay=CarParkStay(car_park=bytes.fromhex(owed.car_park), entry=bytes.fromhex(entry)),
        )
    )
