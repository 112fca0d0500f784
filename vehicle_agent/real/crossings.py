"""Pays for a real car's crossings under gantries.

A crossing is saved before anything is asked, and paid as soon as gantry and node answer. A new
attempt begins only when the ledger has ruled out the last one, so no crossing is paid twice. After
a restore, the gantry recognises a paid crossing by its time, and asks nothing for it. The
car's positions and a program's call may both report a crossing, in either order.
"""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

import msgspec

from ledger_core import InputError, RefusedError, TanglewayError, UnavailableError
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.basics.plate_text import plate_hash
from tangleway.buying import PurchaseOrder, Visit, VisitRecord
from tangleway.negotiation import CarDetails, Opening
from tangleway.runtime import Advert, BuyerSession, JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind
from vehicle_agent.real.car_buyer import CarBuyer
from vehicle_agent.real.listed_sellers import ListedSellers, list_entry
from vehicle_agent.real.owner_lines import OwnerLines, seller_name
from vehicle_agent.real.places import StartTask
from vehicle_agent.real.settings import CarSettings
from vehicle_agent.real.tolls import COUNTS_AS_PAID_US

OWED_DAYS = 30
"""How long a car tries to pay: as long as a gantry keeps the crossing."""

# The pause between two attempts doubles from the first to the second. [real s]
PAUSE_MIN_S = 2.0
PAUSE_MAX_S = 30.0

CALL_TIMEOUT_S = 15.0
"""How long a program waits for the first attempt. [real s]"""


class _SavedCrossing(msgspec.Struct, kw_only=True):
    visit: VisitRecord
    """The order, and the latest attempt to pay."""
    is_seen: bool = False
    """Whether the car's positions have shown it."""
    is_called: bool = False
    """Whether a program has asked to pay it."""
    is_deferred: bool = False
    """Whether a call has returned that it will be paid later."""
    is_paid: bool = False
    is_returned: bool = False
    """Whether a call has returned it as paid."""


CROSSING_NOTE = NoteKind("crossing/", _SavedCrossing)
"""Prefix of the journal key of a `_SavedCrossing`; its time and its gantry follow."""


@dataclass(eq=False)
class Crossing:
    """One crossing under a gantry."""

    saved: _SavedCrossing
    visit: Visit = field(init=False)
    """The latest attempt; it has no agreement if the crossing was free."""
    error: TanglewayError | None = None
    """Why that attempt has failed."""
    was_tried: asyncio.Event = field(default_factory=asyncio.Event)

    @property
    def order(self) -> PurchaseOrder:
        return self.saved.visit.order

    @property
    def gantry(self) -> str:
        return seller_name(self.order.seller)

    @property
    def key(self) -> str:
        return f"{self.order.crossed_us}/{self.gantry}"


