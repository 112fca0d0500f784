"""The end of a stay: its car has gone through the exit, or has probably left in another way.

`parking_agent.car_parks.staff_list` explains *unknown exits*, and cars that are *presumed gone* or
*marked as gone*.
"""

from functools import partial

from ledger_core.units import S_PER_HOUR, US_PER_S
from parking_agent.car_parks.bays import Bay
from parking_agent.car_parks.billing import StayBilling
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import LostTicket, ParkedCar
from parking_agent.car_parks.way_in import STRANGER_S
from parking_agent.car_parks.way_out import ExitPorts, WayOut
from parking_agent.passes.barrier import DRIVE_OFF_S
from parking_agent.plates import Plate
from tangleway.runtime import confirmed_us

BAY_LEFT_S = 10
"""How long a bay's sensor must see no car before that counts: a driver who only moves the car is
back sooner, and two cars need longer to change places. [real s]"""

ASSIGN_EVERY_S = 1
"""Shortest interval at which bays are assigned again while no sensor changes: each time, all cars
and bays are searched. [real s]"""

DRIVE_OUT_S = 180
"""How long a car may take from its bay to the exit, where it pays for that time, too. After that,
it is presumed gone. [real s]"""

OVERDUE_S = 24 * S_PER_HOUR
"""Unpaid time after which a car that may have left is presumed gone. [simulated s]"""

SAID_LEFT_KEPT_S = 30 * 24 * S_PER_HOUR
"""How long a stay keeps its plate if only its driver or staff have reported that the car left. If
it is still inside, it comes to the exit within this time: few cars park for longer. [real s]"""


