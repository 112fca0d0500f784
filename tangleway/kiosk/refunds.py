"""Passes refunds of car parks on to the visitors who have paid.

A car park refunds a stay with a credit note: a payment to the stay's account that contains the id
of the visitor's payment. The kiosk looks for new ones in the car park's account, and keeps each of
them in its book of debts until the visitor has the money.

A debt is passed on in three steps: wait until the credit note is final, collect the money from the
stay's account (the debt is then `is_accepted`), and refund it through the payment service. If the
service cannot do that, the debt stays open with the obstacle `BY_HAND`.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress

import msgspec

from ledger_core import (
    RECORD_SIZE,
    ZERO,
    CheckFailedError,
    Kind,
    Records,
    RefusedError,
    UnavailableError,
    format_sum,
    id_of_record,
    parse_records,
)
from tangleway.buying import successor_keys
from tangleway.kiosk.payments import Payments, RefundingPayments, ReportingPayments
from tangleway.kiosk.sales import SALE_NOTE, SaleStage, VisitorSale, load_sale, store_sale
from tangleway.negotiation import Memory
from tangleway.runtime import (
    Absent,
    DebtEntry,
    DebtKind,
    JournalDamagedError,
    Runtime,
    latest_first,
)

REFUNDS_NOTE = "kiosk refunds/"
"""Prefix of a journal key; the public key of a car park follows, hexadecimal. The journal entry
contains a position on the ledger. The car park's credit notes before it were already found."""

RELEASED_DUE_NOTE = "kiosk refund due/"
"""Prefix of the journal keys under which earlier versions have saved a credit note that was not
passed on yet; the number of the visitor's sale follows."""

BY_HAND = "the payment service cannot return money: pay this refund to the visitor yourself"
"""The obstacle of a refund that only the kiosk's staff can pay. It is shown for as long as its sale
is kept."""

CHECK_S = 60.0
"""The interval at which the kiosk looks for credit notes: a visitor at the exit can wait that long.
[real s]"""


