"""One sale: carries out the commands of a seller's dialogue with its devices and the ledger.

A sale begins when a buyer accepts an offer of the `OfferDesk`. `SellerDialogue` decides, and
`SellerSession.carry_out` acts. The usual order is:

| the buyer sends | command       | carried out by      | what happens                         |
|-----------------|---------------|---------------------|--------------------------------------|
| its acceptance  | `Reserve`     | `PlaceReservation`  | The place is kept for the car.       |
| its start       |               | `PlaceReservation`  | The place accepts the car.           |
|                 | `LookUpHold`  | `PaymentCollector`  | The ledger shows the buyer's hold.   |
|                 | `Deliver`     | `_bill_in_advance`  | A new buyer is billed in advance.    |
|                 | `Deliver`     | `_deliver`          | The device starts.                   |
|                 |               | `_poll_meter`       | Readings are sent as the bill.       |
| vouchers        | `Deliver`     | `_deliver`          | The device goes on.                  |
| its stop        | `EndDelivery` | `_end_delivery`     | The device stops; the bill is final. |
| a last voucher  | `Submit`      | `PaymentCollector`  | The ledger pays the seller.          |
|                 | `Ended`       | `free`              | The place is free again.             |

The methods follow this order, and the rarer cases come after them. The *seller* is the agent's
`BaseSeller`: its prices and devices. `post` queues a step of the dialogue, `do` also waits for it,
and `start_task` runs work in the background.

If a voucher is late, `Pause` switches the power off until it arrives. `PauseWatch` reads the device
meanwhile, and waits for one that is silent. `OfflineExit` lets a parked car leave while the node is
offline. A toll has no hold and no meter: its `TollBooth` collects the payment and opens the gate.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from functools import partial
from typing import Self

import msgspec

from ledger_core import CLOCK_SKEW_MAX_US
from tangleway.negotiation import (
    AnyReason,
    Cause,
    Command,
    Credit,
    Deliver,
    EndDelivery,
    Ended,
    Envelope,
    Explanation,
    Failure,
    Instant,
    LookUpHold,
    Pause,
    Phase,
    Quote,
    Reading,
    Release,
    ReleaseSpareHold,
    Reserve,
    SellerDialogue,
    Service,
    Start,
    StopReason,
    Submit,
    Terms,
    Voucher,
)
from tangleway.runtime.clock import monotonic_s
from tangleway.runtime.errors import (
    DeliveryOverError,
    DeviceFailedError,
)
from tangleway.runtime.journal.note_kinds import NoteName
from tangleway.runtime.journal.session_summary import SessionSummary
from tangleway.runtime.links import Listener
from tangleway.runtime.places.places import (
    ReservationBook,
)
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.seller.customers import Blocklist, CustomerAccounts
from tangleway.runtime.sessions.seller.device_calls import DEVICE_ERRORS, DeviceCallQueue
from tangleway.runtime.sessions.seller.interface import BaseSeller, DeliveryState
from tangleway.runtime.sessions.seller.meter_polling import (
    Flow,
    ReadingTimes,
    is_reading,
    poll_s,
    wait_until_due,
)
from tangleway.runtime.sessions.seller.offline_exit import OfflineExit
from tangleway.runtime.sessions.seller.pause_watch import DeliveryActions, PauseWatch
from tangleway.runtime.sessions.seller.place_reservation import PlaceReservation
from tangleway.runtime.sessions.seller.restored_sales import RestoredSale
from tangleway.runtime.sessions.seller.sale_messages import Arrivals, LastWord, Peers
from tangleway.runtime.sessions.seller.toll_booth import TollBooth
from tangleway.runtime.sessions.session import Session, Step
from tangleway.runtime.sessions.settlement.payment_collector import (
    IssueReceipt,
    PaymentCollector,
    stop_if_delivering,
)
from tangleway.runtime.sessions.settlement.refunds import refund_notes
from tangleway.runtime.tasks import run_until_error, run_until_first_done

CLOSES = Explanation("the seller closes", Cause.CLOSED)

DISPLACED = Explanation("the operator has removed or changed this place", Cause.PLACE_CHANGED)

DEVICE_SILENT = "the device does not answer"
"""Reason for the end of a delivery that is used if the device reports no reason."""

STOPPED_BY_STAFF = "staff have stopped the charge"

READ_FAILURES_MAX = 3
"""Maximum number of meter readings that may fail one after the other. A device may be busy for a
short time."""

KIOSK_WAITS_S = 86_400
"""How much longer than `RETURNS_S` the last bill for the seller's own kiosk waits for a device: as
long as a station's limits last. [real s]"""