class Departures:
    """Ends a car park's stays, and resumes those whose cars are inside after all."""

    def __init__(self, site: ParkingSite, *, billing: StayBilling, barriers: SiteBarriers) -> None:
        self._site = site
        self._billing = billing
        self._barriers = barriers
        self.way_out = WayOut(self._exit_ports(), barriers.exit_barrier, barriers.rules)
        self._started_us = site.now_us()
        self._assigned_us = self._started_us
        barriers.exit_cameras.on_vehicle = self._note_cars_at_exit

    def _exit_ports(self) -> ExitPorts:
        return ExitPorts(
            clock=self._site.ports.clock,
            log=self._site.log,
            leave_within_us=round(self._site.settings.leave_within_s * US_PER_S),
            save=self._site.save,
            note_passed=self._note_passed,
            note_passed_unseen=partial(self._note_passed, is_seen=False),
            note_expired=self._note_missed_exit,
            note_unknown_exit=self.note_unknown_exit,
            note_seen_leaving=self._note_seen_leaving,
            note_inside=self._note_plate_at_exit,
        )

    async def _note_passed(self, parked: ParkedCar, *, is_seen: bool = True) -> None:
        """Record that a car has gone through the exit, and free its bay."""
        if parked.restore_discount:
            self._site.staff_list.add_discount(self._site.now_us(), parked.restore_discount)
            parked.restore_discount = 0
            await self._site.save_all([parked])
        if parked.ticket is not None and not parked.is_out:
            await self._end_stay_of_ticket(parked)
        # A lost ticket has no car that could turn out to be still inside.
        is_unconfirmed = not is_seen and parked.ticket is None
        parked.note_passed(unseen_us=self._site.now_us() if is_unconfirmed else None)
        self._release(parked)
        await self._site.save(parked)

    async def note_left(self, parked: ParkedCar, *, is_let_out: bool = False) -> None:
        """Mark a car as gone, and free its bay. The stay resumes if the car appears.

        Args:
            is_let_out: Whether it leaves only now, and so explains no earlier unknown exit.
        """
        if is_let_out:
            self._site.staff_list.note_inside(parked)
        else:
            self._site.staff_list.note_gone(parked)
        parked.note_marked_gone(self._site.now_us())
        self._release(parked)
        await self._site.save_all([parked])

    async def note_exit_by_hand(self, stay: bytes, *, is_seen: bool = False) -> None:
        """Record an exit that staff have opened.

        Args:
            stay: The car that staff have named, which may be wrong; empty if it is unknown.
            is_seen: Whether a camera has shown which car leaves. Otherwise it may have been any
                car, whose bill would then run on, so the exit is listed, and drivers are asked.
        """
        now_us = self._site.now_us()
        if is_seen:
            self._site.staff_list.add_exit(now_us, stay=stay)
            self._site.staff_list.dismiss(now_us)
        else:
            self._site.staff_list.add_exit_by_hand(now_us, named=stay)
        await self._site.save_all()

    @property
    def is_open_by_hand(self) -> bool:
        """Whether a car for which staff have opened the exit may still be driving through."""
        closes_us = self._barriers.opened_by_hand_us + self._barriers.exit_barrier.pulse_us
        return self._site.now_us() <= closes_us + DRIVE_OFF_S * US_PER_S

    def _release(self, parked: ParkedCar) -> None:
        """Take the pass and the bay from a stay that has ended. The caller saves the car."""
        self.way_out.revoke_exit(parked)
        self._site.inside.leave(parked.car, parked.stay)
        self._free_bay(parked)

    def _free_bay(self, parked: ParkedCar) -> None:
        if bay := self._site.car_park.bay_of(parked.stay):
            bay.release(parked.stay)
            self._site.assign_bays()

    async def _end_stay_of_ticket(self, ticket: ParkedCar) -> None:
        """End the stay of the car that has gone through the exit on a lost ticket.

        If the camera does not know it, it may have been any car, or a stranger.
        """
        parked = self._site.stays.find(ticket.pays_for) if ticket.pays_for else None
        if parked is None:
            await self.note_unknown_exit(None, is_paid=True)
            return

        for dialogue in self._site.sales.visits_of(parked):
            if ticket.paid > parked.paid:
                self._site.stays.site.paid_twice[dialogue] = ticket.paid - parked.paid
        parked.promised = 0
        self._site.staff_list.note_inside(parked)
        parked.note_passed_on_ticket(ticket)
        self._release(parked)
        # From now on, the ticket is the stay of a car that has left, for a second opening.
        ticket.plate = parked.plate
        ticket.ticket = LostTicket()
        parked.plate = None
        await self._site.save_all([parked, ticket])

    async def record_occupancy(self, name: str, has_car: bool) -> bool:
        """Record what the sensor of a bay sees; return whether that settles the bay's state.

        A car has left unless it is seen again within `BAY_LEFT_S`, even if the agent or the sensor
        fails meanwhile.
        """
        bay = self._site.car_park.bays[name]
        now_us = self._site.now_us()
        emptied_us = self._site.stays.site.emptied_us
        had_car = self._site.access.has_car(name)
        if name in emptied_us:
            has_left = now_us >= emptied_us[name] + BAY_LEFT_S * US_PER_S
            if has_left:
                await self._note_bay_left(bay, emptied_us[name])
            if has_left or has_car:
                del emptied_us[name]
                await self._site.save_all()
        elif had_car and not has_car:
            emptied_us[name] = now_us
            await self._site.save_all()

        await self._site.access.see(bay, has_car=has_car)
        self._site.access.keep_briefly(bay)
        is_assignment_due = abs(now_us - self._assigned_us) >= ASSIGN_EVERY_S * US_PER_S
        if has_car and not had_car:  # Its sale claims the bay for its buyer.
            for parked in self._site.cars:
                if parked.bay == name:
                    self._site.sales.wake(parked)
        elif has_car != had_car or is_assignment_due:
            self._assigned_us = now_us
            self._site.assign_bays()
        return name not in emptied_us

    async def _note_bay_left(self, bay: Bay, at_us: int) -> None:
        """Stop the bill of the car that has driven off a bay, and free that bay."""
        for parked in self._site.cars:
            if parked.bay == bay.name and parked.since_us <= at_us:
                await self._note_seen_leaving(parked, at_us)

    async def _note_seen_leaving(self, parked: ParkedCar, at_us: int) -> None:
        """Stop a car's bill and free its bay. Unless it pays within `DRIVE_OUT_S`, it is gone."""
        if parked.seen_leaving_us is None:
            parked.seen_leaving_us = at_us
            parked.seen_inside_us = at_us
            self._free_bay(parked)
            await self._site.save(parked)

    async def note_unknown_exit(self, seen: ParkedCar | None, *, is_paid: bool = False) -> None:
        """Record that a vehicle has left without ending a stay.

        Args:
            seen: The car whose plate was read; None if any car may have left.
            is_paid: See `UnknownExit.is_paid`.
        """
        if seen is None and not is_paid and self.is_open_by_hand:  # The command has recorded it.
            return
        stay = b"" if seen is None else seen.stay
        self._site.staff_list.add_exit(self._site.now_us(), is_paid=is_paid, stay=stay)
        if seen is not None:
            self._presume_gone(seen)
        await self._site.save_all([] if seen is None else [seen])
        self._site.log.warning("a car has left on another's payment")

    async def _note_missed_exit(self, parked: ParkedCar) -> None:
        """Continue the stay of a car whose pass has expired, unless it is probably gone.

        A promise to pay ends only if the car is certainly inside: the exit then secures its debt.
        """
        if self._site.staff_list.may_have_left_us(parked) is None:
            parked.promised = 0
        if parked.ticket is not None:
            parked.note_doubt_ended()
            if not parked.ticket.has_cost_money:
                parked.note_gone()
        elif self._site.staff_list.exit_of(parked) is not None:
            self._presume_gone(parked)
        else:
            self._site.log.info(
                "a car has paid and not left: its parking session continues", bay=parked.bay
            )
        await self._site.save_all([parked])

    async def free_overdue_bays(self) -> None:
        """Presume cars gone that were seen leaving, or that may have left and are overdue."""
        left_by_us = self._site.now_us() - DRIVE_OUT_S * US_PER_S
        for parked in self._site.cars:
            # No car could pay at the exit before the agent's start.
            since_us = max(parked.seen_leaving_us or left_by_us, self._started_us)
            has_missed_exit = since_us < left_by_us and not parked.is_leaving
            if has_missed_exit:
                self._presume_gone(parked)
                await self._site.save_all([parked])

        for parked in sorted(self._site.unpaid_for(OVERDUE_S), key=lambda each: each.paid_until_us):
            if self._site.staff_list.may_have_left_us(parked) is not None:
                self._presume_gone(parked)
                await self._site.save_all([parked])

    def end_earlier_stays(self, plate: Plate) -> bool:
        """Detach a plate at the entry from its earlier stays; return whether the car may enter.

        A car that is recorded as inside keeps its debt, and is listed for staff.
        """
        earlier = [each for each in self._site.stays.with_plate(plate) if each.plate == plate]
        if any(not each.is_out for each in earlier):
            self._site.inside.double_entries += 1
            self._site.log.warning("a car at the entry has an open stay", bay=earlier[0].bay)
            if self._site.inside.is_hard:
                return False

        for parked in earlier:
            parked.plate = None
            if not parked.is_out:
                self._presume_gone(parked)
            self._site.start_task(self._site.save_all([parked]))
        return True

    def _presume_gone(self, parked: ParkedCar) -> None:
        """Free the bay of a car that has probably left. The caller saves it."""
        self._assign_exit(parked)
        parked.note_presumed_gone()
        self._release(parked)
        self._site.log.warning(
            "a car is presumed gone on another's payment", dialogue=parked.stay.hex()[:8]
        )

    def _assign_exit(self, parked: ParkedCar) -> None:
        """Decide when a car has left: when it was seen, at the first possible time, or else now."""
        unknown = None
        if parked.may_have_left_us is None:
            unknown = self._site.staff_list.exit_of(parked)
        exit_us = self._site.now_us() if unknown is None else unknown.at_us
        parked.note_doubt(parked.seen_leaving_us or exit_us)
        if unknown is None:
            return
        unknown.stay = parked.stay
        if unknown.is_paid and not self._site.sales.has_bill(parked):
            parked.promised = 0
            unknown.is_paid = False
            self._billing.settle_until(parked, unknown.at_us)

    def believe_left(self, account: bytes, stay: bytes | None) -> ParkedCar | None:
        """End the stay of a car whose driver says that it has left; return that car.

        Args:
            stay: The stay that the driver names. With None, the account asks for a new stay, which
                ends an earlier one only if that car may have left.
        """
        named = self._site.stays.find(stay) if stay else None
        own = (car for car in (*self._site.cars, *self._site.presumed_gone) if car.car == account)
        parked = named or next(own, None)
        if parked is None:
            return None
        if stay is None and self._site.staff_list.may_have_left_us(parked) is None:
            return None
        is_parked = parked.is_in and parked.ticket is None and not parked.has_left
        # A car whose pass has expired at a stuck exit may have left on another car's opening.
        has_pass_at_exit = parked.waits_at_exit and parked.exit_by_us > 0
        if not is_parked or has_pass_at_exit or not self._billing.close_paid_agreements(parked):
            return None

        self._end_by_word(parked)
        self._site.start_task(self._site.save_all([parked]))
        self._site.log.info("a car in doubt has left", bay=parked.bay)
        return parked

    def _end_by_word(self, parked: ParkedCar) -> None:
        """End a stay because its driver says that the car has left.

        The stay ends at the time when the car may have left. The driver owes the time until then,
        unless that was within `leave_within_s` after the paid time.
        """
        if self._site.staff_list.may_have_left_us(parked) is None and not parked.seen_leaving_us:
            # Each exit has ended a stay, but this car may have left on the pass of one that is
            # still inside. It cannot have left later than the exit has last opened.
            opened_us = max(self._site.stays.last_exit_us, self._barriers.opened_by_hand_us)
            if opened_us > max(parked.since_us, parked.seen_inside_us):
                parked.note_doubt(opened_us)
        self._assign_exit(parked)
        left_us = parked.may_have_left_us or 0
        owes = left_us - parked.paid_until_us > self._site.settings.leave_within_s * US_PER_S
        if owes or parked.promised:  # No promise counts for later time.
            parked.promised = self._billing.debt_until(parked, left_us).amount
        parked.note_said_left()
        self._release(parked)

    def resume_if_presumed_gone(self, parked: ParkedCar) -> None:
        """Continue the stay of a car that was presumed gone, but pays or asks to leave."""
        if not parked.is_presumed_gone:
            return
        self._site.staff_list.note_inside(parked)
        parked.note_resumed()
        parked.note_doubt_ended()
        self._site.assign_bays()
        self._site.inside.enter(parked.car, parked.stay)
        self._site.start_task(self._site.save_all([parked]))
        self._site.log.info("a car that was presumed gone is still inside", bay=parked.bay)

    def retract_exit_report(self, parked: ParkedCar) -> None:
        """Withdraw a driver's report that the car has left, unless a promise is still unpaid."""
        if parked.is_marked_gone:
            self.resume_marked(parked)
        elif parked.said_left_us is not None and not parked.promised:
            self._note_still_inside(parked)
            self._site.start_task(self._site.save_all([parked]))
            self._site.log.info("a car is still inside after all", bay=parked.bay)

    def resume_marked(self, parked: ParkedCar) -> None:
        """Continue the stay of a car that was marked as gone, with the pass that it had."""
        now_us = self._site.now_us()
        self._note_still_inside(parked)
        parked.seen_inside_us = now_us
        self.resume_if_presumed_gone(parked)
        if parked.revoked_exit_by_us > now_us:
            parked.note_pass(until_us=parked.revoked_exit_by_us)
            self.way_out.resume(parked)

    def _note_still_inside(self, parked: ParkedCar) -> None:
        """Take back that a car has left. The caller saves it with the site."""
        # An empty car park does not save that it is online. A restart would take the time since
        # then for an outage, and so waive this car's debt, and drop its line from the list.
        if not (self._site.cars or self._site.presumed_gone):
            self._site.stays.site.online_us = self._site.now_us()
        parked.note_still_inside()

    def _note_plate_at_exit(self, parked: ParkedCar) -> None:
        if not parked.is_marked_gone:  # Staff may be letting it out: see `_note_cars_at_exit`.
            self.retract_exit_report(parked)

    def _note_cars_at_exit(self) -> None:
        """Wake the sales of the cars that the exit's cameras see, or resume their stays."""
        for sighting in self._barriers.exit_cameras.sightings():
            cars = self._barriers.rules.cars_matching(sighting)
            for parked in cars:
                has_come_since = sighting.since_us > (parked.said_left_us or 0)
                is_back = len(cars) == 1 and has_come_since and not self.is_open_by_hand
                if parked.is_marked_gone and is_back and not self._may_have_new_stay(parked):
                    self.resume_marked(parked)
                if not parked.has_left:
                    self._site.sales.wake(parked)

    def _may_have_new_stay(self, parked: ParkedCar) -> bool:
        """Return whether a car that is marked as gone may have left and entered again.

        Then only its driver or agent resumes the old stay, unless that has just been paid.
        """
        has_pass = parked.revoked_exit_by_us > self._site.now_us()
        marked_us = parked.said_left_us or 0
        return not has_pass and any(each.since_us > marked_us for each in self._site.cars)

    async def tidy_departures(self) -> None:
        """Forget the plates of cars that have left, and old lines of the list for staff."""
        sure_us = min(self._site.now_us(), confirmed_us(self._site.clock))
        self._site.staff_list.forget_old(sure_us)
        plates = self._site.stays.site.stranger_plates
        expired = [at for at in plates if self._site.now_us() > at + STRANGER_S * US_PER_S]
        for at_us in expired:
            plates.pop(at_us, None)
            await self._site.save_all()

        for parked in self._site.stays.departed_with_traces:
            said_us = parked.said_left_us
            is_old = not said_us or sure_us > said_us + SAID_LEFT_KEPT_S * US_PER_S
            if is_old and not self.way_out.has_just_left(parked):
                parked.plate = None
                parked.is_word_unconfirmed = False
                parked.is_marked_gone = False
                await self._site.save(parked)