class GantryCrossings:
    """The crossings of one car that are unpaid, or were paid in the last minutes."""

    def __init__(
        self,
        settings: CarSettings,
        buyer: CarBuyer,
        *,
        sellers: ListedSellers,
        lines: OwnerLines,
        start: StartTask,
    ) -> None:
        self._settings = settings
        self._sellers = sellers
        self._lines = lines
        self._start = start
        self._buyer = buyer
        self._runtime = buyer.runtime
        self._clock = buyer.runtime.clock
        self._notes = JournalNotes(buyer.runtime.journal, CROSSING_NOTE)
        self._crossings: list[Crossing] = []

    async def load(self, resumed: Collection[BuyerSession]) -> None:
        """Continue the crossings of an earlier run."""
        for saved in (await self._notes.all()).values():
            crossing = Crossing(saved)
            save = partial(self._save_visit, crossing)
            crossing.visit = await Visit.load(
                saved.visit, self._runtime.journal, save=save, resumed=resumed
            )
            self._begin(crossing)

    async def add_seen(self, gantry: Advert, *, at_us: int) -> None:
        """Pay for a crossing that the car's positions show, unless a call has done so."""
        called = (each for each in self._near(gantry, at_us) if not each.saved.is_seen)
        crossing = next(called, None) or self._new(gantry, at_us=at_us)
        crossing.saved.is_seen = True
        await self._save(crossing)
        await self._buyer.toll_adverts.save(gantry)

    async def add_called(self, gantry: Advert, *, at_most: int | None) -> Crossing:
        """Pay for a program's crossing, and return it after the first attempt.

        Raises:
            RefusedError: The gantry or the car's limits refuse the toll.
        """
        now_us = self._clock.now_us()
        known = (each for each in self._near(gantry, now_us) if not each.saved.is_returned)
        crossing = next(known, None) or self._new(gantry, at_us=now_us, at_most=at_most)
        crossing.saved.is_called = True
        await self._save(crossing)
        await self._buyer.toll_adverts.save(gantry)

        with suppress(TimeoutError):
            async with self._clock.timeout(CALL_TIMEOUT_S):
                await crossing.was_tried.wait()
        if crossing.error is not None and not isinstance(crossing.error, UnavailableError):
            raise crossing.error
        return crossing

    async def close_call(self, crossing: Crossing, *, is_paid: bool) -> None:
        """Record what a call returns. After a paid crossing, the next call pays for a new one."""
        crossing.saved.is_returned = is_paid
        crossing.saved.is_deferred = not is_paid
        await self._save(crossing)

    def has_met(self, seller: str) -> bool:
        """Return whether a seller, with or without its key, is a gantry with a recent crossing."""
        return any(each.gantry == seller_name(seller) for each in self._crossings)

    def _near(self, gantry: Advert, at_us: int) -> list[Crossing]:
        """Return a gantry's crossings around a time, the latest first."""
        here = (each for each in reversed(self._crossings) if each.gantry == gantry.agent)
        return [each for each in here if abs(at_us - each.order.crossed_us) <= COUNTS_AS_PAID_US]

    def _new(self, gantry: Advert, *, at_us: int, at_most: int | None = None) -> Crossing:
        while any(each.key == f"{at_us}/{gantry.agent}" for each in self._crossings):
            at_us += 1  # The time identifies a crossing, even if the clock is coarse.
        car = None
        if (plate := self._settings.plate) and gantry.details.get("reads_plates"):
            payer = self._runtime.wallet.public_key
            car = CarDetails(plate_hash=plate_hash(plate, payer=payer, at_us=at_us))
        order = PurchaseOrder(
            seller=list_entry(gantry),
            vehicle_class=self._settings.vehicle_class,
            at_most=at_most,
            crossed_us=at_us,
            car=car,
        )
        crossing = Crossing(_SavedCrossing(visit=VisitRecord(order=order, began_us=at_us)))
        crossing.visit = self._new_visit(crossing)
        self._begin(crossing)
        return crossing

    def _new_visit(self, crossing: Crossing) -> Visit:
        record = msgspec.structs.replace(crossing.saved.visit, agreements=())
        return Visit(record, save=partial(self._save_visit, crossing))

    def _begin(self, crossing: Crossing) -> None:
        self._crossings.append(crossing)
        self._start(self._keep(crossing))

    # The payment.

    async def _keep(self, crossing: Crossing) -> None:
        """Pay for a crossing, and remember it while it may be reported a second time."""
        if not crossing.saved.is_paid:
            await self._pay_patiently(crossing)
        crossing.was_tried.set()
        if crossing.saved.is_paid:
            await self._clock.sleep(COUNTS_AS_PAID_US / US_PER_S)
        self._crossings.remove(crossing)
        await self._notes.set(crossing.key, None)

    async def _pay_patiently(self, crossing: Crossing) -> None:
        pause_s = PAUSE_MIN_S
        until_us = crossing.order.crossed_us + OWED_DAYS * US_PER_DAY
        while self._clock.now_us() < until_us:
            try:
                await self._pay(crossing)
            except (InputError, RefusedError, UnavailableError) as error:
                if not self._goes_on_after(error, crossing):
                    return
            else:
                crossing.saved.is_paid = True
                crossing.error = None
                await self._save(crossing)
                self._lines.allow_repeats(crossing.gantry)
                if crossing.visit.cost:
                    self._lines.paid(crossing.visit)
                return
            await self._clock.sleep(pause_s)
            pause_s = min(2 * pause_s, PAUSE_MAX_S)
        self._lines.not_bought(
            crossing.gantry, f"a toll has stayed unpaid for {OWED_DAYS} days: ask its operator"
        )

    def _goes_on_after(self, error: TanglewayError, crossing: Crossing) -> bool:
        """Report a failed attempt. Return False if a program's call ends with its error."""
        before, crossing.error = crossing.error, error
        is_outage = isinstance(error, UnavailableError)
        if not (is_outage or crossing.saved.is_seen or crossing.saved.is_deferred):
            return False
        if not is_outage:
            self._lines.not_bought(crossing.gantry, error)
        elif before is None:
            cause = str(error).removesuffix(".")
            self._lines.tell(f"The toll at {crossing.gantry} will be paid later: {cause}.")
        crossing.was_tried.set()
        return True

    async def _pay(self, crossing: Crossing) -> None:
        buyer = self._buyer.for_visit("gantry")  # A failed purchase must delete no other visit.
        if (earlier := buyer.open_session(crossing.visit)) is not None:
            await earlier.result()
        if crossing.visit.cost:
            return
        if crossing.error is not None:  # A weak connection may always fail the quick check.
            await self._runtime.questions.account(self._runtime.wallet.public_key)
        elif not await buyer.reaches_ledger():
            raise UnavailableError("the car cannot reach the node")

        crossing.visit = self._new_visit(crossing)
        seller = await self._sellers.current(crossing.order.seller)
        if not (crossing.saved.is_called or await self._sellers.has(await buyer.find(seller))):
            raise RefusedError("it is no longer listed")
        offer = await buyer.ask_at_barrier(msgspec.structs.replace(crossing.order, seller=seller))
        if isinstance(offer, Opening):  # The crossing was free, or was paid before a restore.
            return
        result = await (await buyer.buy(offer, visit=crossing.visit)).result()
        if not result.paid:
            raise UnavailableError(result.reason or "the gantry has not taken the payment")

    async def _save_visit(self, crossing: Crossing, record: VisitRecord) -> None:
        crossing.saved.visit = record
        await self._save(crossing)

    async def _save(self, crossing: Crossing) -> None:
        if crossing in self._crossings:
            await self._notes.set(crossing.key, crossing.saved)