RETURNS_S = 300.0
"""How long a restarted seller waits for a device that does not answer yet: stations reconnect late.
[real s]"""

STOP_WAITS_S = 1.0
"""How long a buyer's stop waits for the check of an earlier voucher. [real s]"""

LOOK_AGAIN_S = 0.5
"""Interval between two attempts to command a device after a restart. [real s]"""


class SellerSession(Session):
    """One dialogue of a seller: the buyer's messages, the devices, and the ledger's answers.

    Messages and calls on devices are processed one after the other. While the node is asked about a
    voucher, later messages wait. So a late "continue" never overtakes an "end". A stop waits for at
    most `STOP_WAITS_S`.

    Args:
        runtime: The agent's connections, journal and clock.
        seller: The agent's decisions and devices.
        listener: The socket for the buyer's messages.
        blocklist: The blocked buyers; shared by all sales of one seller.
        customers: Payments and debts of buyers; shared by all sales of one seller.
        backlog_lock: A lock for submitting the tolls that were accepted on trust while the node was
            offline. Only one sale at a time submits them. Shared by all sales of one seller.
        summary: Additional information about the dialogue, if the journal already has it.
    """

    _dialogue: SellerDialogue

    is_dropped: bool = False
    """Whether the dialogue is ending early, to make room for another buyer."""

    def __init__(
        self,
        runtime: Runtime,
        dialogue: SellerDialogue,
        *,
        seller: BaseSeller,
        listener: Listener,
        blocklist: Blocklist,
        customers: CustomerAccounts,
        backlog_lock: asyncio.Lock,
        summary: SessionSummary | None = None,
        reservations: ReservationBook | None = None,
    ) -> None:
        super().__init__(runtime, dialogue, summary)
        self._backend = seller

        # The buyer's messages, and the answers.
        self._listener = listener
        self._arrivals = Arrivals()
        self._peers = Peers(dialogue.memory)

        # The devices.
        self._devices = DeviceCallQueue(runtime.clock, self._log)
        self._reading_times = ReadingTimes(runtime.clock.speed)
        self._flow = Flow(runtime.clock)
        self._shown_progress = (0, False)  # How many chunks are paid, and whether it has ended.
        self._is_reading = False
        self._is_freed = False
        self._requested_w = 0
        # Whether a call for `_requested_w` is in the devices' queue, so that no second one is.
        self._is_request_waiting = False
        # After a restart: until when a failed command is repeated. [real s, see `monotonic_s`]
        self._device_awaited_until_s = 0.0
        self._may_car_have_left = False

        # The money.
        self._booth: TollBooth | None = None
        if not dialogue.memory.service.on_hold:
            self._booth = TollBooth(
                self,
                dialogue,
                runtime=runtime,
                seller=seller,
                devices=self._devices,
                backlog_lock=backlog_lock,
                log=self._log,
            )

        self._payment = PaymentCollector(
            self,
            dialogue,
            runtime=runtime,
            blocklist=blocklist,
            collect=self._booth.collect if self._booth else None,
            log=self._log,
        )
        self._customers = customers
        self._writer.closing_notes = self._closing_notes
        self._writer.device_notes = self._register_notes

        # The place, and the outages of the node and of the devices.
        self._offline_exit = self._new_offline_exit()
        self._place = self._new_reservation(reservations)
        self._pauses = self._new_pause_watch()
        self._restored = RestoredSale(
            self, dialogue, runtime=runtime, is_own_kiosk=seller.is_own_kiosk
        )

    def _new_offline_exit(self) -> OfflineExit:
        return OfflineExit(
            self,
            self._dialogue,
            clock=self._runtime.clock,
            seller=self._backend,
            devices=self._devices,
            payment=self._payment,
            log=self._log,
        )

    def _new_reservation(self, book: ReservationBook | None) -> PlaceReservation:
        return PlaceReservation(
            self,
            self._dialogue,
            runtime=self._runtime,
            seller=self._backend,
            book=book or ReservationBook(self._runtime.ledger, self._runtime.clock),
            devices=self._devices,
            payment=self._payment,
            offline_exit=self._offline_exit,
            log=self._log,
        )

    def _new_pause_watch(self) -> PauseWatch:
        delivery = DeliveryActions(
            read_meter=self._take_reading,
            process_reading=self._process_reading,
            repeat_command=self._repeat_command,
            stop=self._stop,
        )
        return PauseWatch(
            self,
            self._dialogue,
            clock=self._runtime.clock,
            seller=self._backend,
            delivery=delivery,
            flow=self._flow,
            payment=self._payment,
            log=self._log,
        )

    # Messages and commands.

    async def run_and_report(
        self, *first: Step, on_end: Callable[[Self, BaseException | None], Awaitable[None]]
    ) -> None:
        """Run the sale, then call `on_end` with it, and with the error that has interrupted it.

        Args:
            first: Steps to process before any message, such as `resume`.
        """
        await on_end(self, await run_until_error(partial(self.run, *first)))

    def issue_with(self, issue: IssueReceipt) -> None:
        """Set the function that issues the receipt once the sale is paid."""
        issuer = self._booth or self._payment
        issuer.issue = issue

    def add_negotiation(self, frames: list[bytes]) -> None:
        """Add the messages before the acceptance, so that they are saved with it."""
        self._writer.add_earlier(frames)

    async def receive_from_peer(self, envelope: Envelope, frame: bytes, *, peer: bytes) -> None:
        """Add a message from the buyer to the queue.

        Args:
            envelope: The message.
            frame: The message's bytes.
            peer: The connection on which the message has arrived; answers are sent there.
        """
        self._peers.note(envelope.number, peer)
        if self._booth and isinstance(envelope.body, Start):
            self._booth.arrived()
        if self.memory.ended:
            await self.answer_late(envelope)
            return
        self._arrivals.put(envelope, frame)

    def background_tasks(self) -> Iterable[Coroutine[object, object, None]]:
        """Return the tasks that process arriving messages."""
        return (self._process_messages(), self._process_delayed_stops())

    async def _process_messages(self) -> None:
        """Process arriving messages one after the other, each after its checks."""
        while True:
            envelope, frame = await self._arrivals.first()
            if await self._may_be_processed(envelope):
                self.receive(envelope, frame)
            self._arrivals.drop_first()

    async def _process_delayed_stops(self) -> None:
        """Let a buyer's stop overtake a voucher that waits for the node, or the bill would grow.

        The last voucher then replaces the one that was overtaken.
        """
        while True:
            stop, frame = await self._arrivals.delayed_stop()
            await self._runtime.clock.sleep(STOP_WAITS_S)
            if stop in self._arrivals and self.memory.phase is Phase.OPEN:
                self.receive(stop, frame)

    async def _may_be_processed(self, envelope: Envelope) -> bool:
        """Return whether a message may be processed, after checking its claims about the ledger.

        A buyer that has put down a deposit must not get it back by making the sale fail. So two of
        its messages are ignored: a `failure`, which an honest buyer never sends at that point, and
        a `start` that names a hold which does not secure the terms.

        Any other `start` for a reserved place has a side effect: the place admits the car, or the
        offer is withdrawn.
        """
        has_deposit = self.memory.awaits_car and self._dialogue.is_deposit_secured
        match envelope.body:
            case Voucher(record=record):
                await self._offline_exit.let_go_if_late(envelope.body)
                return await self._payment.check_voucher(record)
            case Failure() if has_deposit:
                return False
            case Start(hold=hold) if has_deposit and await self._payment.is_false_hold(hold):
                return False
            case Start() if self.memory.awaits_car:
                return await self._place.admit_car(envelope.body)
            case _:
                return True

    async def carry_out(self, command: Command) -> None:
        """Carry out a command of the dialogue."""
        match command:
            case Reserve(terms=terms):
                await self._place.reserve(terms)
            case LookUpHold(hold=hold):
                self.start_task(self._payment.look_up(hold))
            case Deliver(after_voucher=False) if self._may_car_have_left:
                self._may_car_have_left = False
                self.start_task(self._bill_in_advance(self._backend.read))
            case Deliver(after_voucher=True) if self._backend.starts_after_payment:
                self.start_task(self._bill_in_advance(self._backend.opening))
            case Deliver(demand_w=demand_w):
                self.start_task(self._deliver(demand_w))
            case Pause():
                self._flow.pause()
                self._is_request_waiting = False  # Further calls come after this one.
                self.start_task(self._pause())
            case EndDelivery():
                self.start_task(self._end_delivery())
            case Submit(record=record):
                self.start_task(self._payment.submit(record))
                self.start_task(self._offline_exit.let_go(self.memory), endless=True)
            case Release(hold=hold):
                self.start_task(self._payment.release(hold))
                self.start_task(self._offline_exit.let_go(self.memory), endless=True)
            case ReleaseSpareHold(hold=hold):
                self.start_task(self._payment.release_spare(hold))
            case Credit() if self._booth:
                self.start_task(self._booth.credit(command))
            case Ended():
                if self._booth:
                    self._booth.closed()
                self.start_task(self.free())
            case Quote():  # Only 0.1.0 has saved offers, and may have left this one.
                reason = Explanation("the offer has expired: ask again", Cause.ASK_AGAIN)
                self.post(partial(self._dialogue.declined, reason))
            case _:
                raise AssertionError(f"a seller cannot carry out the command {command}")

    async def send(self, frame: bytes) -> None:
        """Send to the buyer's latest connection."""
        for peer in self._peers:
            await self._listener.send(peer, frame)

    # The delivery.

    async def _bill_in_advance(self, read: Callable[[Terms], Awaitable[Reading]]) -> None:
        """Read the meter and send a bill; another `Deliver` follows its voucher."""
        try:
            reading = await self._read_meter(lambda: read(self._dialogue.terms))
        except DeliveryOverError as over:
            self._stop(Explanation.of(over), over.why)
        except DeviceFailedError as error:
            self._stop_for_fault(f"the device has failed: {error}")
        else:
            await self.do(partial(self._process_reading, reading))

    async def _deliver(self, demand_w: int) -> None:
        """Let the devices start or continue the delivery, and read the meter from then on.

        This is called at the start and after each voucher. While a slow device is busy, only the
        newest request waits, so that requests never delay the readings.

        Args:
            demand_w: The power that the car requests. [W]
        """
        if self._booth:
            await self._booth.open(demand_w)
            return
        self._requested_w = demand_w
        if self._is_request_waiting or self._pauses.is_device_silent:
            return
        self._is_request_waiting = True
        if not await self._command_device(self._deliver_requested_power):
            return
        self._flow.begin()
        if not self._is_reading:
            self._is_reading = True
            self.start_task(self._poll_meter(), endless=True)
            self._pauses.start()

    async def _deliver_requested_power(self) -> None:
        self._is_request_waiting = False
        await self._backend.deliver(self._dialogue.terms, self._requested_w)

    async def _command_device(self, call: Callable[[], Awaitable[None]]) -> bool:
        """Send a command to the device.

        If this fails, end the delivery. Return whether it succeeded. After a restart, first wait
        until the device is online, or the delivery has ended. A delivery that survives silence is
        only paused by a silent device.
        """
        while True:
            try:
                await self._devices.call(call)
            except DeliveryOverError as over:
                self._stop(Explanation.of(over), over.why)
                return False
            except DeviceFailedError as error:
                if monotonic_s(self._runtime.clock) < self._device_awaited_until_s:
                    await self._runtime.clock.sleep(LOOK_AGAIN_S)
                    if self.memory.phase is Phase.OPEN:
                        continue
                    return False  # It has ended meanwhile: the device must not start again.
                if self._pauses.pause_for_device(error):
                    return False
                self._log.error("a device failed", error=str(error))
                self._stop_for_fault(f"the device ignored a command: {error}")
                return False
            return True

    async def _poll_meter(self) -> None:
        """Read the meter during the delivery."""
        terms = self._dialogue.terms
        wait_s = poll_s(terms, speed=self._runtime.clock.speed)
        failures = 0
        reason = ""
        while self.memory.phase is Phase.OPEN and failures < READ_FAILURES_MAX:
            try:
                reading = await self._take_reading()
            except DeliveryOverError as over:
                self._stop(Explanation.of(over), over.why)
                return
            except DeviceFailedError as error:
                failures += 1
                if failures == READ_FAILURES_MAX and self._pauses.pause_for_device(error):
                    failures = 0
                reason = f"the device has failed: {error}" if error.says_why else DEVICE_SILENT
                self._log.warning("a meter reading failed", error=str(error), in_a_row=failures)
            else:
                failures = 0
                await self.do(partial(self._process_reading, reading))

            self._dialogue.has_waited = False
            # Wait for the next reading: until the backend has news, or else for the poll interval.
            news = None if failures else self._backend.news(terms)
            if news is not None:
                pace = self._backend.pace(terms)
                clock = self._runtime.clock
                await wait_until_due(self._dialogue, news, pace, flow=self._flow, clock=clock)
            elif self._backend.has_bursts:
                await run_until_first_done(self._flow.wait(wait_s), self._backend.much_came(terms))
            else:
                await self._flow.wait(wait_s)

        if failures:
            self._stop_for_fault(reason)

    async def bill_now(self) -> None:
        """Read the meter of a running delivery, and bill all that it shows."""
        if self.memory.phase is not Phase.OPEN or not self._is_reading:
            return
        try:
            reading = await self._take_reading()
        except DEVICE_ERRORS:
            return  # The next regular reading deals with it.
        self._dialogue.bills_at_once = True
        try:
            await self.do(partial(self._process_reading, reading))
        finally:
            self._dialogue.bills_at_once = False

    @property
    def awaits_voucher(self) -> bool:
        """Whether a part of the bill has been sent, but is not signed yet."""
        return not self.memory.ended and len(self.memory.bill.chunks) > self.memory.vouched

    async def _take_reading(self) -> Reading:
        return await self._read_meter(lambda: self._backend.read(self._dialogue.terms))

    async def _read_meter(self, read: Callable[[], Awaitable[Reading]]) -> Reading:
        """Read the meter by calling `read`, and check that the result is a valid reading.

        If the seller's clock was set back, the reading keeps the time of the one before it. So the
        delivery continues: partners refuse readings that are older than the last one.

        Raises:
            DeviceFailedError: The device failed, or the result is not a reading.
            DeliveryOverError: The device works, but the delivery has ended, for example because the
                car is gone.
        """
        reading = await self._devices.call(read)
        if not is_reading(reading):
            raise DeviceFailedError(f"this meter reading is impossible: {reading!r}", says_why=True)
        # With a price schedule, the reading keeps its exact time, which determines the price.
        if self._dialogue.terms.tariff.schedule is None:
            reading = self._reading_times.dated(reading)
        latest_us = self.memory.latest.at_us if self.memory.latest else 0
        return msgspec.structs.replace(reading, at_us=max(reading.at_us, latest_us))

    def _process_reading(self, reading: Reading, now: Instant) -> list[Command]:
        if self.memory.phase is not Phase.OPEN:
            return []  # It was on its way when the delivery ended; the final reading follows.
        dialogue = self._dialogue
        state = self._backend.delivery_state(self._dialogue.terms)
        dialogue.waits_for_turn = state.waits_for_turn
        dialogue.power_w = state.power_w
        dialogue.is_power_estimated = state.is_power_estimated
        dialogue.fed_wh = state.fed_wh
        dialogue.plug_in = state.plug_in
        dialogue.holds_back = state.holds_back
        dialogue.obstacle = state.obstacle
        dialogue.bills_idle = state.bills_idle
        dialogue.waits_until_us = state.waits_until_us
        dialogue.starts_early = state.starts_early
        self._update_gap(state)
        self._place.look_for_car()
        commands = self._dialogue.metered(reading, now)
        if frame := self._dialogue.sign_of_life(now):
            self.start_task(self.send(frame))  # It promises nothing, so it is not saved.
        return self.measured(commands)

    def _update_gap(self, state: DeliveryState) -> None:
        """Update the sale's `CableGap`: a time in which the site could not see the cable."""
        if self._restored.waive_rest():
            return
        if state.gap_us or self.memory.gap:
            self._dialogue.gaps.update(
                state.gap_us,
                is_doubtful=state.is_gap_doubtful,
                tried_us=state.tried_us,
                waivable_wh=self._backend.waivable_wh(self.memory),
            )

    def _waive_trial(self, last: Reading) -> None:
        """Waive a charge, up to a limit, if its buyer has only tried a cable of another car."""
        memory = self.memory
        has_flowed = memory.first is not None and last.energy_wh > memory.first.energy_wh
        if memory.is_cable_disowned and has_flowed and not memory.is_trial_waived:
            memory.trial_wh_max = self._backend.waivable_trial_wh(memory)
            memory.is_trial_waived = memory.trial_wh_max > 0

    def _register_notes(self) -> dict[NoteName, bytes]:
        """Return the journal entries about a meter that keeps counting while the agent is off."""
        if self.memory.latest is None:
            return {}
        return self._backend.register_notes(self._dialogue.terms)

    async def _pause(self) -> None:
        if not self._pauses.is_device_silent:
            await self._command_device(lambda: self._backend.pause(self._dialogue.terms))

    async def _repeat_command(self) -> None:
        """Repeat the latest command, which a silent device has missed."""
        if self.memory.phase is not Phase.OPEN:
            return
        if self.memory.paused:
            await self._pause()
        else:
            await self._deliver(self.memory.demand_w)

    def changed(self) -> None:
        """Publish telemetry, and update the device's display."""
        super().changed()
        if history := self._backend._history:  # noqa: SLF001 (not part of the public interface)
            history.update(self.memory)
        progress = (self.memory.vouched, self.memory.ended)
        is_display_outdated = progress != self._shown_progress and self.memory.vouched
        if self._backend.has_display and is_display_outdated:
            self._shown_progress = progress
            self.start_task(self._show())

    async def _show(self) -> None:
        try:
            await self._devices.call(lambda: self._backend.show(self.memory))
        except DEVICE_ERRORS as error:
            self._log.warning(
                "could not show the current cost on the device's display", error=str(error)
            )

    # The end.

    def _stop(self, reason: AnyReason, why: StopReason) -> None:
        self.post(partial(stop_if_delivering, self._dialogue, reason, why=why))

    def _stop_for_fault(self, reason: str) -> None:
        self._stop(reason, StopReason.FAULT)

    async def _end_delivery(self) -> None:
        """End the delivery and take its last reading, even if the device fails."""
        terms = self._dialogue.terms
        await self._await_device_after_restart(terms)
        try:
            reading = await self._read_meter(lambda: self._backend.end(terms, self.memory.stopped))
        except DEVICE_ERRORS as error:
            # Without a reading, nothing more can be billed: the last saved reading counts.
            self._log.error(
                "the last meter reading is missing; using the one before", error=str(error)
            )
            reading = self.memory.latest or Reading(at_us=self._runtime.clock.now_us())
        if self._dialogue.is_restored and self.memory.service is Service.PARK:
            reading = self.memory.latest or reading
        if self.memory.service is Service.CHARGE:
            state = self._backend.delivery_state(terms)
            self._dialogue.fed_wh = state.fed_wh
            self._dialogue.plug_in = state.plug_in
            self._update_gap(state)
            self._waive_trial(reading)
        if self.memory.cause is Cause.PLACE_CHANGED:  # The buyer may have missed the `Stop`.
            self._dialogue.obstacle = self.memory.explanation
        await self._save_signed_values(terms)
        self._place.look_for_car()
        self.post(partial(self._dialogue.metered, reading, final=True))
        # The last voucher may come much later. A channel has no place that others wait for.
        if self._dialogue.lives_on and self.memory.service is not Service.DATA:
            await self.free()

    async def _save_signed_values(self, terms: Terms) -> None:
        """Save the meter's signed values for the receipt, if there are any."""
        if not self._backend.has_signed_values:
            return
        try:
            self._writer.signed = await self._devices.call(lambda: self._backend.signed(terms))
        except DEVICE_ERRORS as error:
            self._log.warning("the signed meter values are missing", error=str(error))

    def _closing_notes(self) -> dict[NoteName, bytes]:
        """Return the buyer's debt or refund, which are saved together with the sale's end."""
        return self._customers.close(self.memory) | refund_notes(self._runtime, self.memory)

    async def free(self) -> None:
        """Free the place, once, because the dialogue or its delivery has ended."""
        self._place.end()
        terms = self.memory.terms
        if terms is None or self._is_freed:
            return
        self._is_freed = True
        try:
            await self._devices.call(lambda: self._backend.free(terms, self.memory.end))
        except DEVICE_ERRORS as error:
            self._log.error(
                "a device failed while it was being freed for the next customer", error=str(error)
            )

    def last_word(self) -> LastWord:
        """Return a small object that answers the buyer's late messages after the dialogue's end."""
        return LastWord(self._dialogue, self._peers, self._listener, self._runtime.clock)

    # Restarts, errors and early ends.

    async def prepare(self) -> None:
        """Let a charge wait for the ledger's time if the machine's clock would end it.

        After a power cut, the clock may be wrong while the node is still offline.
        """
        await self._restored.look_for_payment()
        memory = self.memory
        now_us = self.now().at_us
        if memory.phase is not Phase.OPEN or not self._dialogue.lives_on:
            return
        earliest_us = memory.metered_at_us - CLOCK_SKEW_MAX_US
        latest_us = memory.hold_until_us - CLOCK_SKEW_MAX_US
        is_clock_plausible = earliest_us < now_us < latest_us
        if not is_clock_plausible:
            self._place.restore()
            await self.await_ledgers_time()

    def resume(self, now: Instant) -> list[Command]:
        """Continue after a crash: keep a reserved place, then carry out the dialogue's commands."""
        if self._backend._is_displaced(self.memory.dialogue):  # noqa: SLF001 (not public)
            return self._end_displaced(now)
        self._place.restore()
        self._device_awaited_until_s = monotonic_s(self._runtime.clock) + RETURNS_S
        terms = self.memory.terms
        if terms and self.memory.awaits_car:
            self.start_task(self._place.check_again(terms))
        if self.memory.phase is Phase.OPEN:
            self._pauses.start()
        commands = self._restored.resume(now)
        # A run's simulated outlet has no sensor, so only a new voucher shows that its car is there.
        self._may_car_have_left = (
            bool(self._runtime.settings.clock.run_folder)
            and self.memory.service is Service.CHARGE
            and bool(self.memory.bill.chunks)
            and any(isinstance(each, Deliver) and not each.after_voucher for each in commands)
            and not self._backend.delivery_state(self._dialogue.terms).has_unread_outage
        )
        return commands

    def _end_displaced(self, now: Instant) -> list[Command]:
        """End a sale whose place is gone, at its last reading."""
        if self.memory.awaits_car:
            return self._place.withdraw_offer(DISPLACED, self.memory.hold, now)
        if self.memory.phase is Phase.OPEN:
            # With this code, no buyer asks for the rest of its order.
            return self._dialogue.stop(DISPLACED, now, why=StopReason.LOCAL)
        return self._dialogue.resume(now)

    async def _await_device_after_restart(self, terms: Terms) -> None:
        """Let a device reconnect before the last reading, or the bill would lack the outage."""
        if self._dialogue.is_restored:  # Its bill never has the outage.
            return
        clock = self._runtime.clock
        until_s = self._device_awaited_until_s
        if self._backend.is_own_kiosk(self.memory.partner):
            until_s += KIOSK_WAITS_S

        def can_bill_wait() -> bool:
            # Only a buyer that continues after restarts waits for a late bill.
            if monotonic_s(clock) >= until_s or not self._dialogue.lives_on:
                return False
            return not (self.memory.ended or self.memory.awaits_ledger)

        while can_bill_wait() and self._backend.delivery_state(terms).has_unread_outage:
            try:
                await self._devices.call(lambda: self._backend.read(terms))
            except DeliveryOverError:
                return
            except DeviceFailedError:
                await clock.sleep(LOOK_AGAIN_S)
            else:
                return

    def end_after_error(
        self, reason: str, now: Instant, *, may_go_on: bool = False
    ) -> list[Command]:
        """Bring the dialogue to its end after an error in the program has interrupted it.

        As after a crash, the delivery so far is read and billed, and the hold is closed; a place
        that is only reserved stays reserved.

        Args:
            reason: What has happened, for the partner and the journal.
            now: The current time.
            may_go_on: Whether a delivery that survives restarts continues instead.
        """
        if may_go_on and self.memory.phase is Phase.OPEN and self._dialogue.lives_on:
            return self.resume(now)

        self._place.restore()
        match self.memory.phase:
            case Phase.ASKED if self.memory.call is not None:
                return self._dialogue.declined(reason, now)
            case Phase.OPEN:
                return self._dialogue.stop(reason, now, why=StopReason.FAULT)
            case _:
                return self._dialogue.resume(now)

    @property
    def outlasts_stop(self) -> bool:
        """Whether the delivery continues when the seller is stopped and started again.

        The delivery of a data channel never does, because its source may not survive the stop.
        """
        is_delivering = self.memory.phase is Phase.OPEN and self.memory.service is not Service.DATA
        return is_delivering and self._dialogue.lives_on

    def wind_up(self, now: Instant) -> list[Command]:
        """Bring the dialogue to its end, because the seller is stopping."""
        # A buyer that continues after restarts keeps its place, as it does after a crash.
        gives_up_place = self.memory.awaits_car and not self._dialogue.lives_on
        if self.memory.phase is Phase.ASKED or gives_up_place:
            return self._place.withdraw_offer(CLOSES, self.memory.hold, now)
        if self.memory.phase is Phase.OPEN and not self.outlasts_stop:
            return self._dialogue.stop(CLOSES, now)
        return []

    def stop_by_staff(self) -> None:
        """End the delivery, or withdraw an agreement that has not started."""
        self.post(self._stop_by_staff)

    def _stop_by_staff(self, now: Instant) -> list[Command]:
        if self.memory.awaits_car:
            return self._place.withdraw_offer(STOPPED_BY_STAFF, self.memory.hold, now)
        # With this code, no buyer asks for the rest of its order.
        return stop_if_delivering(self._dialogue, STOPPED_BY_STAFF, now, why=StopReason.LOCAL)

    @property
    def is_unsecured(self) -> bool:
        """Whether the buyer has an agreement, but has reserved no money for it yet."""
        return self.memory.awaits_car and not self.memory.voucher

    def drop(self) -> None:
        """End an unsecured dialogue early, unless the buyer has answered meanwhile."""
        self.is_dropped = True
        self.post(self._drop_if_unsecured)

    def _drop_if_unsecured(self, now: Instant) -> list[Command]:
        self.is_dropped = self.is_unsecured
        if not self.is_dropped:
            return []
        return self._place.withdraw_offer(
            Explanation("too many buyers are waiting: ask again", Cause.ASK_AGAIN), b"", now
        )

    async def salvage(self) -> None:
        """Submit the highest voucher, whatever the dialogue's state is."""
        await self._payment.salvage()
