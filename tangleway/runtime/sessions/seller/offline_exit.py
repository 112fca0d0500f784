"""Lets a car leave a car park while the node is offline, which must not lock anybody in."""

from functools import partial

from structlog.typing import FilteringBoundLogger

from tangleway.negotiation import (
    Deferral,
    DialogueState,
    SellerDialogue,
    Service,
    Terms,
    Voucher,
)
from tangleway.runtime.clock import Clock
from tangleway.runtime.sessions.seller.device_calls import (
    DEVICE_ERRORS,
    DeviceCallQueue,
    call_or_default,
)
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.sessions.session import Session
from tangleway.runtime.sessions.settlement.payment_collector import (
    PaymentCollector,
)

LET_GO_AFTER_S = 1.0
"""How long a customer that has signed its payment must wait for the ledger's answer before it may
leave. [real s]"""


class OfflineExit:
    """The ways in which the customer of one sale leaves without the ledger's answer.

    Before it has a hold, it may promise to pay later. With a hold, its signed voucher is enough.
    """

    def __init__(
        self,
        session: Session,
        dialogue: SellerDialogue,
        *,
        clock: Clock,
        seller: BaseSeller,
        devices: DeviceCallQueue,
        payment: PaymentCollector,
        log: FilteringBoundLogger,
    ) -> None:
        self._session = session
        self._dialogue = dialogue
        self._memory = dialogue.memory
        self._clock = clock
        self._seller = seller
        self._devices = devices
        self._payment = payment
        self._log = log

    async def grant_deferral(self, terms: Terms) -> Deferral | None:
        """Return the permission to pay later, if the node is offline and the seller gives it."""
        if await self._payment.is_node_online():
            return None
        return call_or_default(
            partial(self._seller.grant_deferral, terms),
            otherwise=None,
            log=self._log,
            what="whether a customer pays later",
        )

    async def let_go(self, memory: DialogueState) -> None:
        """Let a customer leave that has signed its payment, while the ledger is slow to answer."""
        await self._clock.sleep(LET_GO_AFTER_S)
        try:
            await self._devices.call(lambda: self._seller.let_go(memory))
        except DEVICE_ERRORS as error:
            self._log.error("a device failed at the end of a session", error=str(error))

    async def let_go_if_late(self, voucher: Voucher) -> None:
        """Let a car leave whose last voucher comes while an earlier one waits for the ledger.

        Only the receipt would tell it that it owes the rest, and that needs the node.
        """
        is_late = self._memory.service is Service.PARK and self._memory.awaits_ledger
        if is_late and (signed := self._dialogue.with_late_voucher(voucher, self._session.now())):
            await self.let_go(signed)
