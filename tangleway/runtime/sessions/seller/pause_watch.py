"""Watches the device of a delivery that is paused, by a late voucher or by the device's silence.

If the buyer continues charges after outages, and has paid something or is the seller's own kiosk,
the sale waits for a silent device. Otherwise the delivery ends as a fault.
"""

from collections.abc import Awaitable, Callable
from typing import NamedTuple

from structlog.typing import FilteringBoundLogger

from tangleway.negotiation import (
    AnyReason,
    Command,
    Explanation,
    Instant,
    Phase,
    Reading,
    SellerDialogue,
    StopReason,
)
from tangleway.runtime.clock import Clock
from tangleway.runtime.errors import DeliveryOverError, DeviceFailedError, DriverSilentError
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.sessions.seller.meter_polling import Flow
from tangleway.runtime.sessions.seller.stalls import watch_stall
from tangleway.runtime.sessions.session import Session
from tangleway.runtime.sessions.settlement.payment_collector import PaymentCollector

PAUSED_LOOK_S = 5.0
"""How often the device of a paused delivery is read, to notice that its car has left or that it
answers again. [real s]"""


class DeliveryActions(NamedTuple):
    """The actions of a sale that its `PauseWatch` uses."""

    read_meter: Callable[[], Awaitable[Reading]]
    process_reading: Callable[[Reading, Instant], list[Command]]
    repeat_command: Callable[[], Awaitable[None]]
    stop: Callable[[AnyReason, StopReason], None]


class PauseWatch:
    """The watch over one sale's pauses. It notices a car that leaves, and a device that returns."""

    def __init__(
        self,
        session: Session,
        dialogue: SellerDialogue,
        *,
        clock: Clock,
        seller: BaseSeller,
        delivery: DeliveryActions,
        flow: Flow,
        payment: PaymentCollector,
        log: FilteringBoundLogger,
    ) -> None:
        self.is_device_silent = False
        """Whether the delivery waits for its device, which gets no commands meanwhile."""
        self._session = session
        self._dialogue = dialogue
        self._memory = dialogue.memory
        self._clock = clock
        self._seller = seller
        self._delivery = delivery
        self._flow = flow
        self._payment = payment
        self._log = log
        self._has_started = False

    def start(self) -> None:
        """Watch a delivery that survives pauses, unless this has begun before."""
        if self._dialogue.lives_on and not self._has_started:
            self._has_started = True
            self._session.start_task(self._watch(), endless=True)
            if self._dialogue.terms.tariff.has_blocking_fee:
                watching = watch_stall(
                    self._dialogue,
                    self._seller,
                    clock=self._clock,
                    is_node_online=self._payment.is_node_online,
                )
                self._session.start_task(watching, endless=True)

    def pause_for_device(self, error: DeviceFailedError) -> bool:
        """Pause the delivery until its device answers again; return whether that is possible."""
        if not (self._may_wait(error) and self._seller.awaits_device(self._dialogue.terms)):
            return False
        if not self.is_device_silent:
            self._log.warning("a device does not answer; its charge waits", reason=str(error))
            self._session.post(self._repeat_reading)
        self.is_device_silent = True
        self._flow.pause()
        self.start()
        return True

    def _may_wait(self, error: DeviceFailedError) -> bool:
        # A visitor's car charges on in an outage even before its first bill.
        is_visitor = self._dialogue.lives_on and self._seller.is_own_kiosk(self._memory.partner)
        is_outage = isinstance(error.__cause__, DriverSilentError)
        return self._dialogue.survives_silence or (is_visitor and is_outage)

    async def _watch(self) -> None:
        """Read the device during a pause, which may last for days: its car may leave meanwhile."""
        while self._memory.phase is Phase.OPEN:
            is_paused = self._memory.paused or self.is_device_silent
            rarer = 1 if is_paused else self._dialogue.silence_factor
            await self._clock.sleep(PAUSED_LOOK_S * rarer)
            if not self._memory.paused and not self.is_device_silent:
                continue
            try:
                await self._delivery.read_meter()
            except DeliveryOverError as over:
                self._delivery.stop(Explanation.of(over), over.why)
            except DeviceFailedError as error:
                await self._wait_or_end_for_device(error)
            else:
                if self.is_device_silent:
                    self.is_device_silent = False
                    await self._delivery.repeat_command()

    async def _wait_or_end_for_device(self, error: DeviceFailedError) -> None:
        """Tell the buyer that its car has to wait; end the delivery if the device has a fault."""
        if self.pause_for_device(error):
            await self._session.do(self._repeat_reading)
        elif self.is_device_silent:
            self._delivery.stop(f"the device has failed: {error}", StopReason.FAULT)
        else:
            self._log.info("a paused device does not answer", reason=str(error))

    def _repeat_reading(self, now: Instant) -> list[Command]:
        """Process the latest reading again, so that the buyer learns why no new one comes.

        It keeps its time, because the device may later report that the delivery ended meanwhile.
        """
        latest = self._memory.latest
        return [] if latest is None else self._delivery.process_reading(latest, now)
