"""Reads messages and pays for those that have arrived; stops if the publisher cheats."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from ledger_core.units import US_PER_S
from tangleway.extras.channels.commitments import COMMIT_EVERY_S
from tangleway.extras.channels.evidence import EvidenceFile
from tangleway.extras.channels.frames import Channel
from tangleway.extras.channels.subscriber import ChannelMessage, Subscriber
from tangleway.negotiation import DialogueState
from tangleway.runtime import (
    Advert,
    BuyerSession,
    Link,
    Runtime,
    ZmqSubscriber,
    end_tasks,
    run_until_first_done,
)

LATE_S = 2.0
"""How long to wait for the last messages after the publisher has reported that it has sent them
all. [real s]"""


WITNESS_S = COMMIT_EVERY_S + 30.0
"""How long a subscriber that saves evidence waits for the ledger's proof: longer than a minute,
because publishers only record once a minute. [real s]"""

MISSING_MAX = 80
"""Most messages that a buyer pays for without having received them."""

LOST_MAX = 60
"""Number of missed messages at which a buyer without a connection to them stops. The rest of
`MISSING_MAX` is for those that are sent until the publisher has got the stop."""

CHECK_S = 0.25
"""Interval for checking whether the messages still arrive. [real s]"""

SILENT_CHECKS = 4
"""Number of checks without a new message after which billed messages are no longer on their way."""

SILENT_MISSED = 20
"""Number of newly billed messages that must be missing until a silent connection counts as lost."""


async def read_and_pay(
    runtime: Runtime,
    advert: Advert,
    deal: BuyerSession,
    *,
    heard: Callable[[ChannelMessage], None],
    keep: EvidenceFile | None = None,
) -> DialogueState:
    """Accept a publisher's offer, then read and pay until all agreed messages have arrived.

    If the publisher's own signature proves that it cheats, the purchase ends with this reason. If
    evidence is saved, this waits for the ledger's proof, up to a time limit.

    Args:
        runtime: The agent's connections, journal and clock.
        advert: The publisher's advert.
        deal: The dialogue with the publisher's offer.
        heard: Receives each message as soon as it is decrypted.
        keep: File for the evidence.
    """
    return await DataPurchase(
        runtime, advert, deal, heard=heard, keep=keep, signed_only=False
    ).run()


class DataPurchase:
    """One purchase of messages; `read_and_pay` explains the arguments.

    Args:
        signed_only: Whether `heard` waits for the publisher's signature.
    """

    def __init__(
        self,
        runtime: Runtime,
        advert: Advert,
        deal: BuyerSession,
        *,
        heard: Callable[[ChannelMessage], None],
        keep: EvidenceFile | None,
        signed_only: bool,
    ) -> None:
        self._runtime = runtime
        self._advert = advert
        self._deal = deal
        self._on_message = heard
        self._is_signed_only = signed_only
        self.received = 0
        """The number of messages that were passed on."""
        self._has_arrived = asyncio.Event()
        self._first_us: int | None = None
        self._arrived_us = 0
        self._silent_checks = 0
        self._billed = 0
        self._missed_before = 0
        """The number of billed messages that were missing although later ones have arrived."""
        self._stopped = asyncio.Event()
        self.subscriber = Subscriber(
            Channel(advert.network, advert.agent, advert.public_key),
            heard=self._receive,
            told=lambda sentence: runtime.log.warning("a problem on the channel", reason=sentence),
            reader=runtime.key_pair,
            keep=keep,
            signed_only=signed_only,
        )
        self.subscriber.expects_key = False
        self.subscriber.decrypted = self._count

    async def run(self) -> DialogueState:
        """Accept the offer, then read and pay; return the final state."""
        deal = self._deal
        async with _connect(self._runtime, self._advert) as link:
            self.subscriber.listen(link)
            deal.heard(0, missing_max=MISSING_MAX)  # Only messages that have arrived are paid.
            watches = (self._stop_when_convicted(), self._stop_when_cut_off(link))
            tasks = [asyncio.create_task(watch) for watch in watches]
            try:
                if await deal.accept() and await deal.begin(0):  # Messages need no power.
                    await self._await_last_messages(await deal.result())
                    await self._await_receipt()
                return await deal.result()
            finally:
                await end_tasks(*tasks)

    async def stop(self) -> None:
        """End the purchase early, without waiting for the ledger's proof."""
        self._stopped.set()
        await self._deal.withdraw("the buyer was stopped")

    def _receive(self, message: ChannelMessage) -> None:
        self.received += 1
        self._count()
        self._on_message(message)
        self._has_arrived.set()

    def _count(self) -> None:
        """Report the received messages to the dialogue; a bill may come before the signature."""
        self._arrived_us = self._runtime.clock.now_us()
        self._first_us = self._first_us or self._arrived_us
        self._silent_checks = 0
        unsigned = min(self._unsigned, MISSING_MAX)  # Their signature may never arrive.
        self._deal.heard(self.received + unsigned, missing_max=MISSING_MAX - unsigned)
        if (billed := self._deal.memory.bill.usage.messages) != self._billed:
            self._billed = billed
            self._missed_before = max(0, billed - self.received - unsigned)

    @property
    def _unsigned(self) -> int:
        """The number of decrypted messages that were not passed on yet."""
        return self.subscriber.unsigned if self._is_signed_only else 0

    async def _await_last_messages(self, memory: DialogueState) -> None:
        with suppress(TimeoutError):
            async with self._runtime.clock.timeout(LATE_S):
                while self.received < memory.bill.usage.messages and not self.subscriber.conviction:
                    self._has_arrived.clear()
                    await self._has_arrived.wait()

    async def _await_receipt(self) -> None:
        async def until_stopped() -> None:
            await self._stopped.wait()

        with suppress(TimeoutError):
            async with self._runtime.clock.timeout(WITNESS_S):
                await run_until_first_done(self.subscriber.witnessed(), until_stopped())

    async def _stop_when_convicted(self) -> None:
        await self._deal.stop(await self.subscriber.convicted())

    async def _stop_when_cut_off(self, link: Link | ZmqSubscriber) -> None:
        """End the purchase before too many messages are missed, judging by their rate so far.

        The publisher gives no further key to a buyer that lacks more than `LOST_MAX` messages.
        """
        clock = self._runtime.clock
        while True:
            await clock.sleep(CHECK_S)
            self._silent_checks += 1
            billed = self._deal.memory.bill.usage.messages
            decrypted = self.received + self._unsigned
            # A connection can seem to be up for long after it has stopped delivering.
            missed = billed - decrypted - self._missed_before
            are_many = missed >= SILENT_MISSED or billed - decrypted > LOST_MAX
            is_silent = self._silent_checks >= SILENT_CHECKS and are_many
            if (link.is_up and not is_silent) or self._first_us is None:
                continue
            rate = decrypted / max(US_PER_S, self._arrived_us - self._first_us)
            sent = decrypted + rate * (clock.now_us() - self._arrived_us)
            if max(sent, billed) - self.received >= LOST_MAX:
                await self._deal.stop("the connection for its messages is lost")


def _connect(runtime: Runtime, advert: Advert) -> Link | ZmqSubscriber:
    """Connect to the publisher's own socket if it has one, or else to the broker."""
    endpoint = advert.details.get("publish")
    if isinstance(endpoint, str):
        return ZmqSubscriber(endpoint, advert.public_key)
    return runtime.further_link()
