"""Returns payments on the shared payment links that earlier releases have created.

A link never expires, so a visitor can still pay on one. Such a payment buys nothing. A kiosk that
has never had a link does not ask the provider.
"""

from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.kiosk.bank.payment_store import BankPaymentStore
from tangleway.kiosk.bank.provider import BankProvider, PaymentPage, PaymentStatus, ProviderError
from tangleway.runtime import JournalNotes, Runtime
from tangleway.runtime.journal.note_kinds import NoteKind

OFFER_NOTE = NoteKind("kiosk bank offer/", bytes, encoding="bytes")
"""The prefix of the journal entries with the prices that were offered on links."""

READ_NOTE = NoteKind("kiosk bank links read", int)
"""The journal's entry with the time up to which all payments on links are known. It is by the
provider's clock, because the kiosk's may be wrong, or be corrected during an outage."""

OVERLAP_US = 10 * S_PER_MINUTE * US_PER_S
"""How far each reading goes back before the last: the provider may list a payment late. [µs]"""

READING_INTERVAL_US = 5 * S_PER_MINUTE * US_PER_S
"""The interval at which the provider is asked for payments on links. [µs]"""


class OldLinks:
    """The payment links of a kiosk's earlier releases.

    Args:
        runtime: The kiosk's journal and clock.
        provider: Keeps the links.
        payments: The payments that have begun a sale.
        mark: Tells this kiosk's links from others of the same account.
    """

    def __init__(
        self, runtime: Runtime, provider: BankProvider, payments: BankPaymentStore, *, mark: str
    ) -> None:
        self._clock = runtime.clock
        self._journal = runtime.journal
        self._provider = provider
        self._mark = mark
        self._read_note = JournalNotes(runtime.journal, READ_NOTE)
        self._read_us = 0
        self._asked_us = 0
        self._payments = payments

    async def load(self) -> None:
        self._read_us = await self._read_note.get() or 0
        if not self._read_us:
            return
        if offers := await self._journal.notes(OFFER_NOTE):
            await self._journal.note_all(OFFER_NOTE.deleting(offers))

    async def sale_of(self, page_id: str) -> str | None:
        """Return the number of the kept sale that was paid on a page, if the kiosk had links."""
        number = self._payments.sale_with(page_id) if self._read_us else None
        payment = None if number is None else await self._payments.get(number)
        return number if payment and payment.page and payment.page.id == page_id else None

    async def release_payments(self) -> None:
        """Release the payments that have no sale, if it is time to look for them.

        Raises:
            UnavailableError: The provider does not answer, or has refused to release a payment. The
                next reading finds what is left again.
        """
        now_us = self._clock.now_us()
        if not self._read_us or abs(now_us - self._asked_us) < READING_INTERVAL_US:
            return

        self._asked_us = now_us
        since_us = self._read_us - OVERLAP_US
        pages = await self._provider.link_payments(mark=self._mark, since_us=since_us)
        read_us = self._provider.now_us()
        refusal: ProviderError | None = None
        for page in pages:
            try:
                await self._release(page)
            except ProviderError as error:  # The other visitors must not wait for this payment.
                refusal = error
        if refusal is not None:
            raise refusal

        await self._read_note.set("", read_us)
        self._read_us = read_us

    async def _release(self, page: PaymentPage) -> None:
        if await self.sale_of(page.id) is not None:
            return
        state = await self._provider.state(page)
        if state.status is PaymentStatus.AUTHORISED:
            await self._provider.cancel(state.payment_id)
