"""Whose paid toll opens a gate for which vehicle, and when that toll is used.

A paid toll is a pass: see `parking_agent.passes.lane`. An opening uses its pass, unless a working
sensor saw nobody pass, or a camera read another plate than the payer's.

A holder *taps* by naming the toll in a new request, and so claims to be the first at the gate.
"""

from collections.abc import Callable
from functools import partial

from sqlalchemy import Connection

from ledger_core import TanglewayError
from ledger_core.units import US_PER_S
from parking_agent.barriers import DETECTION_TIMEOUT_S
from parking_agent.cameras import READ_S, Sighting
from parking_agent.first_car import LANE_IS_EMPTY, NOT_FIRST
from parking_agent.gates.toll_passes import (
    PassStage,
    TollPass,
    delete_pass,
    save_pass,
    saved_passes,
)
from parking_agent.passes.barrier import DetectedVehicle, PassBarrier
from parking_agent.passes.lane import NEXT_DRIVER_S, OPENINGS_MAX, PassLane
from parking_agent.plates import Plate
from tangleway.negotiation import Cause, Refusal
from tangleway.runtime import DevicePorts, DriverError, Journal, SqlJournal

MOVE_UP_S = 10.0
"""How long the next car of a queue may need to reach the sensor. A lane that is empty for longer
has no queue. [real s]"""

PLATES_MAX = 2
"""For how many different plates a pass opens. While a slow car waits, the camera may read the car
behind it. A third plate shows that a queue without gaps is moving on one toll."""

STAYS_SHUT = Refusal(
    "the gate has opened several times for this toll: call the staff", Cause.DEVICE_FAULT
)

AFTER_RESTART = {
    PassStage.QUEUED: PassStage.KEPT,
    PassStage.OPENED: PassStage.DOUBTFUL,
    PassStage.OPENED_UNSEEN: PassStage.KEPT,
}
"""Nobody has watched the lane meanwhile, so the vehicle in it may be any car."""