class StayRefunds:
    """The refunds of all car parks at which visitors have paid.

    Args:
        runtime: The kiosk's connections, journal and clock.
        payments: The service with which visitors have paid the kiosk.
        collect: Is called with the account to which a refund was paid, to collect the money.
    """

    def __init__(
        self,
        runtime: Runtime,
        payments: Payments,
        collect: Callable[[bytes], Awaitable[None]],
    ) -> None:
        self._runtime = runtime
        self._journal = runtime.journal
        self._debts = runtime.debts
        self._payments = payments
        self._collect = collect

    async def start_watching(self, seller: bytes) -> None:
        """Look for refunds of a car park, before the first payment to it.

        Raises:
            UnavailableError: The ledger is offline.
        """
        name = REFUNDS_NOTE + seller.hex()
        if name not in await self._journal.notes(name):
            position = -1  # Before all records, if the car park has none yet.
            async for transaction in latest_first(self._runtime.ledger, seller):
                position = transaction.position
                break
            await self._journal.note(name, b"%d" % position)

    async def watch_successors(self) -> None:
        """Look for refunds from the new keys of car parks, too: these refund the earlier stays."""
        for old, new in (await successor_keys(self._runtime)).items():
            old_name, new_name = REFUNDS_NOTE + old.hex(), REFUNDS_NOTE + new.hex()
            watched = await self._journal.notes(REFUNDS_NOTE)
            if old_name in watched and new_name not in watched:
                await self._journal.note(new_name, watched[old_name])

    async def run(self) -> None:
        """Pass on refunds until this is cancelled."""
        while True:
            try:
                with suppress(UnavailableError):  # The journal cannot be read now.
                    await self._find_and_pass_on()
            except Exception:  # Later refunds go on.
                self._runtime.log.exception("cannot pass on refunds now")
            await self._runtime.clock.sleep(CHECK_S)

    async def _find_and_pass_on(self) -> None:
        await self._adopt_released_refunds()
        for name, position in (await self._journal.notes(REFUNDS_NOTE)).items():
            seller = bytes.fromhex(name.removeprefix(REFUNDS_NOTE))
            try:
                await self._find_credit_notes(seller, after=int(position))
            except (CheckFailedError, UnavailableError) as error:
                self._runtime.log.warning("cannot pass on refunds now", reason=str(error))
        await self._debts.attempt_all(self._pass_on, DebtKind.VISITOR_REFUND)

    async def _adopt_released_refunds(self) -> None:
        """Move the refunds that earlier releases of this software have saved into the debts."""
        for name, record in (await self._journal.notes(RELEASED_DUE_NOTE)).items():
            if len(record) != RECORD_SIZE:
                raise JournalDamagedError(
                    "a refund in the journal cannot be read: restore the journal"
                )
            debt = _debt_for(name.removeprefix(RELEASED_DUE_NOTE), parse_records(record)[0])
            await self._debts.save(debt, write=self._debts.together_with({name: None}))

    async def _find_credit_notes(self, seller: bytes, *, after: int) -> None:
        """Save the credit notes of a car park that are newer than a position on the ledger."""
        latest, credit_notes = after, list[Records]()
        async for transaction in latest_first(self._runtime.ledger, seller):
            if transaction.position <= after:
                break
            latest, record = max(latest, transaction.position), transaction.record
            is_own = record["kind"] == Kind.TRANSFER and record["issuer"].tobytes() == seller
            # A credit note's digest is the id of the payment that it refunds.
            if is_own and record["digest"].tobytes() != ZERO:
                credit_notes.append(record)
        if latest == after:
            return

        for record in reversed(credit_notes):
            account = record["target"].tobytes()
            sale = await self._sale_paid_by(record["digest"].tobytes(), account=account)
            if sale is None or sale.refunded:  # A sale is refunded once.
                continue
            if await self._debts.get(DebtKind.VISITOR_REFUND, sale.number) is None:
                await self._debts.save(_debt_for(sale.number, record))
        await self._journal.note(REFUNDS_NOTE + seller.hex(), b"%d" % latest)

    async def _pass_on(self, debt: DebtEntry) -> None:
        """Give a refund to the visitor who has paid, once it is final."""
        sale = await load_sale(self._journal, debt.subject)
        if sale is not None:
            if sale.stage is not SaleStage.ENDED:
                return  # The visitor has not paid for the stay yet.
            if not debt.is_accepted:
                receipt = await self._runtime.proofs.find_receipt(id_of_record(debt.record))
                if isinstance(receipt, Absent):  # `Forgotten` is fine: only final ones are pruned.
                    raise UnavailableError("the node has lost the car park's refund")
                await self._collect(parse_records(debt.record)[0]["target"].tobytes())
                debt = await self._debts.save(msgspec.structs.replace(debt, is_accepted=True))
            await self._refund(sale, debt)
        await self._debts.close(debt)

    async def _refund(self, sale: VisitorSale, debt: DebtEntry) -> None:
        """Give money back to a visitor, or tell the operator once that the service cannot do it.

        Raises:
            RefusedError: The service cannot do it. It is not asked again, since the staff pays.
        """
        if debt.obstacle == BY_HAND:
            raise RefusedError(BY_HAND)

        # Round what the stay still costs, and return what the visitor has paid beyond that.
        amount = max(0, sale.paid - sale.rounded(max(0, sale.cost - debt.amount)))
        reason = "it has no refunds"  # Why the payment service cannot refund, for the log.
        if sale.payment_id and not isinstance(self._payments, ReportingPayments):
            reason = f"bank cards are turned off, and the payment is {sale.payment_id}"
        elif isinstance(self._payments, RefundingPayments):
            try:
                await self._payments.refund(sale.number, amount)
            except RefusedError as error:
                reason = str(error)
            else:
                await store_sale(self._journal, msgspec.structs.replace(sale, refunded=amount))
                return

        await self._debts.save(msgspec.structs.replace(debt, obstacle=BY_HAND))
        self._runtime.log.warning(
            BY_HAND, dialogue=sale.dialogue[:8], amount=format_sum(amount), reason=reason
        )
        raise RefusedError(BY_HAND)

    async def _sale_paid_by(self, payment: bytes, *, account: bytes) -> VisitorSale | None:
        """Return the sale that an account has paid with a payment, or None.

        Args:
            payment: The payment's id, 32 bytes.
            account: The account that gets the refund. If a different account has paid, the kiosk
                did not get the refund, so the result is None.
        """
        for entry in await self._journal.sessions():
            if payment.hex() not in entry.transactions:
                continue
            terms = Memory.decode(entry.snapshot).terms
            if terms is None or terms.buyer != account:
                continue
            for text in (await self._journal.notes(SALE_NOTE)).values():
                sale = msgspec.json.decode(text, type=VisitorSale)
                if sale.dialogue == entry.dialogue:
                    return sale
        return None


def _debt_for(sale_number: str, credit_note: Records) -> DebtEntry:
    """Return the debt to a visitor; it counts as accepted once the kiosk has the money."""
    return DebtEntry(
        kind=DebtKind.VISITOR_REFUND,
        subject=sale_number,
        creditor="a visitor",
        amount=int(credit_note["amount"]),
        record=credit_note.tobytes(),
    )