class TollLane(PassLane[TollPass]):
    """Opens a real toll gate once for each paid toll.

    Args:
        is_closed: Returns whether staff have closed the gate. Then no pass opens it.
    """

    def __init__(
        self, barrier: PassBarrier[TollPass], ports: DevicePorts, *, is_closed: Callable[[], bool]
    ) -> None:
        super().__init__(barrier, clock=ports.clock, log=ports.log)
        self._is_closed = is_closed
        self._journal: SqlJournal | None = None
        self._passes: dict[bytes, TollPass] = {}
        """By session, in the order of their payments."""
        self._tapped_last: TollPass | None = None
        """The pass of the latest opening, if that was for a tap."""
        self._occupied_us = 0
        """When the sensor has last detected a vehicle. [µs since 1970]"""

    async def load(self, journal: Journal) -> None:
        """Continue with the passes of an earlier run, and save all further ones."""
        if not isinstance(journal, SqlJournal):
            return
        self._journal = journal
        for each in await journal.transact(saved_passes):
            each.stage = AFTER_RESTART.get(each.stage, each.stage)
            self._passes[each.session] = each
        self._occupied_us = self._now_us()
        self._start_watching()

    @property
    def passes(self) -> list[TollPass]:
        """The tolls that are neither used nor refunded, the oldest first."""
        return list(self._passes.values())

    def find(self, session: bytes) -> TollPass | None:
        """Return the pass of a toll, if it can still open the gate."""
        toll = self._passes.get(session)
        return None if toll is None or toll.stage is PassStage.UNUSED else toll

    async def remove(self, session: bytes) -> None:
        """Forget a pass, because it is used or refunded."""
        if self._passes.pop(session, None):
            await self._write(partial(delete_pass, session=session))

    def remove_soon(self, session: bytes) -> None:
        """Like `remove`, in the background."""
        if session in self._passes:
            self._start_task(self.remove(session))

    # --- what drivers do

    async def admit(self, toll: TollPass) -> None:
        """Queue a paid toll, and open the gate if it is its turn.

        Raises:
            DriverError: The gate does not open, so the toll has no pass, and must be refunded.
        """
        async with self._lock:
            if toll.session in self._passes:  # A restart has interrupted its sale.
                return
            detected = await self._barrier.read_sensor()
            if detected is False:  # A vehicle that has just left is not this toll's.
                await self._step(detected=detected)
            self._passes[toll.session] = toll
            self._start_watching()
            try:
                await self._step(detected=detected)
            except (OSError, TanglewayError):
                await self.remove(toll.session)
                raise
            if not toll.openings:
                await self._save(toll)

    def why_no_tap(self, toll: TollPass, *, is_lane_empty: bool) -> Refusal | None:
        """Return why a tap opens nothing now, although the holder need not pay again."""
        if toll.openings >= OPENINGS_MAX and not self._is_recognised(toll):
            return NOT_FIRST if toll.is_open_for_other_plate else STAYS_SHUT
        if is_lane_empty and toll.openings and not self._barrier.is_open:
            return LANE_IS_EMPTY
        is_in_queue = toll.stage is PassStage.DOUBTFUL or not toll.was_lent
        awaits_own_plate = bool(toll.plate_mark) and is_in_queue
        return NOT_FIRST if awaits_own_plate and not self.may_tap(toll) else None

    def may_tap(self, toll: TollPass) -> bool:
        """Return whether a pass is good for the vehicle at the gate, if its holder taps."""
        sightings = self._barrier.cameras.sightings()
        is_spent = toll.was_lent or any(_is_one_too_many(toll, each) for each in sightings)
        return not is_spent or self._is_recognised(toll)

    def _is_recognised(self, toll: TollPass) -> bool:
        return any(toll.plate_mark in each.marks for each in self._barrier.cameras.sightings())

    def is_held_up(self, toll: TollPass) -> bool:
        """Return whether a camera still sees the vehicle for which a pass has opened the gate."""
        sightings = self._barrier.cameras.sightings()
        return toll.stage is PassStage.OPENED and any(each.served for each in sightings)

    def tap(self, toll: TollPass) -> None:
        """Open the gate for a pass whose holder claims to be there, in the background."""
        self._start_task(self._serve_tap(toll))

    async def _serve_tap(self, toll: TollPass) -> None:
        barrier = self._barrier
        async with self._lock:
            is_repeated = barrier.is_open and toll in self._opened
            if is_repeated or self.find(toll.session) is None:
                return
            try:
                detected = await barrier.read_sensor()
                toll.is_tapped = detected is not False
                await self._step(detected=detected)
                if detected is False and not toll.openings and self.find(toll.session):
                    await self._open_for_undetected(toll)
            except DriverError as error:
                self._log.warning("the gate does not open again", reason=str(error))

    def note_unpaid_opening(self) -> None:
        """Record that the gate has opened without a pass, so that its vehicle uses none."""
        barrier = self._barrier
        barrier.closes_us = self._now_us() + barrier.pulse_us
        barrier.vehicle = DetectedVehicle(
            waits_since_us=self._now_us(), has_had_opening=True, can_pass=True
        )
        self._start_watching()

    # --- whose turn it is

    @property
    def _has_holders(self) -> bool:
        return bool(self._valid)

    @property
    def _valid(self) -> list[TollPass]:
        return [each for each in self._passes.values() if each.stage is not PassStage.UNUSED]

    def _in_stage(self, *stages: PassStage) -> list[TollPass]:
        return [each for each in self._passes.values() if each.stage in stages]

    @property
    def _opened(self) -> list[TollPass]:
        return self._in_stage(PassStage.OPENED, PassStage.OPENED_UNSEEN)

    def _identify(self, sighting: Sighting) -> TollPass | None:
        return next((each for each in self._valid if each.plate_mark in sighting.marks), None)

    def _pass_for(self, sighting: Sighting) -> TollPass | None:
        """Return the pass that opens the gate for a vehicle now."""
        if self._is_closed():
            return None
        usable = [
            each
            for each in self._valid
            if each.openings < OPENINGS_MAX or each.plate_mark in sighting.marks
        ]
        tapped = [each for each in usable if each.is_tapped]
        asking = tapped + [each for each in usable if each.stage is PassStage.QUEUED]

        # For some seconds, the camera still lists the plate of a car that has just passed.
        is_new = not sighting.is_passing and sighting.served is None
        for each in usable:
            is_due = each in asking or (is_new and each.stage is not PassStage.OPENED)
            if each.plate_mark in sighting.marks and is_due:
                return each
        held_up = [each for each in usable if self.is_held_up(each)]
        if held_up:  # It needs no second pass, whoever taps.
            return held_up[-1] if tapped else None

        lenders = (each for each in asking if not each.was_lent)
        return next((each for each in lenders if self._suits(each, sighting)), None)

    def _suits(self, toll: TollPass, sighting: Sighting) -> bool:
        """Return whether a pass opens the gate for a vehicle that has no pass for its plate."""
        if not sighting.has_camera:
            return True
        if _is_one_too_many(toll, sighting):
            return False
        waited_s = (self._now_us() - sighting.since_us) / US_PER_S
        if toll.plate_mark:
            return waited_s >= NEXT_DRIVER_S and (toll.is_tapped or not _is_read(sighting))
        may_have_own_pass = any(each.plate_mark for each in self._valid)
        return _is_read(sighting) or waited_s >= READ_S or not may_have_own_pass

    # --- openings

    async def _step(self, *, detected: bool | None) -> None:
        if detected:
            self._occupied_us = self._now_us()
        await super()._step(detected=detected)

    async def _open_for_vehicle(
        self, vehicle: DetectedVehicle[TollPass], sighting: Sighting, car: TollPass | None
    ) -> bytes | None:
        if (toll := self._pass_for(sighting)) is None:
            return None
        await self._open_for(toll, sighting)
        # One driver at a jammed gate cannot switch the sensor off.
        unseen = self._barrier.unseen_openings
        unseen[:] = [each for each in unseen if each != toll.session]
        return toll.session

    async def _open_without_sensor(self) -> None:
        for sighting in self._barrier.cameras.sightings() or [Sighting()]:
            if toll := self._pass_for(sighting):
                await self._open_for(toll, sighting)
                await self._use(toll)
                return

    async def _open_for_undetected(self, toll: TollPass) -> None:
        """Open the gate for a vehicle that the sensor may have missed."""
        has_camera = self._barrier.cameras.are_working
        await self._open_for(toll, Sighting(), stage=PassStage.OPENED_UNSEEN)
        toll.is_open_for_other_plate = bool(toll.plate_mark) and has_camera
        self._barrier.unseen_openings.append(toll.session)

    async def _open_for(
        self, toll: TollPass, sighting: Sighting, *, stage: PassStage = PassStage.OPENED
    ) -> None:
        """Open the gate for a pass, or raise a `DriverError`."""
        barrier = self._barrier
        # This comes first: the car may leave the lane before the relay has answered.
        barrier.cameras.note_opening(sighting.lane, sighting.plate or sighting.served)
        await barrier.open("", None)

        is_known = _is_read(sighting) or sighting.served is not None
        is_other = bool(toll.plate_mark) and toll.plate_mark not in sighting.marks
        toll.is_open_for_other_plate = sighting.has_camera and is_known and is_other
        if plate := _new_plate(toll, sighting):
            toll.opened_for += (plate,)
            if len(toll.opened_for) > 1:
                dialogue = toll.session.hex()[:8]
                self._log.warning("a toll has opened for a second plate", dialogue=dialogue)
        self._tapped_last = toll if toll.is_tapped else None
        for each in self._valid:
            each.is_tapped = False
        for each in self._in_stage(PassStage.OPENED_UNSEEN):
            await self._move(each, PassStage.KEPT)
        toll.openings += 1
        await self._move(toll, stage)

    # --- what the sensor has seen

    async def _note_passed(self, vehicle: DetectedVehicle[TollPass]) -> None:
        """Use one pass. If the gate has opened for several, more cars may have passed."""
        for each in self._valid:
            each.is_tapped = False
        if not (opened := self._opened):
            return

        used = None
        if vehicle.car in opened:
            used = vehicle.car
            used.is_open_for_other_plate = False
        elif not vehicle.may_be_counted:  # Otherwise it may have been a trailer.
            used = self._tapped_last if self._tapped_last in opened else opened[0]
        for each in opened:
            if each is used or each.is_open_for_other_plate:
                await self._use(each)
            else:
                await self._move(each, PassStage.DOUBTFUL)

    async def _use(self, toll: TollPass) -> None:
        """Record that a vehicle has passed on a toll."""
        if toll.is_open_for_other_plate:
            toll.was_lent = True
            await self._move(toll, PassStage.DOUBTFUL)
            return
        if toll.was_lent:
            self._log.warning("another car has passed on a toll", dialogue=toll.session.hex()[:8])
        await self.remove(toll.session)

    async def _note_nobody_passed(self) -> None:
        now_us = self._now_us()
        if self._barrier.has_just_opened:
            return
        for each in self._opened:
            await self._move(each, PassStage.KEPT)
        if now_us <= self._occupied_us + MOVE_UP_S * US_PER_S:
            return

        # There is no queue, so each car that was in it has passed.
        for each in self._valid:
            has_just_paid = now_us <= each.paid_us + DETECTION_TIMEOUT_S * US_PER_S
            each.is_tapped &= has_just_paid
            if each.stage is PassStage.DOUBTFUL and not each.was_lent:
                await self.remove(each.session)
            elif each.stage in {PassStage.QUEUED, PassStage.DOUBTFUL} and not has_just_paid:
                await self._move(each, PassStage.KEPT)

    async def _note_sensor_missing(self) -> None:
        for each in self._opened:
            if self._barrier.fault:  # The sensor may be right after all, and the gate jammed.
                await self._move(each, PassStage.DOUBTFUL)
            else:
                await self._use(each)

    async def _expire_passes(self) -> None:
        for each in self._valid:
            is_passing = each in self._opened and self._barrier.has_just_opened
            if self._now_us() <= each.until_us or is_passing:
                continue
            if each.was_lent or each.stage is PassStage.DOUBTFUL:
                await self.remove(each.session)
            else:
                await self._move(each, PassStage.UNUSED)

    # --- the journal

    async def _move(self, toll: TollPass, stage: PassStage) -> None:
        toll.stage = stage
        await self._save(toll)

    async def _save(self, toll: TollPass) -> None:
        if toll.session in self._passes:
            await self._write(partial(save_pass, toll=toll))

    async def _write(self, change: Callable[[Connection], None]) -> None:
        """Change the table. On a full disk, which has its own alert, paid cars still pass."""
        if self._journal is not None:
            try:
                await self._journal.transact(change)
            except TanglewayError as error:
                self._log.warning("a paid toll's pass is not saved", reason=str(error))


def _is_read(sighting: Sighting) -> bool:
    return sighting.plate is not None and not sighting.is_passing


def _new_plate(toll: TollPass, sighting: Sighting) -> Plate | None:
    """Return a vehicle's plate, unless it is unread, or a pass has opened for it before."""
    is_known = any(each.resembles(read) for each in toll.opened_for for read in sighting.plates)
    return sighting.plate if _is_read(sighting) and not is_known else None


def _is_one_too_many(toll: TollPass, sighting: Sighting) -> bool:
    return len(toll.opened_for) >= PLATES_MAX and _new_plate(toll, sighting) is not None
